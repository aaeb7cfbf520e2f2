-- Decides what night_consolidation does now: spread the VMs, relieve hosts, pack, or restore the reserve.

local forecast = require "skein.night.forecast"
local hosts = require "skein.night.hosts"

local M = {}

M.COOLDOWN = 7200 -- seconds

local DAY <const> = 86400
local CATCH_UP <const> = 3600 -- seconds after a window in which wake_all still applies

local function ends_within(c, time)
    return c.window.open and c.window.ends_in ~= nil and c.window.ends_in <= time
end

-- For wake_all: returns true if the load is about to rise beyond the capacity of the running hosts.
local function day_comes(c)
    if forecast.growth(c, c.params.wake_before) <= forecast.GROWS then return false end
    local used, cores = hosts.up(c):sum("cpu.used"), hosts.up(c):sum("cpu.cores")
    return used and cores and used * forecast.growth(c, c.params.look_ahead) > cores * hosts.relieved(c.params) / 100
end

-- Later in the day, hosts in standby may be the work of `consolidation`, and waking them would undo it.
local function morning(c, sleeping)
    local p, window = c.params, c.window
    if not p.wake_all or not window.open and (window.ended_ago or DAY) > CATCH_UP then return nil end
    local ends = not window.open or ends_within(c, p.wake_before)
    if not ends and not day_comes(c) then return nil end
    if #sleeping > 0 then
        return string.format(ends and "%d hosts are wanted by day" or "%d hosts are wanted: the day's load usually comes now",
                             #sleeping)
    end
    local uneven = window.open and hosts.up(c):deviation("cpu.util")
    return uneven and uneven > p.spread and string.format("CPU use differs by %.0f %% before the day", uneven)
end

local function moved_within(c, vm, time) return vm.last_move ~= nil and c.now - vm.last_move < time end

-- The leader may have woken the last host in standby, days after the packing.
local function was_packed(c)
    return c.hosts:any(function(h) return (h.power.wakes_24h or 0) > 0 end)
        or c.vms:any(function(vm) return moved_within(c, vm, DAY) end)
end

-- Returns the reason for a relief, and the hosts that need it.
-- Outside the window, other policies handle them unless the cluster has been packed.
local function strain(c, sleeping)
    local p, soon = c.params, forecast.within(c, c.params.wake_before)
    local strained = hosts.up(c):where(function(h)
        return hosts.is_overloaded(p, h) or soon.rises and (soon.room(h, p.wake_above) or 0) < 0
    end)
    if #strained == 0 then return nil end
    if #sleeping == 0 and not c.window.open and not was_packed(c) then return nil end
    local now = strained:any(function(h) return hosts.is_overloaded(p, h) end)
    return string.format("%s %sabove %d %% CPU%s%s", strained:names(), now and "" or "will be ", p.wake_above,
                         (soon.rises or c.window.open and forecast.soon_day(c)) and " as the day's load comes" or "",
                         #sleeping > 0 and " while others sleep" or ""), strained
end

-- Returns true if a migration could help an overloaded host. If none can, packing the other hosts continues.
local function can_relieve(c, sleeping, strained, ahead)
    local function room(host) return ahead.room(host, hosts.relieved(c.params)) or 0 end
    local most = math.max(hosts.up(c):max(room) or 0, sleeping:max(room) or 0)
    local function can_leave(vm)
        local load = vm.state == "running" and ahead.vm(vm)
        if not load or load > most or load < vm.host.cpu.cores / 1000 then return false end
        if moved_within(c, vm, M.COOLDOWN) then return true end -- a relief overrides the cooldown
        -- Without a reserve, only a host in standby may have enough memory.
        return vm.movable and (c.params.n_plus == 0 or #vm:destinations{ n_plus = false } > 0)
    end
    return strained:any(function(h) return h.vms:any(can_leave) end)
end

-- Returns the reason to pack, or nil and the reason not to.
local function night(c)
    local p = c.params
    if not c.window.open then return nil, "outside its window" end
    if ends_within(c, math.max(p.last_start, p.wake_all and p.wake_before or 0)) then return nil, "the window ends soon" end
    if p.wake_all and day_comes(c) then return nil, "the day's load usually comes now" end
    if forecast.soon_day(c) and not forecast.harmless_peak(c) then return nil, "the day's load usually comes soon" end
    if c.hosts:any(function(h) return h.state == "draining" and #h.vms:movable() > 0 end) then
        return nil, "a drain has VMs left to move"
    end
    local used = hosts.up(c):where(function(h) return #h.vms > 0 end)
    local idle = hosts.up(c):where(function(h) return #h.vms == 0 and h.power.can_wake and not hosts.stays_awake(h) end)
    if #idle == 0 and used:all(hosts.stays_awake) then
        return nil, "no host can be spared: each is a voter, must stay awake, or cannot be woken"
    end
    local running_reserve = c.limits.reserve == "standby" and 0 or p.n_plus
    if #hosts.up(c) <= 1 + running_reserve and #idle == 0 then return nil, "no host can be spared" end
    return string.format("night: %d hosts in use, %d empty", #used, #idle)
end

-- Returns the phase and its reason, or nil and the reason to do nothing. A phase has a `name`. "strain" and "night" also
-- have a forecast (`ahead`), and "strain" has the hosts to relieve (`strained`).
-- The planner restores the reserve in every phase, so "reserve" is needed only if no other phase applies.
function M.choose(c)
    local p, sleeping = c.params, hosts.asleep(c)
    local to_wake = morning(c, sleeping)
    if to_wake then return { name = "morning" }, to_wake end
    local to_relieve, strained = strain(c, sleeping)
    local to_pack, why_not = night(c)
    local horizon = math.max(p.look_ahead, p.wake_before)
    local ahead = to_relieve and forecast.within(c, horizon)
    if to_relieve and (not to_pack or can_relieve(c, sleeping, strained, ahead)) then
        return { name = "strain", ahead = ahead, strained = strained }, to_relieve
    end
    if to_pack then
        local burst = p.burst_reserve and forecast.nightly_burst(c) or 0
        if burst > 0 then to_pack = string.format("%s, with room for a usual burst of %.0f cores", to_pack, burst) end
        -- A burst is short, so it may fill the hosts as far as a relief does.
        local least = burst * p.cpu_target / hosts.relieved(p)
        if forecast.soon_day(c) then least = math.max(least, forecast.harmless_peak(c)) end
        return { name = "night", ahead = forecast.within(c, horizon, least) }, to_pack
    end
    if #sleeping > 0 and c.limits.restarts and not c:survives(p.n_plus) then
        return { name = "reserve" }, string.format("the N+%d reserve is lost while hosts sleep", p.n_plus)
    end
    return nil, why_not
end

return M
