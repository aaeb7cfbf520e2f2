#!/usr/bin/env bash
# Two of three voters are lost, and the third recovers the cluster alone. The two then return with their old state and elect
# a second leader. Both leaders report that, and the documented remedy joins the hosts again.
#
# needs: simulated
# duration: 60
# runs: nightly
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"

check "a cluster comes up" sim_of_own --hosts 3 --guests 3
STATE=$SIM_FOLDER/clusters/test EYE=hv3
SKEIN=${SKEIN_BUILD:-$REPO/build}/bin/skein
set_voters() { sed -i 's/voters = \[[^]]*\]/voters = [ "hv3" ]/' "$STATE/hosts/$1/agent.conf"; }
# usage: reports HOST TEXT
reports() {
    EYE=$1 skein status -o json |
        jq -e --arg text "$2" 'any(.health[]; .code == "SKEIN_VOTERS_UNKNOWN" and (.message | contains($text)))'
}
has_rejoined() {
    EYE=$1 skein status -o json |
        jq -e '.planner != null and (.voters | length) == 3 and all(.health[]; .code != "SKEIN_VOTERS_UNKNOWN")'
}

sim agent stop hv1 hv2 hv3
set_voters hv3
check "hv3 recovers the cluster" as_user "$SKEIN" recover -c "$STATE/hosts/hv3/agent.conf" --yes --reason test
sim agent start hv1 hv2 hv3
check "the new leader reports a returned voter" wait_until 90 reports hv3 "host hv2 cannot verify the current voters"
check "the old leader reports itself" wait_until 60 reports hv1 "may have two leaders"

sim agent stop hv1 hv2
for host in hv1 hv2; do
    rm "$STATE/hosts/$host"/state/consensus.db*
    set_voters "$host"
done
sim agent start hv1 hv2
for host in hv3 hv1 hv2; do
    check "$host belongs to one group of three voters" wait_until 120 has_rejoined "$host"
done
