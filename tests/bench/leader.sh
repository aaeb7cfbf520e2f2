#!/usr/bin/env bash
# leader.sh - the leader's longest turn and its memory during a drain and the loss of many VMs.
set -euo pipefail
shopt -s inherit_errexit

help() {
    cat <<'END'
usage: tests/bench/leader.sh [--hosts N] [--vms N] [--drain N] [--lose N] [--no-tags] [--timeout SECONDS] [--keep]
                             [--election-timeout MS] [--voter-nice N] [--waiters N] [--answers]

Runs three real voters and --hosts (1000) scripted hosts with --vms (50000) dissimilar simulated VMs.
Tags and protects all VMs. Then drains a host with --drain (50) of the VMs under one approval, and at the
same time powers off hosts with --lose (2000) of them, 100 on each. Finally lists the VMs, places one and
makes a backup. Each phase may take --timeout (900) seconds. --keep leaves the cluster up until Ctrl-C.
With --waiters (0), that many commands wait for the drain, beginning 20 seconds before its approval.
--answers also runs answers.sh on the leader at the end, and does not count its turns.
On a machine that cannot give each voter a core, give the voters priority with a negative --voter-nice,
which needs root, or raise --election-timeout (500).
Prints one JSON document, and exits with status 1 if the work did not finish or an election took place.
Set SKEIN_BUILD to choose the build, which must include the target bench_scripted_hosts.
END
}

hosts=1000 vms=50000 drain=50 lose=2000 tags=yes timeout=900 keep=no election_ms=500 voter_nice=0 waiters=0 answers=no
while [ $# -gt 0 ]; do
    case $1 in
    --hosts) hosts=$2 && shift 2 ;;
    --vms) vms=$2 && shift 2 ;;
    --drain) drain=$2 && shift 2 ;;
    --lose) lose=$2 && shift 2 ;;
    --no-tags) tags=no && shift ;;
    --election-timeout) election_ms=$2 && shift 2 ;;
    --voter-nice) voter_nice=$2 && shift 2 ;;
    --waiters) waiters=$2 && shift 2 ;;
    --answers) answers=yes && shift ;;
    --keep) keep=yes && shift ;;
    --timeout) timeout=$2 && shift 2 ;;
    -h | --help) help && exit 0 ;;
    *) help >&2 && exit 2 ;;
    esac
done
say() { echo "leader.sh: ${SECONDS} s: $*" >&2; }
hosts=$((hosts + 3))
lost_hosts=$(((lose + 99) / 100))
survivors=$((hosts - lost_hosts - 1))
if ((survivors < 4 || drain + lose > vms)); then
    say "this needs at least $((lost_hosts + 2)) hosts and $((drain + lose)) VMs"
    exit 2
fi

repo=$(readlink -f "$(dirname "$0")/../..")
work=$(mktemp -d)
cluster=$work/leader$$
export SKEIN_BUILD=${SKEIN_BUILD:-$repo/build} SKEIN_SIM=leader$$ SKEIN_SIM_ROOT=$work SKEIN_CONFIG=/dev/null
sim() { "$repo/deploy/sim" "$@"; }
scripted=""
waiting=()
trap '[ -z "$scripted" ] || kill "$scripted" || true; kill "${waiting[@]}" 2>/dev/null || true; sim down >/dev/null 2>&1; rm -rf "$work"' EXIT
trap 'exit 1' INT TERM

host_name() { printf 'hv%04d\n' "$1"; }
as() { SKEIN_KEY=$cluster/people/$1.key "$SKEIN_BUILD/bin/skein" --socket "$cluster/hosts/${via:-hv0001}/agent.sock" "${@:2}" </dev/null; }
shows() { as admin "${@:2}" | grep -E "$1"; }
metric() { curl -sf --unix-socket "$cluster/hosts/$1/agent.sock" http://localhost/metrics | awk -v name="$2" '$1 == name { print $2 }'; }
running_on_survivors() { sim ctl status -o json | jq "[.hosts | sort_by(.name)[:$((survivors + (drain == 0)))][].running] | add"; }

await() {
    local end=$((SECONDS + timeout))
    until "$@" >"$work/output" 2>&1; do
        kill -0 "$scripted" || { tail -n 3 "$cluster/log/scripted" >&2 && exit 1; }
        ((SECONDS < end)) || { say "timed out: $*: $(tail -n 3 "$work/output")" && return 1; }
        sample_voters || true
        sleep 5
    done
}

# The surviving hosts come first, then the drained host, and then the hosts that fail.
write_fleet() {
    jq -n --argjson n "{\"hosts\": $hosts, \"vms\": $vms, \"drain\": $drain, \"lose\": $lose, \"survivors\": $survivors}" '
        def pad($width): ("000000000000" + tostring)[-$width:];
        def host: if . < $n.drain then $n.survivors
            elif . < $n.drain + $n.lose then $n.survivors + 1 + ((. - $n.drain) / 100 | floor)
            else . % $n.survivors end;
        {schema: "skein.snapshot/1", taken_at: (now | floor | todate),
         hosts: [range($n.hosts) | {name: "hv\(. + 1 | pad(4))", state: "up", cpu: {cores: 512, overcommit: 8},
            memory: {total_mib: 4194304}, migration_mbps: 25000, storage: [{name: "ceph", shared: true}], networks: ["br0"]}],
         vms: [range($n.vms) | {name: "vm\(pad(6))", uuid: "\(. * 7919 % 100000000 | pad(8))-0000-4000-8000-\(pad(12))",
            host: "hv\(host + 1 | pad(4))", state: "running", vcpus: (1 + . % 3), cpu_used_cores: (. % 19 / 100),
            memory_mib: (512 + . % 31 * 64), memory_used_mib: (128 + . % 257), dirty_mib_s: (1 + . % 5), wset_mib: 64,
            storage: ["ceph"], networks: ["br0"]}]}' >"$work/fleet.json"
}

tag_vms() {
    local names n=0
    while read -ra names; do
        n=$((n + 1))
        await as admin vm tag --yes "${names[@]}" "group=g$n"
    done < <(jq -r '.vms[].name' "$work/fleet.json" | xargs -n 10000)
}

# The metric of the turns covers five minutes, so the voters are sampled throughout the run.
sample_voters() {
    local host
    for host in hv0001 hv0002 hv0003; do
        metric "$host" skein_loop_longest_turn_seconds >>"$work/turns"
    done
}

peak_memory_mib() {
    local record pid
    for record in "$cluster"/hosts/hv000[123]/agent; do
        read -r pid _ <"$record"
        awk '$1 == "VmHWM:" { print int($2 / 1024) }' "/proc/$pid/status"
    done | sort -n | tail -n 1
}

prioritise_session() { ((voter_nice == 0)) || [ ! -e "/proc/$1/autogroup" ] || echo "$voter_nice" >"/proc/$1/autogroup"; }

# Linux keeps a nice value for each thread and, if it schedules by session, one for each session.
# A real-time policy does not work, because libuv's loop can spin while it waits for another thread.
prioritise_voters() {
    local record pid
    for record in "$cluster"/hosts/hv000[123]/agent; do
        read -r pid _ <"$record"
        chrt --reset-on-fork --other --pid 0 "$pid" # tasks and workers must not delay the loop
        (cd "/proc/$pid/task" && renice --priority "$voter_nice" -p [0-9]* >/dev/null)
        prioritise_session "$pid"
    done
}

has_restarted() { as admin status -o json | jq -e '.ha.down + .ha.on_lost_hosts == 0'; }
has_drained() { as admin status -o json | jq -e '.running == []' && (($(running_on_survivors) == vms)); }

write_fleet
sim up --snapshot "$work/fleet.json" --agents 3 --replace-after 0 --policies balance --evaluate 30 >&2
if ((election_ms != 500)); then
    sim agent kill hv0001 hv0002 hv0003
    sed -i "s/election_timeout_ms = 500/election_timeout_ms = $election_ms/" "$cluster"/hosts/hv000[123]/agent.conf
    sim agent start hv0001 hv0002 hv0003
fi
((voter_nice == 0)) || prioritise_voters
ulimit -n "$(ulimit -Hn)" # each scripted host needs about 15 descriptors
setsid "$SKEIN_BUILD/bench/scripted-hosts" "$lost_hosts" "$cluster"/hosts/*/agent.conf 2>"$cluster/log/scripted" &
scripted=$!
say "starting the hosts and protecting their VMs in $cluster"
await as admin ha enable --yes
# Otherwise the leader's tasks and workers starve the hosts, whose permits then expire.
prioritise_session "$scripted"
prioritise_session "$(cut -d' ' -f1 "$cluster/world")"
first_term=$(metric hv0001 skein_raft_term)
await shows "\b$vms VMs protected" status
say "tagging the VMs"
[ "$tags" = no ] || tag_vms

say "draining $drain VMs, and losing $lose"
if ((drain > 0)); then
    await as operator drain --yes "$(host_name $((survivors + 1)))"
    for ((i = 0; i < waiters; i++)); do
        as viewer drain --follow --wait="$timeout" "$(host_name $((survivors + 1)))" >/dev/null 2>&1 &
        waiting+=($!)
    done
    ((waiters == 0)) || sleep 20
    await shows 'PENDING_APPROVAL.*drain' plan list
    await as approver plan approve --yes "$(awk '{ print $1; exit }' "$work/output")" >/dev/null
fi
first_snapshot=$(metric hv0001 skein_raft_snapshot_index)
began=$SECONDS
kill -USR1 "$scripted"
for ((i = survivors + 2; i <= hosts; i++)); do
    sim ctl power "$(host_name $i)" off >&2
done
for ((i = survivors + 2; i <= hosts; i++)); do
    await as admin ha confirm --yes "$(host_name $i)"
done
await has_restarted || as admin status >&2 || true
restart_seconds=$((SECONDS - began))
await has_drained || as admin status >&2 || true
seconds=$((SECONDS - began))
last_snapshot=$(metric hv0001 skein_raft_snapshot_index)

say "running other commands"
failed=0
for pid in "${waiting[@]}"; do
    wait "$pid" || failed=$((failed + 1))
done
waiting=()
as admin vm list >/dev/null || failed=$((failed + 1))
as admin ha status >/dev/null || failed=$((failed + 1))
as admin place --vcpus 2 --memory 4G >/dev/null || failed=$((failed + 1))
via=$(as admin status -o json | jq -r .planner.host) as admin cluster backup "$work/backup.json" >/dev/null || failed=$((failed + 1))
sample_voters

unfinished=$((vms - $(running_on_survivors)))
elections=$(($(metric hv0001 skein_raft_term) - first_term))
jq -n --slurpfile turns "$work/turns" \
    "{hosts: $hosts, vms: $vms, drained: $drain, lost: $lose, waiters: $waiters, unfinished: $unfinished, failed_commands: $failed,
      elections: $elections, election_timeout_ms: $election_ms,
      raft_snapshot: ($last_snapshot > $first_snapshot), restart_seconds: $restart_seconds,
      seconds: $seconds, longest_turn_ms: (\$turns | max * 1000 | round), voter_memory_mib: $(peak_memory_mib)}"
[ "$answers" = no ] || "$repo/tests/bench/answers.sh" "$cluster/hosts/$(as admin status -o json | jq -r .planner.host)/agent.sock" >&2
[ "$keep" = no ] || wait "$scripted"
((unfinished == 0 && elections == 0 && failed == 0))
