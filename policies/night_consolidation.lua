-- night_consolidation: during its windows, packs the VMs onto fewer hosts and puts the empty hosts into standby. At any
-- hour, it relieves hosts that are overloaded or that the load history (c:usual) predicts to be, and restores the N+1
-- reserve. The planner wakes only the hosts that this requires. With `wake_all`, all hosts wake and the VMs are spread
-- out before the window ends or the daytime load begins.

local cpu_limits = require "skein.night.cpu_limits"
local destinations = require "skein.destinations"
local energy = require "skein.night.energy"
local hosts = require "skein.night.hosts"
local phases = require "skein.night.phases"

local P = policy {
    name = "night_consolidation", api = 2, goal = "consolidate", class = "optimise",
    cooldown = phases.COOLDOWN,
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
        temperature = { type = "celsius", default = 110, min = 40, max = 110,
                        doc = "highest CPU temperature of a destination; 110: only its thermal state counts" },
        temperature_margin = { type = "celsius", default = 8, min = 0, max = 40,
                               doc = "a packed host's CPU stays this far below overheating" },
        n_plus = { type = "integer", default = 1, min = 0, max = 4,
                   doc = "hosts whose failure the rest must still carry" },
        reserve = { type = "choice", default = "awake", choices = { "awake", "standby" },
                    doc = "standby: hosts in standby count towards n_plus and one voter may sleep, so restarts wait for a boot" },
        least_freed = { type = "integer", default = 1, min = 1, max = 100,
                        doc = "a plan that empties fewer hosts is not worth its moves" },
        last_start = { type = "duration", default = "90m", min = "0s", max = "6h",
                       doc = "nothing is packed this close to the window's end" },
        wake_all = { type = "boolean", default = false,
                     doc = "wake all hosts and spread the VMs before the window ends or the day's load comes; " ..
                           "local disks stay unless storage.local is always" },
        wake_before = { type = "duration", default = "45m", min = "0s", max = "6h",
                        doc = "hosts wake this long before the load that needs them, and with wake_all before the window's end" },
        look_ahead = { type = "duration", default = "2h", min = "0s", max = "12h",
                       doc = "packed hosts carry what usually comes within this time, others wake for it" },
        burst_reserve = { type = "boolean", default = true,
                          doc = "keep the hosts running that a nightly burst needs; false saves more energy, with more moves" },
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

local phase = {} -- of this evaluation

function P.trigger(c)
    local chosen, why = phases.choose(c)
    phase = chosen or {}
    return chosen ~= nil, why
end

function P.sources(c) return phase.name == "strain" and phase.strained or hosts.up(c) end

-- Keeps replicas apart. The rule for failure domains (weight below 1) is dropped if it would need another host.
function P.rules(c)
    return { { type = "anti-affinity", tag = c.params.replica_tag },
             { type = "anti-affinity", tag = c.params.replica_tag, scope = "domain", weight = 0.5 } }
end

function P.objective(c)
    local p = c.params
    local o = { n_plus = p.n_plus, max_moves = p.max_moves, limits = {} }
    destinations.limit_pressure(P, o, "memory_pressure")
    destinations.limit_temperature(P, o)
    if phase.name == "strain" then
        o.goal, o.resource = "relieve", cpu_limits.for_relief(c, phase.ahead, phase.strained)
        o.urgent = phase.strained:where(function(h) return hosts.is_overloaded(p, h) end)
        destinations.limit_cpu(P, o, "wake_above")
        o.make_room = #hosts.asleep(c) > 0 or #o.urgent > 0
        o.host_tier = function(host) return host.cpu.util end
        -- Prefer large hosts, whose CPU percentage a VM raises the least. A burst is less likely to saturate them.
        -- On a small host, the VM's cooldown would also keep that host from being emptied.
        o.host_cost = { cpu = function(percent) return 1000 * percent end }
        return o
    end
    local cpu = phase.name == "night" and cpu_limits.for_packing(p, phase.ahead) or { of = "cpu", max = p.cpu_target }
    cpu.code, cpu.advice = "CPU_TARGET", "raise the parameter cpu_target"
    table.insert(o.limits, 1, cpu)
    destinations.add(o, { of = "mem", max = p.memory_target, code = "MEMORY_TARGET", advice = "raise the parameter memory_target" })
    o.deadline = c.window.ends_in
    if phase.name == "night" then
        o.safety, o.awake = p.cpu_target, c.hosts:where(hosts.stays_awake)
    elseif phase.name == "morning" then
        o.goal, o.wake, o.max_moves = "balance", hosts.asleep(c), nil
    else
        o.goal, o.deadline = "secure", nil
    end
    return o
end

function P.accept(c, plan)
    if phase.name ~= "night" or #plan.wake > 0 then return true end
    if #plan.standby == 0 then
        if plan.hosts_freed >= c.params.least_freed then return true end
        return false, string.format("it would empty %d hosts", plan.hosts_freed)
    end
    local joules = energy.saves(c, plan)
    if joules then c:note("saves_wh", joules // 3600) end
    if joules and joules <= 0 then return false, "the night is too short to save energy" end
    return true
end

return P
