#!/usr/bin/env bash
# Drain and maintenance list the shut-off VMs that stay on a host, and a drain can take them along.
#
# needs: simulated python3
# duration: 15
# shellcheck disable=SC2046
set -eu
REPO=$(cd "$(dirname "$0")/../../.." && pwd)
# shellcheck source=tests/e2e/lib/lib.sh
. "$REPO/tests/e2e/lib/lib.sh"
. "$REPO/tests/e2e/lib/sim.sh"

jq -n '{schema: "skein.snapshot/1", taken_at: "2026-11-22T12:00:00Z",
    hosts: [range(1; 4) | {name: "hv\(.)", state: "up", cpu: {cores: 32}, memory: {total_mib: (65536 * .)}, migration_mbps: 10000}],
    vms: [{name: "front", state: "running"}, {name: "yearend", state: "stopped", autostart: true}, {name: "old", state: "stopped"}]
        | to_entries | map(.value + {host: "hv1", persistent: true, uuid: "00000000-0000-4000-8000-00000000000\(.key)", vcpus: 2,
            memory_mib: 512, cpu_used_cores: 1})}' >"$SIM_FOLDER/fleet.json"

STAYS="yearend stays on hv1 (autostart"
approve_next() { # CLASS
    wait_until 20 plan_waits "$1"
    skein plan approve "$(cat "$WORK/plan")" --yes --wait=60 $(as approver)
}
lists_both() { # FILTER COMMAND...
    skein "${@:2}" -o json | jq -e "$1"' | map([.vm, .autostart]) | sort == [["old", false], ["yearend", true]]'
}
retire() {
    skein drain hv1 --include-shut-off --wait=90 $(as operator) &
    approve_next user
    approve_next user
    wait $!
}
defined_on() { skein vm list -o json | jq -e --arg v "$1" --arg h "$2" 'any(.vms[]; .name == $v and .host == $h)'; }

check "three hosts" sim_of_own --snapshot "$SIM_FOLDER/fleet.json" --speed 20 --evaluate 1
check "know their guests" wait_until 30 guests_known 1
check "the preview names a VM that stays and will start" prints "$STAYS" skein drain --dry-run hv1
check "also in JSON" lists_both .shut_off drain --dry-run hv1
check "a drain is ordered" skein drain hv1 $(as operator)
check "and carried out" approve_next drain
check "its progress names the VM" prints "$STAYS" skein drain --follow --wait=30 hv1
check "and so do its records" lists_both '.[0].shut_off' drain --list
check "and maintenance" prints "$STAYS" skein host maintenance hv1 $(as operator)
check "the host is restored" skein restore --no-return hv1 $(as operator)
check "maintenance lists them in JSON" lists_both .shut_off host maintenance hv1 $(as operator)

check "a rule keeps one of them off the emptiest host" skein rule add --type not-on --vms old --hosts hv3 not-there $(as operator)
check "a drain and their migrations are whole or absent" interrupt_each_step operator drain hv1
check "a drain takes them along" retire
check "to the host with the most free memory" wait_until 10 defined_on yearend hv3
check "or where the rules allow" wait_until 10 defined_on old hv2
check "so that none is left" wait_until 10 eval 'skein drain --list -o json | jq -e ".[0].shut_off == []"'
