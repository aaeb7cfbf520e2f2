#!/usr/bin/env bash
# allow, prefer, limits and plan on the command line: overrides, failures, warnings, expressions, the memory and backtests.
# shellcheck source=tests/lua/lib.sh
. "$(dirname "$0")/lib.sh"

jq -n '{schema: "skein.snapshot/1", taken_at: "2026-11-24T12:00:00Z", seed: 1,
    hosts: [range(1; 4) | {name: "h\(.)", state: "up", qemu: ["9.1.0", "9.2.0", "10.2.0"][. - 1], cpu: {cores: 16, used_cores: 2}, memory: {total_mib: 65536},
        migration_mbps: 10000, tags: {gen: "\(. + 7)"}}],
    vms: [range(6) | {name: "vm\(. + 1)", host: "h\((. / 2 | floor) + 1)", state: "running", vcpus: 2, cpu_used_cores: 1,
        memory_mib: 2048, dirty_mib_s: 1, tags: {app: "a\(. % 3)"}}]}' >"$tmp/fleet.json"
moves='[.body.steps[].actions[] | .vm + ">" + .to] | sort | join(" ")'

write() { printf 'local P = policy { name = "p", api = %s }\n%s\n' "${2:-2}" "$1" >"$tmp/p.lua"; }
# drain: h1 is drained while p is active
drain() {
    jq --rawfile p "$tmp/p.lua" '.guards = [{name: "p", source: $p}] | .hosts[0].state = "draining"' "$tmp/fleet.json" >"$tmp/drain.snapshot"
    make drain maintenance_drain "$tmp/drain.snapshot"
}

# A drain obeys, overrides only for the VM that needs it, and survives a broken policy.
write 'function P.allow(c, vm, host) return c.why == "drain" and host.name == "h3" and vm.name ~= "vm2", "no licence" end'
drain
is drain "$moves | .[:6]" "vm1>h3"
is drain '.body.cautions[] | .vms + [.text] | join(": ")' "vm2: this plan overrides policy p (no licence)"
# So do the what-if plans, whether the policy is in the snapshot or on the command line.
says "overrides policy p (no licence)" plan make --snapshot "$tmp/drain.snapshot" --drain h1
write 'function P.allow(c, vm, host) return host.name == c.params.to end' '2, params = { to = { type = "string", default = "h2" } }'
for event in --drain --fail; do
    "$skein" plan make --snapshot "$tmp/fleet.json" --policy "$tmp/p.lua" --param to=h3 "$event" h1 -o json >"$tmp/whatif.json"
    is whatif "$moves" "vm1>h3 vm2>h3"
done
for broken in 'function P.allow() while true do end end' 'function P.limits() return { max = {} } end' 'function P.allow('; do
    write "$broken"
    drain
    is drain '[.body.cautions[].vms[]] | sort | join(" ")' "vm1 vm2"
done
write 'function P.trigger() end function P.filter() return false end' '1, guards = true'
drain
is drain '.body.cautions[0].text' "this plan overrides policy p (p says no)"

# A VM that must be beside another one follows it, and needs no override.
write 'function P.allow(c, vm, host) return vm.name ~= "vm1" or c:vm("vm2").host == host end'
drain
is drain '[.body.steps[].actions[].to] | length == 2 and .[0] == .[1]' true
is drain '.body.cautions | length' 0

# A policy moves only as many VMs as it must, and later calls of c:move see the earlier ones.
write 'function P.allow(c, vm, host) return host.name ~= "h1" or #host.vms == 0 end'
make own "$tmp/p.lua" "$tmp/fleet.json"
is own "$moves" "vm1>h2"
write 'function P.plan(c) c:move(c:vm("vm1"), c:vm("vm5").host) c:move(c:vm("vm5"), c:vm("vm1").host) end'
make own "$tmp/p.lua" "$tmp/fleet.json"
is own "$moves" "vm1>h3"

# With api = 1, a new VM is listed only by the host ~unplaced.
write 'function P.trigger() end function P.filter(c, vm) return reject("N", "%d and %d", #c.vms, #vm.host.vms) end' '1, guards = true'
says "6 and 1" place --snapshot "$tmp/fleet.json" --policy "$tmp/p.lua" --vcpus 1 --memory-mib 64
says "a quota must add that VM" policy check "$tmp/p.lua"

while IFS='|' read -r api source message; do
    write "$source" "$api"
    says "$message" policy check "$tmp/p.lua"
done <<'END'
2|function P.limits() return { max = 3 } end|limits: binds placements, drains
1|function P.allow() end|needs api = 2
2|function P.filter() end|no effect without 'trigger'
2|function P.limits() return { maxx = 3 } end|did you mean 'max'
2|function P.allow(c, vm, host) return true end|never returns a refusal
2|function P.allow(c, vm, host) return host.vms:where{ name = "x" } end|returned a list
2|function P.allow(c, vm, host) if host.tags.x then return "no" end end|a text allows
2|function P.allow(c, vm, host) return host.site == vm.host.site end|nil for a new VM
2|function P.prefer(c, vm, host) return vm.priority end|does not use the host
2|function P.prefer(c, vm, host) return c.why == "new" and #host.vms end|c.why never has this value
2|function P.prefer(c, vm, host) return host.tags.gen == 9 end|a tag is always text
2|function P.prefer(c, vm, host) return host.qemu == "9.2.0" end|never equals a text
2|function P.prefer(c, vm, host) c.memory.x = host.name end|c.memory is read-only
2|function P.prefer(c, vm, host) return c.goal == "consolidation" and #host.vms end|c.goal never has this value
2|function P.prefer(c, vm, host) return c.utc.weekday == "Tue" and #host.vms end|weekday never has this value
2|function P.prefer(c, vm, host) return host.mem.free end|8192 points apart
2|local function first(c) return c.hosts:first() end function P.allow(c, vm, host) return host == first(c) end|in a large cluster
2|function P.allow(c, vm, host) return c:wake(host) end|only from the hook plan
2|function P.plan(c) return c.vms end|never calls c:move
2|function P.plan(c) c.vms[1]:history("cpu.used"):avg("1h") end|covers only 15 minutes
2|function P.plan(c) c.memory.vm = c.vms[1] end|store its name
2|function P.plan(c) c.memory.self = c.memory end|nested more than
2|function P.plan(c) for i = 1, 5000 do c.memory["k" .. i] = i end end|larger than 16384 bytes
1|function P.trigger(c) return c.hosts:max("qemu") end|api 1 keeps working
END
for policy in "$policies"/*_test.lua; do
    [ -z "$("$skein" policy check "${policy%_test.lua}.lua" 2>&1 >/dev/null)" ] || fail "${policy%_test.lua} has warnings"
done
write 'function P.limits() return { load = "tags.mpbs", max = 3 } end'
says "no host or VM has the tag 'mpbs'" policy eval --snapshot "$tmp/fleet.json" "$tmp/p.lua"

got=$("$skein" policy eval --snapshot "$tmp/fleet.json" <<'END'
local newest = c.hosts:max("qemu")
newest, newest > "9.2", newest == version("10.2"), (c.hosts:max("tags.gen"))
c.vms:where{ host = { "h1", "h3" } }:map("name")
for app, vms in pairs(c.vms:take(4):group_by("tags.app")) do
    if #vms > 1 then print(app, vms) end
end
c.hosts:first{ tags = { gen = 9 } }.tags
END
)
[ "$got" = '10.2.0 true true 10
{ "vm1", "vm2", "vm5", "vm6" }
a0 { vm vm1, vm vm4 }
{ gen = "9" }' ] || fail "the prompt printed: $got"
says 'state = "up"' policy eval --snapshot "$tmp/fleet.json" -e 'c.hosts[1]'

# A backtest carries the memory and the day, and reads tables in several dialects.
backtest() { "$skein" policy backtest "$tmp/p.lua" --moves -o json "$@" >"$tmp/replay.json" 2>/dev/null || fail "backtest $*"; }
write 'function P.plan(c)
    c.memory.runs = (c.memory.runs or 0) + 1
    if c.memory.runs == 4 and c.hosts[1]:history("cpu.util"):avg("90m") == 100 * 2.5 / 16 then c:move(c:vm("vm1"), "h3") end
end'
for table in 'time,vm,cores\n@12:00:00Z,vm1,1.5\n@13:30:00Z,vm1,1.5\n@12:30:00Z,vm1,1.5\n' \
    '\xef\xbb\xbfsep=;\r\n"VM";"Date";"CPU usage (%)"\r\nvm1;@12:00;75,0\r\nvm1;@12:30;\r\nvm1;@13:00;75\r\nvm1;@13:30;75\r\ngone;@13:30;1\r\n' \
    'Time,vm1,vm3\n1795521600000,75%,1%\n1795523400000,75%,1%\n1795527000000,75%,1%'; do
    printf %b "${table//@/2026-11-24T}" >"$tmp/load.csv"
    backtest --trace "$tmp/load.csv" --snapshot "$tmp/fleet.json"
    is replay .migrations 1
done
printf 'time,vm,load\n2026-11-24,vm1,high\n' >"$tmp/load.csv"
says "load.csv:2: the load of vm1 is not a number" policy backtest "$tmp/p.lua" --trace "$tmp/load.csv" --snapshot "$tmp/fleet.json"

mkdir "$tmp/trace"
cp "$tmp/fleet.json" "$tmp/trace/0.json"
jq '.taken_at = "2026-11-24T12:05:00Z" | .vms[0].iops = 900 | .hosts[0].pressure.io = 30' "$tmp/fleet.json" >"$tmp/trace/1.json"
write 'function P.plan(c) if c:vm("vm1").iops == 900 and c.hosts[1].psi_io == 30 then c:move(c:vm("vm1"), c.hosts) end end'
backtest --trace "$tmp/trace"
is replay .migrations 1
exit "$failed"
