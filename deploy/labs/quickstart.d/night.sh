# shellcheck shell=bash disable=SC2154 # sim sources this file, and defines the variables
# night.sh - one command switches power saving on, hosts enter standby at night, and the morning's load wakes them.

count_asleep() { world | jq '[.hosts[] | select(.power == "standby")] | length'; }
is_at_rest() { on plan list -o json | jq -e 'all(.plans[]; .state | test("APPROVED|ONGOING") | not)'; }
is_packed() { (($(count_asleep) > 0)) && is_at_rest; }
is_relieved() { (($(count_asleep) < slept)) && is_at_rest && world | jq -e 'all(.hosts[]; .used_cores < 0.95 * .cores)'; }
allows_self_approval() { on status -o json | jq -e .one_person; }

tell_fleet() {
    tell "$(world | jq -r '.at[11:16] as $time | .hosts
        | "\($time)  \(map(select(.power == "standby")) | length) of \(length) hosts in standby, \(map(.watts) | add | round) W, "
        + "the busiest host at \(map(100 * .used_cores / .cores) | max | round) % CPU"')"
}

watch_until() { # CONDITION FAILURE
    local limit=$((SECONDS + 300))
    until "$1" >/dev/null; do
        ((SECONDS < limit)) || die "$2 within 300 s"
        tell_fleet
        sleep 4
    done
    tell_fleet
}

skip_to() { # TIME
    local left
    while left=$(($(date -u -d "$1" +%s) - $(seconds_there))) && ((left > 0)); do
        sim ctl speed $((left > 2000 ? 1000 : 200))
        sleep 0.5
    done
    sim ctl speed 60
}

set_load() { # PERCENT: of each VM's vCPUs
    local vm cores
    on vm list -o json | jq -r --argjson percent "$1" '.vms[] | "\(.name) \(.vcpus * $percent / 100)"' |
        while read -r vm cores; do sim ctl load "$vm" "$cores"; done
}

eye=$(on status -o json | jq -r .planner.host) # a voter never enters standby

part "An admin runs: skein power enable"
"$SKEIN_BUILD/bin/skein" roster set --directory "$root/$SKEIN_SIM/pki" --one-person yes >/dev/null
on cert publish --directory "$root/$SKEIN_SIM/pki" >/dev/null
wait_for 30 "As after skein setup, the admin needs no second approver." allows_self_approval || die "the new roster is not in use"
sim ctl speed 60
# shellcheck disable=SC2046
on power enable --yes --zone UTC $(as admin) 2>&1 | indent || die "power saving was not switched on"

part "Night falls (the simulation skips ahead, then runs at 60 times real time)"
skip_to 2026-11-22T21:55:00Z
watch_until is_packed "no host entered standby"

part "The load returns in the morning"
skip_to 2026-11-23T06:00:00Z
slept=$(count_asleep)
tell_fleet
set_load 55
watch_until is_relieved "the load was not spread over more hosts"
sim ctl speed 10
world | jq -e 'all(.guests[]; .running == 1 and .starts == 1)' >/dev/null || die "a VM was lost"
tell "$slept hosts spent the night in standby, and $((slept - $(count_asleep))) woke for the load. No VM has restarted."

bold "Done in ${SECONDS} s. To remove everything, run: deploy/quickstart --sim --down"
