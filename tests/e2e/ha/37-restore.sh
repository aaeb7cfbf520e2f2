#!/usr/bin/env bash
# A restore on simulated hosts while a host that does not vote keeps running: that host reports its VMs to the new voters,
# although it remembers the revisions of the lost log, and the VM of a failed host restarts.
#
# needs: simulated
# duration: 40
# shellcheck disable=SC2046,SC2016 # `as` prints several words on purpose; eval has variables of its own
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"

jq -n '{schema: "skein.snapshot/1", cluster: "dc1", taken_at: "2026-11-22T12:00:00Z",
    hosts: [range(1; 6) | {name: "hv\(.)", state: "up", cpu: {cores: 16}, memory: {total_mib: 65536}}],
    vms: [range(1; 6) | {name: "vm\(.)", host: "hv\(.)", uuid: "00000000-0000-4000-8000-00000000000\(.)", state: "running",
        persistent: true, vcpus: 1, memory_mib: 512, cpu_used_cores: 0.2}]}' >"$SIM_FOLDER/fleet.json"
chmod 644 "$SIM_FOLDER/fleet.json"
check "a cluster starts" sim_of_own --snapshot "$SIM_FOLDER/fleet.json" --voters 3
check "and knows its VMs" wait_until 30 guests_known 5
mapfile -t voters < <(skein status -o json | jq -r '.voters[].host')
failed=$(printf 'hv%s\n' 1 2 3 4 5 | grep -vxF "$(printf '%s\n' "${voters[@]}")" | tail -n 1)
echo "${voters[0]}" >"$WORK/eye"
ha_shows() { skein ha status -o json | jq -e "$1"; }

check "high availability is enabled" wait_until 20 skein ha enable --yes $(as admin)
check "the VMs are protected" wait_until 30 ha_shows '[.vms[] | select(.protected)] | length == 5'
# The old log must be longer than the new one will be.
for i in {1..30}; do skein vm tag vm1 "step=$i" $(as operator) >/dev/null 2>&1; done
check "high availability is signed again" skein ha enable --yes --fences-per-hour 2 $(as admin)
check "a backup is made" skein cluster backup "$SIM_FOLDER/backup.json" $(as admin)

sim agent kill "${voters[@]}"
for host in "${voters[@]}"; do as_user rm -r "$SIM_FOLDER/clusters/test/hosts/$host/state"; done
sim power "$failed" off
sim ctl hang "${voters[1]}" on
sim agent start "${voters[@]}"
check "the backup is restored, although one voter's hypervisor hangs" \
    wait_until 40 skein cluster restore --yes "$SIM_FOLDER/backup.json" $(as admin)
sim ctl hang "${voters[1]}" off
check "the failed host is confirmed" wait_until 40 skein ha confirm --yes "$failed" $(as operator)
check "its VM restarts" wait_until 30 ha_shows '[.vms[] | select(.availability == "running")] | length == 5'
check "high availability is disabled" skein ha disable --yes $(as admin)
check "a restore warns that it undoes this" prints "the restore enables high availability" \
    skein cluster restore --dry-run --replace "$SIM_FOLDER/backup.json"
check "which it does" eval 'skein cluster restore --yes --replace "$SIM_FOLDER/backup.json" $(as admin) && wait_until 10 ha_shows .enabled'
