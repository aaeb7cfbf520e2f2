-- A VM with much traffic runs beside the VM that its tag peer names.
local P = policy { name = "chatty", api = 2 }

function P.prefer(c, vm, host)
    local peer = c:vm(vm.tags.peer)
    return peer and peer.host == host and (vm.net_mbps or 0) > 500
end

return P
