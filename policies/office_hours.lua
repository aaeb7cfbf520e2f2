-- office_hours: shuts VMs down outside their hours, and starts them again. Each VM needs two tags:
--   skein vm tag VM power_policy=office_hours hours=08-18
-- The hours can also name days, as in "mon-sat 07:30-20:00".
local P = policy {
    name = "office_hours", api = 2, description = "stops tagged VMs outside their hours",
    params = {
        zone = { type = "zone", default = "UTC", doc = "time zone, like Europe/Berlin or +02:00" },
        days = { type = "string", default = "mon-fri", doc = "days of the VMs whose tag names none" },
        early = { type = "duration", default = "15m", min = "0s", doc = "VMs start this much earlier, so that their hosts can wake" },
    },
}

local function hours_of(c, vm)
    local hours = vm.tags.hours
    if hours and hours:match("^%s*%d") then return c.params.days .. " " .. hours end
    return hours
end

local function should_run(c, vm)
    local hours, zone = hours_of(c, vm), c.params.zone
    if not hours then return true end
    local is_open, mistake = c:during(hours, zone)
    if mistake then c:refuse(vm, reject("BAD_HOURS", "%s keeps running: %s", vm, mistake)) return true end
    return is_open or c:during(hours, zone, c.now + c.params.early)
end

local function announce(c, vm, known)
    local hours = hours_of(c, vm)
    if not hours then return end
    known[hours] = known[hours] or { c:next_window(hours, c.params.zone) }
    local opens, closes = table.unpack(known[hours])
    if not opens then return end
    if vm.state == "stopped" then c:announce(vm, opens - c.params.early) else c:announce(vm, closes) end
end

function P.plan(c)
    c:stop(c.vms:where(function(vm) return not should_run(c, vm) end), "its hours have ended")
    c:start(c.stopped_vms:where(function(vm) return vm.stopped_by == c.policy and should_run(c, vm) end), "its hours begin")
    local known = {}
    for _, vm in ipairs(c.vms) do announce(c, vm, known) end
    for _, vm in ipairs(c.stopped_vms) do announce(c, vm, known) end
end

return P
