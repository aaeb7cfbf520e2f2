#!/usr/bin/env bash
# The client configuration, skein user and skein host remove, over HTTPS on simulated hosts: failover, passphrases in
# scripts, an expired admin certificate, a lost admin key, and the removal of a live and of a dead voter.
#
# needs: simulated openssl
# duration: 40
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"

check "a cluster starts" sim_of_own --hosts 5 --guests 5 --voters 3 --https --policies thermal_relief
CLUSTER=$SIM_FOLDER/clusters/${SKEIN_SIM:-test}
PKI=$CLUSTER/pki
NAME=${SKEIN_SIM:-test}
OWN=$SIM_FOLDER/admin/contexts/dc1
# by USER ARGUMENT...: skein with that user's configuration and no other variable
by() { (cd "$SIM_FOLDER" && as_user env SKEIN_CONFIG="$SIM_FOLDER/$1" "${SKEIN_BUILD:-$REPO/build}/bin/skein" "${@:2}"); }
refused() { # TEXT CMD...
    fails "${@:2}" >"$WORK/refusal" 2>&1 || { cat "$WORK/refusal" && return 1; }
    grep -F -- "$1" "$WORK/refusal" || { cat "$WORK/refusal" && return 1; }
}
url_of() { skein host list -o json | jq -re --arg h "$1" '.hosts[] | select(.name == $h).api_url'; }
servers() { by "$1" context list -o json | jq -r '.contexts[0].servers[].host'; }
knows() { by "$1" host list >/dev/null && [ "$(servers "$1" | wc -l)" = "$2" ]; }
automatic() { by admin policy list | has '^thermal_relief .* auto '; }
FIRST=$(hosts_named | sed -n 1p)

# ---- contexts

check "hosts report their API addresses" wait_until 20 url_of "$FIRST"
address=$(url_of "$FIRST" | sed 's|https://||; s|:.*||')
old_key=$(cat "$CLUSTER/hosts/$FIRST/pki/skein/host.key")
sim agent stop "$FIRST"
check "one host gets a certificate with its address; the others have only names" by admin cert issue --directory "$PKI" \
    --host "$FIRST" --ip "$address" --agent-only --out "$CLUSTER/hosts/$FIRST/pki"
check "its previous key is kept" test "$old_key" = "$(cat "$CLUSTER/hosts/$FIRST/pki/skein/host.key.replaced-1")"
sim agent start "$FIRST"
check "a context is added from one host's address" wait_until 5 by admin context add dc1 --url "https://$address:7443" \
    --tls-ca "$PKI/machines.pem" --tls-cert "$PEOPLE/admin.pem" --tls-key "$PEOPLE/admin.key" --directory "$PKI"
check "it learns the other hosts" wait_until 20 knows admin 5
check "a signed command needs no option" by admin policy auto thermal_relief
check "a variable overrides the context" refused "no agent answers at /nonexistent" \
    eval 'SKEIN_SOCKET=/nonexistent by admin status'
check "--context overrides the variable" eval 'SKEIN_SOCKET=/nonexistent by admin --context dc1 host list'
check "an unknown context is named" refused 'no context "dc2"' by admin --context dc2 status
sim agent stop "$FIRST"
check "the client fails over" by admin host list
check "and asks another host first from then on" test "$(servers admin | sed -n 1p)" != "$FIRST"
sim agent start "$FIRST"

# ---- users

as_user sh -c "echo secret >'$SIM_FOLDER/pw'"
check "a user is added" wait_until 10 by admin user add --roles operator --new-passphrase-file pw bob
check "the user imports the directory" by bob context import "bob-$NAME"
check "the encrypted key needs its passphrase" refused SKEIN_PASSPHRASE_FILE by bob host list
check "a variable provides it" eval 'SKEIN_PASSPHRASE_FILE=pw by bob host list'
check "--passphrase-file opens the key for TLS too" wait_until 10 by bob host cordon --passphrase-file pw "$FIRST"
check "a context can remember the file" eval "by bob context set --passphrase-file pw && by bob host uncordon $FIRST"
check "every user can list the users" eval 'by bob user list | has "^bob  *operator"'
check "a user is not added twice" refused "already exists" by admin user add bob
check "cert issue overwrites no key" refused "never overwritten" by admin cert issue --person admin --roles admin --out "$PKI/people"
before=$(cat "$SIM_FOLDER/bob/contexts/$NAME"/bob.pem)
check "a renewal is imported" eval 'by admin user renew --out renewed bob && by bob context import renewed && by bob host list'
check "and has replaced the certificate" test "$before" != "$(cat "$SIM_FOLDER/bob/contexts/$NAME"/bob.pem)"
tagged() { by admin host tag "$FIRST" | has shelf; }
check "the user sets a tag" eval 'wait_until 10 by bob host tag "$FIRST" shelf=top && wait_until 10 tagged'
check "the removal of the user names that tag" prints "the tags that bob signed (shelf)" by admin user remove bob
check "a removed user is refused at once" refused "not in the roster" by bob host list
tag_is_admins() { by admin api GET /v1/tags | jq -e '.tags[] | select(.key == "shelf") | .person == "admin"'; }
check "the admin has taken the tag over" wait_until 10 tag_is_admins
check "the only admin cannot be removed" refused "another admin" by admin user remove admin

# ---- an expired certificate, and a lost key

openssl req -new -key "$PEOPLE/admin.key" -subj /CN=admin |
    openssl x509 -req -CA "$PKI/people.pem" -CAkey "$PKI/people.key" -set_serial 1 -days -1 >"$OWN/admin.pem" 2>/dev/null
check "an expired certificate is refused" refused "expired" by admin host list
check "the admin renews it" by admin user renew
check "automation continues" wait_until 10 automatic

check "drains are automatic" by admin policy auto maintenance_drain
rm "$OWN/admin.key" "$PKI/people/admin.key"
check "a missing key is named" refused "$OWN/admin.key" by admin host list
check "the identity directory recovers the admin" by admin user recover
drains_are_automatic() { by admin policy list | has '^maintenance_drain .* auto '; }
check "policies stay automatic" wait_until 10 automatic
check "drains stay automatic" wait_until 10 drains_are_automatic
check "and end only by force" wait_until 10 by admin policy manual --force maintenance_drain
check "the new key signs" wait_until 10 by admin policy auto thermal_relief
check "the old key is refused" refused "not in the roster" by admin host list --tls-cert "$PEOPLE/admin.pem" --tls-key "$PEOPLE/admin.key"
audited() { EYE=$1 skein audit list -o json | has roster.recovered; }
for host in $(hosts_named); do check "$host has audited the recovery" wait_until 5 audited "$host"; done

# ---- hosts leave

check "self-approval takes effect in one command" by admin roster set --one-person yes
voter() { by admin status -o json | jq -re '.voters[0].host'; }
is_gone() {
    by admin status -o json | jq -e --arg h "$1" '[.voters[].host] | length == 3 and index($h) == null' &&
        ! servers admin | has "^$1\$" && ! by admin cert list | has " $1 .* valid " && ! by admin host list -o name | has "^$1\$"
}
live=$(voter)
check "an unknown host is named" refused 'no host "hv99"' by admin host remove --yes hv99
check "a removal needs consent" refused "use --yes" by admin host remove "$live"
check "a live voter is removed" by admin host remove --yes "$live"
check "and is gone" wait_until 10 is_gone "$live"
check "no VM stayed on it" eval "world | jq -e '[.guests[] | select(.host == \"$live\")] == []'"
check "no VM was restarted or duplicated" all_guests_well
sim agent stop "$live"

dead=$(voter)
guest=$(world | jq -r --arg h "$dead" 'first(.guests[] | select(.host != $h)).name')
check "another voter has a VM" wait_until 5 by admin migrate --yes --wait "$guest" "$dead"
check "which the cluster lists" wait_until 5 eval "by admin vm list | has '^$guest .*$dead'"
sim agent stop "$dead"
unreachable() { by admin host list -o json | jq -e --arg h "$dead" '.hosts[] | select(.name == $h) | .alive | not'; }
check "that voter dies" wait_until 30 unreachable
check "its VMs are named" wait_until 5 refused "$guest" by admin host remove --yes "$dead"
check "the dead voter is removed" wait_until 10 by admin host remove --yes --abandon-vms "$dead"
check "and is gone too" wait_until 10 is_gone "$dead"
unmentioned() {
    { by admin status && by admin vm list && by admin drain --list; } >"$WORK/shown"
    cat "$WORK/shown"
    lacks "\b($live|$dead)\b.*(unreachable|maintenance|unknown)|SKEIN_.*\b($live|$dead)\b" "$WORK/shown"
}
check "no finding, VM or maintenance record remains of either host" wait_until 5 unmentioned
check "the third voter cannot be replaced" refused "add a host first" by admin host remove --yes "$(voter)"

# These hosts have no issuer, so they accept the new root CAs and never renew their certificates.
check "new root CAs are published over HTTPS" refused "3 of 3 hosts have the update" by admin cert rotate-root --wait 8
check "the context has the renewed certificate" eval 'cmp "$OWN/admin.pem" "$PKI/people/admin.pem" && by admin user list'
