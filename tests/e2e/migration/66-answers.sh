#!/usr/bin/env bash
# A guest that is reached over its network before a move is so after it, and when not, the report says it. The lab's guest
# has a network card of its own, and answers at its address.
#
# needs: lab
# duration: 60
# covers: agent/io/host/network/reach agent/io/host/probe agent/io/libvirt/migration/baseline.c
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/lab.sh"
. "$(dirname "$0")/../lib/mesh.sh"

agents_of_own 3
at=10.79.0.101
lab guest add web --host hv1 --memory 64 --address $at --meta answers=$at:443
wait_until 30 guests_seen 1 hv3
check "the guest answers on its host" wait_until 10 reaches hv1 $at 443
check "and beyond it" reaches hv3 $at 443

moves_to() { # HOST: what the report says of the one move is in $WORK/message
    move_by_plan web "$1" hv3 && skein_on hv3 report "$plan" -o json | jq -r '"it moved; \(.moves[0].message)"' >"$WORK/message"
    guest_is web "$1" && beats_on web
}

check "it moves" moves_to hv2
check "it still answers" reaches hv1 $at 443
check "nothing is said of that" lacks "answer at" "$WORK/message"

# hv3's bridge has no way to the guests' network, as where a trunk lacks the VLAN
lab exec hv3 ip addr del 10.79.0.3/24 dev lan
check "it moves to where it is not reached" moves_to hv3
check "and the report says so" grep -F "answer at $at:443 was heard, is gone" "$WORK/message"

# ---- a policy says where its guests answer, their metadata does not
cat >"$WORK/to_hv3.lua" <<'END'
local P = policy { name = "to_hv3", api = 1, goal = "drain", class = "drain", cooldown = "0s" }

local function shops(c)
    return c.hosts:where(function(h) return h.name ~= "hv3" and h.vms:any{ name = "shop" } end)
end

function P.trigger(c)
    return #shops(c) > 0, "shop is to be on hv3"
end

function P.sources(c)
    return shops(c)
end

function P.filter(c, vm, host)
    if host.name ~= "hv3" then return reject("ELSEWHERE", "%s is not hv3", host.name) end
end

function P.migration(c, move)
    return { answers = move.vm.tags.address .. ":80" }
end

return P
END
chmod 755 "$WORK" && chmod 644 "$WORK/to_hv3.lua" # its worker is nobody
lab guest add shop --host hv1 --memory 64 --address 10.79.0.102 --tag address=10.79.0.102
check "another guest answers" wait_until 10 reaches hv1 10.79.0.102 80
# shellcheck disable=SC2046
check "an admin promotes the policy" wait_until 20 skein_on hv3 policy promote "$WORK/to_hv3.lua" $(as admin)
by_policy() {
    wait_until 30 plan_waits hv3
    plan=$(cat "$WORK/plan")
    # shellcheck disable=SC2046
    skein_on hv3 plan approve "$plan" --yes $(as approver) >/dev/null
    wait_until 60 plan_ended "$plan" hv3
    skein_on hv3 report "$plan" -o json | jq -r '.moves[0].message' >"$WORK/message"
    guest_is shop hv3 && beats_on shop
}
check "its plan moves the guest" by_policy
check "and the report says that it does not answer any more" grep -F "answer at 10.79.0.102:80 was heard, is gone" "$WORK/message"
