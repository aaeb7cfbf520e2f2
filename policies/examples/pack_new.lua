-- A new VM goes to the host that already runs the most VMs.
local P = policy { name = "pack_new", api = 2 }

function P.prefer(c, vm, host)
    if c.why == "placement" then return #host.vms end
end

return P
