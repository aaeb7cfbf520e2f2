-- balance: relieves hosts that are short of CPU or memory, the worst first. It evens out CPU use only if the difference
-- is large and has lasted. The planner decides which hosts are fit to take a VM.
-- I/O pressure causes no migration, because a VM would use the same shared storage on any host.

local destinations = require "skein.destinations"
local shortage = require "skein.shortage"

local P = policy {
    name = "balance", api = 2, goal = "balance", class = "optimise", cooldown = "6h",
    description = "relieves hosts that are short of CPU or memory, and evens out large differences",
    params = {
        cpu_high = { type = "percent", default = 90, min = 20, max = 100,
                     doc = "CPU use above which a host is relieved" },
        memory_high = { type = "percent", default = 90, min = 20, max = 100,
                        doc = "memory use, without caches, above which a host is relieved" },
        pressure = { type = "percent", default = 10, min = 1, max = 100,
                     doc = "CPU or memory pressure at which a host is relieved, and takes no VMs" },
        threshold = { type = "percent", default = 12, min = 2, max = 50,
                      doc = "mean deviation of CPU use at which it is evened out, if a host stays four times this far above the others" },
        gain = { type = "percent", default = 10, min = 1, max = 100,
                 doc = "share of the imbalance that evening out must remove; less if max_moves is small for the fleet" },
        cpu_limit = { type = "percent", default = 80, min = 20, max = 100,
                      doc = "highest CPU use of a destination; unless you set it, a relief may exceed it" },
        memory_limit = { type = "percent", default = 85, min = 20, max = 100,
                         doc = "highest memory use of a destination, when another host is short of memory; unless you set it, an urgent relief may exceed it" },
        temperature = { type = "celsius", default = 110, min = 40, max = 110,
                        doc = "highest CPU temperature of a destination; 110: only its thermal state counts" },
        temperature_margin = { type = "celsius", default = 8, min = 0, max = 40,
                               doc = "a destination's CPU stays this far below overheating" },
        max_moves = { type = "integer", default = 5, min = 1, max = 100, doc = "most moves in one plan" },
        replica_tag = { type = "string", default = "ha",
                        doc = "VMs with the same value of this tag stay apart; empty: none" },
    },
    needs = { "host.cpu.util" },
}

local UNEVEN <const> = 4 -- the busiest host is this many thresholds above the others
local EVEN_ENOUGH <const> = 5 -- evening out stops at this many thresholds of CPU use
local HOSTS_PER_MOVE <const> = 4 -- one move can be expected to even out this many hosts
local RESTLESS <const> = 5 -- a VM with this many moves in a day probably causes the shortage itself
local MEASURED_AFTER <const> = 300 -- seconds until a migration shows in the measurements
local REST <const> = 6 * 3600 -- seconds after an arrival in which a host bears a mild shortage
local RELIEF_NO_RETURN <const> = 3600 -- seconds in which a relief avoids the host that a VM has left
local SMALL <const> = 1 -- a VM that uses a lower percentage of its host is not worth a move
local SMALL_IF_NONE_WAITS <const> = 3 -- the same, for a relief that is only a precaution
local SMALL_IF_STARVED <const> = 0.1 -- the same, if the VM keeps waiting, and so gains by leaving
local BELOW_AVERAGE <const> = 0.5 -- a VM that uses this share of what its host's average VM uses is never small
local DOUBLING <const>, STEEP_RANGE <const> = 2, 54 -- percent of CPU use; see host_cost()

-- The trigger sets these.
local hosts, short_hosts -- the hosts with a known load, and those that need relief
local lacks = {} -- each host's shortage, by name
local level -- the CPU use down to which hosts are evened out, or nil

local function is_usable(host) return host.state == "up" and host.cpu.util ~= nil end

local function has_arrival(c, host, seconds)
    return host.vms:any(function(vm) return vm.last_move and c.now - vm.last_move < seconds end)
end

-- In a tight cluster, a relief fills its destination. Relieving that host in turn would start a chain of moves.
local function shortage_to_relieve(c, host)
    local lack = shortage.of(c.params, host)
    local can_wait = lack and lack.is_mild and not destinations.is_set(P, lack.parameter)
    if can_wait and has_arrival(c, host, REST) then return nil end
    return lack
end

local function any_shortage(test)
    return short_hosts:any(function(host) return test(lacks[host.name]) end)
end

local function level_if_uneven(p)
    if hosts:deviation("cpu.util") < p.threshold then return nil end
    local mean = hosts:mean("cpu.util")
    local others = (mean * #hosts - hosts:max("cpu.util")) / (#hosts - 1)
    local lasting = hosts:max(function(host) return shortage.lasting_cpu(host, "1h") end)
    if lasting < others + UNEVEN * p.threshold then return nil end
    local even_enough = math.max(mean + p.threshold, EVEN_ENOUGH * p.threshold)
    return math.min(even_enough, math.max(p.cpu_limit, mean))
end

local function describe_shortages()
    local parts = {}
    for _, name in ipairs{ "short of memory", "short of CPU", "under pressure" } do
        local affected = short_hosts:where(function(host) return lacks[host.name].name == name end)
        if #affected > 0 then table.insert(parts, name .. ": " .. affected:names()) end
    end
    return table.concat(parts, "; ")
end

function P.trigger(c)
    hosts = c.hosts:where(is_usable)
    for _, host in ipairs(hosts) do lacks[host.name] = shortage_to_relieve(c, host) end
    short_hosts = hosts:where(function(host) return lacks[host.name] end)
    if #hosts < 2 then return false, "fewer than two hosts with a known load" end

    local deviation = hosts:deviation("cpu.util")
    c:note("deviation", deviation)
    -- Evening out also relieves a host whose CPU is full, but any other shortage comes first.
    if not any_shortage(function(lack) return not lack.is_full end) then level = level_if_uneven(c.params) end
    if #short_hosts > 0 then return true, describe_shortages() end
    local highest, busiest = hosts:max("cpu.util")
    local reason = "the hosts' CPU use differs by %.1f %% on average; %s is the busiest at %.0f %%"
    return level ~= nil, reason:format(deviation, busiest.name, highest)
end

function P.sources() return level and hosts or short_hosts end

-- A shortage overrides the cooldown of all other VMs.
local function keeps_cooldown(c, vm)
    if vm.movable or not vm.last_move then return false end
    return c.now - vm.last_move < MEASURED_AFTER or (vm.moves_24h or 0) >= RESTLESS
end

-- A tiny or nearly idle VM does not relieve its host.
local function is_too_small(c, vm, host)
    local lack = lacks[host.name]
    local least = SMALL
    if lack and not lack.vms_wait and not level then least = SMALL_IF_NONE_WAITS end
    if lack and lack.is_starved then least = SMALL_IF_STARVED end
    local function is_small(share, host_use) return share < math.min(least, BELOW_AVERAGE * host_use / #host.vms) end
    if lack and lack.resource == "mem" then return is_small(lack.share(vm), lack.use) end
    if host.cpu.util <= c.params.cpu_limit or not vm.cpu.used then return false end
    return is_small(100 * vm.cpu.used / host.cpu.cores, host.cpu.util)
end

function P.select(c, host)
    return host.vms:where(function(vm) return not keeps_cooldown(c, vm) and not is_too_small(c, vm, host) end)
end

function P.rules(c) return { { type = "anti-affinity", tag = c.params.replica_tag } } end

-- The cost doubles with every 2 % above the level, so the busiest host dominates. Below the level, no move pays.
local function host_cost(percent)
    local above = percent - level
    if above <= 0 then return 0 end
    local steep = math.min(above, STEEP_RANGE)
    return 1000 * 2 ^ (steep / DOUBLING) * (1 + above - steep)
end

local function add_relief(c, objective)
    local function lack_of(host) return host and lacks[host.name] end
    objective.urgent = short_hosts
    -- If a relief fails, the planner searches again without no_return. That is futile unless a VM has just moved.
    local could_return = short_hosts:any(function(host) return has_arrival(c, host, RELIEF_NO_RETURN) end)
    objective.no_return = could_return and RELIEF_NO_RETURN or nil
    objective.make_room = any_shortage(function(lack) return lack.vms_wait and not lack.may_pass end)
    objective.host_tier = function(host) return lack_of(host) and lack_of(host).severity or 0 end
    objective.resource = {
        unit = "%",
        load = function(vm) return lack_of(vm.host) and lack_of(vm.host).share(vm) or 0 end,
        relief = function(host) return lack_of(host) and lack_of(host).excess or 0 end,
    }
end

local function add_limits(objective)
    local lacks_memory = any_shortage(function(lack) return lack.resource == "mem" end)
    local can_wait = not any_shortage(function(lack) return not lack.is_mild or lack.resource == "cpu" end)
    -- This limit refuses only the VMs and hosts whose load is unknown.
    objective.limits = { { load = function(vm) return vm.cpu.used end,
                           room = function(host) return is_usable(host) and math.huge or nil end } }
    destinations.limit_cpu(P, objective, "cpu_limit")
    if lacks_memory and (can_wait or destinations.is_set(P, "memory_limit")) then
        destinations.add(objective, { of = "mem.used", max = P.params.memory_limit, advice = "raise the parameter memory_limit" })
    end
    -- A destination must not need relief itself.
    if #short_hosts > 0 then destinations.limit_cpu(P, objective, "cpu_high") end
    destinations.limit_memory_use(P, objective, "memory_high")
    destinations.limit_pressure(P, objective, "pressure")
    destinations.limit_temperature(P, objective)
end

function P.objective(c)
    local objective = { max_moves = c.params.max_moves, no_return = duration("6h") }
    if not hosts then return objective end -- the policy abstains
    if #short_hosts > 0 then add_relief(c, objective) end
    if level then
        objective.even = "cpu"
        objective.host_cost = { cpu = host_cost }
        objective.weights = { move = 500, move_gib = 20 }
    elseif #short_hosts > 0 then
        objective.goal = "relieve"
    end
    add_limits(objective)
    return objective
end

function P.accept(c, plan)
    if #short_hosts > 0 then return true end
    local gain = c.params.gain
    -- A plan that uses all its moves is the first of several.
    if #plan.moves >= c.params.max_moves then gain = gain * math.min(HOSTS_PER_MOVE * #plan.moves / #hosts, 1) end
    if plan.imbalance_after <= plan.imbalance_before * (1 - gain / 100) then return true end
    local why = ("imbalance would only fall from %.1f to %.1f %%"):format(plan.imbalance_before, plan.imbalance_after)
    c:refuse(plan.moves:first().from, reject("NO_GAIN", "%s", why))
    return false, why
end

return P
