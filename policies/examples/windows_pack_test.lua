local windows = { tags = { os = "windows" } }
local function with(vms) return given("three-hosts"):with{ vms = vms } end

test("a single VM joins the others", function()
    with{ vm1 = windows, vm5 = windows, vm6 = windows }:run()
    expect.moves(1)
    expect.move("vm1"):to("h3")
end)

test("two single VMs do not swap", function() with{ vm1 = windows, vm5 = windows }:run() expect.moves(1) end)

test("a drain keeps them together", function()
    with{ vm1 = windows, vm2 = windows, vm5 = windows }:drain("h1")
    expect.move("vm1"):to("h3")
    expect.move("vm2"):to("h3")
end)
