#!/usr/bin/env bash
# Three hosts save power with a sleeping voter, whose power program fails for a host that is already on.
# A pause, a wake-up without a quorum and a repeated wake test each get the right message.
#
# needs: simulated
# duration: 280
# covers: agent/ctl/power agent/core/execution/power.c agent/core/driving/wake_proof agent/core/saving/
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"

jq -n '{schema: "skein.snapshot/1", cluster: "three", taken_at: "2026-11-22T01:00:00Z",
    hosts: [range(1; 4) | {name: "hv\(.)", state: "up", cpu: {cores: 8}, power: {wake_seconds: 40}, memory: {total_mib: 65536}}],
    vms: [range(1; 3) | {name: "vm\(.)", uuid: "00000000-0000-4000-8000-00000000000\(.)", host: "hv\(.)", state: "running",
        vcpus: 2, cpu_used_cores: 0.2, memory_mib: 4096}]}' >"$SIM_FOLDER/fleet"
cat >"$SIM_FOLDER/power" <<END
#!/bin/sh
[ ! -e "$SIM_FOLDER/broken" ] || { echo "wrong password" >&2; exit 1; }
[ "\$1" != wake ] || [ ! -e "$SIM_FOLDER/slow" ] || sleep 20
exec "$REPO/deploy/sim" power "\$2" "\$1"
END
echo "power = { driver = \"command\"; command = \"$SIM_FOLDER/power\"; };" >"$SIM_FOLDER/agents"
chmod 755 "$SIM_FOLDER/power"
chmod 644 "$SIM_FOLDER/fleet" "$SIM_FOLDER/agents"
check "a cluster comes up" sim_of_own --snapshot "$SIM_FOLDER/fleet" --speed 20 --policies enforce_rules --evaluate 30 \
    --agent-config "$SIM_FOLDER/agents"
echo hv1 >"$WORK/eye"
check "the guests are known" wait_until 60 guests_known 2

plans() { skein plan list -o json | jq -e ".plans | $1"; }
settled() { plans 'all(.state != "ONGOING" and .state != "APPROVED")'; }
hv3_is() { [ "$(world | jq -r '.hosts[2].power')" = "$1" ]; }
wake_has_failed() { skein status -o json | jq -e 'any(.health[]; .code == "SKEIN_WAKE_FAILED")'; }
hv3_in_status() { skein power status -o json | jq -e ".hosts[2] | $1"; }
enable_saving() { skein power enable --yes --from 00:00 --to 23:59 --zone UTC $(as admin); }
hv3_sleeps() { hv3_is standby && settled; }

# The roster of a simulated cluster requires a second user for each plan.
approve_plans() {
    while sleep 1; do
        if plan_waits; then skein plan approve --yes "$(<"$WORK/plan")" $(as approver) || :; fi
    done
}
approve_plans >/dev/null 2>&1 &
at_exit kill $!

check "woken hosts need not stay up long" skein config set --yes limits.min_up_s 60 $(as admin)
check "power saving is switched on" enable_saving
check "the empty voter enters standby" wait_until 120 hv3_sleeps

# Without a quorum, nobody could approve the voter's wake-up.
PKI=$PEOPLE/../pki
echo '[{"name": "wakes", "classes": ["wake"], "approvers": 1}]' | as_user tee "$SIM_FOLDER/gates.json" >/dev/null
skein roster set --directory "$PKI" --gates "$SIM_FOLDER/gates.json" $(as admin) >/dev/null
check "an approval rule for wake-ups is refused" prints "skein host wake --wait hv3" fails skein cert publish --directory "$PKI"
skein roster reset --directory "$PKI" >/dev/null

touch "$SIM_FOLDER/broken"
check "a pause asks for a wake-up" skein power pause --for 1h $(as admin)
check "the wake-up fails" wait_until 90 wake_has_failed
check "its plan ends" wait_until 120 settled
check "an operator presses the power button" sim power hv3 wake
mv "$SIM_FOLDER/broken" "$SIM_FOLDER/slow"
check "the voter runs" wait_until 60 hv3_in_status '.state == "up"'
check "power saving resumes" skein power resume $(as admin)
check "Skein begins to repeat the wake test" wait_until 120 hv3_is standby
check "skein power enable waits for that test" prints "Let hv3 sleep" enable_saving
check "the finding ends" wait_until 20 fails wake_has_failed
rm "$SIM_FOLDER/slow"

check "woken hosts stay up from now on" skein config set --yes limits.min_up_s 86400 $(as admin)
send_to_standby() { hv3_sleeps || { skein host standby hv3 $(as operator) || :; false; }; }
check "the voter enters standby again" wait_until 120 send_to_standby
check "a running voter fails" sim agent kill hv2
check "the survivor wakes the voter" wait_until 90 hv3_in_status '.state == "up"'
check "the failed voter returns" sim agent start hv2
check "all wake-ups have ended" wait_until 60 settled
check "none has failed" fails wake_has_failed

check "power saving is paused" skein power pause --for 1h $(as admin)
check "the status blames the pause" wait_until 30 hv3_in_status '.stays_awake // "" | test("paused until")'
check "so does skein why" prints "paused until" skein why hv3
check "and skein vm holds" prints "paused until" skein vm holds
check "the estimate is for the time after the pause" prints "can sleep at night: hv3" skein power enable --dry-run

check "an interrupted wake test leaves the voter drained" skein drain --yes --reason "wake test for power saving" hv3 $(as admin)
check "the pause ends" skein power resume $(as admin)
check "skein power enable resumes that test" prints "Restoring" enable_saving

check "the voter enters standby once more" wait_until 120 send_to_standby
check "the user prefers another host" skein host tag hv2 standby=prefer $(as admin)
check "the status says how to apply that" wait_until 20 prints "For hv2, let it sleep instead" skein power status
check "skein power enable exchanges the two" prints "Wake hv3, so that hv2 can sleep" enable_saving
check "the preferred host enters standby" wait_until 120 eval 'world | jq -e "[.hosts[].power] | .[1] == \"standby\" and .[2] != \"standby\""'
