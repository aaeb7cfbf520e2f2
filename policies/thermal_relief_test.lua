-- Tests of thermal_relief. The first part sets a temperature limit, and the second part uses the defaults.

local function limited(params)
    params.limit, params.below_max, params.look_ahead = params.limit or 75, 8, "5m"
    return params
end

-- h1 at 80 degrees, most of it by vm1.
local function hot(changes)
    local world = given("three-hosts"):with{
        hosts = { h1 = { temperature = { cpu_celsius = 80 }, cpu = { used_cores = 9.2 } } },
        vms = { vm1 = { cpu_used_cores = 6, vcpus = 8 }, vm2 = { cpu_used_cores = 3 } },
    }:params(limited{ relief_margin = 5 })
    return changes and world:with(changes) or world
end

test("a calm fleet is left alone", function()
    given("three-hosts"):run()
    expect.no_moves()
    expect.reason("no host is hot")
end)

test("a hot host gives away the smallest sufficient set", function()
    hot():run()
    expect.moves(1)
    expect.move("vm1"):from("h1"):in_step(1):because("after the move")
    expect.reason("h1 at 80.0 °C")
    expect.healthy()
end)

test("the coolest destination is taken", function()
    hot{ hosts = { h2 = { temperature = { cpu_celsius = 60 } } } }:run()
    expect.moves(1)
    expect.move("vm1"):to("h3")
    expect.allowed("vm1", "h3")
    expect.rejected("vm1", "h2", "NO_HEADROOM")
end)

test("the limit of the machine itself counts", function()
    hot{ hosts = { h1 = { temperature = { cpu_celsius = 70, cpu_max_celsius = 75 } } } }:run()
    expect.move("vm1")
end)

test("a rising trend is hot before the limit is reached", function()
    hot{ hosts = { h1 = { temperature = { cpu_celsius = 73, trend_celsius_per_min = 1.0 } } } }:run()
    expect.moves(1)
    expect.reason("h1 at 73.0 °C (limit 75.0, reached in 3 min)")
end)

test("a little below the limit is enough", function()
    hot():params(limited{}):run()
    expect.moves(1)
    expect.move("vm2")
end)

test("a host that cools is not relieved of more", function()
    hot{ hosts = { h1 = { temperature = { trend_celsius_per_min = -5 } } } }:run()
    expect.no_moves()
    hot{ hosts = { h1 = { temperature = { trend_celsius_per_min = -0.5 } } } }:run() -- not enough
    expect.moves(1)
end)

test("that a destination cools is no promise", function()
    hot{ hosts = {
        h2 = { temperature = { cpu_celsius = 68, trend_celsius_per_min = -5 } },
        h3 = { temperature = { cpu_celsius = 68, trend_celsius_per_min = -5 } },
    } }:run()
    expect.no_moves()
end)

test("a destination with hot inlet air takes nothing", function()
    hot{ hosts = { h2 = { temperature = { inlet_celsius = 34 } } } }:run()
    expect.rejected("vm1", "h2", "HOT_INLET")
end)

test("unknown and implausible temperatures are no reason to move", function()
    for _, t in ipairs{ 0, -3, 900 } do
        hot{ hosts = { h1 = { temperature = { cpu_celsius = t } } } }:run()
        expect.no_moves()
    end
    hot{ hosts = { h1 = { temperature = unknown } } }:run()
    expect.no_moves()
end)

test("a destination of unknown temperature takes nothing", function()
    hot{ hosts = { h2 = { temperature = unknown }, h3 = { temperature = unknown } } }:run()
    expect.no_moves()
    expect.rejected("vm1", "h2", "UNKNOWN_TEMPERATURE")
end)

test("warm destinations are not pushed over their limit", function()
    hot{ hosts = { h2 = { temperature = { cpu_celsius = 68 } }, h3 = { temperature = { cpu_celsius = 68 } } } }:run()
    expect.no_moves()
    expect.rejected("vm1", "h3", "NO_HEADROOM")
end)

-- h1 is hot; h2 stands beside it, h4 beside h3.
local function beside(celsius, more)
    local world = given("four-hosts"):params(limited{}):with{ hosts = {
        h1 = { temperature = { cpu_celsius = 80 } }, h4 = { temperature = { cpu_celsius = celsius } },
    } }
    return more and world:with(more) or world
end

test("a neighbour that would be pushed over its limit keeps VMs away", function()
    beside(74.8):run()
    expect.rejected("vm1", "h3", "HOT_NEIGHBOUR")
    expect.move("vm1"):to("h2")
end)

test("a hot neighbour makes a destination the last choice, and no worse", function()
    beside(74):run()
    expect.allowed("vm1", "h3")
    expect.move("vm1"):to("h2")
    beside(74, { hosts = { h2 = { temperature = { cpu_celsius = 68 } } } }):run()
    expect.move("vm1"):to("h3"):because("beside a hot neighbour")
end)

test("in a room with one rack the idle host relieves the hot one", function()
    local rack = {}
    for i = 1, 4 do rack["h" .. i] = { failure_domain = "dc/r1", temperature = { cpu_celsius = 74 } } end
    rack.h1.temperature.cpu_celsius, rack.h2.temperature.cpu_celsius = 85, 44
    given("four-hosts"):params(limited{}):with{ hosts = rack }:run()
    expect.move("vm1"):from("h1"):to("h2")
    rack.h3.temperature.cpu_celsius = 78 -- hot as well
    given("four-hosts"):params(limited{}):with{ hosts = rack }:run()
    expect.move("vm1"):to("h2")
end)

test("pinned VMs stay", function()
    hot{ vms = { vm1 = { blockers = { "host device" } }, vm2 = { blockers = { "host device" } } } }:run()
    expect.no_moves()
    expect.rejected("vm1", "h2", "BLOCKED")
end)

test("parameters are bounded", function()
    hot():params(limited{ limit = 500 }):run()
    expect.failed("parameter 'limit' is 500")
    hot():params{ limit = 7 }:run()
    expect.failed("allowed is 40 to 110")
end)

test("where all that fits is not sufficient, it helps at least", function()
    hot{ vms = { vm1 = { cpu_used_cores = 8 } }, hosts = { h1 = { cpu = { used_cores = 11.2 } } } }:run()
    expect.moves(1)
    expect.move("vm2")
end)

-- h3, the cooler one, has a past: degrees minute by minute, the last one a minute ago.
local function after(minutes)
    return hot{ hosts = { h2 = { temperature = { cpu_celsius = 58 } } },
                history = { every_s = 60, hosts = { h3 = { ["temp.cpu"] = minutes } } } }
end

local function past(...)
    local out = {}
    for _, part in ipairs{ ... } do
        for _ = 1, part[2] do out[#out + 1] = part[1] end
    end
    return out
end

test("a host that was relieved takes nothing until it has been cool for a while", function()
    after(past({ 76, 5 }, { 60, 9 })):run()
    expect.rejected("vm1", "h3", "RECOVERING")
    expect.moves(1)
    after(past({ 76, 5 }, { 60, 10 })):run()
    expect.move("vm1"):to("h3")
end)

test("nor while it is only a little cooler", function()
    after(past({ 76, 5 }, { 68, 40 })):run()
    expect.rejected("vm1", "h3", "RECOVERING")
    after(past({ 76, 5 }, { 68, 40 })):params(limited{ relief_margin = 5, recover_below = 6 }):run()
    expect.move("vm1"):to("h3")
end)

test("what was not measured is not cool; what was never warm need not recover", function()
    after(past({ 76, 5 }, { 60, 8 }, { false, 1 }, { 60, 3 })):run()
    expect.rejected("vm1", "h3", "RECOVERING")
    after(past({ 69, 20 }, { 60, 1 })):run()
    expect.move("vm1"):to("h3")
end)

-- h1 is above its maximum of 85 degrees.
local function critical(changes)
    local world = hot{ hosts = { h1 = { temperature = { cpu_celsius = 88, cpu_max_celsius = 85 } } } }
        :params(limited{}):at("2026-01-01T12:00:00Z")
    return changes and world:with(changes) or world
end

test("the hottest host gets the moves first", function()
    critical{ hosts = { h2 = { temperature = { cpu_celsius = 78 } } } }:params(limited{ max_moves = 1 }):run()
    expect.moves(1)
    expect.move("vm1"):from("h1")
    expect.reason("h1 at 88.0 °C (overheating, limit 75.0)")
end)

test("a critical host is relieved in a warm room", function()
    local room = { temperature = { inlet_celsius = 33, inlet_max_celsius = 42 } }
    critical{ hosts = { h1 = room, h2 = room, h3 = room } }:run()
    expect.move("vm1")
end)

test("a cooldown holds the VMs of a hot host, but not those of a critical one", function()
    local moved = { last_move = "2026-01-01T11:58:00Z", moves_24h = 4 }
    hot{ vms = { vm1 = moved, vm2 = moved } }:at("2026-01-01T12:00:00Z"):run()
    expect.no_moves()
    critical{ vms = { vm1 = moved, vm2 = moved } }:run()
    expect.move("vm1")
end)

test("a critical host may use a warm destination, up to a margin below that host's maximum", function()
    local function others(celsius)
        local host = { temperature = { cpu_celsius = celsius, cpu_max_celsius = 90 } }
        return critical{ hosts = { h2 = host, h3 = host } }
    end
    others(68):run()
    expect.move("vm2")
    expect.stays("vm1")
    others(74):with{ vms = { vm2 = unknown } }:run()
    expect.no_moves()
end)

test("a critical host may warm a neighbour of the destination", function()
    beside(74.8, { hosts = { h1 = { temperature = { cpu_celsius = 95, cpu_max_celsius = 90 } }, h2 = { state = "cordoned" } } })
        :run()
    expect.move("vm1"):to("h3")
end)

test("a host in standby is woken if no other host can take a VM", function()
    critical{ hosts = { h2 = { state = "cordoned" },
                        h3 = { state = "standby", temperature = unknown, power = { can_wake = true } } },
              vms = { vm5 = unknown, vm6 = unknown } }:run()
    expect.wake("h3")
    expect.move("vm1"):to("h3")
end)

test("a VM of a critical host returns to its previous host rather than wait for a wake-up", function()
    local returned = { last_move = "2026-01-01T11:40:00Z", previous_host = "h2" }
    local world = { hosts = { h2 = { temperature = { cpu_celsius = 48 } },
                              h3 = { state = "standby", temperature = unknown, power = { can_wake = true } } },
                    vms = { vm1 = returned, vm2 = returned, vm5 = unknown, vm6 = unknown } }
    critical(world):run()
    expect.move("vm1"):to("h2"):in_step(1)
    critical(world):with{ hosts = { h2 = { state = "cordoned" } } }:run()
    expect.wake("h3")
end)

test("a quick migration is preferred to a slow one", function()
    hot():params(limited{}):with{ vms = { vm2 = { memory_mib = 16384, dirty_mib_s = 2000, wset_mib = 16384 } } }:run()
    expect.moves(1)
    expect.move("vm1")
end)

test("the move limit grows with the number of hot hosts", function()
    local hosts = {}
    for i = 1, 6 do hosts["h" .. i] = { temperature = { cpu_celsius = 76 } } end
    for i = 7, 24 do hosts["h" .. i] = { temperature = { cpu_celsius = 35 } } end
    given(fleet(24, 2)):params(limited{}):with{ hosts = hosts }:run()
    expect.moves(6)
end)

test("a VM does not return to the host that it left an hour ago", function()
    hot{ hosts = { h2 = { temperature = { cpu_celsius = 48 } }, h3 = { temperature = { cpu_celsius = 40 } } },
         vms = { vm1 = { last_move = "2026-01-01T11:00:00Z", previous_host = "h3" } } }:at("2026-01-01T12:00:00Z"):run()
    expect.move("vm1"):to("h2")
end)

test("replicas stay apart", function()
    hot{ hosts = { h2 = { temperature = { cpu_celsius = 48 } }, h3 = { temperature = { cpu_celsius = 40 } } },
         vms = { vm1 = { tags = { ha = "db" } }, vm5 = { tags = { ha = "db" } } } }:run()
    expect.move("vm1"):to("h2")
end)

test("an overloaded or pressured host takes nothing, however cool it is", function()
    for code, h3 in pairs{ CPU_LIMIT = { cpu = { used_cores = 15 } }, PRESSURE = { pressure = { memory = 45 } } } do
        hot{ hosts = { h2 = { temperature = { cpu_celsius = 48 } }, h3 = h3 } }:run()
        expect.move("vm1"):to("h2")
        expect.rejected("vm1", "h3", code)
    end
end)

test("a host under CPU pressure is the last choice, but is not refused", function()
    local busy, cool, warm = { cpu = 40 }, { cpu_celsius = 40 }, { cpu_celsius = 48 }
    hot{ hosts = { h2 = { temperature = warm }, h3 = { temperature = cool, pressure = busy } } }:run()
    expect.move("vm1"):to("h2")
    hot{ hosts = { h2 = { temperature = warm, pressure = busy }, h3 = { temperature = cool, pressure = busy } } }:run()
    expect.move("vm1"):to("h3")
end)

test("a critical host gets more than four moves", function()
    local vms = { vm1 = unknown, vm2 = unknown }
    for i = 1, 16 do
        vms["small" .. i] = { like = "vm3", host = "h1", vcpus = 1, memory_mib = 1024, cpu_used_cores = 0.55 }
    end
    critical{ vms = vms }:run()
    expect.moves(7)
end)

test("the only VM of a critical host leaves, although all of that host's heat is attributed to it", function()
    local cool = { temperature = { cpu_celsius = 45, cpu_max_celsius = 90 } }
    given(fleet(2, 1)):with{ hosts = { h1 = { temperature = { cpu_celsius = 105, cpu_max_celsius = 90 } }, h2 = cool } }
        :unchecked():run() -- the checks would add the source's estimate to h2
    expect.move("vm1"):to("h2")
end)

local function held(after_move)
    local vm = { cpu_used_cores = 6, hold_until = "2026-11-22T02:00:00Z", hold_after_move = after_move }
    return given("three-hosts"):params(limited{}):with{
        hosts = { h1 = { cpu = { used_cores = 12 }, temperature = { cpu_celsius = 80 } } }, vms = { vm1 = vm, vm2 = vm },
    }
end

test("the hold after a manual migration does not keep a VM on a hot host", function()
    held(true):run()
    expect.moves(1)
end)

test("any other hold does", function()
    held(false):run()
    expect.no_moves()
end)

test("a busy or contended host is not a destination", function()
    hot{ hosts = { h2 = { cpu = { used_cores = 12 } } } }:run()
    expect.rejected("vm1", "h2", "CPU_LIMIT")
    hot{ hosts = { h2 = { pressure = { memory = 30 } } } }:run()
    expect.rejected("vm1", "h2", "PRESSURE")
end)

-- ---- the defaults

local function warm(temperature)
    return given(fleet(4, 2)):with{ hosts = { h1 = { temperature = temperature, cpu = { used_cores = 8.2 } } },
                                    vms = { vm1 = { cpu_used_cores = 4 }, vm2 = { cpu_used_cores = 4 } } }
end

test("a busy host whose fans are in control is left alone, also after a load step", function()
    warm{ cpu_celsius = 84, trend_celsius_per_min = 8 }:run()
    expect.no_moves()
end)

test("a host with only a CPU sensor is relieved, unless `limit` allows its temperature", function()
    local world = warm{ cpu_celsius = 89, cpu_max_celsius = unknown, inlet_celsius = unknown }
    world:run()
    expect.moves(1)
    world:params{ limit = 93 }:run()
    expect.no_moves()
end)

test("a host in maintenance is relieved while it has VMs", function()
    warm{ cpu_celsius = 86, cpu_max_celsius = 85, cpu_throttle_celsius = 100 }
        :with{ hosts = { h1 = { state = "maintenance" } } }:params{ below_max = 0 }:run()
    expect.moves(1)
end)

test("below_max = 0 relieves a host at its sensor's maximum", function()
    local world = warm{ cpu_celsius = 86, cpu_max_celsius = 85, cpu_throttle_celsius = 100 }
    world:run()
    expect.no_moves()
    world:params{ below_max = 0 }:run()
    expect.moves(1)
end)

test("a throttled host is relieved below its limit, and a host with a failed fan is the last choice", function()
    warm{ cpu_celsius = 85, throttled_percent = 10 }
        :with{ hosts = { h2 = { temperature = { cpu_celsius = 35, failed_parts = "Fan 2" } }, h4 = { state = "cordoned" } },
               vms = { vm2 = unknown, vm3 = unknown, vm4 = unknown } }:unchecked():run()
    expect.move("vm1"):to("h3")
end)

local HOT_AIR <const> = { temperature = { inlet_celsius = 40 } }
local ASLEEP <const> = { state = "standby", temperature = unknown }
local MARKED <const> = { power_policy = "thermal_relief" }

-- The rack of h1 and h2 has lost its cooling. Each host has one VM.
local function failing(changes)
    return given(fleet(4, 1)):with{ hosts = { h1 = HOT_AIR, h2 = HOT_AIR } }:with(changes or {})
end

test("a failing rack is emptied and powered down, despite cooldowns and hourly limits", function()
    failing{ vms = { vm1 = { last_move = "2026-11-22T01:29:00Z", tags = MARKED } }, limits = { moves_per_hour = 1, n_plus = 2 } }:run()
    expect.moves(2)
    expect.standby("h1")
    expect.standby("h2")
    expect.actions(4)
end)

test("above a mere warning threshold, VMs leave but no host is powered down", function()
    local warned = { temperature = { inlet_celsius = 36 } }
    failing{ hosts = { h1 = warned, h2 = warned } }:run()
    expect.moves(2)
    expect.actions(2)
end)

test("a host in maintenance is emptied too, but is not powered down", function()
    failing{ hosts = { h1 = { state = "maintenance" } } }:run()
    expect.moves(2)
    expect.standby("h2")
    expect.actions(3)
end)

test("the highest priority leaves first", function()
    failing{ vms = { vm2 = { priority = 900 } }, limits = { total = 1 } }:run()
    expect.move("vm2"):in_step(1)
end)

test("must rules and holds stay in force", function()
    failing{ rules = { { name = "licence", type = "run-on", enforcement = "must", vms = { "vm1" }, hosts = { "h1" } } },
             vms = { vm2 = { hold_until = "2026-11-23T00:00:00Z" } } }:run()
    expect.actions(0)
end)

test("a VM on a NAT network or with a slow handover is saved too", function()
    local nat = { connectivity = { { name = "br-vm", forward = "nat" } } }
    failing{ hosts = { h1 = nat, h2 = nat, h3 = nat, h4 = nat }, vms = { vm2 = { paused_handover = true, max_downtime_ms = 1 } } }:run()
    expect.moves(2)
end)

test("a NAT guest of a draining host is saved too", function()
    local nat = { connectivity = { { name = "br-vm", forward = "nat" } } }
    failing{ hosts = { h1 = { state = "draining", connectivity = nat.connectivity }, h2 = nat, h3 = nat, h4 = nat } }:run()
    expect.moves(2)
end)

test("a VM of a cool host makes room", function()
    failing{ rules = { { name = "apart", type = "anti-affinity", enforcement = "must", vms = { "vm1", "vm3" } },
                       { name = "licence", type = "not-on", enforcement = "must", vms = { "vm1" }, hosts = { "h4" } } } }:run()
    expect.move("vm3"):to("h4")
    expect.move("vm1"):to("h3")
end)

test("the cool rack wakes", function()
    failing{ hosts = { h3 = ASLEEP, h4 = ASLEEP }, vms = { vm3 = unknown, vm4 = unknown } }:run()
    expect.wake("h3")
    expect.sleeps("h4")
    expect.moves(2)
end)

test("without a cool host, VMs are packed before any is stopped", function()
    failing{ hosts = { h3 = HOT_AIR, h4 = HOT_AIR }, vms = { vm4 = { tags = MARKED } } }:run()
    expect.moves(2)
    expect.standby("h1")
    expect.actions(4)
end)

test("then only marked VMs stop, the lowest priority first", function()
    local voter = { voter = true, temperature = { inlet_celsius = 36, inlet_max_celsius = 45 } }
    local rising = { ["temp.inlet"] = { 24, 24, 26, 28, 30, 32, 34, 36 } }
    local world = failing{ hosts = { h1 = voter, h2 = voter, h3 = voter, h4 = voter }, vms = { vm1 = { priority = 1 } },
                           history = { every_s = 60, hosts = { h1 = rising, h2 = rising, h3 = rising, h4 = rising } } }
    world:run()
    expect.actions(0)
    world:with{ vms = { vm2 = { tags = MARKED, priority = 90 }, vm3 = { tags = MARKED, priority = 10 } } }:run()
    expect.shutdown("vm3")
    expect.actions(1)
end)

test("a plan that cannot stop all marked VMs also begins with the lowest priority", function()
    local voter = { voter = true, temperature = { inlet_celsius = 40 } }
    failing{ hosts = { h1 = voter, h2 = voter, h3 = voter, h4 = voter },
             vms = { vm2 = { tags = MARKED, priority = 90 }, vm3 = { tags = MARKED, priority = 10 } } }:params{ max_moves = 1 }:run()
    expect.shutdown("vm3")
    expect.actions(1)
end)

test("a marked VM for which a cool host has capacity stops only in the last minutes", function()
    local function with_limit(celsius)
        local host = { voter = true, temperature = { inlet_celsius = 36, inlet_max_celsius = celsius } }
        local rising = { ["temp.inlet"] = { 24, 24, 24, 24, 30, 31, 32, 33, 34, 35 } }
        return failing{ hosts = { h1 = host, h2 = host }, history = { every_s = 60, hosts = { h1 = rising, h2 = rising } },
                        vms = { vm1 = { tags = MARKED, hold_until = "2026-11-22T01:32:00Z" }, vm2 = unknown } }
    end
    with_limit(42):run()
    expect.reason("losing cooling")
    expect.actions(0)
    with_limit(39):run()
    expect.shutdown("vm1")
end)

test("one inlet sensor stops no VM if its neighbour contradicts it", function()
    local world = given(fleet(2, 1)):with{ hosts = { h1 = { voter = true, temperature = { inlet_celsius = 44 } }, h2 = { voter = true } },
                                           vms = { vm1 = { tags = MARKED, devices = { "gpu" } } } }
    world:run()
    expect.reason("losing cooling")
    expect.actions(0)
    world:with{ hosts = { h2 = HOT_AIR } }:run()
    expect.shutdown("vm1")
end)

test("what the policy has powered down returns when the air has stayed cool", function()
    local stopped = { vms = { vm1 = { state = "stopped", stopped_by = "thermal_relief", tags = MARKED } } }
    given(fleet(4, 1)):with(stopped):run()
    expect.start("vm1")
    local world = given(fleet(4, 1)):with{ hosts = { h2 = ASLEEP, h4 = ASLEEP }, vms = { vm2 = unknown, vm4 = unknown } }
        :with{ hosts = { h2 = { power = { standby_by = "thermal_relief" } } } }
    world:run()
    expect.wake("h2")
    expect.sleeps("h4")
    world:with{ history = { every_s = 60, hosts = { h1 = { ["temp.inlet"] = { 36, 30, 25 } } } } }:run()
    expect.actions(0)
end)

test("if a whole rack is powered down, one host wakes now and then to measure the air", function()
    local function since(time)
        local host = { state = "standby", observed_at = time, power = { standby_by = "thermal_relief" } }
        return failing{ hosts = { h1 = host, h2 = host }, vms = { vm1 = unknown, vm2 = unknown } }
    end
    since("2026-11-22T01:25:00Z"):run()
    expect.actions(0)
    since("2026-11-22T01:10:00Z"):run()
    expect.wake("h1")
    expect.actions(1)
    since("2026-11-22T01:10:00Z"):with{ hosts = { h1 = { power = { wakes_24h = 1 } } } }:run()
    expect.actions(0)
end)
