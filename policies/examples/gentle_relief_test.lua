local function busy()
    return given("three-hosts"):with{
        hosts = { h1 = { cpu = { used_cores = 15 } } },
        vms = {
            vm1 = { cpu_used_cores = 4, priority = 90 },
            vm2 = { cpu_used_cores = 2, priority = 10, memory_mib = 8192 },
            small = { like = "vm2", cpu_used_cores = 2, priority = 10, memory_mib = 2048 },
        },
    }
end

test("low priority leaves, the small one first", function()
    busy():run()
    expect.moves(2)
    expect.move("small"):in_step(1)
    expect.move("vm2"):in_step(2)
    expect.permitted("vm2")
end)
