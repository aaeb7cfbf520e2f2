#!/usr/bin/env bash
# With all shipped policies automatic and HA on, a room loses its cooling by day, and another at night while hosts are
# in standby. Then both rooms do. No VM is lost, each failure is one incident, and the fleet recovers by itself.
#
# needs: simulated
# duration: 500
# timeout: 1800
# covers: policies/skein/thermal/ planner/core/model/thermal agent/core/model/fleet_thermal
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"

SPEED=${SPEED:-20}

# Room a has hv1, hv2 and hv4. The hosts with odd numbers vote, and the others are empty for their wake tests.
# hv2 shares the rack of hv1, which stays up. hv4 is alone in its rack, so it has to wake to measure the air.
# A vote leaves a failing room, and returns only to an agent that has run for the time of --replace-after.
jq -n '{schema: "skein.snapshot/1", taken_at: "2026-11-24T12:00:00Z",
    hosts: [range(1; 7) | {name: "hv\(.)", state: "up", failure_domain: "dc/\(if IN(1, 2, 4) then "a" else "b" end)/r\(if . == 2 then 1 else . end)",
        cpu: {cores: 16, overcommit: 4}, memory: {total_mib: 32768}, power: {wake_seconds: 20},
        temperature: {inlet_celsius: 24, inlet_max_celsius: 42}}],
    vms: [range(9) | {name: "vm\(.)", uuid: "00000000-0000-4000-8000-00000000000\(.)", host: "hv\(. % 3 * 2 + 1)",
        state: "running", persistent: true, vcpus: 2, cpu_used_cores: 1, memory_mib: 4096}]}' >"$SIM_FOLDER/fleet"
echo "limits = { min_up_s = 60; };" >"$SIM_FOLDER/agents"
chmod a+rx "$SIM_FOLDER"/{fleet,agents}

# shellcheck disable=SC2046
by() { skein "${@:2}" $(as "$1"); }
eventually() { wait_until 240 eval "${*@Q} || ! sleep 1"; }
hosts_are() { world | jq -ce --arg room "dc/$1" ".hosts | map(select(.failure_domain | startswith(\$room))) | map({name, power, running, inlet_celsius}), ($2)"; }
incidents_are() { skein status -o json | jq -e --argjson n "$1" '[.health[] | select(.code | test("_HOT_|COOLING"))] | ., map(.code) == [range($n) | "SKEIN_COOLING_FAILURE"]'; }
fates_are() { skein api GET /v1/incidents | jq -ce ".cooling | ., ($1)"; }
running_vms_are() { hosts_are "" "map(.running) | add == $1"; }
was_woken() { skein plan list -o json | jq -e 'any(.plans[]; .state == "SUCCEEDED" and (.reason | contains("hosts return")))'; }
three_hosts_sleep() {
    eventually hosts_are "" 'map(select(.power == "standby")) | length == 3' && return
    skein power status
    skein status
    skein history
    return 1
}
passes_wake_test() { by approver plan approve --yes --wait=120 "$(by operator host drill "$1")"; }

check "a cluster starts" sim_of_own --snapshot "$SIM_FOLDER/fleet" --speed "$SPEED" --voters 3 --evaluate 3 \
    --replace-after 60 --policies thermal_relief --power --agent-config "$SIM_FOLDER/agents"
echo hv3 >"$WORK/eye"
check "and knows its VMs" wait_until 60 guests_known 9
for host in hv2 hv4 hv6; do check "$host passes its wake test" passes_wake_test "$host"; done
check "high availability is enabled" wait_until 20 by admin ha enable --yes
for policy in thermal_relief balance night_consolidation enforce_rules spread_ha maintenance_drain alert_relief; do
    check "$policy is automatic" by admin policy auto --yes "$policy"
done

# ---- by day
sim ctl cooling dc/a off
check "by day: one incident is reported" eventually incidents_are 1
check "room a is emptied, and two of its hosts are powered down" eventually hosts_are a \
    'all(.running == 0) and (map(select(.power == "standby")) | length == 2)'
check "the incident names its VMs as safe, and these hosts" eventually fates_are \
    '(.vms | length > 0 and all(.fate == "safe")) and (.powered_off | length == 2)'
check "which is still one incident" incidents_are 1
sim ctl cooling dc/a on
check "the incident ends" eventually incidents_are 0
check "the hosts return" eventually was_woken
check "all of them" eventually hosts_are "" 'all(.power == "on")'
check "no VM was lost" all_guests_well

# ---- at night
check "the night begins" by admin policy auto --yes --param from=12:00 --param to=11:00 night_consolidation
check "consolidation is automatic too" by admin policy auto --yes consolidation
check "hosts enter standby" three_hosts_sleep
sim ctl cooling dc/b off
check "at night: one incident is reported" eventually incidents_are 1
check "room b is emptied, which needs a host from standby" eventually hosts_are b 'all(.running == 0)'
check "without waking its own host" hosts_are b/r6 'all(.power == "standby")'
sim ctl cooling dc/b on
check "the incident ends" eventually incidents_are 0
check "no VM was lost" all_guests_well

# ---- without a cool room
check "one VM may be stopped" by admin vm tag vm0 power_policy=thermal_relief
sim ctl cooling dc off
check "without a cool room, one VM stops" eventually running_vms_are 8
check "skein cooling reports the failure" prints "The cooling has failed" skein cooling
check "which is the marked one" prints nowhere guest_host vm0
check "the incident names it, and calls no VM safe because of an earlier one" eventually fates_are \
    '[.vms[] | select(.fate != "exposed") | "\(.name) \(.fate)"] == ["vm0 stopped"]'
sim ctl cooling dc on
check "it starts when the air has stayed cool" eventually running_vms_are 9
check "no other VM has restarted" eval 'world | jq -e "all(.guests[]; .starts == 1 or .name == \"vm0\")"'
check "no host was lost" hosts_are "" 'all(.power != "off")'
