-- Tests of spread_ha.

local function replicas(changes)
    local world = given("three-hosts"):with{ vms = {
        vm1 = { tags = { ha = "web" } }, vm2 = { tags = { ha = "web" } }, vm3 = { tags = { ha = "web" } },
    } }
    return changes and world:with(changes) or world
end

test("services on their own hosts are left alone", function()
    given("three-hosts"):with{ vms = { vm1 = { tags = { ha = "web" } }, vm3 = { tags = { ha = "web" } } } }:run()
    expect.no_moves()
    expect.reason("no two replicas share a host")
end)

test("the second replica goes where no other is", function()
    replicas():run()
    expect.moves(1)
    expect.move("vm2"):to("h3")
    expect.rejected("vm2", "h2", "SAME_SERVICE")
    expect.healthy()
end)

test("another rack is better than a less busy host", function()
    for _, far in ipairs{ "h2", "h3" } do
        local hosts = { h1 = { failure_domain = "r1" }, h2 = { failure_domain = "r1" }, h3 = { failure_domain = "r1" } }
        hosts[far] = { failure_domain = "r2", cpu = { used_cores = 10 } }
        replicas{ hosts = hosts, vms = { vm3 = { tags = { ha = "db" } } } }:run()
        expect.moves(1)
        expect.move("vm2"):to(far)
    end
end)

test("another tag can name the service", function()
    replicas():params{ tag = "service" }:run()
    expect.no_moves()
end)

test("where every host has one, the surplus stays", function()
    replicas{ vms = { vm5 = { tags = { ha = "web" } } } }:run()
    expect.no_moves()
    expect.rejected("vm2", nil, "SAME_SERVICE")
end)

test("if one replica cannot move, the other one does", function()
    replicas{ vms = { vm2 = { blockers = { "host device" } } } }:run()
    expect.move("vm1"):to("h3")
end)

local function tagged(services)
    local vms = {}
    for i, service in ipairs(services) do vms["vm" .. i] = { tags = { ha = service } } end
    return given("three-hosts"):with{ vms = vms }
end

test("hosts that each have a pair exchange replicas", function()
    tagged{ "a", "a", "b", "b", "c", "c" }:run()
    expect.moves(3)
end)

test("more replicas than hosts are spread evenly", function()
    tagged{ "a", "a", "a", "a", "a", "a" }:with{ vms = { vm3 = { host = "h1" }, vm5 = { host = "h1" } } }:run()
    expect.moves(2) -- 4-1-1 becomes 2-2-2
end)

-- vm3 fits nowhere else, until vm5 and vm6 share their host no more.
local function tight(changes)
    local fleet = given("three-hosts"):with{ vms = {
        vm1 = { memory_mib = 8192 }, vm2 = { memory_mib = 8192 }, vm3 = { memory_mib = 49152 },
        vm4 = unknown, vm5 = { memory_mib = 8192 }, vm6 = { memory_mib = 8192 },
    } }
    return changes and fleet:with(changes) or fleet
end

test("room is made for the loss of a host", function()
    tight():run()
    expect.note("survives", "false")
    expect.moves(1)
    expect.reason("no room for the loss of 1")
end)

test("where there is room, nothing moves", function()
    given("three-hosts"):run()
    expect.note("survives", "true")
    expect.no_moves()
    tight():params{ n_plus = 0 }:run()
    expect.no_moves()
end)

test("where none can be made, it says so", function()
    tight{ vms = { vm1 = { memory_mib = 49152 }, vm5 = { memory_mib = 49152 }, vm2 = unknown, vm6 = unknown } }:run()
    expect.no_moves()
    expect.rejected(nil, nil, "N_PLUS")
end)

test("replicas are spread first", function()
    tight{ vms = { vm1 = { tags = { ha = "web" } }, vm2 = { tags = { ha = "web" } } } }:run()
    expect.moves(1)
    expect.move("vm2"):to("h3")
end)

-- h3 has most room, and is the only one that could take vm3 if h2 failed.
test("nor does it cost the room for a lost host", function()
    local fleet = replicas{ vms = {
        vm1 = { memory_mib = 4096, hold_until = "2099-01-01T00:00:00Z" },
        vm2 = { memory_mib = 20480 }, vm3 = { memory_mib = 40960, tags = {} },
        vm4 = { memory_mib = 30720, host = "h1" }, vm5 = { memory_mib = 20480 }, vm6 = unknown,
    } }
    fleet:run()
    expect.stays("vm2")
    expect.rejected("vm2", "h3", "N_PLUS")
    fleet:params{ n_plus = 0 }:run()
    expect.move("vm2"):to("h3")
end)

test("a hot, overloaded or pressured host takes no replica", function()
    for _, strained in ipairs{ { temperature = { cpu_celsius = 92, cpu_max_celsius = 90 } }, { cpu = { used_cores = 15.5 } }, { pressure = { memory = 45 } } } do
        tagged{ "a", "a" }:with{ hosts = { h2 = strained, h3 = { cpu = { used_cores = 10 } } } }:run()
        expect.move("vm2"):to("h3")
    end
end)

test("a replica does not move to a busy, hot or contended host", function()
    replicas{ hosts = { h3 = { cpu = { used_cores = 15 } } } }:run()
    expect.rejected("vm2", "h3", "CPU_LIMIT")
    replicas{ hosts = { h3 = { temperature = { cpu_celsius = 89 } } } }:run()
    expect.rejected("vm2", "h3", "NO_HEADROOM")
    replicas{ hosts = { h3 = { pressure = { memory = 30 } } } }:run()
    expect.rejected("vm2", "h3", "PRESSURE")
end)
