-- Consolidates from Friday evening to Monday morning, except for backup hosts. Then wakes all hosts without moving VMs.
local ZONE <const> = "Europe/Berlin"
local P = policy {
    name = "weekend", api = 1, goal = "consolidate",
    schedule = {
        { from = "18:00", to = "24:00", days = "fri", zone = ZONE },
        { from = "00:00", to = "24:00", days = "sat,sun", zone = ZONE },
        { from = "00:00", to = "06:00", days = "mon", zone = ZONE },
    },
}

local function asleep(c) return c.hosts:where{ state = "standby" } end

function P.trigger(c)
    if c.window.open then return true, "weekend" end
    return #asleep(c) > 0, #asleep(c) .. " hosts sleep outside the weekend"
end

function P.sources(c)
    return c.window.open and c.hosts or {}
end

function P.objective(c)
    if not c.window.open then return { goal = "balance", wake = asleep(c) } end
    return { awake = c.hosts:where{ tags = { role = "backup" } } }
end

return P
