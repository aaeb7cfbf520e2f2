-- Caps the power of each rack (failure domain).
local P = policy { name = "rack_power", api = 2, params = { watts = { type = "number", default = 5000 } } }

local function draw(vm)
    local with = vm.host and vm.host.power.watts
    local without = with and vm.host:without(vm).power.watts
    return without and with - without or 10 * vm.vcpus -- an estimate for a new VM
end

function P.limits(c)
    return { { name = "W", per = "failure_domain", used = "power.watts", load = draw, max = c.params.watts } }
end

return P
