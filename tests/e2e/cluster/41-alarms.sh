#!/usr/bin/env bash
# A dead host, a silent BMC and a failed room each give one notification at the start and one at the end. An alarm is acknowledged.
#
# needs: simulated openssl python3
# duration: 360
# timeout: 1800
# covers: agent/core/api/alarms agent/core/findings/causes agent/core/notices/changes
# shellcheck disable=SC2046,SC2016 # `as` prints several words on purpose; jq has its own variables
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"
. "$E2E/lib/alarms.sh"
. "$E2E/lib/bmcs.sh"

has_started() { received "length == 1 and (.[0] | index(\"open SKEIN_$1\"))"; }
has_ended() { # CODE
    eventually received "any(index(\"over SKEIN_$1\"))" || return 1
    sleep 10
    received 'length == 2 and (.[1] | all(startswith("over")))' && : >"$NOTICES"
}

start_cluster
echo hv3 >"$WORK/eye"
check "high availability is enabled" admin ha enable --yes
check "and protects the VMs" eventually shows '.ha.protected == 5' status
dead=$(world | jq -r 'first(.guests[].host | select(. != "hv3"))')
sim power "$dead" off >/dev/null
check "a dead host gives one notification" eventually has_started HOST_LOST
check "its loss is confirmed" admin ha confirm --yes "$dead"
check "its VMs restart" eventually shows 'all(.health[]; .severity != "error")' status
check "a viewer cannot acknowledge the alarm" prints "role" exits 1 skein alarm ack "$dead" $(as viewer)
check "an operator can" skein alarm acknowledge host-silent "$dead" --for 3d --comment "board ordered" $(as operator)
check "it stays visible" prints "board ordered" skein status
check "with its consequences" shows '.health | length > 1 and all(.acknowledged.person == "operator")' alarm list
check "and is in the history" prints "board ordered" skein history "$dead" -o json
sim power "$dead" on >/dev/null
check "the host's return gives one notification" has_ended HOST_SILENT

address=127.$(<"$STATE/net").9.1
mkdir "$WORK/bmc"
printf '#!/bin/sh\necho power:1\n' >"$WORK/bmc/chassis"
chmod +x "$WORK/bmc/chassis"
start_bmc redfish "$WORK/bmc" "$address" 8443
bmc=$!
add_bmc() { skein bmc add --yes --local --directory "$SIM_FOLDER/devices" --user fencer --password-file - "hv2=redfish://$address:8443" <<<lab-secret; }
check "a BMC is added" eventually add_bmc
kill -STOP $bmc
check "a silent BMC gives one notification" eventually has_started BMC_UNREACHABLE
kill -CONT $bmc
check "and one at the end" has_ended BMC_UNREACHABLE

check "thermal relief is automatic" admin policy auto --yes thermal_relief
sim ctl cooling dc/room1 off >/dev/null
check "a failed room gives one notification" eventually has_started COOLING_FAILURE
check "the room is evacuated" eventually prints "no VM runs there" skein status
sim ctl cooling dc/room1 on >/dev/null
check "and one at the end" has_ended COOLING_FAILURE

check "a freeze is an alarm" admin freeze --yes --for 1h --keep-ha
check "which is acknowledged briefly" eventually admin alarm acknowledge frozen --for 5s
check "the history shows the expiry" eventually shows '[.records[] | select(.event == "alarm-return").code] == ["SKEIN_FROZEN"]' history
