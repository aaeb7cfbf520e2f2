-- A test fixture. Do not copy it: it is installed only because earlier releases installed it.
-- Does the same job as the shipped policy enforce_rules. Use it to test your placement rules.
local P = policy { name = "follow_rules", api = 1, goal = "enforce" }
function P.trigger(c) return true, "checking the placement rules" end
return P
