#!/usr/bin/env bash
# An automation level lets a policy act until it is revoked. It survives the renewal of the admin's certificate, and every
# way in which automation stops is reported.
#
# needs: simulated node openssl
# duration: 42
# shellcheck disable=SC2046
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"

PKI=$SIM_FOLDER/clusters/${SKEIN_SIM:-test}/pki GOT=$WORK/got ADA=$SIM_FOLDER/ada RENEWED=$SIM_FOLDER/renewed
mkdir "$GOT"
node "$REPO/tests/page/receivers.mjs" "$GOT" >"$WORK/receivers.log" 2>&1 </dev/null &
at_exit kill $!
wait_until 10 test -s "$GOT/ports"
read -r web _ <"$GOT/ports"
echo "notices = { after_s = 1; to = [ \"http://127.0.0.1:$web/json\" ]; };" >"$SIM_FOLDER/notices.conf"

policy() { skein policy list -o json | jq -e ".policies[] | select(.name == \"$1\") | $2"; } # NAME FILTER
findings() { skein status -o json | jq -e --arg c "$1" '[.health[].code | select(startswith("SKEIN_ORDER"))] | join(" ") == $c'; }
notified() { jq -se --arg c "$1" --arg m "$2" 'any(.[].notices[]; .code == $c and (.message | contains($m)))' "$GOT/json"; }
refused() { ! "${@:2}" 2>"$WORK/refused" && grep -F -- "$1" "$WORK/refused"; } # TEXT COMMAND...
publish() { skein cert publish --directory "$PKI"; }
issue() { skein cert issue --directory "$PKI" --person ada --roles admin "$@" && publish; }

check "a cluster starts" sim_of_own --hosts 3 --guests 6 --speed 20 --evaluate 1 --policies thermal_relief \
    --agent-config "$SIM_FOLDER/notices.conf"
check "its policy is manual" wait_until 30 policy thermal_relief '.automation.level == "manual" and (.shipped_differs | not)'
check "an operator cannot change that" refused "no role" skein policy auto thermal_relief $(as operator)
check "each automatic plan is to be announced" wait_until 10 skein config set notices.plans each $(as admin)
check "a second admin is added" issue --out "$ADA"
check "and makes the policy automatic" wait_until 10 skein policy auto thermal_relief --max-actions 9 --key "$ADA/ada.key"
check "the list shows the level" prints "automatic until revoked, up to 60 migrations per hour" skein policy list

{ cat "$REPO/policies/thermal_relief.lua" && echo "-- another release"; } >"$SIM_FOLDER/other.lua"
check "an order for another version is refused" refused "would cover nothing" \
    skein order add --policy-file "$SIM_FOLDER/other.lua" --moves-per-hour 5 $(as admin)
check "that version is promoted" skein policy promote --param limit=70 "$SIM_FOLDER/other.lua" $(as admin)
check "the level is suspended" policy thermal_relief '.automation.level == "suspended" and .shipped_differs'
check "the order is flagged" prints "covers nothing" skein order list
check "and reported" wait_until 20 notified SKEIN_ORDER_INEFFECTIVE "is active"
check "one command carries the level over" skein policy auto thermal_relief --key "$ADA/ada.key"
check "which ends the finding" findings ""
check "one command activates the shipped version" skein policy auto --upgrade thermal_relief --key "$ADA/ada.key"
check "with the same parameters" policy thermal_relief '.automation.level == "auto" and (.shipped_differs | not) and .active.params == {limit: 70}'
check "the list shows all parameter values" policy thermal_relief '.values | .limit == 70 and .inlet_limit == 32'
check "and the same limits" eval 'skein order list -o json | jq -e "[.orders[].max_actions] == [9]"'

outdated() { skein status -o json | jq -e 'any(.health[]; .code == "SKEIN_POLICY_OUTDATED")'; }
check "a released night policy is active" skein policy auto "$REPO/tests/lua/released/night_consolidation.lua" $(as admin)
check "and the status says that the shipped one behaves differently" wait_until 10 outdated
check "the admin upgrades it, and keeps the morning" skein policy auto --upgrade --param wake_all=true night_consolidation $(as admin)
check "which ends that finding" wait_until 10 fails outdated
check "the night policy is made manual" skein policy manual night_consolidation $(as admin)
check "where an upgrade" skein policy manual --upgrade night_consolidation $(as admin)
check "keeps the parameters too" policy night_consolidation '.automation.level == "manual" and .active.params.wake_all'

openssl x509 -in "$ADA/ada.pem" -pubkey -noout >"$SIM_FOLDER/ada.pub"
check "the admin's certificate is renewed" issue --public-key "$SIM_FOLDER/ada.pub" --out "$RENEWED"
check "and signs the roster again" eval 'skein roster set --directory "$PKI" --resign --key "$ADA/ada.key" --cert "$RENEWED/ada.pem" && publish'
sim ctl heat hv2 99 >/dev/null
check "a hot host is relieved without approval, which is announced" wait_until 90 notified SKEIN_PLAN_AUTOMATIC "from hv2 to"
sim ctl heat hv2 auto >/dev/null
check "the new certificate is revoked" eval 'skein roster set --directory "$PKI" --resign && skein cert revoke --directory "$PKI" "$RENEWED/ada.pem" && publish'
check "which suspends the level" wait_until 20 notified SKEIN_ORDER_INEFFECTIVE "a certificate of ada was revoked"
check "an approver makes the policy manual" skein policy manual thermal_relief $(as approver)
check "which ends the finding" findings ""

check "a name means the active version" skein order add --policy-file thermal_relief --moves-per-hour 5 --lifetime 6 $(as admin)
check "the order's expiry is reported" wait_until 20 notified SKEIN_ORDER_EXPIRED "need manual approval"
check "a shipped policy is activated and made automatic" skein policy auto balance $(as admin)
check "the expired order is still reported" findings SKEIN_ORDER_EXPIRED
check "every guest runs, once" wait_until 30 all_guests_well
