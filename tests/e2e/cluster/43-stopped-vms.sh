#!/usr/bin/env bash
# The previews about VMs that a policy has stopped say where and when these VMs start.
#
# needs: simulated
# duration: 15
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"

# The office hours begin in three hours, and hv1 is the busiest host.
jq -n --arg hours "mon-sun $(date -u -d '3 hours' +%H):00-$(date -u -d '9 hours' +%H):00" '{schema: "skein.snapshot/1", taken_at: (now | todate),
    hosts: [range(1; 4) | {name: "hv\(.)", state: "up", cpu: {cores: 16}, memory: {total_mib: 32768}, migration_mbps: 25000,
        storage: [{name: "local", shared: false, free_mib: 100000, total_mib: 200000}]}],
    vms: [{name: "dev1", tags: {power_policy: "office_hours", hours: $hours}, storage: ["local"], local_disk_mib: 256},
          {name: "busy", vcpus: 8, cpu_used_cores: 6, memory_mib: 12000}]
        | to_entries | map({host: "hv1", state: "running", persistent: true, uuid: "00000000-0000-4000-8000-00000000000\(.key)",
            vcpus: 2, memory_mib: 512, cpu_used_cores: 1} + .value)}' >"$SIM_FOLDER/fleet"
chmod 644 "$SIM_FOLDER/fleet"
check "a cluster comes up" sim_of_own --snapshot "$SIM_FOLDER/fleet" --voters 3 --evaluate 1 --policies enforce_rules
echo hv1 >"$WORK/eye"
check "and knows its VMs" wait_until 30 guests_known 2
check "office hours apply" wait_until 20 skein policy auto --yes office_hours $(as admin)
check "and stop a VM" wait_until 60 guests_known 1

is_ranked_first() { skein api GET /v1/vms/00000000-0000-4000-8000-000000000000/why | jq -e --arg host "$1" '.destinations[0] | .host == $host and .rank == 1'; }
check "a start would use the host of its disk" wait_until 20 prints "starts dev1 on hv1" skein vm start --dry-run dev1
check "which has the first rank" wait_until 10 is_ranked_first hv1

WARNING="will start the VMs that office_hours has stopped: dev1"
check "the dry run of policy off names the VM" wait_until 10 prints "$WARNING" skein policy off --dry-run office_hours
check "and so does the command" prints "$WARNING" skein policy off office_hours $(as admin)
check "the VM starts" wait_until 60 guests_known 2
