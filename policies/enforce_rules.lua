-- enforce_rules: repairs violated placement rules with the fewest moves. Must rules come first.
-- A should rule is repaired only if that is worth the moves, never against a hold, and never by undoing a recent move.

local P = policy {
    name = "enforce_rules", api = 2, goal = "enforce", class = "safety", cooldown = "10m",
    description = "repairs violated placement rules",
    params = {
        max_moves = { type = "integer", default = 20, min = 1, max = 1000, doc = "maximum number of moves in one plan" },
    },
}

-- The planner finds the violations.
function P.trigger() return true, "placement rules" end

function P.objective(c) return { max_moves = c.params.max_moves, no_return = duration("6h") } end

-- Of the fit hosts, the least busy one is the best.
function P.score(_, vm, host) return 100 - (host:after(vm).cpu.util or 50) / 10 end

return P
