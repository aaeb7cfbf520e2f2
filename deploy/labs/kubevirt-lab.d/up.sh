# shellcheck shell=bash disable=SC2034,SC2153,SC2154 # names shared by the parts
# up.sh - the cluster's beginning and end. agent_begin, cmd_up and cmd_down replace those of sim.d.

agent_config() { # NUMBER NODE
    local own=$STATE/hosts/$2
    cat >"$own/agent.conf" <<END
cluster = "$NAME";
host = "$2";
state_dir = "$own/state";
mesh = { listen = "$(mesh_ip "$1"):7440"; seeds = [ "$(mesh_ip 0):7440" ]; };
api = { socket = "$own/agent.sock"; };
tls = { directory = "$own/pki/skein"; };
hypervisor = "kubevirt:$own/cgroup";
manager = { kind = "kubevirt"; holders = [ "${holders//,/\", \"}" ]; every_s = 2;
  url = "https://$(cat "$STATE/api/address")"; ca = "$STATE/api/ca.pem"; credentials = "$STATE/api/agent.token"; };
sensors = { source = "hwmon"; bmc = "off"; };
raft = { voters = [ $(choose_voters "${all[@]}") ]; };
policies = { directory = "$REPO/policies"; active = [ $policies ]; evaluate_interval_s = 2; };
END
}

# In a mount namespace where its node's sensors are the machine's.
agent_begin() {
    local own=$STATE/hosts/$1
    ! recorded "$own/agent" >/dev/null || die "the agent of $1 is already running"
    rm -f "$own/agent.sock" "$own/agent" # of one that was killed
    # shellcheck disable=SC2016 # of the inner shell
    start_in_background "$own/agent" "$own/agent.log" unshare --map-root-user --mount sh -ec '
        mount -t tmpfs class /sys/class
        mkdir /sys/class/hwmon
        mount --bind "$1/hwmon" /sys/class/hwmon
        exec "$2" -c "$1/agent.conf"' sh "$own" "$(programs "$1")/skein-agent"
}

check_tools() {
    local tool
    for tool in curl flock jq openssl python3 setsid unshare; do
        command -v "$tool" >/dev/null || impossible "$tool is missing (deploy/install-packages installs it)"
    done
    [ -n "$agents" ] || return 0
    unshare --map-root-user --mount true 2>/dev/null || impossible "user namespaces are not allowed"
    [ -x "$(programs)/skein-agent" ] || die "$(programs)/skein-agent does not exist: build it, or set SKEIN_BUILD"
}

up_kubernetes() {
    local node
    exec 8</tmp # as deploy/sim does, lest two choose the same addresses
    flock -w 120 8 || die "another cluster is stuck starting its first agent"
    choose_net >"$STATE/net"
    etcd_start
    cp --remove-destination "$STATE/api/etcd" "$(net_record "$(cat "$STATE/net")")"
    exec 8<&-
    api_keys "127.$(cat "$STATE/net").255.1" >>"$STATE/log/pki" 2>&1 || die "openssl: $(tail -n 1 "$STATE/log/pki")"
    api_start
    admin_kubectl apply --validate=false -f "$HERE/kubevirt-lab.d/kinds.yaml" -f "$REPO/deploy/kubevirt/skein.yaml" >>"$STATE/log/objects"
    token_write valid
    for node in "${all[@]}"; do
        node_add "$node"
        heat_files "$node"
    done
    until_true "KubeVirt's kinds are not served" api GET /apis/kubevirt.io/v1/virtualmachineinstancemigrations
    start_in_background "$STATE/world" "$STATE/log/world" python3 -B "$HERE/kubevirt-lab.d/controller.py" "$STATE"
    until_true "the controller did not start" test -e "$STATE/guests.json"
}

cmd_up() {
    local nodes=3 policies="" holders=hv1 agents=1 all i
    while [ $# -gt 0 ]; do
        case $1 in
        --no-agents) agents="" && shift && continue ;;
        --nodes | --policies | --holders) need $# "$1" ;;&
        --nodes) nodes=$2 ;;
        --policies) policies=$(quoted_list "$2") ;;
        --holders) holders=$2 ;;
        *) usage "up: unknown argument '$1'" ;;
        esac
        shift 2
    done
    is_number "$nodes" && ((nodes >= 2 && nodes <= 100)) || usage "--nodes expects a number from 2 to 100, not '$nodes'"
    [[ $holders =~ ^hv[0-9]+(,hv[0-9]+)*$ ]] || usage "--holders expects nodes separated by commas, not '$holders'"
    check_tools
    cmd_install
    make_root
    take_lock "$ROOT"
    ! is_up || die "cluster '$NAME' is already up"
    end_lab # what one that was cut short has left
    mkdir -m 700 "$STATE"
    trap 'end_lab; exit 1' EXIT
    trap 'exit 130' INT TERM HUP
    mapfile -t all < <(seq -f hv%g "$nodes")
    mkdir -p "$STATE"/{log,api,fates} "${all[@]/#/$STATE/hosts/}"
    printf '%s\n' "${all[@]}" >"$STATE/names"
    : >"$STATE/voters"
    : >"$STATE/https"
    up_kubernetes
    if [ -n "$agents" ]; then
        make_keys
        for i in "${!all[@]}"; do
            agent_config "$i" "${all[i]}"
        done
        agent_start "${all[@]}"
    fi
    trap - EXIT
}

end_lab() {
    local net
    net=$(net_record "$(cat "$STATE/net" 2>/dev/null)")
    ! cmp -s "$STATE/api/etcd" "$net" || rm -f "$net"
    stop "$STATE/api/server"
    stop "$STATE/api/etcd"
    end_cluster
}

cmd_down() {
    [ $# -eq 0 ] || usage "down takes no arguments"
    [ -d "$STATE" ] || return 0
    make_root
    take_lock "$ROOT"
    end_lab
    rmdir --ignore-fail-on-non-empty "$ROOT"
}
