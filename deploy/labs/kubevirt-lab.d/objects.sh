# shellcheck shell=bash disable=SC2034,SC2153,SC2154 # names shared by the parts
# objects.sh - nodes and VMs, and what befalls them.

node_add() {
    api POST /api/v1/nodes "$(jq -n --arg name "$1" '{apiVersion: "v1", kind: "Node",
        metadata: {name: $name, labels: {"kubernetes.io/hostname": $name, "kubevirt.io/schedulable": "true"}},
        status: {conditions: [{type: "Ready", status: "True"}]}}')" >>"$STATE/log/objects"
}

need_qemu() {
    type -P qemu-system-x86_64 >/dev/null && type -P gcc >/dev/null ||
        impossible "real guests need QEMU and gcc (deploy/install-packages --profile lab installs them)"
}

cmd_vm() {
    local said qemu=false
    [ "${1-}" != --qemu ] || { qemu=true && shift; }
    [[ $# =~ ^[34]$ && $3 =~ ^[0-9]+(\.[0-9]+)?$ ]] || usage "vm expects a name, a node and a number of cores"
    need_host "$2"
    if $qemu && [ ! -e "$STATE/guest" ]; then
        need_qemu
        mkdir -p "$STATE/consoles"
        guest_build "$STATE/guest"
    fi
    said=$(api POST /apis/kubevirt.io/v1/namespaces/default/virtualmachineinstances "$(jq -n --arg name "$1" \
        --arg node "$2" --arg cores "$3" --arg qemu "$qemu" --argjson more "${4:-null}" '{
        apiVersion: "kubevirt.io/v1", kind: "VirtualMachineInstance",
        metadata: {name: $name, annotations: {"lab/node": $node, "lab/cores": $cores, "lab/mib": "512", "lab/qemu": $qemu}},
        spec: {domain: {cpu: {cores: ([$cores | tonumber | ceil, 1] | max)}, memory: {guest: "512Mi"}}}} * ($more // {})')") ||
        die "$said"
}

cmd_fate() {
    [[ $# = 2 && $1 =~ ^[a-z0-9][a-z0-9.-]*$ && $2 =~ ^(none|stuck|fail|pending|unschedulable|twice|astray|lie)$ ]] ||
        usage "fate expects a VM and a fate"
    need_up
    echo "$2" >"$STATE/fates/.fresh"
    mv "$STATE/fates/.fresh" "$STATE/fates/$1"
}

cmd_heat() {
    local value
    [ $# = 2 ] && value=$(heat_thousandths "$2") || usage "heat expects a node and degrees Celsius"
    need_host "$1"
    heat_write "$1" cpu "$value"
}

cmd_release() {
    local without=""
    [[ $* =~ ^1\.[56]$ ]] || usage "release expects 1.5 or 1.6"
    need_up
    [ "$1" = 1.6 ] || without=/addedNodeSelector/d
    sed "$without" "$HERE/kubevirt-lab.d/kinds.yaml" | admin_kubectl apply --validate=false -f - >>"$STATE/log/objects"
}

cmd_status() {
    need_up
    jq . "$STATE/guests.json"
}
