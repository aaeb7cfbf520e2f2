#!/usr/bin/env bash
# The destination's libvirtd stands still just as it is to let the guest run there, for longer than any keepalive. The
# source hears nothing and lets the guest run on; then the destination goes on with what it was told. The lock of the
# guest's disk keeps the second copy from running. A guest without one is not moved; where an admin wants it all the same,
# two copies are what comes of it, and an operator is called: also before the second one runs, while nobody can say.
#
# needs: lab
# duration: 120
# covers: agent/core/execution/settle agent/io/libvirt/migration/paused.c agent/io/libvirt/migration/move.c
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/lab.sh"
. "$(dirname "$0")/../lib/mesh.sh"
. "$(dirname "$0")/../lib/fault.sh"

stands_still() { [ "$(lab exec hv2 sh -c 'cut -d" " -f3 "/proc/$(cat /run/libvirtd.pid)/stat"')" = T ]; }
runs_on() { virsh_on hv1 domstate --reason "$1" | has "running (migration canceled)"; }

# cut_at_finish GUEST [NAME CMD...]: its move to hv2, until hv2 goes on, which it does when that check is made; sets plan
cut_at_finish() {
    lab exec hv2 touch /run/finish-stop
    check "$1 is to move to hv2" wait_until 20 asked_for "$1" hv2 hv3
    plan=$(jq -r .plan "$WORK/asked")
    # shellcheck disable=SC2046
    check "which is approved" skein_on hv3 plan approve "$plan" --yes $(as approver)
    check "hv2's libvirtd stands still as it is to run there" wait_until 20 stands_still
    check "hv1 hears nothing, and lets it run on" wait_until 20 runs_on "$1"
    (($# == 1)) || check "${@:2}"
    libvirtd_signal hv2 CONT
}

agents_of_own 3
lock_on hv1
LD_PRELOAD=$(readlink -f "${SKEIN_BUILD:-$REPO/build}")/tests/finish-stop.so lock_on hv2
lab guest add web --host hv1 --memory 64
lab guest add db --host hv1 --memory 64 --disk network # which nothing locks
check "the guests are known" wait_until 30 guests_seen 2 hv3

cut_at_finish web
check "the plan comes to its end" wait_until 60 plan_is "$plan" SUCCEEDED hv3
check "web runs on hv2" guest_is web hv2
check "there was one copy all the time" beats_on web

# ---- without a lock
unlocked() {
    # shellcheck disable=SC2046
    skein_on hv3 migrate db hv2 $(as operator) >"$WORK/refused" 2>&1 && return 1
    cat "$WORK/refused"
    has "no lock guards" <"$WORK/refused"
}
check "a guest whose disk nothing locks is not moved" wait_until 20 unlocked
# shellcheck disable=SC2046
check "an admin excepts it" skein_on hv3 vm except db --without disk-lock --for 1h --reason "test lab" $(as admin)
cut_at_finish db
runs_twice() { (($(heartbeat db overlaps) > 0)); }
check "both copies run" wait_until 10 runs_twice
health() { skein_on hv3 status -o json | jq -e "$1" >/dev/null; }
told() { health 'any(.health[]; .code == "SKEIN_RUNS_TWICE" and .about == "db")'; }
check "which is told" wait_until 30 told

# needs_operator TEXT...: the plan's one move ended so, and its message and evidence say all that
needs_operator() {
    local text result
    result=$(skein_on hv3 plan show "$plan" -o json | jq -r '.results[] | "\(.state): \(.message); \(.evidence)"')
    echo "$result"
    for text in NEEDS_OPERATOR "$@"; do [[ $result == *"$text"* ]] || return 1; done
}
check "the move calls an operator" wait_until 40 needs_operator "stop one copy at once" "hv1: running" "hv2: running"
check "one is stopped" virsh_on hv2 destroy db
check "and no more is told" wait_until 20 health 'all(.health[]; .code != "SKEIN_RUNS_TWICE")'
unneeded() { health 'all(.health[]; .code != "SKEIN_NEEDS_OPERATOR")'; }
check "nor that an operator is needed" wait_until 40 unneeded

cut_at_finish db "it is not said to have stayed on hv1 alone" wait_until 60 needs_operator "without disk locks" "hv1: running"
check "both copies run again" wait_until 10 told
check "one is stopped again" virsh_on hv2 destroy db
check "and nobody is needed" wait_until 40 unneeded
check "no sanitizer complains" sanitizer_is_silent
