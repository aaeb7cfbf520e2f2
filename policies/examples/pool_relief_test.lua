local function pool(free) return { storage = { { name = "local", shared = false, total_mib = 1000000, free_mib = free } } } end

test("one VM leaves the full pool, for the pool that stays below the limit", function()
    local disk = { local_disk_mib = 80000, storage = unknown }
    given("three-hosts"):with{ hosts = { h1 = pool(100000), h2 = pool(170000), h3 = pool(800000) }, vms = { vm1 = disk, vm2 = disk } }:run()
    expect.moves(1)
    expect.move("vm1"):to("h3")
end)
