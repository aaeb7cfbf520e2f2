-- alert_relief: while an Alertmanager alert fires for a host, its busiest VM leaves. The next one waits for the effect.
-- Alertmanager's routing decides which alerts arrive, and a standing order admits them.

local P = policy {
    name = "alert_relief", api = 2, goal = "relieve", class = "thermal", cooldown = "30m",
    description = "moves the busiest VM off a host for which an alert fires",
    params = {
        alert = { type = "string", default = "", doc = "act only on alerts with this name; empty means all alerts" },
        wait = { type = "duration", default = "5m", min = "0s", max = "6h",
                 doc = "time between two moves off the same host" },
        replica_tag = { type = "string", default = "ha", doc = "VMs with the same value of this tag are kept apart" },
    },
}

local function alert_of(c, host)
    for _, alert in ipairs(host.alerts) do
        if c.params.alert == "" or alert.name == c.params.alert then return alert end
    end
end

-- Prometheus has not yet seen the effect of the last move. recent_moves covers one hour; before that, any move counts.
local function waits(c, host)
    local since, hour = math.max(alert_of(c, host).since or 0, c.now - c.params.wait), c.now - duration("1h")
    return c.recent_moves:any(function(m) return m.from == host.name and m.at > since end)
        or since < hour and c.vms:any(function(vm) return (vm.last_move or 0) > since and vm.last_move <= hour end)
end

local sources

function P.trigger(c)
    local alerted = c.hosts:where(function(h) return h.state == "up" and alert_of(c, h) ~= nil end)
    sources = alerted:where(function(h) return not waits(c, h) end)
    if #sources == 0 then return false, #alerted == 0 and "no alert fires" or "waiting for the effect of the last move" end
    local alert = alert_of(c, sources:first())
    return true, string.format("alert %s about %s%s%s", alert.name, sources:first().name,
                               alert.labels.severity and " (" .. alert.labels.severity .. ")" or "",
                               #sources > 1 and string.format(", %d hosts have an alert", #sources) or "")
end

function P.sources() return sources end

function P.rules(c) return { { type = "anti-affinity", tag = c.params.replica_tag } } end

local function one() return 1 end

-- One VM leaves each host: the busiest one that another host can take. It goes to the least busy host.
function P.objective(c)
    return {
        resource = { unit = "VM", load = one, relief = one }, no_return = duration("6h"),
        move_cost = function(vm) return 1e6 / (1 + (vm.cpu.used or 0)) end,
        host_cost = { cpu = function(percent) return percent * percent / 20 end },
        exclude = function(host)
            local alert = alert_of(c, host)
            return alert and reject("ALERT_FIRES", "alert %s fires for %s", alert.name, host.name)
        end,
    }
end

return P
