#!/usr/bin/env bash
# A VM switches over to a deleted or replaced copy while the source's agent is down. Saving the open image completes the
# migration, and a start on another file does not.
#
# needs: lab
# duration: 120
# covers: agent/core/execution/proof agent/io/libvirt/storage/open_images agent/core/base/lost_image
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
skein_on hv1 config set storage.keep_copies off $(as admin) >/dev/null # a full mirror lasts long enough to interfere

on() { lab exec "$1" sh -ec "cd $IMAGES; $2"; }
ask() { skein_on hv1 migrate -o json "$@" $(as operator) >"$WORK/asked"; }
plan() { jq -r .plan "$WORK/asked"; }
start() { wait_until 30 ask "$@" && skein_on hv1 plan approve "$(plan)" --yes $(as approver); }
has_data() { on "$1" "test \$(du -k $2 | cut -f1) -gt 1024"; }             # HOST FILE
is_whole() { on "$1" "qemu-io -U -r -c 'read -P 7 0 16M' $2" >/dev/null; } # HOST FILE
attach() {                                                                 # VM FILE TARGET MIB
    on hv1 "qemu-img create -q -f qcow2 $2 256M; qemu-io -c 'write -P 7 0 $4M' $2" >/dev/null
    virsh_on hv1 "attach-disk $1 $IMAGES/$2 $3 --subdriver qcow2 --persistent; pool-refresh local"
}
has_disk() { skein_on hv1 vm list -o json | jq -e --arg vm "$1" 'any(.vms[]; .name == $vm and .local_disk_mib > 0)'; }
is_migrating() { virsh_on hv1 domjobinfo "$1" | has 'Data processed.*MiB'; }
loses_copy() { # VM FILE COMMAND [OPTION OF THE GUEST...]
    lab guest add "$1" --host hv1 --memory 64 --disk none "${@:4}"
    attach "$1" "$2" vda 16
    wait_until 30 has_disk "$1"
    lab link hv1 16mbit --net migration
    start --copy-storage "$1" hv2
    wait_until 90 is_migrating "$1"
    wait_until 60 has_data hv2 "$2"
    lab agent stop hv1
    on hv2 "$3"
    lab link hv1 up
    wait_until 60 guest_is "$1" hv2
    lab agent start hv1
    wait_until 120 plan_ended "$(plan)" hv1
}

check "a VM switches over to a deleted copy" loses_copy db first "rm first"
check "the plan does not succeed" fails plan_is "$(plan)" SUCCEEDED hv1
check "but needs an operator" prints NEEDS_OPERATOR skein_on hv1 plan show "$(plan)"
check "the report names the deleted copy" prints "first was deleted or replaced" skein_on hv1 report "$(plan)"
check "the source keeps the original" is_whole hv1 first
check "and lists it" wait_until 30 prints "was lost or damaged during the move" skein_on hv1 leftovers
check "the health shows the danger" wait_until 30 prints "a disk image of VM db on hv2 was deleted" skein_on hv1 status
check "the remedy works" virsh_on hv2 blockcopy db vda "$IMAGES/saved" --transient-job --wait --pivot
check "and saves the data" is_whole hv2 saved
check "which ends the error" wait_until 60 fails prints SKEIN_VM_STATE_LOST skein_on hv1 status
check "and the need for an operator" wait_until 60 fails prints SKEIN_NEEDS_OPERATOR skein_on hv1 status

check "a VM switches over to a replaced copy" loses_copy web second "qemu-img create -q -f qcow2 blank 256M; mv blank second"
check "the source keeps that original too" is_whole hv1 second
virsh_on hv2 "destroy web; start web"
sleep 25 # the source looks every 10 s
check "a start on the blank image is no success" prints NEEDS_OPERATOR skein_on hv1 plan show "$(plan)"
check "a user acknowledges the loss" skein_on hv1 plan cancel --yes "$(plan)" $(as operator)
check "which ends the need for an operator" wait_until 60 fails prints SKEIN_NEEDS_OPERATOR skein_on hv1 status

skein_on hv1 config set storage.keep_copies on $(as admin) >/dev/null
lists_leftover() { skein_on hv1 leftovers | has "$1"; }
check "a VM that moves by difference switches over to a deleted copy" loses_copy erp third "rm third" --wset 40
check "its overlay is a leftover like its disk" wait_until 30 lists_leftover "third.skein-overlay.qcow2.*last writes"
check "and both together have the data" is_whole hv1 third.skein-overlay.qcow2
check "no finding calls for a merge" omits SKEIN_OVERLAY_LEFT skein_on hv1 status
