-- A guard that keeps optimising policies and skein place away from a host on which two migrations or starts failed
-- within the last hour. steal_relief_test.lua tests this guard.
local P = policy { name = "avoid_failing", api = 1, guards = true }

function P.trigger(c) return false, "this policy is only a guard" end

function P.filter(c, vm, host)
    local failures = #c.recent_failures:where{ to = host.name }
    if failures >= 2 then return reject("FAILING", "%d VMs recently failed to reach %s", failures, host.name) end
end

return P
