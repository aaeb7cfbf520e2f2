#!/usr/bin/env bash
# A shortened night on real hosts with night_consolidation as it is shipped: the policy packs the guests and puts hv4
# into standby. The guests that start in the morning use up the N+1 reserve, and the policy wakes hv4.
# The hosts of a lab report the load of the whole machine, so nothing is packed while other work saturates it.
#
# needs: lab
# duration: 600
# runs: nightly
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/lab.sh"
. "$(dirname "$0")/../lib/mesh.sh"

sleeps() { lab status -o json | jq -e '.hosts[3].asleep' >/dev/null; }
seen_as() { skein_on hv1 host list -o json | jq -e --arg s "$1" '.hosts[] | select(.name == "hv4") | .state == $s' >/dev/null; }
# shellcheck disable=SC2046
drill_asked() { skein_on hv1 host drill $(as operator) hv4 >"$WORK/plan"; }
# shellcheck disable=SC2046
automatic() { skein_on hv1 policy auto $(as admin) --param "windows=$1" --param last_start=0s night_consolidation; }
# hv4 is not asked, because its standby would also freeze the virsh that asks.
left_hv4() { for host in hv1 hv2 hv3; do virsh_on "$host" list --name; done | has '^web$'; }
hours_from_now() { date -u -d "$1 hours" +%H:%M; }

# Every host has the machine's processors, and vCPUs for two guests.
agents_of_own 4 'power = { driver = "command"; command = "/run/power/command"; };'
sed -i 's/cpu_overcommit = 8.0/cpu_overcommit = 2.0/' "$WORK/agent.extra"
lab agent stop
lab agent start --agent-config "$WORK/agent.extra"
check "a wake test is requested" wait_until 30 drill_asked
# shellcheck disable=SC2046
check "and hv4 passes it" skein_on hv1 plan approve "$(cat "$WORK/plan")" --yes --wait=90 $(as approver)
vcpus=$(skein_on hv1 host list -o json | jq '.hosts[0].cpu.cores | floor')
guest() { lab guest add "$1" --host "$2" --memory 64 --vcpus "$vcpus"; }
guest db hv1
guest web hv4
check "the guests are known" wait_until 30 guests_seen 2 hv1

# ---- the night
check "the window opens" automatic "$(hours_from_now -1)-$(hours_from_now +4)"
check "the guests are packed" wait_until 90 left_hv4
check "hv4 enters standby" wait_until 60 sleeps
check "and is known to be in standby" wait_until 30 seen_as standby

# ---- the morning
check "the window ends" automatic "$(hours_from_now -5)-$(hours_from_now -1)"
guest app1 hv1
guest app2 hv2
check "four guests are known" wait_until 30 guests_seen 4 hv1
check "they need no fourth host" sleeps
guest app3 hv3
check "the fifth guest does, and hv4 wakes" wait_until 90 seen_as up
check "the packed guest has run on all the time" beats_on web
check "no sanitizer complains" sanitizer_is_silent
