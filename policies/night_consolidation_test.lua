-- Tests of night_consolidation.
-- The built-in checks repeat each search several times, so the slowest variants of a checked case are `unchecked`.

test("by day nothing happens", function()
    given("six-hosts"):at("2026-11-22T12:00:00Z"):run()
    expect.no_moves()
    expect.reason("outside its window")
end)

test("close to the window's end nothing begins", function()
    given("six-hosts"):at("2026-11-22T04:30:00Z"):run()
    expect.no_moves()
    expect.reason("the window ends soon")
end)

test("with too few hosts none can be spared", function()
    given("two-hosts"):run()
    expect.no_moves()
    expect.reason("no host can be spared")
end)

test("no host is filled beyond its target", function()
    given("six-hosts"):with{ hosts = { h1 = { cpu = { used_cores = 11 } } } }:run()
    expect.rejected("vm3", "h1", "CPU_TARGET")
    expect.healthy()
end)

test("memory and temperature are kept in mind", function()
    given("six-hosts"):with{
        hosts = { h2 = { temperature = { cpu_celsius = 84 } } },
        vms = { vm1 = { memory_mib = 56000 } },
    }:unchecked():run()
    expect.rejected("vm5", "h2", "NO_HEADROOM")
    expect.rejected("vm5", "h1", "MEMORY_TARGET")
end)

test("a host that was hot a moment ago is not filled", function()
    given("six-hosts"):with{ history = { every_s = 60, hosts = { h2 = { ["temp.cpu"] = { 78, 74, 60, 58 } } } } }:params{ temperature = 72 }:run()
    expect.rejected("vm5", "h2", "RECOVERING")
end)

test("hosts that must stay awake are not emptied", function()
    given("six-hosts"):with{ hosts = {
        h1 = { tags = { standby = "never" } }, h2 = { power = { standby_allowed = false } },
    } }:run()
    expect.stays("vm1")
    expect.stays("vm3")
end)

test("a VM of unknown load stays", function()
    given("six-hosts"):with{ vms = { vm3 = { cpu_used_cores = unknown } } }:run()
    expect.stays("vm3")
    expect.rejected("vm3", "h1", "UNKNOWN_LOAD")
end)

local function sleeping(at)
    local world = given("six-hosts"):at(at)
    local hosts = {}
    for i = 1, 6 do hosts["h" .. i] = { power = { can_wake = true, standby_allowed = true, wake_seconds = 120 } } end
    hosts.h5.state, hosts.h6.state = "standby", "standby"
    return world:with{
        hosts = hosts,
        vms = { vm9 = { host = "h1" }, vm10 = { host = "h2" }, vm11 = { host = "h3" }, vm12 = { host = "h4" } },
    }
end

test("hosts that stand empty go to sleep", function()
    local hosts = {}
    for i = 1, 6 do hosts["h" .. i] = { power = { can_wake = true, standby_allowed = true } } end
    given("six-hosts"):at("2026-11-22T23:00:00Z"):with{ hosts = hosts }:run()
    expect.healthy()
    expect.standby("h1")
end)

test("so do hosts that stood empty before, though no other can be spared", function()
    local hosts, vms = {}, {}
    for i = 1, 6 do hosts["h" .. i] = { power = { can_wake = true, standby_allowed = true } } end
    for i = 1, 12 do vms["vm" .. i] = { host = "h" .. 1 + i % 2, cpu_used_cores = 0.5 } end
    given("six-hosts"):at("2026-11-22T23:00:00Z"):with{ hosts = hosts, vms = vms }:run()
    expect.healthy()
    expect.reason("2 hosts in use")
    expect.standby("h3")
end)

test("of a fleet without VMs some stay awake", function()
    local empty = fleet(5, 1)
    empty.vms = { empty.vms[1] }
    empty.vms[1].state, empty.vms[1].host = "stopped", nil
    given(empty):at("2026-11-22T01:30:00Z"):run()
    expect.standby("h3")
    expect.awake("h4")
    expect.awake("h5")
end)

test("nor does packing make a host hot", function()
    given("four-hosts"):at("2026-11-22T01:30:00Z"):with{ hosts = { h4 = { temperature = { cpu_celsius = 82 } } } }:run()
    expect.rejected("vm1", "h4", "NO_HEADROOM")
end)

test("the loss of any three of many hosts is thought of in time", function()
    given(fleet(60, 2)):at("2026-11-22T01:30:00Z"):params{ n_plus = 3 }:unchecked():run() -- each check would run it again
    expect.standby("h1")
end)

local WAKE_ALL <const> = { wake_all = true }

test("the end of the window wakes no host and moves no VM", function()
    sleeping("2026-11-22T05:00:00Z"):run()
    expect.actions(0)
    sleeping("2026-11-22T06:15:00Z"):run()
    expect.actions(0)
end)

test("with wake_all they wake before the day, and load is spread", function()
    sleeping("2026-11-22T05:00:00Z"):params(WAKE_ALL):run()
    expect.wake("h5")
    expect.wake("h6")
    expect.reason("wanted by day")
end)

test("and soon after it, if that was missed", function()
    sleeping("2026-11-22T06:15:00Z"):params(WAKE_ALL):run()
    expect.wake("h5")
end)

-- h1 is at 94 % CPU, and each of the other running hosts has this load.
local function busy(world, cores)
    local hosts, vms = { h1 = { cpu = { used_cores = 15, overcommit = 4 } } }, {}
    for _, vm in ipairs{ "vm1", "vm2", "vm9" } do vms[vm] = { vcpus = 8, cpu_used_cores = 5 } end
    for i = 2, 4 do hosts["h" .. i] = { cpu = { used_cores = cores, overcommit = 4 } } end
    return world:with{ hosts = hosts, vms = vms }
end

test("later in the day they wake only for load, since another policy may have put them in standby", function()
    sleeping("2026-11-22T12:00:00Z"):params(WAKE_ALL):run()
    expect.sleeps("h5")
    busy(sleeping("2026-11-22T12:00:00Z"), 12):unchecked():run()
    expect.wake("h5")
end)

test("the window and its time zone are parameters", function()
    given("six-hosts"):at("2026-11-22T14:00:00Z"):params{ from = "22:30", to = "06:00", zone = "Asia/Tokyo" }:run()
    expect.reason("night: ")
    given("six-hosts"):at("2026-11-22T01:30:00Z"):params{ zone = "Asia/Tokyo" }:run()
    expect.reason("outside its window")
end)

test("several windows cover every night and the whole weekend", function()
    local function at(time)
        given("six-hosts"):at(time):params{ windows = "22:00-05:30; Saturday - Sunday 00:00-24:00" }:unchecked():run()
    end
    at("2026-11-22T12:00:00Z")
    expect.reason("night: ")
    at("2026-11-23T12:00:00Z")
    expect.reason("outside its window")
    at("2026-11-23T23:00:00Z")
    expect.reason("night: ")
end)

test("a VM that cannot restart elsewhere does not keep the other hosts awake", function()
    given("six-hosts"):with{ hosts = { h6 = { networks = { "uplink" } } }, vms = { vm11 = { networks = { "uplink" } } } }:run()
    expect.stays("vm11")
    expect.standby("h1")
end)

test("a relief before packing uses a large host, so that the small hosts can still be emptied", function()
    local snapshot = fleet(4, 2)
    for _, host in ipairs(snapshot.hosts) do host.cpu.used_cores = 1 end
    for _, vm in ipairs(snapshot.vms) do vm.cpu_used_cores = 0.5 end
    given(snapshot):at("2026-11-22T01:30:00Z"):with{
        hosts = { h1 = { cpu = { used_cores = 15 } }, h4 = { cpu = { cores = 32, used_cores = 12 } } },
        vms = { vm1 = { cpu_used_cores = 11, vcpus = 12, memory_mib = 32768 }, vm2 = { cpu_used_cores = 4 },
                vm7 = { cpu_used_cores = 11.5, vcpus = 12 } },
    }:run()
    expect.move("vm2"):to("h4")
end)

test("the hungry hosts are emptied although they have more VMs", function()
    local snapshot = fleet(4, 2)
    for i, host in ipairs(snapshot.hosts) do
        local curve = {}
        for k = 0, 10 do curve[k + 1] = (i == 4 and 400 or 100) + 10 * k end
        host.power = { can_wake = true, standby_allowed = true, wake_seconds = 60, curve_watts = curve }
        host.voter = i <= 2
    end
    snapshot.vms[5].host = "h4"
    for _, vm in ipairs(snapshot.vms) do vm.memory_mib = snapshot.hosts[1].memory.total_mib * 0.28 // 1 | 0 end
    given(snapshot):at("2026-11-22T01:30:00Z"):params{ n_plus = 0 }:run()
    expect.standby("h4")
    expect.awake("h3")
end)

test("replicas stay in separate failure domains", function()
    local snapshot, vms = fleet(6, 2), {}
    for i, host in ipairs(snapshot.hosts) do host.failure_domain, host.voter = i <= 4 and "r1" or "r2", i <= 2 or i == 5 end
    for _, host in ipairs(snapshot.hosts) do host.cpu.used_cores, host.cpu.overcommit = 1, 4 end
    for _, vm in ipairs(snapshot.vms) do vm.cpu_used_cores, vm.memory_mib = 0.5, 4096 end
    vms.vm1, vms.vm11 = { tags = { ha = "db" } }, { tags = { ha = "db" } }
    vms.vm3 = { memory_mib = 30000 } -- h2 is the tightest fit, but it shares a rack with vm1
    local world = given(snapshot):at("2026-11-22T01:30:00Z"):with{ vms = vms }:params{ n_plus = 0 }
    world:run()
    expect.move("vm11"):to("h5")
    expect.standby("h6")
    world:with{ hosts = { h5 = { voter = false } }, vms = { vm3 = { memory_mib = 4096 } } }:unchecked():run() -- replicas may share a rack if that frees a host
    expect.standby("h5")
    expect.standby("h6")
end)

test("empty voters take the VMs of a host that can sleep", function()
    local snapshot = fleet(4, 1)
    for i, host in ipairs(snapshot.hosts) do host.voter = i <= 3 end
    for _, vm in ipairs(snapshot.vms) do vm.host = "h4" end
    given(snapshot):at("2026-11-22T01:30:00Z"):run()
    expect.moves(4)
    expect.standby("h4")
end)

test("a load that has come early does not grow by the usual factor", function()
    local cores = {}
    for slot = 0, 7 * 48 - 1 do cores[slot + 1] = slot % 48 < 24 and 4 or 20 end
    given("six-hosts"):at("2026-11-22T11:30:00Z"):with{
        history = { week = { every_s = 1800, used_cores = cores } },
        hosts = { h1 = { cpu = { used_cores = 13 } } }, vms = { vm1 = { last_move = "2026-11-22T05:00:00Z" } },
    }:run()
    expect.no_moves()
    expect.reason("outside its window")
end)

test("nothing is packed while a drain waits", function()
    given("six-hosts"):with{ hosts = { h6 = { state = "draining" } } }:run()
    expect.actions(0)
    expect.reason("a drain has VMs left")
end)

test("a lost reserve wakes a host at any hour", function()
    local vms = {}
    for i = 1, 12 do vms["vm" .. i] = { memory_mib = 18000 } end
    sleeping("2026-11-22T12:00:00Z"):with{ vms = vms }:run()
    expect.wake("h5")
    expect.sleeps("h6")
    expect.no_moves()
end)

test("voters are never emptied", function()
    given("three-hosts"):with{ hosts = { h1 = { voter = true }, h2 = { voter = true }, h3 = { voter = true } } }:run()
    expect.no_moves()
end)

test("in the middle of the night they sleep on", function()
    sleeping("2026-11-22T02:00:00Z"):run()
    expect.reason("night")
end)

test("load that rises wakes only the host that the plan uses", function()
    busy(sleeping("2026-11-22T02:00:00Z"), 12):run()
    expect.wake("h5")
    expect.sleeps("h6")
    expect.moves(1)
    expect.reason("while others sleep")
end)

test("running hosts take the load before any host wakes, also from VMs in their cooldown", function()
    local packed = { last_move = "2026-11-22T01:30:00Z" }
    busy(sleeping("2026-11-22T02:00:00Z"), 3):with{ vms = { vm1 = packed, vm2 = packed, vm9 = packed } }:run()
    expect.moves(1)
    expect.actions(1)
end)

test("a short burst is not relieved", function()
    busy(sleeping("2026-11-22T12:00:00Z"), 3):with{
        hosts = { h1 = { cpu = { used_cores = 14 } } },
        history = { every_s = 60, hosts = { h1 = { ["cpu.util"] = { 30, 30, 30, 30, 88 } } } },
    }:unchecked():run()
    expect.actions(0)
end)

test("a busy VM that no move can help wakes no host, and the others are still packed", function()
    sleeping("2026-11-22T02:00:00Z"):with{
        hosts = { h3 = { cpu = { overcommit = 4 } }, h2 = { cpu = { overcommit = 4 } }, h4 = { cpu = { used_cores = 15 } } },
        vms = { vm7 = { vcpus = 16, cpu_used_cores = 15 }, vm8 = { host = "h3" }, vm12 = { host = "h2" } },
    }:unchecked():run()
    expect.sleeps("h5")
    expect.reason("night: ")
end)

test("a host that people keep asleep is left alone", function()
    sleeping("2026-11-22T05:00:00Z"):params(WAKE_ALL):with{ hosts = { h5 = { tags = { standby = "keep" } } } }:unchecked():run()
    expect.wake("h6")
    expect.sleeps("h5")
end)

-- A week whose load comes at four on weekdays and at ten on weekends; 2026-11-22 is a Sunday.
local function week(by_day)
    local cores = {}
    for slot = 0, 7 * 48 - 1 do
        local hour, comes = slot % 48 / 2, slot >= 5 * 48 and 10 or 4
        cores[slot + 1] = hour < comes and 4 or hour < 22 and (by_day or 40) or 5
    end
    return { history = { week = { every_s = 1800, used_cores = cores } } }
end

local function taught(at) return sleeping(at):with(week()) end

test("a forecast that the running hosts can carry wakes no host", function()
    taught("2026-11-23T03:20:00Z"):run()
    expect.sleeps("h5")
end)

test("the hosts that the forecast requires wake before the load comes, also outside the window", function()
    local hosts, vms = {}, {}
    for i = 1, 6 do hosts["h" .. i] = { cpu = { overcommit = 4 } } end
    for i = 1, 12 do vms["vm" .. i] = { vcpus = 8 } end
    sleeping("2026-11-23T03:20:00Z"):with(week(54)):with{ hosts = hosts, vms = vms }:params{ to = "02:00" }:run()
    expect.wake("h5")
    expect.reason("will be above 85 % CPU")
end)

test("with wake_all they wake before the load that usually comes, though the window is open for long", function()
    taught("2026-11-23T03:20:00Z"):params(WAKE_ALL):run()
    expect.wake("h5")
    expect.reason("the day's load usually comes now")
end)

test("but not hours before", function()
    taught("2026-11-23T02:00:00Z"):params(WAKE_ALL):run()
    expect.sleeps("h5")
end)

test("nor on a day on which it comes later", function()
    taught("2026-11-22T03:20:00Z"):params(WAKE_ALL):run()
    expect.sleeps("h5")
    expect.reason("night")
end)

test("nothing is packed when the load comes soon, or is there", function()
    given("six-hosts"):with(week()):at("2026-11-23T02:45:00Z"):run()
    expect.no_moves()
    expect.reason("usually comes soon")
    given("six-hosts"):with(week()):at("2026-11-23T04:10:00Z"):params{ last_start = 0, wake_before = 0 }:run()
    expect.no_moves()
    expect.reason("usually comes soon")
end)

test("a usual load that has not come for hours does not prevent packing", function()
    given("six-hosts"):with(week()):at("2026-11-23T07:00:00Z"):params{ to = "12:00" }:run()
    expect.reason("night: ")
    expect.move("vm1")
end)

test("a host that the day's load strains gives VMs away, though none sleeps any more", function()
    given("six-hosts"):with(week()):at("2026-11-23T04:10:00Z"):params{ last_start = 0, wake_before = 0 }:with{
        hosts = { h1 = { cpu = { used_cores = 14.2 } } },
        vms = { vm1 = { vcpus = 8, cpu_used_cores = 7 }, vm2 = { vcpus = 8, cpu_used_cores = 7 } },
    }:run()
    expect.moves(1)
    expect.reason("h1 above 85 % CPU as the day's load comes")
end)

test("what comes within two hours has its room", function()
    given("six-hosts"):with(week()):at("2026-11-23T02:10:00Z"):run()
    expect.no_moves()
    given("six-hosts"):with(week()):at("2026-11-23T01:10:00Z"):run()
    expect.move("vm1")
end)

test("the hosts that a nightly burst needs keep their VMs before and after it", function()
    local cores = {}
    for slot = 0, 7 * 48 - 1 do cores[slot + 1] = slot % 48 == 4 and 70 or 4 end
    local backup = { history = { week = { every_s = 1800, used_cores = cores } } }
    for _, at in ipairs{ "2026-11-22T22:10:00Z", "2026-11-23T02:40:00Z" } do
        given("six-hosts"):with(backup):at(at):run()
        expect.no_moves()
        given("six-hosts"):with(backup):at(at):params{ burst_reserve = false }:run()
        expect.move("vm1")
    end
end)

test("a sleep that costs more than it saves is not worth it", function()
    local function short(wake_seconds)
        local hosts = {}
        for i = 1, 6 do
            hosts["h" .. i] = { power = { can_wake = true, standby_allowed = true, wake_seconds = wake_seconds,
                                          curve_watts = { 100, 110, 120, 130, 140, 150, 160, 170, 180, 190, 200 } } }
        end
        return given("six-hosts"):at("2026-11-22T04:00:00Z"):with{ hosts = hosts }
               :params{ last_start = 0, wake_before = "1h", wake_all = true }
    end
    short(1200):run()
    expect.no_moves()
    expect.reason("too short to save energy")
    short(60):run()
    expect.standby("h1")
end)

test("of hosts that are equally full the hungriest are emptied, and sleep first", function()
    local hosts = {}
    for i = 1, 6 do
        local idle, curve = ({ 80, 90, 80, 200, 210, 220 })[i], {}
        for k = 0, 10 do curve[k + 1] = idle + 10 * k end
        hosts["h" .. i] = { power = { can_wake = true, standby_allowed = true, wake_seconds = 60, curve_watts = curve } }
    end
    given("six-hosts"):with{ hosts = hosts }:run()
    expect.stays("vm7") -- h4 has to stay awake, for the loss of another, so it keeps its VMs
    expect.standby("h6")
    expect.standby("h5")
end)

test("a thrifty host does not go to sleep for one that burns more with its VMs", function()
    local function curve(idle, full)
        local out = {}
        for k = 0, 10 do out[k + 1] = idle + (full - idle) * k / 10 end
        return out
    end
    local hosts = {}
    for i = 1, 6 do
        hosts["h" .. i] = { tags = { standby = i > 3 and "never" or nil },
                            power = { can_wake = true, standby_allowed = true, wake_seconds = 60,
                                      curve_watts = i > 3 and curve(100, 1500) or curve(15, 40) } }
    end
    given("six-hosts"):with{ hosts = hosts }:run()
    expect.no_moves()
    expect.reason("to save energy")
end)

test("by day it relieves a host that its own moves have overloaded", function()
    local full = { hosts = { h1 = { cpu = { used_cores = 14.2 } } },
                   vms = { vm1 = { vcpus = 8, cpu_used_cores = 7 }, vm2 = { vcpus = 8, cpu_used_cores = 7 } } }
    given("six-hosts"):at("2026-11-22T12:00:00Z"):with(full):run()
    expect.no_moves()
    given("six-hosts"):at("2026-11-22T12:00:00Z"):with(full):with{ vms = { vm1 = { last_move = "2026-11-22T05:00:00Z" } } }:run()
    expect.moves(1)
    given("six-hosts"):at("2026-11-22T12:00:00Z"):with(full):with{ hosts = { h6 = { power = { wakes_24h = 1 } } } }:run()
    expect.moves(1)
end)

test("a host under memory pressure takes no VMs", function()
    given("six-hosts"):with{ hosts = { h2 = { pressure = { memory = 40 } } } }:run()
    expect.rejected("vm5", "h2", "PRESSURE")
end)

test("a busy night does not delay the packing if memory needs more hosts than the busiest hour does", function()
    local vms = {}
    for i = 1, 12 do vms["vm" .. i] = { memory_mib = 12288 } end
    given("six-hosts"):with(week(14)):with{ vms = vms }:at("2026-11-23T02:45:00Z"):unchecked():run()
    expect.reason("night: ")
end)

local function three_voters(reserve)
    local hosts = {}
    for i = 1, 6 do
        hosts["h" .. i] = { voter = i <= 3, state = i > 3 and "maintenance" or nil,
                            power = { can_wake = true, standby_allowed = true } }
    end
    return given("six-hosts"):with{ hosts = hosts }:params{ reserve = reserve, n_plus = 0 }:unchecked()
end

test("one voter sleeps only if the reserve may", function()
    three_voters("awake"):run()
    expect.no_moves()
    three_voters("standby"):run()
    expect.standby("h3")
    expect.awake("h1")
    expect.awake("h2")
end)
