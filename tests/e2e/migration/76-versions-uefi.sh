#!/usr/bin/env bash
# A Linux guest with q35, UEFI, two cores in a socket and a guest agent migrates on Debian 13 and on its backports, and offline
# between them. It keeps its memory, its disk and its UEFI variables.
#
# Debian 12 is left out for the reason in lib/linux-guest.sh.
#
# needs: lab
# duration: 200
# timeout: 3600
# runs: nightly
# shellcheck disable=SC2046 # "as" prints several options
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/lab.sh"
. "$E2E/lib/mesh.sh"
MEMORY_MIB=32 DISK_MIB=32
. "$E2E/lib/linux-guest.sh"

NVRAM=/var/lib/libvirt/qemu/nvram/big_VARS.fd
on() { lab exec "$@"; }

mkdir "$WORK/guest"
(cd "$WORK/guest"; build_guest ovmf)
export SKEIN_LAB_DEBIAN13=hv1,hv2 SKEIN_LAB_BACKPORTS=hv3,hv4
agents_of_own 4
for n in 1 2 3 4; do on hv$n mkdir -p "${GUEST_CONSOLE%/*}"; done
tar -cf - -C "$WORK/guest" vmlinuz initrd guest-verifier -C unpacked/usr/share/OVMF OVMF_{CODE,VARS}_4M.fd |
    on hv1 tar -C /srv/shared/kernel -xf -
on hv1 /srv/shared/kernel/guest-verifier fill $GUEST_DISK $DISK_MIB
virsh_on hv1 define /dev/stdin <<END
<domain type='qemu'>
  <name>big</name>
  <memory unit='MiB'>384</memory>
  <vcpu>2</vcpu>
  <os>
    <type arch='x86_64' machine='q35'>hvm</type>
    <loader readonly='yes' type='pflash'>/srv/shared/kernel/OVMF_CODE_4M.fd</loader>
    <nvram template='/srv/shared/kernel/OVMF_VARS_4M.fd'>$NVRAM</nvram>
    <kernel>/srv/shared/kernel/vmlinuz</kernel>
    <initrd>/srv/shared/kernel/initrd</initrd>
    <cmdline>console=ttyS0 quiet cryptomgr.notests</cmdline>
  </os>
  <features><acpi/></features>
  <cpu><model>qemu64</model><topology sockets='1' cores='2' threads='1'/></cpu>
$(guest_devices)
</domain>
END
virsh_on hv1 pool-refresh local

has_booted() { sleep 2 && guest_says "$1" turn; }
migrates() { # HOST OPTION...
    ask_for big "$1" hv1 "${@:2}" && wait_until 20 plan_waits hv1 &&
        skein_on hv1 plan approve "$(<"$WORK/plan")" --yes --wait=300 $(as approver)
}
is_refused() { is_refused_with "$1" skein_on hv1 migrate big "${@:2}" $(as operator); } # TEXT HOST OPTION...
has_variables() { on "$1" cat $NVRAM | cmp - "$WORK/variables"; }

check_live_migration() { # FROM TO OPTION...
    virsh_on "$1" start big
    check "the guest boots on $1" wait_until 300 has_booted "$1"
    on "$1" cat $NVRAM >"$WORK/variables"
    check "it migrates to $2" migrates "${@:2}"
    check "its agent responds, and its memory and disk are intact" guest_verifies "$2"
    check "it keeps its variables" has_variables "$2"
}
check_live_migration hv1 hv2 --copy-storage
check "which differ from the template" exits 1 cmp "$WORK/variables" "$WORK/guest/unpacked/usr/share/OVMF/OVMF_VARS_4M.fd"

check "a live migration to the backports is refused" is_refused virtio-queue-size hv3 --copy-storage
virsh_on hv2 destroy big
# An offline move copies no disks, so the guest gets a shared one.
on hv2 /srv/shared/kernel/guest-verifier fill /srv/shared/big.raw $DISK_MIB
virsh_on hv2 'detach-disk big vda --config; attach-disk big /srv/shared/big.raw vda --config --cache none'
check "it moves there offline" migrates hv3 --mode offline
check "with its variables" has_variables hv3
check_live_migration hv3 hv4
