#!/usr/bin/env bash
# People hear when they are wanted, once, whoever plans; and an alert of a real Prometheus and Alertmanager leads to a move.
#
# needs: simulated curl node prometheus-alertmanager
# duration: 38
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"

STATE=$SIM_FOLDER/clusters/test GOT=$WORK/got
beside() { # NAME CMD...: until the test ends
    "${@:2}" >"$WORK/$1.log" 2>&1 </dev/null &
    at_exit kill $!
}

mkdir "$GOT"
touch "$GOT/is-down"
beside receivers node "$REPO/tests/page/receivers.mjs" "$GOT"
wait_until 10 test -s "$GOT/ports"
read -r web smtp <"$GOT/ports"
url=http://127.0.0.1:$web
cat >"$SIM_FOLDER/notices.conf" <<END
notices = { after_s = 4; console = "https://hv1:7443"; smtp = "smtp://127.0.0.1:$smtp"; ignore = [ "SKEIN_VOTER_DOWN", "SKEIN_HOT_CPU" ];
    to = [ "$url/hangs", "$url/json", "$url/down/s3cret", "slack:$url/slack", "teams:$url/teams", "mattermost:$url/mattermost",
           "ntfy:$url/ops", "mail:ops@example.org" ]; };
END
check "a cluster comes up" sim_of_own --hosts 4 --guests 12 --https --policies alert_relief --evaluate 30 --agent-config "$SIM_FOLDER/notices.conf"
export EYE=hv4
net=$(cat "$STATE/net")

# told STATE CODE ABOUT [RECEIVER]: how often
told() { jq -s --arg n "$1 $2 $3" '[.[].notices[] | select("\(.state) \(.code) \(.about)" == $n)] | length' "$GOT/${4-json}"; }
once() { [ "$(told "$@")" = 1 ]; }

# ---- from a temperature in Prometheus to a move
mkdir "$WORK/prometheus" "$WORK/alertmanager"
tls="ca_file: $STATE/hosts/hv1/pki/skein/machines.pem, cert_file: $PEOPLE/viewer.pem, key_file: $PEOPLE/viewer.key"
cat >"$WORK/rules.yml" <<'END'
groups: [{name: heat, rules: [{alert: HostHot, expr: 'skein_host_temperature_celsius{sensor="cpu"} > 95', labels: {severity: critical}}]}]
END
cat >"$WORK/prometheus.yml" <<END
global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [rules.yml]
alerting: {alertmanagers: [{static_configs: [{targets: ["127.$net.0.250:9093"]}]}]}
scrape_configs: [{job_name: skein, scheme: https, tls_config: {$tls, server_name: hv2}, static_configs: [{targets: ["127.$net.0.2:7443"]}]}]
END
cat >"$WORK/alertmanager.yml" <<END
route: {receiver: skein, group_by: [alertname], group_wait: 0s, group_interval: 2s}
receivers: [{name: skein, webhook_configs: [{url: "https://127.$net.0.4:7443/v1/alerts?expire_seconds=600", http_config: {tls_config: {$tls, server_name: hv4}}}]}]
END
beside prometheus prometheus --config.file "$WORK/prometheus.yml" --storage.tsdb.path "$WORK/prometheus" --web.listen-address "127.$net.0.250:9090"
beside alertmanager prometheus-alertmanager --config.file "$WORK/alertmanager.yml" --storage.path "$WORK/alertmanager" \
    --web.listen-address "127.$net.0.250:9093" --cluster.listen-address ""
asks() {
    curl -sS --max-time 20 --resolve "hv4:7443:127.$net.0.4" --cacert "$STATE/hosts/hv1/pki/skein/machines.pem" \
        --cert "$PEOPLE/viewer.pem" --key "$PEOPLE/viewer.key" https://hv4:7443/v1/alerts "$@"
}
firing() { asks --fail | jq -e --argjson n "$1" '.alerts | length == $n'; }

check "without a standing order no alert is taken" prints "skein order add --alerts-from viewer" asks -d '{"alerts": []}'
# shellcheck disable=SC2046
check "an admin lets alerts in" wait_until 20 skein order add --policy-file "$REPO/policies/alert_relief.lua" --alerts-from viewer $(as admin)
sim ctl heat hv2 99 >/dev/null
check "the alert arrives" wait_until 30 firing 1
check "a plan waits" wait_until 20 plan_waits thermal
plan=$(cat "$WORK/plan")
check "with the alert as its reason" prints "alert HostHot about hv2 (critical)" skein plan show "$plan"

# ---- people hear of it
check "that it waits is told, though one receiver hangs and one fails" wait_until 20 once open SKEIN_PLAN_WAITS "$plan"
for receiver in slack teams mattermost root mail; do
    check "with command and page: $receiver" wait_until 10 grep -q "skein plan approve $plan.*https://hv1:7443/#/plan/$plan" "$GOT/$receiver"
done
check "ntfy gets its topic" jq -se 'all(.topic == "ops")' "$GOT/root"
first=$(planner_now)
check "the log names the receiver that fails" wait_until 10 grep -q 'cannot deliver notifications to notices.to\[2\] (json): 127.0.0.1 returned status 503' "$STATE/hosts/$first/agent.log"
check "but not its secret" lacks s3cret "$STATE/hosts/$first/agent.log"

check "the other receivers hear of it" wait_until 20 once open SKEIN_RECEIVER_FAILS 'notices.to[2]'

sim agent kill "$first"
check "another one plans" wait_until 20 planner_other_than "$first"
check "it tells that the first is silent" wait_until 30 once open SKEIN_HOST_SILENT "$first"
check "but not again that the plan waits" once open SKEIN_PLAN_WAITS "$plan"
check "and it knows the alert" firing 1
check "the receiver that still fails is not reported as repaired" test "$(told over SKEIN_RECEIVER_FAILS 'notices.to[2]')" = 0
rm "$GOT/is-down"
check "the receiver that is back hears of it" wait_until 30 once open SKEIN_PLAN_WAITS "$plan" down
sim agent start "$first"
check "that the host is back is told" wait_until 30 once over SKEIN_HOST_SILENT "$first"

wait_until 30 plan_waits thermal
last=$(cat "$WORK/plan")
# shellcheck disable=SC2046
check "the approved plan moves a VM" skein plan approve "$last" --yes --wait $(as approver)
check "that the plan waits no more is told" wait_until 20 once over SKEIN_PLAN_WAITS "$plan"
sim ctl heat hv2 auto >/dev/null
check "the alert ends" wait_until 30 firing 0

# ---- nobody plans
sim agent kill hv2 hv3
check "the voter that is left says so" wait_until 30 once open SKEIN_NO_PLANNER ""
sim agent start hv2 hv3
check "and when it is over" wait_until 30 once over SKEIN_NO_PLANNER ""
check "no message came twice" jq -se 'map(.id) | length == (unique | length)' "$GOT/json"

sed "s|\"$url/hangs\", ||" "$STATE/hosts/hv1/agent.conf" >"$WORK/try.conf"
check "receivers can be tried" prints "notices.to[6] (mail): delivered" "${SKEIN_BUILD:-$REPO/build}/bin/skein-agent" -c "$WORK/try.conf" --try-notices
check "every guest runs, once" all_guests_well
