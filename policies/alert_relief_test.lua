-- Tests of alert_relief.

local HOT = { { name = "HostHot", since = "2026-01-01T11:50:00Z", labels = { severity = "critical" } } }

local function alerted(changes)
    local world = given("three-hosts"):at("2026-01-01T12:00:00Z"):with{
        hosts = { h1 = { alerts = HOT } },
        vms = { vm1 = { cpu_used_cores = 0.5 }, vm2 = { cpu_used_cores = 1.9 } },
    }
    return changes and world:with(changes) or world
end

test("without an alert nothing moves", function()
    given("three-hosts"):run()
    expect.no_moves()
    expect.reason("no alert fires")
end)

test("the busiest VM leaves, and the plan names the alert", function()
    alerted():run()
    expect.moves(1)
    expect.move("vm2"):from("h1")
    expect.reason("alert HostHot about h1 (critical)")
    expect.healthy()
end)

test("nothing goes where the alert fires, too", function()
    alerted{ hosts = { h2 = { alerts = HOT } } }:run()
    expect.move("vm2"):to("h3")
    expect.rejected("vm2", "h2", "ALERT_FIRES")
end)

local function left(host, at)
    return alerted{ decision_state = { moves = { { policy = "balance", class = "optimise", from = host, at = at } } } }
end

test("the next VM waits for what the last move did", function()
    left("h1", "2026-01-01T11:58:00Z"):run()
    expect.no_moves()
    expect.reason("waiting")
    left("h1", "2026-01-01T11:54:00Z"):run()
    expect.moves(1)
end)

test("moves elsewhere hold nothing up", function()
    left("h3", "2026-01-01T11:58:00Z"):run()
    expect.moves(1)
end)

test("a wait may be longer than an hour", function()
    alerted{ hosts = { h1 = { alerts = { { name = "HostHot", since = "2026-01-01T09:00:00Z" } } } },
             vms = { vm3 = { last_move = "2026-01-01T10:30:00Z" } } }:params{ wait = "2h" }:run()
    expect.reason("waiting")
end)

test("a VM that no host would take makes way for the next", function()
    alerted{ vms = { vm2 = { networks = { "only-here" } } } }:run()
    expect.move("vm1")
    alerted{ vms = { vm1 = { networks = { "only-here" } }, vm2 = { networks = { "only-here" } } } }:run()
    expect.no_moves()
    expect.rejected("vm2", "h2", "NETWORK")
end)

test("other alerts than the one that is named are left alone", function()
    alerted():params{ alert = "DiskFull" }:run()
    expect.no_moves()
end)

test("a busy or hot host is not a destination", function()
    alerted{ hosts = { h2 = { cpu = { used_cores = 15 } }, h3 = { temperature = { cpu_celsius = 89 } } } }:run()
    expect.rejected("vm2", "h2", "CPU_LIMIT")
    expect.rejected("vm2", "h3", "NO_HEADROOM")
end)
