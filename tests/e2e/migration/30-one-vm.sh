#!/usr/bin/env bash
# Three real agents on simulated hosts migrate one VM after its plan is approved. Plain ctest runs this script.
#
# needs: simulated
# duration: 10
# runs: plain
# shellcheck disable=SC2046 # `as` prints several words
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"

check "the cluster starts" sim_of_own --hosts 3 --guests 12 --seed 5 --speed 20 --policies thermal_relief
check "the leader knows all VMs" wait_until 30 guests_known 12
vm=$(world | jq -er 'first(.guests[] | select(.host == "hv1" and (.name | startswith("web")))).name')

check "an operator requests a migration" wait_until 20 skein migrate "$vm" hv2 $(as operator)
check "the plan waits for approval" wait_until 20 plan_waits user
check "the VM is still on the source" guest_on "$vm" hv1
check "the approved plan succeeds" skein plan approve "$(cat "$WORK/plan")" --yes --wait=60 $(as approver)
check "the VM runs only on the destination" wait_until 20 guest_on "$vm" hv2
check "no VM was lost, duplicated or restarted" all_guests_well
check "the audit log is intact" skein audit verify
