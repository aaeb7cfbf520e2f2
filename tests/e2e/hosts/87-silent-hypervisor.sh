#!/usr/bin/env bash
# A host whose hypervisor does not respond never counts as empty, even for a leader that has not seen its VMs.
#
# needs: simulated
# duration: 35
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"
. "$E2E/lib/sleepers.sh"

is_recorded() { skein ha status -o json | jq -e '.vms[0].host == "hv1"'; }

check "a cluster comes up" start_cluster --speed 20
check "the admin needs no second approver" allow_self_approval
check "the inventory records the VM" wait_until 60 is_recorded
sim ctl hang hv1 on
sim agent kill hv1 hv3 hv5
sim agent start hv1 hv3 hv5
check "a new leader is elected" wait_until 60 planner_known

check "a drain does not succeed" wait_until 90 prints "hypervisor on hv1 is not responding" \
    exits 1 skein drain --yes --wait=3 hv1 $(as admin)
check "its preview does not show an empty host" prints "VMs may be running on hv1" eval 'skein drain --dry-run hv1 || true'
check "maintenance is refused" prints "VMs may be running on hv1" exits 1 skein host maintenance --yes hv1 $(as admin)
EYE=hv3 check "a removal would drain the host first" prints "migrate its running VMs" \
    skein host remove --dry-run --directory "$cluster/pki" hv1

sim ctl hang hv1 off
check "the drain finishes when the hypervisor responds" wait_until 90 skein drain --yes --wait=60 hv1 $(as admin)
check "maintenance is then allowed" skein host maintenance --yes hv1 $(as admin)
check "no guest was harmed" all_guests_well
