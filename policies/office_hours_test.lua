local function office(time, hours, fields)
    local vm = fields or {}
    vm.tags = { power_policy = "office_hours", hours = hours }
    return given("three-hosts"):at(time):with{ vms = { vm1 = vm } }
end

local function stopped() return { state = "stopped", stopped_by = "office_hours" } end

test("a VM stops in the evening and at the weekend", function()
    office("2026-11-24T18:00:00Z", "08-18"):run()
    expect.shutdown("vm1")
    expect.actions(1)
    office("2026-11-28T12:00:00Z", "08-18"):run()
    expect.shutdown("vm1")
end)

test("it runs in its hours, however they are written", function()
    for _, hours in ipairs{ "8-18", "08:30 - 17:30", "9am-5pm", "Tuesday 11-13", "sat 01-02; tue 11-13", "mon 22-13" } do
        office("2026-11-24T12:00:00Z", hours):run()
        expect.actions(0)
        expect.reason("no VM needs to move")
    end
end)

test("the hours are local", function()
    office("2026-11-24T17:30:00Z", "08-18"):params{ zone = "+01:00" }:run()
    expect.shutdown("vm1")
end)

test("it starts shortly before its hours", function()
    office("2026-11-24T07:40:00Z", "08-18", stopped()):run()
    expect.actions(0)
    office("2026-11-24T07:45:00Z", "08-18", stopped()):run()
    expect.start("vm1"):to("h1")
end)

test("a VM that a user has shut down stays off", function()
    office("2026-11-24T12:00:00Z", "08-18", { state = "stopped" }):run()
    expect.actions(0)
end)

test("a held VM keeps running", function()
    office("2026-11-24T19:00:00Z", "08-18", { hold_until = "2026-11-24T22:00:00Z" }):run()
    expect.rejected("vm1", nil, "HOLD")
end)

test("a VM that a user has started keeps running", function()
    office("2026-11-24T19:00:00Z", "08-18", { runs_despite = "office_hours" }):run()
    expect.actions(0)
    office("2026-11-24T19:00:00Z", "08-18", { runs_until = "2026-11-24T20:00:00Z" }):run()
    expect.actions(0)
    office("2026-11-24T20:00:00Z", "08-18", { runs_until = "2026-11-24T20:00:00Z" }):run()
    expect.shutdown("vm1")
end)

test("without valid hours, a VM runs", function()
    office("2026-11-24T23:00:00Z", "8 to late"):run()
    expect.actions(0)
    expect.rejected("vm1", nil, "BAD_HOURS")
    office("2026-11-24T23:00:00Z", nil, stopped()):run()
    expect.start("vm1")
end)
