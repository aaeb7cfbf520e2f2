local function uneven() return given("three-hosts"):with{ vms = { vm1 = { host = "h2" } } } end

test("the fullest host takes new VMs", function() uneven():place{ count = 2 } expect.placed("h2", "h2") end)
test("running VMs stay", function() uneven():run() expect.no_moves() end)
