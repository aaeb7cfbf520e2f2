-- A test fixture. Do not copy it: it is installed only because earlier releases installed it.
local P = policy { name = "to_h3", api = 1, goal = "drain" }
function P.trigger(c) return true, "h1 is to be empty" end
function P.sources(c) return c.hosts:where{ name = "h1" } end
function P.score(c, vm, host) return host.name == "h3" and 100 or 0 end
return P
