# shellcheck shell=bash disable=SC2046,SC2016
# alarms.sh - five simulated hosts in three rooms, whose notifications go to the file $NOTICES. Source lib.sh and sim.sh first.

NOTICES=$SIM_FOLDER/notices STATE=$SIM_FOLDER/clusters/${SKEIN_SIM:-test}

jq -n '{schema: "skein.snapshot/1", taken_at: "2026-11-24T21:50:00Z",
    hosts: [range(1; 6) | {name: "hv\(.)", state: "up", failure_domain: "dc/room\(. % 3)/r\(.)", cpu: {cores: 16, overcommit: 4},
        memory: {total_mib: 32768}, power: {wake_seconds: 80, curve_watts: [range(11) | 120 + 10 * .]},
        temperature: {inlet_celsius: 24, inlet_max_celsius: 42}}],
    vms: [range(1; 6) | {name: "vm\(.)", uuid: "00000000-0000-4000-8000-00000000000\(.)", host: "hv\(.)", state: "running",
        persistent: true, vcpus: 1, cpu_used_cores: 0.2, memory_mib: 1024}]}' >"$SIM_FOLDER/fleet"
mkdir -p "$SIM_FOLDER/hooks/roll"
printf '#!/bin/sh\nfor to in off on; do "%s/deploy/sim" power "$SKEIN_HOST" $to; done\n' "$REPO" >"$SIM_FOLDER/hooks/roll/reboot"
printf '#!/bin/sh\ncat >>%s\n' "$NOTICES" >"$SIM_FOLDER/receiver"
cat >"$SIM_FOLDER/agents" <<END
notices = { to = ["command:$SIM_FOLDER/receiver"]; after_s = 8; ignore = ["SKEIN_PLAN_WAITS"]; };
gates = { hooks = "$SIM_FOLDER/hooks"; };
fence = { directory = "$SIM_FOLDER/devices"; };
END
install -m 666 /dev/null "$NOTICES"
chmod -R 755 "$SIM_FOLDER"/{fleet,receiver,agents,hooks}

admin() { skein "$@" $(as admin); }
eventually() { wait_until 240 eval "${*@Q} || ! sleep 2"; }
shows() { skein "${@:2}" -o json | jq -e "$1"; }
received() { jq -cse "map([.notices[] | \"\(.state) \(.code)\"]) | ., ($1)" "$NOTICES"; }

start_cluster() {
    check "a cluster starts" sim_of_own --snapshot "$SIM_FOLDER/fleet" --speed 20 --evaluate 3 --power --agent-config "$SIM_FOLDER/agents"
    check "and knows its VMs" eventually guests_known 5
    as_user "${SKEIN_BUILD:-$REPO/build}/bin/skein" roster set --directory "$STATE/pki" --one-person yes >/dev/null
    check "the admin needs no second user" eventually skein cert publish --directory "$STATE/pki"
}
