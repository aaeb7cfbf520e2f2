#!/usr/bin/env bash
# plan-size.sh - the CPU time of a migration in a small and in a large plan.
set -euo pipefail
shopt -s inherit_errexit

help() {
    cat <<'END'
usage: tests/bench/plan-size.sh [SMALL [LARGE]]

Runs five real agents on simulated hosts. Drains a host with SMALL (30) VMs, and then one with LARGE (1000).
Measures the CPU time from each plan's approval to its last migration, including tasks and policy workers.
Prints the milliseconds per migration and their ratios as JSON. Set SKEIN_BUILD to choose the build.
END
}

small=${1:-30} large=${2:-1000}
[[ $small != -h && $small != --help ]] || { help && exit 0; }
[[ "$small $large" =~ ^[1-9][0-9]*\ [1-9][0-9]*$ ]] || { help >&2 && exit 2; }

repo=$(readlink -f "$(dirname "$0")/../..")
work=$(mktemp -d)
cluster=$work/size$$
export SKEIN_BUILD=${SKEIN_BUILD:-$repo/build} SKEIN_SIM=size$$ SKEIN_SIM_ROOT=$work SKEIN_CONFIG=/dev/null
sim() { "$repo/deploy/sim" "$@"; }
trap 'sim down >/dev/null 2>&1; rm -rf "$work"' EXIT
trap 'exit 1' INT TERM

as() { SKEIN_KEY=$cluster/people/$1.key "$SKEIN_BUILD/bin/skein" --socket "$cluster/hosts/hv1/agent.sock" "${@:2}" </dev/null; }
shows() { as admin "${@:2}" | grep -E "$1"; }
is_empty() { sim ctl status -o json | jq -e --arg host "$1" '.hosts[] | select(.name == $host).running == 0'; }

await() {
    local end=$((SECONDS + 1800))
    until "$@" >"$work/output" 2>&1; do
        ((SECONDS < end)) || { echo "plan-size.sh: timed out: $*" >&2 && exit 1; }
        sleep 0.5
    done
}

write_fleet() {
    jq -n --argjson small "$small" --argjson large "$large" '
        {schema: "skein.snapshot/1", taken_at: (now | floor | todate),
         hosts: [range(5) | {name: "hv\(. + 1)", state: "up", cpu: {cores: 512, overcommit: 8},
            memory: {total_mib: 4194304}, migration_mbps: 25000, storage: [{name: "ceph", shared: true}], networks: ["br0"]}],
         vms: [range($small + $large) | {name: "vm\(.)", uuid: "00000000-0000-4000-8000-\(100000000000 + .)",
            host: (if . < $small then "hv4" else "hv5" end), state: "running", vcpus: 1, cpu_used_cores: 0.1,
            memory_mib: 512, memory_used_mib: 256, dirty_mib_s: 1, wset_mib: 64, storage: ["ceph"], networks: ["br0"]}]}' \
        >"$work/fleet.json"
}

# Prints the /proc/PID/stat lines of a process and its descendants.
list_process_stats() {
    local child
    cat "/proc/$1/stat" 2>/dev/null || true
    for child in $(pgrep -P "$1"); do
        list_process_stats "$child"
    done
}

cpu_ms() {
    local host
    for host; do
        list_process_stats "$(cut -d' ' -f1 "$cluster/hosts/$host/agent")"
    done | awk -v hz="$(getconf CLK_TCK)" '{ sub(/.*\) /, ""); ticks += $12 + $13 + $14 + $15 } END { print ticks * 1000 / hz }'
}

read_counters() {
    echo "{\"source\": $(cpu_ms "$1"), \"leader\": $(cpu_ms hv1), \"all\": $(cpu_ms hv{1..5})}"
}

measure_drain() {
    local host=$1 vms=$2 before
    echo "plan-size.sh: ${SECONDS} s: draining $vms VMs" >&2
    await as operator drain --yes "$host"
    await shows 'PENDING_APPROVAL.*drain' plan list
    before=$(read_counters "$host")
    as approver plan approve --yes "$(awk '{ print $1; exit }' "$work/output")" >/dev/null
    await is_empty "$host"
    read_counters "$host" | jq --argjson before "$before" "with_entries(.value = (.value - \$before[.key]) / $vms)"
}

write_fleet
sim up --snapshot "$work/fleet.json" --voters 1 --evaluate 30 >&2
await shows "VMs $((small + large))\b" status
measure_drain hv4 "$small" >"$work/results"
measure_drain hv5 "$large" >>"$work/results"
jq -s '.[0] as $small | {small_ms: $small, large_ms: .[1], ratio: (.[1] | with_entries(.value /= $small[.key]))}
    | .[][] |= (. * 100 | round / 100)' "$work/results"
