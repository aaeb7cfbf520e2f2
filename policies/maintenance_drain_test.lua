-- Tests of maintenance_drain.

test("nothing happens while no host is drained", function()
    given("three-hosts"):run()
    expect.no_moves()
    expect.reason("no host is being drained")
end)

test("a host that is already empty is not called undrained", function()
    given("three-hosts"):with{ hosts = { h2 = { state = "draining" } }, vms = { vm3 = { state = "stopped" }, vm4 = { state = "stopped" } } }:run()
    expect.reason("the drained hosts are empty")
end)

test("everything leaves a draining host", function()
    given("three-hosts"):with{ hosts = { h2 = { state = "draining" } } }:run()
    expect.moves(2)
    expect.move("vm3"):from("h2")
    expect.move("vm4"):from("h2")
    expect.healthy()
end)

test("stopped VMs are left alone", function()
    given("three-hosts"):with{ hosts = { h2 = { state = "maintenance" } }, vms = { vm3 = { state = "stopped" } } }:run()
    expect.stays("vm3")
    expect.move("vm4")
end)

test("the parameter temperature makes a warm host the last choice", function()
    given("three-hosts"):with{ hosts = { h2 = { state = "draining" }, h1 = { temperature = { cpu_celsius = 73 } } } }
        :params{ temperature = 72 }:run()
    expect.move("vm3"):to("h3")
end)

test("a hot host takes none of them", function()
    given("three-hosts"):with{ hosts = {
        h2 = { state = "draining" }, h1 = { temperature = { cpu_celsius = 89 } },
    } }:run()
    expect.rejected("vm3", "h1", "NO_HEADROOM")
    expect.move("vm3"):to("h3")
end)

test("a busy host takes none of them", function()
    local world = given("three-hosts"):with{ hosts = { h2 = { state = "draining" }, h1 = { cpu = { used_cores = 15 } } } }
    world:run()
    expect.move("vm3"):to("h3")
    expect.move("vm4"):to("h3")
    world:params{ cpu_limit = 90 }:run()
    expect.rejected("vm3", "h1", "CPU_LIMIT")
    expect.move("vm3"):to("h3")
end)

test("unknown loads do not stop a drain", function()
    given("three-hosts"):with{
        hosts = { h2 = { state = "draining" }, h1 = { temperature = unknown } },
        vms = { vm3 = { cpu_used_cores = unknown } },
    }:run()
    expect.moves(2)
end)

test("what cannot move says why", function()
    given("three-hosts"):with{ hosts = { h2 = { state = "draining" } }, vms = { vm3 = { devices = { "gpu" } } } }:run()
    expect.stays("vm3")
    expect.rejected("vm3", nil, "DEVICE")
    expect.move("vm4")
end)

test("a host that holds only a paused VM is drained too", function()
    given("three-hosts"):with{ hosts = { h2 = { state = "draining" } },
                               vms = { vm3 = { state = "paused" }, vm4 = { state = "stopped" } } }:run()
    expect.reason("draining h2")
    expect.rejected("vm3")
    given("three-hosts"):with{ hosts = { h2 = { state = "draining" } },
                               vms = { vm3 = { state = "paused", paused_by_user = true }, vm4 = { state = "stopped" } } }:run()
    expect.move("vm3"):from("h2")
end)

test("the VMs are spread over the other hosts", function()
    given("three-hosts"):with{ hosts = { h2 = { state = "draining" } } }:run()
    expect.move("vm3"):to("h1")
    expect.move("vm4"):to("h3")
end)

test("other VMs make room for a large one", function()
    local function sized(mib) return { memory_mib = mib, memory_used_mib = mib } end
    given("three-hosts"):with{
        hosts = { h2 = { state = "draining" } },
        vms = { vm1 = sized(12000), vm2 = sized(12000), vm3 = sized(56000), vm4 = unknown, vm5 = sized(15000), vm6 = sized(15000) },
    }:run()
    expect.moves(3)
    expect.move("vm3"):from("h2")
end)

test("a guest on a NAT network makes no room", function()
    local function sized(mib) return { memory_mib = mib, memory_used_mib = mib, networks = { "br-vm" } } end
    local nat = { connectivity = { { name = "br-vm", forward = "nat" } } }
    given("three-hosts"):with{
        hosts = { h1 = nat, h2 = { state = "draining" }, h3 = nat },
        vms = { vm1 = sized(12000), vm2 = sized(12000), vm3 = sized(56000), vm4 = unknown, vm5 = sized(15000), vm6 = sized(15000) },
    }:run()
    expect.moves(0)
end)

test("a should rule is broken only if the host cannot be emptied otherwise", function()
    local function drain(h3_state)
        given("three-hosts"):with{
            hosts = { h2 = { state = "draining" }, h3 = { state = h3_state } },
            rules = { { name = "gpu", type = "not-on", enforcement = "should", vms = { "vm3", "vm4" }, hosts = { "h1" } } },
        }:run()
    end
    drain("up")
    expect.move("vm3"):to("h3")
    expect.move("vm4"):to("h3")
    drain("cordoned")
    expect.move("vm3"):to("h1")
end)

test("a warm host, or one under memory pressure, takes VMs only if the drain needs it", function()
    for _, unhealthy in ipairs{ { temperature = { cpu_celsius = 76 } }, { pressure = { memory = 40 } } } do
        local world = given("three-hosts"):with{ hosts = { h2 = { state = "draining" }, h1 = unhealthy } }
        world:run()
        expect.move("vm3"):to("h3")
        expect.move("vm4"):to("h3")
        world:with{ hosts = { h3 = { state = "cordoned" } } }:run()
        expect.moves(2)
    end
end)

test("a warm host is used before replicas share a host", function()
    local db = { tags = { ha = "db" } }
    given("three-hosts"):with{ hosts = { h2 = { state = "draining" }, h1 = { temperature = { cpu_celsius = 78 } } },
                               vms = { vm3 = db, vm5 = db } }:run()
    expect.move("vm3"):to("h1")
end)

test("a hot host is refused for its temperature, even if the VM has just left it", function()
    given("three-hosts"):at("2026-11-22T12:00:00Z"):with{
        hosts = { h1 = { temperature = { cpu_celsius = 89 } }, h2 = { state = "draining" }, h3 = { state = "cordoned" } },
        vms = { vm3 = { last_move = "2026-11-22T11:00:00Z", previous_host = "h1" }, vm4 = { state = "stopped" } },
    }:run()
    expect.stays("vm3")
    expect.reason("temperature limit")
end)

test("a VM returns to the host that it has just left only if the drain needs it", function()
    for _, hosts in ipairs{ { "h1", "h3" }, { "h3", "h1" } } do
        local world = given("three-hosts"):at("2026-11-22T12:00:00Z"):with{
            hosts = { h2 = { state = "draining" } },
            vms = { vm3 = { last_move = "2026-11-22T11:00:00Z", previous_host = hosts[1] } },
        }
        world:run()
        expect.move("vm3"):to(hosts[2])
        world:with{ hosts = { [hosts[2]] = { state = "cordoned" } } }:run()
        expect.move("vm3"):to(hosts[1])
    end
end)
