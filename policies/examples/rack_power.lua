-- Moves the VMs with the highest power draw from racks above `high` watts to racks that stay below `low`.
-- A resource applies to each host separately. To limit a whole rack, this policy chooses the VMs in select and
-- checks the rack's total in filter.
local P = policy {
    name = "rack_power", api = 1, goal = "drain", class = "safety",
    params = { high = { type = "number", default = 1500 }, low = { type = "number", default = 1400 } },
}

-- Returns the power draw of the host's rack, including `vm` if given, or nil if a host's power is unknown.
local function rack(host, vm)
    local own, others = (vm and host:after(vm) or host).power.watts, host.neighbours:sum("power.watts")
    return own and others and own + others
end

local function draws(vm)
    local with, without = vm.host.power.watts, vm.host:without(vm).power.watts
    return with and without and with - without or 0
end

function P.sources(c)
    return c.hosts:where(function(h) return (rack(h) or 0) > c.params.high end)
end

function P.trigger(c)
    local hosts = P.sources(c)
    return #hosts > 0, #hosts > 0 and "too many watts: " .. hosts:names() or "no rack draws too much power"
end

function P.filter(c, vm, host)
    local watts = rack(host, vm)
    if not watts then return reject("WATTS_UNKNOWN", "the watts of the rack of %s are not known", host.name) end
    if watts > c.params.low then return reject("RACK_FULL", "the rack of %s would draw %.0f W", host.name, watts) end
end

-- Chooses the VMs to move for the whole rack, and returns those that run on this host.
function P.select(c, host)
    local over, own = rack(host) - c.params.high, {}
    local vms = c.vms:where(function(vm) return vm.host == host or host.neighbours:contains(vm.host) end)
    for _, vm in ipairs(vms:sort_by(draws, "desc")) do
        if over > 0 and draws(vm) > 0 and vm:destinations():any(function(h) return not P.filter(c, vm, h) end) then
            over = over - draws(vm)
            if vm.host == host then own[#own + 1] = vm end
        end
    end
    return own
end

return P
