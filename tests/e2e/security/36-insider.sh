#!/usr/bin/env bash
# A member that means no good: with a true host's certificate it sends the others frames of all kinds with senseless
# contents, as fast as they are taken. They go on, in bounded memory, and believe the host again when it is itself.
#
# needs: simulated
# duration: 26
# timeout: 1800
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"
BUILD=${SKEIN_BUILD:-$REPO/build}

check "a cluster comes up" sim_of_own --hosts 6 --guests 12 --voters 3
HOSTS=$SIM_FOLDER/clusters/test/hosts
is_up() { EYE=$1 skein host list -o json | jq -e --argjson n "$2" '[.hosts[] | select(.state == "up")] | length == $n'; }
check "all are up" wait_until 30 is_up hv1 6
address() { sed -n 's/.*mesh = .*listen = "\([0-9.:]*\)".*/\1/p' "$HOSTS/$1/agent.conf" | sed -n 1p; }
bad=hv6 # it does not vote
others=(hv1 hv2 hv3 hv4 hv5)
pid_of() { awk '{ print $1; exit }' "$HOSTS/$1/agent"; }
memory() { awk '/^VmRSS/ { print $2 }' "/proc/$(pid_of "$1")/status"; }
pids() { for host in "${others[@]}"; do pid_of "$host"; done; }
sim agent kill "$bad"
EYE=hv5
before=$(pids)

addresses=()
for host in "${others[@]}"; do addresses+=("$(address "$host")"); done
seconds=15
[ "${SKEIN_TEST_FORM-}" != nightly ] || seconds=300 SEED=${SEED:-$RANDOM}
as_user "$BUILD/tests/insider" "$HOSTS/$bad/pki/skein" "$bad" "$(address "$bad")" $seconds "${SEED:-1}" "${addresses[@]}" >"$WORK/insider" 2>&1 &
insider=$!
most=0
while kill -0 $insider 2>/dev/null; do
    for host in "${others[@]}"; do
        now=$(memory "$host")
        most=$((now > most ? now : most))
    done
    sleep 1
done
wait $insider || note "insider ended with status $?"
note "$(cat "$WORK/insider"); at most $most KiB"
check "it was heard" grep -q "frames sent over [1-9]" "$WORK/insider"
check "their memory is bounded" [ "$most" -lt 300000 ]
check "they are the same processes" eval 'kill -0 $before && [ "$(pids)" = "$before" ]'
check "the others are up" wait_until 60 is_up hv5 5
check "a planner is known to all" eval 'for host in "${others[@]}"; do EYE=$host wait_until 30 planner_known || exit 1; done'
guest=$(world | jq -r 'first(.guests[] | select(.host != "hv2") | .name)')
# shellcheck disable=SC2046
move() {
    skein migrate "$guest" hv2 $(as operator) && wait_until 20 plan_waits user &&
        skein plan approve "$(cat "$WORK/plan")" --yes $(as approver) && wait_until 40 guest_on "$guest" hv2
}
check "a guest is moved as ever" move
sim agent start "$bad"
check "the host itself is believed again, by all" wait_until 200 eval 'is_up hv1 6 && is_up hv5 6 && is_up hv6 6'
check "every guest runs, once" all_guests_well
