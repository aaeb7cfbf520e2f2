#!/usr/bin/env bash
# A VM stays on its host while it has the overlay of a backup or a local hold, and a drain waits for it.
# A linked clone migrates. An edit during a migration is applied or reported, and an outdated definition is not started.
#
# needs: lab
# duration: 90
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/lab.sh
. "$E2E/lib/lab.sh"
# shellcheck source=tests/e2e/lib/mesh.sh
. "$E2E/lib/mesh.sh"
agents_of_own 2
SHARED=/srv/shared

disk() { echo "<disk type='file'><driver name='qemu' type='qcow2' cache='none'/><source file='$1'/><target dev='$2' bus='virtio'/></disk>"; }
image() { lab exec hv1 qemu-img create -q -f qcow2 ${2:+-F qcow2 -b "$2"} "$1" 16M; } # PATH [BACKING]
start() { # NAME
    virsh_on hv1 define /dev/stdin >/dev/null <<XML
<domain type='qemu'><name>$1</name><memory unit='MiB'>64</memory><features><acpi/></features>
  <os><type arch='x86_64' machine='pc-i440fx-7.2'>hvm</type>
    <kernel>$SHARED/kernel/guest.elf</kernel><cmdline>name=$1 dirty=0 wset=24</cmdline></os>
  <devices>$(disk "$SHARED/$1.qcow2" vda)</devices></domain>
XML
    virsh_on hv1 start "$1" >/dev/null
}
overlay() { virsh_on "$1" snapshot-create-as shop "$2" --disk-only --atomic "${@:3}" >/dev/null; } # HOST NAME [OPTION]
commit() { virsh_on "$1" blockcommit shop vda --active --shallow --pivot --wait >/dev/null; }
doctor() { skein_on "$1" doctor shop "$2" -o json | jq -r '[.findings[] | select(.advice | not) | .code] | unique | join(" ")'; }
waits() { [ "$(doctor "$1" "$2")" = BACKUP ]; }
is_free() { # The doctor exits with status 1 if it has a finding.
    { skein_on "$1" doctor shop "$2" -o json || [ $? = 1 ]; } | jq -ne 'input | all(.findings[]; .advice)'
}
runs_on() { virsh_on "$1" list --name | has -x "$2"; }
request() { skein_on hv1 migrate --yes $(as operator) "$@" >"$WORK/plan"; }
approve() { skein_on hv1 plan approve --yes $(as approver) "$(cat "$WORK/plan")"; }
status_has() { { skein_on hv1 status -o json || :; } | jq -r '.. | objects | select(.code? and .message?) | "\(.code) \(.message)"' | has -E "$1"; }
guide_block() { awk -v n="$1" '/^```/ { inside = !inside; count += inside; next } inside && count == n' "$REPO/docs/how-to/back-up-vms.md"; }
approve_waiting() {
    local id
    for id in $(skein_on hv1 plan list -o json | jq -r '.plans[] | select(.state == "PENDING_APPROVAL") | .id'); do
        skein_on hv1 plan approve --yes $(as approver) "$id"
    done
}
drained() { approve_waiting; runs_on hv2 "$1"; }

image $SHARED/shop.qcow2
image $SHARED/golden.qcow2
image $SHARED/clone.qcow2 $SHARED/golden.qcow2
image $SHARED/plugged.qcow2 $SHARED/golden.qcow2
start shop
start clone
disk $SHARED/plugged.qcow2 vdb | virsh_on hv1 attach-device clone /dev/stdin --persistent >/dev/null
wait_until 10 guests_seen 2 hv1 >/dev/null

# ---- what counts as a backup
check "the guide's script backs a VM up" lab exec hv1 sh -c "$(guide_block 1)" backup-vm shop /var/lib/libvirt/images
check "it copies every disk of a linked clone" lab exec hv1 sh -c "$(guide_block 1)" backup-vm clone /var/lib/libvirt/images
check "without a backing file" omits backing lab exec hv1 qemu-img info /var/lib/libvirt/images/clone-vdb.img
check "and no overlay remains" omits .backup virsh_on hv1 domblklist clone
check "it leaves no hold" is_free hv1 hv2
check "a local hold needs no key" skein_on hv1 vm hold --local --for 1h --reason "it's <nightly>; really" shop
check "a second job does not take it" prints "another job holds" fails skein_on hv1 vm hold --local --for 1m shop
check "it keeps the VM" waits hv1 hv2
check "a request is refused with the hold's reason" refuses_migration 10 hv1 "BACKUP.*it's <nightly>" shop hv2
check "the hold is valid metadata" fails status_has VM_METADATA
skein_on hv1 vm hold --local --release shop >/dev/null
check "a local hold fails on another host" exits 1 skein_on hv2 vm hold --local --for 1h shop

overlay hv1 known
check "the overlay of a libvirt snapshot is a backup" waits hv1 hv2
virsh_on hv1 snapshot-delete shop known --metadata >/dev/null
check "so is an overlay without metadata" waits hv1 hv2
lab exec hv1 sh -c "$(guide_block 3)" >/dev/null
check "an operator can declare it permanent" is_free hv1 hv2
commit hv1
overlay hv1 local --no-metadata --diskspec vda,file=/var/lib/libvirt/images/shop.overlay
check "a later overlay counts again, and no advice concerns its local file" waits hv1 hv2
is_recorded() { virsh_on "$1" dumpxml --inactive shop | has 'overlay source='; }
check "the definition records the overlay" wait_until 10 is_recorded hv1
virsh_on hv1 destroy shop >/dev/null
check "it counts while the VM is shut off" waits hv1 hv2
virsh_on hv1 start shop >/dev/null
check "and after its next start" waits hv1 hv2
check "the record is valid metadata" fails status_has VM_METADATA

# ---- a drain
lab kill hv1 agent
lab agent start --agent-config "$WORK/agent.extra" hv1 >/dev/null
wait_until 20 guests_seen 2 hv1 >/dev/null
wait_until 10 skein_on hv1 drain --yes $(as operator) --deadline 1s --fallback shutdown hv1 >/dev/null
check "a drain migrates a linked clone" wait_until 30 drained clone
check "the restarted agent keeps the VM with the overlay" runs_on hv1 shop
check "the overdue drain names the backup" wait_until 10 status_has 'DRAIN_OVERDUE .*backup of VM shop'
commit hv1
check "the VM follows after the commit" wait_until 30 drained shop
check "and has no record any more" wait_until 10 fails is_recorded hv2
wait_until 10 skein_on hv1 restore --yes $(as operator) --no-return hv1 >/dev/null

# ---- edits during a migration
migrating() { virsh_on "$1" domjobinfo shop | has '^Memory processed'; } # libvirt has copied the definition by then
migrate_with_new_disk() { # FROM TO PATH TARGET
    wait_until 10 request --bandwidth 1 --downtime 10 shop "$2" && approve && wait_until 20 migrating "$1" || return 1
    virsh_on "$1" dumpxml --inactive shop | sed "s,</devices>,$(disk "$3" "$4")&," | virsh_on "$1" define /dev/stdin
    sleep 1 # the agent can miss an edit in the last moments of a migration
    virsh_on "$1" migrate-setspeed shop 1000
    wait_until 30 plan_is "$(cat "$WORK/plan")" SUCCEEDED hv1
}
image $SHARED/data.qcow2
check "a VM migrates while a shared disk is added for its next start" migrate_with_new_disk hv2 hv1 $SHARED/data.qcow2 vdb
check "the edit arrives" prints data.qcow2 virsh_on hv1 dumpxml --inactive shop
check "a VM migrates while a local disk is added" migrate_with_new_disk hv1 hv2 /var/lib/libvirt/images/own.qcow2 vdc
check "the status reports the edit with its text" wait_until 10 status_has 'EDIT_NOT_APPLIED .*own.qcow2'
check "the saved definition is valid" lab exec hv1 sh -c 'virsh define /var/lib/skein/unapplied-edits/*.xml'
check "no record of the edit is left" test -z "$(lab exec hv1 ls /var/lib/skein/edits)"

# ---- that definition on hv1 is a second one
virsh_on hv2 destroy shop >/dev/null
check "the status names both hosts" wait_until 10 status_has 'DEFINED_TWICE VM shop last ran on hv2.* on hv1'
check "the VM does not start from the outdated definition" wait_until 10 is_refused_with "starts only on hv2" \
    skein_on hv1 vm start --yes $(as operator) --host hv1 shop
