-- skein.destinations: turns the parameters that you have set into limits on the destinations of a plan.
-- Without such a parameter, the planner's definition of a fit destination applies.

local thermal = require "skein.thermal.state"

local M = {}

local SHIPPED_DEFAULTS <const> = {
    cpu_limit = 80, cpu_high = 90, wake_above = 85, memory_limit = 85, memory_high = 90, memory_target = 90,
    pressure = 10, memory_pressure = 10, temperature = thermal.NO_LIMIT, temperature_margin = 8,
}

-- A default that you have changed in a copy of a policy counts as set.
function M.is_set(P, name, shipped_default)
    return P.is_set(name) or P.params[name] ~= (shipped_default or SHIPPED_DEFAULTS[name])
end

function M.add(objective, limit)
    limit.optional = true -- a host without a sensor is still a destination
    objective.limits = objective.limits or {}
    table.insert(objective.limits, limit)
end

-- Adds a function that returns reject(...) for a host that takes no VMs.
function M.exclude(objective, refusal)
    local earlier = objective.exclude
    objective.exclude = function(host) return earlier and earlier(host) or refusal(host) end
end

function M.limit_cpu(P, objective, name, shipped_default)
    if not M.is_set(P, name, shipped_default) then return end
    M.add(objective, { of = "cpu", max = P.params[name], code = "CPU_LIMIT", advice = "raise the parameter " .. name })
end

function M.limit_memory_use(P, objective, name)
    if not M.is_set(P, name) then return end
    M.add(objective, { of = "mem.used", max = P.params[name], advice = "raise the parameter " .. name })
end

function M.limit_pressure(P, objective, name)
    objective.max_pressure = M.is_set(P, name) and math.ceil(P.params[name]) or nil
end

-- For a policy with the parameters `temperature` and `temperature_margin`.
function M.limit_temperature(P, objective)
    if not (M.is_set(P, "temperature") or M.is_set(P, "temperature_margin")) then return end
    M.add(objective, { of = "temp", max = function(host) return thermal.warmest(P.params, host) end,
                       code = "NO_HEADROOM", advice = "change the parameters temperature and temperature_margin" })
    M.exclude(objective, function(host) return thermal.recovering(P.params, host) end)
end

return M
