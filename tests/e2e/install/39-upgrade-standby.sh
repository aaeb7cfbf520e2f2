#!/usr/bin/env bash
# A cluster of the released version is upgraded while half of its hosts are in standby. The voters then lose their state, and the
# released version's backup is restored. The hosts wake at each stage.
#
# needs: simulated release-last
# duration: 120
# timeout: 1800
# covers: agent/core/state/hosts.c agent/core/state/power.c agent/core/state/restore.c agent/core/leader/host_records.c
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
. "$(dirname "$0")/../lib/released.sh"
released
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"
. "$(dirname "$0")/../lib/sleepers.sh"

upgrade() {
    local host
    for host in "$@"; do
        sim agent stop "$host"
        sim agent start --build "${SKEIN_BUILD:-$REPO/build}" "$host"
        wait_until 30 skein plan list
    done
}
switch() { wait_until 30 skein host "$1" --yes --wait=120 "$2" $(as admin); }
has_wake_proofs() { skein host list -o json | jq -e '[.hosts[].power.last_wake_proof | values] | length == 3'; }

check "a cluster of the released version comes up" start_cluster --build "$old"
check "the admin needs no approver" allow_self_approval
check "the wake tests pass" on_each drill
check "three hosts enter standby" on_each standby
check "a backup is made" skein cluster backup "$SIM_FOLDER/backup.json" $(as admin)

check "two voters are upgraded" upgrade hv3 hv5
check "a host wakes in the mixed cluster" switch wake hv2
check "and returns to standby" switch standby hv2
check "the last voter is upgraded" upgrade hv1
check "the records adopt the standbys" wait_until 60 phases "standby standby standby"
check "no host is reported as unreachable" wait_until 20 omits SKEIN_HOST_SILENT skein status
check "a host of the released version wakes" switch wake hv2

sim agent kill hv1 hv2 hv3 hv5
as_user rm -r "$cluster"/hosts/hv{1,3,5}/state "$cluster"/hosts/hv2/state/consensus.db*
sim agent start --build "${SKEIN_BUILD:-$REPO/build}" hv1 hv2 hv3 hv5
check "the old backup is restored" wait_until 60 skein cluster restore --yes "$SIM_FOLDER/backup.json" $(as admin)
check "only the host that has woken since is on" wait_until 60 phases "on standby standby"
check "the wake proofs are kept" has_wake_proofs
check "the other hosts wake" wait_until 30 skein host wake --all --yes --wait=120 $(as admin)
check "and are recorded" wait_until 60 phases "on on on"
check "no guest was harmed" all_guests_well
