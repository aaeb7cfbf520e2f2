# shellcheck shell=bash disable=SC2046 # `as` prints several words on purpose
# inventory.sh - what the tests of a VM's inventory share. Source lib.sh, lab.sh and mesh.sh first.

# shellcheck disable=SC2034 # for the tests
LOCAL=/var/lib/libvirt/images SHARED=/srv/shared
# The lab's guest cannot boot from OVMF. libvirt treats any firmware in flash with a variable store alike.
# shellcheck disable=SC2034
FLASH="<loader readonly='yes' type='pflash'>/usr/share/seabios/bios-256k.bin</loader><nvram template='$SHARED/vars.fd'/>"

# disk_xml FILE TARGET [CHILDREN]: the format is the file's extension.
disk_xml() {
    echo "<disk type='file'><driver name='qemu' type='${1##*.}' cache='none'/><source file='$1'>${3-}</source>
        <target dev='$2' bus='virtio'/></disk>"
}

cdrom_xml() { echo "<disk type='file' device='cdrom'><source file='$1'/><target dev='hdc' bus='ide'/><readonly/></disk>"; }

# start_vm NAME DEVICES [OS]: defines and starts a VM on hv1, whose 24 MiB of data make a slow migration last.
start_vm() {
    virsh_on hv1 define /dev/stdin >/dev/null <<XML
<domain type='qemu'><name>$1</name><memory unit='MiB'>64</memory><features><acpi/></features>
  <os><type arch='x86_64' machine='pc-i440fx-7.2'>hvm</type>${3-}
    <kernel>$SHARED/kernel/guest.elf</kernel><cmdline>name=$1 dirty=0 wset=24</cmdline></os>
  <devices>$2<controller type='usb' model='none'/><memballoon model='none'/></devices></domain>
XML
    virsh_on hv1 start "$1" >/dev/null
    wait_until 10 is_listed "$1" hv1 >/dev/null
}

is_listed() { # VM HOST
    skein_on hv1 vm list -o json | jq -e --arg vm "$1" --arg h "$2" 'any(.vms[]; .name == $vm and .host == $h and .state == "running")'
}

# request ARGUMENT...: of skein migrate. The plan's ID is in $WORK/plan, and what the user reads is in $WORK/said.
request() { skein_on hv1 migrate --yes $(as operator) "$@" >"$WORK/plan" 2>"$WORK/said" || { cat "$WORK/said" && false; }; }
approve() { skein_on hv1 plan approve --yes $(as approver) "$@" "$(cat "$WORK/plan")"; }
reject() { skein_on hv1 plan reject --yes $(as approver) "$(cat "$WORK/plan")"; }
migrated() { wait_until 20 request "$@" && approve --wait=90; }

# refused PATTERN ARGUMENT...: the request gets no plan, for that reason.
refused() {
    if request "${@:2}"; then
        reject
        return 1
    fi
    has -E "$1" <"$WORK/said"
}

# warns PATTERN ARGUMENT...: the request gets a plan that says so.
warns() {
    request "${@:2}" || return 1
    skein_on hv1 plan show "$(cat "$WORK/plan")" >"$WORK/shown"
    reject
    has -E "$1" <"$WORK/shown"
}

# edit_qemu_conf HOST LINE...: replaces or adds settings, without restarting libvirtd.
edit_qemu_conf() {
    local line
    for line in "${@:2}"; do
        # shellcheck disable=SC2016 # for the shell inside
        lab exec "$1" sh -c 'sed -i "/^${0%% *} /d" /etc/libvirt/qemu.conf && echo "$0" >>/etc/libvirt/qemu.conf' "$line"
    done
}

libvirt_works() { skein_on hv1 host list -o json | jq -e --arg h "$1" 'any(.hosts[]; .name == $h and .hypervisor_ok)'; }

restart_libvirtd() { # HOST
    lab kill "$1" libvirtd
    lab start "$1" libvirtd
    wait_until 20 libvirt_works "$1" >/dev/null
}
