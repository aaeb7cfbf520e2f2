#!/usr/bin/env bash
# Three hosts with local disks save power night after night, despite a daily peak, a late developer, a failed fan, a rolling update and a new VM.
# NIGHTS sets the number of nights (default: 30). With EVENT=late, fan, update or new_vm, the first whole day has that event.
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
SKIP=10000
NO_HOST_IS_OVERLOADED='all(.hosts[]; .used_cores < 0.85 * .cores)'
EVENTS=(none late fan update new_vm none none none none none) # of each ten days
first_day=0
while [ "${EVENTS[first_day + 1]}" != "${EVENT:-late}" ]; do first_day=$((first_day + 1)); done

# The simulator defines no VM with a disk, so each host has a definition, of which the chosen one starts.
new_uuid() { echo "00000000-0000-4000-8000-00000000010${1#hv}"; }
MORE_VMS=$(for host in hv1 hv2 hv3; do
    jq -n --arg host $host --arg uuid "$(new_uuid $host)" '{name: "wiki-\($host)", $host, $uuid, state: "stopped", persistent: true,
        vcpus: 2, cpu_used_cores: 0.1, memory_mib: 2048, storage: ["local"], local_disk_mib: 8192}'
done | jq -s .)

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

# Idle hours are skipped. After each change, the clock runs slowly until the cluster has reacted, however long that takes.
skip_to() { run_until "$(date -ud "2026-11-23 +$day days" +%F)T$1:00Z" "${2:-$SKIP}"; } # HH:MM [SPEED]
world_is() { world | jq -e "$1"; }
developers_run() { world_is "[.guests[] | select(.name | startswith(\"dev\")).running] | add == $1"; }
no_plan_is_open() { shows 'all(.plans[]; .state | test("PENDING_APPROVAL|APPROVED|ONGOING") | not)' plan list; }
is_calm() { "$@" && no_plan_is_open; }

# The peak takes 33.4 cores, and two hosts have 32.
set_load() { # CORES OF erp, OF db, OF EACH OTHER VM
    local vm
    sim ctl load erp "$1"
    sim ctl load db "$2"
    for vm in files web mail dev1 dev2; do sim ctl load "$vm" "$3"; done
}

fail_fan() {
    sim ctl fan hv1 0.2
    skip_to 12:30
    wait_until 60 is_calm world_is '[.guests[] | select(.host == "hv1" and .running == 1)] | length < 2'
    sim ctl fan hv1 1
}

update_hosts() {
    admin roll start --yes --program reboot --settle 1 hv1 hv2
    wait_until 200 shows '.roll.state == "done"' roll show
    world_is '.hosts[1].running == 0'
}

create_vm() {
    local host
    host=$(skein vm place --dry-run --vcpus 2 --memory-mib 2048 --pool local -o json | jq -re .host)
    echo "the new VM goes to $host"
    [ "$host" != hv2 ]
    world_is "any(.guests[]; .name == \"wiki-$host\" and .running == 1)" || sim ctl vm "$host" start "$(new_uuid "$host")"
}

spend_day() {
    skip_to 08:00
    wait_until 60 is_calm developers_run 2
    skip_to 11:00
    set_load 7.9 5 4.1
    wait_until 60 is_calm world_is "$NO_HOST_IS_OVERLOADED"
    [ "$event" != fan ] || fail_fan
    skip_to 14:00
    set_load 0.5 0.5 0.5
    wait_until 60 shows 'all(.hosts[]; .cpu.used_cores < 4)' host list
    [ "$event" != update ] || update_hosts
    [ "$event" != new_vm ] || create_vm
    skip_to 18:00
    wait_until 60 is_calm developers_run 0
    if [ "$event" = late ]; then
        skip_to 20:30
        # The voters convert the two hours to real time once, so they would outlast days at the slow speed.
        sim ctl speed 600
        admin vm start --yes --wait --for 2h dev1
        sim ctl speed 20
    fi
}

# Succeeds if hv2 is in standby, or if the leader names a reason that does not end within seconds.
night_has_settled() {
    skein power status -o json | jq -e '.hosts[1] | ., .state == "standby" or
        (.awake.code // "NO_DATA" | test("OUTSIDE_SCHEDULE|NOT_EVALUATED|NO_DATA|POSTPONED|APPROV") | not)' >"$WORK/reason" && no_plan_is_open
}

spend_night() {
    local minutes
    for ((minutes = 0; minutes < 6 * 60; minutes += 15)); do
        run_until "$(date -ud "2026-11-23 22:00 UTC +$day days +$minutes minutes" +%FT%TZ)" "$SKIP"
        wait_until 60 night_has_settled
        ! hv2_is standby || break
        jq -c 'objects.awake | {code, message}' "$WORK/reason" | tee -a "$WORK/reasons"
    done
    day=$((day + 1))
    skip_to 05:40 5000
    skein summary -o json | jq -c '.saving | {hours: .host_hours, kwh, estimate_kwh, missed}' | tee -a "$WORK/nights"
}

# The reported cause must be one that skein power status has given in that night.
cause_is_true() {
    tail -n 1 "$WORK/nights" | jq -e --slurpfile reasons "$WORK/reasons" '., .hours > 1.8 or (.missed // "" | . as $cause |
        any($reasons[].message; inside($cause)))'
}

# cause_is_true judges the finding of a missed night.
is_healthy() { shows '[.health[] | select(.severity != "info" and .code != "SKEIN_NOTHING_SAVED")] | ., . == []' status; }

for ((night = 1; night <= NIGHTS; night++)); do
    day=$((night - 1))
    event=${EVENTS[(first_day + day) % 10]}
    : >"$WORK/reasons"
    ((night == 1)) || check "day $night passes (event: $event)" spend_day
    check "night $night passes" spend_night
    check "it saves power, or names the true cause" cause_is_true
    check "the cluster is healthy" is_healthy
    note "after $SECONDS s: $(tail -n 1 "$WORK/nights") $(uniq "$WORK/reasons" | xargs)"
done

nights() { jq -se "$1" "$WORK/nights"; }
check "the spare host sleeps in nine of ten nights" nights 'map(select(.hours > 2)) | length >= 0.9 * '"$NIGHTS"
check "the saving is within 15 % of the estimate" nights '(map(.kwh) | add) / (map(.estimate_kwh) | add) | ., . > 0.85 and . < 1.15'
