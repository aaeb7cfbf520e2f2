local function busy()
    return given("three-hosts"):with{
        hosts = { h1 = { cpu = { used_cores = 12 } } },
        vms = {
            vm1 = { tags = { kind = "batch" }, cpu_used_cores = 5 },
            vm2 = { cpu_used_cores = 6 },
            vm3 = { tags = { tier = "gold" } },
        },
    }
end

test("an even fleet is left alone", function()
    given("three-hosts"):run()
    expect.no_moves()
end)

test("batch keeps away from gold", function()
    busy():run()
    expect.rejected("vm1", "h2", "BESIDE_GOLD")
    expect.allowed("vm2", "h2")
    expect.move("vm1"):to("h3")
    expect.healthy()
end)

test("the policy abstains if CPU usage is unknown", function()
    given("one-host"):with{ hosts = { h1 = { cpu = { used_cores = unknown } } } }:run()
    expect.reason("abstains")
end)
