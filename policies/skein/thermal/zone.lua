-- skein.thermal.zone: the response of thermal_relief to a rack or a room that loses its cooling.
-- evacuate, prepare and recover return a task, { reason, sources, objective }, or nil if there is nothing to do.

local M = {}

local CPU_PLANNED <const>, MEMORY_PLANNED <const> = 0.7, 0.9 -- shares of the cool hosts; beyond these, more hosts wake
local CPU_PACKED <const> = 0.85
local PACKED_AT_ONCE <const> = 4 -- a plan empties one in this many hosts, and the next plan sees the effect
local MUCH_COOLER <const>, SAFE_INLET <const> = 10, 27
local LOOKOUT_HEADROOM <const> = 2
local LAST_MINUTES <const> = 5 -- enough for a clean shutdown
local PROBE_AFTER <const> = 15 * 60
-- A standing order never approves a plan above its hourly limit, which by default is the number of VMs (60 to 1,000).
local WAVE_LEAST <const>, WAVE_MOST <const> = 50, 500

local function has_vms(host) return #host.vms > 0 end

-- A host in maintenance counts only until its drain has emptied it, because a user may then power it off.
local function is_running(host)
    if host.state == "maintenance" then return has_vms(host) end
    return host.state == "up" or host.state == "cordoned" or host.state == "draining"
end
M.is_running = is_running

local function is_hot(host) return host.thermal.hot_air or host.thermal.state == "failing" end
local function is_failing(host) return is_running(host) and host.thermal.state == "failing" end
local function inlet(host) return host.temp.inlet or 0 end
local function can_wake(host) return host.state == "standby" and host.power.can_wake and host.tags.standby ~= "keep" end

local function justifies(host) return host.thermal.justifies end

local function can_sleep(host)
    return host.state == "up" and host.power.can_wake and host.power.standby_allowed and not host.voter
        and host.tags.standby ~= "never" and justifies(host) ~= "migrate"
end

local function cannot_migrate(vm)
    for _, device in ipairs(vm.devices) do
        if not device.migratable then return true end
    end
    return #(vm.blockers or {}) > 0
end

local function is_tied(c, vm) return cannot_migrate(vm) or (vm.hold_until or 0) > (c.now or 0) end

local function describe(hosts)
    local _, worst = hosts:max(inlet)
    return ("%d host%s losing cooling (%s: %s)"):format(#hosts, #hosts == 1 and " is" or "s are", worst.name, worst.thermal.reason)
end

local function task(reason, sources, objective)
    objective.emergency, objective.goal, objective.n_plus = true, "drain", 0
    return { reason = reason, sources = sources, objective = objective }
end

-- ---- capacity

local Spare = {}

-- Adds a host's capacity to a total, or with sign = -1 removes it.
function Spare.add(spare, host, sign)
    spare.cores = spare.cores + sign * spare.cpu_share * (host.cpu.cores or 0)
    spare.vcpus = spare.vcpus + sign * (host.cpu.capacity or 0)
    spare.memory = spare.memory + sign * MEMORY_PLANNED * (host.mem.capacity or 0)
end

-- Returns the capacity of `takers` that is left if they run the VMs of all `loaded` hosts.
function Spare.of(takers, loaded, cpu_share)
    local spare = { cpu_share = cpu_share, cores = 0, vcpus = 0, memory = 0 }
    for _, host in ipairs(takers) do Spare.add(spare, host, 1) end
    for _, host in ipairs(loaded) do
        spare.cores = spare.cores - (host.cpu.used or 0)
        spare.vcpus = spare.vcpus - (host.cpu.vcpus or 0)
        spare.memory = spare.memory - (host.mem.committed or 0)
    end
    return spare
end

function Spare.suffices(spare) return spare.cores >= 0 and spare.vcpus >= 0 and spare.memory >= 0 end

-- Returns the hosts of the sites that are affected. Other sites take VMs only over a link that allows it.
local function nearby(c, affected)
    local sites = {}
    for _, host in ipairs(affected) do sites[host.site or ""] = true end
    return c.hosts:where(function(h) return sites[h.site or ""] end)
end

-- Returns the cool hosts in standby that the VMs in hot air need.
local function hosts_to_wake(hosts)
    local up = hosts:where{ state = "up" }
    local spare = Spare.of(up:where(function(h) return not is_hot(h) end), hosts:where(is_running), CPU_PLANNED)
    local sleepers = hosts:where(function(h) return can_wake(h) and not is_hot(h) end)
    local wake = {}
    for _, host in ipairs(sleepers:sort_by(function(h) return h.thermal.state == "ok" and 0 or 1 end)) do
        if Spare.suffices(spare) then break end
        wake[#wake + 1] = host
        Spare.add(spare, host, 1)
    end
    return wake
end

local function has_capacity(host, vm)
    return (vm.mem.max or 0) <= (host.mem.free or 0) and (vm.vcpus or 0) <= (host.cpu.capacity or 0) - (host.cpu.vcpus or 0)
end

-- Returns true if one of the hosts has the capacity for a VM of the sources.
local function can_take_any(hosts, sources)
    return sources:any(function(source)
        local _, smallest = source.vms:min("mem.max")
        return smallest ~= nil and hosts:any(function(h) return has_capacity(h, smallest) end)
    end)
end

-- Without a cool zone: returns the hosts in the hottest air whose VMs fit on the other hosts.
-- The second result is the set of hosts that later plans would empty.
local function hosts_to_pack(c, hosts)
    local up = hosts:where{ state = "up" }
    local spare, chosen, later = Spare.of(up, up, CPU_PACKED), {}, {}
    local function stays(vm) return is_tied(c, vm) end
    local candidates = up:where(function(h) return is_hot(h) and can_sleep(h) and not h.vms:any(stays) end)
    for _, host in ipairs(candidates:sort_by(function(h) return has_vms(h) and -inlet(h) or -1000 end)) do
        Spare.add(spare, host, -1)
        if not Spare.suffices(spare) then
            Spare.add(spare, host, 1)
        elseif #chosen < math.max(#up // PACKED_AT_ONCE, 2) then
            chosen[#chosen + 1] = host
        else
            later[host.name] = true
        end
    end
    return chosen, later
end

-- ---- making less heat

-- Returns the failing hosts to power down. While that is safe, one host stays up to see the cooling return.
local function hosts_to_power_down(hosts, failing)
    local sleepers = failing:where(can_sleep)
    local function watches(h) return is_running(h) and is_hot(h) and h.temp.inlet and not (is_failing(h) and can_sleep(h)) end
    local _, lookout = sleepers:min("temp.inlet")
    if not lookout or hosts:any(watches) or (lookout.temp.inlet_headroom or math.huge) <= LOOKOUT_HEADROOM
        or lookout.thermal.minutes_left == 0 then
        return sleepers
    end
    return sleepers:where(function(h) return h.name ~= lookout.name end)
end

-- The tag power_policy lists the policies that may stop the VM.
local function may_stop(c, vm)
    for name in (vm.tags.power_policy or ""):gmatch("[^, ]+") do
        if name == c.policy then return true end
    end
    return false
end

-- Returns the marked VMs of the lowest priorities: at least a third of them, so that a few plans stop them all.
local function vms_to_stop(c, refuges)
    local _, emptiest = refuges:max("mem.free")
    -- An obstacle such as a hold or a failed attempt can end in time for a migration.
    local function may_yet_leave(vm)
        return emptiest ~= nil and has_capacity(emptiest, vm) and not cannot_migrate(vm)
            and (vm.host.thermal.minutes_left or math.huge) > LAST_MINUTES
    end
    local marked = c.vms:where(function(vm)
        return may_stop(c, vm) and vm.state == "running" and vm.persistent ~= false
            and vm.host ~= nil and is_failing(vm.host) and justifies(vm.host) == "stop_vms" and not may_yet_leave(vm)
    end):sort_by("priority")
    if #marked == 0 then return nil end
    local highest = marked[(#marked + 2) // 3].priority
    -- A guest that ignores the request must not keep the others running until the hosts power off.
    return marked:where(function(vm) return vm.priority <= highest or vm.host.thermal.minutes_left == 0 end)
end

-- ---- the tasks

-- The task has `is_stuck` if it probably cannot do more than explain why VMs stay.
function M.evacuate(c)
    local failing = c.hosts:where(is_failing)
    if #failing == 0 then return nil end
    local hosts, hottest = nearby(c, failing), failing:max(inlet)
    local function is_refuge(h)
        return not is_hot(h) or not is_failing(h) and (h.temp.inlet or math.huge) <= math.min(hottest - MUCH_COOLER, SAFE_INLET)
    end
    local sources = failing:where(has_vms)
    local refuges = hosts:where(function(h) return (h.state == "up" or can_wake(h)) and is_refuge(h) end)
    local o = {
        urgent = c.hosts:where(is_hot), make_room = true, stop = vms_to_stop(c, refuges),
        max_moves = math.min(math.max((#c.vms + #c.stopped_vms) // 2, WAVE_LEAST), WAVE_MOST),
        host_cost = { cpu = function(percent) return percent ^ 2 end },
    }
    if c.params.max_moves > 0 then o.max_moves = c.params.max_moves end
    local packed, later = {}, {}
    if #sources > 0 and not can_take_any(refuges, sources) then packed, later = hosts_to_pack(c, hosts) end
    if #packed > 0 then
        o.standby = packed
        o.exclude = function(h) return later[h.name] and reject("HOT_INLET", "%s is the next to be powered down", h.name) end
        return task(describe(failing) .. "; no cool host has capacity, so hosts are powered down", packed, o)
    end

    o.standby = hosts_to_power_down(hosts, failing)
    if #sources == 0 and #o.standby == 0 then return nil end
    o.wake = #sources > 0 and hosts_to_wake(hosts) or nil
    o.exclude = function(h)
        if not is_refuge(h) then return reject("HOT_INLET", "%s is in hot air too: %s", h.name, h.thermal.reason) end
    end
    local evacuation = task(describe(failing), sources, o)
    local function can_leave(vm) return not is_tied(c, vm) end
    evacuation.is_stuck = not o.stop and (#refuges == 0 or not sources:any(function(h) return h.vms:any(can_leave) end))
    return evacuation
end

-- Hosts take minutes to boot, so they wake as soon as the air gets hot.
function M.prepare(c)
    local warming = c.hosts:where(function(h) return is_running(h) and h.thermal.minutes_left and has_vms(h) end)
    local wake = #warming > 0 and hosts_to_wake(nearby(c, warming)) or {}
    return #wake > 0 and task(describe(warming), {}, { wake = wake }) or nil
end

-- Wakes the hosts and starts the VMs that this policy has powered down, once their air has stayed cool.
function M.recover(c)
    local sleepers = c.hosts:where(function(h) return can_wake(h) and h.power.standby_by == c.policy end)
    local wake = sleepers:where(function(h) return not is_hot(h) end)
    if #wake > 0 then return task("the air has stayed cool, so hosts return: " .. wake:names(), {}, { wake = wake }) end

    local start = c.stopped_vms:where(function(vm)
        return vm.stopped_by == c.policy and may_stop(c, vm) and vm.host ~= nil and not is_hot(vm.host)
    end)
    if #start > 0 then return task("the air has stayed cool, so VMs return: " .. start:names(), {}, { start = start }) end

    -- If a whole zone is powered down, one host has to wake to measure the air. An offline neighbour may be an earlier
    -- such host that its BMC has powered off.
    local unwatched = sleepers:where(function(h) return h.thermal.cause == "last_reading" end)
    local probe = unwatched:where(function(h) return not h.neighbours:any{ state = "offline" } end):first()
    if probe and (unwatched:min("age") or 0) >= (probe.thermal.probe_after or PROBE_AFTER) then
        return task(("%s wakes to measure whether the cooling is back"):format(probe.name), {}, { wake = probe })
    end
end

return M
