-- maintenance_drain: empties hosts that are draining or in maintenance, and spreads their VMs over the other hosts.
-- If a VM fits nowhere, other VMs move to make room. If that fails too, the VM stays and the plan says why.

local thermal = require "skein.thermal.state"

local P = policy {
    name = "maintenance_drain", api = 1, goal = "drain", class = "drain", cooldown = "0s",
    description = "empties hosts that are draining or in maintenance",
    params = {
        cpu_limit = { type = "percent", default = 90, min = 20, max = 100,
                      doc = "highest CPU use of a destination" },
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

local function is_active(vm) return vm.state ~= "stopped" and vm.state ~= "crashed" end

function P.sources(c)
    return c.hosts:where(function(h) return (h.state == "draining" or h.state == "maintenance") and h.vms:any(is_active) end)
end

function P.trigger(c)
    local hosts = P.sources(c)
    if #hosts > 0 then return true, "draining " .. hosts:names() end
    return false, #c.hosts:where{ state = "draining" } > 0 and "the drained hosts are empty" or "no host is being drained"
end

function P.rules(c) return { { type = "anti-affinity", tag = c.params.replica_tag } } end

-- The limits are optional: an unknown load or temperature must not stop a drain.
-- Comfort limits keep VMs off unhealthy hosts, and give way if the sources cannot be emptied otherwise.
function P.objective(c)
    local p = c.params
    local function warmest(host) return host.temp.cpu_max and thermal.ceiling(host, p.temperature_margin) end
    local function is_short(host) return host.state == "up" and (host.mem.psi or 0) >= p.memory_pressure end
    local limits = { { of = "cpu", max = p.cpu_limit, code = "CPU_LIMIT", optional = true,
                       advice = "raise the parameter cpu_limit" },
                     { of = "temp", max = warmest, code = "NO_HEADROOM", optional = true,
                       advice = "lower the parameter temperature_margin" } }
    if p.temperature < thermal.NO_LIMIT then
        limits[#limits + 1] = { of = "temp", max = p.temperature, code = "NO_HEADROOM", optional = true, comfort = true }
    end
    if c.hosts:any(is_short) then
        limits[#limits + 1] = { of = "mem", max = function(host) return is_short(host) and 0 or nil end,
                                code = "PRESSURE", optional = true, comfort = true }
    end
    local function has_just_come(vm) return c.now ~= nil and c.now - (vm.last_move or 0) < NO_RETURN end
    local no_return = P.sources(c):any(function(host) return host.vms:any(has_just_come) end) and NO_RETURN or nil
    return { make_room = true, limits = limits, no_return = no_return,
             urgent = (#limits > 2 or no_return) and P.sources(c) or nil }
end

return P
