#!/usr/bin/env bash
# A host that stays off while all others begin anew is listed all the same, as silent since it was; until it is revoked.
#
# needs: simulated
# duration: 17
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/sim.sh
. "$(dirname "$0")/../lib/sim.sh"

check "a cluster comes up" sim_of_own --hosts 4 --guests 4
CLUSTER=$SIM_FOLDER/clusters/test
export EYE=hv1
host() { skein host list -o json | jq -e --arg h "$1" "[.hosts[] | select(.name == \$h)][0] | $2"; }
check "hv4 is up" wait_until 20 host hv4 '.state == "up"'
sim agent stop hv4
gone=$SECONDS
sim agent stop hv1 hv2 hv3
sleep 5
sim agent start hv1 hv2 hv3
for eye in hv1 hv2 hv3; do
    EYE=$eye check "$eye knows since when hv4 is off" wait_until 40 host hv4 \
        ".state == \"offline\" and .age_seconds >= 5 and .age_seconds <= $((SECONDS - gone)) + 60"
done
check "an operator is told" wait_until 15 eval 'skein status | has "hv4: unreachable for"'

as_user "${SKEIN_BUILD:-$REPO/build}/bin/skein" cert revoke --directory "$CLUSTER/pki" "$CLUSTER/hosts/hv4/pki/skein/host.pem"
check "its VMs' definitions are not given up unasked" prints "hv4 is absent" fails skein cert publish --directory "$CLUSTER/pki"
as_user cp "$CLUSTER/pki/crl.pem" "$CLUSTER/hosts/hv1/pki/skein/crl.pem"
read -r pid _ <"$CLUSTER/hosts/hv1/agent"
kill -HUP "$pid"
for EYE in hv1 hv3; do
    check "revoked, it is no host of $EYE's" wait_until 80 host hv4 '. == null'
done
