# shellcheck shell=bash
# mixed.sh - steps in a simulated cluster whose agents have different versions. Source sim.sh first.
new=${SKEIN_BUILD:-$REPO/build}

# lead HOST: it plans from now on; who plans instead is stopped for a moment
lead() {
    local now i
    EYE=$1
    for ((i = 0; i < 12; i++)); do
        wait_until 20 planner_known
        now=$(planner_now)
        [ "$now" != "$1" ] || return 0
        sim agent stop "$now"
        wait_until 20 planner_other_than "$now"
        sim agent start "$now"
    done
    return 1
}
upgrade() { # HOST
    sim agent stop "$1"
    sim agent start --build "$new" "$1"
}

# approved CLASS: the plan of this class that waits is approved, and succeeds
approved() {
    wait_until 20 plan_waits "$1"
    # shellcheck disable=SC2046
    skein plan approve "$(cat "$WORK/plan")" --yes --wait=60 $(as approver)
}
moves() { # GUEST TO
    # shellcheck disable=SC2046
    wait_until 20 skein migrate "$1" "$2" $(as operator)
    approved user
    wait_until 20 guest_on "$1" "$2"
}
# there_and_back HOST HOST: a guest moves from one to the other, and home
there_and_back() {
    local guest
    guest=$(world | jq -r --arg h "$1" 'first(.guests[] | select(.host == $h and (.name | startswith("web"))) | .name)')
    moves "$guest" "$2"
    moves "$guest" "$1"
}

# emptied HOST: drained and restored, and its guests come home
emptied() {
    # shellcheck disable=SC2046
    skein drain "$1" --fallback skip $(as operator)
    approved drain
    # shellcheck disable=SC2046
    skein restore "$1" $(as operator)
    approved restore
}
