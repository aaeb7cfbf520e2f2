-- consolidation: keeps the VMs on as few hosts as the load needs, at any time of day. The policy packs VMs by their
-- expected usage onto the most efficient hosts, and leaves headroom for bursts. An overloaded host is relieved with as
-- few migrations as possible. Empty hosts enter standby, and wake when the other hosts are too full or the N+k reserve
-- is lost.

local thermal = require "skein.thermal.state"

local P = policy {
    name = "consolidation", api = 1, goal = "consolidate", class = "optimise",
    cooldown = "3m", -- short, so that an overloaded host can give any VM away; packing waits for `rest`
    description = "keeps the fleet on as few hosts as its load needs",
    params = {
        cpu_target = { type = "percent", default = 65, min = 20, max = 90,
                       doc = "CPU use that packed hosts are expected to have, on average" },
        slack = { type = "percent", default = 10, min = 1, max = 30,
                  doc = "so far above cpu_target the average may rise before another host is taken into use" },
        cpu_high = { type = "percent", default = 90, min = 30, max = 100,
                     doc = "CPU use for a quarter of an hour at which a host gives VMs away" },
        pressure = { type = "percent", default = 10, min = 1, max = 100,
                     doc = "CPU pressure at which a host that is above cpu_high gives VMs away at once" },
        memory_target = { type = "percent", default = 90, min = 20, max = 100,
                          doc = "memory of a host given to VMs after a move, at most" },
        memory_pressure = { type = "percent", default = 10, min = 1, max = 100,
                            doc = "memory pressure at which a host takes no VMs" },
        temperature = { type = "celsius", default = 110, min = 40, max = 110,
                        doc = "highest CPU temperature of a destination; 110: only its thermal state counts" },
        temperature_margin = { type = "celsius", default = 8, min = 0, max = 40,
                               doc = "a destination's CPU stays this far below overheating" },
        n_plus = { type = "integer", default = 1, min = 0, max = 4,
                   doc = "hosts whose failure the rest must still carry" },
        empty_spares = { type = "boolean", default = true,
                         doc = "keep the capacity for n_plus on empty hosts; false saves the moves that empty them" },
        rest = { type = "duration", default = "1h", min = "0s", max = "24h",
                 doc = "a host that got a VM is not emptied within this time" },
        look_ahead = { type = "duration", default = "1h", min = "0s", max = "12h",
                       doc = "hosts in use carry what usually comes within this time" },
        max_moves = { type = "integer", default = 1000, min = 1, max = 5000, doc = "most moves in one plan" },
        replica_tag = { type = "string", default = "ha",
                        doc = "VMs with the same value of this tag stay apart; empty: none" },
    },
    needs = { "host.cpu.util" },
}

local NO_RETURN <const> = 6 * 3600 -- seconds in which a VM does not return to the host that it left
local RISES <const> = 1.25 -- no host enters standby if the load usually grows by this factor within look_ahead
local RELIEVED <const> = 5 -- percent below cpu_high to which an overloaded host is brought
local SATURATED <const> = 99 -- percent of CPU use that counts as an overload after two minutes, even without pressure

-- ---- what VMs and hosts can be expected to use, in cores

local function active(host)
    return host.vms:where(function(vm) return vm.state == "running" or vm.state == "paused" end)
end

-- What a host's VMs ask for, as a multiple of what they get: more than 1 where it is full and they wait.
local function wanting(c, host)
    if (host.cpu.util or 0) < c.params.cpu_high then return 1 end
    return 100 / (100 - math.min(host.cpu.psi or 0, 50))
end

-- The mean of a quarter of an hour and of now. Where there is no past, one reading says little: half of the guess is then
-- what the fleet's VMs use for each vCPU.
local function expected_of(vm, per_vcpu)
    local now = vm.cpu.used
    if not now then return nil end
    local past = vm:history("cpu.used"):avg("15m")
    if past then return (3 * past + now) / 4 end
    return vm.vcpus and (now + vm.vcpus * per_vcpu) / 2 or now
end

local function per_vcpu_of(vms)
    local used, vcpus = 0, 0
    for _, vm in ipairs(vms) do
        if vm.state == "running" and vm.cpu.used and vm.vcpus then used, vcpus = used + vm.cpu.used, vcpus + vm.vcpus end
    end
    return vcpus > 0 and used / vcpus or 0
end

-- How many times what is usual now usually comes within look_ahead: at least 1, and 1 where it is not known.
local function growth_of(c)
    local now, most = c:usual(), 0
    if not now or now <= 0 then return 1 end
    for ahead = 0, c.params.look_ahead, 900 do most = math.max(most, c:usual(ahead) or 0) end
    return math.max(most / now, 1)
end

local function stays_awake(host)
    return host.voter or host.power.standby_allowed == false or host.power.can_wake == false or host.tags.standby == "never"
        or (host.power.wakes_24h or 0) >= 2
end

-- One host in use. Its load: now, recent (a quarter of an hour), hour. cores: less by as much as the load usually grows
-- soon. fixed: it is not to be emptied now.
local function survey(c, f, host, vms)
    local it = { host = host, n_vms = #vms, cores = host.cpu.cores / f.growth, fixed = stays_awake(host),
                 now = host.cpu.used * wanting(c, host), recent = host.cpu.used }
    for _, vm in ipairs(vms) do
        local expected = expected_of(vm, f.per_vcpu)
        f.expected[vm] = expected
        if expected then it.recent = it.recent + expected - vm.cpu.used end
        local rests = vm.last_move ~= nil and c.now - vm.last_move < c.params.rest
        it.fixed = it.fixed or not expected or not vm.movable or rests
        f.settled = f.settled and (vm.last_move == nil or c.now - vm.last_move >= NO_RETURN)
    end
    local hour = host:history("cpu.util"):avg("1h")
    it.hour = hour and hour * host.cpu.cores / 100 or it.recent
    return it
end

-- The relief of such a host ignores cooldowns and NO_RETURN, and uses running hosts before it waits for a boot.
local function is_saturated(host)
    return (host.cpu.util or 0) >= SATURATED and (host:history("cpu.util"):min("2m") or 0) >= SATURATED
end

-- Cores that must leave an overloaded host, or nil: its VMs wait now, or it has been too full for a while.
local function excess_of(c, it)
    local cpu, high = it.host.cpu, c.params.cpu_high
    local waits = cpu.util >= high and (cpu.psi or 0) >= c.params.pressure
    local lasts = math.min(it.recent, it.now) > it.cores * high / 100
    return (waits or lasts or is_saturated(it.host)) and it.now - it.cores * (high - RELIEVED) / 100 or nil
end

local function survey_fleet(c)
    local f = { growth = growth_of(c), per_vcpu = per_vcpu_of(c.vms), expected = {}, settled = true, bursts = 0,
                used = {}, of = {}, overloaded = {}, cores = 0, memory = 0, excess = 0 }
    local recent, hour = 0, 0
    for _, host in ipairs(c.hosts) do
        local vms = host.state == "up" and #host.vms > 0 and host.cpu.util and active(host)
        if vms and #vms > 0 then
            local it = survey(c, f, host, vms)
            it.excess = excess_of(c, it)
            f.used[#f.used + 1], f.of[host.name] = it, it
            f.cores, f.memory = f.cores + it.cores, f.memory + (host.mem.committed or 0)
            recent, hour = recent + it.recent, hour + it.hour
            if (host:history("cpu.util"):max("1h") or 0) > c.params.cpu_high then f.bursts = f.bursts + 1 end
            if it.excess then f.overloaded[#f.overloaded + 1], f.excess = host, f.excess + it.excess end
        end
    end
    f.load = math.max(recent, hour)
    f.lacking = f.load * 100 / (c.params.cpu_target + c.params.slack) - f.cores -- cores; above 0: more hosts are wanted
    return f
end

-- ---- which hosts are needed

-- Idle watts for each core; 0 where they are not known, so that such hosts are all alike.
local function hunger(host)
    return (host.power.idle or 0) / host.cpu.cores
end

-- Those that cannot be emptied, then the most efficient, then the largest, then those with the most VMs.
local function is_kept_before(a, b)
    if a.fixed ~= b.fixed then return a.fixed end
    local x, y = hunger(a.host), hunger(b.host)
    if x ~= y then return x < y end
    if a.cores ~= b.cores then return a.cores > b.cores end
    return a.n_vms > b.n_vms
end

-- The hosts that are left over when enough are kept for the fleet's CPU load, and whose memory the others could hold.
-- The search chooses among them.
local function left_over(c, f)
    local cores, free, over = 0, -f.memory, {}
    local function target(it) return (it.host.mem.capacity or 0) * c.params.memory_target / 100 end
    for _, it in ipairs(f.used) do free = free + math.max(target(it), it.host.mem.committed or 0) end
    -- Relief needs free memory: one host's share for each recent overload, and one more while VMs keep moving.
    free = free - (f.bursts + (f.settled and 0 or 1)) * f.memory / math.max(#f.used, 1)
    table.sort(f.used, is_kept_before)
    for _, it in ipairs(f.used) do
        if it.fixed or cores * c.params.cpu_target / 100 <= f.load or target(it) > free then
            cores = cores + it.cores
        else
            over[#over + 1] = it.host
        end
    end
    return over
end

local function is_empty(host) return host.state == "up" and (#host.vms == 0 or #active(host) == 0) end

local function is_spare(host)
    if (host.cpu.cores or 0) <= 0 then return false end
    return is_empty(host) or host.state == "standby" and host.power.can_wake and host.tags.standby ~= "keep"
end

-- Names of hosts that may be taken into use: those that are awake first, then the thrifty ones, as many as have so
-- many cores, and two at least, since one may not suit the VM.
local function spares_for(c, cores)
    local names = {}
    local spares = c.hosts:where(is_spare):sort_by(hunger):sort_by(function(h) return h.state == "up" and 0 or 1 end)
    for i, host in ipairs(spares) do
        if i > 2 and cores <= 0 then break end
        names[host.name], cores = true, cores - host.cpu.cores
    end
    return names
end

local function lacks_reserve(c)
    return c.hosts:any(function(h) return h.state == "standby" and is_spare(h) end) and not c:survives(c.params.n_plus)
end

local fleet
local function look(c)
    if fleet then return fleet end
    fleet = survey_fleet(c)
    if #fleet.overloaded > 0 then
        local saturated = c.hosts:where(function(h) return fleet.of[h.name] and is_saturated(h) end)
        fleet.saturated = #saturated > 0 and saturated or nil
        fleet.spares = spares_for(c, math.max(fleet.lacking, fleet.excess * 100 / c.params.cpu_target))
    elseif lacks_reserve(c) then
        fleet.secures, fleet.over = true, c.hosts:where{ state = "up" }
    else
        fleet.over = left_over(c, fleet)
    end
    return fleet
end

-- ---- the hooks

function P.trigger(c)
    local f = look(c)
    if #f.overloaded > 0 then
        return true, "overloaded: " .. c.hosts:where(function(h) return (f.of[h.name] or {}).excess end):names()
    end
    if f.secures then return true, string.format("the N+%d reserve is lost while hosts are in standby", c.params.n_plus) end
    if f.growth > RISES then return false, "the load usually rises soon" end
    local idle = c.hosts:where(function(h) return h.power.can_wake and is_empty(h) and not stays_awake(h) end)
    if #f.over + #idle == 0 then return false, "no host can be spared" end
    return true, string.format("%d of %d hosts in use are candidates for standby, and %d are empty", #f.over, #f.used, #idle)
end

function P.sources(c)
    local f = look(c)
    return #f.overloaded > 0 and f.overloaded or f.over
end

local function relief(c, f)
    local spare_fill = math.max(c.params.cpu_target, f.saturated and c.params.cpu_high - RELIEVED or 0)
    return {
        unit = "cores",
        load = function(vm) -- a nearly idle VM is not worth a move
            local cores = vm.cpu.used and vm.cpu.used * wanting(c, vm.host)
            return cores and (cores < (vm.host.cpu.cores or 0) / 1000 and 0 or cores)
        end,
        relief = function(host) return f.of[host.name].excess end,
        room = function(host)
            local it = f.of[host.name]
            if not it then return f.spares[host.name] and host.cpu.cores * spare_fill / 100 end
            return math.max(it.cores * c.params.cpu_high / 100 - math.max(it.now, it.recent), 0)
        end,
    }
end

-- Single hosts are filled a little beyond the target: else the last VMs would find no gap that is large enough.
local function packing(c, f)
    return {
        unit = "cores",
        load = function(vm) return f.expected[vm] or 0 end,
        room = function(host)
            local it, fill = f.of[host.name], math.min(c.params.cpu_target + c.params.slack / 2, c.params.cpu_high - RELIEVED)
            return it and math.max(it.cores * fill / 100 - (it.recent + it.hour) / 2, 0)
        end,
    }
end

function P.rules(c) return { { type = "anti-affinity", tag = c.params.replica_tag } } end

function P.objective(c)
    local f, p = look(c), c.params
    local function warmest(host) return thermal.warmest(p, host) end
    local relieves = #f.overloaded > 0
    if f.secures then return { goal = "secure", n_plus = p.n_plus } end
    return {
        goal = relieves and "relieve" or "consolidate", resource = relieves and relief(c, f) or packing(c, f),
        n_plus = p.n_plus, max_moves = p.max_moves, urgent = f.saturated, no_return = not f.saturated and NO_RETURN or nil,
        -- Further moves for the tightest packing pay only in a fleet that has been at rest.
        make_room = f.settled and not relieves, empty_spares = f.settled and p.empty_spares,
        awake = c.hosts:where(stays_awake), host_tier = function(host) return host.cpu.util end,
        limits = { { of = "mem", max = p.memory_target, code = "MEMORY_TARGET", optional = true,
                     advice = "raise the parameter memory_target" },
                   { of = "temp", max = warmest, code = "NO_HEADROOM", optional = true,
                     advice = "change the parameters temperature and temperature_margin" } },
        exclude = function(host)
            if (host.mem.psi or 0) >= p.memory_pressure then return reject("PRESSURE", "%s is under memory pressure", host.name) end
            return thermal.recovering(p, host)
        end,
    }
end

-- The calmest host in use; one that is not in use last, unless the others are too full on average.
function P.score(c, vm, host)
    local f = look(c)
    local it = f.of[host.name]
    if host.state == "standby" and f.saturated then return 0, "%s has to boot first", host.name end
    if not it then return f.lacking > 0 and 100 or 0, "%s is taken into use", host.name end
    local use = 100 * (it.recent + it.hour) / 2 / it.cores
    return math.max(100 - use, 1), "%s is %.0f %% busy on average", host.name, use
end

function P.accept(c, plan)
    local f = look(c)
    local emptying_pays = f.settled or not c.hosts:any(function(h) return h.power.can_wake end)
    return #f.overloaded > 0 or f.secures or #plan.standby > 0 or plan.hosts_freed > 0 and emptying_pays, "no host would enter standby"
end

return P
