#!/usr/bin/env bash
# On simulated hosts: high availability while its tags, placement rules, approval rules and signer change.
#
# needs: simulated python3
# duration: 75
# covers: agent/core/inventory/ agent/core/needs/recover_plan agent/core/needs/store agent/core/driving/start_check agent/ctl/certificates/handover agent/ctl/certificates/roster_preview agent/ctl/config/live agent/ctl/orders/cmd_ha
# shellcheck disable=SC2046
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"

jq -n '{schema: "skein.snapshot/1", taken_at: "2026-11-22T12:00:00Z",
    hosts: [range(1; 4) | {name: "hv\(.)", state: "up", cpu: {cores: 16}, memory: {total_mib: 65536}, migration_mbps: 10000}],
    vms: [range(1; 4) | ["db\(.)", "hv\(.)"], ["web\(.)", "hv\(.)"]] | to_entries | map({name: .value[0], host: .value[1],
        uuid: "00000000-0000-4000-8000-00000000000\(.key)", state: "running", vcpus: 1, memory_mib: 512, cpu_used_cores: 0.2, dirty_mib_s: 1})}' \
    >"$SIM_FOLDER/fleet.json"
check "a cluster starts" sim_of_own --snapshot "$SIM_FOLDER/fleet.json"
EYE=hv1
check "and knows its VMs" wait_until 30 guests_known 6
identity=$SIM_FOLDER/clusters/${SKEIN_SIM:-test}/pki file=$SIM_FOLDER/skein.yaml

admin() { skein "$@" $(as admin); }
write_file() { # TAG
    jq -n --arg tag "$1" '{ha: {enabled: true, tags: [$tag]},
        tags: {vms: [range(1; 4) | {"db\(.)": {($tag): "yes", dba: "yes"}, "web\(.)": {($tag): "yes"}}] | add}}' >"$file"
    chmod 644 "$file"
}
protects() { skein status -o json | jq -e ".ha.protected == $1"; }
finding() { skein status -o json | jq -e --arg code "$1" 'any(.health[]; .code == $code)'; }
stays_protected() {
    local end=$((SECONDS + 5))
    while ((SECONDS < end)); do protects 6 >/dev/null || return 1; done
}

# ---- the selection ----

check "a misspelt tag is accepted" admin ha enable --yes --tag glod
check "but is a finding" wait_until 30 finding SKEIN_HA_UNPROTECTED
write_file gold
check "the file is applied" admin config apply --yes "$file"
check "all VMs are protected" wait_until 30 protects 6
check "the finding has ended" exits 1 finding SKEIN_HA_UNPROTECTED
write_file critical
check "the tag is renamed" admin config apply --yes --prune "$file"
check "no VM loses its protection meanwhile" stays_protected
check "a tag is removed" admin vm tag --yes web1 --remove critical
check "which ends that VM's protection" wait_until 20 protects 5

# ---- the signer ----

ada() { skein "$@" --key "$SIM_FOLDER/ada/ada.key"; }
remove_ada() { admin user remove --directory "$identity" "$@" ada </dev/null; }
signers() { for route in ha orders config tags; do skein api GET "/v1/$route"; done | jq -r '.. | .person? // empty'; }
has_signed_nothing() { ! signers | has "$1"; }
admin user add --directory "$identity" --roles admin --out "$SIM_FOLDER/ada" ada
check "an admin enables high availability" ada ha enable --yes --tag critical --fences-per-hour 2
check "makes a policy automatic" ada policy auto --yes thermal_relief
check "adds an order that expires" ada order add --yes --name nights --policy-file thermal_relief --moves-per-hour 9 --lifetime 2d
check "sets a secret" ada config set --yes prometheus.token handed-over
check "and a tag" ada vm tag --yes web1 critical=yes
check "and holds a VM" ada vm hold --yes web1 --for 1h --reason backup
check "and freezes the cluster" ada freeze --yes --for 1h --keep-ha
skein config export >"$SIM_FOLDER/before.yaml"
check "her certificate is not revoked" prints "high availability would stop" fails skein cert revoke --directory "$identity" --person ada
check "a script must decide about her policies" prints "with --take-over" fails remove_ada
check "a handover is whole or absent" interrupt_each_step admin handover ada "$identity"
check "another admin takes everything over" remove_ada --take-over
check "she has signed nothing that is in force" wait_until 10 has_signed_nothing ada
check "the hold is the other admin's" eval 'skein api GET /v1/holds | jq -e "[.holds[] | .vm, .person, .reason] == [\"web1\", \"admin\", \"backup\"]"'
check "and so is the freeze" eval 'skein api GET /v1/freezes | jq -e "[.freezes[] | .person, .suspends_ha] == [\"admin\", false]"'
check "who ends both" eval 'admin unfreeze && admin vm release --yes web1'
check "the configuration is the same" skein config diff "$SIM_FOLDER/before.yaml"
check "and so is the secret" prints unchanged admin config set --yes prometheus.token handed-over
check "the VMs stay protected" eval 'wait_until 20 protects 6 && stays_protected'

sim skein hv1 user add --directory "$identity" --roles admin --out "$SIM_FOLDER/ci" ci $(as admin)
check "a second admin enables high availability" skein ha enable --yes --tag critical --power-on --key "$SIM_FOLDER/ci/ci.key"
sim skein hv1 user remove --directory "$identity" --no-take-over ci $(as admin)
check "it stops if nobody takes it over" wait_until 30 finding SKEIN_HA_INEFFECTIVE
remedy() { skein status -o json | jq -r '.health[] | select(.code == "SKEIN_HA_INEFFECTIVE").remedy'; }
check "the remedy keeps the options" prints "skein ha enable --fence-timeout 120s --fences-per-hour 2 --power-on --tag critical" remedy
skein config export >"$SIM_FOLDER/exported.yaml"
check "the export has only the configuration" lacks problem "$SIM_FOLDER/exported.yaml"
check "the cluster differs from it" exits 1 skein config diff "$SIM_FOLDER/exported.yaml"
check "the file is applied again" admin config apply --yes "$file"
check "which restores the protection" wait_until 30 protects 6

# ---- an approval rule, and a leader that has never seen the VMs ----

echo '[{"name": "dba", "classes": ["recovery"], "tags": {"dba": "yes"}, "approvers": 1}]' >"$SIM_FOLDER/gates.json"
sim skein hv1 roster set --directory "$identity" --gates "$SIM_FOLDER/gates.json" $(as admin)
sim skein hv1 cert publish --directory "$identity"
lost=$(planner_now)
db=db${lost#hv} web=web${lost#hv} EYE=hv$((${lost#hv} % 3 + 1))
runs() { world | jq -e --arg g "$1" '.guests[] | select(.name == $g) | .running == 1'; }
waiting_plan() { skein plan list -o json | jq -er '[.plans[] | select(.state == "PENDING_APPROVAL")][0].id // empty'; }
sim power "$lost" off
echo 'ha: {enabled: no}' >"$SIM_FOLDER/off.yaml"
warns_of() { # VMS COMMAND...
    local output
    output=$("${@:2}" 2>&1) && [[ $output == *"gives up the restart"*"enable it again: $1"*"run: skein vm start VM"* ]]
}
check "a file that disables it warns of the lost VMs" wait_until 60 warns_of "$db, $web" skein config apply --dry-run "$SIM_FOLDER/off.yaml"
check "the leader's host is confirmed to be off" wait_until 60 admin ha confirm --yes "$lost"
check "the VM without an approval rule restarts" wait_until 30 runs "$web"
check "the other VM has a plan of its own" wait_until 30 waiting_plan
check "and is still down" exits 1 runs "$db"

plan=$(waiting_plan)
forbidden=$(skein plan show "$plan" | sed -n "s/.*start $db .*-> \(hv[0-9]\).*/\1/p")
check "a rule forbids the planned host" admin rule add --force --yes --type not-on --vms "$db" --hosts "$forbidden" licence
check "the outdated plan is approved" skein plan approve --yes "$plan" $(as approver)
check "and ends" wait_until 40 plan_ended "$plan"
check "without starting the VM" exits 1 runs "$db"
check "a new plan follows" wait_until 30 waiting_plan
check "and is approved" skein plan approve --yes "$(waiting_plan)" $(as approver)
check "the VM restarts" wait_until 30 runs "$db"
check "on the other host" test "$(guest_host "$db")" != "$forbidden"

# ---- disabled and enabled again while a host is lost ----

sim power "$lost" on
check "the host returns" wait_until 60 eval '! finding SKEIN_HOST_LOST && protects 6'
lost=$(guest_host "$db")
EYE=hv$((${lost#hv} % 3 + 1))
vm_state() { skein ha status -o json | jq -e --arg vm "$db" ".vms[] | select(.name == \$vm) | $1"; }
check "the inventory has recorded the restart" wait_until 30 vm_state '.availability == "running"'
sim power "$lost" off
check "another host is lost" wait_until 60 vm_state '.availability == "unknown"'
check "skein ha disable warns of its VMs" warns_of db admin ha disable --yes
check "the file enables it again" admin config apply --yes "$file"
check "the VMs' reason names the cause" wait_until 30 vm_state '.obstacle.reason | contains("disabled afterwards")'
