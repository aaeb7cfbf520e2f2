local P = policy {
    name = "breaker", api = 1, goal = "relieve", class = "safety",
    schedule = { from = "20:00", to = "07:00", days = "mon-fri", zone = "Europe/Berlin" },
    params = {
        watts = { type = "number", default = 200, min = 50, doc = "per host, on average" },
        most = { type = "integer", default = 3, min = 1 },
    },
}

-- Estimates a VM's power draw as its share of the host's power above idle.
local function draws(vm)
    local host = vm.host
    local watts, idle, used = host and host.power.watts, host and host.power.idle, host and host.cpu.used
    if not watts or not idle or not used or not vm.cpu.used then return nil end
    return math.max(watts - idle, 0) * vm.cpu.used / math.max(used, 0.1)
end

local function above(c)
    return c.hosts:where(function(h) return (h.power.watts or 0) > c.params.watts end)
end

function P.trigger(c)
    if not c.window.open then return false, "inactive by day" end
    local hosts = above(c)
    if #hosts == 0 then return false, "no host draws too much power" end
    return true, "power draw is too high on " .. hosts:names()
end

function P.sources(c)
    return above(c)
end

function P.objective(c)
    return {
        max_moves = c.params.most,
        deadline = c.window.ends_in or 0,
        resource = {
            unit = "W",
            load = draws,
            relief = function(host) return host.power.watts - c.params.watts end,
            room = function(host) return host.power.watts and math.max(c.params.watts - host.power.watts, 0) end,
        },
    }
end

function P.accept(c, plan)
    if plan.relief_missing > 0 then c:note("watts_left_over", plan.relief_missing) end
    return #plan.moves > 0
end

return P
