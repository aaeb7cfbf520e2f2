local P = policy { name = "careful_drain", api = 2, goal = "drain", class = "drain", cooldown = "0s" }

local function leaving(c)
    return c.hosts:where(function(h) return h.state == "draining" and #h.vms > 0 end)
end

function P.trigger(c)
    if #leaving(c) == 0 then return false, "no host is draining" end
    return true, "draining " .. leaving(c):names()
end

function P.sources(c)
    return leaving(c)
end

-- Prefer racks whose other hosts are cool.
function P.score(c, vm, host)
    local rack = host.neighbours:mean("temp.cpu") or host.temp.cpu
    return rack and 100 - rack or 0
end

function P.permit(c, move)
    if move.vm.tags.tier ~= "gold" then return allow() end
    if move.seconds > 600 then return deny("TOO_LONG", "%s would take %.0f s", move.vm.name, move.seconds) end
    return wait{ approvers = "dba", timeout = "2h", reason = "gold" }
end

function P.migration(c, move)
    if move.vm.tags.tier == "gold" then return { downtime_ms = 100 } end
end

return P
