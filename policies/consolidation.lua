-- consolidation: keeps the VMs on as few hosts as the load needs, at any time of day. The policy packs VMs by their
-- expected usage onto the most efficient hosts, and leaves headroom for bursts. An overloaded host is relieved with as
-- few migrations as possible. Empty hosts enter standby, and wake when the other hosts are too full or the N+k reserve
-- is lost.

local demand = require "skein.packing.demand"
local destinations = require "skein.destinations"
local packing = require "skein.packing.fleet"
local stays_awake = require("skein.night.hosts").stays_awake

local P = policy {
    name = "consolidation", api = 2, goal = "consolidate", class = "optimise",
    cooldown = "3m", -- short, so that an overloaded host can give any VM away; packing waits for `rest`
    description = "keeps the fleet on as few hosts as its load needs",
    params = {
        cpu_target = { type = "percent", default = 65, min = 20, max = 90,
                       doc = "CPU use that packed hosts are expected to have, on average" },
        slack = { type = "percent", default = 10, min = 1, max = 30,
                  doc = "so far above cpu_target the average may rise before another host is taken into use" },
        cpu_high = { type = "percent", default = 90, min = 30, max = 100,
                     doc = "CPU use for a quarter of an hour at which a host gives VMs away" },
        pressure = { type = "percent", default = 10, min = 1, max = 100,
                     doc = "CPU pressure at which a host that is above cpu_high gives VMs away at once" },
        memory_target = { type = "percent", default = 90, min = 20, max = 100,
                          doc = "memory of a host given to VMs after a move, at most" },
        memory_pressure = { type = "percent", default = 10, min = 1, max = 100,
                            doc = "memory pressure at which a host takes no VMs" },
        temperature = { type = "celsius", default = 110, min = 40, max = 110,
                        doc = "highest CPU temperature of a destination; 110: only its thermal state counts" },
        temperature_margin = { type = "celsius", default = 8, min = 0, max = 40,
                               doc = "a destination's CPU stays this far below overheating" },
        n_plus = { type = "integer", default = 1, min = 0, max = 4,
                   doc = "hosts whose failure the rest must still carry" },
        empty_spares = { type = "boolean", default = true,
                         doc = "keep the capacity for n_plus on empty hosts; false saves the moves that empty them" },
        rest = { type = "duration", default = "1h", min = "0s", max = "24h",
                 doc = "a host that got a VM is not emptied within this time" },
        look_ahead = { type = "duration", default = "1h", min = "0s", max = "12h",
                       doc = "hosts keep capacity for a rise within this time that has come on most days" },
        max_moves = { type = "integer", default = 1000, min = 1, max = 5000, doc = "most moves in one plan" },
        replica_tag = { type = "string", default = "ha",
                        doc = "VMs with the same value of this tag stay apart; empty: none" },
    },
    needs = { "host.cpu.util" },
}

local RISES <const> = 1.25 -- no host enters standby if the load will grow by this factor within look_ahead
local IDLE <const> = 0.001 -- a VM that uses a smaller share of its host is not worth a move

-- The trigger sets these.
local fleet, goal, sources, saturated

local function lacks_reserve(c)
    local can_wake_one = c.hosts:any(function(host) return host.state == "standby" and packing.is_spare(host) end)
    return can_wake_one and c.limits.restarts and not c:survives(c.params.n_plus)
end

local function describe_overloads(c)
    local measured = sources:where(function(host) return not fleet.of[host.name].is_forecast end)
    local expected = packing.hosts_with(c, fleet, "is_forecast")
    local parts = {}
    if #measured > 0 then table.insert(parts, "overloaded: " .. measured:names()) end
    if #expected > 0 then
        local forecast = "the load usually rises by %.0f %% soon, which would be too much for %s"
        table.insert(parts, forecast:format(100 * (fleet.growth - 1), expected:names()))
    end
    return table.concat(parts, "; ")
end

function P.trigger(c)
    fleet = packing.measure(c)
    if fleet.excess > 0 then
        goal, sources = "relieve", packing.hosts_with(c, fleet, "excess")
        saturated = packing.hosts_with(c, fleet, "is_saturated")
        return true, describe_overloads(c)
    end
    if lacks_reserve(c) then
        goal, sources = "secure", c.hosts:where{ state = "up" }
        return true, ("the N+%d reserve is lost while hosts are in standby"):format(c.params.n_plus)
    end
    goal, sources = "consolidate", packing.surplus(c.params, fleet)
    if fleet.growth > RISES then return false, "the load usually rises soon", "POSTPONED" end
    local empty = c.hosts:where(function(host) return host.power.can_wake and packing.is_empty(host) and not stays_awake(host) end)
    if #sources + #empty == 0 then return false, "no host can be spared" end
    return true, ("%d of %d hosts in use are candidates for standby, and %d are empty"):format(#sources, #fleet.loads, #empty)
end

function P.sources() return sources end

function P.rules(c) return { { type = "anti-affinity", tag = c.params.replica_tag } } end

local function is_urgent() return goal == "relieve" and #saturated > 0 end

-- The relief of a saturated host ignores cooldowns, and uses running hosts before it waits for a boot.
local function add_relief(c, objective)
    local p, spares = c.params, packing.spares(c, fleet)
    local spare_fill = p.cpu_target
    if is_urgent() then
        objective.urgent, objective.no_return = saturated, nil
        spare_fill = math.max(spare_fill, p.cpu_high - packing.RELIEVED)
    end
    destinations.limit_cpu(P, objective, "cpu_high")
    objective.host_tier = function(host) return host.cpu.util end
    objective.resource = {
        unit = "cores",
        load = function(vm)
            if not vm.host then return vm.cpu.used end -- a new VM
            local cores = vm.cpu.used and vm.cpu.used * demand.unmet_factor(p, vm.host)
            if cores and cores < IDLE * (vm.host.cpu.cores or 0) then return 0 end
            return cores
        end,
        relief = function(host) return fleet.of[host.name].excess end,
        room = function(host)
            local load = fleet.of[host.name]
            if not load then return spares[host.name] and host.cpu.cores * spare_fill / 100 end
            return math.max(load.cores * p.cpu_high / 100 - math.max(load.now, load.recent), 0)
        end,
    }
end

local function add_packing(c, objective)
    local p = c.params
    -- Single hosts are filled a little beyond the target, or the last VMs would find no gap.
    local fill = math.min(p.cpu_target + p.slack / 2, p.cpu_high - packing.RELIEVED)
    -- Further moves for the tightest packing pay only in a fleet that has been at rest.
    objective.make_room = fleet.is_settled
    objective.empty_spares = fleet.is_settled and p.empty_spares
    objective.awake = c.hosts:where(stays_awake)
    objective.resource = {
        unit = "cores",
        load = function(vm) return fleet.expected[vm] or 0 end,
        room = function(host)
            local load = fleet.of[host.name]
            if load then return math.max(load.cores * fill / 100 - load.mean, 0) end
            if host.cpu.util and stays_awake(host) then return host.cpu.cores / fleet.growth * fill / 100 end
        end,
    }
end

function P.objective(c)
    local p = c.params
    if goal == "secure" then return { goal = goal, n_plus = p.n_plus } end
    local objective = { goal = goal, n_plus = p.n_plus, max_moves = p.max_moves, no_return = packing.NO_RETURN }
    if goal == "relieve" then add_relief(c, objective) end
    if goal == "consolidate" then add_packing(c, objective) end
    if not is_urgent() or destinations.is_set(P, "memory_target") then
        destinations.add(objective, { of = "mem", max = p.memory_target, code = "MEMORY_TARGET",
                                      advice = "raise the parameter memory_target" })
    end
    destinations.limit_pressure(P, objective, "memory_pressure")
    destinations.limit_temperature(P, objective)
    return objective
end

-- The calmest host in use is the best. An unused host comes last, unless the others are too full on average.
function P.score(_, _, host)
    local load = fleet.of[host.name]
    if host.state == "standby" and is_urgent() then return 0, "%s has to boot first", host.name end
    if not load then return fleet.missing_cores > 0 and 100 or 0, "%s is taken into use", host.name end
    local use = 100 * load.mean / host.cpu.cores
    return math.max(100 - use, 1), "%s is %.0f %% busy on average", host.name, use
end

function P.accept(c, plan)
    if goal ~= "consolidate" or #plan.standby > 0 then return true end
    local emptying_pays = fleet.is_settled or not c.hosts:any(function(host) return host.power.can_wake end)
    return plan.hosts_freed > 0 and emptying_pays, "no host would enter standby"
end

return P
