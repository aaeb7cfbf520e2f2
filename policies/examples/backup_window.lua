-- A guard that keeps optimising policies from moving a VM with the tag backup=01-03 between 01:00 and 03:00 UTC. A
-- guard also checks skein place and skein start, so the filter allows a VM that is only starting.
-- steal_relief_test.lua tests this guard.
local P = policy { name = "backup_window", api = 1, guards = true }

function P.trigger(c) return false, "this policy is only a guard" end

function P.filter(c, vm, host)
    local from, to = (vm.tags.backup or ""):match("^(%d+)%-(%d+)$")
    if vm.starting then return end
    if from and (c.utc.hour - tonumber(from)) % 24 < (tonumber(to) - tonumber(from)) % 24 then
        return reject("BACKUP_WINDOW", "%s is being backed up", vm.name)
    end
end

return P
