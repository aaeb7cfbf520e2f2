test("the VM goes to the host with a large enough node", function()
    given("three-hosts"):with{
        hosts = { h2 = { numa = { { free_mib = 12000 }, { free_mib = 12000 } } },
                  h3 = { numa = { { free_mib = 4000 }, { free_mib = 20000 } } } },
        vms = { vm1 = { memory_mib = 16384 } },
    }:drain("h1")
    expect.move("vm1"):to("h3")
end)
