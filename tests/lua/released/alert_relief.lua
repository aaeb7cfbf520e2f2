-- alert_relief: while an alert of Alertmanager's fires about a host, its busiest VM leaves; one at a time, with a
-- wait for the effect. Which alerts come is Alertmanager's routing; a standing order lets them in.

local P = policy {
    name = "alert_relief", api = 1, goal = "drain", class = "thermal", cooldown = "30m",
    description = "moves the busiest VM off a host about which an alert fires",
    params = {
        alert = { type = "string", default = "", doc = "only alerts of this name; empty: all" },
        wait = { type = "duration", default = "5m", min = "0s", max = "6h",
                 doc = "after a VM has left the host since the alert began, before the next one leaves" },
    },
}

local function alert_of(c, host)
    for _, alert in ipairs(host.alerts) do
        if c.params.alert == "" or alert.name == c.params.alert then return alert end
    end
end

local function alerted(c)
    return c.hosts:where(function(h) return h.state == "up" and alert_of(c, h) ~= nil end)
end

-- Prometheus has not yet seen what the last move from there did. Of moves more than an hour ago nobody knows from where
-- they came: any counts.
local function waits(c, host)
    local since, hour = math.max(alert_of(c, host).since or 0, c.now - c.params.wait), c.now - duration("1h")
    return c.recent_moves:any(function(m) return m.from == host.name and m.at > since end)
        or since < hour and c.vms:any(function(vm) return (vm.last_move or 0) > since and vm.last_move <= hour end)
end

function P.sources(c)
    return alerted(c):where(function(h) return not waits(c, h) end)
end

function P.trigger(c)
    local hosts = P.sources(c)
    if #hosts == 0 then return false, #alerted(c) == 0 and "no alert fires" or "waiting for what the last move did" end
    local alert = alert_of(c, hosts:first())
    return true, string.format("alert %s about %s%s%s", alert.name, hosts:first().name,
                               alert.labels.severity and " (" .. alert.labels.severity .. ")" or "",
                               #hosts > 1 and string.format(", %d hosts have one", #hosts) or "")
end

-- The busiest of those that another host would take; where there is none, the busiest, so that the plan says why.
function P.select(c, host)
    local vms = host.vms:where{ state = "running" }:movable():sort_by("name"):sort_by("cpu.used", "desc")
    for _, vm in ipairs(vms) do
        if vm:destinations():any(function(h) return not alert_of(c, h) end) then return vm end
    end
    return vms:take(1)
end

function P.filter(c, _, host)
    local alert = alert_of(c, host)
    if alert then return reject("ALERT_FIRES", "alert %s fires about %s", alert.name, host.name) end
end

function P.score(_, vm, host)
    return 100 - math.min(host:after(vm).cpu.util or 50, 100), "least busy after the move"
end

return P
