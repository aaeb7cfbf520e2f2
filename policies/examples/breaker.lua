-- Limits the power draw of each host on weekday nights.
local P = policy {
    name = "breaker", api = 2,
    schedule = { from = "20:00", to = "07:00", days = "mon-fri", zone = "Europe/Berlin" },
    params = { watts = { type = "number", default = 200, min = 50, doc = "per host" } },
}

-- Estimates a VM's power draw as its share of the host's power above idle.
local function draw(vm)
    local host = vm.host
    if not (host and host.power.watts and host.power.idle and host.cpu.used and vm.cpu.used) then return 10 * vm.vcpus end
    return math.max(host.power.watts - host.power.idle, 0) * vm.cpu.used / math.max(host.cpu.used, 0.1)
end

function P.limits(c)
    return { { name = "W", used = "power.watts", load = draw, max = c.params.watts } }
end

return P
