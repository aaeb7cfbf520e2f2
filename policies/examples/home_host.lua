-- A VM with the tag home=hv1,hv2 runs on the first of these hosts that can take it.
local P = policy { name = "home_host", api = 2 }

function P.prefer(c, vm, host)
    local points = 100
    for name in (vm.tags.home or ""):gmatch("[^, ]+") do
        if name == host.name then return points end
        points = points - 1
    end
end

return P
