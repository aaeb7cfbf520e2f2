#!/usr/bin/env bash
# Somebody holds the database of every voter that is left, as backups do that begin everywhere at the same hour, when the
# planner dies: another is elected meanwhile, and nobody who lives is taken for dead.
#
# needs: simulated sqlite3
# duration: 14
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"

HOLD_S=20 # much longer than anybody is waited for who says nothing
check "a cluster comes up" sim_of_own --hosts 6 --guests 6
STATE=$SIM_FOLDER/clusters/test
all_up() { # but HOST...
    skein host list -o json | jq -e --arg dead " $* " '[.hosts[] | select(.state != "up") | .name as $n | select($dead | contains(" \($n) ") | not) | $n] |
        if . == [] then true else ., false end'
}
check "all hosts are there" wait_until 20 all_up
dead=$(planner_now)
held=()
for host in hv1 hv2 hv3 hv4 hv5; do
    [ "$host" != "$dead" ] || continue
    as_user sqlite3 "$STATE/hosts/$host/state/skein.db" ".timeout 10000" "BEGIN EXCLUSIVE" ".shell touch $SIM_FOLDER/held.$host; sleep $HOLD_S" \
        </dev/null >/dev/null 2>&1 &
    held+=("$!")
done
all_held() { [ "$(find "$SIM_FOLDER" -maxdepth 1 -name 'held.*' | wc -l)" = 4 ]; }
check "the databases of the other voters are held" wait_until 10 all_held
since=$SECONDS
sim agent kill "$dead"
check "another planner is elected" within 12 planner_other_than "$dead"
note "after $((SECONDS - since)) s: $(planner_now)"
watched=0
while ((SECONDS - since < HOLD_S - 3)); do
    all_up "$dead" >"$WORK/gone" || break
    watched=$((SECONDS - since))
    sleep 0.5
done
check "nobody else is taken for dead meanwhile" eval 'cat "$WORK/gone"; ((watched >= HOLD_S - 4))'
wait "${held[@]}" || :

# ---- and what had to wait goes on
sim agent start "$dead"
check "all hosts are there again" wait_until 30 all_up
# shellcheck disable=SC2046
check "what is ordered is written" wait_until 20 skein host cordon hv6 $(as operator)
for host in hv1 hv2 hv3 hv4 hv5; do
    check "the audit of $host is intact" eval 'EYE=$host skein audit verify'
done
