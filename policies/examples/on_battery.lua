-- Empties the hosts that run on battery, and keeps all VMs away from them. VMs with a high priority get the remaining
-- capacity first. Needs the external value external.host.on_battery, which is 1 on battery. Make the policy automatic,
-- so that its plans do not wait for approval during a power failure.
local P = policy { name = "on_battery", api = 2, class = "safety", cooldown = "0s" }

function P.allow(c, vm, host)
    if host == vm.host and (vm.tags.power_policy or ""):find("shed_load", 1, true) then return true end -- shed_load shuts it down
    if host.external.on_battery == 1 then return false, "the host runs on battery" end
    return true
end

return P
