-- Keeps gold VMs and batch VMs on different hosts. Other policies and users can still put them on one host. To
-- forbid that in every plan, add a placement rule of the type separate.
local P = policy {
    name = "gold_apart", api = 1, goal = "drain",
    description = "gold and batch VMs never share a host",
}

local function tier(host, name)
    return host.vms:where{ tags = { tier = name } }
end

local function mixed(c)
    return c.hosts:where(function(h) return #tier(h, "gold") > 0 and #tier(h, "batch") > 0 end)
end

function P.trigger(c)
    if #mixed(c) == 0 then return false, "gold and batch are apart" end
    return true, "gold and batch VMs share " .. mixed(c):names()
end

function P.sources(c)
    return mixed(c)
end

-- Selects the group, gold or batch, that has less memory on this host.
function P.select(c, host)
    local gold, batch = tier(host, "gold"), tier(host, "batch")
    local less = (gold:sum("mem.max") or 0) < (batch:sum("mem.max") or 0)
    return less and gold or batch
end

function P.filter(c, vm, host)
    local other = vm.tags.tier == "gold" and "batch" or vm.tags.tier == "batch" and "gold"
    local met = other and tier(host, other):first()
    if met then return reject("GOLD_BESIDE_BATCH", "%s runs on %s", met.name, host.name) end
end

function P.score(c, vm, host)
    local rack = host.neighbours:mean("temp.cpu") or host.temp.cpu
    if not rack then return 0 end
    return 100 - rack, "its rack is at %.0f °C", rack
end

function P.permit(c, move)
    if move.vm.tags.tier == "gold" then return wait{ approvers = "dba", timeout = "2h", reason = "gold" } end
end

return P
