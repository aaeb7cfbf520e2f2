-- Migrates VMs off each host whose vCPU ratio exceeds the cluster's average by more than 25 %.
local P = policy { name = "even_vcpus", api = 1, goal = "relieve" }

local function excess(c) -- returns a function that gives a host's excess vCPUs
    local up = c.hosts:where{ state = "up" }
    local vcpus, cores = up:sum("cpu.vcpus"), up:sum("cpu.cores")
    return function(host)
        if not (vcpus and cores and cores > 0 and host.cpu.vcpus and host.cpu.cores) then return 0 end
        return host.cpu.vcpus - math.ceil(1.25 * vcpus / cores * host.cpu.cores)
    end
end

function P.sources(c)
    local over = excess(c)
    return c.hosts:where(function(h) return over(h) > 0 end)
end

function P.trigger(c) return #P.sources(c) > 0, #P.sources(c) .. " hosts have too many vCPUs" end

function P.objective(c)
    local over = excess(c)
    return { resource = { unit = "vCPUs", load = function(vm) return vm.vcpus end, relief = over,
                          room = function(host) return math.max(-over(host), 0) end } }
end

return P
