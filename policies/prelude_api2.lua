-- prelude_api2.lua: versions and limits. Only policies with api = 2 load this file.
local native, getter, unknown = ...

-- ---- versions

local VERSION <const> = { __metatable = false, __name = "version" }
local by_number, numbers, texts = {}, {}, {}

local function number_of(value)
    if numbers[value] then return numbers[value] end
    local major, minor, patch = native.tostring(value):match("^v?(%d+)%.?(%d*)%.?(%d*)")
    if not major then error(("attempt to compare a version with %s"):format(native.tostring(value)), 0) end
    return major * 1000000 + (tonumber(minor) or 0) * 1000 + (tonumber(patch) or 0)
end

-- Equal versions are one object, so that == and table keys work.
local function version(text)
    if text == nil or not native.tostring(text):match("^v?%d") then return nil end
    local number = number_of(text)
    if not by_number[number] then
        local object = setmetatable({}, VERSION)
        by_number[number], numbers[object] = object, number
        texts[object] = ("%d.%d.%d"):format(number // 1000000, number // 1000 % 1000, number % 1000)
    end
    return by_number[number]
end

function VERSION.__lt(a, b) return number_of(a) < number_of(b) end
function VERSION.__le(a, b) return number_of(a) <= number_of(b) end
function VERSION.__tostring(v) return texts[v] end
function VERSION.__concat(a, b) return (texts[a] or a) .. (texts[b] or b) end
function VERSION.__newindex() error("a version is read-only", 2) end
function VERSION.__index(v, key)
    if key == "number" then return numbers[v] end
    if key == "major" then return numbers[v] // 1000000 end
    if key == "minor" then return numbers[v] // 1000 % 1000 end
    error("a version has the fields major, minor and number; for its text, use tostring()", 2)
end

-- ---- limits

local LIMIT_FIELDS <const> = { "name", "max", "load", "per", "each", "used" }
local AMOUNT_MAX <const> = 1e12

local function fail(format, ...) error("limits: " .. format:format(...), 0) end

-- Tags are text, so a number may be given as text. Returns nil for nil and false.
local function amount(value, field, owner)
    if not value then return nil end
    local number = value == true and 1 or tonumber(value)
    if not number or number ~= number then
        return fail("%s of %s is '%s', which is not a number", field, owner.name, native.tostring(value))
    end
    return math.max(math.min(number, AMOUNT_MAX), 0)
end

local function label(value, field)
    if not value then return nil end
    if type(value) == "table" and not native.kind(value) then fail("%s must give a name, not a table", field) end
    return native.tostring(value)
end

-- Returns a function of a host or VM, from a constant, a field's name or a function.
local function reader(spec, field, default)
    local value = spec[field]
    if value == nil then value = default end
    if value == nil or math.type(value) then return function(_) return value end end
    if type(value) == "function" or (type(value) == "string" and value:match("^%a")) then return getter(value, 0) end
    fail("%s must be a number, a field such as \"mem.max\", or a function", field)
end

local function check_limit(spec)
    if type(spec) ~= "table" then fail("each limit is a table such as { max = 8 }") end
    local known = {}
    for _, field in ipairs(LIMIT_FIELDS) do known[field] = true end
    for field in native.pairs(spec) do
        if not known[field] then unknown("field of a limit:", field, LIMIT_FIELDS, 1) end
    end
    if spec.max == nil then fail("max is missing") end
    if spec.used ~= nil and spec.each ~= nil then fail("used cannot be combined with each") end
    if type(spec.max) == "table" and spec.each == nil then fail("max can be a table only together with each") end
end

local function default_name(spec)
    if spec.load == nil then return "VMs" end
    return type(spec.load) == "string" and spec.load or "load"
end

-- Returns a limit's name, whether it adds up over several hosts, and its functions of a host and of a VM.
local function compile_limit(spec)
    check_limit(spec)
    local per, by_key = spec.per or "host", type(spec.max) == "table" and spec.max
    local group_of = function(_) return "the cluster" end
    if per ~= "cluster" then group_of = per == "host" and native.tostring or reader(spec, "per") end
    local max_of = by_key and function(_) end or reader(spec, "max")
    local used_of, load_of = reader(spec, "used"), reader(spec, "load", 1)
    local key_of = spec.each == nil and function(_) return "" end or reader(spec, "each")

    local function of_host(host)
        local group = label(group_of(host), "per")
        if group then return group, amount(max_of(host), "max", host), amount(used_of(host), "used", host) end
    end
    local function of_vm(vm)
        local key = label(key_of(vm), "each")
        if key then return key, amount(by_key and by_key[key], "max", vm), amount(load_of(vm), "load", vm) end
    end
    return { native.tostring(spec.name or default_name(spec)), per ~= "host", of_host, of_vm }
end

-- Takes the results of the hook: limits, or lists of limits.
local function compile_limits(...)
    local out = {}
    for _, result in native.pairs{ ... } do
        if type(result) == "table" then
            local is_list = true
            for key in native.pairs(result) do is_list = is_list and math.type(key) ~= nil end
            for _, spec in native.pairs(is_list and result or { result }) do
                if spec then out[#out + 1] = compile_limit(spec) end
            end
        elseif result then
            fail("return a table such as { max = 8 }, or a list of such tables")
        end
    end
    return out
end

return { version = version, compile_limits = compile_limits }
