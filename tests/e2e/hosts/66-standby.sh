#!/usr/bin/env bash
# Real hosts that sleep: all that runs on hv4 stands still, its network is silent, and nobody takes it for dead. A
# management controller wakes it, or a packet for its card; then guests run there again.
#
# needs: lab
# duration: 104
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/lab.sh"
. "$(dirname "$0")/../lib/mesh.sh"

controller='power = { driver = "command"; command = "/run/power/command"; };'
packet='power = { driver = "suspend"; mac = "52:54:77:00:00:0@N@"; segment = "lab"; };'

sleeps() { lab status -o json | jq -e '.hosts[3].asleep' >/dev/null; }
stands_still() { [ "$(lab exec hv4 sh -c 'cut -d" " -f3 "/proc/$(cat /run/agent.pid)/stat"')" = T ]; }
seen_as() { skein_on hv1 host list -o json | jq -e --arg s "$1" '.hosts[] | select(.name == "hv4") | .state == $s' >/dev/null; }
all_up() {
    skein_on hv1 host list -o json | jq -e '[.hosts[] | select(.state == "up" and (.linked or .name == "hv1"))] | length == 4' >/dev/null &&
        has_planner hv1
}
orders() { cat "${SKEIN_LAB_ROOT:-/var/lib/skein-lab}/$SKEIN_LAB/log/power"; }
approve() {
    # shellcheck disable=SC2046
    skein_on hv1 plan approve "$(cat "$WORK/plan")" --yes $(as approver)
}
# shellcheck disable=SC2046
drill_asked() { skein_on hv1 host drill $(as operator) hv4 >"$WORK/plan"; }
drilled() { # a plan that puts hv4 to sleep and wakes it, or wakes it only
    wait_until 10 drill_asked || return 1
    approve
    wait_until 60 plan_is "$(cat "$WORK/plan")" SUCCEEDED hv1
}

# ---- a management controller
agents_of_own 4 "$controller"
check "all hosts are up" wait_until 20 all_up
check "hv4 sleeps, and its controller wakes it" drilled
check "it did" eval '[ "$(orders)" = "$(printf "standby hv4\nwake hv4")" ]'

# ---- suspend and wake-on-LAN
sed -i "s|^power = .*|$packet|" "$WORK/agent.extra"
lab agent stop
lab agent start --agent-config "$WORK/agent.extra"
check "all hosts are up again" wait_until 20 all_up
check "it suspends itself, and a packet wakes it" drilled
check "no controller did" eval 'orders | has "^packet hv4"'

# ---- a night
lab guest add web --host hv4 --memory 96 --dirty 2 --wset 24
check "its guest is known" wait_until 20 guests_seen 1 hv1
check "with a guest it does not sleep" prints "VMs run on hv4" exits 1 drill_asked
cat >"$WORK/rest.lua" <<'END'
local P = policy {
    name = "rest", api = 1, goal = "consolidate", cooldown = "2h", description = "what stands empty sleeps",
}

local function idle(c)
    return c.hosts:where(function(h) return h.state == "up" and h.power.can_wake and #h.vms == 0 end)
end

function P.trigger(c) return #idle(c) > 0, "hosts stand empty" end

P.sources = idle

return P
END
# shellcheck disable=SC2046
check "a policy lets empty hosts sleep" skein_on hv1 policy promote $(as admin) "$WORK/rest.lua"
check "the guest leaves" eval 'move_by_plan web hv1 hv2 && guest_is web hv1'
check "there is a plan that hv4 sleeps" wait_until 30 plan_waits hv1
check "which is approved" approve
check "it sleeps" wait_until 20 sleeps
check "all of it stands still" stands_still
check "and nothing answers there" fails reaches hv1 10.77.0.4 16514
check "the plan succeeds" wait_until 30 plan_is "$(cat "$WORK/plan")" SUCCEEDED hv1
sleep 20 # longer than any silence that is borne
check "it is known to sleep" seen_as standby
check "and all is well" eval 'skein_on hv1 status -o json | jq -e ".health == []"'
check "and nothing is heard of it" sleeps
for host in hv1 hv2 hv3; do lab logs $host agent; done >"$WORK/logs"
check "nobody took it for dead" lacks "hv4.* is dead" "$WORK/logs"

# ---- the morning
check "it is woken" drilled
check "and is there" wait_until 20 seen_as up
check "a guest moves to it" eval 'move_by_plan web hv4 hv1 && guest_is web hv4'
check "and has run on all the time" beats_on web
check "no sanitizer complains" sanitizer_is_silent
