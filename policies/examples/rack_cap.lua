-- Each plan moves one VM out of each rack (failure domain) that is above the cap. Later plans continue until the
-- rack is below the cap. rack_power.lua reaches the cap in one plan.
local P = policy { name = "rack_cap", api = 1, goal = "drain", class = "safety",
                   params = { watts = { type = "number", default = 5000, doc = "the cap for each rack" } } }

local function rack(host, vm) -- the rack's power draw, including vm if given
    local own, others = (vm and host:after(vm) or host).power.watts, host.neighbours:sum("power.watts")
    return own and others and own + others
end

function P.sources(c) return c.hosts:where(function(h) return (rack(h) or 0) > c.params.watts end) end
function P.trigger(c) return #P.sources(c) > 0, #P.sources(c) .. " hosts are in racks above the cap" end

function P.select(c, host) -- the busiest VM of the rack, if it is on this host
    local vms = c.vms:movable():where(function(vm) return vm.host == host or host.neighbours:contains(vm.host) end)
    return vms:sort_by("cpu.used", "desc"):take(1):where(function(vm) return vm.host == host end)
end

function P.filter(c, vm, host)
    if (rack(host, vm) or math.huge) > c.params.watts then
        return reject("RACK_CAP", "the rack of %s has no power to spare", host.name)
    end
end

return P
