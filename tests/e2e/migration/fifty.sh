#!/usr/bin/env bash
# A rack's guests leave a real host, five at a time, with a report; cancelled in the middle, nothing moves afterwards; rolled
# back, all are home; drained again, the host is empty. No guest is started twice, doubled or lost.
#
# usage: tests/e2e/migration/fifty.sh [--guests N]      (12; 50 in the nightly form)
# shellcheck disable=SC2046,SC2034 # `as` prints several words on purpose; lib/mesh.sh reads PEOPLE
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/lab.sh"
. "$(dirname "$0")/../lib/mesh.sh"

guests=12
[ "${SKEIN_TEST_FORM-}" != nightly ] || guests=50
[ "${1-}" != --guests ] || guests=$2
printf '%s\n' "policies = { active = [ ]; evaluate_interval_s = 1; };" "capacity = { cpu_overcommit = 50.0; };" \
    "limits = { total = 5; inflow_per_host = 5; outflow_per_host = 5; };" >"$WORK/settings"
lab_of_own 4 --agents --agent-config "$WORK/settings"
PEOPLE=${SKEIN_LAB_ROOT:-/var/lib/skein-lab}/$SKEIN_LAB/people
at_exit keep_logs
wait_until 20 has_planner hv1
for ((i = 1; i <= guests; i++)); do
    lab guest add "vm$i" --host hv1 --memory 32 --wset 4 --dirty 1 &
    ((i % 6)) || wait
done
wait
check "$guests are known" wait_until 60 guests_seen "$guests" hv2

places() { lab guest list | awk 'NR > 1 { print $1, $2 }'; }
on_hv1() { places | grep -c ' hv1$' || :; }
left() { (($(on_hv1) <= $1)); }
under_way() { skein_on hv2 plan show "$plan" -o json | jq '[.results[] | select(.state | IN("RUNNING", "PERMITTED"))] | length'; }

# begin [--rollback]: the drain's plan, approved; sets plan
begin() {
    skein_on hv2 drain --concurrency 5 hv1 $(as operator) >/dev/null
    wait_until 40 plan_waits hv2
    plan=$(cat "$WORK/plan")
    skein_on hv2 plan approve "$plan" --yes "$@" $(as approver) >/dev/null
}

# all_well: each beats, in the one copy that was started once
all_well() {
    local i bad=0
    for ((i = 1; i <= guests; i++)); do
        lab guest counter "vm$i" -o json | jq -e '.starts == 1 and .overlaps == 0 and .silent_ms < 5000' >/dev/null ||
            { bad=1 && lab guest counter "vm$i"; }
    done
    ((bad == 0)) && [ "$(lab guest list | grep -c running)" = "$guests" ]
}

began=$SECONDS
begin --rollback
most=0
until left $((guests * 6 / 10)); do
    now=$(under_way)
    ((now <= most)) || most=$now
    ((SECONDS - began < 400)) || break
done
check "five move at a time, and no more (seen: $most)" eval '[ "$most" -ge 3 ] && [ "$most" -le 5 ]'

# ---- cancelled in the middle
check "it is cancelled" skein_on hv2 plan cancel "$plan" --yes $(as operator)
check "and stopped" skein_on hv2 host cordon hv1 $(as operator)
check "the plan ends" wait_until 30 plan_ended "$plan" hv2
where=$(places)
sleep 8
check "nothing moves afterwards" eval '[ "$(places)" = "$where" ]'
gone=$((guests - $(on_hv1)))
skein_on hv2 report "$plan" -o json >"$WORK/report"
check "the report has all $guests, and $gone that moved" \
    jq -e "(.moves | length) == $guests and .totals.succeeded == $gone" "$WORK/report"

# ---- rolled back
skein_on hv2 host uncordon hv1 $(as operator) >/dev/null
check "it is rolled back, under the first approval" skein_on hv2 plan rollback "$plan" --yes --wait=300 $(as operator)
check "all are home" wait_until 10 eval '[ "$(on_hv1)" = "$guests" ]'

# ---- and to its end
began=$SECONDS
begin
check "the host is empty" wait_until 150 left 0
note "$guests moves, five at a time, took $((SECONDS - began)) s"
check "the plan succeeded" wait_until 20 plan_is "$plan" SUCCEEDED hv2
check "no guest was doubled, lost or started again" all_well
for host in hv1 hv2 hv3 hv4; do
    check "the audit of $host is intact" skein_on "$host" audit verify
done
