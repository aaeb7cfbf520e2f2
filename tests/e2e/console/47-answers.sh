#!/usr/bin/env bash
# For each question, the command line, the API and the console give the same answer, and the simulated hosts confirm it: desired states,
# selectors, destinations, a policy, a plan, a rolling update, a host failure and a cooling failure.
# FIREFOX selects that browser, WIDTH sets the window's width, and KEYBOARD replaces the mouse. STEPS selects steps of answers.mjs.
#
# needs: simulated browser
# duration: 150
# timeout: 1200
# covers: agent/console/ agent/core/api/desired.c agent/core/api/dead_host.c agent/core/api/incidents.c agent/core/api/run_time.c agent/core/api/selection.c
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"
. "$E2E/lib/page.sh"
export WIDTH=${WIDTH:-390}

# hv5 and hv6 are in room2. Only hv5 has enough memory for batch1. The office hours begin in three hours.
jq -n --arg hours "mon-sun $(date -u -d '3 hours' +%H):00-$(date -u -d '9 hours' +%H):00" '{schema: "skein.snapshot/1", taken_at: (now | todate),
    hosts: [range(1; 7) | {name: "hv\(.)", state: "up", failure_domain: "dc1/room\(if . > 4 then 2 else 1 end)", cpu: {cores: 16},
        memory: {total_mib: (if . == 5 then 131072 else 32768 end)}, migration_mbps: 25000, power: {wake_seconds: 2},
        temperature: {inlet_celsius: 24, inlet_max_celsius: 42},
        storage: [{name: "local", shared: false, free_mib: 100000, total_mib: 200000}]}],
    vms: [["dev1", 2, {power_policy: "office_hours", hours: $hours}], ["dev2", 2, {power_policy: "office_hours", hours: $hours}],
          ["app", 2, {shard: "1"}], ["pinned", 3, {shard: "10"}], ["mail", 3, {}],
          ["db", 4, {shard: "1", tier: "gold"}], ["wiki", 4, {shard: "11"}], ["files", 4, {}],
          ["batch1", 5, {power_policy: "thermal_relief"}], ["web1", 5, {}], ["web2", 6, {}]]
        | to_entries | map({name: .value[0], host: "hv\(.value[1])", tags: .value[2], state: "running", persistent: true,
            uuid: "00000000-0000-4000-8000-0000000000\(10 + .key)", vcpus: 2, memory_mib: 512, cpu_used_cores: 1}
            + ({files: {storage: ["local"], local_disk_mib: 256}, batch1: {memory_mib: 65536}}[.value[0]] // {}))}' >"$SIM_FOLDER/fleet"
mkdir -p "$SIM_FOLDER/hooks/roll"
printf '#!/bin/sh\nwhile [ -e "%s" ]; do sleep 0.2; done\n' "$SIM_FOLDER/updating" >"$SIM_FOLDER/hooks/roll/patch"
echo "gates = { hooks = \"$SIM_FOLDER/hooks\"; };" >"$SIM_FOLDER/extra"
chmod -R a+rx "$SIM_FOLDER"/{fleet,hooks,extra}
check "a cluster comes up" sim_of_own --snapshot "$SIM_FOLDER/fleet" --voters 3 --evaluate 1 --policies thermal_relief --agent-config "$SIM_FOLDER/extra"
echo hv1 >"$WORK/eye"
check "and knows its VMs" wait_until 30 guests_known 11
check "users may approve their own plans" skein roster set --directory "$PEOPLE/../pki" --one-person yes
check "which is published" skein cert publish --directory "$PEOPLE/../pki"
check "one VM is protected" wait_until 20 skein ha enable --yes --tag tier=gold $(as admin)
check "office hours apply" skein policy auto --yes office_hours $(as admin)

SOCKET=$PEOPLE/../hosts/hv1/agent.sock
start_console() { # USER: writes the address to $WORK/USER.address
    "$SKEIN" console --no-browser --socket "$SOCKET" --key "$PEOPLE/$1.key" </dev/null >"$WORK/$1.address" &
    at_exit kill $!
    wait_until 30 grep -q '#key=' "$WORK/$1.address"
}
start_console admin
start_console operator
ADMIN=$(<"$WORK/admin.address") OPERATOR=$(<"$WORK/operator.address")
export ADMIN OPERATOR PEOPLE REPO SIM_FOLDER SOCKET
export -f record_crash sim as_user unprivileged
read -ra steps <<<"${STEPS:-stopped started selectors destinations policy operator mistakes plan update hostFailure coolingFailure}"
check "all clients agree with each other, and with the hosts" page answers "${steps[@]}"
