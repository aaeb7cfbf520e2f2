-- maintenance_drain: empties hosts that are draining or in maintenance, and spreads their VMs over the other hosts.
-- If a VM fits nowhere, other VMs move to make room. If that fails too, the VM stays and the plan says why.

local P = policy {
    name = "maintenance_drain", api = 1, goal = "drain", class = "drain", cooldown = "0s",
    description = "empties hosts that are draining or in maintenance",
    params = {
        cpu_limit = { type = "percent", default = 90, min = 20, max = 100,
                      doc = "highest CPU use of a destination" },
        temperature_margin = { type = "celsius", default = 3, min = 0, max = 40,
                               doc = "a destination's CPU stays this far below its maximum temperature" },
        replica_tag = { type = "string", default = "ha",
                        doc = "VMs with the same value of this tag stay apart if possible; empty: none" },
    },
}

local function is_active(vm) return vm.state ~= "stopped" and vm.state ~= "crashed" end

function P.sources(c)
    return c.hosts:where(function(h) return (h.state == "draining" or h.state == "maintenance") and h.vms:any(is_active) end)
end

function P.trigger(c)
    local hosts = P.sources(c)
    return #hosts > 0, #hosts > 0 and "draining " .. hosts:names() or "no host is being drained"
end

function P.rules(c) return { { type = "anti-affinity", tag = c.params.replica_tag } } end

-- The limits are optional: an unknown load or temperature must not stop a drain.
function P.objective(c)
    local function warmest(host) return host.temp.cpu_max and host.temp.cpu_max - c.params.temperature_margin end
    return {
        make_room = true,
        limits = { { of = "cpu", max = c.params.cpu_limit, code = "CPU_LIMIT", optional = true },
                   { of = "temp", max = warmest, code = "NO_HEADROOM", optional = true } },
    }
end

return P
