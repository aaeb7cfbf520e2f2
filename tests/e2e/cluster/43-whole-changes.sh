#!/usr/bin/env bash
# A change of several VMs, hosts or settings, or of a policy's level and parameters, is one signature. If its command is killed after
# any request, the cluster has all of the change or none. One plan starts several VMs, or is refused if they do not fit together.
# Power saving, a tuning, and the removal of a host or a user take several steps, and finish when they are repeated after a kill.
#
# needs: simulated python3
# duration: 70
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"

UUID=00000000-0000-4000-8000-00000000000
jq -n --arg uuid $UUID '{schema: "skein.snapshot/1", taken_at: (now | todate),
    hosts: [range(1; 5) | {name: "hv\(.)", state: "up", cpu: {cores: 16}, memory: {total_mib: 65536}, migration_mbps: 25000,
        power: {wake_seconds: 2}}],
    vms: [range(6) | {name: "vm\(.)", uuid: "\($uuid)\(.)", host: "hv1", persistent: true, vcpus: 1, cpu_used_cores: 0.2}
        + if . < 3 then {state: "running", memory_mib: 512} else {state: "stopped", memory_mib: 40000} end]}' >"$SIM_FOLDER/fleet"
chmod 644 "$SIM_FOLDER/fleet"
check "a cluster comes up" sim_of_own --snapshot "$SIM_FOLDER/fleet" --voters 3 --power --policies thermal_relief
echo hv1 >"$WORK/eye"
check "and knows its VMs" wait_until 30 guests_known 3
is_upgraded() { skein status -o json | jq -e '.cluster_version.version != "0.7"'; }
check "and its version" wait_until 30 is_upgraded

start_both_on_hv2() {
    jq -n --arg uuid $UUID '{type: "spread", start: true, moves: [3, 4 | {uuid: "\($uuid)\(.)", to: "hv2"}]}' |
        skein api POST /v1/migrations - $(as admin)
}
check "two VMs that fit only singly do not start" wait_until 20 is_refused_with "no VM starts, because vm4 cannot start on hv2" start_both_on_hv2

check "each change is whole or absent" interrupt_each_step admin changes
PLAN=$(skein plan list -o json | jq -r '.plans[0].id')
check "one approval starts all VMs" skein plan approve --yes --wait=120 "$PLAN" $(as approver)
for i in 1 2 3; do
    check "vm$((i + 2)) runs on hv$i" guest_on vm$((i + 2)) hv$i
done
check "a restore in several parts is whole or absent" interrupt_each_step admin restore

check "users may approve their own plans" skein roster set --directory "$PEOPLE/../pki" --one-person yes
check "which is published" skein cert publish --directory "$PEOPLE/../pki"
check "a command with several steps finishes when it is repeated" interrupt_each_step admin steps "$PEOPLE/../pki"
