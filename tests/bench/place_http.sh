#!/usr/bin/env bash
# Measures the wall time of placements through the API and the CLI, with one real agent for each simulated host.
# Each host has 15 VMs, and four shipped policies are evaluated every 30 s. The requests follow each other.
#
# usage: place_http.sh [HOSTS [REQUESTS]]      (default: 120 hosts, 200 requests of each kind)
set -euo pipefail
REPO=$(cd "$(dirname "$0")/../.." && pwd)
HOSTS=${1:-120} REQUESTS=${2:-200}
SKEIN_SIM_ROOT=$(mktemp -d)
export SKEIN_SIM_ROOT SKEIN_SIM=place SKEIN_CONFIG=/dev/null SKEIN_BUILD=${SKEIN_BUILD:-$REPO/build} LC_ALL=C

sim() { "$REPO/deploy/sim" "$@"; }
socket_of() { echo "$SKEIN_SIM_ROOT/place/hosts/$1/agent.sock"; }
trap 'sim down >/dev/null || :; rm -rf "$SKEIN_SIM_ROOT"' EXIT

# Both functions print the duration of one successful placement in seconds.
through_api() {
    curl -sSf --unix-socket "$(socket_of "$1")" -o "$SKEIN_SIM_ROOT/answer" -w '%{time_total}\n' -H 'Content-Type: application/json' \
        -d "{\"vcpus\":1,\"memory_mib\":512,\"reserve_seconds\":$2}" http://localhost/v1/placements
    grep -q '"hosts":\["' "$SKEIN_SIM_ROOT/answer"
}
through_cli() {
    local TIMEFORMAT=%R socket
    socket=$(socket_of "$1")
    { time SKEIN_SOCKET=$socket "$SKEIN_BUILD/bin/skein" place --vcpus 1 --memory-mib 512 -o name >/dev/null 2>&3; } 3>&2 2>&1
}

# measure LABEL COMMAND...
measure() {
    for ((i = 0; i < REQUESTS; i++)); do
        "${@:2}"
        sleep 0.05
    done | sort -n | awk -v label="$1" '{ ms[NR] = 1000 * $1 }
        END { printf "%-36s median %5.1f ms, p99 %5.1f ms\n", label, ms[int(NR / 2) + 1], ms[int((NR * 99 + 99) / 100)] }'
}

sim up --hosts "$HOSTS" --guests $((15 * HOSTS)) --policies thermal_relief,balance,spread_ha,enforce_rules --evaluate 30 >/dev/null
sleep 30 # the agents connect, and report their VMs
other=$(sim ctl status -o json | jq -r '.hosts[-1].name')
leader=$(sim skein "$other" status -o json | jq -r .planner.host)
measure "API of the leader, dry run" through_api "$leader" 0
measure "API of the leader, with reservation" through_api "$leader" 60
measure "API of $other, with reservation" through_api "$other" 60
measure "skein place on $other" through_cli "$other"
