-- Moves the smallest sufficient set of VMs off each host whose memory is over 80 % allocated.
local P = policy { name = "memory_ceiling", api = 1, goal = "relieve" }

local function excess(host)
    return host.mem.util and host.mem.committed - 0.8 * host.mem.capacity
end

function P.sources(c) return c.hosts:where(function(h) return (excess(h) or 0) > 0 end) end
function P.trigger(c) return #P.sources(c) > 0, #P.sources(c) .. " hosts are above 80 % memory" end

function P.objective(c)
    return { resource = {
        unit = "MiB",
        load = function(vm) return vm.mem.max end,
        relief = excess,
        room = function(host) return excess(host) and math.max(-excess(host), 0) end,
    } }
end

return P
