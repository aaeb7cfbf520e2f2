#!/usr/bin/env bash
# Power saving continues by itself. After a failed wake-up, Skein repeats the wake test once the host runs again.
# skein power pause wakes all hosts, keeps them awake, and ends without a command.
#
# needs: simulated
# duration: 200
# covers: agent/core/planning/power_pause agent/core/needs/wake_duty.c agent/core/state/power.c agent/ctl/power/cmd_power_pause.c
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"

# hv1 is the only voter, and runs the only VM.
jq -n '{schema: "skein.snapshot/1", cluster: "pause", taken_at: "2026-11-22T01:00:00Z",
    hosts: [range(1; 4) | {name: "hv\(.)", state: "up", cpu: {cores: 8}, power: {wake_seconds: 40}, memory: {total_mib: 65536}}],
    vms: [{name: "vm0", uuid: "00000000-0000-4000-8000-000000000000", host: "hv1", state: "running",
        vcpus: 2, cpu_used_cores: 0.2, memory_mib: 4096}]}' >"$SIM_FOLDER/fleet"
cat >"$SIM_FOLDER/power" <<END
#!/bin/sh
[ ! -e "$SIM_FOLDER/\$2.broken" ] || { echo "wrong password" >&2; exit 1; }
exec "$REPO/deploy/sim" power "\$2" "\$1"
END
echo "power = { driver = \"command\"; command = \"$SIM_FOLDER/power\"; };" >"$SIM_FOLDER/agents"
chmod 755 "$SIM_FOLDER/power"
chmod 644 "$SIM_FOLDER/fleet" "$SIM_FOLDER/agents"
check "a cluster comes up" sim_of_own --snapshot "$SIM_FOLDER/fleet" --voters 1 --speed 20 --policies enforce_rules --evaluate 30 \
    --agent-config "$SIM_FOLDER/agents"
echo hv1 >"$WORK/eye"
check "the guest is known" wait_until 60 guests_known 1

ask() { skein "$@" $(as operator) >"$WORK/plan"; }
approved() { wait_until 20 ask "$@" && skein plan approve --yes $(as approver) "$(cat "$WORK/plan")"; }
plans() { skein plan list -o json | jq -e ".plans | $1"; }
asleep() { [ "$(world | jq -r '[.hosts[] | select(.power == "standby") | .name] | join(" ")')" = "$1" ]; }
wake_has_failed() { skein status -o json | jq -e 'any(.health[]; .code == "SKEIN_WAKE_FAILED" and .about == "hv2")'; }
power_status() { skein power status -o json | jq -e "$1"; }

check "the wake test of hv2 is approved" approved host drill hv2
check "the wake test of hv3 is approved" approved host drill hv3
check "both pass" wait_until 90 plans 'length == 2 and all(.state == "SUCCEEDED")'
check "woken hosts need not stay up long" skein config set --yes limits.min_up_s 60 $(as admin)
check "consolidation is automatic" skein policy auto --yes night_consolidation --param from=00:00 --param to=23:59 \
    --param n_plus=0 $(as admin)
check "the spare hosts enter standby" wait_until 90 asleep "hv2 hv3"
check "the plan ends" wait_until 60 plans 'all(.state == "SUCCEEDED")'

touch "$SIM_FOLDER/hv2.broken"
check "a wake-up is approved" approved host wake hv2
check "it fails" wait_until 90 plans 'any(.state == "FAILED")'
check "the health says so" wait_until 20 wake_has_failed
check "an operator presses the power button" sim power hv2 wake
rm "$SIM_FOLDER/hv2.broken"
check "Skein repeats the wake test" wait_until 120 plans 'any(.class == "wake" and .state == "SUCCEEDED")'
check "the finding ends" wait_until 20 fails wake_has_failed
check "the host saves power again" wait_until 90 asleep "hv2 hv3"

check "a pause needs an end" exits 2 skein power pause $(as admin)
check "a pause in the past is refused" exits 2 skein power pause --until 2020-01-01 $(as admin)
check "power saving is paused" prints "paused until" skein power pause --until 08:00 $(as admin)
check "all hosts wake" wait_until 90 asleep ""
check "the status gives the reason" wait_until 30 power_status \
    '.paused_until != null and all(.hosts[1:][]; .stays_awake // "" | test("paused until"))'
check "a standby is refused" prints "paused until" fails skein host standby hv3 $(as operator)
check "the pause ends early" skein power resume $(as admin)
check "the status shows no pause" wait_until 10 power_status '.paused_until == null'
check "power saving is paused briefly" skein power pause --for 5s $(as admin)
check "the pause ends by itself" wait_until 30 power_status '.paused_until == null'
hv3_sleeps() { world | jq -e 'any(.hosts[]; .name == "hv3" and .power == "standby")'; }
check "power saving continues" wait_until 90 hv3_sleeps
