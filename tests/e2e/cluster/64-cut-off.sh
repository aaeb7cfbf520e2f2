#!/usr/bin/env bash
# What people forbid holds within five seconds, also while the planner is cut off from everybody and goes on: a move that
# runs is stopped by a cancel, and under a freeze nothing begins any more, not even what the planner would move itself.
#
# needs: lab
# duration: 90
# covers: agent/core/permits/ agent/core/execution/exec.c agent/core/execution/exec_start.c
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/lab.sh"
. "$(dirname "$0")/../lib/mesh.sh"

agents_of_own 3 'limits = { total = 1; inflow_per_host = 1; outflow_per_host = 1; };'
hosts=(hv1 hv2 hv3)
# cast: who plans now, and the two others
cast() {
    local host
    wait_until 20 has_planner hv1 || return 1
    planner=$(planner_seen_by hv1)
    others=()
    for host in "${hosts[@]}"; do [ "$host" = "$planner" ] || others+=("$host"); done
}
all_linked() {
    local host
    for host in "${hosts[@]}"; do
        skein_on "$host" host list -o json | jq -e --arg h "$host" 'all(.hosts[]; .name == $h or .linked)' >/dev/null || return 1
    done
}
now_ms() { echo $(($(date +%s%N) / 1000000)); }

# ---- a cancel
cast
from=${others[0]} to=${others[1]}
lab guest add big --host "$from" --memory 512 --wset 300 --dirty 2
wait_until 20 eval 'guests_seen 1 hv1 && guests_seen 1 hv2 && guests_seen 1 hv3'
lab link "$from" 100mbit --net migration
check "a long move is asked for" ask_for big "$to" "$from"
wait_until 15 plan_waits "$from"
plan=$(cat "$WORK/plan")
skein_on "$from" plan approve "$plan" --yes $(as approver) >/dev/null
running() { virsh_on "$from" domjobinfo big | has "Data processed"; }
check "it is under way" wait_until 30 running
lab link "$planner" down --net mesh
began=$(now_ms)
check "its planner, $planner, is cut off, and somebody cancels" skein_on "$from" plan cancel "$plan" --yes $(as operator)
stopped() {
    within 10 fails running || return 1
    local took=$(($(now_ms) - began))
    echo "after $took ms"
    [ -n "${SKEIN_SANITIZED-}" ] || ((took <= 5000))
}
check "the move is stopped within 5 s" stopped
check "the planner that was cut off still runs" lab exec "$planner" sh -c 'kill -0 "$(cat /run/agent.pid)"'
check "big stays on $from" guest_is big "$from"
lab link "$planner" up --net mesh
lab link "$from" up --net migration
check "all are linked again" wait_until 30 all_linked
check "the plan ends" wait_until 60 plan_ended "$plan" "$from"

# ---- a freeze: the planner empties its own host, and is cut off in the middle
cast
for guest in one two three four; do lab guest add "$guest" --host "$planner" --memory 128 --wset 60 --dirty 1; done
wait_until 30 eval 'guests_seen 5 hv1 && guests_seen 5 hv2 && guests_seen 5 hv3'
lab link "$planner" 200mbit --net migration
check "$planner, which plans, is to be emptied" skein_on "${others[0]}" drain "$planner" $(as operator)
# The first plan can lack the guests that have just started. A complete plan then replaces it.
whole_plan_waits() {
    plan_waits "${others[0]}" &&
        skein_on "${others[0]}" plan show "$plan" -o json | jq -e '[.body.steps[].actions[]] | length >= 4'
}
check "its plan waits" wait_until 30 whole_plan_waits
plan=$(cat "$WORK/plan")
started() { skein_on "$planner" audit list --limit 500 -o json |
    jq --arg p "$plan" '[.entries[].record | select(.event == "move.started" and .plan == $p)] | length'; }
skein_on "${others[0]}" plan approve "$plan" --yes $(as approver) >/dev/null
has_started() { [ "$(started)" -ge 1 ]; }
check "the first guest leaves" wait_until 30 has_started
lab link "$planner" down --net mesh
check "it is cut off, and somebody freezes all" skein_on "${others[0]}" freeze --for 10m $(as operator)
sleep 5
before=$(started)
sleep 15
check "5 s later nothing begins any more" eval '[ "$(started)" = "$before" ]'
check "and not all has left" eval '[ "$before" -lt 4 ]'
note "$before of 4 moves had begun"
lab link "$planner" up --net mesh
lab link "$planner" up --net migration
check "all are linked again" wait_until 30 all_linked
sleep 3
check "nor does it then" eval '[ "$(started)" = "$before" ]'
check "the freeze is ended" skein_on "${others[0]}" unfreeze $(as operator)
emptied() { lab guest list | awk -v h="$planner" '$2 == h && $1 != "big" { n++ } END { exit n != 0 }'; }
check "and the host is emptied" wait_until 120 emptied
check "no sanitizer complains" sanitizer_is_silent
