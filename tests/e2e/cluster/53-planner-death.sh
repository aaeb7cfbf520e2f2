#!/usr/bin/env bash
# The planner's agent is killed (SIGKILL) before the plan, at the gate and during the move: another takes over, the plan
# comes to one definite end, and no VM runs twice or is lost.
#
# needs: lab
# duration: 120
# build: sanitized
# covers: agent/core/leader/ agent/core/driving/ agent/core/term/ agent/io/consensus/
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/lab.sh"
. "$(dirname "$0")/../lib/mesh.sh"

TAKEOVER_MS=2500 # the configured election timeout (500 ms) + 2 s
agents_of_own 3
lab heat --model on --tau 2 --per-core 2

other_host() { # NOT...: the first host that is none of these
    local host
    for host in hv1 hv2 hv3; do
        [[ " $* " == *" $host "* ]] || { echo "$host" && return; }
    done
}

# kill_planner: sets dead and alive
kill_planner() {
    dead=$(planner_seen_by hv1)
    alive=$(other_host "$dead")
    lab kill "$dead" agent
    killed=$(date +%s%N)
}

# planner_becomes HOST: the others die, and whoever is back first finds it asking for votes already
planner_becomes() {
    local now other _
    for _ in $(seq 8); do
        wait_until 10 has_planner "$1"
        now=$(planner_seen_by "$1")
        [ "$now" != "$1" ] || return 0
        other=$(other_host "$now" "$1")
        lab kill "$now" agent
        lab kill "$other" agent
        wait_until 10 no_planner "$1"
        lab start "$other" agent
        wait_until 10 has_planner "$1"
        lab start "$now" agent
    done
    return 1
}

# all_linked: every agent has a link to every other again
all_linked() {
    local host
    for host in hv1 hv2 hv3; do
        skein_on "$host" host list -o json | jq -e --arg h "$host" 'all(.hosts[]; .name == $h or .linked)' >/dev/null || return 1
    done
}

took_over() {
    local took
    within 5 planner_other_than "$dead" "$alive" || return 1
    took=$((($(date +%s%N) - killed) / 1000000))
    echo "after $took ms: $(planner_seen_by "$alive")"
    [ -n "${SKEIN_SANITIZED-}" ] || ((took <= TAKEOVER_MS))
}

all_well() { # every guest runs once, where it is defined, started once
    local guest
    for guest in "$@"; do
        [ "$(lab guest list | awk -v g="$guest" '$1 == g' | wc -l)" = 1 ] || {
            lab guest list
            return 1
        }
        beats_on "$guest"
    done
}

# ---- before the plan
lab guest add one --host hv1 --memory 64 --dirty 4 --wset 8
lab guest add two --host hv1 --memory 64 --dirty 4 --wset 8
lab guest add three --host hv1 --memory 64 --dirty 4 --wset 8
wait_until 20 guests_seen 3 hv2
kill_planner
check "before the plan: another takes over" took_over
lab start "$dead" agent
lab heat hv1 x4
check "and proposes" wait_until 30 plan_waits "$alive"
plan=$(cat "$WORK/plan" 2>/dev/null || echo none)

# ---- at the gate
kill_planner
check "at the gate: another takes over" took_over
check "the plan still waits" plan_is "$plan" PENDING_APPROVAL "$alive"
lab start "$dead" agent
sleep 2
# shellcheck disable=SC2046
check "and is carried out once approved" skein_on "$alive" plan approve "$plan" --yes --wait=60 $(as approver)
check "no guest is lost or doubled" all_well one two three

# ---- during the move: slow enough to be met in its middle
lab heat --model off
for host in hv1 hv2 hv3; do lab heat "$host" 45; done
wait_until 60 no_plan_waits hv1
lab guest add big --host hv1 --memory 512 --wset 300 --dirty 2
wait_until 20 guests_seen 4 hv2
for round in source destination third; do
    from=$(lab guest list -o json | jq -r '.[] | select(.name == "big") | .host')
    to=$(other_host "$from")
    case $round in # who plans in this round
    source) planner=$from ;;
    destination) planner=$to ;;
    third) planner=$(other_host "$from" "$to") ;;
    esac
    check "$round: $planner plans" planner_becomes "$planner"
    wait_until 10 all_linked
    wait_until 20 eval 'guests_seen 4 hv1 && guests_seen 4 hv2 && guests_seen 4 hv3'
    lab link "$from" 200mbit --net migration
    # shellcheck disable=SC2046
    {
        check "$round: a move from $from to $to, planner $planner" ask_for big "$to" "$from"
        wait_until 15 plan_waits "$from"
        plan=$(cat "$WORK/plan")
        skein_on "$from" plan approve "$plan" --yes $(as approver) >/dev/null
    }
    running() { virsh_on "$from" domjobinfo big | grep >/dev/null "Data processed"; }
    check "$round: the move is under way" wait_until 20 running
    kill_planner
    check "$round: another takes over" took_over
    lab start "$dead" agent
    check "$round: the plan ends" wait_until 60 plan_ended "$plan" "$alive"
    skein_on "$alive" report "$plan" | sed 's/^/# /'
    check "$round: it succeeded" plan_is "$plan" SUCCEEDED "$alive"
    check "$round: big runs on $to only" guest_is big "$to"
    check "$round: no guest is lost or doubled" all_well one two three big
    lab link "$from" up --net migration
    wait_until 20 eval 'guests_seen 4 hv1 && guests_seen 4 hv2 && guests_seen 4 hv3'
done
for host in hv1 hv2 hv3; do
    check "the audit of $host is intact" skein_on "$host" audit verify
done
check "no sanitizer complains" sanitizer_is_silent
