-- A drain prefers hosts on which the VM fits into one NUMA node. host.numa shows the measured free memory,
-- and does not count reservations or the other VMs of a plan, so several VMs can choose the same node.
local P = policy { name = "numa_drain", api = 2 }

function P.prefer(c, vm, host)
    if c.why ~= "drain" then return 0 end
    for _, node in ipairs(host.numa or {}) do
        if node.free_mib and node.free_mib >= vm.mem.max then return 1 end
    end
end

return P
