# What holds for every policy: so many moves an hour, and plans that save enough for what their moves cost. Policies
# may be stricter than the cluster, not laxer; safety, drain and user go over both.
. "$(dirname "$0")/lib.sh"
balance=$(dirname "$0")/released/balance.lua at=2026-11-22T01:

moves='[.body.steps[].actions[]] | length' why='.body.refused[0] | "\(.code) \(.vm) \(.host)"'
bounded() { # NAME SNAPSHOT POLICY FILTER [OPTION]...
    edit "$2" "$1" "$4"
    make "$1" "$3" "$tmp/$1.snapshot" "${@:5}"
    "$skein" plan verify --snapshot "$tmp/$1.snapshot" "$tmp/$1.json" >/dev/null || fail "$1: not verified"
}
moved() { # POLICY CLASS TIME...: what the snapshot says of earlier moves
    local policy=$1 class=$2 time list=
    shift 2
    for time; do list="$list{policy: \"$policy\", class: \"$class\", at: \"$at$time\"},"; done
    echo ".taken_at = \"${at}30:00Z\" | .decision_state.moves = [${list%,}]"
}
stricter() { # NAME FIELD [POLICY]: the policy with one more field in its declaration
    sed "s/api = 1, /api = 1, $2, /" "${3-$balance}" >"$tmp/$1.lua"
}

# ---- moves an hour
bounded free uneven "$balance" "$(moved balance optimise)"
is free "$moves" 5
bounded two uneven "$balance" "$(moved balance optimise 05:00Z 10:00Z) | .limits.moves_per_hour = 4"
is two "$moves" 2
is two "$why" "MOVES_PER_HOUR null null"
bounded none uneven "$balance" "$(moved spread_ha optimise 05:00Z 10:00Z 12:00Z) | .limits.moves_per_hour = 2"
is none "$moves" 0
is none "$why" "MOVES_PER_HOUR null null"
is none '.body.refused[0].relax.text' "wait until 2026-11-22T02:10:00Z, or raise limits.moves_per_hour"
"$skein" plan explain --vm vm1 "$tmp/none.json" | grep -q MOVES_PER_HOUR || fail "explain does not tell"
bounded old uneven "$balance" "$(moved balance optimise 05:00Z 10:00Z) | .limits.moves_per_hour = 2" --at 2026-11-22T02:10:00Z
is old "$moves" 2
bounded begun uneven "$balance" "$(moved x drain) | .decision_state.moves = [{policy: \"x\", class: \"drain\"}] | .limits.moves_per_hour = 2"
is begun "$moves" 1

# its own bound counts its own moves
stricter strict "moves_per_hour = 3"
bounded own uneven "$tmp/strict.lua" "$(moved balance optimise 05:00Z 10:00Z)"
is own "$moves" 1
bounded others uneven "$tmp/strict.lua" "$(moved spread_ha optimise 05:00Z 10:00Z)"
is others "$moves" 3
bounded lax uneven "$tmp/strict.lua" "$(moved balance optimise 05:00Z) | .limits.moves_per_hour = 1"
is lax "$moves" 0

# nobody's drain or night keeps a host hot; drains go over it
bounded heat hot-host "$policies/thermal_relief.lua" "$(moved balance optimise 05:00Z) | .limits.moves_per_hour = 1"
is heat "$moves" 1
bounded cooled hot-host "$policies/thermal_relief.lua" "$(moved thermal_relief thermal 05:00Z) | .limits.moves_per_hour = 1"
is cooled "$moves" 0
bounded drain drain "$policies/maintenance_drain.lua" "$(moved maintenance_drain drain 05:00Z) | .limits.moves_per_hour = 1"
is drain "$moves" 2

# ---- what moves must save for what they cost: the guide's example
cat >"$tmp/leave.lua" <<'END'
local P = policy { name = "leave", api = 1, goal = "drain" }
function P.trigger() return true end
function P.sources(c) return c:host("hv1") end
function P.select(_, host) return host.vms:where{ name = "web1" } end
function P.objective() return { weights = { soft_rule = 20000, move = 1000, move_gib = 100 } } end
return P
END
big='(.vms[] | select(.name == "web1")) |= (.memory_mib = 65536 | .memory_used_mib = 65536 | .dirty_mib_s = 0) |
     .hosts[] |= (.memory.total_mib = 262144 | .migration_mbps = 10000)'
bounded worth hot-host "$tmp/leave.lua" "$big"
is worth "$moves" 1
is worth .notes.gain 2.7
bounded enough hot-host "$tmp/leave.lua" "$big | .limits.min_gain = 2.5"
is enough "$moves" 1
bounded little hot-host "$tmp/leave.lua" "$big | .limits.min_gain = 3"
is little "$moves" 0
is little '.body.refused[] | select(.vm == "web1") | .code' "NO_GAIN"
is little '.body.reason | test("its moves would save 2.7 times their cost, but the policy requires at least 3.0")' true
cat >"$tmp/ease.lua" <<'END'
local P = policy { name = "ease", api = 1, goal = "relieve" }
function P.trigger() return true, "always" end
function P.sources(c) return c:host("hv1") end
function P.objective() return { resource = { unit = "VMs", load = function() return 1 end, relief = function() return 1 end } } end
return P
END
bounded unrelieved hot-host "$tmp/ease.lua" ".limits.min_gain = 100"
is unrelieved '.body.refused[] | select(.code == "NO_HOST") | .relax.text | test("requires at least 100.0")' true
stricter asks "min_gain = 3" "$tmp/leave.lua"
bounded asks hot-host "$tmp/asks.lua" "$big | .limits.min_gain = 1"
is asks "$moves" 0
bounded over drain "$policies/maintenance_drain.lua" ".limits.min_gain = 100"
is over "$moves" 2
# where the search weighs moves, only those are left that are worth it
bounded few uneven "$balance" ".limits.min_gain = 60"
is few "$moves" 4
# The hosts with the fewest VMs cannot be emptied, and must not use up the moves. The fleet is too large for a refinement.
jq -n '{schema: "skein.snapshot/1", taken_at: "2026-11-24T01:30:00Z",
    hosts: [range(1500) | {name: "h\(.)", state: "up", cpu: {cores: 16, used_cores: 0}, memory: {total_mib: 65536}}],
    vms: [range(1500), range(1500 + 4; 3000) | {name: "vm\(.)", host: "h\(. % 1500)", state: "running", vcpus: 1,
                                                memory_mib: 1024, cpu_used_cores: 0}],
    rules: [range(4) | {name: "alone\(.)", type: "exclusive", vms: ["vm\(.)"]}]}' >"$tmp/tied.snapshot"
"$skein" plan make --snapshot "$tmp/tied.snapshot" --mode consolidate --max-moves 4 -o json >"$tmp/tied.json"
is tied '[.body.steps[].actions[].from | values] | unique | length' 2
exit $failed
