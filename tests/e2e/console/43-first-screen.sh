#!/usr/bin/env bash
# The console's first screen before real agents, on a desktop and a phone: a healthy cluster, a cooling failure and a host failure.
#
# HOSTS sets the size of the cluster (default: 5). SHOTS is a directory for a picture of each screen.
# docs/images/console-incident.png is the cooling failure with 30 hosts.
#
# needs: simulated browser
# duration: 100
# covers: agent/console/page/incident.js agent/core/api/thermal_health.c agent/core/api/next_steps.c
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"
. "$(dirname "$0")/../lib/page.sh"
export HOSTS=${HOSTS:-5}

# The last two fifths of the hosts are in room2, and each host has three VMs.
jq -n --argjson n "$HOSTS" '{schema: "skein.snapshot/1", taken_at: (now | todate),
    hosts: [range(1; $n + 1) | {name: "hv\(.)", state: "up", failure_domain: "dc1/room\(if . * 5 > $n * 3 then 2 else 1 end)",
        cpu: {cores: 16, overcommit: 4}, memory: {total_mib: 65536}, temperature: {inlet_celsius: 24, inlet_max_celsius: 42}}],
    vms: [range($n * 3) | {name: "\(["web", "db", "mail"][. % 3])\(. + 1)", uuid: "00000000-0000-4000-8000-00000000\(1000 + .)",
        host: "hv\(. % $n + 1)", state: "running", persistent: true, vcpus: 2, cpu_used_cores: 1, memory_mib: 4096}]}' >"$SIM_FOLDER/fleet"
chmod 644 "$SIM_FOLDER/fleet"
check "a cluster comes up" sim_of_own --snapshot "$SIM_FOLDER/fleet" --speed 10 --voters 3 --evaluate 3 --policies thermal_relief
check "high availability is enabled" wait_until 20 skein ha enable --yes --key "$PEOPLE/admin.key"

"$SKEIN" console --no-browser --socket "$PEOPLE/../hosts/hv1/agent.sock" --key "$PEOPLE/admin.key" </dev/null >"$WORK/address" &
at_exit kill $!
check "the console prints its address" wait_until 30 grep -q '#key=' "$WORK/address"
ADMIN=$(<"$WORK/address")
export ADMIN PEOPLE REPO SIM_FOLDER
export -f record_crash sim as_user unprivileged
check "the first screen says what is wrong, and what to do" page first_screen healthy hostFailure coolingFailure
