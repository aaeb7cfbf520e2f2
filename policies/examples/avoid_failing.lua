-- No VM goes to a host on which two migrations or starts failed within the last hour. Its VMs may stay.
-- steal_relief_test.lua tests this policy.
local P = policy { name = "avoid_failing", api = 2 }

function P.allow(c, vm, host)
    local failures = c.recent_failures:count{ to = host.name }
    if host ~= vm.host and failures >= 2 then return reject("FAILING", "%d VMs recently failed to reach %s", failures, host) end
end

return P
