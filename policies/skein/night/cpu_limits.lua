-- How much CPU load night_consolidation puts on a host. `ahead` is a result of forecast.within().

local hosts = require "skein.night.hosts"

local M = {}

-- Returns the CPU limit for packing. Packed hosts have little headroom, so each VM counts with its recent peak, and
-- each host keeps enough capacity for its peak of the last hour.
function M.for_packing(p, ahead)
    return {
        unit = "cores",
        load = function(vm)
            local used = vm.cpu.used
            return used and ahead.vm(vm) + math.max((vm:history("cpu.used"):p(95, "15m") or 0) - used, 0)
        end,
        room = function(host)
            local room, peak = ahead.room(host, p.cpu_target), host:history("cpu.util"):max("1h")
            return room and peak and math.min(room, (p.wake_above - peak) * host.cpu.cores / 100) or room
        end,
    }
end

-- Returns true if no host can wake, and no VM of these hosts fits elsewhere within the usual limit.
local function is_stuck(c, ahead, strained)
    if #hosts.asleep(c) > 0 then return false end
    local most = hosts.up(c):max(function(h) return ahead.room(h, hosts.relieved(c.params)) or 0 end) or 0
    local function fits(vm) return vm.state == "running" and (ahead.vm(vm) or 0) <= most end
    return not strained:any(function(h) return h.vms:any(fits) end)
end

-- Returns the CPU limit for a relief. If a host is saturated and the whole cluster is busy, the limit is higher,
-- because waking a host takes minutes. The same applies if the host would otherwise stay saturated.
function M.for_relief(c, ahead, strained)
    local p = c.params
    local lacks_room = hosts.up(c):sum(function(h) return ahead.room(h, p.cpu_target) or 0 end) < 0
    local fills_hosts = strained:any(hosts.is_saturated) and (lacks_room or is_stuck(c, ahead, strained))
    local level = fills_hosts and p.wake_above - 1 or hosts.relieved(p)
    return {
        unit = "cores",
        load = function(vm) -- a nearly idle VM is not worth a move
            local load = ahead.vm(vm)
            return load and (load < (vm.host and vm.host.cpu.cores or 0) / 1000 and 0 or load)
        end,
        room = function(host)
            local room = ahead.room(host, level)
            return room and math.max(room, 0)
        end,
        relief = function(host) return -ahead.room(host, level) end,
    }
end

return M
