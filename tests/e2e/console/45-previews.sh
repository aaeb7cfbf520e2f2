#!/usr/bin/env bash
# The console does only what the user has asked for, while a colleague uses the command line. The console, the command line and the API
# give the same answers and warnings. FIREFOX selects that browser, and WIDTH sets the window's width.
#
# needs: simulated browser
# duration: 90
# timeout: 1200
# covers: agent/console/ agent/ctl/console/ agent/core/api/command_ agent/core/api/plan_impact.c agent/core/api/vm_ agent/core/api/why_vm.c agent/core/state/policy_level.c
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"
. "$(dirname "$0")/../lib/page.sh"
export WIDTH=${WIDTH:-390}

jq -n '{schema: "skein.snapshot/1", taken_at: (now | todate),
    hosts: [range(1; 5) | {name: "hv\(.)", state: "up", cpu: {cores: 16}, memory: {total_mib: 65536}, migration_mbps: 25000,
        storage: [{name: "local", shared: false, free_mib: 100000, total_mib: 200000}]}],
    vms: [["db1", 1, "1"], ["db2", 2, "10"], ["web1", 2, "11"], ["web2", 3, "1"], ["pinned", 4, "2"], ["spare", 4, "2", "stopped"]]
        | to_entries | map({name: .value[0], host: "hv\(.value[1])", state: (.value[3] // "running"), persistent: true, tags: {shard: .value[2]},
            uuid: "00000000-0000-4000-8000-00000000000\(.key)", vcpus: 1, memory_mib: 512, cpu_used_cores: 0.2}
            + if .value[0] == "web1" then {storage: ["local"], local_disk_mib: 256} else {} end)}' >"$SIM_FOLDER/fleet"
chmod 644 "$SIM_FOLDER/fleet"
check "a cluster comes up" sim_of_own --snapshot "$SIM_FOLDER/fleet" --voters 3 --evaluate 1 --policies thermal_relief
echo hv1 >"$WORK/eye"
check "and knows its VMs" wait_until 30 guests_known 5
IDENTITY=$PEOPLE/../pki
SOCKET=$PEOPLE/../hosts/hv1/agent.sock
add_user() { "$SKEIN" user add --socket "$SOCKET" --directory "$IDENTITY" --key "$PEOPLE/admin.key" --roles "$2" --out "$WORK/$1" "$1"; }
check "a second admin is added" add_user bert admin
check "and a viewer" add_user vera viewer

start_console() { # NAME KEY: writes the address to $WORK/NAME.address
    "$SKEIN" console --no-browser --socket "$SOCKET" --key "$2" --directory "$IDENTITY" </dev/null >"$WORK/$1.address" &
    at_exit kill $!
    wait_until 30 grep -q '#key=' "$WORK/$1.address"
}
COLLEAGUE_KEY=$(echo "$WORK"/bert/*.key)
start_console admin "$PEOPLE/admin.key"
start_console vera "$WORK"/vera/*.key
ADMIN=$(<"$WORK/admin.address") VIEWER=$(<"$WORK/vera.address")
export ADMIN VIEWER COLLEAGUE_KEY PEOPLE SOCKET
check "the console does what was asked, and nothing more" page previews visits policy settings why whyHost localDisk holds tags bulk month saving plan viewer users signOut
