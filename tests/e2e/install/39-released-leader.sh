#!/usr/bin/env bash
# This command line waits for agents of the last release, which send no progress: a migration, drains, restores, skein vacate,
# a rolling update, a cluster shutdown and start, and the removal of a host.
#
# needs: simulated release-0.6.0
# duration: 70
# covers: agent/ctl/common/progress_legacy.c agent/ctl/common/progress_watch.c
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
. "$(dirname "$0")/../lib/released.sh"
released
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"

# Only hv1 has the network of the VM "bound".
jq -n '{schema: "skein.snapshot/1", taken_at: "2026-11-22T12:00:00Z",
    hosts: [range(1; 5) | {name: "hv\(.)", state: "up", cpu: {cores: 16}, memory: {total_mib: 65536}, migration_mbps: 10000,
        networks: (if . == 1 then ["br0", "lab"] else ["br0"] end)}],
    vms: [["bound", "hv1", "lab"], ["web", "hv1", "br0"], ["db", "hv2", "br0"]] | to_entries | map({name: .value[0], host: .value[1],
        networks: [.value[2]], uuid: "00000000-0000-4000-8000-00000000000\(.key)", state: "running", persistent: true, vcpus: 1,
        memory_mib: 1024, cpu_used_cores: 0.2, dirty_mib_s: 2})}' >"$SIM_FOLDER/fleet.json"
echo "gates = { hooks = \"$SIM_FOLDER/hooks\"; };" >"$SIM_FOLDER/extra"
mkdir -p "$SIM_FOLDER/hooks/roll"
echo '#!/bin/sh' >"$SIM_FOLDER/hooks/roll/patch"
chmod -R 755 "$SIM_FOLDER"/{fleet.json,extra,hooks}

# new HOST ARGUMENT...: this build's skein, connected to that host's agent
new() {
    as_user env SKEIN_CONFIG=/dev/null SKEIN_SOCKET="$PEOPLE/../hosts/$1/agent.sock" "${SKEIN_BUILD:-$REPO/build}/bin/skein" "${@:2}"
}
admin() { new hv1 "$@" $(as admin); }

check "the last release starts" sim_of_own --build "$old" --snapshot "$SIM_FOLDER/fleet.json" --voters 3 --evaluate 1 \
    --agent-config "$SIM_FOLDER/extra"
check "and knows its VMs" wait_until 30 guests_known 3
check "it sends no progress" prints "there is no /v1/progress" \
    curl -s --unix-socket "$PEOPLE/../hosts/hv1/agent.sock" "http://localhost/v1/progress?kind=roll"

check "a drain names the plan that needs an approval" prints "blocked (approval): plan" new hv1 drain hv2 $(as operator)
check "the wait for it times out" prints "waits for an approval; the drain continues" exits 1 new hv1 drain --follow --wait=1 hv2
check "users may approve their own plans" skein roster set --directory "$PEOPLE/../pki" --one-person yes
check "on all hosts" new hv1 cert publish --directory "$PEOPLE/../pki"
check "the drain succeeds" prints "hv2 is drained" admin drain --yes --wait=60 hv2
check "and db has left" exits 1 guest_on db hv2
check "the restore succeeds" admin restore --yes --wait=60 hv2
check "and db is back" guest_on db hv2

check "a VM that cannot move fails a drain" prints "cannot move for now (1): bound" exits 1 admin drain --yes --wait=60 hv1
check "unless it is skipped" prints "bound was skipped, and stays on hv1" admin drain --yes --wait=60 --fallback skip hv1
check "the host is restored" admin restore --yes --no-return hv1
check "a drain that was stopped fails" prints "the drain was stopped" exits 1 new hv1 drain --follow hv1

check "a migration succeeds" admin migrate --yes --wait=60 web hv1
check "a rolling update succeeds" admin roll start --yes --program patch --settle 1 --wait=120 hv2
check "the cluster shuts down" prints "The cluster is down" admin cluster shutdown --yes --keep-hosts-on
check "and no VM runs" guests_known 0
check "the cluster starts" prints "all its VMs are running" admin cluster start
check "and they do" guests_known 3

check "drains need no approval" admin policy auto --yes maintenance_drain
host=$(guest_host db)
[ "$host" != hv1 ] || { admin migrate --yes --wait=60 db hv2 >/dev/null && host=hv2; }
check "a host vacates itself" prints "$host: 0 VMs left" new "$host" vacate --timeout 1m
check "and db has left it" exits 1 guest_on db "$host"
removed() { admin host remove --yes --directory "$PEOPLE/../pki" "$1"; }
check "the host is removed" prints "removed host $host" removed "$host"
