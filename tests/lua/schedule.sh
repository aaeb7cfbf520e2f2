# A schedule's windows, to the second: also in the nights in which clocks change, and where one follows the other.
. "$(dirname "$0")/lib.sh"

while IFS='|' read -r windows at want; do
    cat >"$tmp/w.lua" <<LUA
local P = policy { name = "w", api = 1, schedule = $windows }
function P.trigger(c) return false, string.format("%s %s %s", c.window.open, c.window.ends_in, c.window.starts_in) end
function P.score() return 1 end
LUA
    got=$("$skein" policy eval --snapshot "$snapshots/hot-host.json" --at "$at" "$tmp/w.lua" |
        sed -n 's/^reason   not triggered: //p')
    [ "$got" = "$want" ] || fail "$windows at $at: '$got', wanted '$want'"
done <<'END'
{ from = "22:00", to = "06:00", zone = "Europe/Berlin" }|2026-03-28T22:00:00Z|true 21600 nil
{ from = "22:00", to = "06:00", zone = "Europe/Berlin" }|2026-03-29T01:30:00Z|true 9000 nil
{ from = "22:00", to = "06:00", zone = "Europe/Berlin" }|2026-10-24T22:00:00Z|true 25200 nil
{ from = "02:00", to = "03:00", zone = "Europe/Berlin" }|2026-03-29T00:30:00Z|false nil 84600
{ from = "02:30", to = "05:00", zone = "Europe/Berlin" }|2026-03-29T00:30:00Z|false nil 3600
{ from = "01:00", to = "02:30", zone = "Europe/Berlin" }|2026-10-25T00:45:00Z|false nil 83700
{ from = "02:00", to = "03:00", zone = "Europe/Berlin" }|2026-10-25T00:45:00Z|true 4500 nil
{ from = "23:00", to = "01:00", zone = "America/New_York" }|2026-11-01T04:30:00Z|true 1800 nil
{ from = "20:00", to = "04:00", zone = "Australia/Lord_Howe" }|2026-04-04T09:00:00Z|true 30600 nil
{ from = "00:00", to = "24:00", days = "sat-sun", zone = "Europe/Berlin" }|2026-11-28T22:30:00Z|true 88200 nil
{ from = "00:00", to = "24:00", days = "sat-sun", zone = "Europe/Berlin" }|2026-11-25T22:30:00Z|false nil 174600
{ { from = "22:00", to = "24:00" }, { from = "00:00", to = "05:00" } }|2026-11-24T23:00:00Z|true 21600 nil
{ from = "24:00", to = "01:00", days = "mon" }|2026-11-24T00:30:00Z|true 1800 nil
{ from = "22:00", to = "06:00", days = "sun" }|2026-11-23T06:00:00Z|false nil 576000
{ from = "00:00", to = "24:00" }|2026-11-25T22:30:00Z|true nil nil
{ during = "mon-fri 22:00-06:00, Saturday Sunday 00:00-24:00", zone = "Europe/Berlin" }|2026-11-27T21:00:00Z|true 180000 nil
{ during = "22:00-06:00 Europe/Berlin", zone = "UTC" }|2026-03-29T01:30:00Z|true 9000 nil
{ during = "22:00-05:30; sat,sun 00:00-24:00;" }|2026-11-25T12:00:00Z|false nil 36000
END
for bad in 'during = ""' 'during = "22:00"' 'during = "22:00-06:00 +01:00"' 'during = 5'; do
    echo "policy { name = \"w\", api = 1, schedule = { $bad } }" >"$tmp/w.lua"
    [[ $("$skein" policy check "$tmp/w.lua" 2>&1) == *"windows must be like"* ]] || fail "$bad is not refused"
done
exit $failed
