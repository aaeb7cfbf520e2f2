#!/usr/bin/env bash
# A policy that hangs only when other work consults it stops neither a drain nor its preview, and the status names that policy.
#
# needs: simulated
# duration: 25
# shellcheck disable=SC2046
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"

finding() { skein status -o json | jq -e --arg c "SKEIN_$1" --arg about "$2" 'any(.health[]; .code == $c and .about == $about)'; }
activate() { # NAME, with the source on standard input
    cat >"$SIM_FOLDER/$1.lua"
    chmod a+r "$SIM_FOLDER/$1.lua"
    check "the policy $1 is active" skein policy manual --yes "$SIM_FOLDER/$1.lua" $(as admin)
}

check "a cluster of two hosts starts" sim_of_own --hosts 2 --guests 4 --speed 5
check "the VMs are known" wait_until 60 guests_known 4
host=$(skein vm list -o json | jq -r 'first((.vms? // .)[]).host')

# The tag keeps the faults from the checks that precede the activation.
check "the hosts are tagged" skein host tag hv1 hv2 trap=yes $(as admin)

activate pattern <<'END'
local P = policy { name = "pattern", api = 2 }
function P.allow(c, vm, host)
    if c.why == "drain" and host.tags.trap then return string.find(("a"):rep(100), ("a*"):rep(20) .. "b") end
end
return P
END
check "a preview overrides a hook that hangs in a library function" prints "overrides policy pattern" skein drain --dry-run "$host"
check "the status names that policy" wait_until 20 finding GUARD_FAILS pattern
check "and the line" prints "pattern.lua:3: over the time limit" skein status

activate endless <<'END'
local P = policy { name = "endless", api = 1, guards = true }
function P.trigger(c) return false, "it only guards" end
function P.rules(c)
    while c.hosts:any(function(h) return h.tags.trap and h.state == "draining" end) do end
    return {}
end
return P
END
check "a drain is ordered" skein drain "$host" $(as operator)
check "it is planned beside a guard whose rules never return" wait_until 60 plan_waits drain
check "and succeeds" skein plan approve "$(cat "$WORK/plan")" --yes --wait=90 $(as approver)
check "the drain policy is not blamed" fails finding POLICY_FAILS maintenance_drain
