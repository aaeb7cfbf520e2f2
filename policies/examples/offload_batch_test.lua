local function busy(hosts)
    hosts.h1 = { cpu = { used_cores = 14 } }
    return given("three-hosts"):with{ hosts = hosts, vms = { vm1 = { tags = { kind = "batch" }, cpu_used_cores = 4 } } }
end

test("the batch VM goes to the least busy host", function()
    busy{ h2 = { cpu = { used_cores = 6 } } }:run()
    expect.move("vm1"):to("h3")
    expect.stays("vm2")
end)

test("the VM stays if one host is too busy and the other is reserved", function()
    busy{ h2 = { cpu = { used_cores = 9 } }, h3 = { tags = { reserved = "yes" } } }:run()
    expect.rejected("vm1", "h2", "CPU_LIMIT")
    expect.rejected("vm1", "h3", "RESERVED")
end)
