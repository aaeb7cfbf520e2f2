test("the VM with the most I/O goes to the quiet host", function()
    given("three-hosts"):with{
        history = { hosts = { h1 = { ["io.psi"] = { 40, 40, 40, 40, 40, 40 } } } },
        hosts = { h1 = { pressure = { io = 40 } }, h2 = { pressure = { io = 15 } } },
        vms = { vm1 = { io_mib_s = 2 }, vm2 = { io_mib_s = 300 } },
    }:run()
    expect.moves(1)
    expect.move("vm2"):to("h3")
end)
