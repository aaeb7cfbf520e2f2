# What a policy's author is told is true, and helps: estimates, advice, and the words of failing tests.
. "$(dirname "$0")/lib.sh"

# write NAME DECLARATION: a policy that is always triggered, with the hooks on standard input
write() {
    {
        echo "local P = policy { name = \"$1\", api = 1, $2 }"
        echo 'function P.trigger(c) return true, "always" end'
        cat
        echo 'return P'
    } >"$tmp/$1.lua"
}

# fleet NAME HOSTS [FILTER]: hosts with room for four VMs, and two on each
fleet() {
    jq -n --argjson n "$2" '{schema: "skein.snapshot/1", taken_at: "2026-11-22T01:30:00Z",
        hosts: [range($n) | {name: "h\(. + 1)", state: "up", cpu: {cores: 16, used_cores: 2}, migration_mbps: 10000,
                             memory: {total_mib: 65536, used_mib: 8000}, power: {can_wake: true, standby_allowed: true}}],
        vms: [range(2 * $n) | {name: "vm\(. + 1)", host: "h\(. / 2 | floor + 1)", state: "running", vcpus: 4,
                               memory_mib: 4000, cpu_used_cores: 1, dirty_mib_s: 4}]} | '"${3-.}" >"$tmp/$1.snapshot"
}

# says TEXT COMMAND...: whether it fails or not
says() {
    local want=$1 out
    shift
    out=$("$skein" "$@" 2>&1)
    [[ $out == *"$want"* ]] || fail "$*: no '$want' in: $out"
}

counts='[.body.steps[].actions[].type] | "\(map(select(. == "migrate")) | length) \(map(select(. == "standby")) | length)"'
from_h1='function P.sources(c) return c.hosts:where{ name = "h1" } end'
fleet two 2
fleet six 6

# No host is emptied that n_plus then keeps awake.
write pack 'goal = "consolidate"' <<<'function P.objective(c) return { n_plus = 1 } end'
make two "$tmp/pack.lua" "$tmp/two.snapshot"
is two "$counts" "0 0"
is two '.body.reason | contains("would have to stay awake")' true
make six "$tmp/pack.lua" "$tmp/six.snapshot"
is six "$counts" "4 2"
fleet idle 3 '.vms |= map(select(.host != "h3"))'
make idle "$tmp/pack.lua" "$tmp/idle.snapshot"
is idle "$counts" "0 1"

# A cap counts: 4000 MiB at 100 MiB/s take over 40 s, for the plan, for permit and for the deadline.
write slow 'goal = "drain", params = { within = { type = "integer", default = 0 }, each = { type = "integer", default = 99 } }' <<END
$from_h1
function P.objective(c) return { deadline = c.params.within, at_once = 1 } end
function P.migration(c, move) return { bandwidth_mib_s = 100 } end
function P.permit(c, move) return move.seconds < c.params.each end
END
make slow "$tmp/slow.lua" "$tmp/two.snapshot"
is slow '[.body.steps[].actions[].estimate.ms / 10000 | floor] | tostring' "[4,4]"
fleet fast 2 '.hosts[].migration_mbps = 25000'
make fast "$tmp/slow.lua" "$tmp/fast.snapshot"
is fast '[.body.steps[].actions[].parameters.parallel // 0] | tostring' "[0,0]" # connections would exceed the cap
make denied "$tmp/slow.lua" "$tmp/two.snapshot" --param each=30
is denied "$counts" "0 0"
make late "$tmp/slow.lua" "$tmp/two.snapshot" --param within=60
is late "$counts" "1 0"
is late '.body.refused[0].code' DEADLINE
fleet dirty 2 '.vms[0].dirty_mib_s = 150'
says "vm1 writes memory too fast" plan make --policy "$tmp/slow.lua" --snapshot "$tmp/dirty.snapshot" --param each=9999

# Room does not help a VM that is not selected.
write part 'goal = "relieve"' <<END
$from_h1
function P.select(c, host) return host.vms:where{ name = "vm2" } end
function P.objective(c) return { resource = { load = function() return 1 end, relief = function() return 2 end } } end
END
make part "$tmp/part.lua" "$tmp/two.snapshot"
is part '.body.refused[-1].relax.text' "let more VMs of h1 move: the policy did not select vm1"
says "leaves vm1 out" policy explain --snapshot "$tmp/two.snapshot" "$tmp/part.lua" vm1

# The refusal of one VM is not the reason of another.
fleet held 2 '.vms[1].hold_until = "2099-01-01T00:00:00Z"'
says "HOLD: vm2 is held" policy explain --snapshot "$tmp/held.snapshot" "$tmp/part.lua" vm2
says "other VMs cannot move: always" policy explain --snapshot "$tmp/held.snapshot" "$tmp/part.lua" vm3

# A trigger is enough, where the goal needs nothing.
write mend 'goal = "enforce"' </dev/null
says "there are no rules; \`skein rule add\`" plan make --policy "$tmp/mend.lua" --snapshot "$tmp/two.snapshot"
write vague 'goal = "drain"' </dev/null
says "P.sources" policy check "$tmp/vague.lua"

# Local dates, and what was over a limit all the time.
write seen 'goal = "enforce"' <<'END'
function P.objective(c)
    local here, later, past = c:date("America/New_York"), c:date("UTC", c.now + 9 * 86400), c:host("h1"):history("mem.used")
    c:note("seen", ("%s %d %d, %d %d, %s %s %s"):format(here.weekday, here.day, here.hour, later.month, later.day,
                                                        past:above(5, "2m"), past:above(6, "2m"), past:above(5, "3m")))
    return {}
end
END
fleet past 2 '.history = {every_s: 60, hosts: {h1: {"mem.used": [6, 7]}}}'
says "sat 21 20, 12 1, true false false" policy eval --snapshot "$tmp/past.snapshot" "$tmp/seen.lua"

# Of moves that exclude each other one stays, and the others find racks of their own, however many hosts a rack has.
write apart 'goal = "drain"' <<END
$from_h1
function P.filter(c, vm, host)
    if #host.vms > 0 or host.neighbours:any(function(n) return #n.vms > 0 end) then return reject("TAKEN", "its rack is taken") end
end
END
racks='.vms |= map(select(.host == "h1")) | .hosts |= [to_entries[] | .value.failure_domain = "r\((.key + 19) / 20 | floor)" | .value]'
fleet racks 41 "$racks"
make apart "$tmp/apart.lua" "$tmp/racks.snapshot"
is apart '[.body.steps[].actions[].to | (.[1:] | tonumber) + 18 | . / 20 | floor] | sort | tostring' "[1,2]"
fleet rack 21 "$racks"
make one "$tmp/apart.lua" "$tmp/rack.snapshot"
is one "$counts" "1 0"
is one '.body.refused[0].message' "its rack is taken, with the plan's other moves"

# Packing under a filter that counts arrivals: h3 takes three VMs, so one host of two is emptied, wholly, and sleeps.
write three 'goal = "consolidate"' <<'END'
function P.sources(c) return c.hosts:where(function(h) return h.name ~= "h3" end) end
function P.filter(c, vm, host)
    if host.name ~= "h3" or #host.vms >= 5 then return reject("FULL", "%s takes no more", host.name) end
end
END
fleet roomy 3 '.hosts[].cpu.cores = 64'
make three "$tmp/three.lua" "$tmp/roomy.snapshot"
is three "$counts" "2 1"
is three '.body.predicted.proven == true' false
fleet tied 3 '.hosts[].cpu.cores = 64 | .vms[0, 2].blockers = ["a tape drive"]'
says "vm1 stays on h1: " plan make --snapshot "$tmp/tied.snapshot" --policy "$tmp/three.lua"

# The same in a larger fleet: the plan empties whole hosts.
write each 'goal = "consolidate"' <<'END'
function P.filter(c, vm, host)
    if #host.vms >= 5 then return reject("FULL", "%s takes no more", host.name) end
end
END
fleet many 90 '.hosts[].cpu.cores = 64'
make each "$tmp/each.lua" "$tmp/many.snapshot" --lua-ms 60000 # sanitizers are slow
is each '[.body.steps[].actions[]] | (map(select(.type == "migrate").from) | group_by(.) | map(length) | unique) == [2]
    and (map(select(.type == "migrate")) | length) == 2 * (map(select(.type == "standby")) | length)' true

sed -i 's/>= 5/>= 3/' "$tmp/each.lua" # room for one VM a host: hardly a plan's host gets empty, and yet one must
make least "$tmp/each.lua" "$tmp/many.snapshot" --lua-ms 60000
is least '[.body.steps[].actions[] | select(.type == "standby")] | length > 0' true

fleet lone 6 '.hosts[0].networks = ["own"] | .vms[0].networks = ["own"]'
make lone "$tmp/pack.lua" "$tmp/lone.snapshot" # hosts sleep, and the plan promises no reserve for vm1
is lone '[.body.steps[].actions[] | select(.type == "standby").host] | length > 0 and all(. != "h1")' true
is lone .body.predicted.n_plus.kept 0

# A host that cannot be woken is named.
write waker 'goal = "balance"' <<<'function P.objective(c) return { wake = c.hosts:where{ state = "standby" } } end'
fleet deaf 3 '.vms |= .[:4] | .hosts[2] |= (.state = "standby" | del(.power.can_wake))'
make deaf "$tmp/waker.lua" "$tmp/deaf.snapshot"
is deaf '.body.reason | contains("h3 is not woken")' true

# VMs on a host that a rule forbids are violations, also those that cannot be repaired.
write repair 'goal = "enforce"' </dev/null
fleet astray 2 '.rules = [{name: "on", type: "run-on", vms: ["vm1", "vm2"], hosts: ["h2"]}] | .vms[0].blockers = ["a tape drive"]'
make astray "$tmp/repair.lua" "$tmp/astray.snapshot"
is astray '.body.predicted.violations | "\(.before) \(.after)"' "2 1"

# A higher limit is not advised for a VM that no host suits.
write single 'goal = "drain"' <<END
$from_h1
function P.objective(c) return { max_moves = 1, move_cost = function(vm) return vm.name == "vm1" and 9000 or 0 end } end
END
make single "$tmp/single.lua" "$tmp/lone.snapshot"
is single '[.body.refused[] | select(.vm == "vm1" and .host == null).code] | tostring' '["NO_HOST"]'

# CPU alone is evened out, and among some hosts: memory is even as it is, and the idle h3 and h4 are not of the pool.
write pool 'goal = "balance", params = { even = { type = "string", default = "cpu" } }' <<'END'
function P.objective(c) return { even = c.params.even, among = { c:host("h1"), c:host("h2") } } end
END
fleet pooled 4 '.vms[0, 1].cpu_used_cores = 4 | .vms[2, 3].cpu_used_cores = 0 | .vms[].memory_mib = 15000
    | .hosts[0].cpu.used_cores = 8 | .hosts[1].cpu.used_cores = 0'
make pool "$tmp/pool.lua" "$tmp/pooled.snapshot"
is pool '[.body.steps[].actions[] | .from + ">" + .to] | tostring' '["h1>h2"]'
is pool '.body.predicted.imbalance_pct | "\(.before) \(.after)"' "50 0"
make still "$tmp/pool.lua" "$tmp/pooled.snapshot" --param even=mem
is still "$counts" "0 0"
says "even must be" plan make --snapshot "$tmp/pooled.snapshot" --policy "$tmp/pool.lua" --param even=ram

# One VM of unknown use does not level the heat of the others: 60 % of 50 degrees, for 1, 3 and (as they) 2 cores.
write warm 'goal = "enforce"' <<'END'
function P.objective(c)
    c:note("seen", ("%.0f %.0f %.0f"):format(c:vm("vm1").heat, c:vm("vm2").heat, c:vm("vm3").heat))
    return {}
end
END
fleet newcomer 2 '.hosts[0].temperature.cpu_celsius = 75 | .vms[1].cpu_used_cores = 3 | .vms[2] |= (.host = "h1" | del(.cpu_used_cores))'
says "5 15 10" policy eval --snapshot "$tmp/newcomer.snapshot" "$tmp/warm.lua"

# Watts follow a move. Without a curve 40 % are drawn when idle: 190 W at an eighth of the cores are 400 W at all, 15 W a core.
write watts 'goal = "enforce"' <<'END'
function P.objective(c)
    local h1, h2, vm1 = c:host("h1"), c:host("h2"), c:vm("vm1")
    local left = c.recent_moves:where{ from = "h1", policy = c.policy }:max("at")
    c:note("seen", ("%.0f %.0f, %s, %.0f"):format(h1:without(vm1).power.watts, h2:after(vm1).power.watts,
                                                  vm1:destinations():names(), c.now - left))
    return {}
end
END
fleet drawn 4 '.hosts[].power.watts = 190 | .hosts[1].power.curve_watts = [range(11) | 100 + 32 * .] | .hosts[2].state = "cordoned"
    | .decision_state.moves = [{policy: "watts", from: "h1", at: "2026-11-22T01:28:00Z"}, {policy: "watts", from: "h2"}]'
says "175 210, h2, h4, 120" policy eval --snapshot "$tmp/drawn.snapshot" "$tmp/watts.lua"

# tested TEXT STATEMENT: what a test of slow.lua says
tested() {
    echo "test('it', function() given('three-hosts'):run() $2 end)" >"$tmp/slow_test.lua"
    says "$1" policy test "$tmp/slow.lua"
}
tested " 0 failed" 'expect.move("vm1"):with{ bandwidth_mib_s = 100, mode = "precopy" }'
tested "bandwidth_mib_s = 100" 'expect.move("vm1"):with{ bandwidth_mib_s = 200 }'
tested "no refusal was recorded for vm3" 'expect.rejected("vm3", "h3")'
tested "there are: actions, allowed, awake" 'expect.bandwidth("vm1")'
tested "no nobody.lua beside" 'given("one-host"):guarded_by("nobody")'
write dongle 'goal = "drain"' <<END
$from_h1
function P.select(c, host)
    c:refuse(c:vm("vm1"), reject("DONGLE", "it has a dongle"))
    c:refuse(c:host("h3"), reject("HOT", "it is hot"))
    return c:vm("vm2")
end
END
echo 'test("it", function() given("three-hosts"):unchecked():run()
    expect.rejected("vm1", nil, "DONGLE") expect.rejected(nil, "h3", "HOT") end)' >"$tmp/dongle_test.lua"
says " 0 failed" policy test "$tmp/dongle.lua"
exit $failed
