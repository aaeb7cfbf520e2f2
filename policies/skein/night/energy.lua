-- Weighs the energy that a standby saves against the energy that its plan takes.

local forecast = require "skein.night.forecast"
local hosts = require "skein.night.hosts"

local M = {}

local HORIZON <const> = 43200 -- seconds of standby that count towards a plan's saving

-- Returns the seconds until the hosts that the plan puts into standby will be woken again.
local function sleeps_for(c, plan)
    local p, running = c.params, hosts.up(c)
    local used = running:sum(function(h) return h.cpu.used or 0 end)
    local cores = (running:sum("cpu.cores") or 0) - (plan.standby:sum("cpu.cores") or 0)
    local now, longest = c:usual(), p.wake_all and c.window.ends_in or HORIZON
    for time = 0, now and math.min(longest, HORIZON) or -1, forecast.SLOT // 2 do
        local more = (c:usual(time) or 0) - now
        if more > (forecast.RISES - 1) * now and (p.wake_all or used + more > cores * p.wake_above / 100) then
            return time - p.wake_before
        end
    end
    return longest - p.wake_before
end

-- What a move takes: 0.512 J for each MB carried and 20 J (Liu et al., HPDC 2011).
local function joules_of(plan)
    local sum = 0
    for _, move in ipairs(plan.moves) do sum = sum + 0.512 * 1.05 * move.mib + 20 end
    return sum
end

-- Watts that the VMs' own load takes more after the plan's moves: by the hosts' power curves, as each has learned its own.
-- A move from a thrifty host to a hungry one costs all night.
local function watts_more(plan)
    local sum = 0
    for _, move in ipairs(plan.moves) do
        local there, here = move.to:after(move.vm).power.model, move.from:without(move.vm).power.model
        if there and here then sum = sum + (there - move.to.power.model) - (move.from.power.model - here) end
    end
    return sum
end

-- Joules that the plan saves: the idle watts of its hosts for as long as they sleep, less what the VMs take more
-- elsewhere, and what moving, falling asleep and waking take (each transition what the host draws idle, for as long as it
-- takes to wake); nil where not known.
function M.saves(c, plan)
    local time, sum = sleeps_for(c, plan), -joules_of(plan)
    sum = sum - watts_more(plan) * math.max(time, 0)
    for _, host in ipairs(plan.standby) do
        local watts, wake = host.power.idle or host.power.watts, host.power.wake_seconds or 0
        if not watts then return nil end
        sum = sum + watts * (time - plan.seconds - 2 * wake)
    end
    return sum
end

return M
