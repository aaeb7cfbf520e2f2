#!/usr/bin/env bash
# The console switches power saving on with the same changes as skein power enable, and takes a host through its wake test.
# With PASSKEY, the console is that of an agent, a passkey signs, and the wake test is left out.
#
# needs: simulated browser
# duration: 70
# timeout: 1200
# covers: agent/console/page/saving.js agent/console/page/power.js agent/core/api/power agent/core/saving/
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"
. "$E2E/lib/page.sh"
. "$E2E/lib/spare_host.sh"
export WIDTH=${WIDTH:-390}

# It is morning in the browser's time zone, so the policy puts no host into standby.
jq -n '{schema: "skein.snapshot/1", taken_at: "2026-11-23T22:00:00Z",
    hosts: [range(1; 6) | {name: "hv\(.)", state: "up", cpu: {cores: 16}, memory: {total_mib: 65536}, migration_mbps: 25000,
        power: {wake_seconds: 2, curve_watts: [range(11) | 120 + 10 * .]}}],
    vms: [range(1; 6) | {name: "vm\(.)", uuid: "00000000-0000-4000-8000-00000000000\(.)", host: "hv\(.)", state: "running",
        vcpus: 1, cpu_used_cores: 0.2, memory_mib: 1024}]}' >"$SIM_FOLDER/fleet"
chmod 644 "$SIM_FOLDER/fleet"
check "a cluster comes up" sim_of_own --snapshot "$SIM_FOLDER/fleet" --voters 5 --speed 20 --evaluate 1 --policies enforce_rules --power \
    ${PASSKEY:+--https}
echo hv1 >"$WORK/eye"
check "and knows its VMs" wait_until 60 guests_known 5
for host in hv1 hv2 hv3; do
    check "$host must stay awake" admin host tag "$host" standby=never
done
check "a rule keeps a VM on hv4" admin rule add serial --type keep --vms vm4
check "all hosts have reported their power drivers" wait_until 30 \
    shows 'all(.hosts[]; .power.standby_allowed != null)' api GET /v1/snapshot
approve_plans >/dev/null 2>&1 &
at_exit kill $!

SOCKET=$PEOPLE/../hosts/hv1/agent.sock
if [ -n "${PASSKEY-}" ]; then
    IDENTITY=$PEOPLE/../pki
    add_passkey() {
        echo "$1" >"$SIM_FOLDER/passkey.json"
        sim skein hv1 roster set --directory "$IDENTITY" --passkey "$SIM_FOLDER/passkey.json" && sim skein hv1 cert publish --directory "$IDENTITY"
    }
    trust_root "$IDENTITY/machines.pem"
    ADMIN=https://hv1:7443/ RESOLVE="MAP hv1 127.$(cat "$IDENTITY/../net").0.1"
    export ADMIN IDENTITY REPO RESOLVE SIM_FOLDER SOCKET
    export -f record_crash sim as_user unprivileged add_passkey
    check "one signature of a passkey switches power saving on" page saving passkey proposal
    exit
fi
"$SKEIN" console --no-browser --socket "$SOCKET" --key "$PEOPLE/admin.key" </dev/null >"$WORK/address" &
at_exit kill $!
check "the console starts" wait_until 30 grep -q '#key=' "$WORK/address"
ADMIN=$(<"$WORK/address")
export ADMIN SOCKET
check "the console shows the leader's proposal, and applies it" page saving proposal wakeTest
check "no guest was harmed" all_guests_well
