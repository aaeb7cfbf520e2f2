-- VMs with the tag disk=nvme prefer the hosts with that tag.
local P = policy { name = "prefer_nvme", api = 2, scope = { disk = "nvme" } }

function P.prefer(c, vm, host) return host.tags.disk == "nvme" end

return P
