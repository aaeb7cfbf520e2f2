#!/usr/bin/env bash
# The how-to guides on simulated hosts: every block that names this test is run as written, and its effect is checked.
#
# needs: simulated openssl
# duration: 125
set -eu
. "$(dirname "$0")/../lib/lib.sh"
SKEIN_SIM=dc1
. "$E2E/lib/sim.sh"
. "$E2E/lib/guide.sh"

jq -n '{schema: "skein.snapshot/1", cluster: "dc1", taken_at: "2026-11-22T12:00:00Z", seed: 1,
    hosts: [range(1; 5) | {name: "hv\(.)", state: "up", failure_domain: "dc/r\(.)", arch: "x86_64",
        cpu: {cores: 16, used_cores: 1, overcommit: 4, model: "EPYC-Milan"},
        temperature: {inlet_celsius: 24, cpu_celsius: 45, cpu_max_celsius: 90},
        memory: {total_mib: 65536, reserved_mib: 1024, used_mib: 2000}, migration_mbps: 10000, networks: ["br0"],
        storage: [{name: "ceph", shared: true, free_mib: 900000, total_mib: 1000000}], machines: ["pc-q35-7.2"]}],
    vms: [["web1", "hv1"], ["db1", "hv1"], ["db2", "hv2"]] | to_entries | map({name: .value[0], host: .value[1],
        uuid: "00000000-0000-4000-8000-00000000000\(.key)", tags: (if .key > 0 then {tier: "db", licence: "oracle"} else {} end),
        state: "running", persistent: true, vcpus: 1, memory_mib: 512, cpu_used_cores: 0.2, memory_used_mib: 300,
        dirty_mib_s: 2, wset_mib: 50, storage: ["ceph"], networks: ["br0"], machine: "pc-q35-7.2"})}' >"$SIM_FOLDER/fleet.json"
chmod 644 "$SIM_FOLDER/fleet.json"
check "a cluster starts" sim_of_own --https --snapshot "$SIM_FOLDER/fleet.json" --policies thermal_relief --evaluate 1
check "and knows its VMs" wait_until 30 guests_known 3
echo hv1 >"$WORK/eye"

# A workstation as skein setup leaves it: the identity directory, the admin's key, and self-approval.
cluster=$SIM_FOLDER/clusters/${SKEIN_SIM:-test}
ln -s "$cluster/pki" "$SIM_FOLDER/skein-identity"
terminal() {
    (cd "$SIM_FOLDER" && as_user env PATH="${SKEIN_BUILD:-$REPO/build}/bin:$PATH" SKEIN_CONFIG="$SIM_FOLDER/config" \
        SKEIN_CONTEXT=dc1 SKEIN_SOCKET="$cluster/hosts/hv1/agent.sock" bash -c "$1")
}
check "the admin has a context" terminal "unset SKEIN_CONTEXT
    skein user renew --directory skein-identity --out admin admin &&
    skein context import --directory skein-identity --tls-key '$PEOPLE/admin.key' admin"
check "self-approval is allowed" terminal 'skein roster set --one-person yes'

# follow PAGE [CHECK...]: runs the page's blocks. CHECK must hold after the last one.
followed=()
follow() {
    followed+=("$1.md")
    open_pages docs/30-how-to.sh "how-to/$1.md"
    check "$1" remaining_steps
    [ $# = 1 ] || check "$1: has its effect" wait_until 10 "${@:2}"
}
# A block may be refused for a moment, until the agents have learned the effect of the previous block.
remaining_steps() { while [ -e "$(next_block)" ]; do wait_until 5 step ""; done; all_steps_run; }
listed() { skein "$1" list | has "$2"; }
in_roster() { has "\"$1\"" <"$cluster/hosts/hv2/pki/skein/roster.json"; }
serial_of() { openssl x509 -noout -serial -in "$1" | cut -d= -f2; }
went_and_returned() { guest_on "$1" hv1 && [ "$(skein plan list | grep -c SUCCEEDED)" = "$2" ]; } # VM PLANS

follow migrate-vm went_and_returned web1 4
follow stop-skein fails listed rule web1
follow drain-host went_and_returned db1 8
follow history prints "drain of hv1" skein history db1
check "history: the monthly report lists the migrations" grep -q web1 "$SIM_FOLDER/moves.csv"
follow tags prints gpu=a100 skein host list -o wide
follow placement-rules listed rule db-apart
follow cluster-settings prints 10 skein config get limits.total
follow troubleshooting test -s "$SIM_FOLDER/bundle/post-mortem.md"
follow tune-migration
follow san-storage prints db1 skein vm except --list

cp "$REPO"/policies/examples/*.lua "$SIM_FOLDER"
mkdir "$SIM_FOLDER/week"
for hour in 10 11 12; do jq ".taken_at = \"2026-11-22T$hour:00:00Z\"" "$SIM_FOLDER/fleet.json" >"$SIM_FOLDER/week/$hour.json"; done
chmod -R a+rX "$SIM_FOLDER"/{*.lua,week}
follow test-policies test -s "$SIM_FOLDER/week.svg"

follow keep-hosts-cool listed policy '^thermal_relief .* emergencies'

follow automate-policies fails listed order thermal_relief
check "automate-policies: the promoted policy is active" listed policy '^balance '
check "the policy is retired" terminal 'skein policy revert balance'
check "an outdated version of the policy is active" terminal \
    "{ cat '$REPO/policies/thermal_relief.lua' && echo '-- outdated'; } >old.lua && skein policy promote old.lua"
follow upgrade listed policy '^thermal_relief .* auto '
follow rolling-updates listed order maintenance_drain
follow alertmanager listed order alert_relief
follow monitoring in_roster prometheus
follow approval-rules fails in_roster databases
follow logs test -s "$SIM_FOLDER/hv1.audit"
follow contexts
follow manage-users fails in_roster bob

check "a user is added" terminal 'skein user add eve'
follow stolen-key fails in_roster eve
sim agent stop hv4
unreachable() { skein host list -o json | jq -e '.hosts[] | select(.name == "hv4") | .alive | not'; }
check "a host dies" wait_until 30 unreachable
SERIAL=$(serial_of "$cluster/hosts/hv4/pki/skein/host.pem")
follow add-remove-hosts eval 'openssl crl -noout -text -in "$cluster/hosts/hv2/pki/skein/crl.pem" | has "$SERIAL"'

check "no VM was restarted or duplicated" all_guests_well
check "every page that names this test was run" diff <(printf '%s\n' "${followed[@]}" | sort) \
    <(cd "$REPO/docs/how-to" && grep -lF "tested: tests/e2e/docs/30-how-to.sh" -- *.md | sort)
