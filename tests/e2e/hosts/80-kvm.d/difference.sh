# shellcheck shell=bash disable=SC2016 # the hosts' shells expand their scripts
# difference.sh - the step that moves local disks by their difference, and cancels such moves. It uses the guest of the step "disk".

SECOND_DISK=${LOCAL_DISK%/*}/local1-b.qcow2

local1_is_whole() { local1_writes "$1" && data_checksum "$1" | diff "$WORK/checksum" -; }
show_newest_plan() { skein plan show "$(skein plan list -o name | sed -n 1p)"; }
has_kept_copy() { shows "any(.kept_copies[]; .host == \"$1\")" copies; }

is_on_own_files() { # HOST
    on "$1" sh -c '! { virsh dumpxml local1; virsh dumpxml --inactive local1; ls "$1"; } | grep skein-overlay' - "${LOCAL_DISK%/*}"
}

# cancel_move SOURCE CONDITION: cancels a move of local1 as soon as the condition holds on its source.
# skein-hostd is stopped meanwhile, so that the move cannot end first.
cancel_move() {
    local plan
    on_all warm_up
    eventually 300 all_up
    eventually 300 is_known local1 "$1"
    plan=$(skein migrate --copy-storage --bandwidth 1 -o json local1 "$(other_than "$1")" | jq -er .plan)
    on "$1" timeout 900 sh -c 'pid=$(systemctl show -p MainPID --value skein-hostd)
        until eval "$1"; do sleep 0.3; done; kill -STOP "$pid"' - "$2" &
    skein plan approve --yes "$plan"
    wait $!
    skein plan cancel --yes "$plan" || :
    on "$1" systemctl kill -s CONT skein-hostd
    eventually 600 shows '.state == "CANCELLED"' plan show "$plan"
}

attach_second_disk() { # HOST
    on "$1" sh -ec 'qemu-img create -q -f qcow2 "$1" 16M; qemu-io -c "write -q -P 7 0 16M" "$1"
        virsh -q attach-disk local1 "$1" vdb --subdriver qcow2 --persistent' - "$SECOND_DISK"
    eventually 300 shows 'any(.vms[]; .name == "local1" and .local_disk_mib > 16)' vm list
}

step_difference() {
    check "both hosts have a local pool" on_all define_pool
    check "a guest writes to a local disk on hv2" eval 'start_local1; throttle hv2 local1; local1_writes hv2'
    check "a move is cancelled under its overlay" cancel_move hv2 'grep -qs skein-overlay /etc/libvirt/qemu/local1.xml'
    check "the guest returns to its own file" eventually 600 is_on_own_files hv2
    check "and has its data" local1_is_whole hv2
    check "the guest moves to hv1" migrate local1 hv1 --copy-storage
    check "AppArmor confines it there" is_confined hv1 local1
    check "it has its data, and no overlay" eval 'local1_is_whole hv1; is_on_own_files hv1'
    check "hv2 keeps a copy" eventually 300 has_kept_copy hv2
    check "the guest moves back" migrate local1 hv2 --copy-storage
    check "with its data" local1_is_whole hv2

    check "the guest gets a second disk" attach_second_disk hv2
    check "a move of both disks is cancelled during the mirror" cancel_move hv2 'grep -qs "migrating=.yes" /run/libvirt/qemu/local1.xml'
    check "the guest has its data, and no overlay" eval 'local1_is_whole hv2; is_on_own_files hv2'
    check "both disks move to hv1" migrate local1 hv1 --copy-storage
    check "in full, because of AppArmor" prints AppArmor show_newest_plan
    check "the guest has the data of both" eval 'local1_is_whole hv1; on hv1 qemu-io -rU -c "read -q -P 7 0 16M" "$SECOND_DISK"'
    check "the guest is removed" eval 'remove_guest hv1 local1; on hv1 rm "$LOCAL_DISK" "$SECOND_DISK"'
}
