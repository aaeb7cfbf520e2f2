test("the batch VM moves to the clean host", function()
    given("three-hosts"):with{
        hosts = { h1 = { external = { carbon = 400 } }, h3 = { external = { carbon = 30 } } },
        vms = { vm1 = { tags = { kind = "batch" } } },
    }:run()
    expect.moves(1)
    expect.move("vm1"):to("h3")
end)

test("nothing moves without data", function() given("three-hosts"):run() expect.no_moves() end)

test("a VM stays if its host's value is missing", function()
    given("three-hosts"):with{ hosts = { h3 = { external = { carbon = 700 } } }, vms = { vm1 = { tags = { kind = "batch" } } } }:run()
    expect.no_moves()
end)
