-- Moves the VM with the most steal time off a busy host, to a host that stays below 70 % CPU.
local P = policy { name = "steal_relief", api = 2 }

function P.plan(c)
    for _, host in ipairs(c.hosts) do
        local steal, vm = host.vms:movable():max("cpu.steal")
        if vm and steal > 20 and (host.cpu.util or 0) > 70 then
            c:move(vm, c.hosts:where(function(h) return (h:after(vm).cpu.util or 100) < 70 end), "%s waits for a CPU", vm)
        end
    end
end

return P
