# shellcheck shell=bash disable=SC2034,SC2153,SC2154 # names shared by the parts
# bmc.sh - a simulated BMC for each host: OpenIPMI's ipmi_sim, which switches the host's power through bmc-chassis.
#
# A BMC is on the mesh network but outside its host, so it stays reachable while the host is off.

BMC_USER=fencer
BMC_PASSWORD=lab-secret

bmc_ip() {
    echo "10.77.0.$((100 + ${1#hv}))"
}

# bmc_files DIRECTORY ADDRESS CHASSIS_COMMAND
# The default GUID means "not set", because the hosts of a lab share the firmware identity of one machine.
bmc_files() {
    local own=$1
    mkdir -p "$own/state"
    printf '%s\n' "mc_setbmc 0x20" "mc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x0002a2 0x0100" "mc_enable 0x20" >"$own/commands"
    cat >"$own/lan.conf" <<END
name "bmc"
set_working_mc 0x20
  startlan 1
    addr $2 623
    priv_limit admin
    allowed_auths_callback md5
    allowed_auths_user md5
    allowed_auths_operator md5
    allowed_auths_admin md5
    guid ${BMC_GUID:-ffffffffffffffffffffffffffffffff}
  endlan
  chassis_control "$3"
  user 2 true "$BMC_USER" "$BMC_PASSWORD" admin 10 md5
END
}

# The simulator shares only the lab's network, because powering a host on requires the machine's process IDs.
bmc_start() {
    local host=$1 own=$STATE/hosts/$1/bmc init i
    ! recorded "$own/pid" >/dev/null || return 0
    command -v ipmi_sim >/dev/null || impossible "missing: ipmi_sim (deploy/install-packages --profile lab installs it)"
    init=$(lab_init)
    bmc_files "$own" "$(bmc_ip "$host")" "$HERE/lab.d/bmc-chassis $STATE $host"
    in_lab_net ip addr replace "$(bmc_ip "$host")/24" dev mesh
    setsid nsenter -t "$init" -n -- ipmi_sim -c "$own/lan.conf" -f "$own/commands" -s "$own/state" -n \
        </dev/null >>"$own/log" 2>&1 9>&- &
    disown $!
    record "$own/pid" $!
    for ((i = 0; i < 250; i++)); do
        [ -z "$(in_lab_net ss -Hlun src "$(bmc_ip "$host"):623")" ] || return 0
        sleep 0.02
    done
    die "the BMC of $host did not start: $(tail -n 1 "$own/log")"
}

bmc_stop_all() {
    local file
    for file in "$STATE"/hosts/*/bmc/pid; do
        stop "$file"
    done
}

# bmc_configure HOST: gives every host the fence device of HOST, as `skein fence add` would.
bmc_configure() {
    local fencer file
    for fencer in $(hosts); do
        mkdir -p "$STATE/hosts/$fencer/etc/skein/fence"
        file=$STATE/hosts/$fencer/etc/skein/fence/$1.conf
        (umask 077 && printf '%s\n' "[bmc]" "agent = fence_ipmilan" "ip = $(bmc_ip "$1")" "username = $BMC_USER" \
            "password = $BMC_PASSWORD" "lanplus = 1" "cipher = 3" >"$file")
    done
}

cmd_bmc() {
    local what=${1-} host some=("${@:2}")
    [[ $what =~ ^(start|stop|configure|stuck|lying|honest)$ ]] ||
        usage "bmc expects start, stop, configure, stuck, lying or honest"
    need_lab
    [ ${#some[@]} -gt 0 ] || mapfile -t some < <(hosts)
    for host in "${some[@]}"; do
        need_host "$host"
        mkdir -p "$STATE/hosts/$host/bmc"
        case $what in
        start) bmc_start "$host" ;;
        stop) stop "$STATE/hosts/$host/bmc/pid" ;;
        configure) bmc_configure "$host" ;;
        *) echo "$what" >"$STATE/hosts/$host/bmc/mode" ;;
        esac
    done
}

# A hung host's kernel still accepts connections, and its BMC reports that the power is on.
cmd_hang() {
    [ $# -eq 1 ] || usage "hang expects HOST"
    need_power "$1"
    in_host "$1" bash -c 'kill -STOP -- -1'
}
