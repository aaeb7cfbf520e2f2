-- Predicts the CPU demand of VMs and hosts from the learned week (c:usual).

local hosts = require "skein.night.hosts"

local M = {}

local SLOT <const> = 1800 -- c:usual() knows half-hours
local GROWS <const> = 1.1 -- a load increase by less than this factor counts as normal variation
local RISES <const> = 1.25 -- the load within one night varies by less than this factor
local NIGHT <const> = 0.6 -- a week has quiet nights only if its lowest load is below this share of its peak
local BURST <const> = 1.5 -- a burst exceeds the load before and after it by this factor ...
local BURST_TIME <const> = 10800 -- ... within these seconds, unlike a working day
local NIGHT_TIME <const> = 28800 -- seconds before the window's end in which a past burst belongs to this night
local LATE <const> = 3600 -- seconds by which the day's load may be late
local DAY <const> = 86400
local IDLE_SHARE <const> = 0.05 -- share of its vCPUs that an idle VM is assumed to use in a load forecast

M.SLOT, M.GROWS, M.RISES = SLOT, GROWS, RISES

-- Returns the factor by which the load usually grows within `time`: at least 1, and 1 without history.
function M.growth(c, time)
    local now, most = c:usual(), 0
    if not now or now <= 0 then return 1 end
    for ahead = 0, time, SLOT // 2 do most = math.max(most, c:usual(ahead) or 0) end
    return math.max(most / now, 1)
end

-- Returns by how many cores a load of `used` cores will rise within `time`. The usual rise is scaled by the ratio of
-- actual to usual load. That ratio is capped, because a high load may only mean that the rise has come early.
local function rise(c, used, time)
    local factor = M.growth(c, time)
    if factor <= GROWS then return 0 end
    local now = c:usual()
    local scale = used < now and used / now or math.min(math.max(used / (now * M.growth(c, SLOT)), 1), RISES)
    return math.max(now * factor * scale - used, 0)
end

-- Returns the VM's weight for dividing a forecast load increase among VMs: its load, but at most its idle vCPUs.
local function weight(vm)
    local used = vm.state == "running" and vm.cpu.used
    if not used or not vm.vcpus then return used or 0 end
    return math.max(math.min(used + IDLE_SHARE * vm.vcpus, vm.vcpus - used), 0)
end

local weights = {} -- cache of each host's total weight, by host name
local function host_weight(host)
    weights[host.name] = weights[host.name] or host.vms:sum(weight)
    return weights[host.name]
end

-- Returns the ratio of the VMs' CPU demand to the CPU time that they get. It is 1 unless the host is saturated.
local function wanting(host)
    if not (host and hosts.is_saturated(host)) then return 1 end
    return 100 / (100 - math.min(host.cpu.psi or 0, 50))
end

local function cores_used(host) return host.cpu.used or 0 end

-- Returns functions that predict the peak CPU demand, in cores, of a VM and of a host within `time` seconds.
-- With `least`, the whole cluster is assumed to need at least that many cores.
function M.within(c, time, least)
    local running = hosts.up(c)
    local used = running:sum(cores_used)
    local more = math.max(rise(c, used, time), (least or 0) - used)
    local share = more > 0 and more / math.max(running:sum(host_weight), 1) or 0
    local function of_host(host)
        if host.state == "standby" then return 0 end
        return host.cpu.util and host.cpu.used * wanting(host) + (share > 0 and share * host_weight(host) or 0)
    end
    return {
        rises = more > 0,
        vm = function(vm) return vm.cpu.used and vm.cpu.used * wanting(vm.host) + (share > 0 and share * weight(vm) or 0) end,
        host = of_host,
        room = function(host, percent)
            local load = host.cpu.cores and of_host(host)
            return load and host.cpu.cores * percent / 100 - load
        end,
    }
end

-- Returns the cores of the highest burst, such as a backup, that is usual in the rest of this night or earlier in the next
-- night, or 0. Hosts that are emptied after a burst would have to be filled again for the next one.
function M.nightly_burst(c)
    local used = hosts.up(c):sum(cores_used)
    local function usual(time) return c:usual(time % (7 * DAY)) or used end
    local function lowest(from, to)
        local load = math.huge
        for time = from, to, SLOT do load = math.min(load, usual(time)) end
        return load
    end
    local left, highest = math.min(c.window.ends_in or NIGHT_TIME, NIGHT_TIME), 0
    for slot = (left - NIGHT_TIME) // SLOT, left // SLOT do
        local time = slot * SLOT % DAY
        local load = usual(time)
        if load > BURST * lowest(time - BURST_TIME, time) and load > BURST * lowest(time, time + BURST_TIME) then
            highest = math.max(highest, load)
        end
    end
    return highest
end

-- Returns the week's highest load, in cores, if the VMs' memory keeps more hosts up than that load would. The time of
-- day then has no effect on the number of hosts.
function M.harmless_peak(c)
    local _, peak = c:usual_range()
    local p, running = c.params, hosts.up(c)
    local cores, memory, committed = running:sum("cpu.cores"), running:sum("mem.capacity"), running:sum("mem.committed")
    if p.wake_all or not (peak and cores and memory and committed) then return nil end
    local share_for_cpu = RISES * peak / (cores * p.cpu_target)
    local share_for_memory = committed / (memory * p.memory_target)
    return share_for_cpu <= share_for_memory and peak or nil
end

-- Returns true if it is too late to pack: the load will rise soon, or is already in the upper half of its weekly range.
function M.soon_day(c)
    if M.growth(c, c.params.last_start) > RISES then return true end
    local least, most = c:usual_range()
    local now = c:usual()
    if not now or least >= NIGHT * most then return false end
    local middle = (least + most) / 2
    if now <= middle then return false end
    -- A load that is long overdue has not repeated, as on a holiday or after a single batch.
    local is_overdue = (c:usual(7 * DAY - LATE) or 0) > middle
    return not is_overdue or hosts.up(c):sum(cores_used) > middle
end

return M
