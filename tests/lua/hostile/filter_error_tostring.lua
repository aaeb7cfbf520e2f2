-- expect: ok|time limit|instead of a string
-- lua_ms: 150
local P = policy { name = "hostile", api = 1, goal = "drain" }
function P.trigger(c) return true end
function P.sources(c) return c.hosts:first() end
function P.filter(c, vm, host)
    error(setmetatable({}, { __tostring = function() while true do end end, __index = function() while true do end end }))
end
return P
