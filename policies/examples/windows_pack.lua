-- Windows is licensed by the host, so its VMs share as few hosts as possible.
local P = policy { name = "windows_pack", api = 2, scope = { os = "windows" } }

function P.prefer(c, vm, host) return host.vms:count{ tags = { os = "windows" } } end

return P
