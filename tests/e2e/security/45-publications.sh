#!/usr/bin/env bash
# Random commands change the roster and the revocation list from two copies of the identity directory, with and without a
# connection, at the same time, and while a host is offline. Every reported success must be in force on every host in the end,
# and no removal may be undone. The seed (SKEIN_SEED) draws the commands.
#
# needs: simulated python3 openssl
# duration: 120
# timeout: 900
# covers: tls/authority/ tls/signed/succession agent/ctl/certificates/ agent/core/api/roots agent/core/leader/roots agent/core/state/signatures agent/io/certificates/local_removals
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"

[ "${SKEIN_TEST_FORM-}" != nightly ] || : "${SKEIN_SEED:=$RANDOM}"
note "SKEIN_SEED=${SKEIN_SEED:=1}"
check "a cluster starts" sim_of_own --hosts 3 --guests 3 --https
CLUSTER=$SIM_FOLDER/clusters/${SKEIN_SIM:-test}
PKI=$CLUSTER/pki
admin() { skein "$@" --key "$PEOPLE/admin.key"; }
ada() { skein "$@" --key "$SIM_FOLDER/ada/ada.key"; }
offline() { as_user env SKEIN_SOCKET=/nonexistent "${SKEIN_BUILD:-$REPO/build}/bin/skein" "$@"; }
listed() { skein api GET "$1" | jq -r "$2"; }

# ---- what a removed admin has signed

check "an admin is added" admin user add --directory "$PKI" --roles admin --out "$SIM_FOLDER/ada" ada
as_user cp -r "$PKI" "$SIM_FOLDER/outdated"
check "the VMs are known" wait_until 30 guests_known 3
vm=$(skein vm list -o json | jq -r '.vms[0].name')
check "she grants an exception" wait_until 20 ada vm except "$vm" --without tls --for 1d --reason test --yes
check "she holds the VM" ada vm hold "$vm" --for 1d
check "she freezes the cluster" ada freeze --for 1h
check "another admin does too" admin freeze --for 1h
check "she creates a token" ada token create --host hv9 --root "$PKI/machines.pem"
ends() { admin user remove --directory "$PKI" -o json "$@" ada 2>/dev/null | jq -r '[.preview.ends[].kind] | join(" ")'; }
check "a dry run lists all of it" prints "exception token hold freeze" ends --dry-run --no-take-over
check "and changes nothing" prints ada listed /v1/exceptions '.exceptions[].person'
check "a script must decide about her hold" prints "would end the holds of ada" fails admin user remove --directory "$PKI" ada </dev/null
check "the removal lists it too" prints "exception token hold freeze" ends --no-take-over
check "the exception has ended" omits ada listed /v1/exceptions '.exceptions'
check "the hold has ended" omits ada listed /v1/holds '.holds'
check "only her freeze has ended" test "$(listed /v1/freezes '.freezes[].person')" = admin
check "the token is revoked" prints revoked listed /v1/tokens '.tokens[].status'

# ---- a roster that is installed as a file

for _ in 1 2; do
    offline roster set --directory "$SIM_FOLDER/outdated" --resign --admin admin >/dev/null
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

# ---- a removal without a quorum, which a change from another copy overtakes

add_user() { admin user add --directory "$PKI" --out "$SIM_FOLDER/$1" "$@"; }
findings() { listed /v1/status '.health[] | .code + " " + .about'; }
url_of() { listed /v1/hosts ".hosts[] | select(.name == \"$1\").api_url"; }
has_leader() { [[ $(planner_now) =~ $1 ]] && skein status >/dev/null 2>&1; }
check "a user is added" add_user eve
as_user cp -r "$PKI" "$SIM_FOLDER/emergency"
check "another copy removes her" offline roster set --directory "$SIM_FOLDER/emergency" --remove eve --admin admin
for host in hv1 hv2 hv3; do sim agent stop $host; done
as_user cp "$SIM_FOLDER/emergency/roster.json" "$CLUSTER/hosts/hv1/pki/skein/"
for host in hv2 hv3; do sim agent start $host; done
check "the other hosts elect a leader" wait_until 60 has_leader 'hv[23]'
check "a change names the host that misses it" prints "not in effect on hv1" add_user fay
sim agent start hv1
check "the removal is reported" wait_until 40 prints "SKEIN_REMOVAL_NOT_ACCEPTED eve" findings
EYE=hv1 check "the cluster's roster advances" add_user gus --roles admin
check "the host has followed it" prints '"gus"' cat "$CLUSTER/hosts/hv1/pki/skein/roster.json"
as_eve() { as_user env SKEIN_CONFIG="$SIM_FOLDER/none" "${SKEIN_BUILD:-$REPO/build}/bin/skein" user list --url "$(url_of "$1")" \
    --tls-ca "$PKI/machines.pem" --tls-cert "$SIM_FOLDER/eve/eve.pem" --tls-key "$SIM_FOLDER/eve/eve.key"; }
check "but still refuses her" is_refused_with "eve was removed" as_eve hv1
check "and still reports the removal" prints "SKEIN_REMOVAL_NOT_ACCEPTED eve" findings
check "the removal is repeated" admin user remove --directory "$PKI" eve
check "which ends the finding" wait_until 30 omits SKEIN_REMOVAL_NOT_ACCEPTED findings

check "a change waits for a second admin" prints "needs more signatures" admin roster set --directory "$PKI" --threshold 2
check "a publication says so" prints "(sets the threshold to 2) is not in effect" skein cert publish --directory "$PKI"
as_user rm "$PKI/roster.next.json"

# ---- random commands

check "every success is in force, and no removal is undone" \
    as_user python3 -B "$E2E/lib/publications.py" "$REPO/deploy/sim" "$CLUSTER" "$SKEIN_SEED"
