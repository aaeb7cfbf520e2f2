#!/usr/bin/env bash
# A disk copy brings cloud-init images, backing files, volumes and logical volumes, and its plan says what it deletes.
# LVM's commands and the device mapper's files in /sys are made up; libvirt, QEMU and the loop devices are real.
#
# needs: lab loop-device
# duration: 90
# shellcheck disable=SC2046,SC2016 # `as` prints several words; the hosts' shells expand their scripts
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/lab.sh
. "$(dirname "$0")/../lib/lab.sh"
# shellcheck source=tests/e2e/lib/mesh.sh
. "$(dirname "$0")/../lib/mesh.sh"

IMAGES=/var/lib/libvirt/images GROUP=skein$$
truncate -s 8M "$WORK/extents1" "$WORK/extents2"
loop1=$(losetup --find --show "$WORK/extents1") || exit 77
at_exit losetup -d "$loop1"
loop2=$(losetup --find --show "$WORK/extents2")
at_exit losetup -d "$loop2"
mkdir "/dev/$GROUP"
at_exit rmdir "/dev/$GROUP"
agents_of_own 2

on() { lab exec "$1" sh -ec "cd $IMAGES; $2"; }
pool() { on "$1" "mkdir -p $3; virsh -q pool-create-as $2 dir --target $3"; } # HOST NAME DIRECTORY
attach() { # GUEST TYPE TARGET FORMAT CHILDREN
    virsh_on hv1 attach-device "$1" /dev/stdin --live --config <<<"<disk type='$2'><driver type='$4' cache='none'/>
        <target dev='$3' bus='virtio'/>$5</disk>"
}
ask() { skein_on hv1 migrate -o json --copy-storage "$@" $(as operator) >"$WORK/asked"; }
plan() { jq -r .plan "$WORK/asked"; }
approve() { skein_on hv1 plan approve "$(plan)" --yes --wait=120 $(as approver); }
migrates() { wait_until 30 ask "$@" && approve; }
doctor_says() { { skein_on hv1 doctor "$2" hv2 || :; } | has "$1"; } # TEXT GUEST

# A volume group with space for one volume, which is this host's loop device.
volume_group() { # HOST DEVICE
    lab exec "$1" sh -es "$GROUP" "${2#/dev/}" <<'END'
mkdir /run/lvm && cd /run/lvm
tool() { printf '#!/bin/sh\ngroup=%s loop=%s\n%s\n' "$group" "$loop" "$2" >"$1" && chmod +x "$1"; }
group=$1 loop=$2
tool vgchange :
tool vgscan :
tool pvs 'echo "  /dev/sdq $group"'
tool vgs 'echo 1073741824:536870912'
tool lvs 'for v in $(ls /dev/$group); do echo "  $v##aaaa-bb#/dev/sdq(0)#linear#1#8388608#4194304#8388608#-wi-a-----"; done'
tool lvcreate '[ "$3 $4 $5" = "-L 8192K $group" ] && ln -s /dev/$loop /dev/$group/$2 && cd /sys/block/$loop &&
    echo $group-$2 >dm/name && echo LVM-$(od -An -N32 -tx1 /dev/urandom | tr -d " \n") >dm/uuid'
tool lvremove 'rm "$2"'
mount -t overlay none -o lowerdir=/run/lvm:/usr/sbin /usr/sbin
mount -t tmpfs none "/dev/$group"
mount -t tmpfs none /sys/block
mkdir -p "/sys/block/$loop/dm"
ln -s "/sys/devices/virtual/block/$loop/size" "/sys/devices/virtual/block/$loop/stat" "/sys/block/$loop"
virsh -q pool-define-as vg logical --source-name "$group" --target "/dev/$group"
virsh -q pool-start vg
END
}
volume_group hv1 "$loop1"
volume_group hv2 "$loop2"
pool hv1 fast /var/lib/libvirt/fast
on hv1 "yes web | dd iflag=fullblock bs=368K count=1 status=none >web-seed; yes db | dd iflag=fullblock bs=368K count=1 status=none >db-seed
    truncate -s 16M base; qemu-io -f raw -c 'write -P 2 0 1M' base
    qemu-img create -q -f qcow2 -b $IMAGES/base -F raw clone; qemu-io -c 'write -P 3 1M 1M' clone
    qemu-img create -q -f qcow2 ../fast/data $((16 * 1024 * 1024 + 512)); qemu-io -c 'write -P 4 16M 512' ../fast/data
    virsh -q 'pool-refresh fast; vol-create-as vg web 8M'; qemu-io -f raw -c 'write -P 5 0 8M' /dev/$GROUP/web" >/dev/null
on hv2 "yes other | dd iflag=fullblock bs=16M count=1 status=none >base; yes other | dd iflag=fullblock bs=368K count=1 status=none >db-seed"
lab guest add web --host hv1 --memory 64 --disk none
lab guest add db --host hv1 --memory 64
attach web file vdb qcow2 "<source file='$IMAGES/clone'/><backingStore type='file'><format type='raw'/><source file='$IMAGES/base'/></backingStore>"
attach web file vdc raw "<source file='$IMAGES/web-seed'/><readonly/>"
attach web volume vdd qcow2 "<source pool='fast' volume='data'/>"
attach web block vde raw "<source dev='/dev/$GROUP/web'/>"
attach db file vdb raw "<source file='$IMAGES/db-seed'/><readonly/>"
wait_until 30 guests_seen 2 hv1

check "the doctor reports a missing pool" wait_until 30 doctor_says "has no active .*pool fast" web
check "and a file of the same name with other contents" wait_until 30 doctor_says FILE_DIFFERS db
pool hv2 fast /var/lib/libvirt/other
on hv2 "rm db-seed"

check "the VM can move once the pool exists" wait_until 90 ask web hv2
check "the plan names the files that it deletes" prints "deletes $IMAGES/clone" skein_on hv1 plan show "$(plan)"
lists_files() {
    skein_on hv1 plan show -o json "$(plan)" |
        jq -e '.body.steps[0].actions[0].files | length == 4 and all(.deleted) and any(.disk == "vde" and .mib == 8)'
}
check "also in JSON, with their sizes" lists_files
check "the VM moves" approve
holds_data() { # HOST POOL_DIRECTORY
    on "$1" "qemu-io -rU -c 'read -P 2 0 1M' -c 'read -P 3 1M 1M' clone; qemu-io -rU -c 'read -P 4 16M 512' $2/data
        qemu-io -rU -f raw -c 'read -P 5 0 8M' /dev/$GROUP/web; yes web | dd iflag=fullblock bs=368K count=1 status=none | cmp - web-seed"
}
check "with the data of every disk" holds_data hv2 ../other
check "the other base image is untouched" on hv2 "yes other | dd iflag=fullblock bs=16M count=1 status=none | cmp - base"
check "the old files and the old logical volume are deleted" wait_until 40 on hv1 \
    "test ! -e clone; test ! -e web-seed; test ! -e ../fast/data; test ! -e /dev/$GROUP/web"
check "which was zeroed first" cmp -n 8M "$loop1" /dev/zero
check "the VM starts again without its base image" on hv2 "rm base; virsh -q 'destroy web; start web'"
check "and returns" migrates web hv1
check "with the same data" holds_data hv1 ../fast

virsh_on hv1 destroy web
is_listed_as_shut_off() { skein_on hv1 vm list -o json | jq -e 'any(.vms[]; .name == "web" and .state == "stopped")'; }
check "the leader knows that it is shut off" wait_until 20 is_listed_as_shut_off
check "it also moves while it is shut off" migrates web hv2
check "with its logical volume" holds_data hv2 ../other
check "which the source deletes" wait_until 40 on hv1 "test ! -e /dev/$GROUP/web"

check "a VM on shared storage moves with its cloud-init image" migrates db hv2
check "which arrives unchanged" on hv2 "yes db | dd iflag=fullblock bs=368K count=1 status=none | cmp - db-seed"
check "and the guest keeps running" beats_on db
