#!/usr/bin/env bash
# An admin's daily tasks in the console at phone width, on simulated hosts whose VMs have hostile names.
#
# ALL_TASKS adds the variants of these tasks, and the tasks that 40-console.sh covers.
# With PASSKEY, the console is that of an agent, and a passkey signs.
#
# needs: simulated browser
# duration: 45
# timeout: 2400
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"
. "$(dirname "$0")/../lib/page.sh"
export WIDTH=${WIDTH:-390}

jq -n '{schema: "skein.snapshot/1", cluster: "test", taken_at: (now | todate),
    hosts: [range(1; 6) | {name: "hv\(.)", state: "up", cpu: {cores: 16}, memory: {total_mib: 65536}, migration_mbps: 25000,
        power: {can_wake: true, wake_seconds: 1, standby_allowed: true}}],
    vms: [["db1", 1], ["db2", 1], ["web1", 2], ["web2", 2], ["mail1", 3], ["mail2", 3], ["<img src=x onerror=alert(1)>", 4],
          ["z \"$(mine)\" <b>", 4], ["spare", 1, "stopped"]]
        | to_entries | map({name: .value[0], host: "hv\(.value[1])", state: (.value[2] // "running"), persistent: true, vcpus: 4,
            uuid: "00000000-0000-4000-8000-00000000000\(.key)", memory_mib: 512, cpu_used_cores: 2}
            + if .value[0] == "web2" then {hold_until: "2099-01-01T00:00:00Z"} else {} end)}' >"$SIM_FOLDER/fleet"
chmod 644 "$SIM_FOLDER/fleet"
check "a cluster comes up" sim_of_own --snapshot "$SIM_FOLDER/fleet" --voters 3 --evaluate 1 --policies thermal_relief \
    --power ${PASSKEY:+--https}
IDENTITY=$SIM_FOLDER/clusters/${SKEIN_SIM:-test}/pki
change_roster() { # OPTION...
    sim skein hv1 roster set --directory "$IDENTITY" "$@" && sim skein hv1 cert publish --directory "$IDENTITY"
}
add_passkey() { echo "$1" >"$SIM_FOLDER/passkey.json" && change_roster --passkey "$SIM_FOLDER/passkey.json"; }
check "the admin may approve their own plans" change_roster --one-person yes

end() { kill "$1" 2>/dev/null || true; }
if [ -n "${PASSKEY-}" ]; then
    trust_root "$IDENTITY/machines.pem"
    RESOLVE="MAP hv1 127.$(cat "$IDENTITY/../net").0.1"
    ADMIN=https://hv1:7443/ tasks=(passkey enable receivers)
else
    env -C "$WORK" "$SKEIN" console --no-browser --socket "$IDENTITY/../hosts/hv1/agent.sock" --key "$PEOPLE/admin.key" \
        --directory "$IDENTITY" </dev/null >"$WORK/address" &
    at_exit end $!
    check "the console prints its address" wait_until 30 grep -q '#key=' "$WORK/address"
    ADMIN=$(cat "$WORK/address") tasks=(enable receivers users)
fi
export ADMIN IDENTITY REPO RESOLVE SIM_FOLDER
export -f record_crash sim as_user unprivileged change_roster add_passkey

tasks+=(policies rules hold start)
[ -z "${ALL_TASKS-}" ] || tasks+=(roles switches drain restore wake migrate heat place freeze)
check "the tasks are done without the CLI" page daily "${tasks[@]}" failure end
