# shellcheck shell=bash disable=SC2154 # sim sources this file, and defines the variables
# cooling-failure.sh - a room loses its cooling, and Skein evacuates it without an approver.

ROOM=dc1/room3

in_room() { world | jq --arg room "$ROOM/" "[.hosts[] | select(.failure_domain | startswith(\$room))] | $1"; }
incident() { on status -o json | jq -r '.health[] | select(.code == "SKEIN_COOLING_FAILURE") | .message'; }
tell_room() {
    local message
    message=$(incident)
    tell "$(clock_there)  ${message:-The inlet air of $ROOM is at $(in_room 'map(.inlet_celsius) | max | round') °C.}"
}

part "Could each room be evacuated?"
on cooling | indent

part "An admin approves emergencies in advance"
# shellcheck disable=SC2046
on policy auto --emergencies thermal_relief --yes $(as admin) | indent

part "$ROOM loses its cooling (the simulation runs at 10 times real time)"
sim ctl speed 10
sim ctl cooling "$ROOM" off
evacuated=$(in_room 'map(.running) | add') limit=$((SECONDS + 300))
while (($(in_room 'map(.running) | add') > 0)); do
    ((SECONDS < limit)) || die "$ROOM was not evacuated within 300 s"
    tell_room
    sleep 5
done
sim ctl cooling "$ROOM" on
on plan list | indent

part "The cooling is repaired (the simulation runs at 120 times real time)"
sim ctl speed 120
limit=$((SECONDS + 120))
while [ -n "$(incident)" ]; do
    ((SECONDS < limit)) || die "the incident did not end within 120 s"
    tell_room
    sleep 3
done
sim ctl speed 10
world | jq -e 'all(.guests[]; .running == 1 and .starts == 1)' >/dev/null || die "a VM was lost"
tell "The incident has ended. All $evacuated VMs left $ROOM in time, and none has restarted."

bold "Done in ${SECONDS} s. To remove everything, run: deploy/quickstart --sim --down"
