#!/usr/bin/env bash
# ha - the time from a host's failure until its VM writes to its disk again, with Skein and with Pacemaker.
set -eu
shopt -s inherit_errexit

help() {
    cat <<'END'
usage: tests/bench/ha.sh [--rounds N] [--only skein|pacemaker] [--root-agent]

Runs as root on three lab hosts (deploy/lab) with real libvirt and QEMU, fence_ipmilan, and a simulated BMC for each host.
Skein runs first, and then Pacemaker with VirtualDomain on the same hosts. Both use the fence action "off" and
power_wait=0. Pacemaker has its default timeouts, and Skein a similar --fence-timeout of 7 s instead of its default of 2 minutes.
Each of N rounds (default: 1) measures four cases: the host loses power or hangs, and it is or is not
the leader (Pacemaker's DC). In a fifth case, the VM's QEMU is killed; Pacemaker then monitors the VM every 10 s, as
VirtualDomain advises. A time ends with the guest's first write after its restart.
The agents are unprivileged and use skein-hostd, as in the packages. With --root-agent, they run as root.

Prints one JSON document with the medians in seconds, and Pacemaker's time divided by Skein's.
Standard error shows the agents' log for each of Skein's restarts.
Requires the packages pacemaker, pacemaker-cli-utils, corosync and resource-agents. SKEIN_BUILD names the build directory.
END
}

rounds=1 systems="skein pacemaker" layout=--hostd
while [ $# -gt 0 ]; do
    case $1 in
    --rounds) rounds=$2 && shift 2 ;;
    --only) systems=$2 && shift 2 ;;
    --root-agent) layout=--single-process && shift ;;
    -h | --help) help && exit 0 ;;
    *) help >&2 && exit 2 ;;
    esac
done
PATH=$PATH:/usr/sbin
[ "$systems" = skein ] || command -v pacemakerd >/dev/null || { echo "ha: pacemaker is not installed" >&2 && exit 3; }

exec 3>&1 >&2 # only the result goes to standard output
. "$(dirname "$0")/../e2e/lib/lib.sh"
. "$E2E/lib/lab.sh"
. "$E2E/lib/witness.sh"
. "$E2E/lib/fence.sh"

HOSTS="hv1 hv2 hv3"
lab_of_own 3 "$layout"
lab bmc start
other_than() { if [ "$1" = hv1 ]; then echo hv2; else echo hv1; fi; }

# ---- Skein ----

skein_begin() {
    local host
    lab bmc configure
    lab agent start
    wait_until 20 admin_on hv1 ha enable --fence-timeout 7s --fences-per-hour 100
    for host in $HOSTS; do
        admin_on "$(other_than "$host")" fence drill "$host"
    done
}

skein_leader() { lab exec hv1 skein status -o json | jq -er .planner.host; }

# skein_place GUEST HOST
skein_place() {
    lab guest add "$1" --host "$2" --memory 64 --witness --disk network
    wait_until 20 shows hv1 "[.vms[] | select(.protected) | .name] == [\"$1\"]" ha status
    wait_until 20 settled hv1
}

# skein_stages SINCE: the agents' log lines after that time, each with its delay in seconds.
skein_stages() {
    local host
    for host in $HOSTS; do
        lab logs "$host" | jq -Rr --arg host "$host" --argjson since "$1" '
            capture("^(?<second>[-0-9T:]+)(?<fraction>[.][0-9]+)Z (?<text>.*)")
            | ((.second + "Z" | fromdate) + ("0" + .fraction | tonumber) - $since) as $delay
            | select($delay >= 0) | "\($delay * 100 | round / 100)\t\($host) \(.text)"'
    done | sort -s -n -k1,1
}

# skein_recover GUEST HOST
skein_recover() {
    [ "$failure" = killed ] || lab start "$2" power
    wait_until 20 settled hv1
    lab guest remove "$1"
}

skein_end() {
    admin_on hv1 ha disable >/dev/null
    for host in $HOSTS; do
        wait_until 20 lab exec "$host" test ! -e /var/lib/skein/start-gate/protected
    done
    lab agent stop
}

# ---- Pacemaker ----

pacemaker_start() {
    local host nodes=""
    for host in $HOSTS; do
        nodes+="node {"$'\n'"name: $host"$'\n'"nodeid: ${host#hv}"$'\n'"ring0_addr: 10.77.0.${host#hv}"$'\n'"}"$'\n'
    done
    # shellcheck disable=SC2016 # the host's shell
    lab exec "$1" sh -ec 'for directory in /etc/corosync /var/lib/corosync /var/lib/pacemaker /var/log/pacemaker /dev/shm; do
            mkdir -p $directory; mount -t tmpfs bench $directory
        done
        cat >/etc/corosync/corosync.conf
        install -d -o hacluster -g haclient /var/lib/pacemaker/cib /var/lib/pacemaker/pengine /var/lib/pacemaker/cores /run/crm
        mkdir -p /run/resource-agents
        setsid corosync -f </dev/null >/var/log/pacemaker/corosync.out 2>&1 &
        for i in $(seq 200); do ! corosync-cmapctl >/dev/null 2>&1 || break; sleep 0.1; done
        setsid pacemakerd </dev/null >/var/log/pacemaker/pacemakerd.out 2>&1 &' <<END
totem {
version: 2
cluster_name: bench
crypto_cipher: none
crypto_hash: none
}
system {
move_to_root_cgroup: no
}
logging {
to_syslog: no
}
quorum {
provider: corosync_votequorum
}
nodelist {
$nodes}
END
}

pacemaker_is_idle() {
    lab exec hv1 crm_mon -1 | tee /dev/stderr | has 'Online: \[ hv1 hv2 hv3 \]'
    lab exec hv1 crmadmin -S "$(pacemaker_leader)" | has S_IDLE
}

pacemaker_begin() {
    local host
    for host in $HOSTS; do
        pacemaker_start "$host"
    done
    wait_until 60 lab exec hv1 crm_attribute -n stonith-action -v off
    for host in $HOSTS; do
        lab exec hv1 cibadmin -C -o resources -X "<primitive id='bmc-$host' class='stonith' type='fence_ipmilan'>
            <instance_attributes id='bmc-$host-options'>$(pairs "bmc-$host" "ip=10.77.0.10${host#hv}" username=fencer \
            password=lab-secret lanplus=1 cipher=3 power_wait=0 "pcmk_host_list=$host")</instance_attributes></primitive>"
        lab exec hv1 cibadmin -C -o constraints \
            -X "<rsc_location id='bmc-$host-away' rsc='bmc-$host' node='$host' score='-INFINITY'/>"
    done
    wait_until 60 pacemaker_is_idle
}

# pairs ID NAME=VALUE...
pairs() {
    local pair
    for pair in "${@:2}"; do
        echo "<nvpair id='$1-${pair%%=*}' name='${pair%%=*}' value='${pair#*=}'/>"
    done
}

pacemaker_leader() { lab exec hv1 crmadmin -D | awk '{ print $NF }' | grep '^hv'; }

pacemaker_place() {
    local monitor=""
    [ "$failure" != killed ] || monitor="<operations><op id='$1-monitor' name='monitor' interval='10s' timeout='30s'/></operations>"
    lab guest add "$1" --host "$2" --memory 64 --witness --disk network
    virsh_on "$2" dumpxml --inactive "$1" >"$(lab_state)/shared/$1.xml"
    lab exec hv1 cibadmin -M -o configuration -X "<configuration><resources>
        <primitive id='$1' class='ocf' provider='heartbeat' type='VirtualDomain'><instance_attributes id='$1-options'>
        $(pairs "$1" "config=/srv/shared/$1.xml" hypervisor=qemu:///system force_stop=1)</instance_attributes>
        <meta_attributes id='$1-meta'>$(pairs "$1" resource-stickiness=100)</meta_attributes>$monitor</primitive>
        </resources></configuration>"
    wait_until 30 eval "lab exec hv1 crm_resource -W -r $1 | has 'running on: $2'"
    wait_until 30 pacemaker_is_idle
}

pacemaker_recover() {
    if [ "$failure" != killed ]; then
        lab start "$2" power
        pacemaker_start "$2"
    fi
    wait_until 60 pacemaker_is_idle
    lab exec hv1 crm_resource -r "$1" --meta -p target-role -v Stopped --wait
    lab exec hv1 cibadmin -D -X "<primitive id='$1'/>"
    wait_until 30 pacemaker_is_idle
}

pacemaker_stages() { :; }
pacemaker_end() { :; }

# ---- one failure ----

# measure SYSTEM off|hung|killed follower|leader
measure() {
    local system=$1 failure=$2 guest=g$((++guests)) victim disk began end
    victim=$("${system}_leader")
    [ "$3" = leader ] || victim=$(other_than "$victim")
    "${system}_place" "$guest" "$victim"
    wait_until 10 booted 1 "$guest"
    sleep "6.$((RANDOM % 10))" # the hosts are idle, and the failure comes at any point between two heartbeats
    disk=$(lab_state)/nbd/$guest.raw
    began=$EPOCHREALTIME end=$((SECONDS + 180))
    case $failure in
    off) lab kill "$victim" power --silent ;;
    hung) lab hang "$victim" ;;
    killed) lab exec "$victim" sh -c "kill -KILL \$(cat /run/libvirt/qemu/$guest.pid)" ;;
    esac
    until [ "$(head -c 4096 "$disk" | wc -l)" -gt 1 ]; do
        ((SECONDS < end)) || { echo "ha: $system did not restart the VM" && return 1; }
        sleep 0.05
    done
    jq -nc --arg system "$system" --arg case "$2_$3" "{\$system, \$case, seconds: ($EPOCHREALTIME - $began)}" | tee -a "$WORK/times"
    "${system}_stages" "$began"
    booted 2 "$guest" >/dev/null
    "${system}_recover" "$guest" "$victim"
}

guests=0
for system in $systems; do
    "${system}_begin"
    for ((round = 0; round < rounds; round++)); do
        for role in follower leader; do
            measure "$system" off $role
            measure "$system" hung $role
        done
        measure "$system" killed follower
    done
    "${system}_end"
done

jq -s --argjson rounds "$rounds" --arg load "$(cut -d' ' -f2 /proc/loadavg)" '
    def median: sort | (.[length / 2 | floor] + .[(length - 1) / 2 | floor]) / 2;
    def tenths: . * 10 | round / 10;
    {$rounds, load: ($load | tonumber), cases: (group_by(.case) | map({key: .[0].case, value: (
        group_by(.system) | map({key: .[0].system, value: (map(.seconds) | median | tenths)}) | from_entries
        | if .skein and .pacemaker then .ratio = (.pacemaker / .skein * 100 | round / 100) else . end)}) | from_entries)}' \
    "$WORK/times" >&3
