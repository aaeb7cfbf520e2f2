test("the busiest VM moves to the rack that has power to spare", function()
    given("six-hosts"):params{ watts = 400 }:with{
        hosts = { h1 = { power = { watts = 240 } }, h3 = { power = { watts = 215 } } },
        vms = { vm3 = { cpu_used_cores = 1.2 } },
    }:run()
    expect.moves(1)
    expect.rejected("vm3", "h3", "RACK_CAP")
    expect.move("vm3")
end)
