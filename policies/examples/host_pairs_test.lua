local function successors(of_h1)
    return given("four-hosts"):with{ hosts = { h1 = { tags = { successor = of_h1 } }, h2 = { tags = { successor = "h3" } } } }
end

test("each host's VMs go to its successor", function()
    successors("h4"):run()
    expect.moves(4)
    expect.move("vm1"):to("h4"):because("h4 replaces h1")
    expect.move("vm3"):to("h3")
end)

test("a misspelt successor is reported", function()
    successors("h9"):run()
    expect.moves(2)
    expect.rejected("vm1", nil, "NO_HOST")
end)

test("a new VM avoids the emptied hosts", function()
    successors("h4"):with{ vms = { vm1 = unknown, vm2 = unknown, vm5 = unknown } }:place{ vcpus = 1 }
    expect.placed("h3")
end)
