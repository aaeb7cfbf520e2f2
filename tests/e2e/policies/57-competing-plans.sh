#!/usr/bin/env bash
# While one drain is paused, another waits for its window and balance is running, a room with real hosts loses its cooling.
# The room's VMs leave at once, and the other plans then complete with their original approvals.
#
# needs: lab
# duration: 100
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/lab.sh"
. "$(dirname "$0")/../lib/mesh.sh"

# shellcheck disable=SC2046
by() { skein_on hv4 "${@:2}" $(as "$1"); }
set_rules() { # JSON
    echo "$1" >"$PEOPLE/gates.json"
    skein_on hv1 roster set --directory "$PEOPLE/../pki" --gates "$PEOPLE/gates.json" --key "$PEOPLE/admin.key" &&
        skein_on hv1 cert publish --directory "$PEOPLE/../pki"
}
drain_and_approve() { # HOST: the plan's ID is in $WORK/plan
    by operator drain --yes "$1" && wait_until 60 plan_waits hv4 && by approver plan approve --yes "$(<"$WORK/plan")"
}
obstacle_is() { skein_on hv4 plan show "$1" -o json | jq -e --arg code "$2" '.gate, .gate.obstacle == $code'; }
canary_has_moved() { guest_is web1 hv4 || guest_is web2 hv4; }
# balance moves no VM whose CPU use is unknown or zero.
apps_use_cpu() {
    lab exec hv4 curl -fsS --unix-socket /run/skein/agent.sock http://localhost/v1/snapshot |
        jq -e '[.vms[] | select(.host == "hv2" and .cpu_used_cores > 0)] | length == 2'
}
has_two_moves() { skein_on hv4 plan show "$1" -o json | jq -e '[.body.steps[].actions[].vm] | ., length == 2'; }

# The lab's hosts share one kernel, so each gets a pressure file of its own.
set_cpu_pressure() { # HOST PERCENT
    lab exec "$1" mount -t tmpfs pressure /proc/pressure
    lab exec "$1" sh -c "echo some avg10=$2.00 avg60=$2.00 avg300=$2.00 total=0 >/proc/pressure/cpu"
}

[ -d /proc/pressure ] || skip_test "the kernel reports no pressure"
export SKEIN_FORK_TASKS=1 # as in a large cluster
agents_of_own 4
for host in hv1 hv3 hv4; do set_cpu_pressure $host 0; done
# balance relieves a host of this share of its VMs' CPU use. Below 100 %, one VM can suffice, for example while it boots.
set_cpu_pressure hv2 100
lab guest add web1 --host hv1 --memory 64
lab guest add web2 --host hv1 --memory 64
lab guest add app1 --host hv2 --memory 64 --dirty 1
lab guest add app2 --host hv2 --memory 64 --dirty 1
lab guest add db1 --host hv3 --memory 64
check "the guests are known" wait_until 60 guests_seen 5 hv4
for member in hv1=a hv2=a hv3=b hv4=b; do
    check "${member%=*} is in room ${member#*=}" wait_until 10 by admin host tag "${member%=*}" "cooling_zone=${member#*=}"
done
hour=$(date -u -d '+6 hours' +%H)
check "drains have a window and a canary" set_rules '[
    {"name": "night", "classes": ["drain"], "hosts": ["hv3"], "windows": ["'"$hour:00-$hour:30"'"]},
    {"name": "careful", "classes": ["drain", "optimise"], "min_actions": 2, "canary": 1, "soak_seconds": 1800}]'
check "emergencies are approved" wait_until 10 by admin policy auto --emergencies thermal_relief

check "only hv4 accepts the VMs of hv2" by operator host cordon --yes hv1 hv3
check "the leader knows their CPU use" wait_until 30 apps_use_cpu
check "balance is switched on" by admin policy manual --yes balance
check "it proposes to relieve hv2" wait_until 120 plan_waits hv4
relief=$(<"$WORK/plan")
check "of both VMs" has_two_moves "$relief"
check "the relief is approved" by approver plan approve --yes "$relief"
check "it migrates its first VM" wait_until 90 eval 'guest_is app1 hv4 || guest_is app2 hv4'
check "the drains cannot use room a" by operator host cordon --yes hv2

check "the drain of hv3 is approved" drain_and_approve hv3
waiting=$(<"$WORK/plan")
check "and waits for its window" wait_until 20 obstacle_is "$waiting" window
check "the drain of hv1 gets a plan of its own" drain_and_approve hv1
paused=$(<"$WORK/plan")
check "which migrates its canary" wait_until 90 canary_has_moved
check "an operator pauses it" by operator plan pause --yes "$paused"
check "which is now its obstacle" obstacle_is "$paused" paused
check "balance is still running" plan_is "$relief" ONGOING hv4

lab heat hv1 38 --inlet
lab heat hv2 39 --inlet
check "all VMs leave the failing room" wait_until 120 eval 'guest_is web1 hv4 && guest_is web2 hv4 && guest_is app1 hv4 && guest_is app2 hv4'
check "the relief completes" wait_until 60 plan_is "$relief" SUCCEEDED hv4
check "the paused drain has nothing left to do" wait_until 60 plan_is "$paused" SUCCEEDED hv4
check "the other drain is still waiting" guest_is db1 hv3
check "its window is removed" set_rules '[]'
check "it completes without a new approval" wait_until 90 plan_is "$waiting" SUCCEEDED hv4
check "all guests keep running" eval 'guest_is db1 hv4 && beats_on web1 && beats_on web2 && beats_on app1 && beats_on app2 && beats_on db1'
