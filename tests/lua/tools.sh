#!/usr/bin/env bash
# The tools see what the cluster sees, and ignore nothing silently.
# shellcheck source=tests/lua/lib.sh disable=SC2016 # jq expands $i
. "$(dirname "$0")/lib.sh"
cd "$tmp" || exit 1

# write HOOKS [DECLARATION]: the policy p
write() { printf 'local P = policy { name = "p", api = 2, %s }\n%s\n' "${2:-}" "$1" >p.lua; }
# fleet FILTER: at noon, vmN runs on hN, and h4 is empty
fleet() {
    jq -n '{schema: "skein.snapshot/1", taken_at: "2026-11-24T12:00:00Z", seed: 1,
        hosts: [range(1; 5) | {name: "h\(.)", state: "up", observed_at: "2026-11-24T11:59:58Z", cpu: {cores: 16, used_cores: 1},
            memory: {total_mib: 16384}, migration_mbps: 10000, storage: [{name: "local", shared: false, free_mib: 900000, total_mib: 1000000}],
            power: {can_wake: true, standby_allowed: true, curve_watts: [range(100; 201; 10)]}}],
        vms: [range(1; 4) | {name: "vm\(.)", host: "h\(.)", state: "running", vcpus: 2, cpu_used_cores: 1, memory_mib: 4096, dirty_mib_s: 1,
            tags: {power_policy: "p"}}]} | '"$1" >fleet.json
}
# record SAMPLES FILTER: a trace with a sample every ten minutes; the filter can use $i
record() {
    rm -rf trace && mkdir trace
    jq -c "range($1) as \$i | .taken_at |= (fromdate + 600 * \$i | todate) | $2" fleet.json | split -l 1 -d --additional-suffix=.json - trace/
}
backtest() { "$skein" policy backtest p.lua --trace trace --moves -o json "$@" >run.json || fail "backtest"; }
omits() { [[ $("$skein" "${@:2}" 2>&1) != *"$1"* ]] || fail "did not expect '$1' from ${*:2}"; }
on=(--snapshot fleet.json)
local_disk='{storage: ["local"], local_disk_mib: 20480}'

# ---- a name means the cluster's version
fleet '.decision_state.active = [{name: "night_consolidation", params: {from: "11:00", to: "16:00"}}]'
omits "outside its window" policy eval "${on[@]}" night_consolidation
omits "outside its window" policy explain "${on[@]}" night_consolidation vm1
omits "outside its window" plan make "${on[@]}" --policy night_consolidation
says "outside its window" policy eval "${on[@]}" --param from=15:00 night_consolidation
says "the cluster runs night_consolidation with parameters" policy eval "${on[@]}" "$policies/night_consolidation.lua"
fleet '.decision_state.inactive = [{name: "mine", source: "policy { name = \"mine\", api = 2 }.plan = function() print(42) end"}]'
says "printed  42" policy eval "${on[@]}" mine
says "mine: ok" policy check "${on[@]}" --duration 8h mine
fleet '.decision_state.active = [{name: "mine"}]'
says "lacks the source of policy mine" policy eval "${on[@]}" mine

# ---- another time
fleet '.history = {until: "2026-11-24T12:00:00Z", hosts: {h1: {"cpu.util": [5]}}}'
omits "abstains" policy eval "${on[@]}" --at 2026-11-24T23:00:00Z night_consolidation
says "2.0" policy eval "${on[@]}" --at 2026-11-24T23:00:00Z -e 'c.hosts[1].age + c.hosts[1]:history("cpu.util"):age()'
fleet '.hosts[].observed_at = "2026-11-24T11:00:00Z"'
says "abstains" policy eval "${on[@]}" --at 2026-11-24T23:00:00Z night_consolidation

# ---- a policy that a simulation has loaded once begins each evaluation in the same state
write 'local calls, large, drawn = 0, {}, math.random(1 << 30)
for i = 1, 500 do large[i] = i end
function P.plan(c)
    calls, large[1] = calls + 1, large[1] + 1
    for i = 1, 5000 do large[#large + 1] = tostring(i) end
    c:note("seen", ("%d %d %d %d"):format(calls, large[1], #large, drawn ~ math.random(1 << 30)))
    large = nil
end'
fleet .
record 6 .
backtest --notes
is run '[.notes[].value | .[:8]] | join(",")' "1 2 5500"

# ---- a backtest follows tags and rules, and no evaluation sees the one before
fleet .
write 'function P.allow(c, vm, host) return not (host.tags.retired or vm.tags.avoid == host.name) end'
record 12 'if $i >= 3 and $i < 6 then .hosts[0].tags.retired = "yes" elif $i >= 8 then .vms[1].tags.avoid = "h2" else . end'
backtest
is run '[.moves[] | .vm + " " + .at[11:15]] | join(", ")' "vm1 12:3, vm2 13:2"
record 6 'if $i >= 2 then .hosts[0].tags.retired = "yes" | .rules = [{name: "k", type: "keep", enforcement: "must", vms: ["vm1"]}] else . end'
backtest
is run .migrations 0
write 'local runs = 0 function P.plan(c) runs = runs + 1 assert(runs == 1 and not c.hosts[1].tags.x) end'
backtest
is run .policy_errors 0

# ---- wishes that stay unmet, at any time of the day
write 'function P.allow(c, vm, host) return not (host.name == "h1" and c:during("22-07")), "too loud" end
    function P.plan(c) if c:during("01-02") then c:standby("h4") end end'
fleet '.vms[0].devices = [{type: "usb", migratable: false}] | .hosts[3].power.can_wake = false'
"$skein" policy check "${on[@]}" -o json p.lua >check.json
is check '[.[0].settling.unmet[] | "\(.from[11:16]) \(.minutes)"] | join(", ")' "22:00 540, 01:00 60"
is check '.[0].settling.warnings[0] | split(":")[:2] | join(":")' "policy p is blocked: too loud; vm1 stays on h1"
fleet .
omits "is blocked" policy check "${on[@]}" --at 2026-11-24T20:00:00Z --duration 8h p.lua

# ---- an option that a setting overrules
write 'function P.allow(c, vm, host) return host.name ~= "h1" end' 'copy_storage = true, moves_per_hour = 50'
fleet ".vms[0] += $local_disk"' | .storage_local = "stay" | .limits.moves_per_hour = 5'
says "copy_storage has no effect on 1 VM, because storage.local is stay" policy eval "${on[@]}" p.lua
says "moves_per_hour = 50 has no effect" policy eval "${on[@]}" p.lua
says "(skein vm tag vm1 storage.local=always)" plan make "${on[@]}" --policy p.lua
fleet ".vms[0] += $local_disk"' | .storage_local = "stay" | .vms[0].tags["storage.local"] = "always"'
says "move     vm1: h1 ->" policy eval "${on[@]}" p.lua
for setting in drain power; do
    fleet ".vms[0] += $local_disk | .storage_local = \"$setting\""
    make plan p.lua fleet.json
    is plan '"\(.body.policy_copies) \(.body.steps[0].actions[0].vm)"' "true vm1"
done
fleet ".vms[0] += $local_disk"' | .storage_local = "power" | .vms[0].tags["storage.local"] = "drain"'
says "change the VM's tag" plan make "${on[@]}" --policy p.lua
write 'function P.allow(c, vm, host) return host.name ~= "h1" end'
fleet ".vms[0] += $local_disk"' | .storage_local = "power"'
says "declare copy_storage = true in the policy" plan make "${on[@]}" --policy p.lua

# ---- time zones
says "parameter 'zone': zone 'Europe/Berln' is not known" policy check "${on[@]}" --param zone=Europe/Berln office_hours
write 'function P.plan(c) if c.hosts[9] then print(c:date(c.params.at)) end end' 'params = { at = { type = "string", default = "" } }'
says "the time zone 'CEST' is not known" policy check "${on[@]}" --param at=CEST p.lua
write 'function P.plan(c) if c.hosts[9] then print(c:during("08-18", "Asia/Tokio")) end end'
says "p.lua:2: the time zone 'Asia/Tokio' is not known" policy check p.lua

# ---- tests
write 'function P.plan(c) print("past", c:vm("vm1"):history("cpu.used"):avg("2m")) end'
tries() { printf 'test("t", function() given("three-hosts"):with{ %s }:run() end)' "$2" >p_test.lua && says "$1" policy test p.lua; }
tries "printed: past 0.25" 'history = { vms = { vm1 = { ["cpu.used"] = { 0.2, 0.3 } } } }'
tries "names vm9, which the cluster does not have" 'history = { vms = { vm9 = { ["cpu.used"] = { 1 } } } }'
tries "has no temp.cpus; did you mean temp.cpu?" 'history = { hosts = { h1 = { ["temp.cpus"] = { 1 } } } }'
tries "decision_state has no move" 'decision_state = { move = {} }'

# ---- idle VMs, failed hosts and final stops
fleet '.vms[0] += {cpu_used_cores: 0.01, idle_since: "2026-11-24T09:00:00Z"} | .hosts[1].last_failure = "2026-11-24T11:00:00Z"'
says "10800 0 3600" policy eval "${on[@]}" -e 'c.vms[1].idle_for .. " " .. c.vms[2].idle_for .. " " .. c.now - c.hosts[2].last_failure'
write 'function P.plan(c)
    c:retire(c.vms:where(function(vm) return vm.idle_for >= 3600 end))
    c:start(c.stopped_vms)
end'
make plan p.lua fleet.json
is plan '[.body.steps[].actions[] | "\(.type) \(.vm) \(.final)"] | join(",")' "shutdown vm1 true"
fleet .
record 18 'if $i >= 3 then .vms[1].cpu_used_cores = 0.01 else . end'
backtest
is run '[.power_changes[] | "\(.type) \(.vm) \(.at[11:16])"] | join(",")' "shutdown vm2 13:30"
fleet '.hosts |= .[:1] | .vms[] += {host: "h1"} | .vms[1:] |= map(. + '"$local_disk"' + {state: "stopped", stopped_by: "p"})'
says "keeps 8192 MiB for vm2, vm3, which policy p stopped" vm place "${on[@]}" --vcpus 1 --memory-mib 8192
write 'function P.plan(c) c:retire(c:vm("vm2")) end'
"$skein" policy eval "${on[@]}" -o json p.lua >eval.json
is eval '.health.releases[].retire' vm2

fleet '.vms[0].cpu_used_cores = 0.01 | .vms[1] += {state: "stopped", stopped_at: "2026-11-24T11:00:00Z"}'
says "nil 3600" policy eval "${on[@]}" -e 'tostring(c.vms[1].idle_for) .. " " .. c.now - c.stopped_vms[1].stopped_at'

# ---- a condition that has lasted, the time of a stop, and notes
write 'function P.plan(c)
    for _, vm in ipairs(c.vms) do
        if c:sustained(vm, vm.cpu.used < 0.5, "1h") then c:stop(vm) end
        if c:sustained(vm, vm.cpu.used >= 0.5, "1h") then c:note(vm.name, "busy") end
    end
    c:start(c.stopped_vms:where(function(vm) return c.now - vm.stopped_at >= 1800 end))
end'
fleet .
record 18 'if $i != 3 then .vms[1].cpu_used_cores = 0.3 else . end'
backtest --notes
is run '[.power_changes[] | "\(.type) \(.vm) \(.at[11:15])"] | join(",")' "shutdown vm2 13:4,start vm2 14:1"
is run '[.notes[] | "\(.key) \(.value) \(.at[11:16])"] | join(",")' "vm1 busy 13:00,vm3 busy 13:00"
says "13:00:00Z  vm1 = busy  (p)" policy backtest p.lua --trace trace --notes
write 'function P.plan(c) print(c:sustained("it", c.external.hot and c.external.hot > 0, "1h")) end'
timer() { fleet ".decision_state.memory[\"*\"][\"(sustained)\"][\"it 2 3600\"] = (.taken_at | fromdate | [. - 9000, . - $1]) | .external = $2"; }
timer 600 '{hot: 1}'
says true policy eval "${on[@]}" p.lua
timer 7200 '{hot: 1}' # nothing is known about the last two hours
says false policy eval "${on[@]}" p.lua
timer 600 '{}'
"$skein" policy eval "${on[@]}" -o json p.lua >eval.json
is eval '.health.memory["(sustained)"][] | .[1] - .[0]' 8400

# ---- the disks of a VM that is about to stop are not copied
write 'function P.allow(c, vm, host) return host.name ~= "h1" end' 'copy_storage = true'
fleet ".vms[0] += $local_disk"' | .decision_state.stopping = {vm1: "office_hours"}'
says "policy office_hours is about to stop vm1" plan make "${on[@]}" --policy p.lua

# ---- a new VM has no host, which no shipped policy may trip over
for name in balance consolidation night_consolidation spread_ha thermal_relief; do
    params='{}'
    [ $name != thermal_relief ] || params='{"limit": 55}'
    fleet '.taken_at = "2026-11-24T23:00:00Z" | del(.hosts[].observed_at) | .hosts[0].cpu.used_cores = 16 | .vms[].tags.ha = "a"
        | .hosts[] += {temperature: {cpu_celsius: 60, cpu_max_celsius: 90}} | .policies = [{name: "'$name'", params: '"$params"'}]'
    mkdir -p fixtures && cp fleet.json fixtures/busy.json
    write 'function P.prefer() return 0 end'
    echo 'test("t", function() given("busy"):beside("'$name'"):place{ tags = { ha = "a" } } expect.placed() end)' >p_test.lua
    says "0 failed" policy test p.lua
done

# ---- a saved snapshot is a fixture, although its history has gaps
fleet '.history = {every_s: 60, until: .taken_at, hosts: {h1: {"cpu.util": [null, 10, null, 30, null]}}}'
cp fleet.json fixtures/saved.json
write 'function P.plan(c) assert(c.hosts[1]:history("cpu.util"):max("4m") == 30) end'
echo 'test("t", function() given("saved"):run() expect.no_moves() end)' >p_test.lua
says "0 failed" policy test p.lua

# ---- CPU pressure on a host with idle cores lasts until a VM leaves
fleet '.hosts[0].pressure.cpu = 40'
write 'function P.plan(c) if c.hosts[1].cpu.psi > 20 then c:move(c.hosts[1].vms[1], c.hosts) end end'
"$skein" policy check "${on[@]}" --duration 8h -o json p.lua >check.json
is check '.[0].settling.moves | length' 1
exit "$failed"
