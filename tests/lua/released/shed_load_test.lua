local tags = { power_policy = "shed_load" }

local function ups(on_battery, vms)
    return given("two-hosts"):with{ hosts = { h1 = { external = { on_battery = on_battery } } }, vms = vms }
end

test("only the tagged VM on the affected host stops", function()
    ups(1, { vm1 = { tags = tags }, vm3 = { tags = tags } }):run()
    expect.shutdown("vm1")
    expect.actions(1)
end)

test("the VM starts again, unlike a VM that a user shut down", function()
    ups(0, { vm1 = { tags = tags, state = "stopped", stopped_by = "shed_load" },
             vm2 = { tags = tags, state = "stopped" } }):run()
    expect.start("vm1")
    expect.actions(1)
end)
