-- thermal_relief: acts when cooling fails, and leaves hosts alone whose fans are in control.
-- It evacuates a zone whose inlet air is failing (skein.thermal.zone), and takes load off a host that overheats.
-- With `limit` or `below_max`, it also relieves hosts at that temperature, within cooldowns and comfort limits.

local state = require "skein.thermal.state"
local zone = require "skein.thermal.zone"

local P = policy {
    name = "thermal_relief", api = 2, goal = "relieve", class = "thermal", cooldown = "10m",
    agreement = 2, -- a single reading may be wrong
    description = "relieves overheating hosts, and evacuates zones that lose their cooling",
    params = {
        limit = { type = "celsius", default = 110, min = 40, max = 110,
                  doc = "CPU temperature at which a host is relieved; 110: only when it is overheating" },
        below_max = { type = "celsius", default = -1, min = -1, max = 40,
                      doc = "a host is also relieved this far below its sensor's maximum; -1: never" },
        margin = { type = "celsius", default = 5, min = 0, max = 30,
                   doc = "a destination stays this far below its limit" },
        relief_margin = { type = "celsius", default = 1, min = 0, max = 30,
                          doc = "a hot host is cooled to this far below its limit" },
        recover_below = { type = "celsius", default = 8, min = 0, max = 40,
                          doc = "a host that was too warm accepts VMs again this far below its limit" },
        recover_for = { type = "duration", default = "10m", min = "0s", max = "1h",
                        doc = "how long it must stay that cool first" },
        inlet_limit = { type = "celsius", default = 32, min = 15, max = 50,
                        doc = "inlet temperature from which a host takes VMs only from an overheating host" },
        look_ahead = { type = "duration", default = "0s", min = "0s", max = "30m",
                       doc = "a host that will be hot within this time counts as hot" },
        lag = { type = "duration", default = "3m", min = "10s", max = "1h",
                doc = "time constant with which a CPU's temperature follows its load" },
        hot_neighbour = { type = "celsius", default = 3, min = 0, max = 20,
                          doc = "a destination is the last choice if a rack neighbour is this close to its limit" },
        spill = { type = "percent", default = 10, min = 0, max = 100,
                  doc = "share of the heat added to a rack that reaches each neighbour" },
        max_moves = { type = "integer", default = 0, min = 0, max = 1000,
                      doc = "maximum number of moves in one plan; 0 allows four per hot host, and all VMs of an overheating host" },
        replica_tag = { type = "string", default = "ha", doc = "VMs with the same value of this tag are kept apart" },
    },
}

local WOKEN_CELSIUS <const> = 45 -- assumed for a host in standby, which reports no temperature

-- Heat estimates are rough, and a throttling CPU hides how hot it would get. A plan therefore moves a large share of
-- the load, and the next plan sees the result.
local SHARE_OVERHEATING <const>, SHARE_THROTTLING <const> = 0.3, 0.5
local THROTTLING_ABOVE_LIMIT <const> = 4

-- The parameter replaces a limit that is only assumed, but not one that the hardware reports.
local function overheats_at(c, host)
    local limit = host.thermal.cpu_limit
    if host.temp.cpu_max or c.params.limit == state.NO_LIMIT then return limit end
    return math.max(limit, c.params.limit)
end

local function limit_of(c, host)
    local p, limit = c.params, overheats_at(c, host)
    if p.limit < state.NO_LIMIT then limit = math.min(limit, p.limit) end
    if p.below_max >= 0 and host.temp.cpu_max then limit = math.min(limit, host.temp.cpu_max - p.below_max) end
    return limit
end

local function is_throttled(host) return (host.thermal.throttled or 0) > 0 end

local function is_overheating(c, host)
    return host.thermal.state == "overheating" and (is_throttled(host) or host.temp.cpu >= overheats_at(c, host))
end

-- The rise that is still to come within look_ahead. Temperature follows load with a lag, so a trend flattens out.
local function rise(c, host)
    return (host.temp.trend or 0) * c.params.lag / 60 * (1 - math.exp(-c.params.look_ahead / c.params.lag))
end

-- Set by the trigger. `filter` and `score` see the state in which a move happens, when the source has cooled already.
local sources, zone_task
local critical, racks = {}, {}

-- host is nil if it is that of a new VM.
local function is_critical(host) return host and critical[host.name] end

local function hot_inlet(c, host)
    local inlet, limit = host.temp.inlet, math.min(c.params.inlet_limit, host.temp.inlet_max or math.huge)
    return inlet and inlet >= limit and ("the inlet air of %s is %.1f °C (limit %.1f °C)"):format(host.name, inlet, limit)
end

-- " (limit 75.0 °C, reached in 3 min)" for a host that is still warming towards its limit.
local function limit_text(c, host)
    local limit, lag = limit_of(c, host), c.params.lag
    local part = (limit - host.temp.cpu) / ((host.temp.trend or 0) * lag / 60)
    if is_critical(host) then return ("%s, limit %.1f"):format(is_throttled(host) and "throttled" or "overheating", limit) end
    if not (host.temp.cpu < limit and part > 0 and part < 1) then return ("limit %.1f"):format(limit) end
    return ("limit %.1f, reached in %.0f min"):format(limit, math.max(-lag * math.log(1 - part) / 60, 1))
end

-- How far the host is above its limit. Critical (overheating) hosts rank above all others.
local function urgency(c, host)
    if not (host and host.temp.cpu) then return 0 end
    return (is_critical(host) and 1000 or 0) + host.temp.cpu + rise(c, host) - limit_of(c, host)
end

function P.trigger(c)
    local running = c.hosts:where(zone.is_running)
    local hot = running:where(function(h)
        if not h.temp.cpu or h.thermal.state == "suspect" then return false end
        critical[h.name] = is_overheating(c, h)
        return is_critical(h) or h.temp.cpu + rise(c, h) >= limit_of(c, h)
    end)
    local needs_relief = hot:any(function(h) return h.vms:any{ state = "running" } end)
        and running:any(function(h) return h.thermal.state ~= "failing" end)
    zone_task = zone.evacuate(c) or zone.prepare(c)
    if not zone_task or zone_task.is_stuck then
        zone_task = #running > 0 and zone.recover(c) or zone_task
        if needs_relief then zone_task = nil end
    end
    if zone_task then return true, zone_task.reason end
    if #hot == 0 then return false, "no host is hot" end
    for _, h in ipairs(running:where(function(h) return h.temp.cpu and h.failure_domain end)
                              :sort_by(function(h) return limit_of(c, h) - h.temp.cpu end)) do
        racks[h.failure_domain] = racks[h.failure_domain] or {}
        table.insert(racks[h.failure_domain], { name = h.name, celsius = h.temp.cpu, limit = limit_of(c, h) })
    end
    sources = hot
    local _, worst = hot:max(function(h) return urgency(c, h) end)
    local why = ("%s at %.1f °C (%s)"):format(worst.name, worst.temp.cpu, limit_text(c, worst))
    return true, why .. (#hot > 1 and (", %d hosts are hot"):format(#hot) or "")
end

function P.sources() return zone_task and zone_task.sources or sources end

function P.rules(c) return { { type = "anti-affinity", tag = c.params.replica_tag } } end

-- A destination that is cooling gets no credit for it.
local function destination_celsius(c, host)
    if host.state == "standby" then return WOKEN_CELSIUS end
    return host.temp.cpu and host.temp.cpu + math.max(rise(c, host), 0)
end

-- vm.heat is too high if the source is cooled poorly. A critical host's VMs are limited by the destination's estimate.
local function heat_limits(c)
    local function room(h, ceiling) return ceiling - c.params.margin - (destination_celsius(c, h) or math.huge) end
    local function hottest(h) return math.max(state.ceiling(h, 0), overheats_at(c, h)) end
    local function heat(vm) return vm.heat end
    local function comfort(h) return limit_of(c, h) < overheats_at(c, h) and room(h, limit_of(c, h)) or nil end
    return {
        { unit = "°C", code = "NO_HEADROOM", comfort = true, optional = true, load = heat, room = comfort,
          advice = "change the parameters limit, below_max and margin" },
        { unit = "°C", code = "NO_HEADROOM", optional = true, load = heat,
          room = function(h) return h.state == "standby" and room(h, hottest(h)) or nil end },
        { of = "temp", code = "NO_HEADROOM", optional = true, advice = "lower the parameter margin",
          max = function(h) return math.max(hottest(h) - c.params.margin - math.max(rise(c, h), 0), 0) end },
    }
end

-- Returns the degrees that must leave the host.
local function relief(c, host)
    local excess = math.max(host.temp.cpu + rise(c, host) - limit_of(c, host) + c.params.relief_margin, 0)
    if not is_critical(host) then return excess end
    local throttles = is_throttled(host) or host.temp.cpu >= overheats_at(c, host) + THROTTLING_ABOVE_LIMIT
    local heat = host.vms:sum(function(vm) return vm.heat or 0 end)
    return math.max(excess, heat * (throttles and SHARE_THROTTLING or SHARE_OVERHEATING))
end

function P.objective(c)
    if zone_task then return zone_task.objective end
    local _, typical = c.hosts:where{ state = "up" }:min("heat")
    local urgent = c.hosts:where(is_critical)
    local moves = 4 * #(sources or c.hosts) + (urgent:sum(function(h) return #h.vms end) or 0)
    return {
        max_moves = c.params.max_moves > 0 and c.params.max_moves or moves,
        urgent = urgent, make_room = #urgent > 0, no_return = duration("6h"),
        host_tier = function(h) return urgency(c, h) end,
        order = function(vm) return 10000 - urgency(c, vm.host) end,
        move_cost = function(vm) return 20 * (typical and vm:seconds_to(typical) or 0) end, -- 50 s weigh one move
        resource = {
            unit = "°C",
            load = function(vm) return vm.heat end,
            relief = function(h) return relief(c, h) end,
        },
        limits = heat_limits(c),
        exclude = function(h)
            if destination_celsius(c, h) then return nil end
            return reject("UNKNOWN_TEMPERATURE", "the temperature of %s is not known", h.name)
        end,
    }
end

-- The neighbour of the destination that is nearest to its limit, apart from the VM's own host.
local function warmest_neighbour(vm, host)
    for _, n in ipairs(racks[host.failure_domain] or {}) do
        if n.name ~= host.name and not (vm.host and n.name == vm.host.name) then return n end
    end
end

-- Why the host is a poor destination. Within one rack, a move adds no heat to the neighbours.
local function discomfort(c, vm, host)
    local p, limit = c.params, limit_of(c, host)
    if hot_inlet(c, host) then return reject("HOT_INLET", hot_inlet(c, host)) end
    if limit == overheats_at(c, host) then return nil end -- the thermal state covers the rest
    if not settled(host, "temp.cpu", limit - p.margin, limit - p.recover_below, p.recover_for) then
        return reject("RECOVERING", "%s was too warm, and has not yet stayed %.0f °C below its limit for long enough",
                      host.name, p.recover_below)
    end
    local stays_in_rack = vm.host and vm.host.failure_domain == host.failure_domain
    local n = not stays_in_rack and warmest_neighbour(vm, host)
    local after = n and n.celsius + (vm.heat or 0) * p.spill / 100
    if n and after > n.limit then
        return reject("HOT_NEIGHBOUR", "%s, a neighbour of %s, would reach %.1f °C, above its limit of %.1f °C",
                      n.name, host.name, after, n.limit)
    end
end

-- A critical host may warm a destination beyond comfort, but only until it is safely below its own maximum.
function P.filter(c, vm, host)
    if zone_task then return nil end
    local urgent = is_critical(vm.host)
    if limit_of(c, host) == overheats_at(c, host) then return not urgent and discomfort(c, vm, host) or nil end
    local after, comfort = host:after(vm).temp.cpu, limit_of(c, host) - c.params.margin
    if after and after > comfort and not (urgent and (vm.host.temp.cpu or 0) > overheats_at(c, vm.host) - c.params.margin) then
        return reject("NO_HEADROOM", "%s would reach %.1f °C; more than %.1f °C is allowed only while %s is overheating",
                      host.name, after, comfort, vm.host and vm.host.name or "the VM's host")
    end
    if not urgent then return discomfort(c, vm, host) end
end

-- The coolest destination is the best. One beside a hot neighbour comes later, and a poor one comes last.
function P.score(c, vm, host)
    if zone_task then return 100 end
    local after = host.state == "standby" and WOKEN_CELSIUS or host:after(vm).temp.cpu or 100
    local cool = math.max(30 - after / 4, 0)
    local n = warmest_neighbour(vm, host)
    local beside = n and n.celsius > n.limit - c.params.hot_neighbour
    local poor = is_critical(vm.host) and discomfort(c, vm, host)
    local rank = poor and 0 or beside and 35 or 70
    return rank + cool, "%s at %.0f °C after the move%s", host.name, after, beside and ", beside a hot neighbour" or ""
end

return P
