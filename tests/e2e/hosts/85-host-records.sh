#!/usr/bin/env bash
# The hosts' records follow what happens behind Skein's back, on simulated hosts: a manual power-on, a failure and a restart of all
# voters. Hosts in standby can be removed, and a voter recovers from a damaged Raft file by the printed remedy.
#
# needs: simulated
# duration: 120
# covers: agent/core/state/hosts.c agent/core/leader/host_records.c agent/io/daemon/cluster/agent_hosts.c
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"

jq -n '{schema: "skein.snapshot/1", cluster: "records", taken_at: "2026-11-22T23:00:00Z",
    vms: [{name: "web", uuid: "00000000-0000-4000-8000-000000000001", host: "hv1", state: "running", vcpus: 1, memory_mib: 1024}],
    hosts: [range(1; 7) | {name: "hv\(.)", state: "up", cpu: {cores: 16}, memory: {total_mib: 8192}, power: {wake_seconds: 2}}]}' \
    >"$SIM_FOLDER/fleet"
cat >"$SIM_FOLDER/power" <<END
#!/bin/sh
exec "$REPO/deploy/sim" power "\$2" "\$1"
END
echo "power = { driver = \"command\"; command = \"$SIM_FOLDER/power\"; };" >"$SIM_FOLDER/agents"
chmod 755 "$SIM_FOLDER/power"
chmod 644 "$SIM_FOLDER/fleet" "$SIM_FOLDER/agents"
check "a cluster comes up" sim_of_own --snapshot "$SIM_FOLDER/fleet" --voters 3 --agent-config "$SIM_FOLDER/agents"
echo hv1 >"$WORK/eye" # the voters are hv1, hv3 and hv5
cluster=$(dirname "$PEOPLE")

# The phases of hv2, hv4 and hv6, as far as they are listed.
phases() { skein hosts -o json | jq -e --arg want "$1" '[.hosts[] | select(.voter | not).phase] | join(" ") | ., . == $want'; }
on_each() { # VERB: runs it for the three hosts at the same time
    local host pid pids=()
    for host in hv2 hv4 hv6; do
        wait_until 30 skein host "$1" --yes --wait=120 "$host" $(as admin) &
        pids+=($!)
    done
    for pid in "${pids[@]}"; do wait "$pid" || return 1; done
}
is_recorded_on() { skein ha status -o json | jq -e --arg host "$1" '.vms[0].host == $host'; }
remove() { skein host remove --yes --directory "$cluster/pki" "$@" $(as admin); }

check "all hosts are recorded" wait_until 60 phases "on on on"
check "the admin needs no approver" skein roster set --directory "$cluster/pki" --one-person yes
check "the roster is published" skein cert publish --directory "$cluster/pki"
check "the wake tests pass" on_each drill
check "standby is requested" on_each standby
check "and recorded" wait_until 60 phases "standby standby standby"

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
check "and its drain does not succeed" prints "1 VM left" exits 1 skein drain --yes --wait=3 hv2 $(as admin)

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
