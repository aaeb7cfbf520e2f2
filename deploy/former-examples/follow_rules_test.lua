test("each owner's VMs come together", function()
    given("four-hosts"):with{
        rules = { { name = "together", type = "affinity", each = "owner" } },
        vms = { vm1 = { owner = "ann" }, vm2 = { owner = "ann" }, vm3 = { owner = "ann" },
                vm5 = { owner = "bob" }, vm7 = { owner = "bob" }, vm8 = { owner = "bob" } },
    }:run()
    expect.moves(2)
    expect.move("vm3"):to("h1")
    expect.move("vm5"):to("h4")
end)

test("a test VM leaves the production VMs, and avoids other production VMs", function()
    local prod = { tags = { env = "prod" } }
    given("three-hosts"):with{
        rules = { { name = "envs", type = "separate", select = { env = "prod" }, apart_from = { env = "test" } } },
        vms = { vm1 = prod, vm2 = prod, vm3 = prod, vm4 = { host = "h1", tags = { env = "test" } } },
    }:run()
    expect.moves(1)
    expect.move("vm4"):to("h3")
end)
