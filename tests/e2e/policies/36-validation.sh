#!/usr/bin/env bash
# Each action is validated again before it starts: a new placement rule and a destination that has turned hot stop an
# approved migration, and the approver is told. A freeze that was just lifted stops nothing.
#
# needs: simulated
# duration: 45
# shellcheck disable=SC2046
set -eu
REPO=$(cd "$(dirname "$0")/../../.." && pwd)
# shellcheck source=tests/e2e/lib/lib.sh
. "$REPO/tests/e2e/lib/lib.sh"
. "$REPO/tests/e2e/lib/sim.sh"

jq -n '{schema: "skein.snapshot/1", taken_at: "2026-11-22T12:00:00Z",
    hosts: [range(1; 3) | {name: "hv\(.)", state: "up", cpu: {cores: 32}, memory: {total_mib: 65536}, migration_mbps: 10000}],
    vms: [["a", 1], ["b", 1], ["c", 2]] | to_entries | map({name: .value[0], host: "hv\(.value[1])", state: "running",
        uuid: "00000000-0000-4000-8000-00000000000\(.key)", vcpus: 2, memory_mib: 512, cpu_used_cores: 1})}' >"$SIM_FOLDER/fleet.json"

differs() { skein plan show "$(cat "$WORK/plan")" | grep -E "changed since.*$1"; }
approve() { skein plan approve "$(cat "$WORK/plan")" --yes $(as approver); }
cancelled_as_invalid() { # TEXT
    skein report "$(cat "$WORK/plan")" -o json | jq -e --arg t "$1" \
        '.state == "FAILED" and all(.moves[]; .state == "CANCELLED" and .failure.kind == "no-longer-valid" and (.message | test($t)))'
}
request() { skein migrate "$1" "$2" $(as operator) >"$WORK/plan"; }
thaws() { # GUEST HOST
    request "$1" "$2"
    skein freeze --for 1h $(as operator)
    approve
    sleep 2 # until the host that does not vote knows of the freeze
    skein unfreeze $(as operator)
    wait_until 20 plan_ended "$(cat "$WORK/plan")"
    guest_on "$1" "$2"
}

check "two hosts, one of which does not vote" sim_of_own --snapshot "$SIM_FOLDER/fleet.json" --voters 1 --speed 20 --evaluate 1 --policies thermal_relief
check "know their guests" wait_until 30 guests_known 3

check "a migration is requested" request a hv2
check "then a rule forbids it" skein rule add --type anti-affinity --vms a,c apart $(as operator)
check "the approver is told" differs "placement rule apart"
check "and approves anyway" approve
check "the migration is cancelled" wait_until 20 cancelled_as_invalid "placement rule apart"
check "and the VM stays" guest_on a hv1
check "the rule is removed" skein rule remove apart $(as operator)

check "hv1 turns hot" sim ctl heat hv1 88
check "and is to be relieved" wait_until 40 plan_waits thermal
check "then hv2 turns hotter" sim ctl heat hv2 95
check "the approver is told" wait_until 8 differs "policy thermal_relief no longer allows"
check "and approves anyway" approve
check "the migration is cancelled" wait_until 20 cancelled_as_invalid "thermal_relief no longer allows"
check "and nothing has moved" eval 'guest_on a hv1 && guest_on b hv1'

check "the hosts cool down" eval 'sim ctl heat hv1 45 && sim ctl heat hv2 45'
check "a plan that waited for a freeze runs when the freeze is lifted" thaws a hv2
check "also if the source does not vote" thaws c hv1
check "nothing was doubled or lost" all_guests_well
