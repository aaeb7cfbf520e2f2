#!/usr/bin/env bash
# Three hosts with local disks save power night after night, despite a daily peak, a late developer, a failed fan and a rolling update.
# NIGHTS sets the number of nights (default: 30).
#
# needs: simulated
# duration: 5400
# timeout: 10800
# runs: nightly
# shellcheck disable=SC2016 # the hook and jq have their own variables
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"
. "$E2E/lib/spare_host.sh"

NIGHTS=${NIGHTS:-30}
FAST=1500 SLOW=100

mkdir -p "$SIM_FOLDER/hooks/roll"
printf '#!/bin/sh\nfor to in off on; do "%s/deploy/sim" power "$SKEIN_HOST" $to; done\n' "$REPO" >"$SIM_FOLDER/hooks/roll/reboot"
echo "gates = { hooks = \"$SIM_FOLDER/hooks\"; };" >"$SIM_FOLDER/agents"
chmod -R 755 "$SIM_FOLDER"/{agents,hooks}

check "a cluster comes up" start_three_hosts 2026-11-23T18:10:00Z --agent-config "$SIM_FOLDER/agents"
check "the development VMs stop" wait_until 60 guests_known 5
approve_plans >/dev/null 2>&1 &
at_exit kill $!
check "hot hosts are relieved" admin policy auto thermal_relief
check "power saving is switched on" admin power enable --yes --copy-disks --zone UTC

at() { run_until "$(date -ud "2026-11-23 +$day days" +%F)T$1:00Z" "$2"; } # HH:MM SPEED
set_load() {
    local vm
    for vm in db files web dev1 dev2 erp mail; do sim ctl load "$vm" "$1"; done
}

# Each event happens once in ten days.
event_of_the_afternoon() {
    case $((day % 10)) in
    2)
        sim ctl fan hv1 0.3
        at 15:00 "$SLOW"
        sim ctl fan hv1 1
        ;;
    3)
        admin roll start --yes --program reboot --settle 1 hv1 hv2
        wait_until 300 shows '.state == "done"' roll show
        ;;
    esac
}

spend_day() {
    at 07:40 "$FAST"
    at 08:10 "$SLOW"
    at 11:00 "$FAST"
    set_load 5.3 # 77 % of all hosts' cores
    at 11:30 "$SLOW"
    at 14:00 "$FAST"
    set_load 0.5
    event_of_the_afternoon
    at 17:55 "$FAST"
    at 18:15 "$SLOW"
    if ((day % 10 == 1)); then
        at 20:30 "$FAST"
        admin vm start --yes --wait --for 2h dev1
    fi
}

spend_night() {
    at 21:55 "$FAST"
    at 22:45 "$SLOW"
    day=$((day + 1))
    at 05:40 "$((FAST / 2))"
    skein summary -o json | jq -c '.saving | {hours: .host_hours, kwh, estimate_kwh, missed}' | tee -a "$WORK/nights"
}

for ((night = 1; night <= NIGHTS; night++)); do
    day=$((night - 1))
    ((night == 1)) || check "day $night passes" spend_day
    check "night $night passes" spend_night
    note "$(tail -n 1 "$WORK/nights")"
done

nights() { jq -se "$1" "$WORK/nights"; }
check "the spare host sleeps in nine of ten nights" nights 'map(select(.hours > 2)) | length >= 0.9 * '"$NIGHTS"
check "each missed night has a cause" nights 'all(.hours > 1.8 or .missed != null)'
check "the saving is within 15 % of the estimate" nights '(map(.kwh) | add) / (map(.estimate_kwh) | add) | ., . > 0.85 and . < 1.15'
