-- Relieves hosts that use more than 12 cores. Prefers VMs with a low priority, migrates small VMs first, and runs
-- one migration at a time.
local P = policy { name = "gentle_relief", api = 2, goal = "relieve", class = "optimise" }

local function busy(c)
    return c.hosts:where(function(h) return (h.cpu.used or 0) > 12 end)
end

function P.trigger(c)
    return #busy(c) > 0, #busy(c) > 0 and "busy: " .. busy(c):names() or "no host is busy"
end

function P.sources(c)
    return busy(c)
end

function P.objective(c)
    return {
        resource = {
            unit = "cores",
            load = function(vm) return vm.cpu.used end,
            relief = function(host) return host.cpu.used - 12 end,
            room = function(host) return host.cpu.used and math.max(12 - host.cpu.used, 0) end,
        },
        move_cost = function(vm) return vm.priority * 1000 end,
        order = function(vm) return vm.mem.max end,
        at_once = 1,
    }
end

return P
