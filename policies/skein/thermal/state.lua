-- skein.thermal.state: a host's thermal state, and the temperature limit of a destination.

local M = {}

-- The default and highest value of the parameters `limit` and `temperature`.
M.NO_LIMIT = 110

local MARGIN <const> = 8
local DEFAULT_CPU_LIMIT <const> = 88
-- Predictions assume a constant fan speed, but fans with speed to spare absorb much of the added heat.
local CELSIUS_PER_FAN_PERCENT <const> = 0.4

local function read(host) return host.thermal end

-- Returns host.thermal. During an upgrade, a leader of version 0.4 knows only the CPU temperature.
function M.of(host)
    local is_supported, thermal = pcall(read, host)
    if is_supported then return thermal end
    local limit = host.temp.cpu_max or DEFAULT_CPU_LIMIT
    return { state = (host.temp.cpu or 0) >= limit and "overheating" or "ok", cpu_limit = limit }
end

-- Returns the highest predicted CPU temperature that leaves the host `margin` below overheating.
function M.ceiling(host, margin)
    local thermal = M.of(host)
    local spare_fan = thermal.state == "ok" and 100 - (thermal.fan or 100) or 0
    return thermal.cpu_limit - (margin or MARGIN) + CELSIUS_PER_FAN_PERCENT * spare_fan
end

-- Like `ceiling`, for a policy with the parameters `temperature` and `temperature_margin`.
function M.warmest(params, host)
    local ceiling = M.ceiling(host, params.temperature_margin)
    return params.temperature < M.NO_LIMIT and math.min(params.temperature, ceiling) or ceiling
end

-- Refuses a host that has recently exceeded the parameter `temperature`. The planner does that for overheated hosts.
function M.recovering(params, host)
    if params.temperature < M.NO_LIMIT and not settled(host, "temp.cpu", params.temperature, params.temperature - 5, "10m") then
        return reject("RECOVERING", "%s was too hot in the last 10 minutes", host.name)
    end
end

return M
