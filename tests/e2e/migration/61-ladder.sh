#!/usr/bin/env bash
# A move that is hard to end, on real hosts: the pause is allowed in steps, up to the move's limit; a link that is cut is
# noticed, and the attempt made again. A quiet guest gets the short pause. What cannot end by its deadline is taken back, or
# switched to post-copy before where that is allowed; a restart of the agent gives it no more time.
#
# needs: lab
# duration: 150
# covers: agent/core/execution/convergence agent/io/libvirt/migration/move.c agent/io/libvirt/migration/way.c
set -eu
export SKEIN_LAB_QEMU_ROOT=1 # post-copy needs the machine's sysctl vm.unprivileged_userfaultfd otherwise
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/lab.sh"
. "$(dirname "$0")/../lib/mesh.sh"

agents_of_own 3
lab guest add quiet --host hv1 --memory 64 --dirty 1 --wset 8
lab guest add busy --host hv2 --memory 96 --dirty 12 --wset 40
wait_until 30 guests_seen 2 hv3

begin() { # GUEST HOST [OPTION...]: sets plan
    local guest=$1 to=$2
    shift 2
    # shellcheck disable=SC2046
    {
        ask_for "$guest" "$to" hv3 "$@"
        wait_until 20 plan_waits hv3
        plan=$(cat "$WORK/plan")
        skein_on hv3 plan approve "$plan" --yes $(as approver) >/dev/null
    }
}

# watch SECONDS: until the plan has ended; every phase that was shown goes into $WORK/phases
watch() {
    local end=$((SECONDS + $1)) doc
    : >"$WORK/phases"
    while ((SECONDS < end)); do
        doc=$(skein_on hv3 plan show "$plan" -o json)
        jq -r '.progress // {} | .[].phase // empty' <<<"$doc" >>"$WORK/phases"
        [[ $(jq -r .state <<<"$doc") =~ ^(SUCCEEDED|FAILED|CANCELLED)$ ]] && return 0
        sleep 0.3
    done
    return 1
}

highest_pause() { sed -n 's/.*downtime up to \([0-9]*\) ms.*/\1/p' "$WORK/phases" | sort -n | tail -n 1; }
limit() { jq -r '.body.steps[0].actions[0].parameters.downtime_ms' "$WORK/plan.json"; }
result() { jq -r ".results[-1].$1 // empty" "$WORK/plan.json"; }
look() { skein_on hv3 plan show "$plan" -o json >"$WORK/plan.json"; }

copies() { virsh_on "$1" domjobinfo "$2" 2>/dev/null | grep "Data processed" >/dev/null; }

# ---- a deadline: the guest writes faster than the link carries, and nothing slows it
lab guest add wild --host hv2 --memory 96 --dirty 60 --wset 60 --meta postcopy_allowed=yes
check "three are known" wait_until 30 guests_seen 3 hv3
lab link hv2 80mbit --net migration
stays_for_its_deadline() { # SECONDS
    look
    skein_on hv3 report "$plan" -o json >"$WORK/report.json"
    check "it is told so, with a remedy" jq -e \
        '.moves[0] | .code == "TIMEOUT" and .failure.kind == "deadline" and .deadline_s == '"$1" "$WORK/report.json"
    check "it ended then, not before ($(result duration_ms) ms)" \
        test "$(result duration_ms)" -ge $(($1 * 1000)) -a "$(result duration_ms)" -le $(($1 * 1000 + 10000))
    check "the guest is where it was" guest_is wild hv2
    check "and never stood still for longer than a move may let it ($(heartbeat wild longest_gap_ms) ms)" \
        test "$(heartbeat wild longest_gap_ms)" -le $(($(limit) + 1000))
    check "it lives, in one copy" beats_on wild
}
begin wild hv1 --no-auto-converge --deadline 20s
check "the plan that is approved says it" eval 'skein_on hv3 plan show "$plan" | grep "at most 20 s" >/dev/null'
check "a move that cannot end is given up" watch 60
stays_for_its_deadline 20
begin wild hv1 --no-auto-converge --deadline 25s
check "another is under way" wait_until 30 copies hv2 wild
lab kill hv2 agent
check "its agent was killed, and began anew" lab start hv2 agent
check "it is given up, too" watch 60
stays_for_its_deadline 25
begin wild hv1 --mode postcopy --no-auto-converge --deadline 60s
check "where post-copy is allowed" watch 90
look
check "it is there before its deadline ($(result duration_ms) ms)" \
    test "$(jq -r .state "$WORK/plan.json")" = SUCCEEDED -a "$(result duration_ms)" -le 60000
check "having been switched" audited hv2 move.postcopy wild
check "it lives, in one copy, once more" beats_on wild
lab guest remove wild
lab link hv2 up

# ---- quiet
lab link hv1 60mbit --net migration
begin quiet hv3
check "a quiet guest moves" watch 60
look
check "with the first, short pause ($(highest_pause) of $(limit) ms)" test "$(highest_pause)" -lt "$(limit)"
check "and stands still for less than the limit ($(result downtime_ms) ms)" test "$(result downtime_ms)" -le "$(limit)"
lab link hv1 up

# ---- busy: it writes as fast as the link carries
lab link hv2 90mbit --net migration
begin busy hv1
check "a guest that writes as fast as the link carries moves" watch 150
look
check "it succeeded" test "$(jq -r .state "$WORK/plan.json")" = SUCCEEDED
check "the pause was allowed in steps ($(sort -u "$WORK/phases" | grep -c downtime) of them, up to $(highest_pause) ms)" \
    test "$(sort -u "$WORK/phases" | grep -c downtime)" -gt 1
check "and never beyond the limit of $(limit) ms" test "$(highest_pause)" -le "$(limit)"
note "longest time between two beats, throttled guest: $(heartbeat busy longest_gap_ms) ms" # it runs a hundredth of the time then
check "and libvirt measured a pause within a second of it ($(result downtime_ms) ms)" \
    test "$(result downtime_ms)" -le $(($(limit) + 1000))
check "it lives, in one copy" beats_on busy
lab link hv2 up

# ---- the link is cut in the middle, without a word
lab link hv1 30mbit --net migration
begin busy hv2
check "the next move is under way" wait_until 30 copies hv1 busy
lab link hv2 down --net migration
tried_again() { audited hv1 move.undone "no data was sent for"; }
check "a silent link ends the attempt, with the reason" wait_until 60 tried_again
lab link hv2 up --net migration
lab link hv1 up
check "and the next attempt moves the guest" watch 120
look
check "it succeeded at the second attempt" test "$(jq -r .state "$WORK/plan.json")" = SUCCEEDED
check "busy runs on hv2 only" guest_is busy hv2
check "it lives, in one copy, started once" beats_on busy
