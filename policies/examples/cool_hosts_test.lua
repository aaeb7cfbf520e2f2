local function at(celsius) return { temperature = { cpu_celsius = celsius } } end
local function hot() return given("three-hosts"):with{ hosts = { h1 = at(82), h2 = at(71) }, vms = { vm2 = { cpu_used_cores = 1.5 } } } end

test("the busiest VM leaves a hot host for a cool one", function()
    hot():run()
    expect.moves(1)
    expect.move("vm2"):to("h3")
end)

test("the host has ten minutes to cool down", function()
    hot():with{ decision_state = { moves = { { policy = "cool_hosts", from = "h1", to = "h3", at = "2026-11-22T01:25:00Z" } } } }:run()
    expect.no_moves()
end)

test("a drain avoids the warm host", function()
    hot():drain("h1")
    expect.move("vm1"):to("h3")
end)
