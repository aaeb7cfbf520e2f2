#!/usr/bin/env bash
# All voters lose their state at once. The first ones begin anew, and who does not vote follows them without a restart. Those
# that were named later cannot: people are told, and name others.
#
# needs: simulated
# duration: 29
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/sim.sh
. "$(dirname "$0")/../lib/sim.sh"

check "a cluster comes up" sim_of_own --hosts 5 --guests 5 --voters 3 --replace-after 10
HOSTS=$SIM_FOLDER/clusters/test/hosts
voters_of() { EYE=$1 skein status -o json | jq -r '[.voters[].host] | join(" ")'; }
plans_by() { EYE=$1 skein status -o json | jq -e --arg h "$2" '.planner.host == $h and ([.health[].code, .expected[].code] | index("SKEIN_PLANNER_SILENT") == null)'; }
planner_of() { EYE=$1 skein status -o json | jq -r '.planner.host // empty'; }
lose() { # HOST...: killed, and back with nothing
    sim agent kill "$@"
    for host in "$@"; do rm -rf "$HOSTS/$host/state"; done
    sim agent start "$@"
}
read -r -a voters <<<"$(voters_of hv1)"
for other in hv1 hv2 hv3 hv4 hv5; do [[ " ${voters[*]} " = *" $other "* ]] || break; done
note "voters ${voters[*]}; $other is none"

for _ in 1 2 3; do # terms grow
    planner=$(planner_of "$other")
    sim agent stop "$planner"
    check "another one plans" wait_until 20 eval '[ -n "$(planner_of "$other")" ] && [ "$(planner_of "$other")" != "$planner" ]'
    sim agent start "$planner"
    check "$planner is back" wait_until 20 plans_by "$planner" "$(planner_of "$other")"
done
lose "${voters[@]}"
check "the voters begin anew" wait_until 20 eval '[ -n "$(planner_of "${voters[0]}")" ]'
check "$other follows them" wait_until 45 eval 'plans_by "$other" "$(planner_of "${voters[0]}")"'

# ---- after a change of voters
sim agent stop "${voters[2]}"
replaced() { [ "$(voters_of "$other")" != "${voters[*]}" ] && [ "$(voters_of "$other" | wc -w)" = 3 ]; }
check "a voter is replaced" wait_until 60 replaced
sim agent start "${voters[2]}"
read -r -a later <<<"$(voters_of "$other")"
note "voters ${later[*]}"
# After the loss, only the other hosts remember the new voters. They learn of a replacement up to a few seconds later.
all_know_voters() { for host in hv1 hv2 hv3 hv4 hv5; do [ "$(voters_of $host)" = "${later[*]}" ] || return 1; done; }
check "every host knows the new voters" wait_until 60 all_know_voters
lose "${later[@]}"
says_lost() { EYE=${later[0]} skein status | has "3 of 3 voters have lost their state"; }
check "an operator is told that nobody can vote" wait_until 20 says_lost
says_lost || EYE=${later[0]} skein status | sed 's/^/# /'

sim agent stop hv1 hv2 hv3 hv4 hv5
for host in hv1 hv2 hv3 hv4 hv5; do # who voted before has a log to go on from: it is lost, too
    [ "$host" != "${voters[2]}" ] || rm -rf "$HOSTS/$host/state"
    sed -i "s/voters = \[[^]]*\]/voters = [ \"${voters[0]}\", \"${voters[1]}\", \"$other\" ]/" "$HOSTS/$host/agent.conf"
done
sim agent start hv1 hv2 hv3 hv4 hv5
check "others that are named plan" wait_until 30 eval '[ -n "$(planner_of "$other")" ]'
sim agent stop hv1 hv2 hv3 hv4 hv5
sim agent start hv1 hv2 hv3 hv4 hv5
for host in hv1 hv2 hv3 hv4 hv5; do
    check "$host goes by them after another start" wait_until 30 eval '[ "$(voters_of $host)" = "$(voters_of "$other")" ] && [ -n "$(planner_of "$host")" ]'
done
