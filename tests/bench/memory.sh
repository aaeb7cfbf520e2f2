#!/usr/bin/env bash
# Checks the agent's own memory on real hypervisors, at rest and after work, on the voters and the leader.
# Its own is what no other process shares and no file backs (Anonymous and Swap of /proc/PID/smaps_rollup): heap, stacks, and
# the pages of libraries that it has written to. Processes that it keeps count with it. As root.
#
# usage: memory.sh [--moves N] [--guests N]      (30 moves of 3 guests, about 15 minutes)
# With AGENT_HOSTD=1, the agent uses skein-hostd as in the packages, and the limit applies to both together.
# shellcheck disable=SC2016,SC2034,SC2154 # the hosts' shells expand them; lib/mesh.sh reads PEOPLE and sets plan
set -eu
. "$(dirname "$0")/../e2e/lib/lib.sh"
. "$(dirname "$0")/../e2e/lib/lab.sh"
. "$(dirname "$0")/../e2e/lib/mesh.sh"

# The limits detect regressions: they lie a few percent above the figures in docs/reference/performance.md.
LIMIT=4700000
layout=--single-process
[ "${AGENT_HOSTD:-0}" = 0 ] || layout=--hostd LIMIT=6300000
A_MOVE=25000 # more is allowed for each: voters keep ended plans with their signatures, hosts their journal and events
REST=75 # seconds: an agent gives back what it no longer needs once a minute
WORKER_REST=600 # seconds: the process that starts the leader's workers stays for this long after a request
LOOKS=10
HOSTS=(hv1 hv2 hv3)
moves=30 guests=3
while [ $# -gt 0 ]; do
    case $1 in
    --moves) moves=$2 && shift 2 ;;
    --guests) guests=$2 && shift 2 ;;
    *) note "usage: memory.sh [--moves N] [--guests N]" && exit 2 ;;
    esac
done

# own_bytes HOST: the most of several looks, a second apart. A worker that lives for one evaluation is not kept.
own_bytes() {
    lab exec "$1" bash -c '
        agent=$(cat /run/agent.pid)
        for ((i = 0; i < $1; i++)); do
            for pid in $agent $(cat /run/hostd.pid 2>/dev/null) $(ps -o pid=,etimes= --ppid "$agent" | awk "\$2 > 5 { print \$1 }"); do
                cat "/proc/$pid/smaps_rollup"
            done | awk "/^(Anonymous|Swap):/ { kib += \$2 } END { print kib * 1024 }"
            sleep 1
        done | sort -n | tail -n 1' - $LOOKS
}

# rest_and_measure WHEN LIMIT: nobody asks the agents anything meanwhile.
rest_and_measure() {
    local host bytes planner
    sleep $REST
    for host in "${HOSTS[@]}"; do
        own_bytes "$host" >"$WORK/$host.bytes" &
    done
    wait
    planner=$(planner_seen_by hv1)
    for host in "${HOSTS[@]}"; do
        bytes=$(cat "$WORK/$host.bytes")
        check "$1: $host, $([ "$host" = "$planner" ] && echo planner || echo voter), has $bytes bytes, $2 at most" \
            test "$bytes" -le "$2"
    done
}

echo 'capacity = { cpu_overcommit = 8.0; };' >"$WORK/settings"
lab_of_own ${#HOSTS[@]} --agents --agent-config "$WORK/settings" "$layout"
PEOPLE=${SKEIN_LAB_ROOT:-/var/lib/skein-lab}/$SKEIN_LAB/people
for ((i = 0; i < guests; i++)); do
    lab guest add "g$i" --host "${HOSTS[i % 3]}" --memory 32
done
rest_and_measure "at rest" $LIMIT

((moves > 0)) || exit 0
for ((i = 0; i < moves; i++)); do
    guest=$((i % guests))
    move_by_plan "g$guest" "${HOSTS[(guest + i / guests + 1) % 3]}" "${HOSTS[i % 3]}"
    plan_is "$plan" SUCCEEDED "${HOSTS[i % 3]}"
done
sleep $WORKER_REST
rest_and_measure "after $moves moves" $((LIMIT + moves * A_MOVE))
