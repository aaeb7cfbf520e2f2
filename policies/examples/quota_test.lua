local function place(request) given("three-hosts"):with{ vms = { vm1 = { tags = { project = "a" } } } }:place(request) end

test("a new VM counts once", function() place{ memory_mib = 12288, tags = { project = "a" } } expect.placed() end)
test("a VM needs a project", function() place{} expect.not_placed("no tag project") end)

test("a group counts as a whole", function()
    place{ memory_mib = 8192, count = 2, tags = { project = "a" } }
    expect.not_placed("the cluster would have 20480 MiB of a, and the limit is 16384")
end)
