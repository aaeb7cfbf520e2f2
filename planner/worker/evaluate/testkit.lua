-- testkit.lua: what a policy's tests are written with. Compiled into skein; the tests see the globals
-- defined here (docs/how-to/write-policies.md describes them).

local native, globals = ...

local tests, current, ran, seen = {}, nil, nil, false -- ran: the fleet that current is about

local function array() return setmetatable({}, native.array_meta) end

local function copy(v)
    if type(v) ~= "table" then return v end
    local out = setmetatable({}, getmetatable(v)) -- an empty array stays one
    for k, x in native.pairs(v) do out[k] = copy(x) end
    return out
end

-- ---- fleets

-- A value that is taken away from the snapshot: unknown.
local UNKNOWN <const> = native.freeze({}, "unknown")
globals.unknown = UNKNOWN

local function host(name, domain)
    return {
        name = name, state = "up", failure_domain = domain,
        cpu = { cores = 16, used_cores = 4, model = "EPYC-Rome", usable_models = { "EPYC-Rome" } },
        memory = { total_mib = 65536, reserved_mib = 2048, used_mib = 16384 },
        pressure = { cpu = 0, memory = 0, io = 0 },
        temperature = { inlet_celsius = 24, inlet_max_celsius = 35, cpu_celsius = 50,
                        cpu_max_celsius = 90, trend_celsius_per_min = 0 },
        power = { watts = 180, curve_watts = { 90, 110, 125, 140, 155, 170, 185, 200, 215, 230, 245 },
                  can_wake = true, wake_seconds = 120, standby_allowed = true },
        storage = { { name = "shared", shared = true, free_mib = 900000, total_mib = 1000000 } },
        networks = { "br-vm" }, migration_mbps = 10000, arch = "x86_64",
        machines = { "pc-q35-7.2" }, qemu = "7.2.22", libvirt = "9.0.0",
    }
end

local function vm(number, name, on)
    return {
        name = name, uuid = ("00000000-0000-4000-8000-%012d"):format(number), host = on,
        state = "running", vcpus = 4, cpu_used_cores = 1, memory_mib = 4096, memory_used_mib = 3072,
        dirty_mib_s = 4, wset_mib = 100, storage = { "shared" }, networks = { "br-vm" },
        machine = "pc-q35-7.2",
    }
end

-- n hosts h1, h2, ... two to a rack, each with vms_per_host VMs vm1, vm2, ... in turn.
local function fleet(n, vms_per_host)
    local s = { schema = "skein.snapshot/1", cluster = "test", taken_at = "2026-11-22T01:30:00Z",
                seed = 1, hosts = {}, vms = {}, rules = array(),
                limits = { total = 5, inflow_per_host = 1, outflow_per_host = 2, n_plus = 0 } }
    for i = 1, n do
        s.hosts[i] = host("h" .. i, "dc/r" .. (i + 1) // 2)
        s.hosts[i].cpu.used_cores = vms_per_host + 0.2
        for _ = 1, vms_per_host do
            local k = #s.vms + 1
            s.vms[k] = vm(k, "vm" .. k, "h" .. i)
        end
    end
    return s
end

local NUMBERS <const> = { "one", "two", "three", "four", "five", "six", "seven", "eight", "nine", "ten" }

-- "three-hosts": a fleet with two VMs a host.
local function built_in(name)
    local word = name:match("^(%a+)%-hosts?$")
    for i, w in ipairs(NUMBERS) do
        if w == word then return fleet(i, 2) end
    end
end

-- ---- changing a fleet

local merge

local function place_of(list, name)
    for i, item in ipairs(list) do
        if item.name == name or item.uuid == name then return i end
    end
end

-- { like = "vm1" }: a copy of that one, under a name and a UUID of its own.
local function twin(list, like, name)
    local at, number = place_of(list, like), 0
    if not at then error(("with: cannot copy %s, because it does not exist"):format(tostring(like)), 0) end
    for i = 1, #name do number = (number * 257 + name:byte(i)) % (1 << 48) end
    local item = copy(list[at])
    item.name, item.uuid = name, item.uuid and ("00000000-0000-4000-9000-%012x"):format(number)
    return item
end

-- Items of an array that are named: { h1 = {...} } changes the one of that name, or adds it.
local function merge_named(list, changes)
    for name, change in native.pairs(changes) do
        local found = place_of(list, name)
        if change == UNKNOWN then
            if found then table.remove(list, found) end
        else
            local like = type(change) == "table" and change.like
            local item = merge(like and twin(list, like, name) or found and list[found] or { name = name }, change)
            if like then item.like = nil end
            list[found or #list + 1] = item
        end
    end
    return list
end

-- whole: base is a snapshot, whose hosts and VMs are lists; those of its history are not.
function merge(base, changes, whole)
    if type(changes) ~= "table" or changes == UNKNOWN or type(base) ~= "table" then
        return copy(changes)
    end
    for k, v in native.pairs(changes) do
        if v == UNKNOWN then
            base[k] = nil
        elseif whole and (k == "hosts" or k == "vms") and type(v) == "table" and v[1] == nil then
            base[k] = merge_named(base[k] or array(), v)
        elseif type(v) == "table" and v[1] == nil and type(base[k]) == "table" then
            base[k] = merge(base[k], v)
        else
            base[k] = copy(v)
        end
    end
    return base
end

-- ---- given(...):with{...}:run()

-- Whoever asks for what is not there is told what was perhaps meant, or else what there is.
local function guard(class, what)
    return setmetatable(class, { __index = function(_, k)
        local names = {}
        for name in native.pairs(class) do names[#names + 1] = name ~= "__index" and name or nil end
        local near = native.nearest(tostring(k), names)
        local hint = near and ("did you mean %s%s?"):format(what, near) or "there are: " .. table.concat(names, ", ")
        error(("there is no %s%s; %s"):format(what, tostring(k), hint), 2)
    end })
end

local World = {}
World.__index = World

local function note_keys(keys, changes)
    for k, v in native.pairs(changes) do
        keys[k] = true
        if type(v) == "table" and v ~= UNKNOWN and k ~= "tags" then note_keys(keys, v) end
    end
end

-- Returns a shallow copy without one key.
local function without(changes, omitted)
    local rest = {}
    for k, v in native.pairs(changes) do
        if k ~= omitted then rest[k] = v end
    end
    return rest
end

-- ---- The worker does not check these parts of a snapshot, and would ignore a mistake in them.

local function check_key(where, key, names)
    for _, name in ipairs(names) do
        if name == key then return end
    end
    local near = native.nearest(tostring(key), names)
    local hint = near and ("did you mean %s?"):format(near) or "there are: " .. table.concat(names, ", ")
    error(("with: %s has no %s; %s"):format(where, tostring(key), hint), 0)
end

-- Returns the members of a table that the test sets.
local function members(where, value)
    if value == nil or value == UNKNOWN then return native.pairs({}) end
    if type(value) ~= "table" then error(("with: %s must be a table"):format(where), 0) end
    return native.pairs(value)
end

local function check_series(where, series, names, allows_external)
    for name, samples in members(where, series) do
        if not (allows_external and tostring(name):match("^external%.")) then check_key(where, name, names) end
        for index in members(where .. "." .. name, samples) do
            if not math.type(index) then error(("with: %s.%s must be a list of numbers"):format(where, name), 0) end
        end
    end
end

local function find_item(where, list, name)
    local at = place_of(list or {}, name)
    if not at then error(("with: %s names %s, which the cluster does not have"):format(where, tostring(name)), 0) end
    return list[at]
end

-- Returns the history with the keys of a snapshot, in which a VM goes by its UUID.
local function checked_history(snapshot, given)
    local history = without(given, "vms")
    history.vms = given.vms == UNKNOWN and UNKNOWN or given.vms and {}
    for key in members("history", given) do check_key("history", key, { "every_s", "until", "hosts", "vms", "day", "week" }) end
    for name, series in members("history.hosts", given.hosts) do
        find_item("history.hosts", snapshot.hosts, name)
        check_series("history.hosts." .. name, series, native.host_series)
    end
    for name, series in members("history.vms", given.vms) do
        local id = find_item("history.vms", snapshot.vms, name).uuid or name
        check_series("history.vms." .. name, series, native.vm_series)
        history.vms[id] = series
    end
    for key in members("history.day", given.day) do check_key("history.day", key, { "every_s", "until", "hosts", "cluster" }) end
    local day = given.day ~= UNKNOWN and given.day or {}
    for name, series in members("history.day.hosts", day.hosts) do
        find_item("history.day.hosts", snapshot.hosts, name)
        check_series("history.day.hosts." .. name, series, native.day_series, true)
    end
    check_series("history.day.cluster", day.cluster, { "external.NAME" }, true)
    return history
end

local DECISION_KEYS <const> = { "moves", "failures", "waiting", "memory", "active", "inactive", "stopping", "order_budgets",
                                "approval_rules", "starts_copy_no_disks", "starts_obey_cordons" }

local function check_decision_state(state)
    for key, list in members("decision_state", state) do
        check_key("decision_state", key, DECISION_KEYS)
        for _, move in members("decision_state." .. key, (key == "moves" or key == "failures") and list or nil) do
            for field in members("a move", move) do check_key("a move", field, { "policy", "class", "from", "to", "at" }) end
        end
    end
end

function World:with(changes)
    if type(changes) ~= "table" then error("with takes a table of changes to the snapshot", 2) end
    note_keys(self.keys, changes)
    check_decision_state(changes.decision_state)
    local has_history = type(changes.history) == "table" and changes.history ~= UNKNOWN
    self.snapshot = merge(self.snapshot, has_history and without(changes, "history") or changes, true)
    if has_history then
        self.snapshot = merge(self.snapshot, { history = checked_history(self.snapshot, changes.history) })
    end
    return self
end

-- Another policy, a file beside the tests, is active and guards.
function World:guarded_by(file)
    local name = tostring(file):gsub("%.lua$", "")
    local source = native.fixture(name .. ".lua")
    if type(source) ~= "string" then error(("guarded_by: there is no %s.lua beside the tests"):format(name), 2) end
    self.snapshot.guards = self.snapshot.guards or {}
    table.insert(self.snapshot.guards, { name = name, source = source })
    return self
end

-- Parameters of the policy other than its defaults.
function World:params(values)
    if type(values) ~= "table" then error("params takes a table, as in :params{ limit = 70 }", 2) end
    self.options.params = values
    return self
end

function World:at(time)
    if type(time) ~= "string" then error("at takes a time, as in :at(\"2026-11-22T01:30:00Z\")", 2) end
    self.options.at = time
    return self
end

function World:seed(n)
    if math.type(n) ~= "integer" then error("seed takes an integer", 2) end
    self.options.seed = n
    return self
end

-- Without the checks that every run gets besides (docs/how-to/write-policies.md); say why in the test.
function World:unchecked()
    self.options.unchecked = true
    return self
end

-- A run that failed, and nobody asked about it.
local function check_seen(level)
    if current and current.error and not seen then error("the run failed: " .. current.error.message, level + 1) end
end

local function other_policy(file, level)
    local name = tostring(file):gsub("%.lua$", "")
    local source = native.fixture(name .. ".lua") or native.shipped(name)
    if not source then error(("there is no %s.lua beside the tests, and no such shipped policy"):format(name), level + 1) end
    return { name = name, source = source }
end

-- These policies are active too: shipped ones, or files beside the tests.
function World:beside(...)
    for _, file in ipairs{ ... } do table.insert(self.others, other_policy(file, 2)) end
    return self
end

function World:memory(values)
    if type(values) ~= "table" then error("memory takes a table", 2) end
    self.snapshot.decision_state = self.snapshot.decision_state or {}
    self.snapshot.decision_state.memory = { ["*"] = copy(values) }
    return self
end

-- Returns the snapshot as a cluster would make it, with the sources of the active policies.
local function with_policies(world, lists_own)
    if #world.others == 0 and not lists_own then return world.snapshot end
    local snapshot = copy(world.snapshot)
    snapshot.guards = table.move(world.others, 1, #world.others, #(snapshot.guards or {}) + 1, snapshot.guards or {})
    if lists_own then
        local name, source = native.own(nil, world.options)
        table.insert(snapshot.guards, { name = name, source = source })
    end
    return snapshot
end

-- Evaluates another policy, or the tested one if `other` is nil.
local function evaluate(world, other)
    local options = copy(world.options)
    options.policy = other
    check_seen(3)
    current, ran, seen = native.run(with_policies(world, other ~= nil), options), world.snapshot, false
    -- What a snapshot does not have, a policy does not see: the test would be of an unchanged fleet.
    for _, warning in ipairs(current.warnings or {}) do
        local key = warning:match('unknown key "(.-)"')
        if key and world.keys[key] then
            error(("with: %s; the names are those of a snapshot, as cpu = { used_cores = 3 }"):format(warning), 3)
        end
    end
    if current.error then return end
    -- A failing allow, prefer or limits would otherwise look like a refusal.
    for name, hook in native.pairs(current.health.hooks) do
        if hook.errors > 0 and (name == "allow" or name == "prefer" or name == "limits") then
            current.error = { message = hook.last_error }
        end
    end
    for _, message in native.pairs(other and current.health.guard_errors or {}) do current.error = { message = message } end
end

-- The result is the first plan with actions, of the tested policy or of one beside it.
function World:run(...)
    if select("#", ...) > 0 then error("run takes no arguments; use :with, :at or :params before it", 2) end
    evaluate(self)
    if not current.error and (current.health.memory or (self.snapshot.decision_state or {}).memory) then
        self:memory(current.health.memory or {})
    end
    for _, other in ipairs(self.others) do
        if current.error or #current.body.steps > 0 then break end
        evaluate(self, other)
    end
    return current
end

function World:drain(...)
    local world = { snapshot = copy(self.snapshot), options = self.options, keys = self.keys, others = self.others }
    if select("#", ...) == 0 then error("drain takes the names of hosts", 2) end
    for _, name in ipairs{ ... } do
        local at = place_of(world.snapshot.hosts, name)
        if not at then error(("drain: there is no host %s"):format(tostring(name)), 2) end
        world.snapshot.hosts[at].state = "draining"
    end
    evaluate(world)
    if not current.error and current.body.class ~= "drain" then evaluate(world, other_policy("maintenance_drain", 2)) end
    return current
end

-- Presents the verdicts about a restart as a plan, so that the usual expectations apply.
local function restart_plan(snapshot, failed, verdicts)
    local actions, woken = {}, {}
    local body = { steps = { { actions = actions } }, refused = {}, cautions = {}, reason = "a restart" }
    for _, verdict in ipairs(verdicts) do
        local guest, to = snapshot.vms[place_of(snapshot.vms, verdict.uuid)], verdict.wanted
        for name, why in native.pairs(verdict.unwanted) do
            table.insert(body.refused, { vm = guest.name, host = name, code = "POLICY", message = why })
            if name == to then table.insert(body.cautions, { text = "this plan overrides " .. why, vms = { guest.name } }) end
        end
        if to then
            if snapshot.hosts[place_of(snapshot.hosts, to)].state == "standby" and not woken[to] then
                woken[to] = true
                table.insert(actions, { type = "wake", host = to })
            end
            table.insert(actions, { type = failed[guest.host] and "start" or "migrate", vm = guest.name, from = guest.host,
                                    to = to, reason = body.reason, parameters = {} })
        elseif failed[guest.host] then
            table.insert(body.refused, { vm = guest.name, code = "NO_HOST", message = "no host can restart the VM" })
        end
    end
    return body
end

-- The hosts fail, and all their running VMs restart.
function World:fail(...)
    if select("#", ...) == 0 then error("fail takes the names of hosts", 2) end
    evaluate(self) -- reports mistakes in the snapshot and in the policy
    if current.error then return current end
    local snapshot, failed, lost = with_policies(self, true), {}, array()
    for _, name in ipairs{ ... } do
        local at = place_of(snapshot.hosts, name)
        if not at then error(("fail: there is no host %s"):format(tostring(name)), 2) end
        snapshot.hosts[at].state = "maintenance" -- as the leader presents a fenced host
        failed[name] = true
    end
    for _, guest in ipairs(snapshot.vms) do
        if failed[guest.host] and guest.state ~= "stopped" then table.insert(lost, guest.uuid or guest.name) end
    end
    local result = native.restart(snapshot, self.options, lost)
    current.error, current.pairs = result.error, {}
    current.body = restart_plan(snapshot, failed, result.pairs or {})
    for _, message in native.pairs(result.errors or {}) do current.error = { message = message } end
    return current
end

-- Takes the members of a placement request, such as vcpus, memory_mib, tags, owner and count.
function World:place(request)
    request = copy(request or {})
    if not request.vm and not request.like then
        request.vcpus, request.memory_mib = request.vcpus or 2, request.memory_mib or 2048
    end
    evaluate(self) -- reports mistakes in the snapshot and in the policy
    if current.error then return current end
    current = native.place(self.snapshot, self.options, { request = request, policies = with_policies(self, true).guards })
    current.placement = current.notes and current.notes.answer
    for _, warning in ipairs(current.placement and current.placement.warnings or {}) do
        if warning:match("^policy %S+ failed") then current.error = { message = warning } end
    end
    return current
end

guard(World, "given(...):")

globals.print = function(...)
    local parts = table.pack(...)
    for i = 1, parts.n do parts[i] = tostring(parts[i]) end
    native.print(table.concat(parts, " "))
end

globals.given = function(what, ...)
    if select("#", ...) > 0 then error("given takes one argument; use :with{ ... } for changes", 2) end
    local snapshot
    if type(what) == "table" then
        snapshot = copy(what)
    else
        snapshot = native.fixture(tostring(what)) or built_in(tostring(what))
        if not snapshot then
            error(("given: there is no fleet '%s': a file fixtures/%s.json beside the tests, or one like "
                   .. "\"three-hosts\""):format(tostring(what), tostring(what)), 2)
        end
    end
    return setmetatable({ snapshot = snapshot, options = {}, keys = {}, others = {} }, World)
end

globals.fleet = function(n, vms_per_host)
    if math.type(n) ~= "integer" or n < 1 or n > 200 then error("fleet: 1 to 200 hosts", 2) end
    return fleet(n, vms_per_host or 2)
end

-- ---- expect

local expect = {}
local Move = {}
Move.__index = Move

-- A name that is misspelt shall not pass as a VM that stays. part is "vms" or "hosts".
local function check_name(part, name, level)
    local names = {}
    for _, item in ipairs(ran[part] or {}) do
        if name ~= nil and (item.name == name or item.uuid == name) then return end
        names[#names + 1] = item.name
    end
    local near = name ~= nil and native.nearest(tostring(name), names)
    error(("there is no %s %s in the fleet%s"):format(part == "vms" and "VM" or "host", tostring(name),
                                                    near and "; did you mean " .. near .. "?" or ""), level + 1)
end

local function answer(level, of_placement)
    if not current then error("no policy has run yet; call given(...):run() first", level + 1) end
    if current.error then error("the run failed: " .. current.error.message, level + 1) end
    if of_placement and not current.placement then error("call given(...):place{ ... } first", level + 1) end
    if current.placement and not of_placement then error("after :place, use expect.placed or expect.not_placed", level + 1) end
    return current
end

local function placement_text(placement)
    local parts = { placement.host and "placed on " .. table.concat(placement.hosts, ", ") or placement.message }
    for _, r in ipairs(placement.rejected) do parts[#parts + 1] = ("%s: %s: %s"):format(r.host, r.code, r.message) end
    return table.concat(parts, "; ")
end

-- The VMs get exactly these hosts, in any order. Without arguments, any host will do.
function expect.placed(...)
    local placement = answer(2, true).placement
    local want, have = { ... }, copy(placement.hosts)
    table.sort(want)
    table.sort(have)
    if not placement.host or (#want > 0 and table.concat(want, ", ") ~= table.concat(have, ", ")) then
        error(("expected a placement on %s; %s"):format(#want > 0 and table.concat(want, ", ") or "any host",
                                                        placement_text(placement)), 2)
    end
end

function expect.not_placed(part)
    local placement = answer(2, true).placement
    if placement.host or not placement_text(placement):find(part or "", 1, true) then
        error(("expected a refusal%s; %s"):format(part and " with \"" .. part .. "\"" or "", placement_text(placement)), 2)
    end
end

-- This many VMs move against a policy.
function expect.overrides(n)
    local found = {}
    for _, caution in ipairs(answer(2).body.cautions or {}) do
        for _, name in ipairs(caution.text:match("^this plan overrides") and caution.vms or {}) do
            found[#found + 1] = ("; %s: %s"):format(name, caution.text)
        end
    end
    if #found ~= n then error(("expected %s overrides; there are %d%s"):format(n, #found, table.concat(found)), 2) end
end

local function moves()
    local out = {}
    for i, step in ipairs(current.body.steps) do
        for _, a in ipairs(step.actions) do
            if a.type == "migrate" then out[#out + 1] = { vm = a.vm, from = a.from, to = a.to, step = i, reason = a.reason,
                              parameters = a.parameters, id = a.id } end
        end
    end
    return out
end

local function told()
    local parts = {}
    for _, m in ipairs(moves()) do parts[#parts + 1] = ("%s %s->%s"):format(m.vm, m.from, m.to) end
    local text = #parts > 0 and table.concat(parts, ", ") or "no moves (" .. current.body.reason .. ")"
    for name, h in native.pairs(current.health.hooks) do
        if h.errors > 0 then text = ("%s; hook %s failed: %s"):format(text, name, h.last_error) end
    end
    return text
end

-- What the plan says of VMs that found no host.
local function left_behind()
    local out = {}
    for _, r in ipairs(current.body.refused) do
        if r.vm and not r.host then out[#out + 1] = ("; %s stays: %s"):format(r.vm, r.message or r.code) end
    end
    return table.concat(out, "", 1, math.min(#out, 3))
end

-- Why that VM stays, of each host: what the plan says, else what the pair alone does.
local function stays_because(name)
    local out, told_of = {}, {}
    for _, list in ipairs({ current.body.refused, current.pairs }) do
        for _, r in ipairs(list) do
            if r.vm == name and r.host and r.code and not told_of[r.host] then
                told_of[r.host] = true
                out[#out + 1] = ("%s: %s (%s)"):format(r.host, r.code, r.message or "")
            end
        end
    end
    return #out > 0 and "; on " .. table.concat(out, ", ") or ""
end

function expect.move(name)
    answer(2)
    check_name("vms", name, 2)
    for _, m in ipairs(moves()) do
        if m.vm == name then return setmetatable({ move = m }, Move) end
    end
    error(("expected %s to move; the plan has: %s%s"):format(name, told(), stays_because(name)), 2)
end

local function field(self, key, want)
    local have = self.move[key]
    if have ~= want then
        error(("expected %s to move with %s %s; it is %s"):format(self.move.vm, key, tostring(want),
                                                                  tostring(have)), 3)
    end
    return self
end

function Move:to(want) return field(self, "to", want) end
function Move:from(want) return field(self, "from", want) end
function Move:in_step(want) return field(self, "step", want) end

function Move:because(part)
    if not string.find(self.move.reason, part, 1, true) then
        error(("expected a reason with \"%s\"; it is \"%s\""):format(part, self.move.reason), 2)
    end
    return self
end

-- Its parameters as the plan has them, after the hook `migration`.
function Move:with(want)
    if type(want) ~= "table" then error("with takes parameters, like { bandwidth_mib_s = 200 }", 2) end
    local have, all = self.move.parameters, {}
    local function text(v) return type(v) == "table" and table.concat(v, " ") or tostring(v) end
    for key, value in native.pairs(have) do all[#all + 1] = key .. " = " .. text(value) end
    for key, value in native.pairs(want) do
        if have[key] ~= value and text(have[key]) ~= text(value) then
            error(("expected %s to move with %s = %s; it has %s"):format(self.move.vm, key, text(value), table.concat(all, ", ")), 2)
        end
    end
    return self
end

guard(Move, "expect.move(...):")

local function expect_power(type, name, want)
    answer(3)
    check_name("hosts", name, 3)
    local have, of = false, {}
    for _, step in ipairs(current.body.steps) do
        for _, a in ipairs(step.actions) do
            if a.type == type then of[#of + 1] = a.host end
            have = have or a.type == type and a.host == name
        end
    end
    if have ~= want then
        error(("expected %s%s of %s; the plan has: %s, %s"):format(want and "" or "no ", type, tostring(name),
            #of > 0 and ("%s of %s"):format(type, table.concat(of, ", ")) or "no " .. type, told()), 3)
    end
end

function expect.standby(name) expect_power("standby", name, true) end
function expect.wake(name) expect_power("wake", name, true) end
function expect.sleeps(name) expect_power("wake", name, false) end
function expect.awake(name) expect_power("standby", name, false) end

local function all_actions()
    local parts = {}
    for _, step in ipairs(current.body.steps) do
        for _, a in ipairs(step.actions) do parts[#parts + 1] = a.type .. " " .. (a.vm or a.host) end
    end
    return #parts > 0 and table.concat(parts, ", ") or told(), #parts
end

local function expect_action(type, name)
    answer(3)
    check_name("vms", name, 3)
    for _, step in ipairs(current.body.steps) do
        for _, a in ipairs(step.actions) do
            if a.type == type and a.vm == name then return a end
        end
    end
    error(("expected a %s of %s; the plan has: %s%s"):format(type, name, all_actions(), stays_because(name)), 3)
end

function expect.shutdown(name) expect_action("shutdown", name) end
function expect.start(name) return setmetatable({ move = expect_action("start", name) }, Move) end

function expect.actions(n)
    answer(2)
    local text, have = all_actions()
    if have ~= n then error(("expected %s actions; the plan has: %s"):format(tostring(n), text), 2) end
end

function expect.no_moves()
    answer(2)
    if #moves() > 0 then error("expected no moves; the plan has: " .. told(), 2) end
end

function expect.moves(n)
    if math.type(n) ~= "integer" then error("expect.moves takes a number; of one VM: expect.move(name)", 2) end
    answer(2)
    if #moves() ~= n then error(("expected %d moves; the plan has: %s%s"):format(n, told(), left_behind()), 2) end
end

function expect.stays(name)
    answer(2)
    check_name("vms", name, 2)
    for _, m in ipairs(moves()) do
        if m.vm == name then error(("expected %s to stay; it goes to %s"):format(name, m.to), 2) end
    end
end

-- What was refused of that pair: by the plan, then by the policy and the planner when asked of it.
local function refusals(name, to)
    local out = {}
    for _, r in ipairs(current.body.refused) do
        if r.vm == name and (to == nil or r.host == to or r.host == nil) and (name or r.host == to) then
            out[#out + 1] = r
        end
    end
    for _, p in ipairs(current.pairs) do
        if p.vm == name and p.host == to and p.code then out[#out + 1] = p end
    end
    return out
end

local function was_asked_about(name)
    for _, p in ipairs(current.pairs) do
        if p.vm == name then return true end
    end
    return false
end

-- That pair is refused, by the policy or by the planner; with code, for that reason. A nil VM: the
-- host itself is; a nil host: no host would do.
function expect.rejected(name, to, code)
    answer(2)
    if name ~= nil then check_name("vms", name, 2) end
    if to ~= nil then check_name("hosts", to, 2) end
    local codes = {}
    for _, r in ipairs(refusals(name, to)) do
        if code == nil or r.code == code then return end
        codes[#codes + 1] = r.code .. ": " .. (r.message or "")
    end
    local pair = tostring(name or "the fleet") .. " on " .. tostring(to or "any host")
    if #codes == 0 and name ~= nil and not was_asked_about(name) then
        local why = current.body.reason:match("^not triggered.*") or "`sources`, `select` or `scope` leave it out"
        error(("expected %s to be refused; no refusal was recorded for %s: %s"):format(pair, name, why), 2)
    end
    if #codes == 0 then error(("expected %s to be refused; it is not"):format(pair), 2) end
    error(("expected %s to be refused for %s; it is for %s"):format(pair, code,
                                                                    table.concat(codes, "; ")), 2)
end

function expect.allowed(name, to)
    answer(2)
    if name ~= nil then check_name("vms", name, 2) end
    if to ~= nil then check_name("hosts", to, 2) end
    local r = refusals(name, to)[1]
    if r then
        error(("expected %s to be allowed on %s; refused: %s: %s"):format(name, to, r.code,
                                                                         r.message or ""), 2)
    end
end

function expect.reason(part)
    answer(2)
    if not string.find(current.body.reason, part, 1, true) then
        error(("expected a reason with \"%s\"; it is \"%s\""):format(part, current.body.reason), 2)
    end
end

function expect.waits(name, approvers)
    answer(2)
    check_name("vms", name, 2)
    for _, m in ipairs(moves()) do
        for _, a in ipairs(current.body.approvals_required or {}) do
            if m.vm == name and a.action == m.id then
                if approvers and a.approvers ~= approvers then
                    error(("expected %s to wait for %s; it waits for %s"):format(name, approvers, a.approvers), 2)
                end
                return
            end
        end
    end
    error(("expected the move of %s to wait for approval; the plan has: %s"):format(name, told()), 2)
end

-- It moves without waiting for anybody whom the policy names.
function expect.permitted(name)
    answer(2)
    check_name("vms", name, 2)
    for _, m in ipairs(moves()) do
        if m.vm == name then
            for _, a in ipairs(current.body.approvals_required or {}) do
                if a.action == m.id then
                    error(("expected %s to move without waiting; it waits for %s"):format(name, a.approvers), 2)
                end
            end
            return
        end
    end
    error(("expected a move of %s; the plan has: %s"):format(name, told()), 2)
end

-- What `unplaceable` offers for a VM that finds no host: "shutdown" or "suspend".
function expect.offered(name, what)
    answer(2)
    check_name("vms", name, 2)
    local other
    for _, r in ipairs(current.body.refused or {}) do
        local offer = r.vm == name and r.relax and r.relax.fallback
        if offer == what then return end
        other = offer or other
    end
    error(("expected %s of %s to be offered; the plan has: %s"):format(what, name, other or "nothing"), 2)
end

function expect.note(key, value)
    answer(2)
    local have = current.notes[key]
    if have ~= value then error(("expected note %s = %s; it is %s"):format(key, tostring(value), tostring(have)), 2) end
end

-- Every hook ran without an error.
function expect.healthy()
    answer(2)
    for name, h in native.pairs(current.health.hooks) do
        if h.errors > 0 then error(("hook %s failed %d times: %s"):format(name, h.errors, h.last_error), 2) end
    end
end

function expect.failed(part)
    seen = true
    if not current or not current.error then error("expected the policy to fail; it did not", 2) end
    if part and not string.find(current.error.message, part, 1, true) then
        error(("expected a failure with \"%s\"; it is: %s"):format(part, current.error.message), 2)
    end
end

function expect.equal(have, want)
    if have ~= want then error(("expected %s; it is %s"):format(tostring(want), tostring(have)), 2) end
end

guard(expect, "expect.")
globals.expect = native.freeze(expect, "expect")

-- ---- test(name, function)

globals.test = function(name, f)
    if type(name) ~= "string" or type(f) ~= "function" then error("test(name, function() ... end)", 2) end
    tests[#tests + 1] = { name = name, run = function()
        f()
        check_seen(1)
    end }
end

return {
    tests = tests,
    begin = function() current = nil end,
}
