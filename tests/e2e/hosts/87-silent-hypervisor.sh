#!/usr/bin/env bash
# A new leader does not take a host for empty just because its agent or hypervisor is silent.
#
# needs: simulated
# duration: 50
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"
. "$E2E/lib/sleepers.sh"

is_recorded() { skein ha status -o json | jq -e '.vms[0].host == "hv1"'; }

check "a cluster comes up" start_cluster --speed 20
check "the admin needs no second approver" allow_self_approval
check "the inventory records the VM" wait_until 60 is_recorded
check "and the voters record the hosts" wait_until 60 phases "on on on"

echo hv3 >"$WORK/eye"
sim ctl hang hv1 on
sim agent kill
sim agent start hv2 hv3 hv4 hv5
check "a new leader is elected" wait_until 60 planner_known
check "a host that has not reported yet is not removed with its VMs" prints "had VMs" \
    exits 1 skein host remove --dry-run --directory "$cluster/pki" hv1
sim agent start hv1

check "a drain does not succeed" wait_until 90 prints "hypervisor on hv1 is not responding" \
    exits 1 skein drain --yes --wait=3 hv1 $(as admin)
check "its preview does not show an empty host" prints "VMs may be running on hv1" eval 'skein drain --dry-run hv1 || true'
check "maintenance is refused" prints "VMs may be running on hv1" exits 1 skein host maintenance --yes hv1 $(as admin)
check "a removal would drain the host first" prints "migrate its running VMs" \
    skein host remove --dry-run --directory "$cluster/pki" hv1

sim ctl hang hv1 off
check "the drain finishes when the hypervisor responds" wait_until 90 skein drain --yes --wait=60 hv1 $(as admin)
check "maintenance is then allowed" skein host maintenance --yes hv1 $(as admin)
check "a host of which nothing is known is not drained" wait_until 60 prints "an estimate" \
    exits 1 skein drain --yes --wait=3 hv6 $(as admin)
sim agent kill hv1
check "the drain of an unreachable host that was empty warns" wait_until 60 prints "warning: hv1 is unreachable" \
    skein drain --yes --wait=10 hv1 $(as admin)
check "no guest was harmed" all_guests_well
