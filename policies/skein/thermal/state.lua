-- skein.thermal.state: the temperature limit of a destination.

local M = {}

-- The default and highest value of the parameters `limit` and `temperature`.
M.NO_LIMIT = 110

local MARGIN <const> = 8
-- Predictions assume a constant fan speed, but fans with speed to spare absorb much of the added heat.
local CELSIUS_PER_FAN_PERCENT <const> = 0.4

-- Returns the highest predicted CPU temperature that leaves the host `margin` below overheating.
function M.ceiling(host, margin)
    local thermal = host.thermal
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
