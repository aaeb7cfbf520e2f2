-- A VM with the tag home=hv1,hv2 moves to the first of these hosts that is up. The policy is also a guard, so
-- balance does not move the VM away again. A new VM may start on any host, and then moves to its preferred host.
local P = policy { name = "home_host", api = 1, goal = "drain", guards = true }

local function home(c, vm)
    for name in (vm.tags.home or ""):gmatch("[^, ]+") do
        local host = c:host(name)
        if host and host.state == "up" then return name end
    end
end

function P.select(c, host)
    return host.vms:where(function(vm) return vm.state == "running" and (home(c, vm) or host.name) ~= host.name end)
end

function P.sources(c) return c.hosts:where(function(h) return #P.select(c, h) > 0 end) end
function P.trigger(c) return #P.sources(c) > 0, #P.sources(c) .. " hosts run VMs that belong elsewhere" end
function P.objective(c) return { exchange = true } end

function P.filter(c, vm, host)
    local wanted = not vm.starting and home(c, vm)
    if wanted and wanted ~= host.name then return reject("NOT_HOME", "%s belongs on %s", vm.name, wanted) end
end

return P
