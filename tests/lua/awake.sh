#!/usr/bin/env bash
# The evaluation of a power policy gives each running host the true reason why it stays awake.
# shellcheck disable=SC2016 # jq's variables
. "$(dirname "$0")/lib.sh"

# Three voters at 23:00. hv1 issues the certificates, hv3 has not been tested, and each host runs one VM.
explain() { # NAME FILTER [OPTION]...
    jq -n '{schema: "skein.snapshot/1", taken_at: "2026-11-24T23:00:00Z", seed: 1,
        hosts: [range(1; 4) | {name: "hv\(.)", state: "up", voter: true, cpu: {cores: 16, used_cores: 1, overcommit: 8},
            memory: {total_mib: 65536}, storage: [{name: "local", shared: false, free_mib: 900000, total_mib: 1000000}],
            power: {can_wake: (. == 2), standby_allowed: true, curve_watts: [range(120; 281; 16)]}}],
        vms: [range(1; 4) | {name: "vm\(.)", host: "hv\(.)", state: "running", vcpus: 4, cpu_used_cores: 1, memory_mib: 8192}]}
        | .hosts[0].power += {standby_allowed: false, stays_awake: "it issues the certificates"} | '"$2" \
        >"$tmp/$1.snapshot" || fail "fleet $1"
    make "$1" "$policies/night_consolidation.lua" "$tmp/$1.snapshot" --param reserve=standby "${@:3}"
}
of() { echo ".health.awake[] | select(.hosts | index(\"$1\")) | $2"; } # HOST FIELD

explain ready .
is ready "$(of hv1 .message)" "it issues the certificates"
is ready "$(of hv2 .code)" POSTPONED
is ready "$(of hv3 .message)" "it is a voter, and only voter hv2 may sleep"

# The cooldown of another host's VM is no reason.
explain woken '.vms[1].host = "hv1" | .vms[0].last_move = "2026-11-24T22:50:00Z" | .hosts[1].power.woken_at = "2026-11-24T22:30:00Z"'
is woken "$(of hv2 '"\(.code) \(.until)"')" "RECENTLY_WOKEN 2026-11-24T23:30:00Z"

# Of two timers, the later one counts.
explain held '.vms[1].hold_until = "2026-11-25T09:00:00Z" | .hosts[1].power.woken_at = "2026-11-24T22:30:00Z"'
is held "$(of hv2 '"\(.code) \(.command)"')" "VM_HELD skein vm release vm2"
explain cooling '.vms[1].last_move = "2026-11-24T22:50:00Z"'
is cooling "$(of hv2 '"\(.code) \(.until)"')" "VM_COOLDOWN 2026-11-25T00:50:00Z"

explain disk '.storage_local = "drain" | .vms[1] += {storage: ["local"], local_disk_mib: 1000}'
is disk "$(of hv2 '.code + " " + (.message | test("vm2.*local disk") | tostring)')" "PINNED_VM true"
explain worn '.storage_local = "power" | .limits.write_budget_gib = 1 | .vms[1] += {storage: ["local"], local_disk_mib: 100000}'
is worn "$(of hv2 '.code + " " + (.command | startswith("skein config set power.write_budget_gib") | tostring)')" "WRITE_BUDGET true"
explain rolling '.hosts[1].power.needed_for = "roll"'
is rolling "$(of hv2 .message)" "a rolling update needs it"

# Waiting would not help, so the lack of capacity goes before a cooldown.
explain full '.vms[].memory_mib = 50000 | .vms[1].last_move = "2026-11-24T22:50:00Z"'
is full "$(of hv2 .code)" CAPACITY
# hv2 is in standby, and no longer counts towards the reserve, which the other hosts cannot keep.
short='.vms[1].host = "hv1" | .vms[].memory_mib = 25000 | .hosts[1] += {state: "standby"} | .hosts[1].power.reserve_obstacle = "a BMC fails"'
explain protected "$short | .limits.restarts = true" --param from=01:00
is protected '[.body.steps[].actions[].type] | index("wake") != null' true
explain unprotected "$short | .limits.restarts = false" --param from=01:00
is unprotected '.body.steps | length' 0

explain late . --param to=23:30
is late "$(of hv2 .message)" "policy night_consolidation leaves it on: the window ends soon"
explain day . --param from=01:00
is day .health.awake null
exit "$failed"
