test("on Saturday a host sleeps, but not the backup host", function()
    given("two-hosts"):at("2026-11-21T12:00:00Z"):with{ hosts = { h1 = { tags = { role = "backup" } } } }:run()
    expect.awake("h1")
    expect.standby("h2")
end)

test("on Monday it wakes", function()
    given("two-hosts"):at("2026-11-23T07:00:00Z"):with{
        hosts = { h2 = { state = "standby", power = { standby_by = "weekend" } } },
        vms = { vm3 = { host = "h1" }, vm4 = { host = "h1" } },
    }:run()
    expect.wake("h2")
    expect.no_moves()
end)
