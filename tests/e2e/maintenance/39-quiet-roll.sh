#!/usr/bin/env bash
# A routine rolling update reboots three voters in turn. The command that follows it prints no alarm and no remedy.
#
# needs: simulated
# duration: 35
# covers: agent/core/leader/roll agent/core/planning/voter_seats.c agent/core/term/probes.c agent/ctl/orders/roll_show.c
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"

mkdir -p "$SIM_FOLDER/hooks/roll"
cat >"$SIM_FOLDER/hooks/roll/reboot" <<END
#!/bin/sh
exec flock -o "$SIM_FOLDER/hooks" sh -c '"\$0" power "\$SKEIN_HOST" off && "\$0" power "\$SKEIN_HOST" on' "$REPO/deploy/sim"
END
echo "gates = { hooks = \"$SIM_FOLDER/hooks\"; };" >"$SIM_FOLDER/extra"
chmod -R a+rX,a+x "$SIM_FOLDER/hooks" "$SIM_FOLDER/extra"

check "a cluster comes up" sim_of_own --hosts 3 --guests 3 --speed 20 --evaluate 1 --agent-config "$SIM_FOLDER/extra"
check "and knows its VMs" wait_until 30 guests_known 3
update() { skein roll start --program reboot --settle 1 --yes --wait=300 $(as admin) 2>&1 | tee "$WORK/printed"; }
check "the hosts are updated" prints "is done" update
sed 's/^/# /' "$WORK/printed"
is_quiet() { ! grep -Ei 'warning|error|quorum|answer|unreachable|cannot|blocked|try:|remedy' "$WORK/printed"; }
check "without an alarm or a remedy" is_quiet
check "no VM was restarted" all_guests_well
