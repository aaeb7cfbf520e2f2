#!/usr/bin/env bash
# A host whose machine is suspended in the middle of things, between the journal's word that a move begins and the move:
# its monotonic clock stood still, and yet it does nothing by what was agreed before, takes nobody for dead, and asks anew.
#
# needs: simulated
# duration: 27
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"

# Agents that stop where their journal is told to, and take that for sleep.
real=$(readlink -f "${SKEIN_BUILD:-$REPO/build}")
as_user mkdir -p "$SIM_FOLDER/hooked/bin" "$SIM_FOLDER/stop"
as_user ln -s "$real/bin/skein" "$real/bin/skein-sim" "$SIM_FOLDER/hooked/bin/"
as_user tee "$SIM_FOLDER/hooked/bin/skein-agent" <<END >/dev/null
#!/bin/sh
exec env SKEIN_STOP=$SIM_FOLDER/stop LD_PRELOAD="$real/tests/journal-stop.so $real/tests/asleep.so" $real/bin/skein-agent "\$@"
END
as_user chmod +x "$SIM_FOLDER/hooked/bin/skein-agent"

check "a cluster comes up" sim_of_own --hosts 4 --guests 8 --seed 5 --build "$SIM_FOLDER/hooked"
check "all guests are known" wait_until 60 guests_known 8

log_of() { cat "$SIM_FOLDER/clusters/test/hosts/$1/agent.log"; }
said_since() { log_of "$from" | tail -n "+$began"; }
seen_by() { # HOST STATE: how many hosts are so, as it sees them
    sim skein "$1" host list -o json | jq --arg s "$2" '[.hosts[] | select(.state == $s)] | length'
}

# The one host of four that does not vote; a guest of it, to its neighbour.
from=$(sim skein hv1 host list -o json | jq -r 'first(.hosts[] | select(.voter | not)).name')
to=$(hosts_named | grep -vx "$from" | sed -n 1p)
guest=$(world | jq -r --arg h "$from" 'first(.guests[] | select(.host == $h)).name')
echo "$to" >"$WORK/eye"
note "$guest on $from, to $to"

echo "source STARTED" | as_user tee "$SIM_FOLDER/stop/stop-at" >/dev/null
# shellcheck disable=SC2046
check "a move is asked for" skein migrate "$guest" "$to" $(as operator)
check "its plan waits" wait_until 20 plan_waits user
plan=$(cat "$WORK/plan")
# shellcheck disable=SC2046
check "it is approved" skein plan approve "$plan" --yes $(as approver)
check "the source falls asleep as it begins" wait_until 30 test -e "$SIM_FOLDER/stop/stopped"
sleep 25
check "the others know that it is gone" wait_until 20 eval '[ "$(seen_by "$to" up)" = 3 ]'
check "nothing moves" fails guest_moves "$guest"
began=$(log_of "$from" | wc -l)
read -r pid _ <"$SIM_FOLDER/clusters/test/hosts/$from/agent"
kill -CONT "$pid"
check "what was agreed before its sleep is not done" wait_until 10 eval 'said_since | has "was not started"'
check "the move is done by a new permit" wait_until 60 plan_is "$plan" SUCCEEDED
check "the guest has moved" wait_until 20 guest_on "$guest" "$to"
check "all are up again, for it" wait_until 20 eval '[ "$(seen_by "$from" up)" = 4 ]'
check "and for the others" wait_until 20 eval '[ "$(seen_by "$to" up)" = 4 ]'
check "it took nobody for dead" eval 'said_since | fails has "is dead"'
check "all guests are well" all_guests_well
