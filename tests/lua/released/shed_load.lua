-- Shuts down the VMs with the tag power_policy=shed_load while their host runs on battery, and starts them again
-- when mains power returns. Does nothing if the UPS state is unknown. Needs the external value
-- external.host.on_battery, which is 1 on battery. To react only after five minutes, use a query such as min by
-- (host) (min_over_time(ups_on_battery[5m])). Make the policy automatic, so that its plans do not wait for
-- approval during a power failure.
local P = policy { name = "shed_load", api = 1, class = "safety" }

local function battery(vm) return vm.tags.power_policy == P.name and vm.host and vm.host.external.on_battery end

function P.objective(c)
    return {
        stop = c.vms:where(function(vm) return vm.state == "running" and battery(vm) == 1 end),
        start = c.vms:where(function(vm) return vm.stopped_by == c.policy and battery(vm) == 0 end),
    }
end

function P.trigger(c)
    local todo = P.objective(c)
    return #todo.stop + #todo.start > 0, ("%d VMs to stop on battery, %d to start"):format(#todo.stop, #todo.start)
end

return P
