#!/usr/bin/env bash
# A peak, its alarm and a changed value stay on record during a pause, after a migration and after the loss of the leader.
# Every agent gives the same monthly report, and a receiver gets the summary of the night once. A backup restores the archive.
#
# needs: simulated curl sqlite3
# duration: 65
# shellcheck disable=SC2046,SC2016 # `as` prints several words on purpose; jq has its own variables
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/sim.sh
. "$E2E/lib/sim.sh"

jq -n '{schema: "skein.snapshot/1", taken_at: (now | todate),
    hosts: [range(1; 5) | {name: "hv\(.)", state: "up", cpu: {cores: 16}, memory: {total_mib: 65536}, migration_mbps: 10000}],
    vms: [{name: "web1", host: "hv1", state: "running", persistent: true, uuid: "00000000-0000-4000-8000-000000000001",
        vcpus: 2, memory_mib: 512, cpu_used_cores: 0.2}]}' >"$SIM_FOLDER/fleet"
printf '#!/bin/sh\ncat >>%s/notices\n' "$SIM_FOLDER" >"$SIM_FOLDER/receiver"
echo "notices = { to = [\"command:$SIM_FOLDER/receiver\"]; after_s = 1; };" >"$SIM_FOLDER/agents"
install -m 666 /dev/null "$SIM_FOLDER/notices"
chmod 755 "$SIM_FOLDER/receiver"
chmod 644 "$SIM_FOLDER/fleet" "$SIM_FOLDER/agents"

get() { curl -fsS --max-time 20 --unix-socket "$SIM_FOLDER/clusters/${SKEIN_SIM:-test}/hosts/$1/agent.sock" "http://skein$2"; } # HOST PATH
peaks_within() { # RANGE
    skein host show "$hot" --since "$1" -o json | jq -e '.measurements.series.cpu_celsius.max | max == 97' &&
        skein vm show web1 --since "$1" -o json | jq -e '.measurements.series.cpu_percent.max | max == 100'
}
alarm_records() { skein history "$hot" -o json | jq -e "[.records[] | select(.code == \"SKEIN_HOT_CPU\").event] | ., . == $1"; }
summaries_sent() { jq -se "[.[].notices[] | select(.code == \"SKEIN_NIGHT_SUMMARY\")] | length == $1" "$SIM_FOLDER/notices"; }
report_at() { EYE=$1 skein report --month -o csv --rows days; }

check "a cluster comes up" sim_of_own --snapshot "$SIM_FOLDER/fleet" --voters 3 --speed 20 --policies thermal_relief \
    --agent-config "$SIM_FOLDER/agents"
check "the VM is known" wait_until 60 guests_known 1
hot=$(skein host list -o json | jq -r 'first(.hosts[] | select(.voter | not)).name')
echo "$hot" >"$WORK/eye"
check "the policies are paused" skein policy pause --yes $(as admin)
sim ctl heat "$hot" 97 >/dev/null
sim ctl load web1 2 >/dev/null
check "the peaks are recorded" wait_until 30 peaks_within 1h
check "and so is the alarm" wait_until 30 alarm_records '["alarm"]'
sim ctl heat "$hot" 45 >/dev/null
sim ctl load web1 0.2 >/dev/null

check "a setting is made" skein config set limits.total 7 $(as admin)
check "and changed" skein config set limits.total 9 $(as admin)
check "a secret is set" skein config set notices.smtp_password hunter2 $(as admin)
check "a parameter is changed" skein policy manual --yes thermal_relief --param limit=80 $(as admin)
check "a night that has just ended is defined" skein config set summary.night \
    "$(date -ud '-3 hours' +%R)-$(date -ud '-1 minute' +%R)" $(as admin)
check "its summary is requested" skein config set summary.send yes $(as admin)
check "and arrives" wait_until 20 summaries_sent 1
target=$(skein host list -o json | jq -r 'first(.hosts[] | select(.voter and .name != "hv1" and (.planner | not))).name')
check "the VM migrates" skein plan approve --yes --wait=60 "$(skein migrate web1 "$target" $(as operator))" $(as approver)
check "the alarm ends" wait_until 60 alarm_records '["alarm", "alarm-end"]'

sleep 7 # the voters exchange their changes every 6 s
leader=$(planner_now)
sim power "$leader" off >/dev/null
check "another voter leads" wait_until 30 planner_other_than "$leader"
for range in 3h 1d 7d 31d 365d; do
    check "the peaks are in the range of $range" wait_until 10 peaks_within $range
done
check "the table names the peak" prints "97 C" skein host show "$hot" --since 1d
check "the alarm is on record once" wait_until 10 alarm_records '["alarm", "alarm-end"]'
check "the history has the old and the new value" prints "limits.total: 7 -> 9" skein history
check "and the parameter" prints "limit: unset -> 80" skein history
check "but no secret" omits hunter2 skein history -o json
check "the summary has the hottest moment" prints "$hot, 97 C" skein summary --since 1d
check "and the migration" prints "1 succeeded, 0 failed" skein summary --since 1d
check "a voter and another host give the same report" wait_until 10 eval 'diff <(report_at "$hot") <(report_at "$target")'
check "the metrics have the saving" prints "skein_energy_saved_joules_total 0" get "$target" /metrics
check "the new leader has not repeated the summary" summaries_sent 1

mapfile -t voters < <(skein host list -o json | jq -r --arg off "$leader" '.hosts[] | select(.voter and .name != $off).name')
hosts=$SIM_FOLDER/clusters/${SKEIN_SIM:-test}/hosts
archive=$hosts/$target/state/history.db
sim agent stop "$target" >/dev/null # commits the last minute
sim agent start "$target" >/dev/null
check "the cluster answers again" wait_until 60 peaks_within 1d
check "the archive of a running agent is copied" as_user sqlite3 -readonly "$archive" ".timeout 60000" "VACUUM INTO '$SIM_FOLDER/backup.db'"
sim agent stop "${voters[@]}" >/dev/null
rm "$hosts"/*/state/history.db*
sim agent start "${voters[@]}" >/dev/null
check "all copies are lost" wait_until 60 alarm_records '[]'
as_user install -m 600 "$SIM_FOLDER/backup.db" "$archive.restore"
check "a voter merges the backup" wait_until 60 test -e "$archive.restore.done"
check "the peaks are back" wait_until 30 peaks_within 1d
check "and so is the alarm" wait_until 30 alarm_records '["alarm", "alarm-end"]'
