-- prelude.lua: the part of the policy language that is itself Lua. It is compiled into skein and
-- runs before every policy; a policy sees the globals defined here and nothing else of it.
-- What a policy may use is described in api.lua.

local native, globals, load_lists = ...
local HOOKS <const> = {
    "trigger", "sources", "select", "filter", "score", "objective", "accept", "permit",
    "migration", "unplaceable", "verify", "rules", "allow", "prefer", "limits", "plan",
}
local API_2_HOOKS <const> = { "allow", "prefer", "limits", "plan" }
-- These describe a search, which only a trigger starts.
local TRIGGERED_HOOKS <const> = { "sources", "select", "filter", "score", "objective", "rules" }
local TRIGGERED_FIELDS <const> = { "goal", "needs", "min_gain", "guards" }
local FIELDS <const> = { "name", "api", "goal", "class", "params", "needs", "schedule", "scope",
                         "cooldown", "agreement", "hold", "min_gain", "moves_per_hour", "description", "guards", "copy_storage" }
local CLASSES <const> = { "safety", "drain", "thermal", "user", "optimise" }
local GOALS <const> = { "relieve", "balance", "consolidate", "drain", "enforce", "secure" }

local function contains(list, value)
    for _, v in ipairs(list) do
        if v == value then return true end
    end
    return false
end

-- Raise at the caller's caller: `what` is unknown, perhaps one of names was meant.
local function unknown(kind, what, names, level)
    local near = native.nearest(tostring(what), names)
    if near then
        error(("unknown %s '%s'; did you mean '%s'?"):format(kind, tostring(what), near), level + 1)
    end
    error(("unknown %s '%s'; there is: %s"):format(kind, tostring(what),
                                                   #names > 0 and table.concat(names, ", ") or "none"), level + 1)
end

local function one_of(kind, value, names, level)
    if not contains(names, value) then unknown(kind, value, names, level + 1) end
    return value
end

-- ---- durations: "90s", "5m", "2h", "1d" or a number of seconds

local function seconds(text, level)
    if math.type(text) then return text end
    if type(text) ~= "string" or text == "" then
        error("a duration is a number of seconds or like \"90s\", \"5m\", \"1h30m\"", level + 1)
    end
    local sum, why = native.seconds(text)
    if not sum then error(why, level + 1) end
    return math.tointeger(sum) or sum
end

globals.duration = function(text) return seconds(text, 2) end

-- ---- parameters: typed, bounded, with defaults

local PARAM_FIELDS <const> = { "type", "default", "min", "max", "unit", "doc", "choices", "main" }
local PARAM_TYPES <const> = { "number", "integer", "percent", "celsius", "duration", "boolean",
                              "string", "choice", "zone" }

local function bounded(name, spec, value, level)
    local lo, hi = spec.min, spec.max
    if spec.type == "percent" then lo, hi = lo or 0, hi or 100 end
    if spec.type == "duration" then
        lo, hi = lo and seconds(lo, level + 1) or 0, hi and seconds(hi, level + 1)
    end
    if value ~= value or (lo and value < lo) or (hi and value > hi) then
        local range = lo and hi and ("%s to %s"):format(lo, hi) or lo and ("%s and more"):format(lo)
            or hi and ("%s and less"):format(hi) or "a number"
        error(("parameter '%s' is %s, allowed is %s"):format(name, value, range), level + 1)
    end
    return value
end

local function checked(name, spec, value, level)
    local t = spec.type
    if t == "duration" then
        return bounded(name, spec, seconds(value, level + 1), level + 1)
    elseif t == "boolean" or t == "string" then
        if type(value) ~= t then
            error(("parameter '%s' must be a %s, not a %s"):format(name, t, type(value)), level + 1)
        end
        return value
    elseif t == "zone" then
        if type(value) ~= "string" or not native.zone_offset(value, 0) then
            error(("parameter '%s': zone '%s' is not known (a name such as \"Europe/Berlin\", \"UTC\", \"+02:00\")")
                  :format(name, tostring(value)), level + 1)
        end
        return value
    elseif t == "choice" then
        return one_of("choice of parameter '" .. name .. "':", value, spec.choices, level + 1)
    end
    if t == "percent" and type(value) == "string" then value = tonumber(value:match("^(.-)%%%s*$") or "") or value end
    if not math.type(value) then
        error(("parameter '%s' must be a number (%s), not a %s"):format(name, t, type(value)), level + 1)
    end
    if t == "integer" and not math.tointeger(value) then
        error(("parameter '%s' must be an integer, not %s"):format(name, value), level + 1)
    end
    return bounded(name, spec, value, level + 1)
end

local UNBOUNDED <const> = { "boolean", "string", "choice", "zone" }

-- Bounds are of the parameter's kind, words are text.
local function check_details(name, spec, level)
    for _, k in ipairs{ "unit", "doc" } do
        if spec[k] ~= nil and type(spec[k]) ~= "string" then
            error(("parameter '%s': %s must be text"):format(name, k), level + 1)
        end
    end
    for _, k in ipairs{ "min", "max" } do
        if spec[k] ~= nil and contains(UNBOUNDED, spec.type) then
            error(("parameter '%s' is a %s, which has no %s"):format(name, spec.type, k), level + 1)
        end
        if spec[k] ~= nil and spec.type ~= "duration" and not math.type(spec[k]) then
            error(("parameter '%s': %s must be a number, not a %s"):format(name, k, type(spec[k])), level + 1)
        end
    end
end

local function check_spec(name, spec, level)
    if type(name) ~= "string" or not name:match("^[%a_][%w_]*$") then
        error(("a parameter's name is a word, not '%s'"):format(tostring(name)), level + 1)
    end
    if type(spec) ~= "table" then
        error(("parameter '%s' must be described by a table like { type = \"percent\", default = 70 }")
              :format(name), level + 1)
    end
    for k in native.pairs(spec) do
        if not contains(PARAM_FIELDS, k) then
            unknown("field of parameter '" .. name .. "':", k, PARAM_FIELDS, level + 1)
        end
    end
    if spec.type == nil then error(("parameter '%s' has no type"):format(name), level + 1) end
    one_of("type of parameter '" .. name .. "':", spec.type, PARAM_TYPES, level + 1)
    if spec.type == "choice" and type(spec.choices) ~= "table" then
        error(("parameter '%s' is a choice and needs choices = { ... }"):format(name), level + 1)
    end
    if spec.default == nil then error(("parameter '%s' has no default"):format(name), level + 1) end
    check_details(name, spec, level + 1)
end

local function listed(choices)
    local out = {}
    for i, v in ipairs(choices) do out[i] = native.tostring(v) end
    return table.concat(out, ", ")
end

-- { NAME = value }, and what is declared of each, as `skein policy check` shows it.
local function resolve_params(policy_name, specs, level)
    local values, names, told = {}, {}, {}
    specs = specs or {}
    if type(specs) ~= "table" then error("params must be a table", level + 1) end
    for name, spec in native.pairs(specs) do
        check_spec(name, spec, level + 1)
        values[name] = checked(name, spec, spec.default, level + 1)
        names[#names + 1] = name
        told[name] = { type = spec.type, default = spec.default, min = spec.min, max = spec.max,
                       unit = spec.unit, doc = spec.doc, main = spec.main and true or nil,
                       choices = spec.type == "choice" and listed(spec.choices) or nil }
    end
    for name, value in native.pairs(native.settings(policy_name)) do
        if specs[name] == nil then unknown("parameter", name, names, level + 1) end
        values[name] = checked(name, specs[name], value, level + 1)
    end
    return values, told
end

-- A read of an undefined parameter is an error, not nil.
local function frozen_record(values, kind)
    local names = {}
    for k in native.pairs(values) do names[#names + 1] = k end
    return native.freeze(setmetatable(values, {
        __index = function(_, k) unknown(kind, k, names, 2) end,
    }), kind .. "s")
end

-- ---- schedule: windows of the day, by weekday, in local time

local WINDOW_FIELDS <const> = { "from", "to", "days", "during", "zone" }

local function minute_of(text, what, level)
    local clock = tostring(text):match("^%d%d?:%d%d$") or tostring(text):match("^[%d:]+ ?[aApP][mM]$")
    local windows = clock and native.windows("0:00-" .. clock)
    if not windows then
        error(("schedule: %s must be a time like \"22:00\", not '%s'"):format(what, tostring(text)),
              level + 1)
    end
    return clock == "24:00" and 1440 or windows[1][3]
end

-- Returns a bit for each day of a text such as "mon-fri,sun", starting with Monday.
local function days_of(text, level)
    if text == nil then text = "mon-sun" end
    if type(text) ~= "string" then error("schedule: days must be text like \"mon-fri\"", level + 1) end
    local bits = native.days(text)
    if not bits then
        error(("schedule: days must be like \"mon-fri,sun\", not '%s'"):format(text), level + 1)
    end
    return bits
end

-- Separates the zone from a text such as "22:00-06:00 Europe/Berlin". Any further zone stays in the text.
local function split_zone(during)
    local pattern = "%s+(%a+/[%w/_+%-]+)"
    if type(during) ~= "string" or during:upper():find(" UTC", 1, true) then return during end
    local zone = during:match(pattern)
    return (during:gsub(pattern, function(name) return name == zone and "" end)), zone
end

local function add_windows(windows, w, level)
    if type(w) ~= "table" then error("schedule: a window is { from = \"22:00\", to = \"06:00\" }", level + 1) end
    for k in native.pairs(w) do
        if not contains(WINDOW_FIELDS, k) then
            unknown("field of a schedule's window:", k, WINDOW_FIELDS, level + 1)
        end
    end
    local during, named = split_zone(w.during)
    local zone = named or w.zone == nil and "UTC" or w.zone
    if type(zone) ~= "string" or not native.zone_offset(zone, 0) then
        error(("schedule: zone '%s' is not known (a name such as \"Europe/Berlin\", \"UTC\", \"+02:00\")")
              :format(tostring(zone)), level + 1)
    end
    if w.during == nil then
        windows[#windows + 1] = { from = minute_of(w.from, "from", level + 1), to = minute_of(w.to, "to", level + 1),
                                  days = days_of(w.days, level + 1), zone = zone }
        return
    end
    if w.from or w.to or w.days then error("schedule: give either during, or from, to and days", level + 1) end
    local list = type(during) == "string" and native.windows(during)
    if not list or #list == 0 then
        error(("schedule: windows must be like \"22:00-06:00; sat-sun 00:00-24:00\", with the time zone in `zone`, not '%s'")
              :format(tostring(w.during)), level + 1)
    end
    for _, one in ipairs(list) do windows[#windows + 1] = { days = one[1], from = one[2], to = one[3], zone = zone } end
end

local function parse_schedule(s, level)
    if s == nil then return nil end
    if type(s) ~= "table" then error("schedule must be a table", level + 1) end
    if s[1] == nil then s = { s } end
    local windows = {}
    for _, w in ipairs(s) do add_windows(windows, w, level + 1) end
    return windows
end

local DAY <const> = 86400

-- When the zone's clocks first show that time, given in seconds since 1970 as they count it. A time that they jump
-- over comes as much later.
local function moment(zone, shown)
    local before, after = native.zone_offset(zone, shown - DAY), native.zone_offset(zone, shown + DAY)
    local first, second = shown - before, shown - after
    if native.zone_offset(zone, first) == before or native.zone_offset(zone, second) ~= after then return first end
    return second
end

-- { { opens, ends } } in the order of their opening, from the day before now until a week later.
local function openings(windows, now)
    local out = {}
    for _, w in ipairs(windows) do
        local length = (w.to - w.from) % 1440
        if length == 0 then length = 1440 end
        local today = (now + native.zone_offset(w.zone, now)) // DAY
        for day = today - 2, today + 8 do
            local from = day * DAY + w.from * 60
            if w.days >> (day + 3) % 7 & 1 == 1 then -- 1970-01-01: a Thursday
                local opens, ends = moment(w.zone, from), moment(w.zone, from + length * 60)
                if opens < ends then out[#out + 1] = { opens, ends } end
            end
        end
    end
    native.sort(out, function(a, b) return a[1] < b[1] end)
    return out
end

-- Returns { open, ends_in, starts_in, ended_ago }, with times in seconds, or nil if they do not apply. Without a
-- schedule, the window is always open. Adjacent windows count as one.
local function window_at(windows, now)
    if not windows then return { open = true } end
    local ends, starts, ended = now, nil, nil
    for _, w in ipairs(openings(windows, now)) do
        if w[2] <= now and now - w[2] < DAY then ended = math.max(ended or w[2], w[2]) end
        if w[1] <= ends then ends = math.max(ends, w[2]) else starts = starts or w[1] end
    end
    if ends == now then return { open = false, starts_in = starts and starts - now, ended_ago = ended and now - ended } end
    return { open = true, ends_in = ends - now < 7 * DAY and ends - now or nil }
end

-- ---- policy{}: the declaration

local declared, locked, lists, api_2

local function load_api_2()
    api_2 = api_2 or native.load_part("api2")(native, lists.getter, unknown)
    return api_2
end

globals.version = function(text) return load_api_2().version(text) end

local function check_name(name, level)
    if type(name) ~= "string" or not name:match("^[%a][%w_%-]*$") or #name > 63 then
        error("policy: name must be a word of at most 63 letters, digits, _ and -", level + 1)
    end
    return name
end

local function set_hook(hooks, name, f)
    if locked then error("hooks are set while the file is read, not later", 3) end
    if not contains(HOOKS, name) then unknown("hook", name, HOOKS, 2 + 1) end
    if type(f) ~= "function" then
        error(("hook '%s' must be a function, not a %s"):format(name, type(f)), 3)
    end
    if hooks[name] then error(("hook '%s' is defined twice"):format(name), 3) end
    if declared.api < 2 and contains(API_2_HOOKS, name) then
        error(("hook '%s' needs api = 2 in policy { ... }"):format(name), 3)
    end
    native.check_hook(name, f)
    hooks[name] = f
end

local function text_list(what, v, level)
    if v == nil then return {} end
    if type(v) ~= "table" then error(what .. " must be a list of texts", level + 1) end
    local list = {}
    for i, s in ipairs(v) do
        if type(s) ~= "string" then error(what .. "[" .. i .. "] must be text", level + 1) end
        list[i] = s
    end
    return list
end

local function check_scope(scope, level)
    if scope == nil then return end
    if type(scope) ~= "table" then
        error("policy: scope is a table of tags like { tier = \"batch\" }", level + 1)
    end
    local tags = {}
    for k, v in native.pairs(scope) do
        if type(k) ~= "string" or type(v) ~= "string" or #k > 63 or #v > 63 then
            error("policy: scope is a table of tags like { tier = \"batch\" }", level + 1)
        end
        tags[k] = v
    end
    return tags
end

local function check_needs(needs, level)
    for _, path in ipairs(needs) do
        if not path:match("^host%.[%a_]+%.?[%a_]*$") then
            error(("policy: needs: '%s' is not like \"host.temp.cpu\""):format(path), level + 1)
        end
    end
end

local function check_agreement(runs, level)
    if runs == nil then return 1 end
    if math.type(runs) ~= "integer" or runs < 1 or runs > 100 then
        error("policy: agreement is a number of evaluations from 1 to 100", level + 1)
    end
    return runs
end

local function milliseconds(what, time, most, level)
    local s = seconds(time, level + 1)
    if not (s >= 0 and s <= most * 86400) then
        error(("policy: %s is a time of at most %d days"):format(what, most), level + 1)
    end
    return math.floor(s * 1000)
end

local function check_min_gain(times, level)
    if times == nil then return 0 end
    if not math.type(times) or not (times >= 0 and times <= 100) then
        error("policy: min_gain is a number from 0 to 100: what moves must save for what they cost", level + 1)
    end
    return math.ceil(times * 1000)
end

local function check_moves_per_hour(moves, level)
    if moves ~= nil and (math.type(moves) ~= "integer" or moves < 1 or moves > 1000) then
        error("policy: moves_per_hour is a number from 1 to 1000", level + 1)
    end
    return moves
end

globals.policy = function(decl)
    if declared then error("policy{} stands once in a file", 2) end
    if type(decl) ~= "table" then error("policy{} takes a table", 2) end
    for k in native.pairs(decl) do
        if contains(HOOKS, k) then
            error(("hook '%s' is set after the declaration: function P.%s(...) ... end"):format(k, k), 2)
        end
        if not contains(FIELDS, k) then unknown("field of policy{}:", k, FIELDS, 2) end
    end
    if decl.api == nil then error("policy: api is missing; add api = 2", 2) end
    if decl.api ~= 1 and decl.api ~= 2 then
        error(("policy: api is %s, this skein offers api 1 and 2"):format(native.format("%q", decl.api)), 2)
    end
    local name = check_name(decl.name, 2)
    local values, told = resolve_params(name, decl.params, 2)
    if decl.description ~= nil and type(decl.description) ~= "string" then
        error("policy: description must be text", 2)
    end
    if decl.guards ~= nil and decl.guards ~= "rules" and type(decl.guards) ~= "boolean" then
        error("policy: guards is true or false, or \"rules\"", 2)
    end
    local params = frozen_record(values, "parameter")
    local d = {
        name = name,
        api = math.tointeger(decl.api),
        given = decl,
        copy_storage = decl.copy_storage,
        class = one_of("class", decl.class or "optimise", CLASSES, 2),
        goal = one_of("goal", decl.goal or "balance", GOALS, 2),
        description = decl.description,
        told_params = told,
        params = params,
        needs = text_list("needs", decl.needs, 2),
        schedule = parse_schedule(type(decl.schedule) == "function" and decl.schedule(params) or decl.schedule, 2),
        scope = check_scope(decl.scope, 2),
        cooldown_ms = milliseconds("cooldown", decl.cooldown or "30m", 365, 2),
        agreement = check_agreement(decl.agreement, 2),
        hold_ms = milliseconds("hold", decl.hold or 0, 7, 2),
        min_gain_milli = check_min_gain(decl.min_gain, 2),
        moves_per_hour = check_moves_per_hour(decl.moves_per_hour, 2),
        guards = decl.guards == true,
        shares_rules = decl.guards == true or decl.guards == "rules",
        hooks = {},
    }
    check_needs(d.needs, 2)
    if d.api >= 2 then
        d.version, d.compile_limits = load_api_2().version, load_api_2().compile_limits
        lists.use_api_2(d.version)
    end
    declared = d
    d.handle = setmetatable({}, {
        __index = function(_, k)
            if d.hooks[k] then return d.hooks[k] end
            if k == "is_set" then return function(param) return native.settings(name)[param] ~= nil end end
            if k == "name" or k == "class" or k == "goal" or k == "params" or k == "api" then
                return d[k]
            end
        end,
        __newindex = function(_, k, v) set_hook(d.hooks, k, v) end,
        __metatable = false,
    })
    return d.handle
end

-- Returns why a part of the policy could have no effect, or nil.
local function find_conflict(d)
    if d.hooks.trigger then
        if d.hooks.plan then return "use either 'plan' or 'trigger'; in 'plan', return early to do nothing" end
        return d.copy_storage and "with a trigger, copy_storage belongs into the objective" or nil
    end
    if d.api < 2 then return nil end
    for _, name in ipairs(TRIGGERED_HOOKS) do
        if d.hooks[name] then
            return ("hook '%s' has no effect without 'trigger'; use allow, prefer, limits or plan"):format(name)
        end
    end
    for _, name in ipairs(TRIGGERED_FIELDS) do
        if rawget(d.given, name) then return ("the field %s has no effect without 'trigger'; remove it"):format(name) end
    end
    for _, name in ipairs(API_2_HOOKS) do
        if d.hooks[name] then return nil end
    end
    return "the policy has no hook; add function P.allow(c, vm, host), P.prefer(c, vm, host), P.limits(c) or P.plan(c)"
end

-- ---- verdicts

local REJECT <const> = { __metatable = false, __name = "reject" }
local WAIT <const> = { __metatable = false, __name = "wait" }
local FALLBACK <const> = { __metatable = false, __name = "fallback" }
local ALLOW <const> = native.freeze({}, "allow")
local known_codes = {}

local function check_code(code, level)
    if type(code) ~= "string" or not code:match("^[A-Z][A-Z0-9_]*$") or #code > 63 then
        error("reject: the code must be like \"HOT_INLET\"", level + 1)
    end
    known_codes[code] = true
end

local function message_of(fmt, ...)
    if fmt == nil then return "" end
    if select("#", ...) == 0 then return tostring(fmt) end
    return native.format(fmt, ...)
end

globals.reject = function(code, fmt, ...)
    if not known_codes[code] then check_code(code, 2) end
    return setmetatable({ code, message_of(fmt, ...) }, REJECT)
end
globals.deny = globals.reject
globals.allow = function() return ALLOW end
globals.shutdown = function(why)
    return setmetatable({ "shutdown", "shut it down: " .. tostring(why or "its policy proposes it") }, FALLBACK)
end
globals.suspend = function(why)
    return setmetatable({ "suspend", "suspend it: " .. tostring(why or "its policy proposes it") }, FALLBACK)
end

globals.wait = function(spec)
    if type(spec) ~= "table" then error("wait takes a table like { approvers = \"dba\" }", 2) end
    local fields = { "approvers", "timeout", "reason" }
    for k in native.pairs(spec) do
        if not contains(fields, k) then unknown("field of wait{}:", k, fields, 2) end
    end
    local who = spec.approvers or "approver"
    if type(who) ~= "string" then error("wait: approvers must be text", 2) end
    return setmetatable({ who, spec.timeout and seconds(spec.timeout, 2) or 0,
                          tostring(spec.reason or "") }, WAIT)
end

local inspect
local log_has_room = true

-- For looking into a policy while it is written: shown by the command line, not part of the plan.
globals.print = function(...)
    if not log_has_room then return end
    inspect = inspect or native.load_part("inspect")(native)
    local parts = table.pack(...)
    for i = 1, parts.n do parts[i] = inspect(parts[i]) end
    log_has_room = native.log(table.concat(parts, "\t"))
end

local modules, loading = {}, {}

globals.require = function(name)
    if type(name) ~= "string" then error("require takes a module's name, as in require \"helpers\"", 2) end
    if modules[name] == nil then
        if loading[name] then error(("module '%s' requires itself, or has failed to load"):format(name), 2) end
        loading[name] = true
        local value = native.load_module(name)(name)
        modules[name] = value == nil or value
    end
    return modules[name]
end

lists = load_lists(native, globals, seconds, unknown)

for _, name in ipairs{ "reject", "deny", "wait", "duration" } do globals[name] = native.framed(globals[name]) end

-- Seconds after which an observation counts as missing.
local STALE <const> = 300

-- Why the policy abstains: something it needs is reported by no host, or only by stale ones.
local function unmet(c)
    for _, path in ipairs(declared.needs) do
        local get, found = lists.getter(path:sub(6), 2), false
        for _, host in ipairs(c.hosts) do
            local value = get(host)
            if type(value) == "table" or type(value) == "function" then
                error(("needs: '%s' is not one value, as host.temp.cpu is"):format(path), 0)
            end
            found = found or (value ~= nil and (host.age or 0) <= STALE)
        end
        if not found then return "abstains: no host reports " .. path end
    end
end

-- What nearly every pair is asked: the filter, and where that accepts the score. `scoring` tells
-- which of the two it was that failed.
local function judge(filter, score)
    local scoring = false -- luacheck: ignore 231 (C looks at it)
    return function(c, vm, host)
        scoring = false
        local verdict = filter(c, vm, host)
        if verdict ~= nil and verdict ~= true and not rawequal(verdict, ALLOW) then return verdict end
        scoring = true
        return nil, score(c, vm, host)
    end
end

return {
    judge = judge,
    unmet = unmet,
    declared = function()
        locked = true
        if declared then declared.conflict = find_conflict(declared) end
        return declared
    end,
    window_at = window_at,
    list_meta = lists.list_meta,
    series_meta = lists.series_meta,
    reject_meta = REJECT,
    wait_meta = WAIT,
    fallback_meta = FALLBACK,
    allow = ALLOW,
    hooks = HOOKS,
}
