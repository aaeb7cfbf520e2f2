-- night_consolidation: within its window, packs VMs onto fewer hosts; those that then stand empty go on
-- standby. All are woken and the load is spread again before the day's load usually comes, as the fleet's week
-- shows (c:usual), and before the window ends, whichever is first. Where no week is known yet it is the window's
-- end alone: let it end when the day's load begins. Load that rises at night wakes hosts at once.

local P = policy {
    name = "night_consolidation", api = 1, goal = "consolidate", class = "optimise",
    cooldown = "2h",
    description = "packs VMs onto fewer hosts at night",
    schedule = function(p) return { from = p.from, to = p.to, days = p.days, zone = p.zone } end,
    params = {
        from = { type = "string", default = "22:00", doc = "start of the night, in local time" },
        to = { type = "string", default = "05:30", doc = "end of the night, in local time" },
        days = { type = "string", default = "mon-sun", doc = "days on which a night starts, like mon-fri,sun" },
        zone = { type = "string", default = "UTC", doc = "time zone, like Europe/Berlin or +02:00" },
        cpu_target = { type = "percent", default = 70, min = 20, max = 95,
                       doc = "CPU use of a host after packing, at most" },
        memory_target = { type = "percent", default = 90, min = 20, max = 100,
                          doc = "memory of a host given to VMs after packing, at most" },
        memory_pressure = { type = "percent", default = 10, min = 1, max = 100,
                            doc = "memory pressure at which a host takes no VMs" },
        temperature = { type = "celsius", default = 72, min = 40, max = 110,
                        doc = "CPU temperature of a packed host, at most: below what thermal_relief calls hot" },
        temperature_margin = { type = "celsius", default = 10, min = 0, max = 40,
                               doc = "a packed host's CPU stays this far below its maximum" },
        n_plus = { type = "integer", default = 1, min = 0, max = 4,
                   doc = "hosts whose failure the rest must still carry" },
        least_freed = { type = "integer", default = 1, min = 1, max = 100,
                        doc = "a plan that empties fewer hosts is not worth its moves" },
        last_start = { type = "duration", default = "90m", min = "0s", max = "6h",
                       doc = "nothing is packed this close to the window's end" },
        wake_before = { type = "duration", default = "45m", min = "0s", max = "6h",
                        doc = "hosts are woken and load is spread this long before the day's load, or the window's end" },
        look_ahead = { type = "duration", default = "2h", min = "0s", max = "12h",
                       doc = "packed hosts carry what usually comes within this time, others wake for it" },
        wake_above = { type = "percent", default = 85, min = 30, max = 100,
                       doc = "CPU use of a host above which others are woken at any hour" },
        spread = { type = "percent", default = 5, min = 1, max = 50,
                   doc = "mean deviation of CPU use that is left when load was spread" },
        max_moves = { type = "integer", default = 40, min = 1, max = 1000,
                      doc = "moves of one plan at most" },
        replica_tag = { type = "string", default = "ha",
                        doc = "VMs with the same value of this tag stay apart; empty: none" },
    },
    needs = { "host.cpu.util" },
}

-- Hosts on standby; not those that people keep there.
local function asleep(c)
    return c.hosts:where(function(h)
        return h.state == "standby" and h.power.can_wake and h.tags["standby"] ~= "keep"
    end)
end

local function up(c) return c.hosts:where{ state = "up" } end

local function strained(c)
    return up(c):where(function(h) return (h.cpu.util or 0) > c.params.wake_above end)
end

local function ends_within(c, time)
    return c.window.open and c.window.ends_in ~= nil and c.window.ends_in <= time
end

-- ---- what the week teaches

local SLOT <const> = 1800 -- c:usual() knows half-hours

-- How many times what is used now usually comes within the time: at least 1, and 1 where it is not known.
local function growth(c, time)
    local now, most = c:usual(), 0
    if not now or now <= 0 then return 1 end
    for ahead = 0, time, SLOT // 2 do most = math.max(most, c:usual(ahead) or 0) end
    return math.max(most / now, 1)
end

local DAY <const> = 86400
local CATCH_UP <const> = 60 -- minutes after the window in which all hosts are still woken
local GROWS <const> = 1.1  -- by less than this a load that is usual differs at any hour
local RISES <const> = 1.25 -- by less than this a night's load rises and falls again
local NIGHT <const> = 0.6  -- a week whose least is more than this part of its most has no nights

-- Does the load begin to rise to more than the hosts that are awake can do well? That is halfway between what they
-- are packed to and what is strain.
local function day_comes(c)
    if growth(c, c.params.wake_before) <= GROWS then return false end
    local used, cores = up(c):sum("cpu.used"), up(c):sum("cpu.cores")
    local most = (c.params.cpu_target + c.params.wake_above) / 2
    return used and cores and used * growth(c, c.params.look_ahead) > cores * most / 100
end

-- Is it too late to pack: does the load rise soon, or is it in the upper half of a week that has days and nights?
local function soon_day(c)
    if growth(c, c.params.last_start) > RISES then return true end
    local least, most = c:usual_range()
    local now = c:usual()
    return now and least < NIGHT * most and now > (least + most) / 2
end

-- Later in the day, hosts in standby may be the work of `consolidation`, and waking them would undo it.
local function just_ended(c)
    local now, hour, minute = c:date(c.params.zone), c.params.to:match("(%d+):(%d+)")
    return (now.hour * 60 + now.minute - hour * 60 - minute) % 1440 <= CATCH_UP
end

-- "morning": everything wakes and spreads; "strain": some hosts wake, if any sleep, and load spreads; "night": packing; nil and why not.
local function look(c)
    local sleeping = asleep(c)
    local ends = not c.window.open or ends_within(c, c.params.wake_before)
    local morning = ends or day_comes(c)
    if #sleeping > 0 and morning and (c.window.open or just_ended(c)) then
        return "morning", string.format(ends and "%d hosts are wanted by day"
                                        or "%d hosts are wanted: the day's load usually comes now", #sleeping)
    end
    if #sleeping > 0 and #strained(c) > 0 then
        return "strain", string.format("%s above %d %% CPU while others sleep", strained(c):names(),
                                       c.params.wake_above)
    end
    if not c.window.open then -- the morning's spreading did not know the day's load
        local filled = strained(c):where(function(h) return h.vms:any(function(vm) return c.now - (vm.last_move or 0) < DAY end) end)
        if #filled == 0 then return nil, "outside its window" end
        return "strain", string.format("%s above %d %% CPU after the night's moves", filled:names(), c.params.wake_above)
    end
    if morning then
        local uneven = up(c):deviation("cpu.util")
        if uneven and uneven > c.params.spread then
            return "morning", string.format("CPU use differs by %.0f %% before the day", uneven)
        end
        return nil, ends and "the window ends soon" or "the day's load usually comes now"
    end
    if ends_within(c, c.params.last_start) then return nil, "the window ends soon" end
    if not soon_day(c) then return "night" end
    if #strained(c) > 0 then -- what was even enough at the night's load need not be at the day's
        return "strain", string.format("%s above %d %% CPU as the day's load comes", strained(c):names(), c.params.wake_above)
    end
    return nil, "the day's load usually comes soon"
end

local phase, more -- what the trigger found; packed hosts must carry `more` times the present load

local function stays_awake(host)
    return host.voter or host.power.can_wake == false or host.power.standby_allowed == false or host.tags.standby == "never"
end

function P.trigger(c)
    local why
    phase, why = look(c)
    more = phase == "night" and growth(c, c.params.look_ahead) or 1
    if phase ~= "night" then return phase ~= nil, why end
    local used = up(c):where(function(h) return #h.vms > 0 end)
    local idle = up(c):where(function(h) return #h.vms == 0 and h.power.can_wake and not stays_awake(h) end)
    if #idle == 0 and used:all(stays_awake) then
        return false, "no host can be spared: each is a voter, must stay awake, or cannot be woken"
    end
    if #used <= 1 + c.params.n_plus and #idle == 0 then return false, "no host can be spared" end
    return true, string.format("night: %d hosts in use, %d empty", #used, #idle)
end

function P.sources(c) return up(c) end

function P.rules(c) return { { type = "anti-affinity", tag = c.params.replica_tag } } end

-- What a VM took at its busiest of late, where that is known: packed hosts have less to spare.
local function busiest(vm)
    local used = vm.cpu.used
    return used and math.max(used, vm:history("cpu.used"):p(95, "15m") or 0)
end

function P.objective(c)
    local p, growing = c.params, more or 1
    local function warmest(host) return math.min(p.temperature, (host.temp.cpu_max or math.huge) - p.temperature_margin) end
    local cpu = phase ~= "night" and { of = "cpu", max = p.cpu_target } or {
        unit = "cores",
        load = function(vm) return vm.cpu.used and busiest(vm) * growing end,
        room = function(host) return host.cpu.util and host.cpu.cores * p.cpu_target / 100 - host.cpu.used * growing end,
    }
    cpu.code, cpu.advice = "CPU_TARGET", "raise the parameter cpu_target"
    local o = {
        n_plus = p.n_plus, deadline = phase ~= "strain" and c.window.ends_in or 0,
        limits = { cpu, { of = "mem", max = p.memory_target, code = "MEMORY_TARGET", optional = true,
                     advice = "raise the parameter memory_target" },
                   { of = "temp", max = warmest, code = "NO_HEADROOM", optional = true,
                     advice = "change the parameters temperature and temperature_margin" } },
        exclude = function(host)
            if (host.mem.psi or 0) >= p.memory_pressure then return reject("PRESSURE", "%s is under memory pressure", host.name) end
            return not settled(host, "temp.cpu", warmest(host), warmest(host) - 5, "10m")
                and reject("RECOVERING", "%s was too hot in the last 10 minutes", host.name)
        end,
    }
    if phase == "night" then
        o.max_moves, o.safety, o.awake, o.no_return = p.max_moves, p.cpu_target, c.hosts:where(stays_awake), duration("6h")
    else
        local sleeping = asleep(c)
        o.goal = "balance"
        if phase == "strain" then -- only load above the target is worth a move
            o.no_return, o.max_moves, o.weights = duration("6h"), p.max_moves, { move = 500, move_gib = 20 }
            o.host_cost = { cpu = function(percent) return 100 * math.max(percent - p.cpu_target, 0) ^ 2 end }
        end
        o.wake = phase == "morning" and sleeping or sleeping:take(math.max(#strained(c), #sleeping // 4, 1))
    end
    return o
end

-- ---- is it worth the energy?

-- Seconds until the hosts that go to sleep now are wanted again; nil where that is not known.
local function sleeps_for(c)
    local now, wanted = c:usual(), c.window.ends_in
    for time = 0, now and (wanted or 12 * 3600) or -1, SLOT // 2 do
        if (c:usual(time) or 0) > RISES * now then
            wanted = time
            break
        end
    end
    return wanted and wanted - c.params.wake_before
end

-- What a move takes: 0.512 J for each MB carried and 20 J (Liu et al., HPDC 2011).
local function joules_of(plan)
    local sum = 0
    for _, move in ipairs(plan.moves) do sum = sum + 0.512 * 1.05 * move.mib + 20 end
    return sum
end

-- Watts that the VMs' own load takes more after the plan's moves: by the hosts' power curves, as each has learned its own.
-- A move from a thrifty host to a hungry one costs all night.
local function watts_more(plan)
    local sum = 0
    for _, move in ipairs(plan.moves) do
        local there, here = move.to:after(move.vm).power.model, move.from:without(move.vm).power.model
        if there and here then sum = sum + (there - move.to.power.model) - (move.from.power.model - here) end
    end
    return sum
end

-- Joules that the plan saves: the idle watts of its hosts for as long as they sleep, less what the VMs take more
-- elsewhere, and what moving, falling asleep and waking take (each transition what the host draws idle, for as long as it
-- takes to wake); nil where not known.
local function saves(c, plan)
    local time, sum = sleeps_for(c), -joules_of(plan)
    if not time then return nil end
    sum = sum - watts_more(plan) * math.max(time, 0)
    for _, host in ipairs(plan.standby) do
        local watts, wake = host.power.idle or host.power.watts, host.power.wake_seconds or 0
        if not watts then return nil end
        sum = sum + watts * (time - plan.seconds - 2 * wake)
    end
    return sum
end

function P.accept(c, plan)
    if phase ~= "night" then return true end
    if #plan.standby == 0 then
        if plan.hosts_freed >= c.params.least_freed then return true end
        return false, string.format("it would empty %d hosts", plan.hosts_freed)
    end
    local joules = saves(c, plan)
    if joules then c:note("saves_wh", joules // 3600) end
    if joules and joules <= 0 then return false, "the night is too short to save energy" end
    return true
end

return P
