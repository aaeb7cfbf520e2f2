-- No host has more vCPUs per core than 125 % of the average of the running hosts.
local P = policy { name = "even_vcpus", api = 2 }

function P.limits(c)
    if c.why ~= "policy" then return {} end -- an even spread is no reason to refuse a new VM
    local up = c.hosts:where{ state = "up" }
    local vcpus, cores = up:sum("cpu.vcpus"), up:sum("cpu.cores")
    if not vcpus or not cores or cores == 0 then return {} end
    local largest = c.vms:max("vcpus") or 0 -- every VM must fit somewhere
    local function share(host) return host.cpu.cores and math.max(math.ceil(1.25 * vcpus / cores * host.cpu.cores), largest) end
    return { { name = "vCPUs", load = "vcpus", max = share } }
end

return P
