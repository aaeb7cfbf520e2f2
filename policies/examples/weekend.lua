-- From Friday evening to Monday morning, as many hosts as possible enter standby, except for the backup hosts.
local P = policy { name = "weekend", api = 2 }

local function is_backup(host) return host.tags.role == "backup" end

function P.plan(c)
    if c:during("fri 18:00-24:00; sat-sun 00:00-24:00; mon 00:00-06:00", "Europe/Berlin") then
        c:wake(c.hosts:where(is_backup), "backups run at the weekend")
        c:standby(c.hosts:where(function(host) return not is_backup(host) end), "it is the weekend")
    else
        c:wake(c.hosts:where{ power = { standby_by = c.policy } }, "the weekend is over")
    end
end

return P
