local function draining(state_of_h3)
    return given("three-hosts"):with{
        rules = { { name = "gpu-last", type = "not-on", enforcement = "should",
                    without_tags = { "gpu" }, select_hosts = { gpu = "yes" } } },
        hosts = { h1 = { state = "draining" }, h2 = { tags = { gpu = "yes" } }, h3 = { state = state_of_h3 } },
    }
end

test("the GPU host is avoided", function()
    draining("up"):run()
    expect.move("vm1"):to("h3")
    expect.move("vm2"):to("h3")
end)

test("unless no other host is left", function() draining("cordoned"):run() expect.move("vm1"):to("h2") end)
