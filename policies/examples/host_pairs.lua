-- All VMs of a host with the tag successor=HOST move to that host, and no other VM takes their place.
local P = policy { name = "host_pairs", api = 2 }

function P.allow(c, vm, host)
    if host.tags.successor and host ~= vm.host then return false, "the host is being replaced" end
    return true
end

function P.plan(c)
    for _, vm in ipairs(c.vms) do
        local successor = vm.host.tags.successor
        if successor then c:move(vm, successor, "%s replaces %s", successor, vm.host) end
    end
end

return P
