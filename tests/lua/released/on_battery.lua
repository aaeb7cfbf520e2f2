-- Migrates the VMs that shed_load does not shut down to hosts that have mains power. VMs with a high priority get
-- the remaining capacity first. The plan contains only the migrations that can finish within the parameter
-- runtime. For each VM that cannot leave, the plan suggests a suspension, which skein drain --fallback suspend
-- performs.
local P = policy { name = "on_battery", api = 1, goal = "drain", class = "safety", cooldown = "0s",
                   params = { runtime = { type = "duration", default = "5m", doc = "the battery's runtime" } } }

function P.sources(c) return c.hosts:where(function(h) return h.external.on_battery == 1 end) end
function P.trigger(c) return #P.sources(c) > 0, #P.sources(c) .. " hosts run on battery" end
function P.select(c, host) return host.vms:where(function(vm) return vm.tags.power_policy ~= "shed_load" end) end
function P.objective(c) return { deadline = c.params.runtime } end
function P.unplaceable(c, vm, why) return suspend("the host runs on battery") end

return P
