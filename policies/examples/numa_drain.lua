-- A drain that prefers hosts on which the VM fits into one NUMA node. host.numa shows the measured free memory,
-- and does not count reservations or the other VMs of a plan, so several VMs can choose the same node.
local P = policy { name = "numa_drain", api = 1, goal = "drain", class = "drain" }

function P.sources(c) return c.hosts:where{ state = "draining" } end
function P.trigger(c) return #P.sources(c) > 0, #P.sources(c) .. " hosts are draining" end

function P.score(c, vm, host)
    for _, node in ipairs(host.numa or {}) do
        if node.free_mib and node.free_mib >= vm.mem.max then return 100, "fits into one NUMA node" end
    end
    return 0
end

return P
