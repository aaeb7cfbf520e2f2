-- Shuts down the VMs with the tag power_policy=shed_load while their host runs on battery, and starts them again
-- when mains power returns. Does nothing if the UPS state is unknown. Needs the external value
-- external.host.on_battery, which is 1 on battery. To react only after five minutes, use a query such as min by
-- (host) (min_over_time(ups_on_battery[5m])). Make the policy automatic, so that its plans do not wait for
-- approval during a power failure.
local P = policy { name = "shed_load", api = 2, class = "safety", scope = { power_policy = "shed_load" } }

local function battery(vm) return vm.host and vm.host.external.on_battery end

function P.plan(c)
    c:stop(c.vms:where(function(vm) return battery(vm) == 1 end), "its host runs on battery")
    c:start(c.stopped_vms:where(function(vm) return battery(vm) == 0 end), "mains power has returned")
end

return P
