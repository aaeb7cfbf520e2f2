-- expect: instead of a string
-- lua_ms: 150
local P = policy { name = "hostile", api = 1 }
function P.score(c, vm, host) return 50 end

function P.trigger(c)
    return #c.vms:sort_by(function(v) error(v) end) > 0
end
return P
