# shellcheck shell=bash disable=SC2046
# unattended.sh - a simulated cluster that runs without an operator: real agents and certificates, an issuer, two receivers,
# an automatic thermal policy, and a date that the test can advance. Source lib.sh and sim.sh first.
#
# libfaketime shifts the date of the agents and of the skein command. Monotonic clocks, and so all timeouts, stay real.

STATE=$SIM_FOLDER/clusters/${SKEIN_SIM:-test} GOT=$WORK/got
PKI=$STATE/pki BIN=${SKEIN_BUILD:-$REPO/build}/bin
LIBFAKETIME=$(dpkg -L libfaketime | grep '/libfaketimeMT\.so')
DAY=86400

# dated CLOCK CMD...: runs CMD with the date of a host, or of the "workstation"
dated() {
    as_user env LD_PRELOAD="$LIBFAKETIME" FAKETIME_TIMESTAMP_FILE="$SIM_FOLDER/clocks/$1" FAKETIME_NO_CACHE=1 \
        FAKETIME_DONT_FAKE_MONOTONIC=1 "${@:2}"
}
set_clock() { echo "+$2" >"$SIM_FOLDER/clocks/.new" && mv "$SIM_FOLDER/clocks/.new" "$SIM_FOLDER/clocks/$1"; } # CLOCK SECONDS
seconds_ahead() { tr -d + <"$SIM_FOLDER/clocks/workstation"; }
advance_to() { for clock in workstation hv{1..6}; do set_clock "$clock" "$1"; done; } # SECONDS
advance_by() { advance_to $(($(seconds_ahead) + $1)); }

address_of() { echo "127.$(cat "$STATE/net").0.${1#hv}"; }
start_agent() { for host in "$@"; do dated "$host" "$REPO/deploy/sim" agent start "$host"; done; }
tool() { (cd "$SIM_FOLDER" && dated workstation "$BIN/skein" "$@"); }                      # without an agent
admin() { (cd "$SIM_FOLDER" && dated workstation env SKEIN_CONFIG="$SIM_FOLDER/admin" timeout 90 "$BIN/skein" "$@"); } # over HTTPS
health() { skein status -o json | jq -c '[.health[] | select(.severity != "info")]'; }
healthy() { skein status -o json | jq -e '[.health[], .expected[] | select(.severity != "info")] | if . == [] then true else ., false end'; }
# notified STATE CODE [TEXT]
notified() { jq -se --arg n "$1 $2" --arg m "${3-}" 'any(.[].notices[]; "\(.state) \(.code)" == $n and (.message | contains($m)))' "$GOT/json"; }

make_issuer() { # HOST, whose agent is stopped
    tool cert issuer --directory "$PKI" --host "$1" --out "$STATE/hosts/$1/issuer"
    echo "issuer = { listen = \"$(address_of "$1"):7444\"; cert = \"$STATE/hosts/$1/issuer/issuer.pem\";" \
        "key = \"$STATE/hosts/$1/issuer/issuer.key\"; };" >>"$STATE/hosts/$1/agent.conf"
}

# Of the six simulated machines, hv1 to hv3 form the cluster and run the VMs. The cluster gets its policies from $1.
unattended_cluster() {
    mkdir -m 755 "$SIM_FOLDER/clocks"
    advance_to 0
    jq -n '{schema: "skein.snapshot/1", cluster: "dc1", taken_at: "2026-11-22T12:00:00Z", seed: 1,
        hosts: [range(1; 7) | {name: "hv\(.)", state: "up", failure_domain: "dc/r\(.)", arch: "x86_64",
            cpu: {cores: 16, used_cores: 1, overcommit: 4, model: "EPYC-Milan"},
            temperature: {inlet_celsius: 24, cpu_celsius: 45, cpu_max_celsius: 105},
            memory: {total_mib: 65536, reserved_mib: 1024, used_mib: 2000}, migration_mbps: 10000, networks: ["br0"],
            storage: [{name: "ceph", shared: true, free_mib: 900000, total_mib: 1000000}], machines: ["pc-q35-7.2"]}],
        vms: [range(6) | {name: "vm\(.)", host: "hv\(. % 3 + 1)", uuid: "00000000-0000-4000-8000-00000000000\(.)",
            state: "running", persistent: true, vcpus: 2, memory_mib: 512, cpu_used_cores: 1, memory_used_mib: 300,
            dirty_mib_s: 2, wset_mib: 50, storage: ["ceph"], networks: ["br0"], machine: "pc-q35-7.2"}]}' >"$SIM_FOLDER/fleet.json"
    chmod 644 "$SIM_FOLDER/fleet.json"
    sim up --snapshot "$SIM_FOLDER/fleet.json" --speed 60 --evaluate 1 --voters 3 --https --policies thermal_relief
    sim agent kill
    rm -r "$STATE"/hosts/*/{state,pki}
    sed -i -e 's/voters = \[[^]]*\]/voters = [ "hv1", "hv2", "hv3" ]/' -e "s|\"$REPO/policies\"|\"$1\"|" "$STATE"/hosts/*/agent.conf
    tool roster set --directory "$PKI" --one-person yes
    for host in hv1 hv2 hv3; do
        tool cert issue --directory "$PKI" --host "$host" --dns "$host" --ip "$(address_of "$host")" --agent-only --out "$STATE/hosts/$host/pki"
    done
    make_issuer hv1
    start_agent hv1 hv2 hv3
    echo hv2 >"$WORK/eye"
    wait_until 30 planner_known
    wait_until 10 admin context add dc1 --url "https://$(address_of hv2):7443" --tls-ca "$PKI/machines.pem" \
        --tls-cert "$PKI/people/admin.pem" --tls-key "$PKI/people/admin.key" --directory "$PKI"
    read -r web _ <"$GOT/ports"
    wait_until 10 admin config set notices.to "http://127.0.0.1:$web/json" notices.to.chat "slack:http://127.0.0.1:$web/down" \
        notices.after_s 1 notices.plans each issuer.from "$(address_of hv1):7444"
    wait_until 10 admin policy auto --param limit=75 thermal_relief
}

voters() { skein status -o json | jq -c '[.voters[].host]'; }
add_host() { # HOST ISSUER
    local token
    token=$(admin token create --host "$1" --role agent --replace --ip "$(address_of "$1")" --root "$PKI/machines.pem")
    tool join "$token" --from "$(address_of "$2"):7444" --host "$1" --agent-only --out "$STATE/hosts/$1/pki"
    [ "$1" != hv4 ] || make_issuer hv4
    # As skein setup does, because a new host cannot verify the signatures of revoked voters.
    sed -i "s/voters = \[[^]]*\]/voters = $(voters)/" "$STATE/hosts/$1/agent.conf"
    start_agent "$1"
    wait_until 20 eval "skein host list -o json | jq -e '.hosts[] | select(.name == \"$1\") | .state == \"up\"'"
    wait_until 20 eval "[ \"\$(EYE=$1 voters)\" = \"\$(voters)\" ]"
}

# The busiest host overheats, and the policy moves a VM off it without approval.
automation_acts() {
    local host before
    host=$(world | jq -r '[.guests[].host] | group_by(.) | max_by(length)[0]')
    before=$(automatic_plans)
    sim ctl heat "$host" 90
    wait_until 40 eval "(($before < \$(automatic_plans)))" || { skein status && return 1; }
    sim ctl heat "$host" auto
    notified open SKEIN_PLAN_AUTOMATIC "from $host to"
}
automatic_plans() { jq -s '[.[].notices[] | select(.code == "SKEIN_PLAN_AUTOMATIC")] | length' "$GOT/json"; }

mkdir "$GOT"
node "$REPO/tests/page/receivers.mjs" "$GOT" >"$WORK/receivers.log" 2>&1 </dev/null &
at_exit kill $!
wait_until 10 test -s "$GOT/ports"
