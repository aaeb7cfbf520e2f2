#!/usr/bin/env bash
# The state that libvirt keeps outside a VM's definition moves with the VM, also across an agent restart, and is restored
# after a failure. Stale or different state on the destination is refused before approval.
#
# needs: lab swtpm
# duration: 90
# covers: agent/io/libvirt/migration/transfer.c agent/io/libvirt/vm/state agent/core/execution/transfer.c
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/lab.sh
. "$E2E/lib/lab.sh"
# shellcheck source=tests/e2e/lib/mesh.sh
. "$E2E/lib/mesh.sh"
agents_of_own 2
QEMU=/var/lib/libvirt/qemu

define() { # NAME [OS [DEVICES]]
    lab exec hv1 qemu-img create -q -f qcow2 "/srv/shared/$1.qcow2" 16M
    virsh_on hv1 define /dev/stdin >/dev/null <<XML
<domain type='qemu'><name>$1</name><memory unit='MiB'>64</memory><features><acpi/></features>
  <os><type arch='x86_64' machine='pc-i440fx-7.2'>hvm</type>
    ${2:-<kernel>/srv/shared/kernel/guest.elf</kernel><cmdline>name=$1 dirty=0 wset=8</cmdline>}</os>
  <devices><disk type='file'><driver name='qemu' type='qcow2' cache='none'/><source file='/srv/shared/$1.qcow2'/>
    <target dev='vda' bus='virtio'/></disk>${3-}</devices></domain>
XML
}
listed() { skein_on hv1 vm list -o json | jq -e --arg vm "$1" --arg h "$2" --arg s "$3" 'any(.vms[]; .name == $vm and .host == $h and .state == $s)'; }
request() { skein_on hv1 migrate --yes $(as operator) "$@" >"$WORK/plan"; }
approve() { skein_on hv1 plan approve --yes $(as approver) "$@" "$(cat "$WORK/plan")"; }
migrated() { wait_until 10 request "$@" && approve --wait=90; }
finds() { { skein_on hv1 doctor "${@:2}" || :; } | has "$1"; }
metadata() { virsh_on "$1" "snapshot-list --tree $2; snapshot-current --name $2; checkpoint-list --tree $2; domstate $2" 2>&1; }
unchanged() { [ "$(metadata "$1" "$2")" = "$before" ]; }
migrating() { virsh_on "$1" domjobinfo "$2" | has Outgoing; }
info_is() { virsh_on "$1" dominfo "$2" | has -E "^$3: +$4"; }

# ---- a paused VM with snapshots and checkpoints
define books
virsh_on hv1 "snapshot-create-as books one; snapshot-create-as books two; snapshot-revert books one; start books" >/dev/null
sleep 1 # the guest fills its memory, so that a slow migration lasts several seconds
virsh_on hv1 "checkpoint-create-as books monday; checkpoint-create-as books tuesday; suspend books" >/dev/null
before=$(metadata hv1 books)
wait_until 10 listed books hv1 paused >/dev/null
check "a paused VM with snapshots and checkpoints migrates" migrated books hv2
check "it arrives paused, with all of them" unchanged hv2 books
check "it survives a second migration without having run" migrated books hv1
check "it is still unchanged" unchanged hv1 books

wait_until 10 request --bandwidth 1 books hv2
approve >/dev/null 2>&1
wait_until 10 migrating hv1 books
lab kill hv1 agent
virsh_on hv1 domjobabort books || : # or the migration has just succeeded
check "the snapshots are absent while the agent is down" test "$(metadata hv1 books)" != "$before"
lab agent start --agent-config "$WORK/agent.extra" hv1 >/dev/null
check "the plan ends after the agent's restart" wait_until 40 plan_ended "$(cat "$WORK/plan")" hv2
home=hv1
! plan_is "$(cat "$WORK/plan")" SUCCEEDED hv2 || home=hv2
check "nothing was lost" unchanged $home books
check "no transfer record is left" test -z "$(lab exec hv1 ls /var/lib/skein/transfers)"

# ---- a suspended UEFI VM with autostart
lab exec hv1 sh -c "head -c 128K /dev/zero | tr '\\0' '\\364' >/srv/shared/halt.fd && yes current | dd of=$QEMU/nvram/desk.fd bs=128K count=1 iflag=fullblock status=none"
lab exec hv2 sh -c "yes outdated | dd of=$QEMU/nvram/desk.fd bs=64K count=1 iflag=fullblock status=none && echo outdated >$QEMU/save/desk.save"
define desk "<loader readonly='yes' type='pflash'>/srv/shared/halt.fd</loader><nvram>$QEMU/nvram/desk.fd</nvram>"
virsh_on hv1 "autostart desk; start desk; managedsave desk" >/dev/null
wait_until 10 listed desk hv1 stopped >/dev/null
check "an old save image on the destination is refused" refuses_migration 10 hv1 STALE_STATE --mode offline desk hv2
lab exec hv2 rm $QEMU/save/desk.save
check "without that image, the VM migrates offline" migrated --mode offline desk hv2
check "it has its saved state" info_is hv2 desk "Managed save" yes
check "and autostart" info_is hv2 desk Autostart enable
check "its UEFI variables replace the old ones" test "$(lab exec hv2 md5sum $QEMU/nvram/desk.fd)" = "$(lab exec hv1 md5sum $QEMU/nvram/desk.fd)"
check "the source lists its old variables as a leftover" wait_until 10 prints desk.fd skein_on hv1 leftovers
check "the source has no save image left" fails lab exec hv1 test -e $QEMU/save/desk.save
check "it resumes running" prints "running (restored)" virsh_on hv2 "start desk; domstate --reason desk"
check "no temporary pool is left" eval '{ virsh_on hv1 pool-list; virsh_on hv2 pool-list; } | lacks skein-transfer'
lab exec hv1 rm $QEMU/nvram/desk.fd
wait_until 10 listed desk hv2 running >/dev/null # skein migrate would choose an offline migration otherwise
check "it migrates live to a host without its variables" migrated desk hv1
check "they arrive" lab exec hv1 grep -q current $QEMU/nvram/desk.fd

# ---- refusals before approval
define crm
virsh_on hv1 start crm >/dev/null
virsh_on hv1 dumpxml crm | sed 's,<name>crm<,<name>crm-old<,' | virsh_on hv2 define /dev/stdin >/dev/null
check "an old definition under another name is refused" refuses_migration 10 hv1 STALE_DEFINITION crm hv2
check "the doctor finds it, too" finds STALE_DEFINITION crm hv2
virsh_on hv2 "domrename crm-old crm; autostart crm" >/dev/null
lab exec hv1 truncate -s 1M /var/lib/libvirt/images/crm-data.raw
virsh_on hv1 "attach-disk crm /var/lib/libvirt/images/crm-data.raw vdb --config" >/dev/null
check "a local disk that the next start needs is refused" refuses_migration 10 hv1 NEXT_START crm hv2
check "the doctor finds it, too" finds NEXT_START crm hv2
check "the request can accept that loss" wait_until 10 request --accept-loss next-start crm hv2
check "the approver sees it" prints "ACCEPTS LOSS OF next-start" skein_on hv1 plan show "$(cat "$WORK/plan")"
check "the VM migrates" approve --wait=90
check "the old definition's autostart is disabled" info_is hv2 crm Autostart disable
