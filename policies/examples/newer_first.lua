-- A drain prefers the hosts with the newest QEMU, so that no VM moves twice during an upgrade.
local P = policy { name = "newer_first", api = 2 }

function P.prefer(c, vm, host)
    if c.why == "drain" then return host.qemu end
end

return P
