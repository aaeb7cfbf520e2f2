#!/usr/bin/env bash
# Hosts with local disks save power every night, within the write budget, and one choice decides which host sleeps.
# shellcheck disable=SC2016 # jq's variables
. "$(dirname "$0")/lib.sh"

# ---- a replay of Monday night to Friday evening
nights() { python3 -B "$src/tests/bench/nights.py" --skein "$skein" --days 4 "${@:2}" >"$tmp/$1.json" || fail "$1: survey"; }
nights kept --json local
is kept '[.nights[].standby_hosts] | @text' '[1,1,1,1]'
is kept '[.hosts[] | select(.standby_hours > 0)] | length' 1
is kept '.wake_ups >= 4 and .with.unmet_pct < 0.2' true
nights full --json full
is kept ".gib_written > 0 and .gib_written < 0.7 * $(get full .gib_written)" true
is kept '([.hosts[].gib_written] | add) - .gib_written | fabs < 0.01' true
# Full copies use a small budget up, which the replay has to remember from night to night.
nights poor --json full --budget 45
is poor '[.nights[].standby_hosts] | .[0] == 1 and add < 4' true

# ---- single plans
# fleet FILTER: three voters with two VMs each, whose local disks have 50 GiB, at 23:00 on a Tuesday
fleet() {
    jq -n '{schema: "skein.snapshot/1", taken_at: "2026-11-24T23:00:00Z", seed: 1, storage_local: "power",
        limits: {reserve: "standby"},
        hosts: [range(3) | {name: "h\(.)", state: "up", voter: true, cpu: {cores: 16, overcommit: 4}, memory: {total_mib: 65536},
            migration_mbps: 1000, storage: [{name: "own", shared: false, free_mib: 9000000}],
            power: {can_wake: true, standby_allowed: true, curve_watts: [range(120; 281; 16)]}}],
        vms: [range(6) | {name: "v\(.)", host: "h\(. / 2 | floor)", state: "running", vcpus: 8, cpu_used_cores: 0.5,
            memory_mib: 4096, storage: ["own"], local_disk_mib: 51200, by_difference: true}]}
        | def kept($host): .kept_copies = [{$host, unchanged_mib: 49152}]; '"$1"'
        | .vms as $vms | .hosts[] |= (.name as $h | .cpu.used_cores = ([$vms[] | select(.host == $h).cpu_used_cores] | add // 0))' \
        >"$tmp/fleet.snapshot" || fail "fleet $1"
}
pack() { fleet "$2" && make "$1" "$policies/night_consolidation.lua" "$tmp/fleet.snapshot" --param reserve=standby; } # NAME FILTER
sleepers='[.body.steps[].actions[] | select(.type == "standby").host] | join(" ")'
moves='[.body.steps[].actions[] | select(.type == "migrate") | "\(.vm)>\(.to)"] | sort | join(" ")'
refusal='first(.body.refused[] | select(.code == "WRITE_BUDGET")).message'

pack moved '.vms[].last_move = "2026-11-24T12:00:00Z" | .hosts[2].power.wakes_24h = 2'
is moved "$sleepers" h2
pack copies '.vms[0] |= kept("h2") | .vms[1] |= kept("h1")'
is copies "$sleepers" h0
is copies "$moves" 'v0>h2 v1>h1'
pack chosen '.vms[0, 1] |= kept("h2") | .hosts[1].tags.standby = "Prefer"'
is chosen "$sleepers" h1
# Two hosts suffice here, so only one of the hosts without a vote can sleep.
pack unvoting '.hosts[0].voter = false | .hosts[1].voter = false | .limits = {} | .vms[].memory_mib = 16384
    | .vms[2].host = "h0" | .hosts[0].tags.standby = "prefer" | .hosts[2].power.standby_allowed = false'
is unvoting "$sleepers" h0

# A budget of 10 GiB a day allows 70 GiB at once, which is one disk for each host.
pack split '.limits.write_budget_gib = 10'
is split "$sleepers" h2
is split '[.body.steps[].actions[] | select(.type == "migrate").to] | sort | join(" ")' 'h0 h1'
pack spent '.limits.write_budget_gib = 10 | .hosts[0, 1].power.written_mib = 30720'
is spent '.body.steps | length' 0
is spent "$refusal" 'emptying h2 would write 100 GiB of disk data, but the write budgets of the other hosts leave 80 GiB'
pack changes '.limits.write_budget_gib = 10 | .hosts[0, 1].power.written_mib = 30720 | .vms[4, 5] |= kept("h0")'
is changes "$moves" 'v4>h0 v5>h0'
pack overdrawn '.limits.write_budget_gib = 10 | .hosts[2].power.written_mib = 80000'
is overdrawn "$refusal | startswith(\"h2 has used up its write budget\")" true

# In the morning, h0 is overloaded. The VM that is cheapest to move goes to h2, even beyond the budget.
morning='.taken_at = "2026-11-25T09:00:00Z" | .limits.write_budget_gib = 0 | .hosts[2].state = "standby"
    | .vms[4, 5].host = "h0" | .vms[0, 1, 4, 5].cpu_used_cores = 3.8 | .vms[2, 3].cpu_used_cores = 5.5'
pack relief "$morning"' | .vms[4] |= kept("h2")'
is relief "$moves" 'v4>h2'
pack office "$morning"' | .vms[4] |= kept("h2") | .vms[1].tags = {power_policy: "office_hours", hours: "08-18"}'
is office "$moves" 'v1>h2'

# A VM that could not leave the spare host again goes there last.
drain() { fleet "$2" && make "$1" "$policies/maintenance_drain.lua" "$tmp/fleet.snapshot"; } # NAME FILTER
fourth='.storage_local = "drain" | .hosts += [.hosts[0] | .name = "h3" | .voter = false | .state = "draining"] | .vms[4, 5].host = "h3"
    | .hosts[0, 1].power.can_wake = false'
drain avoided "$fourth"
is avoided "$moves"' | contains("h2")' false
drain unneeded "$fourth"' | .hosts[2].power.can_wake = false'
is unneeded "$moves"' | contains("h2")' true

# A policy's c:standby chooses the voter that sleeps.
echo 'local P = policy { name = "own", api = 2 } function P.plan(c) c:standby("h1") end return P' >"$tmp/own.lua"
fleet '.vms[2, 3].host = "h0" | .vms[4, 5].host = "h0" | .vms[].vcpus = 2'
make wish "$tmp/own.lua" "$tmp/fleet.snapshot"
is wish "$sleepers" h1
fleet '.hosts[1].power.can_wake = false'
says "h1 cannot enter standby, because it has not passed a wake test" plan make --policy "$tmp/own.lua" --snapshot "$tmp/fleet.snapshot"

# All hosts run. Moving web alone would use up the room for db, and leave hv3 saturated for good.
jq -n '{schema: "skein.snapshot/1", taken_at: "2026-11-24T23:00:00Z", seed: 1,
    hosts: [[1, 8], [2, 8], [3, 16]] | map({name: "hv\(.[0])", state: "up", voter: true,
        cpu: {cores: 16, used_cores: .[1], overcommit: 4}, memory: {total_mib: 65536}}),
    vms: [["files", 1, 4], ["mail", 1, 4], ["dev1", 2, 4], ["dev2", 2, 4], ["erp", 3, 7.9], ["db", 3, 7.9], ["web", 3, 2]] |
        map({name: .[0], host: "hv\(.[1])", state: "running", vcpus: 8, cpu_used_cores: .[2], memory_mib: 4096}),
    rules: [{name: "serial", type: "keep", vms: ["erp"]}]}' >"$tmp/peak.snapshot"
make peak "$policies/night_consolidation.lua" "$tmp/peak.snapshot"
is peak '[.body.steps[].actions[] | select(.from == "hv3").vm] | join(" ")' db

# web fits on hv1 only just above the usual limit of a relief.
jq '.hosts[0].cpu.used_cores = 8.4 | .hosts[1].cpu.used_cores = 9 | del(.vms[] | select(.name == "db")) |
    (.vms[] | select(.name == "web")).cpu_used_cores = 4.1' "$tmp/peak.snapshot" >"$tmp/tight.snapshot"
make tight "$policies/night_consolidation.lua" "$tmp/tight.snapshot"
is tight '[.body.steps[].actions[] | .vm + " " + .to] | join(", ")' "web hv1"

exit $failed
