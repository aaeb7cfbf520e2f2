# shellcheck shell=bash disable=SC2034,SC2153,SC2154 # names shared by the parts
# agent.sh - skein-agent on the lab's hosts.

# The first three hosts vote, of five or more the first five, and one alone when there are fewer than three.
agent_voters() {
    local n=$1 count=1 i text=""
    ((n < 3)) || count=3
    ((n < 5)) || count=5
    for ((i = 1; i <= count; i++)); do
        text+="${text:+, }\"hv$i\""
    done
    echo "$text"
}

agent_conf() {
    local host=$1 other seeds=""
    for other in $(hosts); do
        [ "$other" = "$host" ] || seeds+="${seeds:+, }\"$(mesh_ip "$other"):7440\""
    done
    cat <<END
cluster = "$LAB";
host = "$host";
state_dir = "/var/lib/skein";
failure_domain = "lab/r${host#hv}";
mesh = { listen = "$(mesh_ip "$host"):7440"; seeds = [ $seeds ]; };
api = { listen = "$(mesh_ip "$host"):7443"; socket = "/run/skein/agent.sock"; };
tls = { directory = "/etc/pki/skein"; };
hypervisor = "$(if is_witness "$host"; then echo none; else echo libvirt:qemu:///system; fi)";
$(grep -qs '^migration' "$STATE/agent.extra" || echo "migration = { address = \"$(migration_ip "$host")\"; };")
sensors = { source = "hwmon"; };
raft = { voters = [ $(agent_voters "$(host_count)") ]; election_timeout_ms = 500; };
END
    [ ! -e "$STATE/agent.extra" ] || sed "s/@HOST@/$host/g; s/@N@/${host#hv}/g" "$STATE/agent.extra"
}

# Prints the capabilities of the packaged unit, as in ",+net_admin,+chown".
hostd_capabilities() {
    sed -n '/^CapabilityBoundingSet=/ { s/.*=/ /; s/ CAP_/,+/g; p }' "$REPO/deploy/systemd/skein-hostd.service" | tr '[:upper:]' '[:lower:]'
}

# hostd_start HOST: does what the two units do before the agent starts. A loop restarts skein-hostd, as systemd would.
# The agent's user may be unable to reach the build directory, so the directory is mounted. skein-hostd runs from its real
# path, because the start gate runs the same program right after a boot.
hostd_start() {
    local limits=""
    [ ! -e "$STATE/confined" ] || limits="setpriv --no-new-privs --bounding-set -all$(hostd_capabilities)"
    # shellcheck disable=SC2016
    in_host "$1" sh -ec '
        mkdir -p /run/skein-build
        ! mountpoint -q /run/skein-build || umount -l /run/skein-build
        mount --bind "$1" /run/skein-build
        setpriv --reuid skein --regid skein --clear-groups test -x /run/skein-build/bin/skein-agent ||
            { echo "the user skein cannot run $1/bin/skein-agent; build it, and run: chmod -R a+rX $1" >&2 && exit 1; }
        chown skein: /run/skein
        ln -sf "$1/bin/skein-hostd" /run/skein-hostd.program
        /run/skein-hostd.program --prepare
        if [ -e /run/hostd.pid ]; then
            # It may be of another build. Like systemd, continue it in case it is stopped.
            for signal in TERM CONT; do kill -$signal "$(cat /run/hostd.pid)" 2>/dev/null || :; done
            exit
        fi
        setsid sh -c "while sleep 0.05; do $2 /run/skein-hostd.program & echo \$! >/run/hostd.pid; wait; done" \
            </dev/null >>/var/log/skein/agent.log 2>&1 9>&- &' - "$(build_folder)" "$limits" || die "cannot prepare skein-hostd on $1"
}

agent_start() {
    local host=$1 own=$STATE/hosts/$1 program=("$(build_folder)/bin/skein-agent")
    need_power "$host"
    ! host_process "$host" agent >/dev/null || die "the agent of $host is already running"
    agent_conf "$host" >"$own/etc/skein/agent.conf"
    touch "$own/agent.wanted"
    if [ -e "$STATE/hostd" ]; then
        hostd_start "$host"
        program=(setpriv --reuid skein --regid skein --clear-groups --no-new-privs --bounding-set -all
            env SKEIN_USE_HOSTD=1 /run/skein-build/bin/skein-agent)
    fi
    # The guests run without KVM, and work around QEMU's defect themselves (guest/guest.c).
    # shellcheck disable=SC2016
    SKEIN_ACCEPT_EMULATED_WRITES=${SKEIN_ACCEPT_EMULATED_WRITES-1} in_host "$host" sh -c '
        rm -f /run/skein/agent.sock # of one that was killed
        setsid sh -c '\''echo $$ >/run/agent.pid; exec "$@" -c /etc/skein/agent.conf'\'' - "$@" \
            </dev/null >>/var/log/skein/agent.log 2>&1 9>&- &
        agent=$!
        for i in $(seq 500); do
            [ ! -S /run/skein/agent.sock ] || exit 0
            [ -d "/proc/$agent" ] || exit 1
            sleep 0.02
        done
        exit 1' - "${program[@]}" ||
        die "the agent of $host did not start: $(tail -n 1 "$own/var/log/skein/agent.log")"
}

agent_stop() {
    local pid
    need_power "$1"
    rm -f "$STATE/hosts/$1/agent.wanted"
    pid=$(host_process "$1" agent) || return 0
    # shellcheck disable=SC2016
    in_host "$1" sh -c 'kill "$1"; for i in $(seq 500); do [ -d "/proc/$1" ] || exit 0; sleep 0.02; done; exit 1' - "$pid" ||
        die "the agent of $1 did not stop"
}

# Where the programs are: as last said with --build, or by the environment.
build_folder() {
    first_line "$STATE/build" || readlink -m "$BUILD"
}

# agent_settings BUILD EXTRA: kept for later starts; empty means as before.
agent_settings() {
    if [ -n "$1" ]; then
        [ -d "$1/bin" ] || die "directory $1/bin does not exist"
        readlink -f "$1" >"$STATE/build"
    fi
    [ -z "$2" ] || cp "$2" "$STATE/agent.extra"
}

# each DO HOST...: on all of the hosts at once.
each() {
    local action=$1 jobs=() job host status=0
    shift
    for host in "$@"; do
        "$action" "$host" &
        jobs+=($!)
    done
    for job in "${jobs[@]}"; do
        wait "$job" || status=1
    done
    return $status
}

cmd_agent() {
    local what=${1-} build="" extra="" some=()
    [[ $what =~ ^(start|stop)$ ]] || usage "agent expects start or stop"
    shift
    while [ $# -gt 0 ]; do
        case $1 in
        --build | --agent-config) need $# "$1" ;;&
        --build) build=$2 && shift 2 ;;
        --agent-config) extra=$2 && shift 2 ;;
        -*) usage "agent: unknown argument '$1'" ;;
        *) some+=("$1") && shift ;;
        esac
    done
    need_lab
    [ ${#some[@]} -gt 0 ] || mapfile -t some < <(hosts)
    agent_settings "$build" "$extra"
    each "agent_$what" "${some[@]}"
}
