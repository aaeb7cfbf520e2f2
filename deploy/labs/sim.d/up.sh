# shellcheck shell=bash disable=SC2034,SC2153,SC2154 # names shared by the parts
# up.sh - a simulated cluster's beginning, its end, and what can be seen of it.

# quoted_list A,B: "A", "B"
quoted_list() {
    local item text=""
    [[ $1 =~ ^[a-z0-9_]*(,[a-z0-9_]+)*$ ]] || usage "--policies expects names separated by commas, not '$1'"
    for item in ${1//,/ }; do
        [ -r "$REPO/policies/$item.lua" ] || die "there is no policy '$item' in $REPO/policies"
        text+="${text:+, }\"$item\""
    done
    echo "$text"
}

check_programs() {
    local tool missing=""
    for tool in awk column flock jq setsid; do
        command -v "$tool" >/dev/null || missing+=" $tool"
    done
    [ -z "$missing" ] || impossible "missing:$missing (deploy/install-packages --profile sim installs them)"
    for tool in skein skein-agent skein-sim; do
        [ -x "$(programs)/$tool" ] || die "$(programs)/$tool does not exist: build it, or choose another directory with --build"
    done
}

# Who has a part of 127.0.0.0/8, also while all its agents are down: the record of its world.
net_record() { echo "/tmp/skein-sim-net-$1"; }

# net_is_taken NET: by a cluster that is up, or by another user, whose record cannot be replaced.
net_is_taken() {
    local file
    file=$(net_record "$1")
    [ -e "$file" ] && { [ ! -O "$file" ] || recorded "$file" >/dev/null; }
}

# A part that nobody has or listens at: 127.64.* to 127.254.*, begun at a place that depends on the name.
choose_net() {
    local net i taken
    net=$(($(cksum <<<"$(id -u) $NAME" | cut -d ' ' -f 1) % 190))
    for ((i = 0; i < 190; i++)); do
        ! net_is_taken $((64 + (net + i) % 190)) || continue
        taken=$(printf '%02X7F:' $((64 + (net + i) % 190)))
        # /proc/net/tcp: "sl local_address ...", the address with its last byte first; state 0A listens. Those of sockets
        # for both families stand in tcp6, behind 24 digits.
        if ! cat /proc/net/tcp /proc/net/tcp6 2>/dev/null |
            awk -v part="$taken" '$4 == "0A" && (index($2, part) == 5 || index($2, part) == 29) { found = 1 }
                END { exit !found }'; then
            echo $((64 + (net + i) % 190))
            return
        fi
    done
    die "no subnet of 127.0.0.0/8 is free"
}

start_world() {
    start_in_background "$STATE/world" "$STATE/log/world" "$(programs)/skein-sim" --socket "$STATE/world.sock" "$@"
    wait_for_socket "$STATE/world.sock" "$STATE/world" || die "the simulator did not start: $(tail -n 1 "$STATE/log/world")"
    ask_world status -o json >"$STATE/hosts.json"
    jq -r '.hosts[].name' "$STATE/hosts.json" >"$STATE/names"
}

# An agent calls its power command with "standby HOST" or "wake HOST".
add_power_driver() {
    local build
    build=$(readlink -m "$BUILD")
    cat >"$STATE/power" <<END
#!/usr/bin/env bash
SKEIN_SIM_ROOT=${ROOT@Q} SKEIN_BUILD=${build@Q} exec ${HERE@Q}/sim --name $NAME power "\$2" "\$1"
END
    chmod 700 "$STATE/power"
    printf '\npower = { driver = "command"; command = "%s"; };\n' "$STATE/power" >>"$STATE/agent.extra"
}

# Sets the variables of cmd_up from its arguments.
read_up() {
    while [ $# -gt 0 ]; do
        case $1 in
        --no-agents) agents="" && shift && continue ;;
        --https) https=1 && shift && continue ;;
        --power) power=1 && shift && continue ;;
        --hosts | --guests | --seed | --snapshot | --speed | --at | --world | --policies | --evaluate | --agents | --voters | --replace-after | --agent-config | --build) need $# "$1" ;;
        *) usage "up: unknown argument '$1'" ;;
        esac
        case $1 in
        --hosts | --guests | --evaluate | --agents | --voters | --replace-after) is_number "$2" || usage "$1 expects a number, not '$2'" ;;&
        --hosts) hosts=$2 && world+=("--hosts=$2") ;;
        --guests) world+=("--vms=$2") ;;
        --seed | --speed | --at | --snapshot) world+=("$1=$2") ;;&
        --snapshot) [ -r "$2" ] || die "cannot read $2" ;;
        --world) world+=("$2") ;;
        --policies) policies=$(quoted_list "$2") ;;
        --evaluate) evaluate=$2 ;;
        --agents) n_agents=$2 ;;
        --voters) voters=$2 ;;
        --replace-after) replace=$2 ;;
        --agent-config) extra=$2 ;;
        --build) build=$2 ;;
        esac
        shift 2
    done
}

cmd_up() {
    local world=() hosts="" agents=1 n_agents="" policies="" evaluate=2 extra="" build="" https="" power="" voters="" replace=""
    read_up "$@"
    [ "$n_agents" != 0 ] || agents=""
    [ -z "$extra" ] || [ -r "$extra" ] || die "cannot read $extra"
    [ -z "$build" ] || [ -d "$build/bin" ] || die "directory $build/bin does not exist"
    make_root
    take_lock "$ROOT"
    ! is_up || die "cluster '$NAME' is already up"
    end_cluster # what one that was cut short has left
    mkdir -m 700 "$STATE"
    trap up_failed EXIT
    trap 'exit 130' INT TERM HUP
    mkdir "$STATE"/{log,hosts}
    [ -z "$build" ] || readlink -f "$build/bin" >"$STATE/build"
    check_programs
    echo "$policies" >"$STATE/policies"
    echo "$evaluate" >"$STATE/evaluate"
    [ -z "$extra" ] || cp "$extra" "$STATE/agent.extra"
    [ -z "$power" ] || add_power_driver
    echo "$https" >"$STATE/https"
    echo "$voters" >"$STATE/voters"
    echo "$replace" >"$STATE/replace"
    start_world "${world[@]}"
    [ -z "$agents" ] || up_agents
    trap - EXIT
}

up_agents() {
    local all longest
    mapfile -t all < <(hosts)
    longest=$STATE/hosts/${all[-1]}/agent.sock
    ((${#longest} <= SOCKET_PATH_MAX)) ||
        die "$longest is too long for a socket's path: choose a shorter directory with SKEIN_SIM_ROOT"
    (cd "$STATE/hosts" && mkdir "${all[@]}")
    [ -n "$(cat "$STATE/https")" ] || make_keys
    # Two that begin at the same moment would choose the same addresses: one waits until the other's first agent listens.
    exec 8</tmp
    flock -w 120 8 || die "another cluster is stuck starting its first agent"
    choose_net >"$STATE/net"
    cp --remove-destination "$STATE/world" "$(net_record "$(cat "$STATE/net")")"
    [ -z "$(cat "$STATE/https")" ] || make_keys # for HTTPS, the certificates must name the chosen addresses
    [ -z "$n_agents" ] || all=("${all[@]:0:n_agents}")
    agent_configs "${all[@]}"
    agent_start "${all[0]}"
    exec 8<&-
    [ ${#all[@]} = 1 ] || agent_start "${all[@]:1}"
}

# What failed has said why; a half-made cluster is of no use to anybody.
up_failed() {
    trap - EXIT
    trap '' INT TERM HUP
    end_cluster
    exit 1
}

# end_cluster: every process of it, then its files. Agents that were just begun are found too.
end_cluster() {
    local file pid all=()
    [ ! -d "$STATE" ] || : >"$STATE/ending"
    for file in "$STATE"/hosts/*/agent "$STATE/world" "$STATE/page"; do
        pid=$(recorded "$file") || continue
        kill -9 "$pid" 2>/dev/null || : # ended just now
        all+=("$pid")
    done
    for pid in "${all[@]}"; do
        wait_gone "$pid" || die "process $pid did not stop"
    done
    file=$(net_record "$(cat "$STATE/net" 2>/dev/null)")
    ! cmp -s "$STATE/world" "$file" || rm -f "$file"
    rm -rf --one-file-system "$STATE"
}

cmd_down() {
    [ $# -eq 0 ] || usage "down takes no arguments"
    [ -d "$STATE" ] || { rmdir "$ROOT" 2>/dev/null || : && return; }
    make_root
    take_lock "$ROOT"
    end_cluster
    rmdir --ignore-fail-on-non-empty "$ROOT"
}

cmd_status() {
    local json host running=()
    need_up
    for host in $(hosts); do
        ! recorded "$STATE/hosts/$host/agent" >/dev/null || running+=("$host")
    done
    json=$(ask_world status -o json | jq --arg name "$NAME" --arg state "$STATE" --args '
        ($ARGS.positional | map({(.): true}) | add // {}) as $agents | {name: $name, state: $state} + . |
        .hosts |= map(.agent = ($agents[.name] // false))' "${running[@]}")
    case "$*" in
    "-o json") cat <<<"$json" && return ;;
    "") ;;
    *) usage "the only option is -o json, not '$*'" ;;
    esac
    jq -r '(["HOST", "POWER", "AGENT", "GUESTS", "CORES", "CPU", "WATT", "TROUBLE"] | @tsv),
        (.hosts[] | [.name, .power, (.agent | if . then "on" else "off" end), .running,
            "\(.used_cores * 10 | round / 10)/\(.cores)", "\(.cpu_celsius | round) C", (.watts | round),
            if .trouble == "" then "-" else .trouble end] | @tsv)' <<<"$json" | column -t -s $'\t'
    jq -r '"\(.at): \(.guests | length) guests, \([.guests[] | select(.running != 1)] | length) of them not running once"' <<<"$json"
}
