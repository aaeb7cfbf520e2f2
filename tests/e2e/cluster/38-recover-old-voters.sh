#!/usr/bin/env bash
# Two of three voters are lost, and the third recovers the cluster alone, from a log that lacks a migration. No VM restarts
# while the destination is silent. The two then return with their old state and elect a second leader. Both leaders report
# that, and the documented remedy joins the hosts again.
#
# needs: simulated
# duration: 100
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

admin() { skein "$@" --key "$PEOPLE/admin.key" --cert "$PEOPLE/admin.pem"; }
status_shows() { skein status -o json | jq -e "$1"; }
waits_for() { status_shows "any(.health[]; .code == \"SKEIN_RESTORE_WAITS\" and (.message | startswith(\"$1 \")))"; }
# Prints the name of a VM on this host.
guest_of() { world | jq -re --arg host "$1" 'first(.guests[] | select(.host == $host).name)'; }
has_started_once() { world | jq -e --arg vm "$1" '.guests[] | select(.name == $vm) | .running == 1 and .starts == 1'; }
migrate_without_hv3() { EYE=hv1 admin migrate --yes --wait "$1" "$2" || guest_on "$1" "$2"; }

as_user "$SKEIN" roster set --directory "$STATE/pki" --one-person yes >/dev/null
check "the admin needs no second user" wait_until 60 skein cert publish --directory "$STATE/pki"
check "high availability is enabled" wait_until 60 admin ha enable --yes
check "and protects the VMs" wait_until 60 status_shows '.ha.protected == 3'
check "each host gets a VM" admin vm spread --yes --wait
vm=$(guest_of hv2)

sim agent stop hv3
check "a VM migrates while hv3 is stopped" wait_until 90 migrate_without_hv3 "$vm" hv1
sim agent stop hv1
sim power hv2 off
set_voters hv3
check "hv3 recovers the cluster" as_user "$SKEIN" recover -c "$STATE/hosts/hv3/agent.conf" --yes --reason test
sim agent start hv3
check "the VM's former host is confirmed to be off" wait_until 90 admin ha confirm --yes hv2
check "restarts wait for its silent destination" wait_until 60 waits_for hv1
sleep 10
check "the VM is not started a second time" has_started_once "$vm"

sim power hv2 on
sim agent start hv1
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
