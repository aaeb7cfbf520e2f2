# shellcheck shell=bash
# linux-guest.sh - a large Linux guest with a guest agent and a local disk, on two packaged hosts. Source machines.sh first.
#
#   start_cluster_with_guest   Install the packages on hv1 and hv2, run skein setup, and start the guest "big" on hv1.
#   guest_verifies HOST        Let the guest check all of its memory and its disk (programs/guest-verifier.c).
#
# MEMORY_MIB and DISK_MIB set the sizes of the data, and SUITE the hosts' Debian release.
# The default is Debian 13, because QEMU 7.2 loses writes of an emulated guest during a migration, which crashes Linux.
# A migration needs twice the memory and twice the disk space.
: "${MEMORY_MIB:=6144}" "${DISK_MIB:=20480}" "${SUITE:=trixie}"
GUEST_DISK=/var/lib/libvirt/images/big.raw
GUEST_CONSOLE=/var/log/libvirt/qemu/big.console

# Writes vmlinuz, initrd and guest-verifier to the current directory, and unpacks the packages in ./unpacked.
# shellcheck disable=SC2120 # other scripts pass packages
build_guest() { # [PACKAGE...]
    local kernel package module
    kernel=$(apt-cache depends linux-image-cloud-amd64 | awk '/Depends/ { print $2 }')
    apt-get -qq -o APT::Sandbox::User=root download "$kernel" busybox-static qemu-guest-agent "$@"
    for package in ./*.deb; do dpkg -x "$package" unpacked; done
    cc -O2 -funroll-loops -static -D_GNU_SOURCE -o guest-verifier "$E2E/programs/guest-verifier.c"
    mkdir -p root/{bin,dev,proc,sys,modules,var/run}
    cp unpacked/boot/vmlinuz-* vmlinuz
    cp guest-verifier unpacked/usr/sbin/qemu-ga "$(find unpacked -path '*bin/busybox')" root/bin
    ldd root/bin/qemu-ga | grep -o '/[^ ]*' | xargs cp --parents -t root
    for module in virtio{_ring,,_pci_legacy_dev,_pci_modern_dev,_pci,_blk,_console}; do
        find unpacked -name "$module.ko*" -exec cp -t root/modules {} \; -printf '%f\n'
    done >root/modules/order
    cat >root/init <<END
#!/bin/busybox sh
/bin/busybox --install -s /bin
mount -t devtmpfs dev /dev; mount -t proc proc /proc; mount -t sysfs sys /sys
while read -r module; do insmod "/modules/\$module"; done </modules/order
until [ -e /dev/vda ] && [ -e /dev/vport*p1 ]; do sleep 1; done
qemu-ga -p /dev/vport*p1 &
exec guest-verifier run /dev/vda $MEMORY_MIB
END
    chmod +x root/init
    (cd root && find . | bin/busybox cpio -o -H newc) >initrd
}

guest_devices() {
    cat <<END
  <devices>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' discard='unmap'/>
      <source file='$GUEST_DISK'/>
      <target dev='vda' bus='virtio'/>
    </disk>
    <channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel>
    <serial type='file'><source path='$GUEST_CONSOLE'/></serial>
  </devices>
END
}

define_guest() {
    on hv1 virsh -q define /dev/stdin <<END
<domain type='qemu'>
  <name>big</name>
  <memory unit='MiB'>$((MEMORY_MIB + 512))</memory>
  <vcpu>1</vcpu>
  <os>
    <type arch='x86_64' machine='pc'>hvm</type>
    <kernel>/srv/vms/vmlinuz</kernel>
    <initrd>/srv/vms/initrd</initrd>
    <cmdline>console=ttyS0 quiet</cmdline>
  </os>
  <features><acpi/></features>
$(guest_devices)
</domain>
END
}

prepare_host() {
    give "$1"
    hide_pressure "$1"
    apt_install "$1" >/dev/null
    on "$1" virsh -q 'pool-define-as images dir --target /var/lib/libvirt/images; pool-start images; pool-autostart images'
    machines heat "$1" 30
}

guest_says() { on "$1" cat "$GUEST_CONSOLE" | has "$2"; }
guest_is_listed() { on hv1 skein vm list -o json | jq -e 'any(.vms[]; .state == "running" and .dirty_mib_s != null)'; }

start_cluster_with_guest() {
    packages_of "$SUITE"
    machines up --suite "$SUITE" hv1 hv2
    together "hv1 hv2" prepare_host
    mkdir "$WORK/guest"
    (cd "$WORK/guest" || exit; build_guest)
    tar -C "$WORK/guest" -cf - vmlinuz initrd guest-verifier | on hv1 tar -C /srv/vms -xf -
    on hv1 sh -c 'cd /root && skein setup --cluster dc1 --admin admin --storage-local always --yes hv1 hv2'
    on hv1 /srv/vms/guest-verifier fill "$GUEST_DISK" "$DISK_MIB"
    define_guest
    on hv1 virsh -q 'pool-refresh images; start big'
    wait_until 300 guest_says hv1 'turn\|FAILED'
    wait_until 60 guest_is_listed
}

guest_verifies() {
    on "$1" virsh qemu-agent-command big --timeout 60 \
        '{"execute": "guest-exec", "arguments": {"path": "/bin/touch", "arg": ["/verify"]}}' &&
        wait_until 600 guest_says "$1" 'verified\|FAILED\|panic' &&
        guest_says "$1" "verified $MEMORY_MIB MiB of memory and $DISK_MIB MiB of disk" && return
    on "$1" tail -n 40 "$GUEST_CONSOLE"
    return 1
}
