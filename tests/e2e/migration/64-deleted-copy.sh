#!/usr/bin/env bash
# The original of a disk survives if a user deletes its copy during a migration or a pool move.
#
# needs: lab
# duration: 150
# covers: agent/io/libvirt/storage/disks_confirm agent/io/libvirt/storage/disk.c agent/io/libvirt/storage/open_images agent/core/base/lost_image
# shellcheck disable=SC2046,SC2016 # `as` prints several words; the hosts' shells expand their scripts
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/lab.sh
. "$(dirname "$0")/../lib/lab.sh"
# shellcheck source=tests/e2e/lib/mesh.sh
. "$(dirname "$0")/../lib/mesh.sh"

IMAGES=/var/lib/libvirt/images
agents_of_own 2

on() { lab exec "$1" sh -ec "cd $IMAGES; $2"; }
ask() { skein_on hv1 migrate -o json "$@" $(as operator) >"$WORK/asked"; }
plan() { jq -r .plan "$WORK/asked"; }
start() { wait_until 30 ask "$@" && skein_on hv1 plan approve "$(plan)" --yes $(as approver); }
ends_as() { wait_until 120 plan_ended "$(plan)" hv1 && plan_is "$(plan)" "$1" hv1; }
has_data() { on "$1" "test \$(du -k $2 | cut -f1) -gt 1024"; }             # HOST FILE
is_whole() { on "$1" "qemu-io -U -r -c 'read -P 7 0 16M' $2" >/dev/null; } # HOST FILE
attach() {                                                                 # VM FILE TARGET MIB
    on hv1 "qemu-img create -q -f qcow2 $2 256M; qemu-io -c 'write -P 7 0 $4M' $2" >/dev/null
    virsh_on hv1 "attach-disk $1 $IMAGES/$2 $3 --subdriver qcow2 --persistent; pool-refresh local"
}
has_disks() { skein_on hv1 vm list -o json | jq -e --argjson mib "$1" 'any(.vms[]; .local_disk_mib >= $mib)'; }

lab guest add db --host hv1 --memory 64 --disk none
attach db first vda 16
attach db second vdb 16
virsh_on hv1 destroy db
wait_until 30 has_disks 32

check "a shut-off VM begins to move" start --copy-storage --bandwidth 2 db hv2
wait_until 60 has_data hv2 second
on hv2 "rm first"
check "the migration fails without its first copy" ends_as FAILED
check "and says why" prints "was deleted on hv2" skein_on hv1 plan show "$(plan)"
check "the VM keeps its disks" eval 'is_whole hv1 first && is_whole hv1 second'

virsh_on hv1 start db
attach db third vdc 200
on hv1 "mkdir ../fast"
virsh_on hv1 "pool-define-as fast dir --target /var/lib/libvirt/fast; pool-start fast"
wait_until 30 has_disks 232
on hv1 'for _ in $(seq 3000); do find ../fast -type f -size +1M -delete -print | grep . && break; sleep 0.02; done' >/dev/null &
check "a pool move begins" start --storage vdc=fast db
check "and fails without its copy" ends_as FAILED
wait $!
check "the disk stays in its old pool" prints "$IMAGES/third" virsh_on hv1 domblklist db
check "with its data" is_whole hv1 third
virsh_on hv1 "destroy db; detach-disk db vdc --config; detach-disk db vdb --config; start db"
wait_until 30 fails has_disks 32

lab link hv1 16mbit --net migration
check "a live copy begins" start --copy-storage db hv2
wait_until 60 has_data hv2 first
on hv2 "rm first"
lab link hv1 up
wait_until 120 plan_ended "$(plan)" hv1
check "the plan does not succeed" fails plan_is "$(plan)" SUCCEEDED hv1
check "but needs an operator" prints NEEDS_OPERATOR skein_on hv1 plan show "$(plan)"
check "the report names the deleted copy" prints "was deleted on hv2" skein_on hv1 report "$(plan)"
check "the source keeps the original" is_whole hv1 first
check "and lists it" wait_until 30 prints "was deleted during the migration" skein_on hv1 leftovers
check "the health shows the danger" wait_until 30 prints "a disk image of VM db on hv2 was deleted" skein_on hv1 status
check "the remedy works" virsh_on hv2 blockcopy db vda "$IMAGES/saved" --transient-job --wait --pivot
check "and saves the data" is_whole hv2 saved
check "which ends the error" wait_until 60 fails prints SKEIN_VM_STATE_LOST skein_on hv1 status
check "and the need for an operator" wait_until 60 fails prints SKEIN_NEEDS_OPERATOR skein_on hv1 status

lab guest add web --host hv1 --memory 64 --disk none
attach web fourth vda 16
web_has_disk() { skein_on hv1 vm list -o json | jq -e 'any(.vms[]; .name == "web" and .local_disk_mib > 0)'; }
wait_until 30 web_has_disk
lab link hv1 16mbit --net migration
check "another live copy begins" start --copy-storage web hv2
wait_until 60 has_data hv2 fourth
on hv2 "qemu-img create -q -f qcow2 blank 256M; mv blank fourth"
lab link hv1 up
wait_until 120 plan_ended "$(plan)" hv1
check "a replaced copy is no success either" fails plan_is "$(plan)" SUCCEEDED hv1
check "and the plan says why" prints "was deleted or replaced" skein_on hv1 plan show "$(plan)"
