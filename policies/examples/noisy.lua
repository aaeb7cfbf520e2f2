-- If an important VM has less than half of its usual cache, the unimportant VM with the most cache leaves its host.
local P = policy { name = "noisy", api = 2 }
local function important(vm) return vm.priority >= 100 end

function P.plan(c)
    local spare = c.hosts:where(function(host) return not host.vms:any(important) end)
    for _, vm in ipairs(c.vms:where(important):where{ external = { llc_mib = true } }) do
        local now, usual = vm.external.llc_mib, c.memory[vm.name] or vm.external.llc_mib
        local _, noisy = vm.host.vms:where(function(other) return not important(other) end):max("external.llc_mib")
        if noisy and now < usual / 2 then c:move(noisy, spare, "%s is short of cache", vm) end
        c.memory[vm.name] = 0.99 * usual + 0.01 * now
    end
end

return P
