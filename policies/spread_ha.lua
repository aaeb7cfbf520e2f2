-- spread_ha: VMs with the same value of a tag are replicas of one service. This policy spreads them evenly over the hosts,
-- and the other policies keep them apart. If the fleet could not survive the loss of a host, it also makes room for that.

local P = policy {
    name = "spread_ha", api = 2, goal = "enforce", class = "optimise", cooldown = "1h", guards = "rules",
    description = "keeps the replicas of a service on different hosts, and capacity for the loss of a host",
    params = {
        tag = { type = "string", default = "ha", doc = "tag whose value names the service" },
        n_plus = { type = "integer", default = 1, min = 0, max = 4,
                   doc = "number of host failures that the fleet must survive" },
    },
}

function P.rules(c) return { { type = "anti-affinity", tag = c.params.tag } } end

local function replicas_on(c, host, service)
    return host.vms:where(function(vm) return vm.state == "running" and vm.tags[c.params.tag] == service end)
end

-- The replicas that share this host with another replica of their service.
local function crowded(c, host)
    local tag, count = c.params.tag, {}
    local replicas = host.vms:where(function(vm) return vm.tags[tag] and vm.state == "running" end)
    for _, vm in ipairs(replicas) do count[vm.tags[tag]] = (count[vm.tags[tag]] or 0) + 1 end
    return replicas:where(function(vm) return count[vm.tags[tag]] > 1 end)
end

local function can_spread(c, vm)
    local service = vm.tags[c.params.tag]
    local here = #replicas_on(c, vm.host, service)
    return vm.movable and c.hosts:any(function(h)
        return h.state == "up" and (h.mem.free or 0) >= (vm.mem.max or math.huge) and #replicas_on(c, h, service) + 1 < here
    end)
end

local EXPLAINED <const> = 5 -- hosts for which a plan says why their replicas stay together
local hosts, makes_room

-- Replicas come first, unless none of them can be spread.
function P.trigger(c)
    local survives = c:survives(c.params.n_plus)
    c:note("survives", tostring(survives))
    hosts = c.hosts:where(function(h) return #crowded(c, h) > 0 end)
    makes_room = not survives and not hosts:any(function(h)
        return crowded(c, h):any(function(vm) return can_spread(c, vm) end)
    end)
    for _, host in ipairs(hosts:take(EXPLAINED)) do
        for _, vm in ipairs(crowded(c, host):movable()) do
            if not can_spread(c, vm) then
                c:refuse(vm, reject("SAME_SERVICE", "no host with enough free memory for %s would spread the replicas of %s better",
                                    vm.name, vm.tags[c.params.tag]))
            end
        end
    end
    if makes_room then return true, ("no room for the loss of %d of the hosts"):format(c.params.n_plus) end
    if #hosts == 0 then return false, "no two replicas share a host" end
    return true, "replicas share " .. hosts:names()
end

function P.sources(c) return makes_room and c.hosts or hosts end

function P.select(c, host) return makes_room and host.vms:movable() or crowded(c, host) end

function P.filter(c, vm, host)
    local service = vm.tags[c.params.tag]
    local there = service and replicas_on(c, host, service) or {}
    local here = #there > 0 and vm.host and #replicas_on(c, vm.host, service) or 1
    if #there > 0 and #there + 1 >= here then
        return reject("SAME_SERVICE", "%s already runs %s, another replica of %s", host.name, there[1].name, service)
    end
end

local services -- the running replicas of each service

-- A failure domain without another replica of the service is better than any difference in load.
function P.score(c, vm, host)
    if not services then
        services = {}
        for _, other in ipairs(c.vms) do
            local service = other.tags[c.params.tag]
            if service and other.state == "running" and other.host then
                services[service] = services[service] or {}
                table.insert(services[service], other)
            end
        end
    end
    for _, other in ipairs(host.failure_domain and services[vm.tags[c.params.tag] or false] or {}) do
        if other ~= vm and other.host.failure_domain == host.failure_domain then return 50 end
    end
    return 100
end

local function square(percent) return percent * percent / 20 end

-- Of equal replicas, the first one by name stays. The others go to the hosts with the most free capacity.
function P.objective(c)
    local stays = {}
    for _, host in ipairs(hosts or c.hosts) do
        local first = crowded(c, host):sort_by("name"):first()
        if first then stays[first] = true end
    end
    return {
        n_plus = c.params.n_plus, goal = makes_room and "secure" or nil, host_cost = { cpu = square, mem = square },
        no_return = duration("6h"),
        move_cost = function(vm) return stays[vm] and 100 or 0 end,
    }
end

return P
