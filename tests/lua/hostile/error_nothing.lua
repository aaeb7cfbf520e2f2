-- expect: error_nothing.lua:6: the error value is a nil instead of a string
-- lua_ms: 150
local P = policy { name = "hostile", api = 1 }
function P.score(c, vm, host) return 50 end
function P.trigger(c)
error()
end
return P
