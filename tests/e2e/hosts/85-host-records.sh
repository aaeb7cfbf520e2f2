#!/usr/bin/env bash
# The hosts' records follow what happens behind Skein's back, on simulated hosts: a manual power-on, a failure and a restart of all
# voters. Hosts in standby can be removed, and a voter recovers from a damaged Raft file by the printed remedy.
# The wake tests survive an election, and the cluster names a full state directory.
#
# needs: simulated root python3
# duration: 180
# covers: agent/core/state/hosts.c agent/core/leader/host_records.c agent/io/daemon/cluster/agent_hosts.c
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"
. "$(dirname "$0")/../lib/sleepers.sh"

check "a cluster comes up" start_cluster

is_recorded_on() { skein ha status -o json | jq -e --arg host "$1" '.vms[0].host == $host'; }
remove() { skein host remove --yes --directory "$cluster/pki" "$@" $(as admin); }

check "all hosts are recorded" wait_until 60 phases "on on on"
check "the admin needs no approver" allow_self_approval

# The night is at another time, so that the policy leaves the hosts alone.
enable_across_election() {
    local leader enabling
    leader=$(planner_now)
    EYE=$(printf '%s\n' hv1 hv3 | grep -vx "$leader" | sed -n 1p)
    skein power enable --yes --zone UTC --from 10:00 --to 14:00 $(as admin) >"$WORK/enable" 2>&1 &
    enabling=$!
    wait_until 60 grep "Powering off and on" "$WORK/enable"
    sim agent kill "$leader"
    wait_until 30 planner_other_than "$leader"
    sim agent start "$leader"
    wait "$enabling" || { cat "$WORK/enable" && return 1; }
    [ "$(grep -c Passed "$WORK/enable")" = 3 ]
}
check "the wake tests pass, although the leader dies" enable_across_election
check "the policy is switched off" skein policy off --yes night_consolidation $(as admin)
check "standby is requested" on_each standby
check "and recorded" wait_until 60 phases "standby standby standby"
check "all hosts are woken, or none" interrupt_each_step admin wake
check "and they return" wait_until 60 phases "on on on"
check "to enter standby again" on_each standby
check "which is recorded too" wait_until 60 phases "standby standby standby"
check "with no migration in progress" eval 'skein host list -o json | jq -e "all(.hosts[]; .in_flight == 0)"'
check "uninstalling is refused" is_refused_with "stay off without the voters: hv2, hv4, hv6" skein setup --undo --dry-run
check "unless it is forced" omits "are in standby" eval 'skein setup --undo --dry-run --force 2>&1 || true'

sim power hv2 wake
check "a manual power-on is recorded" wait_until 60 phases "on standby standby"
check "the host takes a VM" wait_until 30 skein migrate --yes --wait=60 web hv2 $(as admin)
check "which the inventory records" wait_until 30 is_recorded_on hv2
sim power hv2 off
check "and so is the failure after it" wait_until 60 phases "unknown standby standby"
sim agent kill hv1 hv3 hv5
sim agent start hv1 hv3 hv5
check "a restart of all voters changes nothing" wait_until 60 phases "unknown standby standby"
check "the failed host is reported" wait_until 60 prints "hv2: unreachable" eval 'skein status || true'
check "and its drain does not succeed" prints "web on hv2: SOURCE_STATE" exits 1 skein drain --yes --wait=3 hv2 $(as admin)
check "it becomes a site" skein config set --yes sites.old.hosts hv2 $(as admin)
check "beside another one" skein config set --yes sites.new.hosts hv1,hv3,hv5 $(as admin)
check "with a link" skein config set --yes links.old.new.mbps 1000 $(as admin)
check "the site's drain does not succeed either" exits 1 skein drain --yes --wait=3 --site old --to-site new $(as admin)
check "and is paused" skein drain --yes --pause --site old $(as admin)

check "a removal first wakes the host" prints "wake it from standby" remove hv4
check "unless it is forced" prints "leave it powered off" remove --force hv6
check "both hosts are gone" wait_until 90 phases unknown
check "and cannot be woken" prints "there is no host" exits 1 skein host wake --yes hv6 $(as admin)

sim agent stop hv5
truncate -s 5000 "$cluster/hosts/hv5/state/consensus.db"
rm -f "$cluster/hosts/hv5/state/consensus.db-wal"
sim agent start hv5 >/dev/null 2>&1 || true
check "a damaged Raft file names its remedy" wait_until 20 prints "out of that directory" sim log hv5
mv "$cluster"/hosts/hv5/state/consensus.db* "$WORK"
sim agent start hv5
check "the leader adds the host as a new voter" wait_until 90 prints "it has lost its state" skein audit list

state=$cluster/hosts/hv3/state
sim agent stop hv3
cp -a "$state" "$WORK/state"
mount -t tmpfs -o size=48m tmpfs "$state"
at_exit umount --lazy "$state"
cp -a "$WORK/state/." "$state"
rm -f "$state/consensus.db.identity" # the copy is current
sim agent start hv3
status() { skein status -o json || true; }
has_run_out_of_space() {
    cat /dev/zero >>"$state/ballast" || true
    skein freeze --yes --for 1m $(as admin) || true # makes the voters write
    status | has "hv3: .*its state directory was almost full"
}
check "little free space is a finding" wait_until 60 prints SKEIN_STATE_DISK_LOW status
check "which explains why the agent stops" wait_until 60 has_run_out_of_space
rm "$state/ballast"
sim agent start hv3
check "the agent returns when there is space" wait_until 60 omits "hv3: unreachable" status
