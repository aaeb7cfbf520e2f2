#!/usr/bin/env bash
# A new leader does not take a host for empty just because its agent or hypervisor is silent.
#
# needs: simulated
# duration: 130
# covers: agent/core/fleet/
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

check "a drain does not succeed" wait_until 90 is_refused_with "on hv1, which has a hypervisor that is not responding" \
    skein drain --yes --wait=3 hv1 $(as admin)
check "its preview does not show an empty host" prints "VMs may be running on hv1" eval 'skein drain --dry-run hv1 || true'
check "the list counts its VM as stuck" eval 'skein drain --list -o json | jq -e ".[0].blocked | length == 1"'
check "maintenance is refused" prints "VMs may be running on hv1" exits 1 skein host maintenance --yes hv1 $(as admin)
check "a removal would drain the host first" prints "migrate its running VMs" \
    skein host remove --dry-run --directory "$cluster/pki" hv1

sim ctl hang hv1 off
check "the drain finishes when the hypervisor responds" wait_until 90 skein drain --yes --wait=60 hv1 $(as admin)

status() { skein status || true; }
check "a host that stayed down is recorded" wait_until 90 phases "on on unknown"
sim agent kill hv1 hv3 hv5
sim agent start hv1 hv3 hv5
check "the restarted voters list it" wait_until 30 prints "offline" status
check "and report it at once" prints "SKEIN_HOST_SILENT" status

check "the other hosts are back" wait_until 60 prints "1 draining" status
sim agent kill hv1
check "the empty host becomes unreachable" wait_until 60 prints "2 offline" status
check "its last report does not end a later drain" prints "VMs may still be running on hv1" exits 1 skein drain --yes --wait=3 hv1 $(as admin)
check "the preview warns of it" prints "hv1 is unreachable" eval 'skein drain --dry-run hv1 || true'
check "its maintenance is refused" prints "use --force" exits 1 skein host maintenance --yes hv1 $(as admin)
check "unless it is forced" prints "hv1 is unreachable" skein host maintenance --force --yes hv1 $(as admin)
is_recorded_as_silent() { skein host list -o json | jq -e '.hosts[] | select(.name == "hv1") | .phase == "unknown"'; }
check "its silence is recorded" wait_until 30 is_recorded_as_silent
check "a drain then succeeds" prints "hv1 is in maintenance" skein drain --yes --wait=10 hv1 $(as admin)
check "and keeps the maintenance" eval 'skein drain --list -o json | jq -e ".[0] | .state == \"maintenance\" and .unlisted == 0"'
check "no guest was harmed" all_guests_well
