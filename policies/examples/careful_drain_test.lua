local function draining()
    return given("four-hosts"):with{
        hosts = { h1 = { state = "draining" } },
        vms = { vm1 = { tags = { tier = "gold" } } },
    }
end

test("all VMs leave, and the gold VM needs the DBA's approval", function()
    draining():run()
    expect.moves(2)
    expect.waits("vm1", "dba")
end)

test("cool racks first", function()
    draining():with{ hosts = { h2 = { temperature = { cpu_celsius = 70 } } } }:run()
    expect.move("vm2"):to("h3")
end)

test("a migration that would take too long is denied", function()
    draining():with{ vms = { vm1 = { memory_mib = 60000, memory_used_mib = 60000 } },
                     hosts = { h1 = { migration_mbps = 100 } } }:run()
    expect.stays("vm1")
end)
