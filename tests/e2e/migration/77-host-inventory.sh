#!/usr/bin/env bash
# What a VM takes from its host: open images, qemu.conf, writable mounts, the bridge, and the attributes of its files.
# A loss is refused or announced before the approval. skein-hostd has only the capabilities of its unit.
#
# needs: lab curl setfacl
# duration: 170
# covers: agent/io/libvirt/vm/inherited agent/io/libvirt/storage/likeness agent/io/libvirt/storage/open_images
# covers: agent/io/config/qemu_settings agent/io/host/storage/file_attributes agent/io/host/qemu_process
# shellcheck disable=SC2016 # the hosts' shells expand their scripts
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/lab.sh
. "$E2E/lib/lab.sh"
# shellcheck source=tests/e2e/lib/mesh.sh
. "$E2E/lib/mesh.sh"
# shellcheck source=tests/e2e/lib/inventory.sh
. "$E2E/lib/inventory.sh"
AGENT_CONFINED=1 agents_of_own 2

describe_again() { virsh_on hv1 "suspend $1; resume $1" >/dev/null; } # otherwise the host does so within two minutes
clone() { # NAME [DEVICES]
    lab exec hv1 qemu-img create -q -f qcow2 -b $SHARED/base.qcow2 -F qcow2 "$SHARED/$1.qcow2"
    start_vm "$1" "$(disk_xml "$SHARED/$1.qcow2" vda)${2-}"
}

# ---- open images
lab exec hv1 qemu-img create -q -f qcow2 $SHARED/base.qcow2 16M
clone old
lab exec hv1 sh -c 'mv "$0" "$0.old" && cp "$0.old" "$0"' $SHARED/base.qcow2
edit_qemu_conf hv1 'vnc_password = "lab-only"'
restart_libvirtd hv1
clone shop "<graphics type='vnc'/><interface type='bridge'><source bridge='lan'/><model type='rtl8139'/></interface>"
check "a replaced base is refused although another VM uses the new one" refuses_migration 10 hv1 "backing file of disk vda was deleted or replaced" old hv2
check "that cannot be accepted" refused BLOCKED --accept-loss open-images old hv2
lab exec hv1 rm /run/libvirt/qemu/old.pid
describe_again old
check "an unknown identity is refused" refuses_migration 10 hv1 "OPEN_IMAGES.*no PID file" old hv2
check "that can be accepted" migrated --accept-loss open-images old hv2

# ---- qemu.conf
check "a console does not lose its password" refuses_migration 10 hv1 "CONSOLE_WEAKER.*vnc_password" shop hv2
check "no report contains the password" omits lab-only lab exec hv1 curl -fsS --unix-socket /run/skein/agent.sock http://localhost/v1/snapshot
edit_qemu_conf hv2 'vnc_password = "lab-only"' 'vnc_listen = "0.0.0.0"'
check "a setting counts only once libvirt has loaded it" refused CONSOLE_WEAKER shop hv2
restart_libvirtd hv2
check "a console does not move to all addresses" refuses_migration 10 hv1 "CONSOLE_WEAKER.*vnc_listen=loopback" shop hv2
edit_qemu_conf hv2 'user = "root"'
restart_libvirtd hv2
check "QEMU does not become root" refuses_migration 10 hv1 "CONFINEMENT_WEAKER.*user=unprivileged" --accept-loss console shop hv2

# ---- mounts and bridges
accept=(--accept-loss "console,confinement")
lab exec hv2 mount -o bind,ro $SHARED $SHARED
check "a read-only mount is refused" refuses_migration 10 hv1 "$SHARED is mounted read-only on hv2" "${accept[@]}" shop hv2
lab exec hv2 umount -l $SHARED
lab exec hv2 ip link set lan type bridge forward_delay 1500 stp_state 1
check "spanning tree is refused" refuses_migration 10 hv1 "FORWARDING_DELAY.*unreachable for up to 30 s" "${accept[@]}" shop hv2
check "the status names it" prints FORWARDING_DELAY eval 'skein_on hv1 status || :'
lab exec hv2 ip link set lan type bridge stp_state 0
check "both losses can be accepted" migrated "${accept[@]}" shop hv2

# ---- the attributes of copies, on hosts that number a group differently
attributes() { # HOST FILE
    lab exec "$1" sh -c 'getfacl -p "$0" && echo "$(($(du -m "$0" | cut -f1) / 16 * 16)) MiB"' "$2"
}
lab exec hv2 sh -c 'sed "s/^backup:x:[0-9]*/backup:x:4321/; /^games:/d" /etc/group >/run/group && mount --bind /run/group /etc/group'
lab exec hv1 truncate -s 128K $SHARED/vars.fd
for dynamic in 0 1; do
    for host in hv1 hv2; do
        edit_qemu_conf $host 'user = "libvirt-qemu"' "dynamic_ownership = $dynamic"
        restart_libvirtd $host
    done
    vm=db$dynamic
    files=("$LOCAL/$vm.qcow2" "$LOCAL/$vm.raw" "$LOCAL/$vm.iso" "/var/lib/libvirt/qemu/nvram/${vm}_VARS.fd")
    lab exec hv1 sh -ec 'qemu-img create -q -f qcow2 -o preallocation=falloc "$0" 32M && head -c 16M /dev/urandom >"$1" && head -c 1M /dev/urandom >"$2"
        chown libvirt-qemu:backup "$0" "$1" && chmod 640 "$0" && chmod 600 "$1" && setfacl -m u:nobody:r,g:backup:rw "$1" "$2"' "${files[@]}"
    start_vm $vm "$(disk_xml "${files[0]}" vda) $(disk_xml "${files[1]}" vdb) $(cdrom_xml "${files[2]}")" "$FLASH"
    lab exec hv1 setfacl -m g:games:r "${files[0]}"
    check "a group that the destination lacks is refused" refuses_migration 10 hv1 "FILE_ATTRIBUTES.*hv2 has no local group games" --copy-storage $vm hv2
    check "that can be accepted" wait_until 10 warns "hv2 has no local group games" --copy-storage --accept-loss file-attributes $vm hv2
    lab exec hv1 setfacl -b "${files[0]}"
    wait_until 10 eval '! warns games --copy-storage --accept-loss file-attributes $vm hv2' >/dev/null
    before=$(for file in "${files[@]}"; do attributes hv1 "$file"; done)
    check "the VM migrates with dynamic_ownership = $dynamic" migrated --copy-storage $vm hv2
    check "its files have the same attributes" diff <(echo "$before") <(for file in "${files[@]}"; do attributes hv2 "$file"; done)
done

# ---- local images that are links or get replaced
lab exec hv1 sh -ec 'cd "$0" && qemu-img create -q -f qcow2 base.qcow2 16M && ln -s target.qcow2 link.qcow2
    qemu-img create -q -f qcow2 -b "$0/base.qcow2" -F qcow2 target.qcow2' $LOCAL
start_vm link "$(disk_xml $LOCAL/link.qcow2 vda)"
check "a plan says that a link and its target stay" wait_until 10 warns "the link and its target stay" --copy-storage link hv2
check "and announces no deletion" grep -q "then deletes no file" "$WORK/shown"
lab exec hv1 sh -c 'mv "$0" "$0.old" && cp "$0.old" "$0"' $LOCAL/base.qcow2
check "a replaced local base is refused before the approval" refuses_migration 15 hv1 "deleted or replaced" --copy-storage link hv2

# ---- the owner that libvirt remembers
lab exec hv2 sh -c 'mkdir /var/lib/libvirt/fast && virsh -q pool-create-as fast dir --target /var/lib/libvirt/fast' >/dev/null
for host in hv1 hv2; do
    edit_qemu_conf $host 'remember_owner = 1'
    restart_libvirtd $host
done
lab exec hv1 sh -ec 'qemu-img create -q -f qcow2 "$0" 16M && chown nobody:backup "$0"' $LOCAL/lent.qcow2
start_vm lent "$(disk_xml $LOCAL/lent.qcow2 vda)"
check "the VM migrates" migrated --copy-storage lent hv2
lab exec hv2 fallocate --keep-size --length 16M $LOCAL/lent.qcow2
check "its disk moves to another pool" migrated --storage vda=fast lent
check "and stays preallocated" wait_until 10 lab exec hv2 sh -c 'test "$(du -m /var/lib/libvirt/fast/* | cut -f1)" -ge 16'
check "then to shared storage" migrated --storage vda=shared lent
check "and back" migrated --storage vda=fast lent
virsh_on hv2 destroy lent >/dev/null
check "it gets its owner back" prints nobody:backup lab exec hv2 sh -c 'stat -c %U:%G /var/lib/libvirt/fast/*'

# ---- a disk as QEMU sees it, and a port of the host
lab exec hv1 sh -ec 'truncate -s 16M "$0" && qemu-io -f raw -c "write -q -P 7 15M 1M" "$0"' $LOCAL/grown.raw
start_vm grown "$(disk_xml $LOCAL//./grown.raw vda) <serial type='dev'><source path='/dev/full'/></serial>"
lab exec hv1 truncate -s 40M $LOCAL/grown.raw
check "a serial port keeps its VM" refuses_migration 10 hv1 "HOST_DEVICES.*port /dev/full" --copy-storage grown hv2
check "skein vm show names it" prints /dev/full skein_on hv1 vm show grown
check "so does skein why" prints /dev/full skein_on hv1 why grown
accept=(--copy-storage --accept-loss host-devices)
check "a plan says that the file has grown" wait_until 10 warns "virsh blockresize" "${accept[@]}" grown hv2
check "the VM migrates with that loss, that file and that spelling" migrated "${accept[@]}" grown hv2
check "its data has arrived" lab exec hv2 qemu-io -rU -f raw -c 'read -q -P 7 15M 1M' $LOCAL/grown.raw
check "the original is deleted" wait_until 10 lab exec hv1 test ! -e $LOCAL/grown.raw
