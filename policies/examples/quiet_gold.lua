local P = policy {
    name = "quiet_gold", api = 2, goal = "balance",
    params = { threshold = { type = "percent", default = 10, doc = "CPU imbalance that triggers balancing" } },
    needs = { "host.cpu.util" },
}

function P.trigger(c)
    local uneven = c.hosts:where{ state = "up" }:deviation("cpu.util")
    if not uneven then return false, "the CPU usage of a host is unknown" end
    return uneven >= c.params.threshold, string.format("CPU use differs by %.1f %%", uneven)
end

function P.filter(c, vm, host)
    if vm.tags.kind ~= "batch" then return end
    local gold = host.vms:where{ tags = { tier = "gold" } }:first()
    if gold then return reject("BESIDE_GOLD", "%s runs on %s", gold.name, host.name) end
end

return P
