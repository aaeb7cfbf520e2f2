# shellcheck shell=bash disable=SC2034,SC2153,SC2154 # names shared by the parts
# guest.sh - KVM guests: the tiny guest of the other labs, and a Linux guest that consists of Debian's kernel and BusyBox.

# linux_guest_build DIRECTORY: writes the kernel and the initramfs.
linux_guest_build() {
    local tree
    tree=$(image_directory "$(<"$STATE/suite")")/tree
    cp "$STATE/vmlinuz" "$1/linux.kernel"
    mkdir -p "$1"/root/{bin,dev,proc}
    cp "$HERE/kvm-lab.d/linux-guest" "$1/root/init"
    # shellcheck disable=SC2016 # the variables are expanded in the tree
    root_run "$tree" "$1" sh -ec 'cd root
        cp /bin/busybox bin
        for module in $(modprobe -S "$(readlink /vmlinuz | sed "s/.*vmlinuz-//")" --show-depends -a virtio_pci virtio_blk virtio_net |
            awk "/^insmod/ && !seen[\$2]++ { print \$2 }"); do
            cp "$module" . && basename "$module" >>modules
        done
        find . | cpio --quiet -o -H newc >../linux.initrd'
    rm -r "$1/root"
}

# Copies the boot files of a kind of guest to the NFS export, unless they are there already.
guest_files() { # FILE
    local work=$STATE/hosts/hv1/guest-files
    [ ! -e "$work/$1.copied" ] || return 0
    mkdir -p "$work/new"
    if [ "$1" = guest.elf ]; then guest_build "$work/new/$1"; else linux_guest_build "$work/new"; fi
    tar -C "$work/new" -c . | host_ssh hv1 tar -C /srv/vms -x
    rm -r "$work/new"
    touch "$work/$1.copied"
}

cmd_guest() {
    local host=${1-} name=${2-} n=${3-} kind=${4:-tiny} disk mib=32 card=rtl8139 serial="" type=file source=file boot
    need_host "$host"
    [[ $name =~ ^[a-z][a-z0-9-]{0,30}$ && $n =~ ^[1-9]$ ]] || usage "guest expects a host, a name, and a number from 1 to 9"
    disk=/srv/vms/$name.raw
    case $kind in
    tiny | local | lvm)
        guest_files guest.elf
        boot="<kernel>/srv/vms/guest.elf</kernel> <cmdline>name=$name ip=$NET.11$n witness=1</cmdline>"
        [ "$kind" != local ] || disk=/var/lib/libvirt/images/$name.raw
        [ "$kind" != lvm ] || disk=/dev/vg0/$name type=block source=dev
        ;;
    linux)
        guest_files linux.kernel
        mib=160 card=virtio
        serial="<serial type='file'><source path='/var/log/libvirt/qemu/$name.console' append='on'/></serial>"
        boot="<kernel>/srv/vms/linux.kernel</kernel> <initrd>/srv/vms/linux.initrd</initrd>
    <cmdline>console=ttyS0 ${FAST_KERNEL[*]} address=$NET.11$n</cmdline>"
        ;;
    *) usage "the kind of guest must be tiny, local, lvm or linux, not '$kind'" ;;
    esac
    # shellcheck disable=SC2016 # the variables are expanded on the host
    host_ssh "$host" sh -ec '[ -b "$2" ] || truncate -s 4M "$2"; virsh -q "define /dev/stdin; start $1"' - "$name" "$disk" <<END
<domain type='kvm'>
  <name>$name</name>
  <memory unit='MiB'>$mib</memory>
  <os>
    <type arch='x86_64' machine='pc'>hvm</type>
    $boot
  </os>
  <features><acpi/></features>
  <cpu mode='host-model'/>
  <devices>
    <disk type='$type' device='disk'>
      <driver name='qemu' type='raw' cache='none'/>
      <source $source='$disk'/>
      <target dev='vda' bus='virtio'/>
    </disk>
    <interface type='bridge'>
      <source bridge='br0'/>
      <model type='$card'/>
      <rom enabled='no'/>
    </interface>
    $serial
    <controller type='usb' model='none'/>
    <memballoon model='none'/>
  </devices>
</domain>
END
}
