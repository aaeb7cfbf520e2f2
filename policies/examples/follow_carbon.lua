-- Moves batch VMs to hosts whose electricity is cleaner by at least 50 g/kWh, and keeps balance from moving them
-- back. Needs the external value external.host.carbon, in g/kWh.
local P = policy { name = "follow_carbon", api = 1, goal = "drain", scope = { kind = "batch" }, guards = true }

function P.sources(c)
    local known = c.hosts:where(function(h) return h.state == "up" and h.external.carbon ~= nil end)
    local best = known:sort_by(function(h) return h.external.carbon end):first()
    return known:where(function(h) return h.external.carbon >= best.external.carbon + 50 end)
end

function P.trigger(c) return #P.sources(c) > 0, #P.sources(c) .. " hosts use dirtier electricity" end

function P.filter(c, vm, host)
    local from, to = vm.host and vm.host.external.carbon, host.external.carbon
    if vm.tags.kind == "batch" and from and (not to or to > from) then
        return reject("CARBON", "%s is not known to be as clean as %s", host.name, vm.host.name)
    end
end

return P
