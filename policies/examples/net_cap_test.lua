local booked = { tags = { mbps = "6000" } }

test("an overbooked host is relieved", function()
    given("three-hosts"):with{ vms = { vm1 = booked, vm2 = booked, vm3 = booked } }:run()
    expect.moves(1)
    expect.move("vm1"):to("h3")
end)

test("the night overbooks no link", function()
    given(fleet(4, 1)):with{ vms = { vm1 = booked, vm2 = booked, vm3 = booked, vm4 = booked } }:beside("night_consolidation"):run()
    expect.no_moves()
end)
