local function together(gold_mib)
    return given("six-hosts"):with{
        hosts = { h3 = { temperature = { cpu_celsius = 70 } }, h4 = { temperature = { cpu_celsius = 70 } } },
        vms = {
            vm1 = { tags = { tier = "gold" }, memory_mib = gold_mib, memory_used_mib = gold_mib },
            vm2 = { tags = { tier = "batch" } },
            vm3 = { tags = { tier = "gold" } },
        },
    }
end

test("gold and batch apart: nothing to do", function()
    given("six-hosts"):with{ vms = { vm1 = { tags = { tier = "gold" } } } }:run()
    expect.no_moves()
end)

test("the smaller side goes, to a cool rack", function()
    together(8192):run()
    expect.move("vm2"):to("h5")
    expect.stays("vm1")
    expect.rejected("vm2", "h2", "GOLD_BESIDE_BATCH")
end)

test("gold moves only with the DBA's approval", function()
    together(1024):run()
    expect.move("vm1")
    expect.waits("vm1", "dba")
end)
