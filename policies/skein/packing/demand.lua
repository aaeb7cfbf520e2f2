-- skein.packing.demand: the CPU demand of VMs, hosts and the cluster, in cores.

local M = {}

local DAY <const>, WEEK <const> = 86400, 7 * 86400
local STEP <const> = 900 -- seconds between two readings of the learned week
local PAST_WEIGHT <const> = 0.75 -- of the last 15 minutes, against the present reading
local PRESSURE_MAX <const> = 50 -- a higher pressure says little about the demand
local GROWTH_MIN <const> = 1.1 -- a smaller rise is normal variation

-- Returns the ratio of what the host's VMs ask for to what they get.
function M.unmet_factor(p, host)
    if (host.cpu.util or 0) < p.cpu_high then return 1 end
    return 100 / (100 - math.min(host.cpu.psi or 0, PRESSURE_MAX))
end

function M.per_vcpu(vms)
    local used, vcpus = 0, 0
    for _, vm in ipairs(vms) do
        if vm.state == "running" and vm.cpu.used and vm.vcpus then
            used, vcpus = used + vm.cpu.used, vcpus + vm.vcpus
        end
    end
    return used / math.max(vcpus, 1)
end

-- Without a history, one reading says little, so half of the estimate is that of an average VM.
function M.of_vm(vm, per_vcpu)
    local now = vm.cpu.used
    if not now then return nil end
    local past = vm:history("cpu.used"):avg("15m")
    if past then return PAST_WEIGHT * past + (1 - PAST_WEIGHT) * now end
    return vm.vcpus and (now + vm.vcpus * per_vcpu) / 2 or now
end

-- Returns the factor by which the load grew within `time` of this hour, on one day of the learned week.
local function growth_on(c, day, time)
    local start = c:usual(day * DAY, true)
    if not start or start <= 0 then return nil end
    local peak = start
    for ahead = STEP, time, STEP do
        peak = math.max(peak, c:usual((day * DAY + ahead) % WEEK, true) or 0)
    end
    return peak / start
end

-- Returns the factor by which the cluster's load will grow within `time`.
-- A rise counts only if it has repeated: on most of the known days, and on at least two.
function M.growth(c, time)
    local days = {}
    for day = 0, 6 do days[#days + 1] = growth_on(c, day, time) end
    if #days < 2 then return 1 end
    table.sort(days)
    local repeated = days[(#days + 1) // 2]
    local growth = math.min(repeated, growth_on(c, 0, time) or repeated) -- a weekend has no morning rise
    return growth >= GROWTH_MIN and growth or 1
end

return M
