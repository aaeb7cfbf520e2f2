#!/usr/bin/env bash
# A healthy cluster goes through its start, skein power enable, three nights, a drain and a rolling update without an alarm.
#
# needs: simulated
# duration: 360
# timeout: 1800
# covers: agent/core/api/routine agent/core/notices/morning
# shellcheck disable=SC2046,SC2016 # `as` prints several words on purpose; jq has its own variables
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"
. "$E2E/lib/alarms.sh"

had_no_alarm() { shows '[.records[] | select(.event == "alarm") | .at + " " + .reason] | ., . == []' history --limit 1000; }

start_cluster
leader=$(planner_now)
echo "$leader" >"$WORK/eye"
check "power saving is enabled" admin power enable --yes --zone UTC
# Policies abstain at a high speed, at which every report is outdated.
skip_to() { # HOURS, as a regular expression
    sim ctl speed 3000
    wait_until 60 shows ".world.at | test(\"T($1)\")" status
    sim ctl speed 20
}
wake_hosts() {
    local host
    for host in $(world | jq -r '.hosts[] | select(.power == "standby").name'); do admin host wake --yes --wait "$host"; done
}
for night in 1 2 3; do
    check "night $night begins" skip_to '2[23]|0[0-2]'
    check "two hosts enter standby" eventually shows '.hosts.standby == 2 and .running == []' status
    check "the night ends" skip_to '0[6-9]|10'
    check "the hosts wake" wake_hosts
    check "only a summary is sent" eventually received ". == [range($night) | [\"open SKEIN_NIGHT_SUMMARY\"]]"
done
check "which counts the automatic plans" jq -se 'all(.notices[0].summary.automatic_plans[0].plans > 0)' "$NOTICES"
check "power saving is disabled" admin power disable --yes
check "five hosts vote again" eventually shows '(.voters | length) == 5 and .hosts.up == 5 and (.stale | not)' status
check "a host is drained" admin drain --yes --wait "$(guest_host vm1 | tee "$WORK/drained")"
check "and restored" admin restore --yes --wait "$(<"$WORK/drained")"
check "a rolling update starts" admin roll start --program reboot --settle 1
check "and ends" eventually received '.[3:] == [["open SKEIN_ROLL_FINISHED"]]'
check "the report counts no wake-up as a move" shows '.moves == (.actions | map(select(.type == "migrate")) | length)' report --month
check "none of this has raised an alarm" had_no_alarm
