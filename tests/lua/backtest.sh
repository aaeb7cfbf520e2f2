# skein policy backtest: a recorded hour and a small PlanetLab day, lived through again.
. "$(dirname "$0")/lib.sh"
mkdir "$tmp/hour" "$tmp/20110303" "$tmp/empty"

# Twelve samples of a host that becomes busy, hot with it, beside two that stay cool.
for i in $(seq 0 11); do
    jq --argjson i "$i" '.taken_at = (1763773200 + 300 * $i | todate)
        | .vms |= map(.cpu_used_cores = (if .host == "hv1" then 1 + $i / 4 else 0.2 end))' \
        "$snapshots/hot-host.json" >"$tmp/hour/$(printf %02d "$i").json" || fail "sample $i"
done

backtest() { # NAME OPTION...
    local name=$1
    shift
    "$skein" policy backtest "$@" -o json >"$tmp/$name.json" || fail "$name: backtest"
}

backtest one "$policies/thermal_relief.lua" --trace "$tmp/hour" --svg "$tmp/one.svg"
backtest two "$policies/thermal_relief.lua" --trace "$tmp/hour"
[ "$(jq -S 'del(.cpu_seconds)' "$tmp/one.json")" = "$(jq -S 'del(.cpu_seconds)' "$tmp/two.json")" ] ||
    fail "two runs differ"
is one .policy_errors 0
is one '.migrations > 0' true
is one .no_moves.migrations 0
is one .pingpongs 0
is one '[.day, .hosts] | @text' "[\"hour\",$(jq '.hosts | length' "$snapshots/hot-host.json")]"
grep -q '</svg>' "$tmp/one.svg" || fail "no picture"

# A host that stays at its throttling temperature slows all of its VMs for the hour, unless the policy relieves it.
mkdir "$tmp/throttled"
for i in $(seq 10 21); do
    jq --argjson i "$i" '.taken_at = (1763773200 + 300 * $i | todate) | del(.policies)
        | .hosts[0].cpu.used_cores = ([.vms[] | select(.host == "hv1").cpu_used_cores] | add)
        | .hosts[0].temperature += {cpu_celsius: 97, cpu_throttle_celsius: 97}' "$snapshots/hot-host.json" >"$tmp/throttled/$i.json"
done
backtest slow thermal_relief --trace "$tmp/throttled"
is slow '.no_moves.throttled_vm_minutes | round' "$(jq '[.vms[] | select(.host == "hv1")] | length * 60' "$snapshots/hot-host.json")"
is slow '.throttled_vm_minutes < .no_moves.throttled_vm_minutes / 4' true

# Each sample has its own external values: the policy acts only while the price is high and hv1 is marked.
mkdir "$tmp/priced"
for i in 0 1 2 3; do
    jq --argjson i "$i" 'if $i >= 2 then .external.price = 40 | (.hosts[] | select(.name == "hv1")).external.dear = 1 else . end' \
        "$tmp/hour/0$i.json" >"$tmp/priced/$i.json"
done
cat >"$tmp/priced.lua" <<'END'
local P = policy { name = "priced", api = 1, goal = "drain", class = "drain" }
function P.trigger(c) return (c.external.price or 0) > 30, "the price" end
function P.sources(c) return c.hosts:where(function(h) return h.external.dear == 1 end) end
return P
END
backtest dear "$tmp/priced.lua" --trace "$tmp/priced"
is dear '.migrations > 0' true
rm "$tmp/priced/2.json" "$tmp/priced/3.json"
backtest cheap "$tmp/priced.lua" --trace "$tmp/priced"
is cheap .migrations 0

# An hour of a night on five hosts, of which one votes. Two hosts carry the VMs and the reserve, until the load wakes a third.
mkdir "$tmp/night"
for i in 0 1 2 3; do
    jq -n --argjson i "$i" '{schema: "skein.snapshot/1", taken_at: (1763773200 + 900 * $i | todate),
        hosts: [range(5) | {name: "h\(.)", state: "up", voter: (. == 0), cpu: {cores: 10, overcommit: 4, used_cores: 0},
                memory: {total_mib: 65536}, migration_mbps: 10000,
                power: {can_wake: true, standby_allowed: true, wake_seconds: 60, curve_watts: [range(11) | 104 + 10 * .]}}],
        vms: [range(3) | {name: "vm\(.)", host: "h\(. % 2)", state: "running", vcpus: 8, memory_mib: 1024,
                          cpu_used_cores: (if $i < 3 then 1 else 6 end)}]}' >"$tmp/night/$i.json"
done
backtest night night_consolidation --trace "$tmp/night"
is night '[.standby_host_hours, .standby_bound_host_hours, .wake_ups, .most_power_changes] | map(. * 100 | round) | @text' '[275,275,100,200]'
is night .no_moves.standby_host_hours 0
[[ $("$skein" policy backtest night_consolidation --trace "$tmp/night") == *"standby for 2.8 of at most 2.8 host-hours"* ]] ||
    fail "the text does not compare the standby with its bound"
echo 'local P = policy { name = "greedy", api = 2 } function P.plan(c) c:standby(c.hosts) end' >"$tmp/greedy.lua"
says "host-hours leave the usual headroom" policy backtest "$tmp/greedy.lua" --trace "$tmp/night"
jq '.hosts[].power.can_wake = false' "$tmp/night/0.json" >"$tmp/night/untested" && mv "$tmp/night/untested" "$tmp/night/0.json"
[[ $("$skein" policy backtest night_consolidation --trace "$tmp/night" 2>&1) == *"first snapshot"*"has not passed a wake test"*"skein power enable"* ]] ||
    fail "the text does not say why no host enters standby"

# Several policies: a is drained from the second sample on, and a guard with a parameter steers an optimiser.
mkdir "$tmp/drain"
for i in 0 1 2 3; do
    jq -n --argjson i "$i" '{schema: "skein.snapshot/1", taken_at: (1763773200 + 300 * $i | todate),
        hosts: [("a", "b", "c", "d") | {name: ., state: (if . == "a" and $i > 0 then "draining" else "up" end),
                cpu: {cores: 8, used_cores: 0}, memory: {total_mib: 16384}, migration_mbps: 10000}],
        vms: [{name: "x", host: "a", state: "running", vcpus: 8, memory_mib: 4096, cpu_used_cores: (4 + $i)},
              {name: "y", host: "b", state: "running", vcpus: 1, memory_mib: 2048, cpu_used_cores: 1}]}' >"$tmp/drain/$i.json"
done
cat >"$tmp/once.lua" <<'LUA'
local P = policy { name = "once", api = 1, goal = "drain", cooldown = "1d" }
function P.trigger(c) return c:vm("y").host.name == "b" end
function P.sources(c) return c:host("b") end
function P.filter(_, _, host) return #host.vms == 0 end
return P
LUA
cat >"$tmp/keeper.lua" <<'LUA'
local P = policy { name = "keeper", api = 1, guards = true, params = { closed = { type = "string", default = "" } } }
function P.trigger() return false end
function P.filter(c, _, host) return host.name ~= c.params.closed end
return P
LUA
backtest both "$tmp/once.lua" "$tmp/keeper.lua" maintenance_drain --trace "$tmp/drain" --param closed=c --moves
is both '[.moves[] | [.vm, .from, .policy]] | @text' '[["y","b","once"],["x","a","maintenance_drain"]]'
is both '.moves[0].to' d
is both '[.policies[] | [.name, .gib_moved]] == [["maintenance_drain", 4], ["keeper", 0], ["once", 2]]' true
is both '.gib_moved == 6 and .migrations == 2 and .policy_errors == 0' true
is both '.no_moves.busiest_host | .name == "a" and .peak_cpu_pct == 87.5 and .mean_cpu_pct == 68.75' true
backtest other "$tmp/once.lua" "$tmp/keeper.lua" --trace "$tmp/drain" --param keeper.closed=d --moves
is other '.moves[0].to' c

# Host b is offline for the last two of three hours, and its VM y runs on c in the third. A drain of a must avoid b, the largest host.
mkdir "$tmp/failure"
for i in 0 1 2; do
    jq -n --argjson i "$i" '{schema: "skein.snapshot/1", taken_at: (1763773200 + 3600 * $i | todate),
        hosts: [("a", "b", "c") | {name: ., state: "up", cpu: {cores: 10, used_cores: 0}, memory: {total_mib: 16384}, migration_mbps: 10000}],
        vms: [{name: "x", host: "a"}, {name: "y", host: ["b", "b", "c"][$i]}
              | . + {state: "running", vcpus: 1, memory_mib: 1024, cpu_used_cores: 1}]}
        | .hosts[1].memory.total_mib = 65536
        | if $i > 0 then .hosts[0].state = "draining" | .hosts[1].state = "offline" else . end' >"$tmp/failure/$i.json"
done
backtest failure maintenance_drain --trace "$tmp/failure" --moves
is failure '[.moves[] | [.vm, .to]] | @text' '[["x","c"]]'
is failure '[.busiest_host.name, .busiest_host.peak_cpu_pct | tostring] | join(" ")' "c 20"
is failure '.no_moves.kwh * 1000 | round' $((7 * 120 + 2 * 5 + 5 * 18)) # hours of idle hosts, offline hosts and busy cores

# Eight VMs at a steady 20 %: packing them saves hosts and energy, and no VM goes without.
for vm in 1 2 3 4 5 6 7 8; do
    for _ in $(seq 288); do echo 20; done >"$tmp/20110303/vm$vm"
done
cat >"$tmp/pack.lua" <<'LUA'
local P = policy { name = "pack", api = 1, goal = "consolidate", class = "optimise",
                   params = { fill = { type = "percent", default = 70 } } }
function P.trigger() return true, "always" end
function P.filter(c, vm, host)
    local util = host:after(vm).cpu.util
    if util and util > c.params.fill then return reject("FULL", "%s is full", host.name) end
end
return P
LUA
backtest packed "$tmp/pack.lua" --trace "$tmp/20110303" --format planetlab
is packed '.kwh < .no_moves.kwh / 1.5' true
is packed '.unmet_pct < 0.1' true
is packed '.pingpongs' 0

# Counted as CloudSim does, beside its heuristic; the ninth VM is idle, which ends it there.
mkdir "$tmp/20110306" && cp "$tmp"/20110303/* "$tmp/20110306"
for _ in $(seq 288); do echo 0; done >"$tmp/20110306/vm9"
backtest cloudsim "$policies/consolidation.lua" --trace "$tmp/20110306" --format planetlab --cloudsim
is cloudsim '[.policy_errors, .vms_ended, .pingpongs] | @text' '[0,1,0]'
is cloudsim '.kwh < .no_moves.kwh / 1.5 and .lr_mmt.kwh < .no_moves.kwh / 1.5' true
is cloudsim '.migrations > 0 and .migrations < 8' true

exits() { # STATUS PART COMMAND...
    local want=$1 part=$2 out status
    shift 2
    out=$("$skein" policy backtest "$@" 2>&1)
    status=$?
    [ $status -eq "$want" ] || fail "backtest $*: status $status, wanted $want"
    grep -qF -- "$part" <<<"$out" || fail "backtest $*: '$out' lacks '$part'"
}
exits 0 "memory moved (GiB)" maintenance_drain --trace "$tmp/drain"
exits 1 "none of the given policies has this parameter" balance "$tmp/once.lua" --trace "$tmp/drain" --param closed=c
exits 1 'both declare the policy name "balance"' balance "$policies/balance.lua" --trace "$tmp/drain"
exits 0 "Examples:" --help
exits 2 "--trace is missing" "$tmp/pack.lua"
exits 2 "name at least one policy" --trace "$tmp/hour"
exits 2 "use csv, recorded or planetlab" "$tmp/pack.lua" --trace "$tmp/hour" --format xml
exits 2 "--cloudsim is for --format planetlab" "$tmp/pack.lua" --trace "$tmp/hour" --format recorded --cloudsim
exits 1 "contains no file named NAME.json" "$tmp/pack.lua" --trace "$tmp/empty"
exits 1 "nowhere" "$tmp/pack.lua" --trace "$tmp/nowhere"
echo "5 five" >"$tmp/20110303/vm9"
exits 1 "vm9: number 2 of 288" "$tmp/pack.lua" --trace "$tmp/20110303" --format planetlab
echo 'syntax error' >"$tmp/bad.lua"
exits 1 "bad.lua:1" "$tmp/bad.lua" --trace "$tmp/hour"
exit $failed
