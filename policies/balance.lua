-- balance: first relieves contention, starting with the worst host. A host has contention if it is nearly out of CPU or
-- memory, or if its VMs wait for either. Contention overrides the cooldown of the host's VMs. Without contention, the
-- policy evens out CPU use only if the difference is large and persistent. I/O pressure causes no migration, because a
-- VM would use the same shared storage on any host.

local thermal = require "skein.thermal.state"

local P = policy {
    name = "balance", api = 1, goal = "balance", class = "optimise", cooldown = "6h",
    description = "relieves hosts that are short of CPU or memory, and evens out large differences",
    params = {
        cpu_high = { type = "percent", default = 90, min = 20, max = 100,
                     doc = "CPU use above which a host is relieved" },
        memory_high = { type = "percent", default = 90, min = 20, max = 100,
                        doc = "memory use, without caches, above which a host is relieved" },
        pressure = { type = "percent", default = 10, min = 1, max = 100,
                     doc = "CPU or memory pressure at which a host is relieved, and takes no VMs" },
        threshold = { type = "percent", default = 12, min = 2, max = 50,
                      doc = "mean deviation of CPU use at which it is evened out, if a host stays four times this far above the others" },
        gain = { type = "percent", default = 10, min = 1, max = 100,
                 doc = "share of the imbalance that evening out must remove; less if max_moves is small for the fleet" },
        cpu_limit = { type = "percent", default = 80, min = 20, max = 100,
                      doc = "highest CPU use of a destination" },
        memory_limit = { type = "percent", default = 85, min = 20, max = 100,
                         doc = "highest memory use of a destination, when another host is short of memory" },
        temperature = { type = "celsius", default = 110, min = 40, max = 110,
                        doc = "highest CPU temperature of a destination; 110: only its thermal state counts" },
        temperature_margin = { type = "celsius", default = 8, min = 0, max = 40,
                               doc = "a destination's CPU stays this far below overheating" },
        max_moves = { type = "integer", default = 5, min = 1, max = 100, doc = "most moves in one plan" },
        replica_tag = { type = "string", default = "ha",
                        doc = "VMs with the same value of this tag stay apart; empty: none" },
    },
    needs = { "host.cpu.util" },
}

-- what: "cpu" or "mem". Pressure counts only if it has lasted, as far as the history shows.
local function waits(c, host, what)
    local limit = c.params.pressure
    if (host[what].psi or 0) < limit then return false end
    local past = host:history(what .. ".psi")
    return (past:avg("5m") or limit) >= limit and (past:avg("15m") or limit) >= limit
end

local function memory_use(host)
    return host.mem.needed and host.mem.total and 100 * host.mem.needed / host.mem.total or 0
end

-- The CPU use that the host has had throughout that time.
local function lasting(host, time) return math.min(host.cpu.util, host:history("cpu.util"):min(time) or 100) end

local function memory_limit(p, what) return what == "mem" and p.memory_limit or p.memory_high end

local function excluded(p, host)
    if math.max(host.cpu.psi or 0, host.mem.psi or 0) >= p.pressure then
        return reject("PRESSURE", "%s is under CPU or memory pressure itself", host.name)
    end
    return thermal.recovering(p, host)
end

-- A VM keeps its cooldown if its last migration is too recent to show in the measurements, or if it has migrated so
-- often that it probably causes the contention itself.
local function keeps_cooldown(c, vm)
    return not vm.movable and vm.last_move ~= nil and (c.now - vm.last_move < duration("5m") or (vm.moves_24h or 0) >= 5)
end

local function only_rests(c, vm)
    return not vm.movable and vm.last_move ~= nil and c.now - vm.last_move < duration("24h") and not keeps_cooldown(c, vm)
        and vm.state == "running" and #(vm.blockers or {}) == 0 and (vm.hold_until or 0) <= c.now
end

-- Can any VM leave these hosts within the limits? After 50,000 pairs of a VM and a host, the answer is assumed to be yes.
local function can_relieve(c, hosts, what, urgent)
    local p, pairs_left = c.params, 50000
    local function can_leave(vm)
        local rests = urgent and only_rests(c, vm)
        if not (vm.movable or rests) or not vm.cpu.used or what ~= "mem" and vm.cpu.used == 0 then return false end
        pairs_left = pairs_left - #c.hosts
        return pairs_left < 0 or (rests and c.hosts:where{ state = "up" } or vm:destinations{ n_plus = false }):any(function(host)
            if host == vm.host or excluded(p, host) then return false end
            local after = host:after(vm)
            return (after.cpu.util or math.huge) <= p.cpu_limit and memory_use(after) <= memory_limit(p, what)
                and (after.temp.cpu or 0) <= thermal.warmest(p, host)
        end)
    end
    return hosts:any(function(host) return host.vms:any(can_leave) end)
end

-- The most urgent task that can make progress, and its reason. If none can, the most urgent one explains why.
local task
local function assess(c)
    local p, tasks = c.params, {}
    local hosts = c.hosts:where(function(h) return h.state == "up" and h.cpu.util ~= nil end)
    if #hosts < 2 then return nil, "fewer than two hosts with a known load" end
    local short = hosts:where(function(h) return waits(c, h, "mem") or memory_use(h) > p.memory_high end)
    local full = hosts:where(function(h) return h.cpu.util > p.cpu_high and lasting(h, "3m") > p.cpu_high end)
    local waiting = hosts:where(function(h) return waits(c, h, "cpu") end)
    local mean, deviation = hosts:mean("cpu.util"), hosts:deviation("cpu.util")
    c:note("deviation", deviation)
    local most, busiest = hosts:max("cpu.util")
    local others = (mean * #hosts - most) / (#hosts - 1)
    local uneven = deviation >= p.threshold and hosts:max(function(h) return lasting(h, "1h") end) >= others + 4 * p.threshold
    local spread = ("the hosts' CPU use differs by %.1f %% on average; %s is the busiest at %.0f %%"):format(deviation, busiest.name, most)
    -- Hosts are relieved down to this level. Evening out stops at five times the threshold: 60 % by default.
    local level = math.min(uneven and math.max(mean + p.threshold, 5 * p.threshold) or 100, math.max(p.cpu_limit, mean))
    if #full > 0 then
        tasks[1] = { level = level, hosts = hosts, cause = full, contended = true, why = "short of CPU: " .. full:names() }
    end
    if #short > 0 and #short < #hosts and hosts:min(memory_use) < p.memory_limit then
        local first = #full == 0 or short:any(function(h) return waits(c, h, "mem") end) or short:max(memory_use) >= full:max("cpu.util")
        table.insert(tasks, first and 1 or 2, { relieve = "mem", hosts = short, why = "short of memory: " .. short:names() })
    end
    if uneven then
        tasks[#tasks + 1] = { level = level, hosts = hosts, cause = hosts:where(function(h) return h.cpu.util > level end), why = spread }
    end
    if #waiting > 0 and #waiting < #hosts then
        tasks[#tasks + 1] = { relieve = "cpu", hosts = waiting, why = "under pressure: " .. waiting:names() }
    end
    for _, t in ipairs(tasks) do
        if #tasks == 1 or can_relieve(c, t.cause or t.hosts, t.relieve, t.relieve or t.contended) then return t, t.why end
    end
    return tasks[1], tasks[1] and tasks[1].why or spread
end

function P.trigger(c)
    local why
    task, why = assess(c)
    return task ~= nil, why
end

function P.sources() return task and task.hosts end

-- A nearly idle VM does not relieve a busy host, so its move would not pay.
function P.select(c, host)
    local vms = host.vms:where(function(vm) return not keeps_cooldown(c, vm) end)
    if not task or task.relieve == "mem" or host.cpu.util <= c.params.cpu_limit then return vms end
    local least = math.min(host.cpu.cores / 100, host.cpu.used / #host.vms / 4)
    return vms:where(function(vm) return (vm.cpu.used or least) >= least end)
end

function P.rules(c) return { { type = "anti-affinity", tag = c.params.replica_tag } } end

-- A host loses as much of its use as the share of time in which its VMs wait, and any memory above memory_limit.
local function relief(c, what)
    return {
        unit = what == "mem" and "MiB" or "cores",
        load = function(vm) return what == "cpu" and vm.cpu.used or what == "mem" and (vm.mem.used or vm.mem.max) or nil end,
        relief = function(host)
            local excess = what == "mem" and (memory_use(host) - c.params.memory_limit) * (host.mem.total or 0) / 100 or 0
            return math.max(excess, waits(c, host, what) and (host[what].used or 0) * host[what].psi / 100 or 0)
        end,
    }
end

function P.objective(c)
    local p, what = c.params, task and task.relieve
    local urgent = task and (what and task.hosts or task.contended and task.cause) or nil
    local o = {
        max_moves = p.max_moves, urgent = urgent, no_return = duration(urgent and "1h" or "6h"),
        limits = { { of = "cpu", max = p.cpu_limit, code = "CPU_LIMIT", advice = "raise the parameter cpu_limit" },
                   { of = "mem.used", max = memory_limit(p, what), optional = true,
                     advice = "raise the parameter " .. (what == "mem" and "memory_limit" or "memory_high") },
                   { of = "temp", max = function(host) return thermal.warmest(p, host) end, code = "NO_HEADROOM", optional = true,
                     advice = "change the parameters temperature and temperature_margin" } },
        exclude = function(host) return excluded(p, host) end,
    }
    if what then
        o.goal, o.resource = "relieve", relief(c, what)
        o.host_tier = function(host) return (host[what].psi or 0) + (what == "mem" and memory_use(host) or host.cpu.util) end
    elseif task then
        -- The cost doubles with every 2 % above the level, so the busiest host dominates. Below the level, no move pays.
        o.host_cost = { cpu = function(percent)
            local above = percent - task.level
            return above <= 0 and 0 or 1000 * 2 ^ (math.min(above, 54) / 2) * math.max(above - 53, 1)
        end }
        o.even, o.weights = "cpu", { move = 500, move_gib = 20 }
    end
    return o
end

-- A plan that uses all its moves is the first of several, and answers for four hosts per move.
function P.accept(c, plan)
    if not task or task.relieve or task.contended then return true end
    local before, after = plan.imbalance_before, plan.imbalance_after
    local reach = #plan.moves >= c.params.max_moves and math.min(4 * #plan.moves / #task.hosts, 1) or 1
    if after <= before * (1 - c.params.gain * reach / 100) then return true end
    local why = ("imbalance would only fall from %.1f to %.1f %%"):format(before, after)
    c:refuse(plan.moves:first().from, reject("NO_GAIN", "%s", why))
    return false, why
end

return P
