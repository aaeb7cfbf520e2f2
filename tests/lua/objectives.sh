# The objective as data: limits, host costs, exclusions, tiers and tag rules; filter and score in the state of the move.
. "$(dirname "$0")/lib.sh"

# write NAME GOAL: a policy whose source is h1, with the hooks from standard input
write() {
    {
        echo "local P = policy { name = \"$1\", api = 1, goal = \"$2\", ${3-} }"
        echo 'function P.trigger(c) return true end'
        echo 'local function sources(c) return c:host("h1") end'
        cat
        echo 'if not P.sources then P.sources = sources end return P'
    } >"$tmp/$1.lua"
}

# run NAME HOSTS [FILTER [OPTION]...]: plan for hosts of 16 cores and 64 GiB; h1 has vm1 to vm6, of 2 cores and 8 GiB each
run() {
    jq -n --argjson n "$2" '{schema: "skein.snapshot/1", taken_at: "2026-11-22T01:30:00Z",
        hosts: [range($n) | {name: "h\(. + 1)", state: "up", cpu: {cores: 16, used_cores: (if . == 0 then 12 else 0 end)},
                             migration_mbps: 10000, memory: {total_mib: 65536}}],
        vms: [range(6) | {name: "vm\(. + 1)", host: "h1", state: "running", vcpus: 2, memory_mib: 8192, cpu_used_cores: 2}]}
        | '"${3-.}" >"$tmp/$1.snapshot"
    make "$1" "$tmp/$1.lua" "$tmp/$1.snapshot" "${@:4}"
    "$skein" plan verify --snapshot "$tmp/$1.snapshot" "$tmp/$1.json" >/dev/null || fail "$1: not verified"
}
arrivals='[.body.steps[].actions[].to] | group_by(.) | map("\(.[0]):\(length)") | join(" ")'
moved='[.body.steps[].actions[].vm] | sort | join(" ")'
codes='[.body.refused[] | select(.host != null).code] | unique | join(" ")'

# Each limit holds for all moves together, and refuses with its own code.
write limits drain <<'END'
function P.objective(c)
    return { limits = { { of = "cpu", max = function(h) return h.name == "h2" and 25 or 100 end, code = "CPU_LIMIT" },
                        { of = "mem", max = 40, code = "MEMORY_LIMIT" },
                        { load = function() return 1 end, room = function(h) return h.name == "h4" and 0 or 9 end, code = "SEATS" } },
             exclude = function(h) return h.name == "h5" and reject("CLOSED", "h5 is closed") end }
end
END
run limits 5
is limits "$arrivals" "h2:2 h3:3"
is limits "$codes" "CLOSED CPU_LIMIT MEMORY_LIMIT SEATS"
run limits 5 'del(.vms[].cpu_used_cores)'
is limits "$arrivals" ""

# A refusal says how to change the limit.
write advice drain <<<'function P.objective(c) return { limits = { { of = "cpu", max = 10, advice = "raise the parameter top" } } } end'
run advice 2
is advice '.body.refused[0].relax.text' "make room for 0.4 cores on h2, or raise the parameter top"

# A VM heats each destination according to that host's cooling: a core adds 1.9 °C on h2, and 3.8 °C on h3.
write heat drain <<<'function P.objective(c) return { limits = { { of = "temp", max = function(h) return (h.temp.cpu or 0) + 12 end } } } end'
run heat 3 '.hosts[0, 1].temperature = {inlet_celsius: 20, cpu_celsius: 40} | .hosts[2].temperature = {inlet_celsius: 20, cpu_celsius: 60}'
is heat "$arrivals" "h2:3 h3:1"
is heat '[.body.refused[] | select(.host == "h3").message][0] | sub("vm[0-9]"; "VM")' \
    "h3 would exceed its temperature limit: VM needs 7.5 °C, and the limit leaves 4.5"

# If not all can leave, the highest tiers do.
write tiers drain <<'END'
function P.objective(c) return { limits = { { of = "mem", max = 25 } }, tier = function(vm) return tonumber(vm.name:sub(3)) end } end
END
run tiers 2
is tiers "$moved" "vm5 vm6"

# The score sees the plan's earlier moves, and hosts stay valid as table keys.
write score drain <<'END'
local known = {}
function P.select(c, host)
    for _, h in ipairs(c.hosts) do known[h] = 100 end
    return host.vms
end
function P.score(c, vm, host) return known[host] - 10 * #host.vms + (host.name == "h2" and 15 or 0) - 20 end
END
run score 3
is score "$arrivals" "h2:4 h3:2"

# A host cost decides where load goes.
write cost balance <<'END'
function P.objective(c) return { weights = { move = 1 }, host_cost = { cpu = function(p) return 100 * math.max(p - 50, 0) end } } end
END
run cost 2
is cost "$arrivals" "h2:2"

# Balancing moves the VMs of an affinity rule together, although one of them would be enough.
for enforcement in should must; do
    write groups balance <<'END'
function P.objective(c) return { weights = { move = 1 }, host_cost = { cpu = function(p) return 100 * math.max(p - 70, 0) end } } end
END
    run groups 2 '.rules = [("123", "456") | {name: ., type: "affinity", enforcement: "'$enforcement'", vms: [split("")[] | "vm" + .]}]'
    is groups "$moved"' | IN("vm1 vm2 vm3", "vm4 vm5 vm6")' true
done

# The filter of these goals sees the earlier moves: h3 takes a VM only after h2 has one, and no host takes two.
for goal in balance enforce; do
    write turns $goal <<'END'
function P.rules(c) return P.goal == "enforce" and { { type = "anti-affinity", tag = "db" } } or nil end
function P.objective(c) return { at_once = 1 } end
function P.filter(c, vm, host)
    if #host.vms > 0 or host.name == "h3" and #c:host("h2").vms == 0 then return reject("TURN", "not now") end
end
END
    run turns 3 '.vms[].tags.db = "main"'
    is turns "$arrivals" "h2:1 h3:1"
done

# Two sources exchange VMs.
write swap drain <<'END'
function P.sources(c) return c.hosts end
function P.select(c, host) return host.vms:take(1) end
function P.objective(c) return { exchange = true } end
END
run swap 2 '.vms[5].host = "h2"'
is swap "$arrivals" "h1:1 h2:1"

# An urgent host overrides the cooldown, no_return and comfort limits, but no other limit.
write urgent relieve 'params = { urgent = { type = "boolean", default = true } }' <<'END'
function P.objective(c)
    return { resource = { unit = "VMs", load = function() return 1 end, relief = function() return 4 end },
             urgent = c.params.urgent and sources(c) or nil, no_return = duration("6h"),
             limits = { { of = "mem", max = 13, comfort = true }, { of = "mem", max = 40 } } }
end
END
run urgent 2 '.vms[] += {last_move: "2026-11-22T01:29:00Z", previous_host: "h2"}'
is urgent "$arrivals" "h2:3"
is urgent .body.urgent true
run urgent 3 '.vms[] += {last_move: "2026-11-22T00:00:00Z", previous_host: "h2"}' --param urgent=false
is urgent "$arrivals" "h3:1"
is urgent .body.urgent null

# A relief moves the VMs of an affinity rule together, although one move would be enough.
write pairs relieve <<'END'
function P.rules(c) return { { type = "affinity", tag = "pod" } } end
function P.objective(c) return { resource = { unit = "VMs", load = function() return 1 end, relief = function() return 1 end } } end
END
run pairs 2 '.vms[0, 1].tags.pod = "a" | .vms[2, 3].tags.pod = "b" | .vms[4, 5].tags.pod = "c"'
is pairs "$moved" "vm1 vm2"

# vm6 on h3 would leave no room for vm1 after a host failure. The check of that reserve is optional.
write reserve drain <<'END'
function P.select(c)
    c:note("hosts", c:vm("vm6"):destinations():names() .. " / " .. c:vm("vm6"):destinations{ n_plus = false }:names())
    return {}
end
END
run reserve 3 '.limits.n_plus = 1 | .vms |= [(.[0] | .memory_mib = 61440), (.[4, 5] | .host = "h2")]'
is reserve .notes.hosts " / h3"

# A VM that is larger than a host is not advised to wait for free memory there.
write large drain </dev/null
run large 2 '.vms |= .[:1] | .vms[0].memory_mib = 70000 | .hosts[0].memory.total_mib = 131072'
is large '.body.refused[0].relax.text' "add 4464 MiB of memory to h2, or make vm1 smaller"

# The tag rules of a guard apply to other policies.
write keeper enforce 'guards = true' <<<'function P.rules(c) return { { type = "anti-affinity", tag = "db" } } end'
write fill drain <<<'function P.score(c, vm, host) return host.name == "h2" and 100 or 0 end'
run fill 3 ".vms[0, 1].tags = {db: \"main\"} | .guards = [{name: \"keeper\", source: $(jq -Rs . "$tmp/keeper.lua")}]"
is fill "$arrivals" "h2:5 h3:1"

# With guards = "rules", the filter does not apply to other policies.
write keeper enforce 'guards = "rules"' <<'END'
function P.rules(c) return { { type = "anti-affinity", tag = "db" } } end
function P.filter() return reject("NEVER") end
END
run fill 3 ".vms[0, 1].tags = {db: \"main\"} | .guards = [{name: \"keeper\", source: $(jq -Rs . "$tmp/keeper.lua")}]"
is fill "$arrivals" "h2:5 h3:1"

# A policy that uses up its budget returns the moves that it has found.
write costly drain <<'END'
function P.filter(c, vm, host)
    local n = 0
    for i = 1, 1000000 do n = n + i end
end
END
run costly 2
is costly '[.body.steps[].actions[]] | length | . > 0 and . < 6' true
is costly "$codes" NOT_ASKED

# Mistakes are named.
while IFS='|' read -r objective want; do
    write wrong drain <<<"function P.objective(c) return { $objective } end"
    out=$(fails "$skein" policy check "$tmp/wrong.lua" 2>&1) || fail "$objective: accepted"
    [[ $out == *"$want"* ]] || fail "$objective: no '$want' in: $out"
done <<'END'
limits = { of = "cpu", max = 80 }|must be a list of tables
limits = { { of = "memory", max = 80 } }|`of` must be
limits = { { of = "cpu" } }|needs `max`
limits = { { of = "cpu", max = 80, code = "too busy" } }|code must be an upper-case name
host_cost = { cpu = function(p) return p - 50 end }|host_cost.cpu(0) must return a number of at least 0
exclude = function() return true end|return reject(...) or nil
END
exit $failed
