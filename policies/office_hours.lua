-- office_hours: shuts VMs down outside their hours, and starts them again. Each VM needs two tags:
--   skein vm tag VM power_policy=office_hours hours=08-18
-- The hours can also name days, as in "mon-sat 07:30-20:00".
local P = policy {
    name = "office_hours", api = 2, description = "stops tagged VMs outside their hours",
    params = {
        zone = { type = "string", default = "UTC", doc = "time zone, like Europe/Berlin or +02:00" },
        days = { type = "string", default = "mon-fri", doc = "days of the VMs whose tag names none" },
        early = { type = "duration", default = "15m", min = "0s", doc = "VMs start this much earlier, so that their hosts can wake" },
    },
}

local function should_run(c, vm)
    local hours, zone = vm.tags.hours, c.params.zone
    if not hours then return true end
    if hours:match("^%s*%d") then hours = c.params.days .. " " .. hours end
    local is_open, mistake = c:during(hours, zone)
    if mistake then c:refuse(vm, reject("BAD_HOURS", "%s keeps running: %s", vm, mistake)) return true end
    return is_open or c:during(hours, zone, c.now + c.params.early)
end

function P.plan(c)
    c:stop(c.vms:where(function(vm) return not should_run(c, vm) end), "its hours have ended")
    c:start(c.stopped_vms:where(function(vm) return vm.stopped_by == c.policy and should_run(c, vm) end), "its hours begin")
end

return P
