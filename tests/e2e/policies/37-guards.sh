#!/usr/bin/env bash
# Guards do not fail open, and a name is only a label: holds until the year 9999, rules that match nothing, and VM names and
# reasons with control characters and direction marks.
#
# needs: simulated
# duration: 18
# shellcheck disable=SC2046
set -eu
REPO=$(cd "$(dirname "$0")/../../.." && pwd)
# shellcheck source=tests/e2e/lib/lib.sh
. "$REPO/tests/e2e/lib/lib.sh"
. "$REPO/tests/e2e/lib/sim.sh"

jq -n '{schema: "skein.snapshot/1", taken_at: "2026-11-22T12:00:00Z",
    hosts: [range(1; 4) | {name: "hv\(.)", state: "up", cpu: {cores: 32}, memory: {total_mib: 65536}, migration_mbps: 10000}],
    vms: [{name: "shop\u200e", host: "hv1"}, {name: "a\tb", host: "hv1"}, {name: "c\u009b2J", host: "hv1"},
          {name: "web", host: "hv3"}, {name: "held", host: "hv2", hold_until: "9999-12-31T23:59:59Z", tags: {ha: "a"}}]
        | to_entries | map(.value + {state: "running", uuid: "00000000-0000-4000-8000-00000000000\(.key)", vcpus: 2,
            memory_mib: 512, cpu_used_cores: 1})}' >"$SIM_FOLDER/fleet.json"
PKI=$SIM_FOLDER/clusters/${SKEIN_SIM:-test}/pki

approve() { skein plan approve "$(cat "$WORK/plan")" --yes $(as approver) "$@"; }
request() { skein migrate "$1" "$2" $(as operator) >"$WORK/plan"; }
finding() { skein status -o json | jq -e --arg c "SKEIN_$1" 'any(.health[]; .code == $c)'; }
is_ascii() { ! "$@" | LC_ALL=C grep -P '\xe2\x80\x8e|\xc2\x9b|\t'; }
set_gates() { # JSON
    echo "$1" >"$SIM_FOLDER/gates.json"
    skein roster set --directory "$PKI" --gates "$SIM_FOLDER/gates.json" $(as admin)
}

check "three hosts" sim_of_own --snapshot "$SIM_FOLDER/fleet.json" --speed 20 --evaluate 1
check "know their guests" wait_until 30 guests_known 5
check "a hold until the year 9999 is shown" prints 9999-12-31T23:59:59Z skein vm list -o json

check "a table escapes names" prints 'shop\u200e' skein vm list
check "and so does JSON" is_ascii skein vm list -o json
check "a drain is ordered, with a tab in its reason" skein drain hv1 --reason $'new\tDIMM' $(as operator)
check "its plan waits" wait_until 20 plan_waits drain
check "and is shown with escapes" is_ascii skein plan show "$(cat "$WORK/plan")"
check "it is approved, and succeeds" approve --wait=60
check "the host is restored" skein restore --no-return hv1 $(as operator)
check "a VM is found by its name as it is shown" skein rule add --type keep --vms 'shop\u200e' --dry-run r0

check "spaces in a selector are dropped" prints 'select: ha=a tier=x;' skein rule add --type keep --select 'ha = a, tier=x' --dry-run r1
check "a rule that selects no VM is warned of" prints "warning: the tags of placement rule r1 match no VM" \
    skein rule add --type keep --select ha=b r1 $(as operator)
check "and is a finding" finding PLACEMENT_RULE_UNMATCHED
check "until it is removed" skein rule remove r1 $(as operator)
check "a rule that selects a VM is none" skein rule add --type keep --select 'ha = a' r2 $(as operator)
check "so nothing is found" fails finding PLACEMENT_RULE_UNMATCHED

check "a host pattern that can match nothing is refused" fails set_gates '[{"name": "g", "hosts": ["hv2, hv3"], "approvers": 2}]'
check "and so is a tag with a space" fails set_gates '[{"name": "g", "tags": {"ha": "a "}, "approvers": 2}]'
check "a host in the wrong case could exist" set_gates '[{"name": "g", "hosts": ["HV1"], "approvers": 2}]'
check "but publishing warns" prints 'warning: approval rule g names host "HV1"' skein cert publish --directory "$PKI"
check "a migration to that host is requested" request web hv1
check "and approved by one user" approve
check "it waits for the rule to be corrected" wait_until 5 prints "but the host is called hv1" skein plan show "$(cat "$WORK/plan")"
check "and the VM stays" guest_on web hv3
