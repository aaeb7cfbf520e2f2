#!/usr/bin/env bash
# Random commands change the roster and the revocation list from two copies of the identity directory, with and without a
# connection, at the same time, and while a host is offline. Every reported success must be in force on every host in the end,
# and no removal may be undone. The seed (SKEIN_SEED) draws the commands.
#
# needs: simulated python3 openssl
# duration: 90
# timeout: 900
# covers: tls/authority/ tls/signed/succession agent/ctl/certificates/ agent/core/api/roots agent/core/leader/roots agent/core/state/signatures
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"

[ "${SKEIN_TEST_FORM-}" != nightly ] || : "${SKEIN_SEED:=$RANDOM}"
note "SKEIN_SEED=${SKEIN_SEED:=1}"
check "a cluster starts" sim_of_own --hosts 3 --guests 3
CLUSTER=$SIM_FOLDER/clusters/${SKEIN_SIM:-test}
PKI=$CLUSTER/pki
admin() { skein "$@" --key "$PEOPLE/admin.key"; }
ada() { skein "$@" --key "$SIM_FOLDER/ada/ada.key"; }
listed() { skein api GET "$1" | jq -r "$2"; }

# ---- what a removed admin has signed

check "an admin is added" admin user add --directory "$PKI" --roles admin --out "$SIM_FOLDER/ada" ada
as_user cp -r "$PKI" "$SIM_FOLDER/outdated"
check "the VMs are known" wait_until 30 guests_known 3
vm=$(skein vms -o json | jq -r '.vms[0].name')
check "she grants an exception" wait_until 20 ada vm except "$vm" --without tls --for 1d --reason test --yes
check "she holds the VM" ada vm hold "$vm" --for 1d
check "she freezes the cluster" ada freeze --for 1h
check "another admin does too" admin freeze --for 1h
check "she creates a token" ada token create --host hv9 --root "$PKI/machines.pem"
ends() { admin user remove --directory "$PKI" -o json "$@" ada 2>/dev/null | jq -r '[.preview.ends[].kind] | join(" ")'; }
check "a dry run lists all of it" prints "exception token hold freeze" ends --dry-run
check "and changes nothing" prints ada listed /v1/exceptions '.exceptions[].person'
check "the removal lists it too" prints "exception token hold freeze" ends
check "the exception has ended" omits ada listed /v1/exceptions '.exceptions'
check "the hold has ended" omits ada listed /v1/holds '.holds'
check "only her freeze has ended" test "$(listed /v1/freezes '.freezes[].person')" = admin
check "the token is revoked" prints revoked listed /v1/tokens '.tokens[].status'

# ---- a roster that is installed as a file

for _ in 1 2; do
    as_user env SKEIN_SOCKET=/nonexistent "${SKEIN_BUILD:-$REPO/build}/bin/skein" roster set --directory "$SIM_FOLDER/outdated" --resign --admin admin >/dev/null
done
sim agent stop hv3
as_user cp "$SIM_FOLDER/outdated/roster.json" "$CLUSTER/hosts/hv3/pki/skein/"
sim agent start hv3
check "a host that starts with an outdated copy's roster is reported" wait_until 30 prints SKEIN_ROSTER_DIFFERS listed /v1/status '.health[].code'
check "the others do not take it" omits '"ada"' cat "$CLUSTER"/hosts/hv[12]/pki/skein/roster.json
sim agent stop hv3
as_user cp "$PKI/roster.json" "$CLUSTER/hosts/hv3/pki/skein/"
sim agent start hv3
check "the remedy ends the finding" wait_until 30 omits SKEIN_ROSTER_DIFFERS listed /v1/status '.health[].code'

# ---- random commands

check "every success is in force, and no removal is undone" \
    as_user python3 -B "$E2E/lib/publications.py" "$REPO/deploy/sim" "$CLUSTER" "$SKEIN_SEED"
