-- After five minutes of I/O pressure, moves the VM with the highest disk throughput to the host with the lowest
-- pressure.
local P = policy { name = "io_relief", api = 1, goal = "drain" }

function P.sources(c) return c.hosts:where(function(h) return h:history("io.psi"):above(20, "5m") end) end
function P.trigger(c) return #P.sources(c) > 0, #P.sources(c) .. " hosts have lasting I/O pressure" end

function P.select(c, host)
    return host.vms:movable():where(function(vm) return (vm.io or 0) > 0 end):sort_by("io", "desc"):take(1)
end

function P.filter(c, vm, host)
    if (host.psi_io or 100) > 10 then return reject("IO_PRESSURE", "the disks of %s are busy", host.name) end
end

function P.score(c, vm, host) return 100 - (host.psi_io or 100) end

return P
