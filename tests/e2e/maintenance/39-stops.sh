#!/usr/bin/env bash
# A drain whose order says what becomes of VMs that cannot move, on simulated hosts: the others move, then those are shut
# down, or saved; without such an order they stay and run. It may say otherwise of single VMs.
#
# needs: simulated
# duration: 55
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/sim.sh
. "$(dirname "$0")/../lib/sim.sh"

# gpu1 on hv1, gpu2 and gpu3 on hv2, and gpu4 on hv3 hold a device; web1 on hv1 can go anywhere.
jq -n '{schema: "skein.snapshot/1", cluster: "stops", taken_at: "2026-11-22T01:30:00Z",
    hosts: [range(1; 4) | {name: "hv\(.)", state: "up", failure_domain: "r\(.)", cpu: {cores: 16, model: "EPYC-Milan",
        usable_models: ["EPYC-Milan"]}, memory: {total_mib: 65536}, migration_mbps: 10000, storage: [{name: "ceph", shared: true}],
        networks: ["br"], arch: "x86_64", machines: ["q35"], qemu: "7.2.22", libvirt: "9.0.0"}],
    vms: [["web1", "hv1", []], ["gpu1", "hv1", [{type: "pci", migratable: false}]], ["gpu2", "hv2", [{type: "pci", migratable: false}]],
        ["gpu3", "hv2", [{type: "pci", migratable: false}]], ["gpu4", "hv3", [{type: "pci", migratable: false}]]]
        | to_entries | map({name: .value[0], uuid: "00000000-0000-4000-8000-00000000001\(.key)", host: .value[1], devices: .value[2],
        state: "running", persistent: true, vcpus: 1, cpu_used_cores: 0.1, memory_mib: 2048, memory_used_mib: 1024, dirty_mib_s: 2,
        wset_mib: 64, storage: ["ceph"], networks: ["br"], machine: "q35"})}' >"$SIM_FOLDER/world.json"
echo "gates = { hooks = \"$SIM_FOLDER/hooks\"; };" >"$SIM_FOLDER/extra"
chmod 644 "$SIM_FOLDER"/{world.json,extra}
mkdir -p "$SIM_FOLDER/hooks/roll"
echo '#!/bin/sh' >"$SIM_FOLDER/hooks/roll/patch"
chmod -R 755 "$SIM_FOLDER/hooks"
check "a cluster comes up" sim_of_own --snapshot "$SIM_FOLDER/world.json" --policies maintenance_drain --speed 5 --evaluate 1 \
    --agent-config "$SIM_FOLDER/extra"
EYE=hv3 PEOPLE=$SIM_FOLDER/clusters/test/people
check "five are known" wait_until 60 guests_known 5

vm_state() { skein vm list -o json | jq -r --arg v "$1" '.vms[] | select(.name == $v) | "\(.state) \(.host)"'; }
vm_is() { [ "$(vm_state "$1")" = "$2 $3" ]; }
approve() { # the plan of a drain that waits
    wait_until 60 plan_waits drain || return 1
    skein plan approve "$(cat "$WORK/plan")" --yes $(as approver)
}
ordered() { wait_until 20 skein drain "$@" $(as operator); } # until all voters are known to know of it
check "an unknown fallback is refused" exits 2 skein drain --fallback kill hv1 $(as operator)
check "a drain that shuts down what cannot move" ordered --fallback shutdown hv1
check "gets a plan" wait_until 60 plan_waits drain
check "skein why VM HOST answers for that host, not for the plan" wait_until 30 prints "Not to hv2" skein why gpu1 hv2
check "is planned and approved" approve
plan=$(cat "$WORK/plan")
check "the plan moves first, and shuts down then" eval 'skein plan show "$plan" -o json |
    jq -e "[.body.steps[].actions[] | [.type, .vm]] == [[\"migrate\", \"web1\"], [\"shutdown\", \"gpu1\"]]"'
check "it succeeds" wait_until 60 plan_is "$plan" SUCCEEDED
check "what could move runs elsewhere" eval '[ "$(guest_host web1)" != hv1 ]'
check "what could not is shut off, where it was" wait_until 20 vm_is gpu1 stopped hv1
check "the report says how a person would have done it" eval 'skein report "$plan" -o json |
    jq -e "any(.moves[]; .type == \"shutdown\" and (.virsh | endswith(\" shutdown gpu1\")) and .state == \"SUCCEEDED\")"'
audited() { sim skein "$1" audit list --limit 200 -o json | jq -e --arg e "$2" 'any(.entries[]; .record.event == $e)'; }
check "its host has it in the audit" audited hv1 shutdown.succeeded
check "the VM starts, as after a reboot" sim ctl vm hv1 start 00000000-0000-4000-8000-000000000011
check "which the leader sees" wait_until 20 vm_is gpu1 running hv1
sleep 8
check "the drain does not stop it again" eval 'skein plan list -o json | jq -e "all(.plans[]; .state != \"PENDING_APPROVAL\")"'
check "a repeated drain with the fallback restart" ordered --fallback restart hv1
check "stops it after an approval" eval 'approve && wait_until 60 vm_is gpu1 stopped hv1'

check "a drain without such an order" ordered --fallback skip hv2
sleep 4
check "stops nothing" vm_is gpu2 running hv2
check "a VM that does not exist is refused, with the name that was meant" \
    prints 'did you mean "gpu2"' exits 1 skein drain --fallback gup2=shutdown hv2 $(as operator)
check "and one that is elsewhere" exits 1 skein drain --fallback web1=shutdown hv2 $(as operator)
check "one that says otherwise of one VM" ordered --fallback skip --fallback gpu3=shutdown hv2
check "is planned and approved as well" approve
plan=$(cat "$WORK/plan")
check "the plan stops that one alone" eval 'skein plan show "$plan" -o json |
    jq -e "[.body.steps[].actions[] | [.type, .vm]] == [[\"shutdown\", \"gpu3\"]]"'
check "it succeeds as well" wait_until 60 plan_is "$plan" SUCCEEDED
check "that VM is shut off" wait_until 20 vm_is gpu3 stopped hv2
check "the other runs" vm_is gpu2 running hv2
check "one that saves what cannot move" ordered --fallback suspend hv2
check "is planned and approved, too" approve
plan=$(cat "$WORK/plan")
check "it succeeds, too" wait_until 60 plan_is "$plan" SUCCEEDED
check "the VM is saved" wait_until 20 vm_is gpu2 stopped hv2

# ---- a rolling update
check "skein why names the shutdown" prints "Skein last shut it down at" skein why gpu1
check "the drained hosts are restored" prints "the restore is complete" skein restore --no-return --wait=60 hv1 hv2 $(as operator)
check "which has started the VM with the fallback restart" test "$(guest_host gpu1)" = hv1
check "but not the one with the fallback shutdown" vm_is gpu3 stopped hv2
roll() { skein roll start --program patch --settle 1 "$@" $(as admin) hv3; }
check "a rolling update refuses a host with such a VM" prints "VM gpu4: DEVICE" exits 1 roll
check "and cannot leave the VM running" exits 2 roll --fallback skip
check "its forecast names the VM that a fallback stops" wait_until 10 prints "VM gpu4 will be shut down" roll --dry-run --fallback shutdown
check "with the fallback restart, it completes" roll --fallback gpu4=restart --wait=120
check "and starts the VM again" wait_until 60 vm_is gpu4 running hv3
check "after it had shut the VM down" audited hv3 shutdown.succeeded
check "with a fallback, it completes without an approval" roll --fallback gpu4=suspend --wait=120
check "and has saved the VM" vm_is gpu4 stopped hv3
check "the other VM has migrated" eval '[[ $(vm_state web1) == "running hv"[12] ]]'

echo 'exit 1' >>"$SIM_FOLDER/hooks/roll/patch"
check "a program that fails stops the update" exits 1 roll --wait=120
check "skein why then points to the update" prints "try: skein roll show" skein why hv3
