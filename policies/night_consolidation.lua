-- night_consolidation: during its windows, packs the VMs onto fewer hosts and puts the empty hosts into standby. At any
-- hour, it relieves hosts that are overloaded or that the load history (c:usual) predicts to be, and restores the N+1
-- reserve. The planner wakes only the hosts that this requires. With `wake_all`, all hosts wake and the VMs are spread
-- out before the window ends or the daytime load begins.

local COOLDOWN <const> = 7200 -- seconds

local P = policy {
    name = "night_consolidation", api = 1, goal = "consolidate", class = "optimise",
    cooldown = COOLDOWN,
    description = "packs VMs onto fewer hosts at night",
    schedule = function(p)
        if p.windows ~= "" then return { during = p.windows, zone = p.zone } end
        return { from = p.from, to = p.to, days = p.days, zone = p.zone }
    end,
    params = {
        from = { type = "string", default = "22:00", doc = "start of the night, in local time" },
        to = { type = "string", default = "05:30", doc = "end of the night, in local time" },
        days = { type = "string", default = "mon-sun", doc = "days on which a night starts, like mon-fri,sun" },
        windows = { type = "string", default = "",
                    doc = "several windows instead of from, to and days, like 22:00-05:30; sat-sun 00:00-24:00" },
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
        wake_all = { type = "boolean", default = false,
                     doc = "wake all hosts and spread the VMs before the window ends or the day's load comes" },
        wake_before = { type = "duration", default = "45m", min = "0s", max = "6h",
                        doc = "hosts wake this long before the load that needs them, and with wake_all before the window's end" },
        look_ahead = { type = "duration", default = "2h", min = "0s", max = "12h",
                       doc = "packed hosts carry what usually comes within this time, others wake for it" },
        wake_above = { type = "percent", default = 85, min = 30, max = 100,
                       doc = "CPU use above which a host gives VMs to other hosts, which are woken if necessary" },
        spread = { type = "percent", default = 5, min = 1, max = 50,
                   doc = "with wake_all: mean deviation of CPU use that is left after spreading" },
        max_moves = { type = "integer", default = 40, min = 1, max = 1000,
                      doc = "moves of one plan at most" },
        replica_tag = { type = "string", default = "ha",
                        doc = "VMs with the same value of this tag stay apart; empty: none" },
    },
    needs = { "host.cpu.util" },
}

local DAY <const> = 86400
local SLOT <const> = 1800       -- c:usual() knows half-hours
local CATCH_UP <const> = 3600   -- seconds after a window in which wake_all still applies
local NO_RETURN <const> = 21600 -- seconds in which a VM does not return to the host that it left
local HORIZON <const> = 43200   -- seconds of standby that count towards a plan's saving
local GROWS <const> = 1.1       -- a load increase by less than this factor counts as normal variation
local RISES <const> = 1.25      -- the load within one night varies by less than this factor
local NIGHT <const> = 0.6       -- a week has quiet nights only if its lowest load is below this share of its peak
local IDLE_SHARE <const> = 0.05 -- share of its vCPUs that an idle VM is assumed to use in a load forecast

-- The hosts in standby that this policy may wake.
local function asleep(c)
    return c.hosts:where(function(h)
        return h.state == "standby" and h.power.can_wake and h.tags["standby"] ~= "keep"
    end)
end

local function up(c) return c.hosts:where{ state = "up" } end

local function stays_awake(host)
    return host.voter or host.power.can_wake == false or host.power.standby_allowed == false or host.tags.standby == "never"
        or (host.power.wakes_24h or 0) >= 2
end

local function ends_within(c, time)
    return c.window.open and c.window.ends_in ~= nil and c.window.ends_in <= time
end

-- Returns the target CPU use of a relief. The value lies between the packing limit and the overload threshold, so that
-- packing and relief do not undo each other.
local function relieved(p) return math.min((p.cpu_target + p.wake_above) / 2, p.wake_above) end

-- ---- the forecast

-- Returns the factor by which the load usually grows within `time`: at least 1, and 1 without history.
local function growth(c, time)
    local now, most = c:usual(), 0
    if not now or now <= 0 then return 1 end
    for ahead = 0, time, SLOT // 2 do most = math.max(most, c:usual(ahead) or 0) end
    return math.max(most / now, 1)
end

-- Returns by how many cores a load of `used` cores will rise within `time`. The usual rise is scaled by the ratio of
-- actual to usual load. That ratio is capped, because a high load may only mean that the rise has come early.
local function rise(c, used, time)
    local factor = growth(c, time)
    if factor <= GROWS then return 0 end
    local now = c:usual()
    local scale = used < now and used / now or math.min(math.max(used / (now * growth(c, SLOT)), 1), RISES)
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

local function is_saturated(host) return (host.cpu.util or 0) >= 98 end

-- Returns the ratio of the VMs' CPU demand to the CPU time that they get. It is 1 unless the host is saturated.
local function wanting(host)
    if not is_saturated(host) then return 1 end
    return 100 / (100 - math.min(host.cpu.psi or 0, 50))
end

-- Returns functions that predict the peak CPU demand, in cores, of a VM and of a host within `time` seconds.
local function forecast(c, time)
    local hosts = up(c)
    local more = rise(c, hosts:sum(function(h) return h.cpu.used or 0 end), time)
    local share = more > 0 and more / math.max(hosts:sum(host_weight), 1) or 0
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

-- ---- the phases: each function returns the reason if its phase applies

local strained, ahead -- the hosts to relieve, and the forecast for look_ahead

-- Returns true if it is too late to pack: the load will rise soon, or is already in the upper half of its weekly range.
local function soon_day(c)
    if growth(c, c.params.last_start) > RISES then return true end
    local least, most = c:usual_range()
    local now = c:usual()
    return now and least < NIGHT * most and now > (least + most) / 2
end

-- For wake_all: returns true if the load is about to rise beyond the capacity of the running hosts.
local function day_comes(c)
    if growth(c, c.params.wake_before) <= GROWS then return false end
    local used, cores = up(c):sum("cpu.used"), up(c):sum("cpu.cores")
    return used and cores and used * growth(c, c.params.look_ahead) > cores * relieved(c.params) / 100
end

-- Later in the day, hosts in standby may be the work of `consolidation`, and waking them would undo it.
local function morning(c, sleeping)
    local p, window = c.params, c.window
    if not p.wake_all or not window.open and (window.ended_ago or DAY) > CATCH_UP then return nil end
    local ends = not window.open or ends_within(c, p.wake_before)
    if not ends and not day_comes(c) then return nil end
    if #sleeping > 0 then
        return string.format(ends and "%d hosts are wanted by day" or "%d hosts are wanted: the day's load usually comes now",
                             #sleeping)
    end
    local uneven = window.open and up(c):deviation("cpu.util")
    return uneven and uneven > p.spread and string.format("CPU use differs by %.0f %% before the day", uneven)
end

-- Returns true if the host is overloaded. A short burst counts only if it nearly saturates the host.
local function is_overloaded(p, host)
    local util = host.cpu.util or 0
    if util <= p.wake_above then return false end
    return util > (p.wake_above + 100) / 2 or (host:history("cpu.util"):avg("5m") or util) > p.wake_above
end

local function moved_within(c, vm, time) return vm.last_move ~= nil and c.now - vm.last_move < time end

-- Finds the overloaded hosts. Outside the window, other policies handle them unless the cluster has been packed.
local function strain(c, sleeping)
    local p, soon = c.params, forecast(c, c.params.wake_before)
    strained = up(c):where(function(h)
        return is_overloaded(p, h) or soon.rises and (soon.room(h, p.wake_above) or 0) < 0
    end)
    if #strained == 0 then return nil end
    if #sleeping == 0 and not c.window.open and not c.vms:any(function(vm) return moved_within(c, vm, DAY) end) then
        return nil
    end
    local now = strained:any(function(h) return is_overloaded(p, h) end)
    return string.format("%s %sabove %d %% CPU%s%s", strained:names(), now and "" or "will be ", p.wake_above,
                         (soon.rises or c.window.open and soon_day(c)) and " as the day's load comes" or "", #sleeping > 0 and " while others sleep" or "")
end

-- Returns true if a migration could help an overloaded host. If none can, packing the other hosts continues.
local function can_relieve(c, sleeping)
    local function room(host) return ahead.room(host, relieved(c.params)) or 0 end
    local most = math.max(up(c):max(room) or 0, sleeping:max(room) or 0)
    local function can_leave(vm)
        local load = vm.state == "running" and ahead.vm(vm)
        if not load or load > most or load < vm.host.cpu.cores / 1000 then return false end
        if moved_within(c, vm, COOLDOWN) then return true end -- a relief overrides the cooldown
        -- Without a reserve, only a host in standby may have enough memory.
        return vm.movable and (c.params.n_plus == 0 or #vm:destinations{ n_plus = false } > 0)
    end
    return strained:any(function(h) return h.vms:any(can_leave) end)
end

-- Returns the reason to pack, or nil and the reason not to.
local function night(c)
    local p = c.params
    if not c.window.open then return nil, "outside its window" end
    if ends_within(c, math.max(p.last_start, p.wake_all and p.wake_before or 0)) then return nil, "the window ends soon" end
    if p.wake_all and day_comes(c) then return nil, "the day's load usually comes now" end
    if soon_day(c) then return nil, "the day's load usually comes soon" end
    if c.hosts:any(function(h) return h.state == "draining" and #h.vms:movable() > 0 end) then
        return nil, "a drain has VMs left to move"
    end
    local used = up(c):where(function(h) return #h.vms > 0 end)
    local idle = up(c):where(function(h) return #h.vms == 0 and h.power.can_wake and not stays_awake(h) end)
    if #idle == 0 and used:all(stays_awake) then
        return nil, "no host can be spared: each is a voter, must stay awake, or cannot be woken"
    end
    if #up(c) <= 1 + p.n_plus and #idle == 0 then return nil, "no host can be spared" end
    return string.format("night: %d hosts in use, %d empty", #used, #idle)
end

-- Returns the phase ("morning", "strain", "night", "reserve" or nil) and the reason.
-- The planner restores the reserve in every phase, so "reserve" is needed only if no other phase applies.
local function look(c)
    local sleeping = asleep(c)
    local to_wake = morning(c, sleeping)
    if to_wake then return "morning", to_wake end
    local to_relieve, to_pack, why_not = strain(c, sleeping), night(c)
    if to_relieve or to_pack then ahead = forecast(c, math.max(c.params.look_ahead, c.params.wake_before)) end
    if to_relieve and (not to_pack or can_relieve(c, sleeping)) then return "strain", to_relieve end
    if to_pack then return "night", to_pack end
    if #sleeping > 0 and not c:survives(c.params.n_plus) then
        return "reserve", string.format("the N+%d reserve is lost while hosts sleep", c.params.n_plus)
    end
    return nil, why_not
end

-- ---- the hooks

local phase

function P.trigger(c)
    local why
    phase, why = look(c)
    return phase ~= nil, why
end

function P.sources(c) return phase == "strain" and strained or up(c) end

-- Keeps replicas apart. The rule for failure domains (weight below 1) is dropped if it would need another host.
function P.rules(c)
    return { { type = "anti-affinity", tag = c.params.replica_tag },
             { type = "anti-affinity", tag = c.params.replica_tag, scope = "domain", weight = 0.5 } }
end

-- Returns the CPU limit for packing. Packed hosts have little headroom, so each VM counts with its recent peak, and
-- each host keeps enough capacity for its peak of the last hour.
local function packing_limit(p)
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

-- Returns the CPU limit for a relief. If a host is saturated and the whole cluster is busy, the limit is higher,
-- because waking a host takes minutes.
local function relief(c)
    local p = c.params
    local lacks_room = up(c):sum(function(h) return ahead.room(h, p.cpu_target) or 0 end) < 0
    local level = lacks_room and strained:any(is_saturated) and p.wake_above - 1 or relieved(p)
    return {
        unit = "cores",
        load = function(vm) -- a nearly idle VM is not worth a move
            local load = ahead.vm(vm)
            return load and (load < (vm.host.cpu.cores or 0) / 1000 and 0 or load)
        end,
        room = function(host)
            local room = ahead.room(host, level)
            return room and math.max(room, 0)
        end,
        relief = function(host) return -ahead.room(host, level) end,
    }
end

function P.objective(c)
    local p = c.params
    local function warmest(host) return math.min(p.temperature, (host.temp.cpu_max or math.huge) - p.temperature_margin) end
    local o = {
        n_plus = p.n_plus, max_moves = p.max_moves, no_return = NO_RETURN,
        limits = { { of = "mem", max = p.memory_target, code = "MEMORY_TARGET", optional = true,
                     advice = "raise the parameter memory_target" },
                   { of = "temp", max = warmest, code = "NO_HEADROOM", optional = true,
                     advice = "change the parameters temperature and temperature_margin" } },
        exclude = function(host)
            if (host.mem.psi or 0) >= p.memory_pressure then return reject("PRESSURE", "%s is under memory pressure", host.name) end
            return not settled(host, "temp.cpu", warmest(host), warmest(host) - 5, "10m")
                and reject("RECOVERING", "%s was too hot in the last 10 minutes", host.name)
        end,
    }
    if phase == "strain" then
        o.goal, o.resource = "relieve", relief(c)
        o.urgent = strained:where(function(h) return is_overloaded(p, h) end)
        table.remove(o.limits, 1) -- drop memory_target, which applies only to packing
        o.make_room = #asleep(c) > 0
        o.host_tier = function(host) return host.cpu.util end
        -- Prefer large hosts, whose CPU percentage a VM raises the least. A burst is less likely to saturate them.
        -- On a small host, the VM's cooldown would also keep that host from being emptied.
        o.host_cost = { cpu = function(percent) return 1000 * percent end }
        return o
    end
    local cpu = phase == "night" and packing_limit(p) or { of = "cpu", max = p.cpu_target }
    cpu.code, cpu.advice = "CPU_TARGET", "raise the parameter cpu_target"
    table.insert(o.limits, 1, cpu)
    o.deadline = c.window.ends_in
    if phase == "night" then
        o.safety, o.awake = p.cpu_target, c.hosts:where(stays_awake)
    elseif phase == "morning" then
        o.goal, o.wake, o.max_moves, o.no_return = "balance", asleep(c), nil, nil
    else
        o.goal, o.deadline = "secure", nil
    end
    return o
end

-- ---- is it worth the energy?

-- Returns the seconds until the hosts that the plan puts into standby will be woken again.
local function sleeps_for(c, plan)
    local p, hosts = c.params, up(c)
    local used = hosts:sum(function(h) return h.cpu.used or 0 end)
    local cores = (hosts:sum("cpu.cores") or 0) - (plan.standby:sum("cpu.cores") or 0)
    local now, longest = c:usual(), p.wake_all and c.window.ends_in or HORIZON
    for time = 0, now and math.min(longest, HORIZON) or -1, SLOT // 2 do
        local more = (c:usual(time) or 0) - now
        if more > (RISES - 1) * now and (p.wake_all or used + more > cores * p.wake_above / 100) then
            return time - p.wake_before
        end
    end
    return longest - p.wake_before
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
    local time, sum = sleeps_for(c, plan), -joules_of(plan)
    sum = sum - watts_more(plan) * math.max(time, 0)
    for _, host in ipairs(plan.standby) do
        local watts, wake = host.power.idle or host.power.watts, host.power.wake_seconds or 0
        if not watts then return nil end
        sum = sum + watts * (time - plan.seconds - 2 * wake)
    end
    return sum
end

function P.accept(c, plan)
    if phase ~= "night" or #plan.wake > 0 then return true end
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
