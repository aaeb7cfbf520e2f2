local function racks(vms) -- the rack of h1 and h2 draws 390 W, and each other rack draws 360 W
    return given("six-hosts"):params{ watts = 375 }:with{ hosts = { h1 = { power = { watts = 210 } } }, vms = vms }
end

test("two VMs leave, and no rack takes both", function()
    racks():run()
    expect.move("vm1"):to("h3")
    expect.move("vm2"):to("h5")
end)

test("a VM that fits nowhere makes way for the next", function()
    racks{ vm1 = { networks = { "only-here" } } }:run()
    expect.stays("vm1")
    expect.moves(2)
end)
