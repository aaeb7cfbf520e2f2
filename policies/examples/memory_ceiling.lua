-- At most 80 % of each host's memory is allocated.
local P = policy { name = "memory_ceiling", api = 2 }

function P.limits(c)
    return { { name = "MiB", load = "mem.max", max = function(host) return host.mem.capacity and 0.8 * host.mem.capacity end } }
end

return P
