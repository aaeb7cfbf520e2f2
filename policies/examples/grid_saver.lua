-- While the grid is strained, as many hosts as possible enter standby. Needs the external value external.cluster.grid.
local P = policy { name = "grid_saver", api = 2 }

function P.plan(c)
    if (c.external.grid or 0) >= 2 then
        c:standby(c.hosts, "the grid is strained")
    else
        c:wake(c.hosts:where{ power = { standby_by = c.policy } }, "the grid has recovered")
    end
end

return P
