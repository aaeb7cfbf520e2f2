#!/usr/bin/env bash
# Both hosts of a running migration are upgraded from the last release. The new skein-hostd finishes the migration from the old grants.
# VMs then migrate to and from a host that is still old, and `skein ha disable` under an old leader blocks no VM.
#
# needs: lab release-last
# duration: 70
# timeout: 1800
# covers: agent/hostd/ agent/io/hostd/ proto/hostd.proto
# shellcheck disable=SC2046,SC2016 # `as` prints several words on purpose, and eval expands the variables
set -eu
. "$(dirname "$0")/../lib/released.sh"
released
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/lab.sh"
. "$E2E/lib/mesh.sh"

new=${SKEIN_BUILD:-$REPO/build}
SKEIN_BUILD=$old SKEIN_SANITIZED='' agents_of_own 3
lab guest add hot --host hv1 --memory 48 --dirty 4 --wset 24
virsh_on hv1 autostart hot >/dev/null
uuid=$(virsh_on hv1 domuuid hot | sed -n 1p)
check "the old agents see the guest" wait_until 30 guests_seen 1 hv3
gate_lists_guest() { lab exec hv1 grep -sq "$uuid" /var/lib/skein/start-gate/protected; }
check "high availability protects it" eval 'wait_until 20 skein_on hv3 ha enable --yes $(as admin) && wait_until 30 gate_lists_guest'

migrates() { virsh_on hv1 domjobinfo hot | has "Data processed"; }
lab link hv1 4mbit --net migration
wait_until 10 asked_for hot hv2 hv3
plan=$(jq -r .plan "$WORK/asked")
check "a slow migration starts" eval 'skein_on hv3 plan approve "$plan" --yes $(as approver) && wait_until 30 migrates'
lab agent stop hv1
check "an old leader disables high availability" wait_until 20 skein_on hv3 ha disable --yes $(as admin)
lab agent start hv1 --build "$new"
check "the upgraded source's gate releases the guest" wait_until 30 fails gate_lists_guest
lab agent stop hv2
lab agent start hv2 --build "$new"
check "the migration outlasts both upgrades" migrates
lab link hv1 up
check "it succeeds" eval 'wait_until 90 plan_ended "$plan" hv3 && [ "$(plan_state "$plan" hv3)" = SUCCEEDED ]'
check "the guest exists only on the destination" eval 'guest_is hot hv2 && fails virsh_on hv1 dominfo hot'
starts_with_host() { virsh_on hv2 dominfo hot | has -E "^Autostart: +enable"; }
check "it keeps its autostart flag, for which a grant is the only evidence" wait_until 30 starts_with_host

check "the guest migrates to the old host" eval 'move_by_plan hot hv3 hv1 && guest_is hot hv3'
# The old agent cannot accept the defect emulated-writes, which does not affect a paused guest.
virsh_on hv3 suspend hot >/dev/null
check "and from there to an upgraded host" eval 'move_by_plan hot hv1 hv1 && virsh_on hv1 resume hot && guest_is hot hv1'
check "and between upgraded hosts" eval 'move_by_plan hot hv2 hv1 && guest_is hot hv2'
check "whose destination proves its address" prints 10.78.0.2 lab exec hv1 cat /var/lib/skein/hostd/kept-address-hv2
