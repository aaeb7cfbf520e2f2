#!/usr/bin/env bash
# Wishes about power last, an overruled wish is explained, and the check says what it did not try.
# shellcheck disable=SC2016 # jq's variables
. "$(dirname "$0")/lib.sh"

own() { printf 'local P = policy { name = "own", api = 2 }\n%s\nreturn P\n' "$1" >"$tmp/own.lua"; }

# fleet COUNTS FILTER: hosts of 16 cores and 64 GiB with so many VMs of 8 GiB, at 23:00 on a Tuesday, under own.lua
fleet() {
    jq -n --argjson counts "[$1]" --rawfile source "$tmp/own.lua" '{
        schema: "skein.snapshot/1", taken_at: "2026-11-24T23:00:00Z", seed: 1, guards: [{name: "own", $source}],
        hosts: [$counts | keys[] | {name: "h\(.)", state: "up", cpu: {cores: 16, overcommit: 8}, memory: {total_mib: 65536},
            failure_domain: "r\(. / 2 | floor)", temperature: {cpu_celsius: 45, inlet_celsius: 22},
            power: {can_wake: true, standby_allowed: true, curve_watts: [range(120; 281; 16)]}}],
        vms: [[$counts | keys[] as $h | range(.[$h]) | $h] | to_entries[] | {name: "v\(.key)", host: "h\(.value)", persistent: true,
            state: "running", vcpus: 4, cpu_used_cores: 0.5, memory_mib: 8192, memory_used_mib: 4096}]
        } | '"${2:-.}"' | .vms as $vms | .hosts[] |= if .state == "standby" then del(.temperature) else .name as $h
            | .cpu.used_cores = ([$vms[] | select(.host == $h and .state == "running").cpu_used_cores] | add // 0) end' \
        >"$tmp/fleet.snapshot" || fail "fleet $*"
}
plan() { make "$1" "$2" "$tmp/fleet.snapshot" "${@:3}"; } # NAME POLICY [OPTION]...
of_type() { echo "[.body.steps[].actions[] | select(.type == \"$1\") | .vm // .host] | sort | join(\" \")"; }
night=("$policies/night_consolidation.lua" --param n_plus=0)

# ---- hosts
own 'function P.plan(c) c:wake({ "h1", "h2" }, "they are spares") end'
fleet 2,0,1,0
plan kept "${night[@]}"
is kept "$(of_type standby) | test(\"h1|h2\")" false
is kept "$(of_type standby) | contains(\"h3\")" true
is kept 'any(.body.refused[]; .code == "KEPT_AWAKE" and .message == "policy own keeps h1 awake: they are spares")' true

# A kept host is not emptied, whether the wish shows before the standby or only after it.
for hosts in '"h2"' 'c.hosts:where{ name = "h2", state = "standby" }'; do
    own "function P.plan(c) c:wake($hosts) end"
    fleet 5,5,1
    plan filled "${night[@]}"
    is filled "$(of_type standby) | test(\"^h[01]$\")" true
    is filled 'any(.body.steps[].actions[]; .from == "h2")' false
    fleet 2,2,1 '.hosts[].voter = true'
    plan voter "$policies/night_consolidation.lua" --param reserve=standby
    is voter "$(of_type standby) | test(\"^h[01]$\")" true
done
echo 'local P = policy { name = "off", api = 2 } function P.plan(c) c:standby("h2") end' >"$tmp/off.lua"
fleet 2,2,1
plan off "$tmp/off.lua"
is off '.body.steps | length' 0
is off .body.reason "h2 cannot enter standby, because policy own keeps it awake"

own 'function P.plan(c) c:wake(c.hosts) end'
fleet 1,1
plan all "${night[@]}"
is all '[.body.refused[] | select(.code == "KEPT_AWAKE").host] | join(" ")' "h0 h1"

own 'function P.plan(c) for _, rack in pairs(c.hosts:group_by("failure_domain")) do
    if not rack:any{ state = "up" } then c:wake(rack[1]) end end end'
fleet 2,0,0,0
plan rack "${night[@]}"
is rack "$(of_type standby)" "h1 h3"

own 'function P.plan(c) c:wake("h2") c:standby("h1") end'
fleet 7,7,0
plan instead "$tmp/own.lua"
is instead "$(of_type standby)" h1

own 'function P.allow(c, vm, host) return host.temp.cpu < 75 end'
fleet 3,0 '.hosts[0].state = "draining" | .hosts[1].state = "standby"'
plan projected "$policies/maintenance_drain.lua"
is projected "$(of_type wake)" h1
is projected '[.warnings[]? | select(contains("own"))]' "[]"

# ---- the room of a stopped VM with local disks
own 'function P.plan(c) c:start(c.stopped_vms) end'
tied='{state: "stopped", stopped_by: "own", tags: {power_policy: "own"}, local_disk_mib: 100}'
fleet 7,4 ".vms[0, 1, 2, 3] += $tied | .vms[4, 5, 6].blockers = [\"device\"]"
plan room "${night[@]}"
is room "$(of_type standby)" ""
fleet 9,1 ".vms[0] += $tied"
plan regained "$tmp/own.lua"
is regained '[.body.steps[].actions[] | select(.type == "migrate") | .to] | join(" ")' h1

# ---- its disks move if storage.local allows that
pools='.hosts[].storage = [{name: "own", shared: false, free_mib: 900000}] | .vms[0].storage = ["own"]'
hot='.hosts[0].temperature.cpu_celsius = 97'
steps='[.body.steps[].actions[] | select(.vm == "v0") | "\(.type) \(.parameters.copy_storage // "-") \(.to // .host)"] | join(", ")'
fleet 1,1 ".vms[0] += $tied | $pools | $hot | .storage_local = \"drain\""
plan copied "$tmp/own.lua"
is copied "$steps" "migrate all h1, start - h1"
fleet 1,1 ".vms[0] += $tied | $pools | $hot | .storage_local = \"stay\""
plan stays "$tmp/own.lua"
is stays "$steps" ""
fleet 9,1 ".vms[0] += $tied | $pools | .storage_local = \"power\""
plan full "$tmp/own.lua"
is full "$steps" "migrate all h1, start - h1"
fleet 9,1 ".vms[0] += $tied | $pools | .storage_local = \"drain\""
plan merely_full "$tmp/own.lua"
is merely_full "$steps" ""

# ---- a backtest lists the power changes
own 'function P.plan(c) if c.utc.hour == 23 then c:stop(c.vms) c:standby("h1") else c:start(c.stopped_vms) c:wake("h1") end end'
fleet 1,0,0 '.vms[].tags.power_policy = "own"'
mkdir "$tmp/trace"
for i in 0 1 2 3 4 5; do jq --argjson i $i '.taken_at |= (fromdate + 1200 * $i | todate)' "$tmp/fleet.snapshot" >"$tmp/trace/$i.json"; done
"$skein" policy backtest "$tmp/own.lua" --trace "$tmp/trace" --moves -o json >"$tmp/changes.json"
is changes '[.power_changes[] | "\(.type) \(.vm // .host)"] | join(", ")' "shutdown v0, standby h1, start v0, wake h1"
says "2026-11-24T23:00:00Z  v0  shutdown on h0  (own)" policy backtest "$tmp/own.lua" --trace "$tmp/trace" --moves

# ---- a VM like another has its priority
own 'function P.allow(c, vm, host) return vm.priority ~= 10 or host.name == "h0" end'
fleet 3,0 '.vms[0].priority = 10'
[ "$("$skein" vm place --snapshot "$tmp/fleet.snapshot" --policy "$tmp/own.lua" --like v0 -o name)" = h0 ] || fail "--like drops the priority"

# ---- the guide's cap on departures
own "$(sed -n '/^To cap the departures/,/^end$/p' "$src/docs/how-to/write-policies.md" | sed -n '/^function/,$p')"
fleet 0,8,0 '.vms[].cpu_used_cores = 2'
plan capped "$policies/balance.lua"
is capped "$(of_type migrate) | split(\" \") | length" 2

# ---- preferences
own 'function P.prefer(c, vm, host) return vm.tags.home == host.name and 100 end'
fleet 7,1,1 '.vms[:7][].cpu_used_cores = 2 | .vms[:4][].tags.home = "h0"'
plan relief "$policies/balance.lua"
is relief "$(of_type migrate) | test(\"^(v[456] ?)+$\")" true
fleet 1,6,1 '.vms[].cpu_used_cores = 2 | .vms[0].tags.home = "h1" | .hosts[0].state = "draining"'
plan overruled "$policies/maintenance_drain.lua"
sentence="v0 prefers h1 (policy own), but h1 would be at 88 % CPU, and preferences and optional moves stop at the fixed bound of 80 %"
is overruled ".body.steps[0].actions[0].reason | endswith(\"$sentence\")" true

# ---- the check
warns() { # TEXT BODY
    own "$2"
    says "$1" policy check "$tmp/own.lua"
}
warns "'limt' is not defined" 'local limit = 3 function P.allow(c, vm, host) if vm.tags.x then return #host.vms < limt end end'
warns "returns nothing" 'local function fits(h) local _ = #h.vms < 3 end function P.allow(c, vm, host) return fits(host) end'
warns "always true" 'function P.allow(c, vm, host) return c.why == "drain" or "restart" end'
warns "no number meets both" 'function P.allow(c, vm, host) local h = c.utc.hour return h >= 22 and h < 6 end'

own 'function P.plan(c) if c:during("sat 00-24") then c:standby("h1") end end'
fleet 1,1,1
says "because own acts then" policy check --snapshot "$tmp/fleet.snapshot" --duration 8h "$tmp/own.lua"
says "plan never called c:standby" policy check --snapshot "$tmp/fleet.snapshot" --duration 8h --at 2026-11-25T00:00:00Z "$tmp/own.lua"
own 'function P.plan(c) c.memory.since = c.memory.since or c.now if c.now - c.memory.since > 9 * 3600 then c:standby("h1") end end'
fleet 1,1,1
says "but own did nothing new" policy check --snapshot "$tmp/fleet.snapshot" --duration 8h "$tmp/own.lua"

skein=$(realpath "$skein")
cd "$tmp" && says "warning: balance is the name of a shipped policy" policy new balance
exit $failed
