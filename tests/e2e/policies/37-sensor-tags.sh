#!/usr/bin/env bash
# Signed host tags overrule a sensor, a failed part, an inlet limit and a failure domain, and findings name these tags.
#
# needs: simulated
# duration: 30
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"

jq -n '{schema: "skein.snapshot/1", vms: [], hosts: [range(1; 4) | {name: "hv\(.)", state: "up", failure_domain: "dc/a/r\(.)",
    cpu: {cores: 16}, memory: {total_mib: 32768},
    temperature: {inlet_celsius: 24, inlet_max_celsius: 38, inlet_critical_celsius: 43}}]}' >"$SIM_FOLDER/fleet"
chmod a+r "$SIM_FOLDER/fleet"

# shellcheck disable=SC2046
by() { skein "${@:2}" $(as "$1"); }
host_has() { skein host list -o json | jq -e --arg name "$1" ".hosts[] | select(.name == \$name) | $2"; }
remedy_of() { skein status -o json | jq -r --arg code "SKEIN_$1" '.health[] | select(.code == $code).remedy'; }

check "a cluster starts" sim_of_own --snapshot "$SIM_FOLDER/fleet" --voters 1
check "the critical threshold is reported" wait_until 60 host_has hv3 '.temperature.inlet_critical_celsius == 43'
sim ctl heat hv1 40 --inlet
sim ctl heat hv2 65 --inlet
sim ctl fan hv3 0.5
check "hot air names its tag" wait_until 30 prints "skein host tag hv1 inlet_limit_celsius=" remedy_of HOT_INLET
check "so does a suspect sensor" wait_until 30 prints "skein host tag hv2 sensors.inlet=none" remedy_of SENSOR_SUSPECT
check "and a failed part" wait_until 30 prints "skein host tag hv3 'sensors.ignore=Fan 1'" remedy_of PART_FAILED

check "a limit is set" wait_until 20 by operator host tag hv1 inlet_limit_celsius=55
check "a sensor is switched off" by operator host tag hv2 sensors.inlet=none
check "a part is accepted" by operator host tag hv3 'sensors.ignore=PSU 2, Fan 1'
for code in HOT_INLET SENSOR_SUSPECT PART_FAILED; do check "$code ends" wait_until 30 omits skein remedy_of "$code"; done
check "the reading is gone" wait_until 30 host_has hv2 '.temperature.inlet_celsius == null'

refused() { ! by "${@:2}" 2>"$WORK/refusal" && grep -F "$1" "$WORK/refusal"; }
check "an invalid limit is refused" refused "from 27 to 70" operator host tag hv1 inlet_limit_celsius=104F
check "a failure domain needs an admin" refused "only an admin" operator host tag hv3 failure_domain=dc/b/r1
check "who sets it" by admin host tag hv3 'failure_domain=dc / b/r1/'
check "which replaces that of agent.conf" wait_until 30 host_has hv3 '.failure_domain == "dc/b/r1"'
for tag in inlet_limit_celsius sensors.inlet sensors.ignore failure_domain; do check "$tag is exported" prints "$tag" skein config export; done
check "the tags are removed" by admin host tag hv3 --remove failure_domain --remove sensors.ignore
check "and their effects end" wait_until 30 host_has hv3 '.failure_domain == "dc/a/r3" and .temperature.failed_parts == "Fan 1"'
