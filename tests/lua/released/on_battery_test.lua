local function outage(vms)
    return given("two-hosts"):with{ hosts = { h1 = { external = { on_battery = 1 } } }, vms = vms }
end

test("the important VM gets the last capacity", function()
    outage{ vm1 = { priority = 10 }, vm2 = { priority = 90 }, vm3 = { vcpus = 8 } }:run()
    expect.move("vm2"):to("h2")
    expect.offered("vm1", "suspend")
end)

test("the important VM gets the remaining time", function()
    outage{ vm1 = { priority = 10 }, vm2 = { priority = 90 } }:params{ runtime = "5s" }:run()
    expect.move("vm2")
    expect.offered("vm1", "suspend")
end)
