-- skein.packing.fleet: which hosts `consolidation` needs, which it can spare, and which are overloaded.

local demand = require "skein.packing.demand"
local stays_awake = require("skein.night.hosts").stays_awake

local M = {}

M.NO_RETURN = 6 * 3600 -- seconds in which a VM does not return to the host that it left
M.RELIEVED = 5 -- a relief ends this many percent below cpu_high
local SATURATED <const> = 99 -- percent of CPU use that is an overload after two minutes, even without pressure
local SPARES_MIN <const> = 2 -- a single spare host may not suit the VM

local function is_active(vm) return vm.state == "running" or vm.state == "paused" end

function M.is_empty(host) return host.state == "up" and (#host.vms == 0 or not host.vms:any(is_active)) end

function M.is_spare(host)
    if (host.cpu.cores or 0) <= 0 then return false end
    if host.state == "standby" then return host.power.can_wake and host.tags.standby ~= "keep" end
    return M.is_empty(host)
end

-- Describes a host in use. Its loads are in cores: `now`, `recent` (15 minutes) and `hour`.
-- `cores` leaves room for the expected growth.
local function measure_host(c, fleet, host)
    local vms = host.vms:where(is_active)
    local load = { host = host, n_vms = #vms, cores = host.cpu.cores / fleet.growth, must_stay = stays_awake(host),
                   now = host.cpu.used * demand.unmet_factor(c.params, host), recent = host.cpu.used }
    for _, vm in ipairs(vms) do
        local expected = demand.of_vm(vm, fleet.per_vcpu)
        local rested = vm.last_move and c.now - vm.last_move or math.huge
        fleet.expected[vm] = expected
        if expected then load.recent = load.recent + expected - vm.cpu.used end
        if not expected or not vm.movable or rested < c.params.rest then load.must_stay = true end
        if rested < M.NO_RETURN then fleet.is_settled = false end
    end
    local past = host:history("cpu.util")
    local hour = past:avg("1h")
    load.hour = hour and hour * host.cpu.cores / 100 or load.recent
    load.mean = (load.recent + load.hour) / 2
    load.had_burst = (past:max("1h") or 0) > c.params.cpu_high
    load.is_saturated = host.cpu.util >= SATURATED and (past:min("2m") or 0) >= SATURATED
    return load
end

-- Sets `excess`, the cores that must leave the host, and `is_forecast` if the overload has not been measured.
local function find_overload(p, load)
    local cpu, lasting = load.host.cpu, math.min(load.recent, load.now)
    local vms_wait = cpu.util >= p.cpu_high and (cpu.psi or 0) >= p.pressure
    local is_measured = vms_wait or load.is_saturated or lasting > cpu.cores * p.cpu_high / 100
    load.is_forecast = not is_measured and lasting > load.cores * p.cpu_high / 100
    if is_measured or load.is_forecast then load.excess = load.now - load.cores * (p.cpu_high - M.RELIEVED) / 100 end
end

-- `loads` lists the hosts in use, and `of` has the same entries by host name.
function M.measure(c)
    local p = c.params
    local fleet = { growth = demand.growth(c, p.look_ahead), per_vcpu = demand.per_vcpu(c.vms), is_settled = true,
                    loads = {}, of = {}, expected = {}, excess = 0 }
    local cores, recent, hour = 0, 0, 0
    for _, host in ipairs(c.hosts) do
        if host.state == "up" and not M.is_empty(host) and host.cpu.util then
            local load = measure_host(c, fleet, host)
            find_overload(p, load)
            table.insert(fleet.loads, load)
            fleet.of[host.name] = load
            fleet.excess = fleet.excess + (load.excess or 0)
            cores, recent, hour = cores + load.cores, recent + load.recent, hour + load.hour
        end
    end
    fleet.load = math.max(recent, hour)
    fleet.missing_cores = fleet.load * 100 / (p.cpu_target + p.slack) - cores
    return fleet
end

-- Returns the hosts in use whose load has this field.
function M.hosts_with(c, fleet, field)
    return c.hosts:where(function(host) return fleet.of[host.name] and fleet.of[host.name][field] end)
end

local function idle_watts_per_core(host) return (host.power.idle or 0) / host.cpu.cores end

local function is_kept_before(a, b)
    if a.must_stay ~= b.must_stay then return a.must_stay end
    local watts_a, watts_b = idle_watts_per_core(a.host), idle_watts_per_core(b.host)
    if watts_a ~= watts_b then return watts_a < watts_b end
    if a.cores ~= b.cores then return a.cores > b.cores end
    return a.n_vms > b.n_vms
end

local function memory_target(p, host) return (host.mem.capacity or 0) * p.memory_target / 100 end

-- A relief needs free memory: an average host's for each recent overload, and one more while VMs keep moving.
local function memory_to_spare(p, fleet)
    local free, used, reserves = 0, 0, fleet.is_settled and 0 or 1
    for _, load in ipairs(fleet.loads) do
        local committed = load.host.mem.committed or 0
        free = free + math.max(memory_target(p, load.host) - committed, 0)
        used = used + committed
        if load.had_burst then reserves = reserves + 1 end
    end
    return free - reserves * used / math.max(#fleet.loads, 1)
end

-- Returns the hosts that are left over when the most efficient ones carry the load. The planner chooses among them.
function M.surplus(p, fleet)
    local surplus, kept_cores, spare_memory = {}, 0, memory_to_spare(p, fleet)
    table.sort(fleet.loads, is_kept_before)
    for _, load in ipairs(fleet.loads) do
        local lacks_cpu = kept_cores * p.cpu_target / 100 <= fleet.load
        if load.must_stay or lacks_cpu or memory_target(p, load.host) > spare_memory then
            kept_cores = kept_cores + load.cores
        else
            table.insert(surplus, load.host)
        end
    end
    return surplus
end

-- Returns the set of unused hosts that a relief may use: running hosts first, and then the most efficient ones.
function M.spares(c, fleet)
    local names, cores = {}, math.max(fleet.missing_cores, fleet.excess * 100 / c.params.cpu_target)
    local function must_boot(host) return host.state == "up" and 0 or 1 end
    for i, host in ipairs(c.hosts:where(M.is_spare):sort_by(idle_watts_per_core):sort_by(must_boot)) do
        if i > SPARES_MIN and cores <= 0 then break end
        names[host.name] = true
        cores = cores - host.cpu.cores
    end
    return names
end

return M
