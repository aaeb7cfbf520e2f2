-- Tests of enforce_rules.

test("where every rule holds nothing moves", function()
    given("three-hosts"):with{ rules = { { name = "apart", type = "anti-affinity", vms = { "vm1", "vm3" } } } }:run()
    expect.no_moves()
end)

test("a violated rule is repaired with one move", function()
    given("three-hosts"):with{ rules = { { name = "apart", type = "anti-affinity", vms = { "vm1", "vm2" } } } }:run()
    expect.moves(1)
    expect.healthy()
end)

test("VMs that no rule names are not touched", function()
    given("three-hosts"):with{
        hosts = { h1 = { cpu = { used_cores = 15.5 } } },
        rules = { { name = "fence", type = "run-on", vms = { "vm3" }, hosts = { "h3" } } },
    }:run()
    expect.moves(1)
    expect.move("vm3"):to("h3")
end)

test("a should rule is kept as well as it can be", function()
    given("three-hosts"):with{
        vms = { vm3 = { host = "h1" }, vm4 = { host = "h1" }, vm5 = { host = "h2" }, vm6 = { host = "h2" } },
        rules = { { name = "apart", type = "anti-affinity", enforcement = "should",
                    vms = { "vm1", "vm2", "vm3", "vm4", "vm5", "vm6" } } },
    }:run()
    expect.moves(2) -- 4-2-0 becomes 2-2-2
end)

test("what people hold stays, whatever should be", function()
    given("three-hosts"):at("2026-11-22T12:00:00Z"):with{
        vms = { vm1 = { hold_until = "2026-11-23T00:00:00Z" }, vm2 = { hold_until = "2026-11-23T00:00:00Z" } },
        rules = { { name = "apart", type = "anti-affinity", enforcement = "should", vms = { "vm1", "vm2" } } },
    }:run()
    expect.no_moves()
    expect.reason("vm1 is held until")
end)

test("a should rule does not undo a recent move, but a must rule does", function()
    local function away(enforcement, time)
        return given("three-hosts"):at(time):with{
            vms = { vm3 = { last_move = "2026-11-22T11:00:00Z", previous_host = "h1" } },
            rules = { { name = "home", type = "run-on", enforcement = enforcement, vms = { "vm3" }, hosts = { "h1" } } },
        }
    end
    away("should", "2026-11-22T12:00:00Z"):run()
    expect.no_moves()
    away("should", "2026-11-22T17:01:00Z"):run()
    expect.move("vm3"):to("h1")
    away("must", "2026-11-22T12:00:00Z"):run()
    expect.move("vm3"):to("h1")
end)

test("an exclusive rule also undoes a recent move of an unrelated VM", function()
    given("three-hosts"):at("2026-11-22T12:00:00Z"):with{
        hosts = { h3 = { state = "cordoned" } },
        vms = { vm2 = { last_move = "2026-11-22T11:00:00Z", previous_host = "h2" } },
        rules = { { name = "alone", type = "exclusive", vms = { "vm1" } } },
    }:run()
    expect.move("vm2"):to("h2")
end)

test("a hot, overloaded or pressured host is used only for a must rule that leaves no choice", function()
    for _, strained in ipairs{ { temperature = { cpu_celsius = 92, cpu_max_celsius = 90 } }, { cpu = { used_cores = 15.5 } }, { pressure = { memory = 45 } } } do
        local function apart(enforcement, h3)
            return given("three-hosts"):with{ hosts = { h2 = strained, h3 = h3 }, rules = {
                { name = "apart", type = "anti-affinity", enforcement = enforcement, vms = { "vm1", "vm2" } } } }
        end
        apart("must", { cpu = { used_cores = 10 } }):with{ vms = { vm2 = { blockers = { "device" } } } }:run()
        expect.move("vm1"):to("h3")
        local tied = { blockers = { "device" } } -- or they would make room
        apart("must", { state = "cordoned" }):with{ vms = { vm3 = tied, vm4 = tied } }:run()
        expect.moves(1)
        apart("should", { state = "cordoned" }):run()
        expect.no_moves()
    end
end)
