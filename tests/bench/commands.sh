#!/usr/bin/env bash
# commands.sh - the CPU time of everyday commands, and how late a waiting command returns.
set -euo pipefail
shopt -s inherit_errexit

help() {
    cat <<'END'
usage: tests/bench/commands.sh [VMS]

Runs three real agents on simulated hosts with VMS (30) VMs. Prints the mean CPU milliseconds of ten runs of each command,
in the client and in the agents, without their policy workers. For a waiting command, prints the milliseconds from the end of its plan
until it returns. Then runs answers.sh. Set SKEIN_BUILD to choose the build.
END
}

vms=${1:-30}
[[ $vms != -h && $vms != --help ]] || { help && exit 0; }
[[ $vms =~ ^[1-9][0-9]*$ ]] || { help >&2 && exit 2; }

repo=$(readlink -f "$(dirname "$0")/../..")
work=$(mktemp -d)
cluster=$work/commands$$
export SKEIN_BUILD=${SKEIN_BUILD:-$repo/build} SKEIN_SIM=commands$$ SKEIN_SIM_ROOT=$work SKEIN_CONFIG=/dev/null
sim() { "$repo/deploy/sim" "$@"; }
trap 'sim down >/dev/null 2>&1; rm -rf "$work"' EXIT
trap 'exit 1' INT TERM

as() { SKEIN_KEY=$cluster/people/$1.key "$SKEIN_BUILD/bin/skein" --socket "$cluster/hosts/hv1/agent.sock" "${@:2}" </dev/null; }

await() {
    local end=$((SECONDS + 600))
    until "$@" >"$work/output" 2>&1; do
        ((SECONDS < end)) || { echo "commands.sh: timed out: $*" >&2 && exit 1; }
        sleep 0.5
    done
}

knows_all_vms() { as admin status -o json | jq -e ".vms == $vms"; }
approve() { as approver plan approve --yes "$(as admin status -o json | jq -er '.waiting[0].id')"; }

agents_ms() {
    local host
    for host in hv1 hv2 hv3; do
        cat "/proc/$(cut -d' ' -f1 "$cluster/hosts/$host/agent")/stat"
    done | awk -v hz="$(getconf CLK_TCK)" '{ sub(/.*\) /, ""); ticks += $12 + $13 + $14 + $15 } END { print ticks * 1000 / hz }'
}

measure_cpu() { # ARGUMENT...
    local TIMEFORMAT='%3U %3S' before times
    as admin "$@" >/dev/null
    before=$(agents_ms)
    times=$({ time for _ in {1..10}; do as admin "$@" >/dev/null 2>&1; done; } 2>&1)
    awk -v name="${*:1:2}" -v agents=$(($(agents_ms) - before)) \
        '{ printf "%-16s client %4.0f ms, agents %4.0f ms\n", name, ($1 + $2) * 100, agents / 10 }' <<<"$times"
}

measure_delay() { # ARGUMENT...
    local returned ended
    await approve &
    as admin "$@" >/dev/null 2>&1
    returned=$(date +%s%3N)
    wait $!
    ended=$(date -d "$(as admin api GET /v1/plans | jq -r '.plans[0].changed_at')" +%s%3N)
    printf '%-16s returns after %d ms\n' "${*:1:2}" $((returned - ended))
}

jq -n --argjson vms "$vms" '
    {schema: "skein.snapshot/1", taken_at: (now | floor | todate),
     hosts: [range(3) | {name: "hv\(. + 1)", state: "up", cpu: {cores: 512, overcommit: 8},
        memory: {total_mib: 4194304}, migration_mbps: 25000, storage: [{name: "ceph", shared: true}], networks: ["br0"]}],
     vms: [range($vms) | {name: "vm\(.)", uuid: "00000000-0000-4000-8000-\(100000000000 + .)",
        host: (if . < 3 then "hv3" else "hv\(. % 2 + 1)" end), state: "running", vcpus: 1, cpu_used_cores: 0.1,
        memory_mib: 512, memory_used_mib: 256, dirty_mib_s: 1, wset_mib: 64, storage: ["ceph"], networks: ["br0"]}]}' >"$work/fleet.json"
sim up --snapshot "$work/fleet.json" --voters 3 --policies thermal_relief,maintenance_drain,night_consolidation >"$work/output"
await knows_all_vms
as admin config export "$work/config" >/dev/null

measure_cpu policy list
measure_cpu power status
measure_cpu config diff "$work/config"
measure_cpu why vm0
measure_delay migrate --wait vm0 hv1
for _ in {1..4}; do # the delay depends on the phase of the command's requests
    measure_delay drain --wait hv3
    measure_delay restore --wait hv3
done
"$repo/tests/bench/answers.sh" "$cluster/hosts/$(as admin status -o json | jq -r .planner.host)/agent.sock"
