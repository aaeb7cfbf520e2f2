#!/usr/bin/env bash
# Basic policies with power, with each other's points and errors, in a restart, and in skein policy check --snapshot.
# shellcheck source=tests/lua/lib.sh
. "$(dirname "$0")/lib.sh"

# write NAME HOOKS
write() { printf 'local P = policy { name = "%s", api = 2 }\n%s\n' "$1" "$2" >"$tmp/$1.lua"; }
# fleet FILTER [POLICY]: vmN runs on hN, h4 is empty, and POLICY is active
fleet() {
    jq -n --arg name "${2:-}" --arg source "${2:+$(cat "$tmp/$2.lua")}" '{schema: "skein.snapshot/1", taken_at: "2026-11-24T23:00:00Z", seed: 1,
        hosts: [range(1; 5) | {name: "h\(.)", state: "up", cpu: {cores: 16, used_cores: 1}, memory: {total_mib: 65536},
            migration_mbps: 10000, power: {can_wake: true, standby_allowed: true, curve_watts: [range(100; 201; 10)]}}],
        vms: [range(1; 4) | {name: "vm\(.)", host: "h\(.)", state: "running", vcpus: 2, cpu_used_cores: 1, memory_mib: 2048, dirty_mib_s: 1}],
        guards: [select($name != "") | {$name, $source}]} | '"$1" >"$tmp/fleet.json"
}
on=(--snapshot "$tmp/fleet.json")
# plans ACTIONS [OPTION]...: of the policy p
plans() {
    make plan "$tmp/p.lua" "$tmp/fleet.json" "${@:2}"
    is plan '[.body.steps[].actions[] | (.vm // .type) + ">" + (.host // .to)] | join(" ")' "$1"
}
explains() { says "$1" policy eval "${on[@]}" "$tmp/p.lua"; }
asleep='.hosts[3] |= (.state = "standby" | del(.cpu.used_cores))'

# ---- standby and wake-ups
write p 'function P.plan(c) c:move(c:vm("vm1"), "h3") c:standby("h1") end'
fleet .
plans "vm1>h3 standby>h1"
fleet '.vms[1].host = "h1" | .vms[0].host = "h3" | .vms[1].hold_until = "2027-01-01T00:00:00Z"'
plans ""
write p 'function P.plan(c) c:standby("h4") end'
plans "standby>h4"
fleet '.hosts[3].voter = true'
explains "h4 cannot enter standby, because it is a voter"
write p 'function P.plan(c) c:wake("h4") c:move(c:vm("vm1"), "h4") end'
fleet "$asleep"
plans "wake>h4 vm1>h4"
fleet "$asleep"' | .hosts[3].tags.standby = "keep"'
plans ""
write p 'function P.prefer(c, vm, host) return host.name == "h4" end'
explains "vm1 prefers h4, which is in standby"
fleet "$asleep"
write p 'function P.prefer(c, vm, host) return host.name == "h4" end function P.plan(c) c:wake("h4") end'
"$skein" policy eval "${on[@]}" -o json "$tmp/p.lua" >"$tmp/eval.json"
is eval .health.unmet null
write p 'function P.prefer(c, vm, host) return -host.cpu.util / 100 end'
"$skein" policy eval "${on[@]}" -o json "$tmp/p.lua" >"$tmp/eval.json"
is eval .health.errors 0

# ---- c.goal
write p 'function P.plan(c) c:standby{ "h1", "h2" } end'
write apart 'function P.prefer(c, vm, host) return -#host.vms end'
fleet 'del(.hosts[3])' apart
plans ""
says "no host can be emptied to save power: policy apart prefers" policy check "${on[@]}" --duration 8h night_consolidation
write apart 'function P.prefer(c, vm, host) return not (c.why == "policy" and c.goal == "consolidate") and -#host.vms end'
fleet 'del(.hosts[3])' apart
plans "vm1>h3 vm2>h3 standby>h1 standby>h2"
says "standby h1" plan make "${on[@]}" --policy night_consolidation

# ---- points
write p 'function P.prefer(c, vm, host) return vm.name == "vm1" and host.name == "h3" end'
write cheap 'function P.prefer(c, vm, host) return -host.external.cents end'
fleet . cheap
plans "vm1>h3"
fleet '.hosts[0, 1].external.cents = 20' cheap
plans "vm1>h3"
says "(for vm3 on h3)" policy eval "${on[@]}" "$tmp/cheap.lua"
says "p: 1 against 0; cheap: unknown against -20" policy explain "${on[@]}" -o json "$tmp/p.lua" vm1 h3
fleet '.hosts[0].external.cents = 20 | .hosts[1].external.cents = 10 | .hosts[2].external.cents = 25' cheap
explains "policy cheap prefers the present host by 5 points"
plans "vm1>h2" --drain h1
write p 'function P.limits() return { max = 9, load = function(vm) return vm.name == "vm2" and vm.tags.x + 1 end } end'
explains "(for vm2)"
# VMs of one class share a search for their best host, although each sees its own host without itself.
write p 'function P.prefer(c, vm, host) return host.name == "h1" and #host.vms end'
fleet .
plans "vm2>h1 vm3>h1"

# ---- restarts
write p 'function P.allow(c, vm, host) return c.why ~= "restart" or (vm.name == "vm1" and host.name == "h3") end'
cat >"$tmp/p_test.lua" <<'END'
test("restart", function()
    given("three-hosts"):fail("h1")
    expect.start("vm1"):from("h1"):to("h3")
    expect.rejected("vm1", "h2")
    expect.overrides(1)
end)
END
"$skein" policy test "$tmp/p.lua" >"$tmp/out" || fail "a restart in a test: $(cat "$tmp/out")"
write p 'function P.prefer(c, vm, host) return c.why == "restart" and host.tags.x + 1 end'
says "the run failed" policy test "$tmp/p.lua"
fleet 'del(.hosts[3]) | .limits.n_plus = 1 | .vms[].memory_mib = 30000'
"$skein" plan make "${on[@]}" --fail h1 -o json >"$tmp/plan.json"
is plan '.body.steps[].actions[].vm' vm1
"$skein" plan verify "${on[@]}" --fail h1 "$tmp/plan.json" >/dev/null || fail "a restart may use the reserve"

# ---- settling
check=(policy check "${on[@]}" --duration 8h "$tmp/p.lua")
write p 'function P.plan(c) c:move(c:vm("vm1"), "h2") end'
write home 'function P.prefer(c, vm, host) return vm.name == "vm1" and host.name == "h1" end'
fleet . home
says "home and p undo each other's migrations: vm1 returns" "${check[@]}"
fails "$skein" "${check[@]}" >/dev/null || fail "a conflict must fail the check"
fleet '.guards[0].name = "p"' home
says "The policies settle, and make 1 migration." "${check[@]}"
echo 'local P = policy { name = "p", api = 2, params = { to = { type = "string", default = "h1" } } }
function P.plan(c) c:move(c:vm("vm1"), c.params.to) end' >"$tmp/p.lua"
says "The policies settle, and make 1 migration." "${check[@]}" --param to=h2
says "too" "${check[@]}" --param too=h2
says "--param needs --cluster or --snapshot" policy check --param to=h2 "$tmp/p.lua"
echo 'local P = policy { name = "p", api = 2, cooldown = "5h" } function P.plan(c) c:move(c.vms[1], c.hosts) end return P' >"$tmp/p.lua"
fleet .
says "  only its cooldown keeps p from moving vm1 again" "${check[@]}"
write p 'function P.allow(c, vm, host) return not vm.tags.db or host.tags.size + 1 > 0 end'
fleet '.vms[0].tags.db = "yes"'
fails "$skein" "${check[@]}" &>"$tmp/out" || fail "an error must fail the check"
grep -q "error: policy p fails" "$tmp/out" || fail "the check must name the error: $(cat "$tmp/out")"
write p 'function P.allow(c, vm, host) return host.name == "h1" end'
fleet '.vms[] += {vcpus: 8, cpu_used_cores: 8} | .hosts[].cpu += {overcommit: 4, used_cores: 8}'
says "h1 ends up overloaded, with a CPU demand of 150 %" "${check[@]}"
write p 'function P.plan(c) c:wake(c.hosts) end'
fleet '.decision_state.active = [{name: "night_consolidation"}, {name: "theirs"}]'
says "The policies settle" "${check[@]}"
write p 'function P.trigger() return true end function P.sources() return {} end
    function P.objective(c) return { wake = c.hosts:where{ state = "standby" } } end'
says "after night_consolidation has put it into standby" "${check[@]}"
says "lacks the source of the active policy theirs" "${check[@]}"
write p 'function P.allow(c, vm, host) return vm.name ~= "vm1" or host.name == "h4", "no licence" end'
fleet '.hosts[3].state = "offline"'
says "policy p is blocked: no licence" "${check[@]}"
write none 'function P.allow() return false end'
fleet '.vms = [.vms[0] + {name: "vm\(range(1; 21))"}]'
says "at least 16 VMs should move" policy eval "${on[@]}" "$tmp/none.lua"

# ---- the prompt
says "false no licence" policy eval "${on[@]}" -e 'P.allow(c, c.vms[1], c.hosts[1])' "$tmp/p.lua"
says "Call a hook" policy eval "${on[@]}" <<<help
fleet '.hosts[0].tags.licensed = "No" | .hosts[1].tags.licensed = "yes"'
says '{ "h2" }' policy eval "${on[@]}" -e 'c.hosts:where{ tags = { licensed = true } }:map("name")'
exit "$failed"
