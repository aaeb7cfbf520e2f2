-- No host's local pool is more than 85 % full.
local P = policy { name = "pool_relief", api = 2, copy_storage = true }

local function pool(host)
    for _, one in ipairs(host.storage or {}) do
        if one.name == "local" and one.total and one.free then return one end
    end
end
local function used(host) return pool(host) and pool(host).total - pool(host).free end
local function most(host) return pool(host) and 0.85 * pool(host).total end

function P.limits(c) return { { name = "MiB of local disks", load = "local_disk", used = used, max = most } } end

return P
