-- spread_ha: VMs with the same value of a tag ("ha" unless set otherwise) are replicas of one
-- service; no two shall share a host while another host can take one and the loss of a host can still
-- be carried. And where the fleet could not carry the loss of a host, a few moves make room for it.

local P = policy {
    name = "spread_ha", api = 1, goal = "drain", class = "optimise", cooldown = "1h",
    description = "keeps replicas of one service on different hosts, and room for the loss of a host",
    params = {
        tag = { type = "string", default = "ha", doc = "tag whose value names the service" },
        n_plus = { type = "integer", default = 1, min = 0, max = 4,
                   doc = "hosts whose failure the rest must still carry" },
    },
}

local function replica(c, host, service)
    return host.vms:where(function(vm) return vm.tags[c.params.tag] == service end):first()
end

-- The replicas of each service on one host beyond the first, which stays.
local function surplus(c, host)
    local seen, extra = {}, {}
    for _, vm in ipairs(host.vms:where{ state = "running" }:sort_by("name")) do
        local service = vm.tags[c.params.tag]
        if service and seen[service] then extra[#extra + 1] = vm end
        if service then seen[service] = true end
    end
    return extra
end

local function crowded(c)
    return c.hosts:where(function(h) return #surplus(c, h) > 0 end)
end

-- Is there a host that might take it?
local function placeable(c, vm)
    return c.hosts:where{ state = "up" }:where(function(h)
        return (h.mem.free or 0) >= (vm.mem.max or math.huge) and not replica(c, h, vm.tags[c.params.tag])
    end):first() ~= nil
end

-- Does this run make room for a lost host? Replicas come first, but for those that find no host.
local makes_room = false

local function lacks_room(c, hosts)
    if c:survives(c.params.n_plus) then return false end
    for _, host in ipairs(hosts) do
        for _, vm in ipairs(surplus(c, host)) do
            if placeable(c, vm) then return false end
        end
    end
    return true
end

function P.trigger(c)
    c:note("survives", tostring(c:survives(c.params.n_plus)))
    local hosts = crowded(c)
    makes_room = lacks_room(c, hosts)
    if makes_room then return true, string.format("no room for the loss of %d of the hosts", c.params.n_plus) end
    if #hosts == 0 then return false, "no two replicas share a host" end
    return true, "replicas share " .. hosts:names()
end

function P.sources(c)
    return makes_room and c.hosts or crowded(c)
end

function P.select(c, host)
    return makes_room and host.vms:movable() or surplus(c, host)
end

-- What is spread for the loss of a host shall not cost the room for one.
function P.objective(c)
    return { n_plus = c.params.n_plus, goal = makes_room and "secure" or nil }
end

function P.filter(c, vm, host)
    local service = vm.tags[c.params.tag]
    local other = service and host.vms:where(function(o)
        return o.uuid ~= vm.uuid and o.tags[c.params.tag] == service
    end):first()
    if other then
        return reject("SAME_SERVICE", "%s, a replica of %s too, is on %s", other.name, service, host.name)
    end
end

function P.score(c, vm, host)
    local after = host:after(vm)
    return 100 - math.min(math.max(after.cpu.util or 50, after.mem.util or 50), 100), "most room left"
end

return P
