-- maintenance_drain: empties hosts that are draining or in maintenance, and spreads their VMs over the other hosts.
-- If a VM fits nowhere, other VMs move to make room. If that fails too, the VM stays and the plan says why.

local destinations = require "skein.destinations"
local thermal = require "skein.thermal.state"

local P = policy {
    name = "maintenance_drain", api = 2, goal = "drain", class = "drain", cooldown = "0s",
    description = "empties hosts that are draining or in maintenance",
    params = {
        cpu_limit = { type = "percent", default = 90, min = 20, max = 100,
                      doc = "highest CPU use of a destination; unless you set it, a drain exceeds it if it must" },
        temperature_margin = { type = "celsius", default = 3, min = 0, max = 40,
                               doc = "a destination's CPU stays this far below overheating" },
        temperature = { type = "celsius", default = 110, min = 40, max = 110,
                        doc = "a destination exceeds this CPU temperature only if the drain needs it; 110: no such limit" },
        memory_pressure = { type = "percent", default = 10, min = 1, max = 100,
                            doc = "a host at this memory pressure takes VMs only if the drain needs it" },
        replica_tag = { type = "string", default = "ha",
                        doc = "VMs with the same value of this tag stay apart if possible; empty: none" },
    },
}

local NO_RETURN <const> = 6 * 3600 -- seconds in which a VM returns to its previous host only if the drain needs it

function P.sources(c)
    return c.hosts:where(function(h) return (h.state == "draining" or h.state == "maintenance") and #h.vms > 0 end)
end

function P.trigger(c)
    local hosts = P.sources(c)
    if #hosts > 0 then return true, "draining " .. hosts:names() end
    return false, #c.hosts:where{ state = "draining" } > 0 and "the drained hosts are empty" or "no host is being drained"
end

function P.rules(c) return { { type = "anti-affinity", tag = c.params.replica_tag } } end

-- The planner takes the least harmful hosts. Maintenance can wait, though, so it never overheats one.
function P.objective(c)
    local p, sources = c.params, P.sources(c)
    local objective = { make_room = true }
    local function warmest(host) return host.temp.cpu_max and thermal.ceiling(host, p.temperature_margin) end
    destinations.limit_cpu(P, objective, "cpu_limit", 90)
    destinations.add(objective, { of = "temp", max = warmest, code = "NO_HEADROOM", advice = "lower the parameter temperature_margin" })
    destinations.limit_pressure(P, objective, "memory_pressure")

    -- A comfort limit and no_return give way if urgent hosts cannot be emptied otherwise.
    if p.temperature < thermal.NO_LIMIT then
        destinations.add(objective, { of = "temp", max = p.temperature, code = "NO_HEADROOM", comfort = true })
        objective.urgent = sources
    end
    local function has_just_come(vm) return c.now ~= nil and c.now - (vm.last_move or 0) < NO_RETURN end
    if sources:any(function(host) return host.vms:any(has_just_come) end) then
        objective.no_return, objective.urgent = NO_RETURN, sources
    end
    return objective
end

return P
