#!/usr/bin/env bash
# One evening to the next morning with night_consolidation as it is shipped, and nobody at the keyboard: it packs, puts hosts on
# standby, and wakes those that the morning's load needs, under its standing order alone. Then a host's fan fails.
#
# needs: simulated
# duration: 121
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"

# Nine hosts: three vote and stay awake, six have yet to show that they wake. All guests begin on one of the three.
jq -n '{schema: "skein.snapshot/1", cluster: "test", taken_at: "2026-11-22T19:00:00Z",
    hosts: [range(1; 10) | {name: "hv\(.)", state: "up", cpu: {cores: 32, overcommit: 4}, memory: {total_mib: 262144},
        power: {can_wake: true, wake_seconds: 120, standby_allowed: true}, migration_mbps: 25000}],
    vms: [range(24) | {name: "vm\(.)", uuid: "00000000-0000-4000-8000-0000000000\(. + 10)", host: "hv1", state: "running",
        vcpus: 4, cpu_used_cores: 1.2, memory_mib: 8192, memory_used_mib: 6000, dirty_mib_s: 10, wset_mib: 200}]}' >"$SIM_FOLDER/fleet"
cat >"$SIM_FOLDER/agents" <<END
limits = { total = 8; inflow_per_host = 6; outflow_per_host = 8; };
END
chmod 644 "$SIM_FOLDER/fleet" "$SIM_FOLDER/agents"
check "a cluster comes up" sim_of_own --snapshot "$SIM_FOLDER/fleet" --world --daily --speed 20 --voters 3 --evaluate 1 \
    --policies thermal_relief,night_consolidation --power --agent-config "$SIM_FOLDER/agents"
check "all guests are known" wait_until 60 guests_known 24

none_can_wake() { skein host list -o json | jq -e '(.hosts | length) == 9 and all(.hosts[]; .power.can_wake != true)'; }
check "no policy may put to sleep who never woke" none_can_wake

# ---- by day people have each host show that it wakes, and give their orders
mapfile -t voters < <(skein status -o json | jq -r '.voters[].host')
mapfile -t sleepers < <(comm -23 <(hosts_named | sort) <(printf '%s\n' "${voters[@]}" | sort))
echo "${voters[-1]}" >"$WORK/eye" # the agent of a host that sleeps does not answer
order() { # POLICY ARGUMENTS...
    local policy=$1
    shift
    # shellcheck disable=SC2046
    skein order add --policy-file "$REPO/policies/$policy.lua" "$@" $(as admin)
}
drill() {
    local host plan
    for host in "${sleepers[@]}"; do
        # shellcheck disable=SC2046
        plan=$(skein host drill $(as operator) "$host") && skein plan approve --yes $(as approver) "$plan" && echo "$plan" >>"$WORK/drills"
    done
}
drilled() {
    local plan
    while read -r plan; do plan_is "$plan" SUCCEEDED </dev/null || return 1; done <"$WORK/drills"
}
# shellcheck disable=SC2046
check "the automation says why no host can sleep" prints "has not passed a wake test" skein policy auto night_consolidation $(as admin)
# shellcheck disable=SC2046
check "and is ended again" skein policy manual night_consolidation $(as admin)
check "drills are asked for, and approved" drill
check "each host sleeps and wakes" wait_until 60 drilled
check "an order for drains" order maintenance_drain --moves-per-hour 200 --classes drain
# shellcheck disable=SC2046
check "hv1 is emptied" skein drain $(as operator) --wait=60 hv1
# shellcheck disable=SC2046
check "and takes guests again" skein restore $(as operator) --no-return hv1
check "an order for the night" order night_consolidation --moves-per-hour 200 --classes optimise
check "an order for heat" order thermal_relief --moves-per-hour 20 --classes thermal

# ---- the night
seconds_at() { date -u -d "$1" +%s; }
world_now() { seconds_at "$(world | jq -r .at)"; }
# until_time TIME: quickly, while nothing happens, and the last minutes as slowly as agents need it
until_time() {
    local end left
    end=$(seconds_at "$1")
    left=$((end - $(world_now) - 600))
    if ((left > 0)); then
        sim ctl speed 1000
        sleep "$((left / 1000))"
    fi
    sim ctl speed 30
    while (($(world_now) < end)); do sleep 0.2; done
}
watch_world() { # each host at each look: is it asleep, which part of its processors is used, how many guests has it
    while sleep 0.3; do
        world | jq -c '{at, hosts: [.hosts[] | {power, running, used: (.used_cores / .cores)}]}'
    done
}
last_look() { tail -n 1 "$WORK/night" | jq -se "last | $1"; }
until_time 2026-11-22T21:50:00Z
watch_world >"$WORK/night" 2>/dev/null &
watcher=$!
at_exit kill "$watcher"
check "the night puts five hosts on standby" wait_until 120 last_look '[.hosts[] | select(.power == "standby")] | length >= 5'
everybody_knows() {
    [ "$(skein host list -o json | jq -c '[.hosts[] | select(.state == "standby") | .name] | sort')" = \
        "$(world | jq -c '[.hosts[] | select(.power == "standby") | .name] | sort')" ]
}
check "which everybody knows" wait_until 30 everybody_knows
until_time 2026-11-23T05:30:00Z
check "the end of the window wakes no host" last_look '[.hosts[] | select(.power == "standby")] | length >= 5'
kill "$watcher"

# ---- the morning: 90 cores need four hosts
for i in $(seq 0 23); do sim ctl load "vm$i" 3.75; done
carried() { world | jq -e '.hosts | ([.[] | select(.running > 0)] | length >= 4) and all(.used_cores / .cores <= 0.85)'; }
check "hosts wake for the load, and take guests" wait_until 120 carried
check "the others sleep on" eval 'world | jq -e "[.hosts[] | select(.power == \"standby\")] | length >= 4"'

# What all hosts together slept, in percent of the window's hours, from 22:00 to 05:30.
saved() {
    jq -s '[.[] | .at |= (.[:19] + "Z" | fromdate)] | (.[0].hosts | length) as $n |
        [range(1; length) as $i | (.[$i].at - .[$i - 1].at) * ([.[$i - 1].hosts[] | select(.power == "standby")] | length)] |
        100 * add / (27000 * $n) | round' "$WORK/night"
}
enough() { [ "$(saved)" -ge 40 ]; }
none_overloaded() { jq -se 'length > 20 and all(.[].hosts[]; .used < 0.95)' "$WORK/night"; }
note "$(saved) % of the window's host hours were saved"
check "at least 40 % of the window's host hours are saved" enough
check "no host was overloaded" none_overloaded
check "nobody was taken for dead" lacks "member hv[0-9]* is dead" "$SIM_FOLDER"/clusters/*/hosts/*/agent.log

# ---- a fan fails
sim ctl speed 30
hot=$(world | jq -r '[.hosts[] | select(.running > 1)] | max_by(.used_cores) | .name')
sim ctl fan "$hot" 0.2
relieved() { skein plan list -o json | jq -e '[.plans[] | select(.class == "thermal" and (.state == "SUCCEEDED" or .state == "PARTIAL"))] | length > 0'; }
check "$hot, whose fan fails, is relieved" wait_until 60 relieved
check "nothing is doubled or lost" all_guests_well

# in the audits of those that planned
for host in "${voters[@]}"; do sim skein "$host" audit list --limit 1000 -o json | jq -r '.entries[].record | "\(.event) \(.plan // "")"'; done >"$WORK/events"
check "the orders approved" grep -q '^plan\.approved_by_order' "$WORK/events"
by_people() { [ "$(grep -c '^plan\.approved ' <(sort -u "$WORK/events"))" = "${#sleepers[@]}" ]; }
check "people approved the drills alone" by_people

# ---- what was planned comes out the same again, byte for byte
all_replay() {
    local plan plans planner
    planner=$(planner_now)
    plans=$(skein plan list -o json | jq -er '.plans[] | select((.policy // "") != "" and .state != "SUPERSEDED") | .id') || return 1
    for plan in $plans; do
        sim skein "$planner" plan replay "$plan" || return 1
    done
}
check "every plan can be replayed" all_replay
