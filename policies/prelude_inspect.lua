-- prelude_inspect.lua: shows the contents of a value, for print. Loaded at the first call.
local native = ...

local DEPTH_MAX <const> = 4
local ITEMS_MAX <const> = 60
local VALUES_MAX <const> = 2000 -- of one argument, so that printing a large structure stays cheap

local show

local function show_table(value, depth, budget)
    local parts, n = {}, 0
    for key, item in native.pairs(value) do
        if type(item) ~= "function" then
            n = n + 1
            if n <= ITEMS_MAX and budget.left > 0 then
                local text = show(item, depth + 1, budget)
                parts[#parts + 1] = key == n and text or ("%s = %s"):format(key, text)
            end
        end
    end
    if n > #parts then parts[#parts + 1] = ("... %d more"):format(n - #parts) end
    return n == 0 and "{}" or "{ " .. table.concat(parts, ", ") .. " }"
end

function show(value, depth, budget)
    budget.left = budget.left - 1
    if type(value) == "string" and depth > 0 then return '"' .. value .. '"' end
    if type(value) ~= "table" then return native.tostring(value) end
    local kind, meta = native.kind(value), getmetatable(value)
    if kind == "version" or (meta and meta.__tostring) then return native.tostring(value) end
    local label = (kind == "host" or kind == "vm") and kind .. " " .. value.name
    -- Hosts and VMs refer to each other, so only an argument itself is expanded.
    if label and depth > 0 then return label end
    if depth == DEPTH_MAX then return "{...}" end
    -- pairs refuses a table that has tables as keys, and printing must never make a policy fail.
    local ok, text = pcall(show_table, value, depth, budget)
    if not ok then text = "{...}" end
    return label and label .. " " .. text or text
end

return function(value) return show(value, 0, { left = VALUES_MAX }) end
