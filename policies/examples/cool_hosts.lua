-- No VM moves to a host whose CPU would then be warm. A hot host loses the VM that heats it most, one at a time.
local P = policy { name = "cool_hosts", api = 2 }

local WARM, HOT = 70, 78 -- °C; the gap keeps VMs from moving back and forth

function P.allow(c, vm, host)
    if host == vm.host then return true end
    local celsius = host:after(vm).temp.cpu -- nil without a sensor
    if celsius and celsius > WARM then return false, ("its CPU would reach %.0f °C"):format(celsius) end
    return true
end

local function is_cooling_down(c, host)
    return c.recent_moves:any(function(move) return move.from == host.name and c.now - move.at < 600 end)
end

function P.plan(c)
    for _, host in ipairs(c.hosts) do
        local _, vm = host.vms:movable():max("heat")
        if vm and (host.temp.cpu or 0) > HOT and not is_cooling_down(c, host) then
            c:move(vm, c.hosts, "%s is at %.0f °C", host, host.temp.cpu)
        end
    end
end

return P
