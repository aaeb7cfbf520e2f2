-- balance: evens out what hosts really use (CPU time and pressure, not what was requested), when the
-- difference is large enough to matter and the plan mends enough of it. A host that lasts under pressure
-- gives VMs away however even the fleet is; one that is short of memory goes first. Pressure of I/O moves
-- nothing: mostly it is of storage that hosts share, and a VM takes its I/O along.

local P = policy {
    name = "balance", api = 1, goal = "balance", class = "optimise", cooldown = "6h",
    description = "evens out the hosts' use",
    params = {
        threshold = { type = "percent", default = 12, min = 2, max = 50,
                      doc = "mean deviation of the hosts' CPU use at which something is done" },
        gain = { type = "percent", default = 10, min = 1, max = 100,
                 doc = "part of the imbalance that a plan must mend; less where max_moves are few for the fleet" },
        cpu_limit = { type = "percent", default = 80, min = 20, max = 100,
                      doc = "CPU use of a destination after the move, at most" },
        temperature = { type = "celsius", default = 72, min = 40, max = 110,
                        doc = "CPU temperature of a destination after the move, at most: below what thermal_relief calls hot" },
        temperature_margin = { type = "celsius", default = 10, min = 0, max = 40,
                               doc = "a destination's CPU stays this far below its maximum" },
        memory_limit = { type = "percent", default = 85, min = 20, max = 100,
                         doc = "memory in use of a destination after the move, at most, where another host is short of it" },
        pressure = { type = "percent", default = 10, min = 1, max = 100,
                     doc = "pressure of CPU or memory at which a host is to give VMs away, and takes none" },
        max_moves = { type = "integer", default = 5, min = 1, max = 100,
                      doc = "moves of one plan at most" },
    },
    needs = { "host.cpu.util" },
}

-- what: "cpu" or "mem"
local function pressed(c, host, what)
    return (host[what].psi or 0) >= c.params.pressure
end

-- Now, and for a quarter of an hour as far as that is known: what passes by itself needs no move, and after one the
-- host must show anew that it was not enough.
local function stays_pressed(c, host, what)
    if not pressed(c, host, what) then return false end
    local past, limit = host:history(what .. ".psi"), c.params.pressure
    return (past:avg("5m") or limit) >= limit and (past:avg("15m") or limit) >= limit
end

local function known(c)
    return c.hosts:where(function(h) return h.state == "up" and h.cpu.util ~= nil end)
end

-- Hosts under pressure that lasts, where others could help.
local function strained(c, what)
    local hosts = known(c)
    local hot = hosts:where(function(h) return stays_pressed(c, h, what) end)
    return #hot < #hosts and hot or hot:take(0)
end

function P.trigger(c)
    local hosts = known(c)
    if #hosts < 2 then return false, "fewer than two hosts with a known load" end
    local deviation, short, hot = hosts:deviation("cpu.util"), strained(c, "mem"), strained(c, "cpu")
    c:note("deviation", deviation)
    if #short > 0 then return true, "short of memory: " .. short:names() end
    if #hot > 0 then return true, "under pressure: " .. hot:names() end
    if deviation < c.params.threshold then
        return false, string.format("the hosts' CPU use differs by %.1f %%", deviation)
    end
    return true, string.format("the hosts' CPU use differs by %.1f %%", deviation)
end

-- Only hosts above the mean, or under pressure, give VMs away.
function P.sources(c)
    local short = strained(c, "mem")
    if #short > 0 then return short end
    local hosts = known(c)
    local mean = hosts:mean("cpu.util")
    return hosts:where(function(h) return h.cpu.util > mean or pressed(c, h, "cpu") end)
end

-- Hosts are used alike, and yet something waits on one of them: evenness has nothing to offer it.
local function only_relieves(c)
    return #strained(c, "mem") > 0 or known(c):deviation("cpu.util") < c.params.threshold
end

-- The filter sees one arrival at a time; this holds the limit for all of them together.
local function cores(c)
    return {
        unit = "cores",
        load = function(vm) return vm.cpu.used end,
        room = function(host)
            local all, used = host.cpu.cores, host.cpu.used
            return all and used and math.max(all * c.params.cpu_limit / 100 - used, 0)
        end,
    }
end

local function memory(c)
    return {
        unit = "MiB",
        load = function(vm) return vm.mem.used or vm.mem.max end,
        room = function(host)
            local all, used = host.mem.total, host.mem.needed
            return all and used and math.max(all * c.params.memory_limit / 100 - used, 0)
        end,
    }
end

-- As much of what a host uses as the part of the time in which something waits for it.
local function relief(c)
    local what = #strained(c, "mem") > 0 and "mem" or "cpu"
    local resource = what == "mem" and memory(c) or cores(c)
    resource.relief = function(host)
        return stays_pressed(c, host, what) and (host[what].used or 0) * host[what].psi / 100 or 0
    end
    return { goal = "relieve", max_moves = c.params.max_moves, resource = resource }
end

-- The goal's own weights are made for some 30 hosts. Among twice as many a move changes the imbalance half as much, and
-- is worth the same.
local function weights(c)
    local hosts = #known(c)
    if hosts <= 30 then return nil end
    return { imbalance = 1000 * hosts // 30, overload = 1, soft_rule = 20000, move = 500, move_gib = 20, score = 10 }
end

function P.objective(c)
    if only_relieves(c) then return relief(c) end
    return { max_moves = c.params.max_moves, safety = c.params.cpu_limit, resource = cores(c), weights = weights(c) }
end

-- The CPU temperature above which a host takes nothing, else thermal_relief would have to begin.
local function warmest(c, host)
    return math.min(c.params.temperature, (host.temp.cpu_max or math.huge) - c.params.temperature_margin)
end

function P.filter(c, vm, host)
    local after, source = host:after(vm), vm.host
    local cpu, celsius, most = after.cpu.util, after.temp.cpu, warmest(c, host)
    if not cpu then return reject("UNKNOWN_LOAD", "the load of %s or %s is not known", vm.name, host.name) end
    if pressed(c, host, "cpu") then return reject("PRESSURE", "%s is under pressure itself", host.name) end
    if pressed(c, host, "mem") then return reject("PRESSURE", "%s is short of memory", host.name) end
    if cpu > c.params.cpu_limit then
        return reject("CPU_LIMIT", "%s would reach %.0f %% CPU", host.name, cpu)
    end
    if celsius and celsius > most then return reject("NO_HEADROOM", "%s would reach %.0f °C", host.name, celsius) end
    if not settled(host, "temp.cpu", most, most - 5, "10m") then
        return reject("RECOVERING", "%s was too hot a moment ago", host.name)
    end
    -- The destination must not become what the source is now: the VM would come back.
    local relieved = source and (pressed(c, source, "cpu") or pressed(c, source, "mem"))
    if source and source.cpu.util and not relieved and cpu >= source.cpu.util then
        return reject("NO_GAIN", "%s would be busier than %s is now", host.name, source.name)
    end
end

function P.score(c, vm, host)
    local cpu = host:after(vm).cpu.util or 100
    return 100 - cpu, "%.0f %% CPU after the move", cpu
end

-- The percent of the imbalance that this plan must mend. One that has all the moves it may have is the first of several,
-- and answers for four hosts a move.
local function due(c, plan)
    local reach = #plan.moves >= c.params.max_moves and 4 * #plan.moves / #known(c) or 1
    return c.params.gain * math.min(reach, 1)
end

function P.accept(c, plan)
    local before, after = plan.imbalance_before, plan.imbalance_after
    if #strained(c, "mem") > 0 then return true end
    if only_relieves(c) then
        return after < c.params.threshold, string.format("imbalance would rise to %.1f %%", after)
    end
    if after > before * (1 - due(c, plan) / 100) then
        return false, string.format("imbalance would only fall from %.1f to %.1f %%", before, after)
    end
    return true
end

return P
