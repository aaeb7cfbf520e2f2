#!/usr/bin/env bash
# failover - planners that are killed: how long until another one acts.
set -euo pipefail
shopt -s inherit_errexit

help() {
    cat <<'END'
usage: failover [--agents N] [--kills K] [--quiet SECONDS [--stress]]

N (50) real agents with their hosts simulated (deploy/sim), five of them voters, election timeout 500 ms. K (50) times the
planner's agent is killed (SIGKILL); from there until another one says that it plans, which it does once all that was
agreed on before is applied there and an entry of its own is agreed on. Its agent is started again before the next.
Then SECONDS (0) without a kill, in which elections are counted: none is needed. With --stress two cores, the disk and its
cache are kept busy meanwhile (stress-ng --cpu 2 --hdd 1 --io 1). One JSON document.
END
}

agents=50 kills=50 quiet=0 stress=
while [ $# -gt 0 ]; do
    case $1 in
    --agents) agents=$2 && shift 2 ;;
    --kills) kills=$2 && shift 2 ;;
    --quiet) quiet=$2 && shift 2 ;;
    --stress) stress=1 && shift ;;
    -h | --help) help && exit 0 ;;
    *) help >&2 && exit 2 ;;
    esac
done
[ -z "$stress" ] || command -v stress-ng >/dev/null || { echo "failover: stress-ng is not installed" >&2 && exit 3; }
repo=${SKEIN_SOURCE:-@CMAKE_SOURCE_DIR@}
export SKEIN_BUILD=${SKEIN_BUILD:-$(dirname "$(dirname "$(readlink -f "$0")")")}
export SKEIN_SIM=failover$$ SKEIN_SIM_ROOT=${TMPDIR:-/tmp}/skein-failover.$$
sim() { "$repo/deploy/sim" "$@"; }
say() { echo "failover: $*" >&2; }
down() {
    sim down >/dev/null 2>&1 || true
    rm -rf "$SKEIN_SIM_ROOT"
}
hosts=$SKEIN_SIM_ROOT/$SKEIN_SIM/hosts
PROGRAM=failover
# shellcheck source=deploy/labs/shared.d/process.sh
. "$repo/deploy/labs/shared.d/process.sh"

# Each "this host is the leader" of all agents' logs: "MS HOST TERM", in their order.
reigns() {
    grep -H "this host is the leader" "$hosts"/*/agent.log |
        sed -E 's|.*/([^/]+)/agent.log:([^ ]+) .* term ([0-9]+):.*|\2 \1 \3|' >"$SKEIN_SIM_ROOT/reigns" || true
    paste -d ' ' <(cut -d ' ' -f 1 "$SKEIN_SIM_ROOT/reigns" | date -f - +%s%3N) \
        <(cut -d ' ' -f 2,3 "$SKEIN_SIM_ROOT/reigns") | sort -n
}
# planner SINCE_MS: the host that plans since then, "" while there is none
planner() { reigns | awk -v s="$1" '$1 >= s { at = $1 " " $2 } END { print at }'; }

mkdir -p "$SKEIN_SIM_ROOT"
trap down EXIT
say "starting $agents agents"
sim up --hosts "$agents" --guests $((agents * 4)) >&2
sleep 20
now=$(planner 0)
for ((i = 0; i < kills; i++)); do
    host=${now#* }
    pid=$(recorded "$hosts/$host/agent")
    t=$(date +%s%3N)
    kill -KILL "$pid"
    for ((try = 0; try < 100; try++)); do
        now=$(planner "$t")
        [ -z "$now" ] || break
        sleep 0.2
    done
    [ -n "$now" ] || { say "nobody plans 20 s after $host was killed" && exit 1; }
    echo "$((${now% *} - t))"
    wait_gone "$pid"
    sim agent start "$host" >&2
    sleep 3 # it has joined, and has the log
    now=$(planner 0)
done >"$SKEIN_SIM_ROOT/times"
before=$(reigns | wc -l)
if [ -n "$stress" ] && [ "$quiet" -gt 0 ]; then
    mkdir "$SKEIN_SIM_ROOT/stress"
    stress-ng --cpu 2 --hdd 1 --io 1 --temp-path "$SKEIN_SIM_ROOT/stress" --timeout "${quiet}s" >&2
else
    sleep "$quiet"
fi
jq -n --argjson agents "$agents" --argjson quiet "$quiet" --argjson needless $(($(reigns | wc -l) - before)) \
    --slurpfile ms "$SKEIN_SIM_ROOT/times" '($ms | sort) as $s | ($s | length) as $n |
    {agents: $agents, kills: $n, p50_ms: $s[$n / 2 | floor], p98_ms: $s[([$n * 0.98 | ceil, 1] | max) - 1], max_ms: $s[-1], quiet_s: $quiet, needless: $needless, ms: $s}'
