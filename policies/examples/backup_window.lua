-- No policy moves a VM with the tag backup=01-03 between 01:00 and 03:00 UTC.
-- steal_relief_test.lua tests this policy.
local P = policy { name = "backup_window", api = 2 }

function P.allow(c, vm, host)
    local from, to = (vm.tags.backup or ""):match("^(%d+)%-(%d+)$")
    if not from or c.why ~= "policy" or host == vm.host then return true end
    if (c.utc.hour - from) % 24 < (to - from) % 24 then return reject("BACKUP_WINDOW", "%s is being backed up", vm) end
end

return P
