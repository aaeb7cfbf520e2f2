-- A test fixture. Do not copy it: it is installed only because earlier releases installed it.
local P = policy { name = "keeper", api = 1, guards = true }
function P.trigger(c) return false, "it only guards" end
function P.filter(c, vm, host)
    if host.name == "h3" then return reject("KEPT_FREE", "h3 is kept free") end
end
return P
