#!/usr/bin/env bash
# A sole operator migrates, drains and restores with one command each while a voter is down, and every agent shows the tags and the history.
#
# needs: simulated
# duration: 44
# shellcheck disable=SC2046
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/sim.sh
. "$E2E/lib/sim.sh"

jq -n '{schema: "skein.snapshot/1", taken_at: "2026-11-22T12:00:00Z",
    hosts: [range(1; 5) | {name: "hv\(.)", state: "up", cpu: {cores: 32}, memory: {total_mib: 65536}, migration_mbps: 10000}],
    vms: [["web1", "hv1"], ["db1", "hv1"], ["büro 1", "hv2"]] | to_entries | map({name: .value[0], host: .value[1], state: "running",
        persistent: true, uuid: "00000000-0000-4000-8000-00000000000\(.key)", vcpus: 2, memory_mib: 512, cpu_used_cores: 1})}' \
    >"$SIM_FOLDER/fleet.json"
cluster=$SIM_FOLDER/clusters/${SKEIN_SIM:-test}
SKEIN=${SKEIN_BUILD:-$REPO/build}/bin/skein

# on_terminal ANSWER ARGUMENTS: runs skein on a pseudo-terminal, and fails unless it asks exactly once.
on_terminal() {
    local status=0
    echo "$1" | as_user env SHELL=/bin/sh SKEIN_SOCKET="$cluster/hosts/hv4/agent.sock" \
        script -qec "$SKEIN $2 $(as admin)" /dev/null >"$WORK/terminal" || status=$?
    cat "$WORK/terminal"
    [ "$(grep -c 'y/N' "$WORK/terminal")" = 1 ] || return 9
    return $status
}
allow_self_approval() {
    as_user "$SKEIN" roster set --directory "$cluster/pki" --one-person yes
    skein cert publish --directory "$cluster/pki"
    wait_until 10 eval 'skein status -o json | jq -e .one_person'
}
request_then_approve() {
    local plan
    plan=$(skein migrate --yes "büro 1" hv4 $(as admin))
    plan_is "$plan" PENDING_APPROVAL
    skein plan approve --yes --wait=60 "$plan" $(as admin)
}
doctor() { skein doctor "$@" -o json || [ $? = 1 ]; } # a test machine may have findings
history_is() { skein history "${@:3}" -o json | jq -e "[.records[] | $1] | ., . == $2"; } # FILTER EXPECTED ARGUMENTS...
same_history() { diff <(EYE=hv1 skein history -o json) <(EYE=hv4 skein history -o json); }
stale_hosts_are() { skein host list -o json | jq -e "[.hosts[] | select(.stale).name] | ., . == $1"; }

check "four hosts, of which three vote" sim_of_own --snapshot "$SIM_FOLDER/fleet.json" --voters 3 --speed 20 --evaluate 1
check "know their guests" wait_until 30 guests_known 3
check "self-approval is allowed" allow_self_approval
check "a script can still request a plan and approve it later" request_then_approve
check "a host that does not vote has current data of all hosts" wait_until 10 stale_hosts_are '[]'
check "and forwards a check to the VM's host" prints '"host": "hv1"' doctor web1 hv2
check "or to a named host" prints '"host": "hv2"' doctor hv2
check "it reads another host's audit log" eval 'skein audit list --host hv2 -o json | jq -e "any(.entries[].record; .event == \"move.started\")"'
check "and the snapshot of a plan" eval 'skein plan replay "$(skein plan list -o json | jq -r ".plans[0].id")"'

check "a VM is tagged" skein vm tag db1 licence=oracle $(as operator)
check "and so is a host" skein host tag hv2 licence=oracle $(as operator)
check "a viewer cannot tag" prints DENIED fails skein vm tag db1 licence=none $(as viewer)
check "a rule selects by these tags" skein rule add --type not-on --select licence=oracle --select-hosts licence=oracle no-oracle $(as operator)
check "and applies at once" prints no-oracle fails skein migrate db1 hv2 $(as operator)
check "it is not reported as unmatched" lacks UNMATCHED < <(skein status)
check "the host's tag is removed" skein host tag hv2 --remove licence $(as operator)
check "but not twice" prints "hv2 has no tag" fails skein host tag hv2 --remove licence $(as operator)

sim power hv3 off
sim agent stop hv1 hv2
check "without a leader, the status is marked as stale" wait_until 20 eval 'skein status -o json | jq -e .stale'
check "and so are the other hosts" stale_hosts_are '["hv1", "hv2", "hv3"]'
check "and a VM is not said to be missing" prints "no leader is available" fails skein migrate web1 hv2 $(as admin)
sim agent start hv1 hv2
check "two voters restart while the third stays down" wait_until 60 guests_known 3

check "a declined migration fails" exits 1 on_terminal n "migrate web1 hv2"
check "and its plan is cancelled" eval 'skein plan list -o json | jq -e ".plans[0].state == \"CANCELLED\""'
check "a declined drain fails" exits 1 on_terminal n "drain hv1"
check "and changes nothing" eval 'skein drain --list -o json | jq -e ". == []"'
check "a drain asks once" on_terminal y "drain hv1 --reason DIMM"
check "and empties the host" fails guest_on db1 hv1
check "its report names the user" prints "ordered by admin: drain of hv1: DIMM" skein report
check "a restore asks once" on_terminal y "restore hv1"
check "and brings the VMs back" guest_on db1 hv1
check "a migration asks once" on_terminal y "migrate web1 hv2"
check "and runs" guest_on web1 hv2
check "a script migrates with --yes --wait" skein migrate --yes --wait=60 web1 hv1 $(as admin)

check "and drains" skein drain --yes --wait=60 hv1 $(as admin)
check "a VM is held on its new host" skein vm hold --for 1h db1 $(as admin)
check "a restore does not wait for a held VM" prints "db1 does not return to hv1 now" skein restore --yes --wait=20 hv1 $(as admin)
check "but brings back the VM that a user had migrated" guest_on web1 hv1

check "the VM's tag has survived restarts and migrations" prints licence=oracle skein vm list -o wide
check "the history says who moved a VM and why" history_is 'select(.state != "CANCELLED") | [.cause, .person]' \
    '[["drain", "admin"], ["restore", "admin"], ["request", "admin"], ["request", "admin"], ["drain", "admin"], ["restore", "admin"]]' web1
check "and lists the declined migration" history_is 'select(.state == "CANCELLED").to' '["hv2"]' web1
check "and what was ordered of a host" history_is 'select(.vm == null and .cause != "alarm").event' '["drain", "restore", "drain", "restore"]' hv1
check "it finds any name" history_is .to '["hv4"]' "büro 1"
check "and filters by user" history_is .event '["tag", "tag", "rule-add", "tag"]' --user operator
check "a misspelt name is refused" prints 'did you mean "db1"' fails skein history dbb1
check "every agent gives the same history" same_history
check "the held VM is released" skein vm release db1 $(as admin)
check "and then returns" skein restore --yes --wait=60 hv1 $(as admin)
check "to its host" guest_on db1 hv1
rolls_back_alone() {
    local plan
    plan=$(skein migrate --yes --wait=60 -o json db1 hv4 $(as admin) | jq -er .id)
    skein plan rollback --yes --wait=60 "$plan" $(as admin)
    fails guest_on db1 hv4
}
check "a script rolls a plan back with --yes --wait" rolls_back_alone
own_policy_is_automatic() {
    sed 's/name = "thermal_relief"/name = "mine"/' "$REPO/policies/thermal_relief.lua" >"$SIM_FOLDER/mine.lua"
    skein policy auto "$SIM_FOLDER/mine.lua" $(as admin)
    skein policy list | has '^mine .* auto '
}
check "one command activates an own policy and makes it automatic" own_policy_is_automatic

sim ctl fate web1 stuck >/dev/null
check "a migration does not converge" skein migrate --yes -o json web1 hv4 $(as admin)
slow=$(skein plan list -o json | jq -r '.plans[0].id')
skein plan approve --yes "$slow" $(as admin) >/dev/null
check "and occupies its destination" wait_until 20 guest_moves web1
queued=$(skein migrate --yes db1 hv4 $(as admin))
skein plan approve --yes "$queued" $(as admin) >/dev/null
check "a second migration says what it waits for" wait_until 10 prints "db1 is held back by limits.inflow_per_host" skein why db1
for plan in "$queued" "$slow"; do skein plan cancel --yes --wait=60 "$plan" $(as admin) >/dev/null; done
check "no VM was restarted or duplicated" all_guests_well

require_two_admins() {
    as_user "$SKEIN" cert issue --directory "$cluster/pki" --person boss --roles admin --out "$PEOPLE"
    as_user "$SKEIN" roster set --directory "$cluster/pki" --threshold 2 --key "$PEOPLE/admin.key"
    as_user "$SKEIN" roster sign --directory "$cluster/pki" --key "$PEOPLE/boss.key"
    skein cert publish --directory "$cluster/pki"
}
sim power hv3 on
check "the roster requires two admins" require_two_admins
cat >"$SIM_FOLDER/qa.xml" <<'XML'
<domain type='kvm' xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'>
  <name>qa1</name><memory unit='MiB'>32</memory><os><type>hvm</type></os>
  <qemu:commandline>
    <qemu:arg value='-no-reboot'/>
  </qemu:commandline>
</domain>
XML
plan=$(skein vm start --xml "$SIM_FOLDER/qa.xml" --host hv1 --privileged --yes $(as admin))
check "a privileged plan says so" prints PRIVILEGED skein plan show "$plan"
check "and counts the admins" prints "approvals: 1 of 2" skein plan show "$plan"
check "an approver sees the QEMU argument" prints '<qemu:arg value="-no-reboot"/>' skein plan approve --yes "$plan" $(as approver)
check "the requester's approval is not enough" prints "another admin must approve it" eval 'skein plan approve --yes "$plan" $(as admin) | tail -n 1'
check "a second admin's is" eval 'skein plan approve --yes -o json "$plan" $(as boss) | jq -e ".state != \"PENDING_APPROVAL\""'
