#!/usr/bin/env bash
# Fencing with the real fence_ipmilan on two hosts and a witness: devices, drills, a hung host and a host without power.
# The nightly form adds miswired, stuck and dead BMCs, cut links and the loss of the witness.
#
# needs: lab ipmi_sim
# duration: 120
# timeout: 1800
# covers: agent/core/fence/ agent/core/state/fence agent/ctl/fence/ deploy/fence-ipmitool
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/lab.sh"
. "$E2E/lib/witness.sh"
. "$E2E/lib/fence.sh"

lab_of_own 3 --agents --witness
lab bmc start
wait_until 10 shows hv3 '.planner != null and (.voters | length) > 0' status

# ---- devices and drills ----

wrong_password() {
    fails lab exec hv3 skein fence add --password-file - hv2 fence_ipmilan ip=10.77.0.102 username=fencer lanplus=1 cipher=3 \
        <<<not-the-password 2>"$WORK/refusal"
    has "check the address, user name, password" <"$WORK/refusal"
    lacks not-the-password "$WORK/refusal"
    [ ! -e "$(lab_state)/hosts/hv3/etc/skein/fence/hv2.conf" ]
}
check "a device with a wrong password is not saved" wrong_password
check "a password on the command line is refused" fails lab exec hv3 skein fence add hv2 fence_ipmilan ip=10.77.0.102 password=x
unusable_device() {
    lab exec hv1 skein fence add --no-check "$1" fence_ipmilan ip=10.77.0.101 </dev/null 2>"$WORK/warning"
    has "$2" <"$WORK/warning"
    lab exec hv1 skein fence remove "$1"
}
check "a device of an unknown host causes a warning" unusable_device hv9 "has no host hv9"
check "so does a host's own device" unusable_device hv1 "never fences itself"
drill_without_device() {
    lab guest add busy --host hv2 --memory 32
    wait_until 10 shows hv3 '.vms == 1' status
    prints "has no fence device" fails admin_on hv3 fence drill hv2
    lab guest remove busy
    wait_until 10 shows hv3 '.vms == 0' status
}
check "a drill reports a missing device before a running VM" drill_without_device
check "a working device is saved" prints "the power is on" add_bmc hv3 hv2
check "one BMC is refused for two hosts" prints "of hv2 already uses this address" fails add_bmc hv3 hv1 hv2
check "a single fencer causes a warning" wait_until 10 eval 'lab exec hv3 skein fence list 2>&1 | has "only hv3 can fence hv2"'
{ add_bmc hv1 hv2 && add_bmc hv3 hv1 && add_bmc hv2 hv1; } >/dev/null
check "a device without a drill is a finding" wait_until 5 finding hv3 FENCE_UNVERIFIED "has not passed a drill"
check "the drill of hv2 passes" admin_on hv3 fence drill hv2
check "the drill of hv1 passes" admin_on hv3 fence drill hv1
check "each drill has powered its host off once" eval 'power_offs_are hv1 1 && power_offs_are hv2 1'
check "one drill verifies the device on all fencers" \
    wait_until 5 shows hv3 '(.devices | length) == 4 and all(.devices[]; .verified)' fence list

lab guest add db --host hv2 --memory 64 --witness --disk network
wait_until 10 shows hv3 '.vms == 1' status
check "an unused tag causes a warning" eval 'admin_on hv3 ha enable --tag teir=gold 2>&1 | has "no VM has the tag teir=gold"'
admin_on hv3 ha enable --fence-timeout 7s --fences-per-hour 3 >/dev/null
check "the VM is protected" wait_until 10 settled hv3
check "the status names the fenced hosts" wait_until 10 prints "Fenced automatically: hv1, hv2" lab exec hv3 skein ha status
check "the witness is no destination" shows hv3 '[.hosts[] | select(.witness) | .name] == ["hv3"]' host list
check "a host with a running VM is not drilled" eval 'fails admin_on hv3 fence drill hv2 && power_offs_are hv2 1'

# ---- failures ----

lab kill hv2 agent
check "a host is not fenced while its libvirt responds" wait_until 10 finding hv3 FENCE_BLOCKED "its libvirt responds"
check "a confirmation is refused while its BMC says on" prints "reports that the power is on" fails admin_on hv3 ha confirm hv2
sleep 7
check "it is not fenced after the timeout either" eval 'power_offs_are hv2 1 && booted 1 db && is_writing db'
lab start hv2 agent
wait_until 10 settled hv3

lab hang hv2
check "a hung host is powered off, and its VM restarts" wait_until 15 booted 2 db
check "on the other host" eval 'power_offs_are hv2 2 && ! has_power hv2 && guest_is db hv1'
lab start hv2 power
wait_until 10 settled hv3

# A VM that was on two failed hosts within an hour would wait for an operator.
new_guest() {
    lab guest remove "$1"
    lab guest add "$2" --host "$3" --memory 64 --witness --disk network
    wait_until 10 shows hv3 "[.vms[] | select(.protected) | .name] == [\"$2\"]" ha status
    wait_until 10 settled hv3
}

new_guest db web hv1
lab kill hv1 power --silent
check "the status of a host without power is proof" wait_until 10 booted 2 web
check "and needs no power-off" eval 'power_offs_are hv1 1 && guest_is web hv2'
lab start hv1 power
wait_until 10 settled hv3

no_secret() {
    local own
    for own in "$(lab_state)"/hosts/*; do
        exits 1 grep -rl lab-secret "$own/var/log/skein" "$own/var/lib/skein"
    done
}
check "the password is in no log and no database" no_secret
[ "${SKEIN_TEST_FORM-}" = nightly ] || exit 0

# ---- cut links ----

new_guest web mail hv2

# cut_off HOST FROM: HOST drops everything that comes from the other host.
cut_off() {
    lab exec "$1" nft "add table ip cut; add chain ip cut in { type filter hook input priority 0; };
        add rule ip cut in ip saddr { 10.77.0.${2#hv}, 10.78.0.${2#hv} } drop"
}

for pair in "hv1 hv2" "hv2 hv1" "hv2 hv3" "hv3 hv2"; do
    # shellcheck disable=SC2086 # two hosts
    cut_off $pair
    sleep 15
    check "no host is fenced while ${pair% *} cannot hear ${pair#* }" \
        eval 'power_offs_are hv1 1 && power_offs_are hv2 2 && booted 1 mail && is_writing mail'
    lab exec "${pair% *}" nft delete table ip cut
    wait_until 20 settled hv1
done

lab link hv2 down --net mesh
check "a host that has lost only the mesh is not fenced" wait_until 10 finding hv3 FENCE_BLOCKED "its libvirt responds"
lab bmc stop hv2
lab link hv2 down
check "a host that is cut off with its BMC is not taken as off" wait_until 20 finding hv3 FENCE_BLOCKED "device bmc failed"
check "the finding has the command to confirm the loss" \
    shows hv3 'any(.health[]; .remedy | contains("skein ha confirm hv2"))' status
check "its VM runs on, and is not started elsewhere" eval 'booted 1 mail && guest_is mail hv2'

# ---- bad BMCs ----

lab bmc stuck hv2
lab bmc start hv2
check "the fencer powers the host off when the BMC is back" wait_until 20 fails power_offs_are hv2 2
sleep 35 # the fence agent gives up after about 25 s
check "a BMC that accepts the command and does nothing is no proof" eval 'booted 1 mail && guest_is mail hv2'
lab bmc honest hv2
check "the VM restarts once the BMC works" wait_until 30 booted 2 mail
lab start hv2 power
wait_until 10 settled hv3

lab bmc lying hv1
lab kill hv1 agent
check "a BMC that reports a running host as off is no proof, and loses its drill" \
    wait_until 15 shows hv3 'all(.devices[] | select(.host == "hv1"); .verified | not)' fence list
check "its VM runs once" eval 'booted 2 mail && is_writing mail'
lab bmc honest hv1
lab start hv1 agent
wait_until 10 settled hv3

# ---- the loss of a host, and then of the witness ----

lab kill hv2 power --silent
sleep 8
lab kill hv3 power --silent
sleep 15
check "the last host keeps its VM running without a quorum" eval 'has_power hv1 && booted 2 mail && is_writing mail'
