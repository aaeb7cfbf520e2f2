-- Moves the VM with the most steal time off a busy host, to a host that stays below 70 % CPU.
local P = policy { name = "steal_relief", api = 1, goal = "drain" }

local function starved(vm) return (vm.cpu.steal or 0) > 20 end

function P.sources(c) return c.hosts:where(function(h) return (h.cpu.util or 0) > 70 and h.vms:any(starved) end) end
function P.trigger(c) return #P.sources(c) > 0, #P.sources(c) .. " hosts have VMs that wait for a CPU" end
function P.select(c, host) return host.vms:movable():where(starved):sort_by("cpu.steal", "desc"):take(1) end

function P.objective(c)
    return { limits = { { of = "cpu", max = 70 } }, host_cost = { cpu = function(percent) return percent ^ 2 end } }
end

return P
