#!/usr/bin/env bash
# Both roots of a running cluster are replaced while guests move all the time, on simulated hosts: new ones beside the old,
# everybody's certificates anew below them, then the old ones go. No move fails, no host is left behind unnamed.
#
# needs: simulated openssl
# duration: 130
# covers: agent/io/certificates/ tls/pki/
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/sim.sh
. "$(dirname "$0")/../lib/sim.sh"

check "a cluster comes up" sim_of_own --hosts 5 --guests 10
STATE=$SIM_FOLDER/clusters/test EYE=hv3 PKI=$SIM_FOLDER/clusters/test/pki
NET=127.$(cat "$STATE/net").0
SKEIN=${SKEIN_BUILD:-$REPO/build}/bin/skein
HOSTS=(hv1 hv2 hv3 hv4 hv5)
tool() { as_user "$SKEIN" "$@"; }
on_eye() { as_user env SKEIN_SOCKET="$STATE/hosts/$EYE/agent.sock" "$SKEIN" "$@"; }
state_is() { EYE=$1 skein host list -o json | jq -e --arg h "$2" --arg s "$3" '.hosts[] | select(.name == $h) | .state == $s'; }

# ---- hv1 issues; all but hv5 renew by themselves
check "an intermediate is made" tool cert issuer --directory "$PKI" --host hv1 --out "$STATE/hosts/hv1/issuer"
tool cert issue --directory "$PKI" --host hv1 --dns hv1 --ip "$NET.1" --agent-only --out "$STATE/hosts/hv1/pki" >/dev/null
for h in "${HOSTS[@]}"; do
    from="from = [ \"$NET.1:7444\" ];" own=
    [ "$h" != hv5 ] || from=
    [ "$h" != hv1 ] || own="listen = \"$NET.1:7444\"; cert = \"$STATE/hosts/hv1/issuer/issuer.pem\"; key = \"$STATE/hosts/hv1/issuer/issuer.key\";"
    as_user tee -a "$STATE/hosts/$h/agent.conf" >/dev/null <<<"issuer = { $own $from };"
    sim agent stop "$h"
    check "$h starts with it" sim agent start "$h"
done
check "a planner is there" wait_until 30 planner_known
for h in "${HOSTS[@]}"; do check "$h is up" wait_until 30 state_is hv3 "$h" up; done

# ---- guests that move all the time
keep_moving() { # GUEST: there and back, until told to stop; a line for each move
    local to plan
    while [ ! -e "$WORK/enough" ]; do
        for to in hv2 hv4 hv5 hv1; do
            [ ! -e "$WORK/enough" ] || break
            [ "$(guest_host "$1")" != "$to" ] || continue
            plan=$(skein migrate "$1" "$to" $(as operator) -o json 2>/dev/null | jq -r '.plan // .id // empty') || plan=
            [ -n "$plan" ] || { sleep 0.5 && continue; }
            if skein plan approve "$plan" --yes --wait=60 $(as approver) >"$WORK/moving.$1" 2>&1; then
                echo "moved $1 $to" >>"$WORK/moves"
            else
                echo "failed $1 $to $plan $(plan_state "$plan"): $(tail -n 1 "$WORK/moving.$1")" >>"$WORK/moves"
            fi
        done
    done
}
touch "$WORK/moves"
movers=()
for guest in $(world | jq -r '.guests[0:2][].name'); do
    keep_moving "$guest" &
    movers+=($!)
done
moved() { [ "$(grep -c ^moved "$WORK/moves")" -ge "$1" ]; }
check "guests move" wait_until 60 moved 2

# ---- new roots
root_of() { openssl x509 -noout -fingerprint -sha256 -in "$1"; }
before=$(root_of "$PKI/machines.pem")
lost() { cat "$STATE"/hosts/hv*/agent.log | grep -c "link to .* is down" || :; }
links=$(lost)
rotate() { on_eye cert rotate-root --directory "$PKI" "$@"; }
check "nothing is retired before" eval 'exits 1 rotate --retire >"$WORK/said" 2>&1; grep -q "NOT_FOUND" "$WORK/said"'
check "interrupted, it says who is missing" eval 'exits 1 rotate --wait 1 >"$WORK/said" 2>&1; cat "$WORK/said"; grep -q "TIMEOUT.*hv5" "$WORK/said"'
check "there are new roots" eval '[ "$(root_of "$PKI/machines.pem")" != "$before" ]'
check "the old ones do not go while a host needs them" eval 'exits 1 rotate --retire >"$WORK/said" 2>&1; cat "$WORK/said"; grep -q "CONFLICT.*hv5" "$WORK/said"'
tool cert issue --directory "$PKI" --host hv5 --agent-only --out "$STATE/hosts/hv5/pki" >/dev/null
kill -HUP "$(awk '{ print $1; exit }' "$STATE/hosts/hv5/agent")"
check "with a certificate by hand for the host that does not renew, it goes on to its end" rotate --wait 120
cat "$WORK/moves"
check "the issuer stands below the new root" openssl verify -CAfile <(openssl x509 -in "$PKI/machines.pem") "$STATE/hosts/hv1/issuer/issuer.pem"
for person in admin approver operator; do
    check "$person gets a certificate for the same key" eval \
        '[ "$(openssl x509 -noout -pubkey -in "$PKI/people/$person.pem")" = "$(openssl x509 -noout -pubkey -in "$PEOPLE/$person.pem")" ]'
    cp "$PKI/people/$person.pem" "$PEOPLE/$person.pem"
done
seen=$(grep -c ^moved "$WORK/moves")
check "guests move by them" wait_until 60 moved $((seen + 3))

# ---- the old ones go
check "the old roots are retired" rotate --retire
check "one root is left" eval '[ "$(grep -c BEGIN "$STATE/hosts/hv4/pki/skein/machines.pem")" = 1 ]'
seen=$(grep -c ^moved "$WORK/moves")
check "guests go on moving" wait_until 60 moved $((seen + 3))
touch "$WORK/enough"
wait "${movers[@]}" || note "a mover broke off"
note "$(grep -c ^moved "$WORK/moves") moves meanwhile"
grep ^failed "$WORK/moves" | sed 's/^/# /' || :
check "no move failed" eval '! grep -q ^failed "$WORK/moves"'
check "no link was lost" eval '[ "$(lost)" = "$links" ]'
for h in "${HOSTS[@]}"; do
    check "$h is up" wait_until 10 state_is hv2 "$h" up
    check "and its audit is in order" wait_until 30 eval "EYE=$h skein audit verify"
done
check "a certificate of the old root is nobody's" eval 'exits 1 tool cert rotate --directory "$SIM_FOLDER/none" --from "$NET.1:7444"'
check "revocations are published, too" eval 'tool cert revoke --directory "$PKI" "$(tool cert list --directory "$PKI" -o json |
    jq -r "[.[] | select(.name == \"viewer\")][0].serial")" && on_eye cert publish --directory "$PKI"'
check "all guests are well" all_guests_well
for serial in $(tool cert list --directory "$PKI" -o json | jq -r '.[] | select(.name == "hv5") | .serial'); do
    tool cert revoke --directory "$PKI" "$serial" >/dev/null 2>&1 || : # some were before
done
check "a host that is out is not waited for" on_eye cert publish --directory "$PKI" --wait 60
tool cert revoke --directory "$PKI" "$STATE/hosts/hv1/issuer/issuer.pem" >/dev/null
check "an issuer's hosts are not locked out unasked" prints "would lose its quorum" fails on_eye cert publish --directory "$PKI"
