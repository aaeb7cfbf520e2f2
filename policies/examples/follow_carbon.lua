-- Batch VMs prefer clean electricity. One point, and therefore a move, takes a difference of 50 g/kWh.
-- Needs the external value external.host.carbon, in g/kWh.
local P = policy { name = "follow_carbon", api = 2, scope = { kind = "batch" } }

function P.prefer(c, vm, host)
    if not host.external.carbon then return "unknown" end
    return -host.external.carbon / 50
end

return P
