local function outage(vms)
    return given("two-hosts"):with{ hosts = { h1 = { external = { on_battery = 1 } } }, vms = vms or {} }
end

test("the important VM gets the last capacity", function()
    outage{ vm1 = { priority = 10 }, vm2 = { priority = 90 }, vm3 = { vcpus = 8 } }:run()
    expect.move("vm2"):to("h2")
    expect.stays("vm1")
end)

test("a VM that shed_load shuts down stays", function()
    outage{ vm1 = { tags = { power_policy = "shed_load" } } }:run()
    expect.move("vm2")
    expect.stays("vm1")
end)

test("a new VM avoids the emptied host", function()
    outage{ vm1 = unknown, vm2 = unknown }:place{ vcpus = 1 }
    expect.placed("h2")
end)
