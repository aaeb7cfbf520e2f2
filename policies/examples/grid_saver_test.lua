local function strained()
    return given(fleet(3, 1)):with{ external = { grid = 2 }, hosts = { h2 = { voter = true } } }
end

test("the VMs gather on the voter", function()
    strained():run()
    expect.move("vm1"):to("h2"):because("the grid is strained")
    expect.standby("h1")
    expect.standby("h3")
end)

test("the reserve stays awake", function()
    strained():with{ limits = { n_plus = 2 } }:run()
    expect.actions(0)
end)

test("only its own hosts wake", function()
    given(fleet(3, 1)):with{
        hosts = { h2 = { state = "standby" }, h3 = { state = "standby", power = { standby_by = "grid_saver" } } },
        vms = { vm2 = unknown, vm3 = unknown },
    }:run()
    expect.wake("h3")
    expect.actions(1)
end)
