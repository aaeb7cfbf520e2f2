-- The bandwidth that a host's VMs have booked with the tag mbps stays within its link.
local P = policy { name = "net_cap", api = 2 }

function P.limits(c) return { { name = "Mbit/s", load = "tags.mbps", max = 10000 } } end

return P
