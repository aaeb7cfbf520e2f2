local function away(state)
    return given("three-hosts"):with{ hosts = { h3 = { state = state } }, vms = { vm1 = { tags = { home = "h3,h2" } } } }
end

test("the VM returns to its first choice", function() away("up"):run() expect.move("vm1"):to("h3") end)
test("or uses its second choice", function() away("cordoned"):run() expect.move("vm1"):to("h2") end)
