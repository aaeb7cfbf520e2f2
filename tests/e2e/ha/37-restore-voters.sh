#!/usr/bin/env bash
# A restore on simulated hosts after the leader has replaced a voter: all current voters lose their state, and the former
# voter, which raft.voters still names, survives with its old log.
#
# needs: simulated
# duration: 40
# shellcheck disable=SC2046,SC2016 # `as` prints several words on purpose; eval has variables of its own
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"

check "a cluster starts" sim_of_own --hosts 4 --guests 4 --voters 3 --replace-after 10
HOSTS=$SIM_FOLDER/clusters/test/hosts
voters() { skein status -o json | jq -r '.voters[].host'; }
mapfile -t first < <(voters)
former=${first[0]}
echo "${first[1]}" >"$WORK/eye"
sim agent stop "$former"
check "a voter is replaced" wait_until 60 eval '[ "$(voters | grep -vcx "$former")" = 3 ] && ! voters | has -x "$former"'
sim agent start "$former"
mapfile -t current < <(voters)
all_protected() { skein ha status -o json | jq -e '[.vms[] | select(.protected and .availability == "running")] | length == 4'; }
check "high availability is enabled" wait_until 20 skein ha enable --yes $(as admin)
check "the VMs are protected" wait_until 30 all_protected
check "a backup is made" skein cluster backup "$SIM_FOLDER/backup.json" $(as admin)

sim agent kill "${current[@]}"
for host in "${current[@]}"; do as_user rm -r "$HOSTS/$host/state"; done
sim agent start "${current[@]}"
cannot_vote() { EYE=$1 skein status | has "3 of 3 voters have lost their state and cannot vote"; }
for host in hv{1..4}; do
    check "$host names the cause" wait_until 20 cannot_vote "$host"
done

forget_voters() { sim agent stop hv{1..4} && as_user rm "$HOSTS"/hv{1..4}/state/consensus.db* && sim agent start hv{1..4}; }
check "all hosts forget the old voters" forget_voters
check "the status reports the loss" wait_until 30 eval 'skein status | has SKEIN_STATE_LOST'
check "the backup is restored" wait_until 20 skein cluster restore --yes "$SIM_FOLDER/backup.json" $(as admin)
check "the VMs are protected again" wait_until 30 all_protected
check "no VM was restarted" all_guests_well

sim power "$former" off
check "the former voter fails, and is confirmed" wait_until 40 skein ha confirm --yes "$former" $(as operator)
check "its VMs restart" wait_until 30 all_protected
