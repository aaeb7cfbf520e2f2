-- After five minutes of I/O pressure, moves the VM with the highest disk throughput to a host with quiet disks.
local P = policy { name = "io_relief", api = 2 }

function P.plan(c)
    local quiet = c.hosts:where(function(host) return (host.psi_io or 100) <= 10 end)
    for _, host in ipairs(c.hosts) do
        local _, busiest = host.vms:movable():max("io")
        if busiest and host:history("io.psi"):above(20, "5m") then c:move(busiest, quiet, "I/O pressure on %s", host) end
    end
end

return P
