#!/usr/bin/env bash
# The guides for the witness and for fencing, on Debian machines with the packages and their systemd units: skein setup with a
# witness that has no libvirt, fence devices over SSH, a drill, the start gate, and a restart. Nightly only.
#
# needs: machines
# duration: 600
# timeout: 1800
# runs: nightly
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/machines.sh"
. "$E2E/lib/guide.sh"

HOOK=/etc/libvirt/hooks/qemu.d/50-skein-start-gate
desk() { on desk bash -c "cd /root; $1"; }
terminal() { desk "$1"; }
open_pages ha/72-witness.sh how-to/witness.md how-to/fencing.md

check "packages are made" packages_of bookworm
check "machines start" machines up desk hv1 hv2 w1
installed() {
    give "$1"
    case $1 in
    desk) apt_install desk "--no-install-recommends ./skein_*.deb" ;;
    *) apt_install "$1" "--no-install-recommends ./skein_*.deb ./skein-agent_*.deb fence-agents ipmitool" ;;
    esac
}
check "they have the packages" together "desk hv1 hv2 w1" installed
check "the witness has no libvirt" on w1 sh -c 'systemctl stop "libvirt*" "virt*"
    DEBIAN_FRONTEND=noninteractive apt-get purge -qq -y "libvirt-daemon*" libvirt-clients && rm -rf /etc/libvirt'
check "a guest runs on hv1" machines guest hv1 web1

# bmc HOST: a simulated BMC at 192.0.2.20N, in the network of the machines.
bmc() {
    local own=$WORK/bmc-$1 address=192.0.2.20${1#hv} site
    read -r site _ <"$SKEIN_MACHINES_ROOT/init"
    mkdir -p "$own/state"
    cat >"$own/chassis" <<END
#!/bin/sh
case "\$*" in
"get power") if [ -e "$own/off" ]; then echo power:0; else echo power:1; fi ;;
"set power 0") "$REPO/deploy/machines" power $1 off >&2 && touch "$own/off" ;;
"set power 1") rm -f "$own/off"; "$REPO/deploy/machines" power $1 on </dev/null >>"$own/log" 2>&1 & ;;
esac
END
    chmod +x "$own/chassis"
    (. "$REPO/deploy/labs/lab.d/bmc.sh" && bmc_files "$own" "$address" "$own/chassis")
    nsenter -t "$site" -n ip addr add "$address/24" dev lan
    nsenter -t "$site" -n ipmi_sim -c "$own/lan.conf" -f "$own/commands" -s "$own/state" -n </dev/null >>"$own/log" 2>&1 &
    at_exit kill -9 $!
}
bmc hv1
bmc hv2
desk 'echo lab-secret >bmc-password'

desk_shows() { desk "skein ${*:2} -o json || :" | tee "$WORK/shown" | jq -e "$1" || { cat "$WORK/shown" && return 1; }; }

check "setup warns about two hosts without a witness" prints "skein setup --witness" desk "skein setup --dry-run hv1 hv2"
check "the guide sets up two hosts and a witness" step "skein setup"
check "all three vote" wait_until 10 desk_shows '[.voters[].host] == ["hv1", "hv2", "w1"]' status
check "a second setup changes nothing" prints "nothing to change" desk "skein setup --yes hv1"
check "the guide adds the devices" step "skein fence add"
check "the guide drills hv2" step "skein fence drill"
check "the guide enables high availability" step "skein ha enable"
check "the guides have no further steps" all_steps_run
check "the fence timeout is shortened" desk "skein ha enable --yes --fence-timeout 7s"
check "web1 is protected" wait_until 10 desk_shows '.vms[0].protected' ha status

gated() {
    on hv1 virsh dumpxml --inactive web1 | on hv2 sh -c 'cat >/run/web1.xml; virsh define /run/web1.xml'
    wait_until 10 on hv2 grep -rq "$(on hv1 virsh domuuid web1 | sed -n 1p)" /var/lib/skein/start-gate
    fails on hv2 virsh start web1 2>"$WORK/refusal"
    has "may be running on hv1" <"$WORK/refusal" || { cat "$WORK/refusal" && return 1; }
    on hv2 virsh undefine web1
}
check "the start gate refuses a second copy" gated
check "web1 moves to hv2" desk "skein migrate --yes --wait web1 hv2"
wait_until 10 desk_shows '.vms[0] | .protected and .holders == ["hv2"]' ha status

# shellcheck disable=SC2016 # the machine's shell
on hv2 bash -c 'kill -STOP -- -1'
check "the hung hv2 is fenced, and web1 restarts on hv1" wait_until 20 runs hv1 web1
check "hv2 is off" test -e "$WORK/bmc-hv2/off"

check "hv1 needs the witness for its quorum" is_refused_with "start there: hv1" desk "skein setup --undo --yes w1 2>&1"
check "the witness's setup can be undone" desk "skein setup --undo --force --yes w1"
check "the gate is installed" on hv1 test -e $HOOK
check "the package is removed" on hv1 env SKEIN_FORCE_REMOVAL=1 dpkg --remove skein-agent
check "and the gate with it" eval 'on hv1 test ! -e $HOOK && on hv1 virsh destroy web1 && on hv1 virsh start web1'
