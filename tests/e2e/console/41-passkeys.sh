#!/usr/bin/env bash
# Passkeys in a real browser, on real hosts: from the hot host to the moved VM at an agent's own address. Then a planner that lies
# (liar.c) shows source and destination the browser's assertions: both refuse each wrong one, and say why.
#
# needs: lab browser curl
# duration: 120
# timeout: 2400
# covers: tls/signed/passkey agent/io/daemon/api/agent_console agent/console/
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/lab.sh"
. "$(dirname "$0")/../lib/mesh.sh"
. "$(dirname "$0")/../lib/page.sh"
BUILD=${SKEIN_BUILD:-$REPO/build}

agents_of_own 3
STATE=${SKEIN_LAB_ROOT:-/var/lib/skein-lab}/$SKEIN_LAB
lab guest add "one-$$" --host hv1 --memory 64
lab guest add "two-$$" --host hv1 --memory 64
# shellcheck disable=SC2046
check "the policy gets a limit" wait_until 10 skein_on hv1 policy manual --param limit=75 thermal_relief --yes $(as admin)
lab heat hv1 80

# The browser sits on hv3, and trusts the machines' root. To it hv2 is another site with the same page.
export BROWSER_ON=hv3 FOLDER=$WORK ADDRESS=https://hv1:7443/ ELSEWHERE=https://hv2:7443/ RESOLVE="MAP hv1 10.77.0.1, MAP hv2 10.77.0.2"
trust_root "$STATE/hosts/hv1/etc/pki/skein/machines.pem"

holds() { cmp -s "$STATE/pki/$2" "$STATE/hosts/$1/etc/pki/skein/$2"; }
give() { # FILE: to hv1, which tells the others
    lab exec hv1 sh -c 'cat >"/etc/pki/skein/$1" && kill -HUP "$(cat /run/agent.pid)"' - "$1" <"$STATE/pki/$1"
    wait_until 20 holds hv2 "$1"
}

check "a passkey is made on the page" page passkeys register
check "an admin signs it into the roster" "$SKEIN" roster set --directory "$STATE/pki" --passkey "$WORK/passkey.json"
check "the hosts hold it" give roster.json
check "a plan relieves the hot host" wait_until 60 plan_waits hv1
check "the passkey approves it on the page" page passkeys approve
lab heat hv1 auto
skein_on hv1 plan show "$(jq -r .payload.command.plan "$WORK/replayed.json")" -o json >"$WORK/done.json"
read -r moved to < <(jq -r '.body.steps[0].actions[0] | "\(.vm) \(.to)"' "$WORK/done.json")
check "the guest has moved" guest_is "$moved" "$to"
check "... and lives" beats_on "$moved"

again() { # the same approval once more
    lab exec hv1 curl -sS --unix-socket /run/skein/agent.sock --fail-with-body -d "@$WORK/replayed.json" \
        "http://localhost/v1/plans/$(jq -r .id "$WORK/done.json")/approvals"
}
check "voters refuse the same approval a second time" exits 22 again

# ---- Two moves that nobody approves. hv3 tells hv1 to start its own, and asks hv2 for room for the other.
plan_for() { # KIND GUEST FROM
    lab guest add "$2" --host "$3" --memory 64
    wait_until 20 asked_for "$2" hv2 hv1
    skein_on hv1 plan show "$(jq -r .plan "$WORK/asked")" -o json >"$WORK/$1.json"
    jq -c .body "$WORK/$1.json" >"$WORK/$1-body.json"
    cp "$WORK/replayed.json" "$WORK/$1-replayed.json"
}
check "a move from hv1 is asked for" plan_for start "prey-$$" hv1
check "a move from hv3 is asked for" plan_for reserve "bait-$$" hv3
check "the browser signs both, rightly and wrongly" page passkeys seal
lab kill hv3 agent

lie() { # HOST KIND ENVELOPE
    lab exec hv3 "$BUILD/tests/liar" /etc/pki/skein hv3 10.77.0.3:7440 "10.77.0.${1#hv}:7440" "$1" "$2" "$WORK/$2-body.json" \
        "ask=$PEOPLE/operator.key:$PEOPLE/operator.pem" "envelope=$WORK/$2-$3.json"
}
both_refuse() { # WHAT ENVELOPE WHY
    check "source: $1" prints "$3" lie hv1 start "$2"
    check "destination: $1" prints "$3" lie hv2 reserve "$2"
}
both_refuse "the right one opens the gate, and lacks only the voters' permit" right "permit 0011"
both_refuse "another digest" digest "the signed challenge does not match"
both_refuse "another origin" origin "signed at origin https://hv2:7443, which does not belong to hv1"
both_refuse "another cluster" cluster "for another cluster"
both_refuse "replayed" replayed "0 of 1 approvals"
both_refuse "an unknown passkey" unknown "this passkey is not in the roster"
both_refuse "another key under its name" forged "the signature does not match"
both_refuse "without verification" unverified "did not verify the user"

serial=$("$SKEIN" cert list --directory "$STATE/pki" -o json | jq -r 'first(.. | objects | select(.name? == "approver")).serial')
"$SKEIN" cert revoke --directory "$STATE/pki" "$serial" >/dev/null
check "the person is revoked" give crl.pem
both_refuse "a revoked person" right "was revoked"
check "nothing has moved" eval 'guest_is "prey-$$" hv1 && guest_is "bait-$$" hv3'
