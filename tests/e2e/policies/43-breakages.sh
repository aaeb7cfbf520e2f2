#!/usr/bin/env bash
# Breaks, one at a time, each thing that automation depends on. Each time, the status must name the cause, a notification
# must arrive, and a shipped alert must fire on the agent's real metrics. After the repairs, automation must act again.
# The seed (SKEIN_SEED) draws the order and the hosts. The nightly form runs all breakages, and the other forms run five.
# usage: 43-breakages.sh [BREAKAGE...]
#
# needs: simulated curl libfaketime node openssl promtool
# duration: 130
# covers: agent/core/findings/ deploy/prometheus/
# timeout: 1800
# shellcheck disable=SC2317 # the functions are called by name
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"
. "$E2E/lib/unattended.sh"

# NAME: the health code, and text that names the cause. break_NAME and repair_NAME get a random host other than hv1.
declare -A EXPECTED=(
    [version]="ORDER_INEFFECTIVE is active"
    [signer_removed]="ORDER_INEFFECTIVE not in the roster"
    [signer_demoted]="ORDER_INEFFECTIVE ada"
    [order_expired]="ORDER_EXPIRED need manual approval"
    [policy_error]="POLICY_FAILS broken on purpose"
    [freeze]="FROZEN frozen by admin"
    [agent]="HOST_SILENT @"
    [hypervisor]="HYPERVISOR_SILENT @"
    [quorum]="NO_PLANNER no leader is elected"
    [clock]="CLOCK_SKEW its clock differs"
    [migrations]="BACKING_OFF failed"
    [receiver]="RECEIVER_FAILS notices.to.chat"
    [issuer]="ISSUER_UNAVAILABLE cannot connect"
    [settings]="SETTINGS_DIFFER limits.total"
    [host_certificate]="CERTIFICATE_ENDS @: the agent's certificate"
    [intermediate]="CERTIFICATE_ENDS hv1: the issuer's certificate"
    [user_certificate]="USER_CERTIFICATE_EXPIRES prometheus"
    [revocation_list]="CRL_EXPIRES no migration can start"
)

automatic() { wait_until 10 admin policy auto --upgrade thermal_relief; }
restart() { sim agent stop "$1" && start_agent "$1"; }
reload() { kill -HUP "$(cut -d ' ' -f 1 "$STATE/hosts/$1/agent")"; }
signed_by_ada() {
    rm -rf "$SIM_FOLDER/ada"
    admin user add --roles admin --out ada "$1"
    wait_until 10 admin policy auto --key "ada/$1.key" --cert "ada/$1.pem" thermal_relief
}

break_version() { admin policy promote --param limit=74 "$REPO/policies/thermal_relief.lua"; }
repair_version() { automatic; }
break_signer_removed() { signed_by_ada ada1 && admin user remove --no-take-over ada1; }
repair_signer_removed() { automatic; }
break_signer_demoted() { signed_by_ada ada2 && admin user set --roles viewer --no-take-over ada2; }
repair_signer_demoted() { automatic; }
break_order_expired() {
    admin policy manual thermal_relief
    admin order add --policy-file thermal_relief --moves-per-hour 9 --lifetime 1h
    advance_by 3660
}
repair_order_expired() { automatic; }
break_policy_error() {
    local fault='for _, h in ipairs(c.hosts) do if h.name == "hv1" and h.state == "cordoned" then error("broken on purpose") end end'
    sed "s/^function P.trigger(c)/& $fault/" "$REPO/policies/thermal_relief.lua" >"$SIM_FOLDER/broken.lua"
    admin policy promote --param limit=75 "$SIM_FOLDER/broken.lua"
    admin host cordon hv1
}
repair_policy_error() { admin host uncordon hv1 && automatic; }
break_freeze() { admin freeze --for 1d --reason test; }
repair_freeze() { admin unfreeze; }
break_agent() { sim agent kill "$1"; }
repair_agent() { start_agent "$1"; }
break_hypervisor() { sim ctl hang "$1" on; }
repair_hypervisor() { sim ctl hang "$1" off; }
break_quorum() { sim agent kill hv2 hv3; }
repair_quorum() { start_agent hv2 hv3; }
break_clock() { set_clock "$1" $(($(seconds_ahead) + 20)); }
repair_clock() { advance_by 20; }
# A fate lasts for one attempt, and a migration has several.
set_fates() { for vm in vm{0..5}; do as_user "$BIN/skein-sim" ctl --socket "$STATE/world.sock" fate "$vm" "$1"; done; }
break_migrations() {
    set_fates fail
    sim ctl heat "$(guest_host vm0)" 90
    wait_until 30 eval 'set_fates fail && skein plan list | has ONGOING'
    sim ctl speed 1 # the back-off must last until it has been reported
    wait_until 30 eval 'set_fates fail && status_names SKEIN_BACKING_OFF failed'
}
repair_migrations() {
    sim ctl speed 60
    for host in hv1 hv2 hv3; do sim ctl heat "$host" auto; done
    set_fates none
    wait_until 30 eval 'skein status -o json | jq -e ".running == []"'
    advance_by $DAY
}
# Only a delivery can fail, so there must be something to report.
break_receiver() { touch "$GOT/is-down" && break_freeze; }
repair_receiver() { rm "$GOT/is-down" && repair_freeze; }
break_issuer() {
    sed -i 's/^issuer = /#&/' "$STATE/hosts/hv1/agent.conf" && restart hv1
    for _ in 1 2; do advance_by 1000 && sleep 7; done
}
repair_issuer() { sed -i 's/^#issuer = /issuer = /' "$STATE/hosts/hv1/agent.conf" && restart hv1 && advance_by 100; }
break_settings() { echo 'limits = { total = 1; };' >>"$STATE/hosts/$1/agent.conf" && restart "$1"; }
repair_settings() { admin config set limits.total 5; }
issue_host() { tool cert issue --directory "$PKI" --host "$1" --dns "$1" --ip "$(address_of "$1")" --agent-only --out "$STATE/hosts/$1/pki" "${@:2}" && reload "$1"; }
break_host_certificate() { admin config unset issuer.from && issue_host "$1" --days 1 && advance_by 70000; }
repair_host_certificate() { admin config set issuer.from "$(address_of hv1):7444"; }
issue_issuer() { rm -r "$STATE/hosts/hv1/issuer" && tool cert issuer --directory "$PKI" --host hv1 --out "$STATE/hosts/hv1/issuer" "$@" && reload hv1; }
break_intermediate() { issue_issuer --days 1 && advance_by 70000; }
repair_intermediate() { issue_issuer; }
break_user_certificate() {
    admin user add --days 1 --out prometheus prometheus
    admin host list --tls-cert prometheus/prometheus.pem --tls-key prometheus/prometheus.key
    advance_by 70000
}
repair_user_certificate() { admin user remove prometheus; }
# skein makes no short-lived list, so OpenSSL signs one with the same entries and the next number.
break_revocation_list() {
    local dir=$WORK/ca
    mkdir "$dir"
    csplit -sz -f "$dir/list" "$PKI/crl.pem" '/BEGIN X509 CRL/' '{*}'
    printf '[ca]\ndefault_ca = own\n[own]\ndatabase = %s\ncrlnumber = %s\ndefault_md = sha256\n' "$dir/index" "$dir/number" >"$dir/config"
    openssl crl -in "$dir/list00" -noout -text |
        awk '/Serial Number:/ { print "R\t400101000000Z\t200101000000Z\t" $3 "\tunknown\t/CN=" $3 }' >"$dir/index"
    printf '%04X\n' $(($(openssl crl -in "$dir/list00" -noout -crlnumber | sed 's/.*=\(0x\)\?/0x/') + 1)) >"$dir/number"
    openssl ca -config "$dir/config" -gencrl -crldays 20 -cert "$PKI/machines.pem" -keyfile "$PKI/machines.key" -out "$dir/list00"
    cat "$dir"/list0? >"$PKI/crl.pem"
    admin cert publish --directory "$PKI"
}
repair_revocation_list() { tool cert renew-crl --directory "$PKI" && admin cert publish --directory "$PKI"; }

status_names() { health | jq -e --arg c "$1" --arg m "$2" 'if any(.code == $c and (.message | contains($m))) then true else ., false end'; }

# Feeds the agent's health metrics to the shipped rules for 20 minutes, and expects a firing alert with this code.
alert_fires() {
    curl -sS --fail --unix-socket "$STATE/hosts/$(planner_now | grep . || echo hv1)/agent.sock" http://skein/metrics |
        sed -n 's/^\(skein_health_alert{.*}\) 1$/\1/p' |
        jq -Rs --arg rules "$REPO/deploy/prometheus/skein.rules.yml" --arg code "$1" '{rule_files: [$rules], tests: [{interval: "1m",
            input_series: [split("\n")[] | select(. != "") | {series: ., values: "1x20"}],
            promql_expr_test: [{expr: "max(ALERTS{alertstate=\"firing\",code=\"\($code)\"})", eval_time: "20m",
                exp_samples: [{labels: "{}", value: 1}]}]}]}' >"$WORK/rules.test.yml"
    promtool test rules "$WORK/rules.test.yml"
}

[ "${SKEIN_TEST_FORM-}" != nightly ] || : "${SKEIN_SEED:=$RANDOM}"
RANDOM=${SKEIN_SEED:=1}
note "SKEIN_SEED=$SKEIN_SEED"
mapfile -t chosen < <(printf '%s\n' "${!EXPECTED[@]}" | sort)
for ((i = ${#chosen[@]} - 1; i > 0; i--)); do
    k=$((RANDOM % (i + 1))) name=${chosen[i]}
    chosen[i]=${chosen[k]} chosen[k]=$name
done
[ "${SKEIN_TEST_FORM-}" = nightly ] || chosen=("${chosen[@]:0:5}")
[ $# = 0 ] || chosen=("$@")

check "a cluster is set up" unattended_cluster "$REPO/policies"
echo hv1 >"$WORK/eye"
check "and is healthy" wait_until 20 healthy
for name in "${chosen[@]}"; do
    host=hv$((2 + RANDOM % 2))
    read -r code cause <<<"${EXPECTED[$name]//@/$host}"
    : >"$GOT/json"
    check "$name: is broken" "break_$name" "$host"
    check "$name: the status names the cause" wait_until 20 status_names "SKEIN_$code" "$cause"
    check "$name: a notification names the cause" wait_until 20 notified open "SKEIN_$code" "$cause"
    check "$name: an alert fires" wait_until 5 alert_fires "SKEIN_$code"
    check "$name: is repaired" "repair_$name" "$host"
    check "$name: the cluster is healthy again" wait_until 20 healthy
    check "$name: which is announced" wait_until 20 notified over "SKEIN_$code"
done

# A new host believes the voters because of their signatures, which must outlast the certificates that made them.
replace_certificates() {
    for host in hv1 hv2 hv3; do
        cp "$STATE/hosts/$host/pki/skein/host.pem" "$SIM_FOLDER/old-$host.pem"
        issue_host "$host"
    done
    tool cert revoke --directory "$PKI" "$SIM_FOLDER"/old-hv?.pem
    wait_until 10 admin cert publish --directory "$PKI"
}
check "the voters' certificates are replaced and revoked" replace_certificates
check "a new host joins" add_host hv5 hv1
check "and a VM can migrate to it" admin migrate --yes --wait vm0 hv5
check "automation relieves a hot host" automation_acts
check "every guest runs, once" wait_until 20 all_guests_well
