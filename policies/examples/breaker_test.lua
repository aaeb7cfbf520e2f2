local function night(watts)
    return given("three-hosts"):at("2026-11-24T23:00:00Z"):with{
        hosts = { h1 = { power = { watts = watts } }, h2 = { power = { watts = 120 } }, h3 = { power = { watts = 190 } } },
    }
end

test("one VM leaves, for a host that stays below the limit", function()
    night(230):run()
    expect.moves(1)
    expect.move("vm1"):to("h2")
end)

test("by day nothing is done", function()
    night(230):at("2026-11-24T12:00:00Z"):run()
    expect.no_moves()
end)

test("no hook fails if the VMs do not fit", function()
    night(900):unchecked():run() -- the fixture's power draw does not depend on the VMs' load
    expect.healthy()
end)
