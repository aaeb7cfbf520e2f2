#!/usr/bin/env bash
# A cluster runs for more than a year with an advanced date, through a package upgrade, the renewal of every certificate
# and the replacement of every host. The operator does only what a notification asks for, and does it 14 days late.
# The nightly form stops at every week, and the other forms only at the weeks in which something is due.
#
# needs: simulated libfaketime node openssl
# duration: 130
# covers: agent/io/certificates/ tls/authority/
# timeout: 1800
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"
. "$E2E/lib/unattended.sh"

WEEKS=(10 20 35 40 48 50 54)
[ "${SKEIN_TEST_FORM-}" != nightly ] || mapfile -t WEEKS < <(seq 54)
members() { skein host list -o name; }
outlives() { openssl x509 -noout -checkend $(($2 * DAY)) -in "$1"; } # FILE DAY
all_renewed() { for host in $(members); do outlives "$STATE/hosts/$host/pki/skein/host.pem" 400; done; }

# ---- the scenario

upgrade_packages() {
    cp "$REPO"/policies/*.lua "$SIM_FOLDER/policies"
    for host in $(members); do
        sim agent stop "$host"
        start_agent "$host"
        wait_until 20 healthy
    done
    skein policy list -o json | jq -e '.policies[] | select(.name == "thermal_relief") | .shipped_differs'
}

# On hosts that skein setup has installed, skein host remove does this over ssh.
move_issuer() {
    admin config set issuer.from "$(address_of hv4):7444"
    for host in $(members); do
        tool cert rotate --from "$(address_of hv4):7444" --directory "$STATE/hosts/$host/pki"
        kill -HUP "$(cut -d ' ' -f 1 "$STATE/hosts/$host/agent")"
    done
}

# Likewise, it fetches the certificates that the issuer has renewed, so that it can revoke them.
remove_host() {
    for file in "$STATE"/hosts/hv[14]/state/issued/"$1".*.pem; do
        [ ! -e "$file" ] || as_user cp "$file" "$PKI/issued/${file##*/"$1".}"
    done
    admin host remove --yes --force "$1"
    sim agent stop "$1"
    sim ctl power "$1" off
}

events_of_week() {
    case $1 in
    10) check "week $1: a package upgrade changes the shipped policies" upgrade_packages ;;
    20)
        check "week $1: hv5 joins" add_host hv5 hv1
        echo hv5 >"$WORK/eye"
        check "and replaces hv3" remove_host hv3
        ;;
    35) check "week $1: the original hosts have renewed their certificates" wait_until 20 all_renewed ;;
    40)
        check "week $1: hv4 and hv6 join" eval 'add_host hv4 hv1 && add_host hv6 hv1'
        check "hv4 becomes the issuer" move_issuer
        check "hv1 is removed" remove_host hv1
        check "hv2 is removed" remove_host hv2
        ;;
    esac
}

# ---- the operator

declare -A asked_in
actions=0
requests() { health | jq -r '.[] | select(.code | test("CERTIFICATE_EXPIRES$")) | "\(.code) \(.about)"'; }
only_requests() { health | jq -e 'map(select((.code | test("CERTIFICATE_EXPIRES$")) and (.message | test(" expires at ")) | not)) | if . == [] then true else ., false end'; }

answer_requests() {
    local code user
    while read -r code user; do
        if [ -z "${asked_in[$user]-}" ]; then
            check "week $1: a notification asks to renew the certificate of $user" wait_until 10 notified open "$code" "$user"
            asked_in[$user]=$1
        elif (($1 >= asked_in[$user] + 2)); then
            check "week $1: two weeks later, one command is still in time" admin user renew "$user"
            check "and ends the finding" wait_until 15 notified over "$code" "$user"
            actions=$((actions + 1))
        fi
    done < <(requests)
}

# ---- the year

mkdir -m 755 "$SIM_FOLDER/policies"
for policy in "$REPO"/policies/*.lua; do { cat "$policy" && echo "-- the previous release"; } >"$SIM_FOLDER/policies/${policy##*/}"; done
check "a cluster is set up" unattended_cluster "$SIM_FOLDER/policies"
check "week 0: automation relieves a hot host" automation_acts
for week in "${WEEKS[@]}"; do
    advance_to $((week * 7 * DAY))
    sleep 4 # every agent reads its certificates again
    check "week $week: nothing has expired or stopped" wait_until 20 only_requests
    answer_requests "$week"
    events_of_week "$week"
done
check "no original host is left" test "$(members | xargs)" = "hv4 hv5 hv6"
check "every host certificate outlives the first year" all_renewed
check "week 54: automation relieves a hot host" automation_acts
check "the admin can still change the cluster" admin config set limits.total 4
check "the cluster is healthy" wait_until 20 healthy
check "the operator had to act once" test "$actions" = 1
check "no plan ever waited for approval" fails notified open SKEIN_PLAN_WAITS thermal
check "every guest runs, once" all_guests_well
note "notifications: $(jq -rs '[.[].notices[] | select(.state == "open") | .code] | group_by(.) | map("\(.[0]) \(length)") | join(", ")' "$GOT/json")"
