local gold, batch = { tags = { tier = "gold" } }, { tags = { tier = "batch" } }

test("gold and batch apart: nothing to do", function()
    given("three-hosts"):with{ vms = { vm1 = gold, vm3 = batch } }:run()
    expect.no_moves()
end)

test("one of two VMs leaves", function()
    given("three-hosts"):with{ vms = { vm1 = gold, vm2 = batch } }:run()
    expect.moves(1)
end)

test("a drain keeps them apart", function()
    given("three-hosts"):with{ vms = { vm1 = gold, vm3 = batch } }:drain("h1")
    expect.move("vm1"):to("h3")
end)
