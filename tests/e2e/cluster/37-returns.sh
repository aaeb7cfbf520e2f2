#!/usr/bin/env bash
# A host that voted once was off when the voters after it were lost and `skein recover` made others. It comes back with what
# it knew, follows those that are gone no further than they can lead it, and then who recovered.
#
# needs: simulated
# duration: 26
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/sim.sh
. "$(dirname "$0")/../lib/sim.sh"

check "a cluster comes up" sim_of_own --hosts 4 --guests 4 --voters 3 --replace-after 10
HOSTS=$SIM_FOLDER/clusters/test/hosts
voters_are() { [ "$(EYE=$1 skein status -o json | jq -r '[.voters[].host] | join(" ")')" = "$2" ]; }
votes() { EYE=$spare skein status -o json | jq -e --arg h "$1" 'any(.voters[]; .host == $h)'; }
mapfile -t first < <(EYE=hv1 skein status -o json | jq -r '.voters[].host')
for spare in hv1 hv2 hv3 hv4; do [[ " ${first[*]} " = *" $spare "* ]] || break; done
away=${first[0]}
note "voters ${first[*]}; $away goes"
sim agent stop "$away"
check "$spare votes in its place" wait_until 60 votes "$spare"
sim agent kill "${first[1]}" "${first[2]}"
sim agent stop "$spare"
rm -rf "$HOSTS/${first[1]}/state" "$HOSTS/${first[2]}/state"
for host in hv1 hv2 hv3 hv4; do
    sed -i "s/voters = \[[^]]*\]/voters = [ \"$spare\" ]/" "$HOSTS/$host/agent.conf"
done
check "it recovers" as_user "${SKEIN_BUILD:-$REPO/build}/bin/skein" recover -c "$HOSTS/$spare/agent.conf" --yes --reason test
sim agent start "$spare"
check "and plans" wait_until 20 eval '[ "$(EYE=$spare planner_now)" = "$spare" ]'
sim agent start "$away"
check "who was away knows who votes" wait_until 30 voters_are "$away" "$spare"
sim agent start "${first[1]}" "${first[2]}"
check "so do those that come with nothing, and more vote again" wait_until 60 eval '[ "$(EYE=$away skein status -o json | jq "[.voters[] | select(.up)] | length")" = 3 ]'
for host in hv1 hv2 hv3 hv4; do
    check "$host says the same" wait_until 20 voters_are "$host" "$(EYE=$spare skein status -o json | jq -r '[.voters[].host] | join(" ")')"
done
