test("the noisy VM leaves once the important VM loses its cache", function()
    local world = given("three-hosts"):with{ vms = {
        vm1 = { priority = 200, external = { llc_mib = 8 } }, vm2 = { external = { llc_mib = 20 } }, vm3 = { priority = 200 } } }
    world:run()
    expect.no_moves()
    world:with{ vms = { vm1 = { external = { llc_mib = 3 } } } }:run()
    expect.moves(1)
    expect.move("vm2"):to("h3")
end)
