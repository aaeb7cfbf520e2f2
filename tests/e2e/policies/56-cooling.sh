#!/usr/bin/env bash
# A room with real hosts loses its cooling: one incident is reported, and an approval for emergencies moves the guests.
#
# needs: lab
# duration: 35
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/lab.sh"
. "$(dirname "$0")/../lib/mesh.sh"

# shellcheck disable=SC2046
admin() { skein_on hv3 "$@" $(as admin); }
heat_findings_are() {
    skein_on hv3 status -o json | jq -e --argjson codes "$1" '[.health[].code | select(test("_HOT_|COOLING"))] | ., . == $codes'
}

agents_of_own 3
lab guest add web1 --host hv1 --memory 64
lab guest add db1 --host hv2 --memory 64
check "the guests are known" wait_until 20 guests_seen 2 hv3
check "hv1 is in room a" wait_until 10 admin host tag hv1 cooling_zone=a
check "hv2 too" admin host tag hv2 cooling_zone=a
check "hv3 is in room b" admin host tag hv3 cooling_zone=b
check "emergencies are approved" wait_until 10 admin policy auto --emergencies thermal_relief
check "a changed parameter does not widen that" prints "only in emergencies" admin policy auto --param margin=4 thermal_relief
check "the room could be evacuated" prints "its 2 VMs can leave within" skein_on hv3 cooling a

lab heat hv1 38 --inlet
lab heat hv2 39 --inlet
check "one incident is reported" wait_until 30 heat_findings_are '["SKEIN_COOLING_FAILURE"]'
check "with its zone and temperature" prints "a: cooling failure on 2 hosts; the inlet air is at up to 39 °C" skein_on hv3 status
check "the guests leave without an approver" wait_until 90 eval 'guest_is web1 hv3 && guest_is db1 hv3'
check "and keep running" eval 'beats_on web1 && beats_on db1'
check "a new VM is not placed in the room" prints "hv1 is too hot" skein_on hv3 vm place --like web1 -o json

check "another sensor is chosen" admin host tag hv1 'sensors.outlet=*/*inlet*'
outlet_is() { skein_on hv3 host list -o json | jq -e --argjson celsius "$1" '.hosts[0].temperature | ., .outlet_celsius == $celsius'; }
check "and is read without a restart" wait_until 30 outlet_is 38
check "a sensor's name is mistyped" admin host tag hv3 sensors.inlet=bmc/Nope
check "which is a finding" wait_until 60 prints "which the tag sensors.inlet selects" skein_on hv3 status -o json
