# shellcheck shell=bash disable=SC2034,SC2153,SC2154 # names shared by the parts
# drill.sh - the node drill: cordon and drain a node, follow the migrations, and report each VM's downtime.

drill_say() { printf '%4d s  %s\n' "$SECONDS" "$*" >&2; }
drill_skein() { "$HERE/kubevirt-lab" skein "$(hosts | sed -n 1p)" "$@"; }
drill_signed() { drill_skein "${@:2}" --key "$STATE/people/$1.key" --cert "$STATE/people/$1.pem"; } # USER ARGUMENT...

drill_create() {
    local vm
    drill_say "creating a cluster with three QEMU guests on $node"
    "$HERE/kubevirt-lab" up --policies maintenance_drain >&2
    created=1
    for vm in db1 web1 web2; do
        "$HERE/kubevirt-lab" vm --qemu "$vm" "$node" 1
    done
    until_true "the VMs did not start" jq -e '.guests | length == 3' "$STATE/guests.json"
}

drill_agents_see_vms() {
    drill_skein status -o json | jq -e .planner.host &&
        drill_skein vm list -o json | jq -e --arg node "$node" --argjson vms "$vms" \
            '($vms | map("default/\(.name)")) - [.vms[] | select(.host == $node and .state == "running") | .name] == []'
}

# A plan that was drafted for this drain and waits for approval.
drill_find_plan() {
    local id
    for id in $(drill_skein plan list -o json | jq -r '.plans[] | select(.state == "PENDING_APPROVAL" and .class == "drain") | .id'); do
        if drill_skein plan show "$id" -o json | jq -e --arg node "$node" 'any(.body.steps[].actions[]; .from == $node)' >/dev/null; then
            echo "$id"
            return
        fi
    done
}

# Prints each change of a migration's phase once.
drill_show_phases() {
    local uid vm phase
    while read -r uid vm phase; do
        [ "${phases[$uid]-}" = "$phase" ] || [ "${1-}" = --quiet ] || drill_say "$vm: $phase"
        phases[$uid]=$phase
    done < <(api GET /apis/kubevirt.io/v1/virtualmachineinstancemigrations |
        jq -r '.items[] | "\(.metadata.uid) \(.spec.vmiName) \(.status.phase // "Pending")"')
}

drill_plans_ended() {
    local id
    for id in "${plans[@]}"; do
        [[ $(drill_skein plan show "$id" -o json | jq -r .state) =~ ^(SUCCEEDED|PARTIAL|FAILED|CANCELLED|ROLLED_BACK|SUPERSEDED|EXPIRED)$ ]] || return 1
    done
}

# Approves the drain's plans until the node is empty or the time is over.
drill_follow() {
    local end=$((SECONDS + timeout)) id
    while ((SECONDS < end)); do
        drill_show_phases
        if drill_plans_ended; then
            jq -e --arg node "$node" 'any(.guests[]; .node == $node)' "$STATE/guests.json" >/dev/null || return 0
            id=$(drill_find_plan)
            if [ -n "$id" ] && drill_signed approver plan approve "$id" --yes >>"$STATE/log/drill" 2>&1; then
                plans+=("$id")
                drill_say "approved plan $id"
            fi
        fi
        sleep 0.5
    done
    drill_say "$node is not empty after $timeout s; skein doctor VM HOST shows why a VM cannot move"
}

# A guest survived if it booted once, never repeated a heartbeat, and still beats.
drill_survived() { # VM
    local console=$STATE/consoles/$1 size
    size=$(stat -c %s "$console")
    for _ in {1..50}; do
        (($(stat -c %s "$console") == size)) || break
        sleep 0.2
    done
    (($(stat -c %s "$console") > size)) &&
        head -n -1 "$console" | awk '$1 == "boot" { boots++ } $1 == "beat" && $3 != ++beats { bad = 1 } END { exit bad || boots != 1 }'
}

drill_result() {
    local vm id survived
    for vm in $(jq -r '.[].name' <<<"$vms"); do
        survived=null
        if [ -e "$STATE/consoles/$vm" ]; then
            survived=false
            ! drill_survived "$vm" || survived=true
        fi
        jq --arg vm "$vm" --arg node "$node" --argjson survived "$survived" --argjson reports "$(
            for id in "${plans[@]}"; do drill_skein report "$id" -o json; done | jq -s .
        )" '.guests[] | select(.name == $vm) | (.node != $node) as $moved |
            ([$reports[].moves[] | select(.vm == "default/\($vm)")] | last) as $move |
            {vm: $vm, $moved, node, duration_ms: $move.duration_ms, downtime_ms: (if $moved then .downtime_ms else null end),
             $survived, message: $move.message}' "$STATE/guests.json"
    done | jq -s --arg node "$node" '{$node, passed: all(.moved and .survived != false), plans: $ARGS.positional, vms: .}' --args "${plans[@]}"
}

drill_table() {
    jq -r '["VM", "NODE", "DURATION", "DOWNTIME", "RESULT"], (.vms[] | [.vm, .node,
        (if .duration_ms then "\(.duration_ms / 100 | round / 10) s" else "-" end),
        (if .downtime_ms then "\(.downtime_ms) ms" else "-" end),
        (if .survived == false then "the guest stopped, restarted or ran twice"
         elif .moved | not then "not migrated" + (if .message then ": \(.message)" else "" end)
         elif .survived then "migrated without a restart" else "migrated; no guest runs, so no downtime was measured" end)]) | @tsv' |
        column -t -s $'\t'
}

drill_clean_up() {
    trap - EXIT
    if [ -n "$created" ] && [ -z "$keep" ]; then
        "$HERE/kubevirt-lab" down
    elif [ -n "$cordoned" ]; then
        drill_signed operator restore "$node" >>"$STATE/log/drill" 2>&1 || drill_say "skein restore $node failed; see $STATE/log/drill"
        admin_kubectl uncordon "$node" >>"$STATE/log/drill"
        drill_say "restored and uncordoned $node"
    fi
}

cmd_drill() {
    local format=table vms plans=() result timeout=300
    local -A phases=()
    node=hv3 keep="" created="" cordoned="" # global, for the exit trap
    while [ $# -gt 0 ]; do
        case $1 in
        --keep) keep=1 ;;
        -o) need $# "$1" && format=$2 && shift ;;
        --timeout) need $# "$1" && timeout=$2 && shift ;;
        -*) usage "drill: unknown option '$1'" ;;
        *) node=$1 ;;
        esac
        shift
    done
    [[ $format =~ ^(table|json)$ ]] || usage "-o expects json or table, not '$format'"
    is_number "$timeout" || usage "--timeout expects a number of seconds, not '$timeout'"
    trap drill_clean_up EXIT
    trap 'exit 130' INT TERM HUP
    if ! is_up; then
        [[ $node =~ ^hv[123]$ ]] || usage "a new cluster has the nodes hv1, hv2 and hv3, not '$node'"
        need_qemu
        drill_create
    fi
    need_host "$node"
    vms=$(jq -c --arg node "$node" '[.guests[] | select(.node == $node)]' "$STATE/guests.json")
    [ "$vms" != '[]' ] || die "node $node has no VMs; create one with: kubevirt-lab vm --qemu web1 $node 1"
    until_true "the agents do not list the VMs of $node" drill_agents_see_vms
    drill_show_phases --quiet
    admin_kubectl cordon "$node" >>"$STATE/log/drill"
    cordoned=1
    drill_signed operator drain "$node" --reason "node drill" >>"$STATE/log/drill"
    drill_say "cordoned $node in Kubernetes, and requested its drain in Skein"
    drill_follow
    drill_show_phases
    result=$(drill_result)
    drill_clean_up
    if [ "$format" = json ]; then echo "$result"; else drill_table <<<"$result"; fi
    jq -e .passed <<<"$result" >/dev/null
}
