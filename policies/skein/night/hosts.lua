-- The groups of hosts that night_consolidation tells apart.

local M = {}

-- The hosts in standby that this policy may wake.
function M.asleep(c)
    return c.hosts:where(function(h)
        return h.state == "standby" and h.power.can_wake and h.tags["standby"] ~= "keep"
    end)
end

function M.up(c) return c.hosts:where{ state = "up" } end

function M.stays_awake(host)
    if host.voter and not host.power.spare_voter then return true end
    return host.power.can_wake == false or host.power.standby_allowed == false or host.tags.standby == "never"
end

function M.is_saturated(host) return (host.cpu.util or 0) >= 98 end

-- Returns true if the host is overloaded. A short burst counts only if it nearly saturates the host.
function M.is_overloaded(p, host)
    local util = host.cpu.util or 0
    if util <= p.wake_above then return false end
    return util > (p.wake_above + 100) / 2 or (host:history("cpu.util"):avg("5m") or util) > p.wake_above
end

-- Returns the target CPU use of a relief. The value lies between the packing limit and the overload threshold, so that
-- packing and relief do not undo each other.
function M.relieved(p) return math.min((p.cpu_target + p.wake_above) / 2, p.wake_above) end

return M
