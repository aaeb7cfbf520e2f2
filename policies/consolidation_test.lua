-- Tests of consolidation.

-- hN has vm(2N-1) and vm(2N). loads: cores of each VM of h1, h2...; the hosts' figures follow from them.
local function loaded(loads, changes)
    local hosts, vms = {}, {}
    for i, cores in ipairs(loads) do
        hosts["h" .. i] = { cpu = { used_cores = 2 * cores, overcommit = 4 } }
        for k = 2 * i - 1, 2 * i do vms["vm" .. k] = { cpu_used_cores = cores, vcpus = 8 } end
    end
    return given(fleet(#loads, 2)):with{ hosts = hosts, vms = vms }:with(changes or {})
end

local function uuid(n) return ("00000000-0000-4000-8000-%012d"):format(n) end

local function steady(value, n)
    local list = {}
    for i = 1, n do list[i] = value end
    return list
end

test("a calm fleet is packed, at noon too", function()
    loaded{ 1, 1, 1, 1 }:at("2026-11-22T12:00:00Z"):params{ n_plus = 0 }:run()
    expect.moves(6)
    expect.standby("h4")
    expect.healthy()
end)

test("a fleet at its target is left alone", function()
    loaded{ 5, 5, 5, 5 }:run()
    expect.no_moves()
    expect.reason("no host can be spared")
end)

test("the host that draws most for its cores is emptied", function()
    loaded({ 2.5, 2.5, 2.5 }, { hosts = { h1 = { power = { curve_watts = steady(200, 11) } } } }):run()
    expect.moves(2)
    expect.move("vm1")
    expect.move("vm2")
end)

test("a calm moment after a busy hour packs nothing", function()
    local busy = { ["cpu.util"] = steady(60, 60) }
    loaded({ 1, 1, 1 }, { history = { every_s = 60, hosts = { h1 = busy, h2 = busy, h3 = busy } } }):run()
    expect.no_moves()
end)

test("nothing is packed before the load usually rises", function()
    local week = steady(24, 336)
    for day = 0, 6 do week[48 * day + 4] = 6 end -- calm from 01:30 to 02:00 only
    loaded({ 1, 1, 1 }, { history = { week = { every_s = 1800, used_cores = week } } }):run()
    expect.no_moves()
end)

test("a host that got a VM a moment ago is not emptied", function()
    loaded({ 1, 1, 1 }, { vms = { vm5 = { last_move = "2026-11-22T01:00:00Z" } } }):params{ n_plus = 0 }:run()
    expect.stays("vm5")
    expect.move("vm1"):to("h3")
end)

test("hosts that cannot sleep are filled, not emptied", function()
    loaded({ 1, 1, 1, 1 }, { hosts = { h3 = { voter = true }, h4 = { tags = { standby = "never" } } } }):run()
    expect.moves(4)
    expect.stays("vm5")
    expect.stays("vm7")
    expect.awake("h4")
end)

test("memory and temperature are kept in mind", function()
    loaded({ 1, 1, 1, 1 }, { hosts = { h2 = { temperature = { cpu_celsius = 84 } } }, vms = { vm1 = { memory_mib = 52000 } } }):run()
    expect.rejected("vm7", "h2", "NO_HEADROOM")
    expect.rejected("vm7", "h1", "MEMORY_TARGET")
end)

-- h1 is full with 12 cores of vm1 and 4 of vm2, which took 6 and 2 of late.
local function burst(loads, pressure)
    return loaded(loads, {
        hosts = { h1 = { cpu = { used_cores = 16 }, pressure = { cpu = pressure } } },
        vms = { vm1 = { cpu_used_cores = 12, vcpus = 12 }, vm2 = { cpu_used_cores = 4 } },
        history = { every_s = 60, vms = { [uuid(1)] = { ["cpu.used"] = steady(6, 15) }, [uuid(2)] = { ["cpu.used"] = steady(2, 15) } } },
    })
end

test("a burst that makes nobody wait moves nothing", function()
    burst({ 8, 5, 5 }, 2):run()
    expect.no_moves()
end)

test("a host that stays saturated is relieved, despite a low pressure and a cooldown", function()
    local util = steady(50, 15)
    util[13], util[14], util[15] = 100, 100, 100
    burst({ 8, 4.5, 4 }, 2):with{ history = { hosts = { h1 = { ["cpu.util"] = util } } },
                                  vms = { vm2 = { last_move = "2026-11-22T01:29:00Z" } } }:run()
    expect.moves(1)
    expect.move("vm2"):to("h3")
end)

test("where VMs wait, one that suffices goes to the calmest host", function()
    burst({ 8, 4.5, 4 }, 10):run()
    expect.moves(1)
    expect.move("vm2"):to("h3")
    expect.reason("overloaded: h1")
end)

local function with_sleeper(world)
    return world:with{ hosts = { h3 = { state = "standby", cpu = { used_cores = unknown } } }, vms = { vm5 = unknown, vm6 = unknown } }
end

test("a host wakes when no other has room", function()
    with_sleeper(burst({ 8, 6, 0 }, 10)):run()
    expect.wake("h3")
    expect.moves(1)
end)

test("it sleeps on while another has room", function()
    with_sleeper(burst({ 8, 2, 0 }, 10)):run()
    expect.sleeps("h3")
    expect.move("vm2"):to("h2")
end)

test("a host that stays too full gives a VM away before anybody waits", function()
    local past = { ["cpu.used"] = steady(7.5, 15) }
    loaded({ 7.5, 1, 4 }, { history = { every_s = 60, vms = { [uuid(1)] = past, [uuid(2)] = past } } }):run()
    expect.moves(1)
    expect.reason("overloaded: h1")
end)

test("a VM of unknown load keeps its host in use", function()
    loaded({ 1, 1, 1 }, { vms = { vm5 = { cpu_used_cores = unknown } } }):run()
    expect.stays("vm5")
    expect.stays("vm6")
    expect.healthy()
end)

test("a host under memory pressure takes no VMs", function()
    loaded({ 1, 1, 1, 1 }, { hosts = { h1 = { voter = true, pressure = { memory = 40 } } } }):run()
    expect.rejected("vm7", "h1", "PRESSURE")
    expect.standby("h2")
end)

test("a host that was too hot a moment ago takes no VMs", function()
    loaded({ 1, 1, 1, 1 }, { history = { every_s = 60, hosts = { h1 = { ["temp.cpu"] = { 78, 74, 60, 58 } } } } }):params{ temperature = 72 }:run()
    expect.rejected("vm7", "h1", "RECOVERING")
end)

test("a host wakes when the N+1 reserve is lost", function()
    local large = { memory_mib = 24576 }
    loaded({ 1, 1, 0 }, { hosts = { h3 = { state = "standby" } },
                          vms = { vm1 = large, vm2 = large, vm3 = large, vm4 = large,
                                  vm5 = { state = "stopped" }, vm6 = { state = "stopped" } } }):run()
    expect.reason("the N+1 reserve is lost")
    expect.wake("h3")
end)

test("no host enters standby shortly before the load usually rises", function()
    local cores = {}
    for slot = 0, 7 * 48 - 1 do cores[slot + 1] = slot % 48 < 14 and 8 or 12 end
    local week = { history = { week = { every_s = 1800, used_cores = cores } } }
    loaded({ 1, 1, 1, 1 }, week):at("2026-11-23T06:30:00Z"):run()
    expect.actions(0)
    expect.reason("the load usually rises soon")
    loaded({ 1, 1, 1, 1 }, week):at("2026-11-23T03:00:00Z"):run()
    expect.reason("candidates for standby")
end)

test("a host that must stay awake is filled, not emptied", function()
    loaded({ 1, 1, 1, 1 }, { hosts = { h3 = { voter = true }, h4 = { tags = { standby = "never" } } } }):run()
    expect.stays("vm7")
    expect.standby("h1")
    expect.standby("h2")
end)

-- On the first `days` days of the week, the load doubles at 07:00. It is now 06:30 on Monday.
local function before_a_rise(days)
    local cores = steady(8, 336)
    for day = 0, days - 1 do cores[48 * day + 15] = 16 end
    return loaded({ 4.5, 0.1, 0.1 }, { history = { week = { every_s = 1800, used_cores = cores } } })
        :with{ history = { every_s = 60, vms = { [uuid(1)] = { ["cpu.used"] = steady(4.5, 15) } } } }:at("2026-11-23T06:30:00Z")
end

test("a rise that came only once is no forecast", function()
    before_a_rise(1):run()
    expect.reason("candidates for standby")
end)

test("a rise that has repeated is reported as a forecast", function()
    before_a_rise(5):run()
    expect.reason("the load usually rises by 100 % soon, which would be too much for h1")
    expect.moves(1)
end)
