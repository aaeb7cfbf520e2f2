# thermal_relief through the command line: what it does, and what it must not do.
. "$(dirname "$0")/lib.sh"
policy=$policies/thermal_relief.lua

make hot "$policy" "$snapshots/hot-host.json"
is hot .state DRAFT
is hot .body.class thermal
is hot '[.body.steps[].actions[] | .from] | unique | join(" ")' hv1
is hot '.body.steps | map(.actions | length) | add' 1
is hot .health.errors 0

edit hot-host inlet '.hosts[].temperature.inlet_celsius = 36'
make inlet "$policy" "$tmp/inlet.snapshot"
is inlet '.body.steps | length' 0
is inlet '.body.reason | test("3 hosts are losing cooling")' true

# The snapshot sets limit=75. By default, this host is healthy.
edit hot-host default 'del(.policies)'
make default "$policy" "$tmp/default.snapshot"
is default '.body.steps | length' 0

# One rack fails. It is evacuated, and no restart, drain or placement chooses it, although it is the emptiest.
edit hot-host rack '.hosts[2].temperature.inlet_celsius = 38'
make rack "$policy" "$tmp/rack.snapshot"
is rack '[.body.class, .body.emergency, .body.steps[].actions[].vm] | @text' '["thermal",true,"app2"]'
"$skein" plan verify --snapshot "$tmp/rack.snapshot" "$tmp/rack.json" >/dev/null || fail "rack: not verified"
for option in --fail --drain; do
    "$skein" plan make --snapshot "$tmp/rack.snapshot" $option hv1 -o json >"$tmp/away.json"
    is away '[.body.steps[].actions[].to] | unique | join(" ")' hv2
done
"$skein" place --snapshot "$tmp/rack.snapshot" --like web1 -o json >"$tmp/placed.json"
is placed .host hv2

# The evacuation of a large room fits the leader's limits for one plan, and still names the VM that cannot leave.
edit hot-host large '.hosts[2].temperature.inlet_celsius = 38 | .hosts[].cpu.cores = 512 | del(.rules)
    | .vms = [range(400) | {name: "vm\(.)", host: "hv3", state: "running", vcpus: 1, memory_mib: 16, cpu_used_cores: 0}]
    | .vms[399].blockers = ["a transient disk"] | .limits += {plan_actions: 1000, plan_bytes: 30000}'
for moves in 10 400; do
    make large "$policy" "$tmp/large.snapshot" --param max_moves=$moves
    is large '.body | [([.steps[].actions[]] | length >= 10), (tojson | length < 30000), .emergency, .operation, .refused[].vm] | @text' \
        '[true,true,true,null,"vm399"]'
done

# The planner demands the evidence, also from a policy that asks for everything.
cat >"$tmp/rash.lua" <<'END'
local P = policy { name = "rash", api = 1, goal = "drain", class = "thermal" }
function P.trigger() return true end
function P.sources() return {} end
function P.objective(c)
    return { emergency = true, n_plus = 0, standby = c.hosts, stop = c.vms, wake = c.hosts:where{ state = "standby" } }
end
return P
END
# rash_plans ACTIONS FILTER: the action types of its plan for the edited snapshot
rash_plans() {
    edit hot-host rash 'def air(c): .temperature.inlet_celsius = c; del(.rules, .policies, .history) | .vms |= .[:1]
        | .vms[0].tags.power_policy = "rash" | .hosts[] += {voter: false, power: {can_wake: true, standby_allowed: true}} | '"$2"
    make rash "$tmp/rash.lua" "$tmp/rash.snapshot"
    is rash '[.body.steps[].actions[].type] | unique | join(" ")' "$1"
}
rash_plans "" '.hosts[0] |= air(45)'
rash_plans "" '.hosts[1] |= air(45)'
rash_plans standby '.hosts[] |= air(39)'
rash_plans "" '.hosts[] |= (air(39) | .voter = true)'
rash_plans shutdown '.hosts[] |= (air(41) | .voter = true)'
rash_plans "" '.hosts[] |= (air(41) | .temperature.inlet_critical_celsius = 47)'
rash_plans "" '.hosts[] |= (air(41) | .tags.inlet_limit_celsius = "47")'
sleeper='.hosts[1].observed_at = (.taken_at | fromdate - 2400 | todate) | .hosts[1] |= (air(41) | .state = "standby")'
rash_plans wake "$sleeper | .hosts[1].power.wakes_24h = 1"
rash_plans "" "$sleeper | .hosts[1].power.wakes_24h = 2"

edit hot-host tied '.vms[0].blockers = ["a transient disk"]'
"$skein" cooling --snapshot "$tmp/tied.snapshot" -o json >"$tmp/zones.json"
is zones '[.zones[] | .zone, .fits, .stays[].vm] | @text' '["lab/r1",false,"web1","lab/r2",true,"lab/r3",true]'
is zones '.zones[1].seconds > 0' true
edit hot-host slashes '.hosts[0].tags.cooling_zone = "/lab//r1/"'
"$skein" cooling --snapshot "$tmp/slashes.snapshot" -o json >"$tmp/slashes.json"
is slashes '[.zones[].zone] | @text' '["lab/r1","lab/r2","lab/r3"]'
# As in the evacuation, a user's hold keeps a VM, and the hold after a manual migration does not.
edit hot-host held '.vms[0, 1].hold_until = "2100-01-01T00:00:00Z" | .vms[1].hold_after_move = true'
"$skein" cooling --snapshot "$tmp/held.snapshot" -o json >"$tmp/held.json"
is held '[.zones[].stays[].vm] | @text' '["web1"]'
"$skein" cooling --snapshot "$tmp/inlet.snapshot" -o json >"$tmp/all-hot.json"
is all-hot '.zones[0].stays[0].message' "no host in cool air can take the VM"
fails "$skein" cooling --snapshot "$tmp/tied.snapshot" lab/r9 2>/dev/null || fail "an unknown zone is accepted"

for t in 0 -3 900 null; do
    edit hot-host odd ".hosts[].temperature.cpu_celsius = $t"
    make odd "$policy" "$tmp/odd.snapshot"
    is odd '.body.steps | length' 0
done

# A destination of unknown temperature takes nothing; when no other is left nothing moves.
edit hot-host blind '(.hosts[] | select(.name != "hv1")).temperature = null'
make blind "$policy" "$tmp/blind.snapshot"
is blind '.body.steps | length' 0

# A rising trend counts before the limit is reached.
edit hot-host rising '.hosts[0].temperature |= (.cpu_celsius = 73 | .trend_celsius_per_min = 1)'
make rising "$policy" "$tmp/rising.snapshot"
is rising '.body.steps | length > 0' true
edit hot-host calm '.hosts[0].temperature |= (.cpu_celsius = 73 | .trend_celsius_per_min = 0)'
make calm "$policy" "$tmp/calm.snapshot"
is calm '.body.steps | length' 0

# Warm destinations are not pushed over the limit.
edit hot-host warm '(.hosts[] | select(.name != "hv1")).temperature.cpu_celsius = 69'
make warm "$policy" "$tmp/warm.snapshot"
is warm '.body.steps | length' 0
exit $failed
