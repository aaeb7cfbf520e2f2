-- A new VM needs the tag project, and a project's VMs may have 16 GiB together.
local P = policy { name = "quota", api = 2 }

function P.allow(c, vm, host) return c.why ~= "placement" or vm.tags.project ~= nil, "the VM has no tag project" end

function P.limits(c)
    return { { name = "MiB", per = "cluster", each = "tags.project", load = "mem.max", max = 16384 } }
end

return P
