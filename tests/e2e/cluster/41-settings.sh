#!/usr/bin/env bash
# Cluster settings take effect at once on every host, also on one that joins later, and never reveal a secret. In a cluster
# of two hosts, the host that is not a voter reports the loss of the voter.
#
# needs: simulated curl node
# duration: 27
# shellcheck disable=SC2046
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"

STATE=$SIM_FOLDER/clusters/${SKEIN_SIM:-test} GOT=$WORK/got
mkdir "$GOT"
touch "$GOT/is-down"
node "$REPO/tests/page/receivers.mjs" "$GOT" >"$WORK/receivers.log" 2>&1 </dev/null &
at_exit kill $!
wait_until 10 test -s "$GOT/ports"
read -r web smtp <"$GOT/ports"
url=http://127.0.0.1:$web

config() { skein config "$@" $(as admin); }
refused() { ! "${@:2}" 2>"$WORK/refused" && grep -F -- "$1" "$WORK/refused" && lacks s3cret "$WORK/refused"; } # TEXT COMMAND...
value_is() { [ "$(skein config get "$1")" = "$2" ]; }
finding() { skein status -o json | jq -e --arg c "$1" --arg m "$2" 'any(.health[]; .code == $c and (.message | contains($m)))'; }
healthy() { skein status -o json | jq -e 'all(.health[]; .severity == "info")'; }
notified() { jq -se --arg n "$1" --arg m "${2-}" 'any(.[].notices[]; "\(.state) \(.code)" == $n and (.message | contains($m)))' "$GOT/json"; }
api() { curl -sS --fail --unix-socket "$STATE/hosts/hv1/agent.sock" "http://skein$1"; }

check "a cluster of two hosts starts" sim_of_own --hosts 2 --guests 4
export EYE=hv1
sim agent stop hv2
rm -r "$STATE/hosts/hv2/state"
echo 'limits = { total = 3; };' >>"$STATE/hosts/hv2/agent.conf"

check "an operator cannot change a setting" refused "requires the admin role" skein config set limits.total 2 $(as operator)
check "a misspelt key is refused" refused "did you mean limits.total?" config set limit.total 2
check "so is a key of a single host" refused "agent.conf" config set mesh.listen 127.0.0.1:1
check "a value out of range" refused "from 1 to 10000" config set limits.total 0
check "a program as receiver" refused "cannot run a program" config set notices.to command:/bin/true
check "a receiver without a key" refused "has no key" config set "$url/s3cret?a=b"
check "and a receiver that fails its test" refused "returned status 503" config set notices.to "$url/down/s3cret"
check "none of these was stored" eval 'skein config show -o json | jq -e "all(.settings[]; .source != \"cluster\")"'

check "one command adds and tests a receiver" prints "delivered a test notification" config set notices.to "$url/json"
check "which has received the test" notified "open SKEIN_TRIAL"
check "several settings change together" config set notices.after_s=1 plans.lifetime_s 2h limits.moves_per_hour " 7 " \
    notices.smtp "smtp://127.0.0.1:$smtp" notices.smtp_password s3cret
check "a duration is converted" value_is plans.lifetime_s 7200
check "the planner uses a new limit at once" eval 'api /v1/snapshot | jq -e ".limits.moves_per_hour == 7"'
check "a mail receiver uses the cluster's server" config set notices.to.mail mail:ops@example.org
from_input() { echo "$url/down/s3cret" | config set --no-test notices.to.oncall -; }
check "a secret is read from standard input" from_input

sim agent start hv2
check "a setting that differs between hosts is reported" wait_until 20 notified "open SKEIN_SETTINGS_DIFFER" \
    'hv2: limits.total is "3", but "5" on the leader hv1'
check "the failing receiver is reported to the others" wait_until 20 notified "open SKEIN_RECEIVER_FAILS" notices.to.oncall
check "and in the metrics" eval 'api /metrics | has "^skein_health_alert{code=\"SKEIN_RECEIVER_FAILS\""'
check "and by the test" refused "notices.to.oncall (json): hv1 cannot deliver" config test
rm "$GOT/is-down"
check "a cluster setting overrides the files" config set limits.total 4
check "both findings end" wait_until 30 healthy

for path in /v1/{config,status,hosts,snapshot,audit/export,events/recent} /metrics; do api "$path"; done >"$WORK/public"
skein config show >>"$WORK/public"
check "the audit log names the keys" grep -q 'set notices.to.oncall' "$WORK/public"
check "no response and no log contains a secret" lacks s3cret "$WORK/public" "$STATE"/hosts/*/agent.log
check "only the agent can read the files that do" eval 'grep -rl s3cret "$STATE/hosts" | xargs stat -c %a | sort -u | diff - <(echo 600)'
check "a removed setting falls back to the default" prints "plans.lifetime_s is now 3600 (default)" config unset plans.lifetime_s

sim agent kill hv1
check "the new host reports the loss of the only voter" wait_until 40 notified "open SKEIN_NO_PLANNER" "unreachable voters: hv1"
export EYE=hv2
check "and its status agrees" finding SKEIN_NO_PLANNER "reaches 0 of 1 voters"
sim agent kill hv2
: >"$GOT/json"
sim agent start hv2
check "a host that restarts without a quorum still has the receivers" wait_until 30 notified "open SKEIN_NO_PLANNER"
sim agent start hv1
check "and reports the recovery" wait_until 30 notified "over SKEIN_NO_PLANNER"
check "the voter has kept the settings" value_is limits.total 4
