#!/usr/bin/env bash
# A VM on a shared block device moves, once both hosts are seen to have the same one. The hosts of a lab have one kernel:
# a loop device is truly shared, and what sysfs says of it is made here, as an iSCSI disk's.
#
# needs: lab loop-device
# duration: 90
# covers: agent/io/host/storage/device agent/io/libvirt/storage/device.c agent/io/libvirt/host/host.c
set -eu
export SKEIN_LAB_QEMU_ROOT=1 # libvirt would change the owner of the machine's loop devices
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/lab.sh"
. "$(dirname "$0")/../lib/mesh.sh"

truncate -s 8M "$WORK/lun" "$WORK/lun2"
if ! loop=$(losetup --find --show "$WORK/lun" 2>/dev/null); then
    skip_test "no loop device is available"
fi
at_exit losetup -d "$loop"
second=$(losetup --find --show "$WORK/lun2")
at_exit losetup -d "$second"
agents_of_own 3

# sees HOST DEVICE WWID [SECTORS]: as the kernel tells it; the first one hides the machine's own devices
sees() {
    # shellcheck disable=SC2016
    lab exec "$1" sh -ec 'cd /sys/block; [ -d .san ] || { mount -t tmpfs none /sys/block; cd /sys/block; }
        d=.san/session1/block/$1; mkdir -p $d/device $d/holders; echo $2 >$d/device/wwid; echo $3 >$d/size; ln -sfn $d $1' \
        - "${2#/dev/}" "$3" "${4-16384}"
}
a=naa.600a098038303053453f463045727a76
b=naa.600a098038303053453f463045727a77
for host in hv1 hv2; do sees $host "$loop" $a; done
sees hv3 "$loop" $b

lab guest add web --host hv1 --memory 64 --disk none
virsh_on hv1 attach-disk web "$loop" vda --sourcetype block --live --config --driver qemu --subdriver raw --cache none
known_as() { skein_on hv3 vm list -o json | jq -e --arg id "$1" '.vms[] | select(.name == "web") | .storage == [$id] and .local_disk_mib == 0'; }
check "the planner knows the disk by the device's identity" wait_until 30 known_as $a

found() { # HOST TO CODE [VM]
    { skein_on "$1" doctor "${4-web}" "$2" -o json || :; } | jq -e --arg c "$3" 'any(.findings[]; .code == $c)' >/dev/null
}
check "QEMU's lock on it is known to hold on one host only" found hv1 hv2 NO_DISK_LOCK
check "it is no disk of this host only" fails found hv1 hv2 LOCAL_DISK
check "the doctor says where the device is not" found hv1 hv3 STORAGE
check "and not where it is" wait_until 10 fails found hv1 hv2 STORAGE
sees hv1 "$loop" ""
check "a shared device without a name of its own is found" found hv1 hv2 DEVICE_UNNAMED
sees hv1 "$loop" $a
check "and nothing is planned that the lock forbids" refuses_migration 90 hv3 "no lock" web hv2 # the host caches VM descriptions
# shellcheck disable=SC2046
excepted() { skein_on hv3 vm except web --without disk-lock --for 1h --reason "test lab" $(as admin); }
check "an admin excepts it" wait_until 20 excepted

check "it is not planned to go where the device is not" refuses_migration 20 hv3 $a web hv3
check "it moves to the host that has it" eval 'move_by_plan web hv2 hv3 && guest_is web hv2'
check "and runs on, in one copy" beats_on web

# ---- hv1 has the device still, and by the VM's name for it now another one
not_moved() { # TEXT: a plan ends with it
    move_by_plan web hv1 hv3 || return 1
    skein_on hv3 plan show "$plan" -o json | tee "$WORK/ended" | jq -c .results
    jq -e --arg t "$1" 'any(.results[]; .message | contains($t))' "$WORK/ended" >/dev/null && guest_is web hv2
}
sees hv1 /dev/loop-other $a
sees hv1 "$loop" $b
sleep 16 # what a host tells of its storage
check "another device of that name is refused" not_moved DEVICE_DIFFERS
sees hv1 "$loop" $a 8192
check "so is one of another size" not_moved DEVICE_SIZE
sees hv1 "$loop" $a
check "it moves back" eval 'move_by_plan web hv1 hv3 && guest_is web hv1'
check "and has run on" beats_on web

# ---- it leaves the SAN for a file: who else uses the device is not known
to_file() {
    # shellcheck disable=SC2046
    {
        wait_until 20 skein_on hv3 migrate --storage vda=local web $(as operator) || return 1
        wait_until 20 plan_waits hv3 || return 1
        plan=$(cat "$WORK/plan")
        skein_on hv3 plan approve "$plan" --yes $(as approver) >/dev/null 2>&1
    }
    wait_until 60 plan_ended "$plan" hv3
    skein_on hv3 report "$plan" -o json | tee "$WORK/report"
}
check "its disk goes to a pool of its host, and the device is left alone" eval 'to_file && jq -e \
    ".moves[0].message | contains(\"shared storage\")" "$WORK/report"'

# ---- virtlockd with a directory that hosts share: no exception is needed
c=naa.600a098038303053453f463045727a78
for host in hv1 hv2 hv3; do sees $host "$second" $c; done
lock_on hv1
lock_on hv2
lab guest add db --host hv1 --memory 64 --disk none
virsh_on hv1 attach-disk db "$second" vda --sourcetype block --live --config --driver qemu --subdriver raw --cache none
db_is_known() { skein_on hv3 vm list -o json | jq -e --arg id $c '.vms[] | select(.name == "db") | .storage == [$id] and .blockers == null'; }
check "a disk that virtlockd guards is known" wait_until 30 db_is_known
check "nothing is in its way" fails found hv1 hv2 NO_DISK_LOCK db
check "it moves without an exception" eval 'move_by_plan db hv2 hv3 && guest_is db hv2 && beats_on db'
# QEMU's own lock would keep a second copy from it here, where the hosts have one kernel.
# shellcheck disable=SC2016
holds_lock() { lab exec "$1" sh -c 'ls -l "/proc/$(cat /run/virtlockd.pid)/fd"' | has /srv/shared/locks/; }
check "its lock went with it" eval 'holds_lock hv2 && fails holds_lock hv1'
check "a host that would not lock it does not take it" eval 'refuses_migration 30 hv2 LOCK_MANAGER db hv3 && guest_is db hv2'

# ---- a volume of a pool: each host's libvirt says which device that is. LVM's commands are made up, its group is a
# directory of /dev that each host has for itself.
group=skein$$
mkdir "/dev/$group"
at_exit rmdir "/dev/$group"
volume() { # HOST DEVICE
    # shellcheck disable=SC2016
    lab exec "$1" sh -ec 'if [ ! -d /run/lvm ]; then
            mkdir /run/lvm && printf "#!/bin/sh\n" >/run/lvm/vgchange && cp /run/lvm/vgchange /run/lvm/vgscan
            printf "#!/bin/sh\necho \"  /dev/sdq $1\"\n" >/run/lvm/pvs
            printf "#!/bin/sh\necho 8388608:0\n" >/run/lvm/vgs
            printf "#!/bin/sh\necho \"  disk1##aaaa-bb#/dev/sdq(0)#linear#1#8388608#4194304#8388608#-wi-a-----\"\n" >/run/lvm/lvs
            chmod +x /run/lvm/*
            mount -t overlay none -o lowerdir=/run/lvm:/usr/sbin /usr/sbin
            mount -t tmpfs none "/dev/$1"
        fi
        ln -sfn "$2" "/dev/$1/disk1"' - "$group" "$2"
    virsh_on "$1" pool-info san >/dev/null 2>&1 || virsh_on "$1" pool-define /dev/stdin >/dev/null <<END
<pool type='logical'><name>san</name><source><name>$group</name><format type='lvm2'/></source><target><path>/dev/$group</path></target></pool>
END
    virsh_on "$1" pool-refresh san >/dev/null 2>&1 || virsh_on "$1" pool-start san
}
volume hv1 "$loop"
volume hv2 "$second"
lab guest add mail --host hv1 --memory 64 --disk none
virsh_on hv1 attach-device mail /dev/stdin --live --config <<<"<disk type='volume' device='disk'><driver name='qemu' type='raw' cache='none'/>
    <source pool='san' volume='disk1'/><target dev='vda' bus='virtio'/></disk>"
mail_is_known() { skein_on hv3 vm list -o json | jq -e --arg id $a '.vms[] | select(.name == "mail") | .storage == [$id]'; }
check "a volume is known by its device" wait_until 30 mail_is_known
other_volume() {
    move_by_plan mail hv2 hv3 || return 1
    skein_on hv3 plan show "$plan" -o json | jq -e 'any(.results[]; .message | contains("DEVICE_DIFFERS"))' && guest_is mail hv1
}
check "another one of that name is refused" other_volume
volume hv2 "$loop"
check "the same one is not" eval 'move_by_plan mail hv2 hv3 && guest_is mail hv2 && beats_on mail'
