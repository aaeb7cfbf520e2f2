#!/usr/bin/env bash
# Three hosts with local disks switch power saving on without any vocabulary, and a night without standby is reported with its cause.
#
# needs: simulated
# duration: 200
# covers: agent/core/api/power agent/core/planning/awake_hosts agent/core/planning/missed_night agent/ctl/power/enabl planner/core/awake
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"
. "$E2E/lib/spare_host.sh"

check "a cluster comes up" start_three_hosts 2026-11-23T18:10:00Z
check "the development VMs stop" wait_until 60 guests_known 5
approve_plans >/dev/null 2>&1 &
at_exit kill $!

NIGHT=(--zone UTC --from 22:00 --to 02:00 --param last_start=0s)
set_load() { for vm in db files web erp mail; do sim ctl load $vm "$1"; done; } # CORES
set_load 7
check "the evening's peak needs all hosts" wait_until 20 shows '[.hosts[].cpu.used_cores] | add > 32' host list
skein power enable --dry-run "${NIGHT[@]}" >"$WORK/preview" 2>&1 || :
set_load 0.5
check "the peak ends" wait_until 20 shows '[.hosts[].cpu.used_cores] | add < 8' host list
check "a dry run names the host that can sleep" prints "1 of 3 hosts can sleep at night: hv2" cat "$WORK/preview"
check "and estimates the saving" grep -E "Expected saving in a quiet night: 11. W" "$WORK/preview"
check "the stopped VMs need that host by day" grep -E "a year saves up to [1-6][0-9]{2} kWh" "$WORK/preview"
check "it states the write budget" prints "up to 200 GiB a day" cat "$WORK/preview"
check "and offers to prepare the copies" prints "skein copies --prepare" cat "$WORK/preview"
check "nothing restarts without protected VMs" omits "restarts" cat "$WORK/preview"
check "--yes copies no disk" is_refused_with "add --copy-disks" admin power enable --yes "${NIGHT[@]}"
check "power saving is switched on" admin power enable --yes --copy-disks "${NIGHT[@]}"
check "the host waits for the night" wait_until 30 hv2_is_awake_for OUTSIDE_SCHEDULE
check "a VM pins another host" shows '.hosts[2].awake | ., .code == "PINNED_VM"' power status

move_to_spare_host() { admin migrate --yes --wait --copy-storage web hv2; }
check "a user moves a VM onto the spare host" move_to_spare_host
check "that host is drained" admin drain --yes --wait hv2
check "its restore copies no disk back" prints "VMs stay where they are" admin restore --yes --wait hv2
check "so it stays empty" fails guest_on web hv2
check "a user's spread would fill it" wait_until 20 shows 'any(.moves[]; .to == "hv2")' vm spread --dry-run
check "the user moves the VM again" wait_until 20 move_to_spare_host
check "and holds it" admin vm hold web --for 20h
check "the night begins" run_until 2026-11-23T22:00:00Z 1500
check "the hold is the reason" wait_until 30 hv2_is_awake_for VM_HELD
check "skein why agrees" shows '.command == "skein vm release web" and any(.codes[]; .code == "VM_HELD")' why hv2
check "most of the night passes" run_until 2026-11-24T01:15:00Z 300
missed='any(.health[]; .code == "SKEIN_NOTHING_SAVED" and (.message | test("hv2.*web is held")))'
check "the night is a finding" wait_until 30 shows "$missed" status
check "the summary has the cause and a remedy" wait_until 60 \
    eval 'skein summary | grep "^expected .* kWh in a whole night.*web is held.*skein vm holds"'

leader=$(planner_now)
[ "$leader" != hv1 ] || echo hv3 >"$WORK/eye"
check "the leader fails" sim agent kill "$leader"
check "another host leads" wait_until 30 planner_other_than "$leader"
check "the failed host returns" sim agent start "$leader"
check "the new leader has the finding" wait_until 30 shows "$missed" status

check "the remedy is applied" admin vm release web
check "the host enters standby" wait_until 90 hv2_is standby
check "the finding ends" wait_until 30 shows "$missed | not" status
