local nvme = { disk = "nvme" }

test("the VM moves to the NVMe host", function()
    given("three-hosts"):with{ hosts = { h3 = { tags = nvme } }, vms = { vm1 = { tags = nvme } } }:run()
    expect.moves(1)
    expect.move("vm1"):to("h3")
end)

test("the night empties other hosts", function()
    given("six-hosts"):with{ hosts = { h1 = { tags = nvme } }, vms = { vm1 = { tags = nvme }, vm2 = unknown } }
        :beside("night_consolidation"):run()
    expect.reason("night")
    expect.stays("vm1")
end)
