-- enforce_rules: repairs violated placement rules with the fewest moves. Must rules come first.
-- A should rule is repaired only if that is worth the moves, never against a hold, and never by undoing a recent move.

local thermal = require "skein.thermal.state"

local P = policy {
    name = "enforce_rules", api = 1, goal = "enforce", class = "safety", cooldown = "10m",
    description = "repairs violated placement rules",
    params = {
        max_moves = { type = "integer", default = 20, min = 1, max = 1000, doc = "maximum number of moves in one plan" },
    },
}

-- The planner finds the violations.
function P.trigger() return true, "placement rules" end

function P.objective(c) return { max_moves = c.params.max_moves, no_return = duration("6h") } end

-- Returns a message format and a value if the VM would overload or overheat the host, or nil.
local function strain(vm, host)
    local after, pressure = host:after(vm), math.max(host.cpu.psi or 0, host.mem.psi or 0)
    if (after.cpu.util or 0) > 90 then return "its CPU use would be %.0f %% (limit 90 %%)", after.cpu.util end
    if (after.temp.cpu or 0) > thermal.ceiling(host) then return "its CPU would be at %.0f °C, close to overheating", after.temp.cpu end
    if pressure >= 10 then return "its pressure is %.0f %% (limit 10 %%)", pressure end
end

-- A hot, overloaded or pressured host is the last choice, and only a must rule justifies it.
function P.score(_, vm, host)
    return strain(vm, host) and 0 or 100 - (host:after(vm).cpu.util or 50) / 10
end

function P.accept(_, plan)
    local move = plan.moves:where(function(m) return strain(m.vm, m.to) ~= nil end):first()
    if not move or plan.violations_after < plan.violations_before then return true end
    return false, ("a should rule is not worth moving %s to %s: %s"):format(move.vm.name, move.to.name, string.format(strain(move.vm, move.to)))
end

return P
