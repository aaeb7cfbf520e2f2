test("the starved VM moves to a host with spare CPU", function()
    given("three-hosts"):with{
        hosts = { h1 = { cpu = { used_cores = 15 } }, h2 = { cpu = { used_cores = 11 } } },
        vms = { vm2 = { cpu_steal_percent = 35 } },
    }:run()
    expect.moves(1)
    expect.move("vm2"):to("h3")
end)

test("another policy avoids the host with failures", function()
    local failure = { from = "h2", to = "h3", at = "2026-11-22T01:20:00Z" }
    given("three-hosts"):beside("avoid_failing.lua"):with{ decision_state = { failures = { failure, failure } } }
        :with{ hosts = { h1 = { cpu = { used_cores = 15 } } }, vms = { vm2 = { cpu_steal_percent = 35 } } }:run()
    expect.rejected("vm2", "h3", "FAILING")
    expect.move("vm2"):to("h2")
end)

test("another policy holds the VM during its backup", function()
    given("three-hosts"):guarded_by("backup_window.lua"):at("2026-11-22T01:30:00Z")
        :with{ hosts = { h1 = { cpu = { used_cores = 15 } } } }
        :with{ vms = { vm2 = { cpu_steal_percent = 35, tags = { backup = "23-03" } } } }:run()
    expect.rejected("vm2", "h3", "BACKUP_WINDOW")
end)
