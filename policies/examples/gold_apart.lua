-- Keeps VMs with the tags tier=gold and tier=batch on different hosts.
local P = policy { name = "gold_apart", api = 2 }

local OTHER = { gold = "batch", batch = "gold" }

function P.allow(c, vm, host)
    local other = OTHER[vm.tags.tier]
    local met = other and host.vms:first{ tags = { tier = other } }
    if met then return false, met.name .. " runs there" end
    return true
end

return P
