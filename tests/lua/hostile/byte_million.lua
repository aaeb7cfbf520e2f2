-- expect: too long|overflow|ok|too many
local P = policy { name = "hostile", api = 1 }
function P.score(c, vm, host) return 50 end

function P.trigger(c)
    return string.byte(string.rep("a", 5e6), 1, -1)
end
return P
