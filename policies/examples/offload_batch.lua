local P = policy { name = "offload_batch", api = 2, goal = "drain", scope = { kind = "batch" } }

function P.sources(c)
    return c.hosts:where(function(host) return (host.cpu.util or 0) > 80 end)
end

function P.trigger(c)
    local busy = P.sources(c)
    return #busy > 0, #busy > 0 and "busy: " .. busy:names() or "no host is busy"
end

function P.rules(c)
    return { { type = "anti-affinity", tag = "service" } }
end

function P.objective(c)
    return {
        limits = { { of = "cpu", max = 70, code = "CPU_LIMIT" } },
        host_cost = { cpu = function(percent) return percent ^ 2 end },
        exclude = function(host)
            if host.tags.reserved then return reject("RESERVED", "%s is reserved", host.name) end
        end,
    }
end

return P
