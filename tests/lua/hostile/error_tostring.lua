-- expect: ok|time limit|instead of a string
-- lua_ms: 150
-- An error value whose __tostring never ends: nobody may ask it.
local P = policy { name = "hostile", api = 1 }
function P.score(c, vm, host) return 50 end

function P.trigger(c)
    error(setmetatable({}, { __tostring = function() while true do end end }))
end
return P
