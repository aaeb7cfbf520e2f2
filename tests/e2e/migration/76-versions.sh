#!/usr/bin/env bash
# q35 guests migrate from Debian 12 to 13 and on to its backports, in each mode and through faults. Known defects are refused.
#
# A guest cannot return to an older QEMU, so each case has its own guest.
#
# needs: lab
# duration: 400
# timeout: 3600
# runs: nightly
# shellcheck disable=SC2046 # "as" prints several options
set -eu
export SKEIN_LAB_QEMU_ROOT=1 # post-copy needs the machine's sysctl vm.unprivileged_userfaultfd otherwise
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/lab.sh"
. "$E2E/lib/mesh.sh"

export SKEIN_LAB_MACHINE=q35 SKEIN_LAB_DEBIAN13=hv2 SKEIN_LAB_BACKPORTS=hv3
# These guests boot on Debian 12, so their virtio queues have sizes that the backports accept.
agents_of_own 3 'migration = { address = "10.78.0.@N@"; fixed_defects = [ "virtio-queue-size" ]; };'

is_listed() { skein_on hv1 vm list -o json | jq -e --arg name "$1" "any(.vms[]; .name == \$name and ($2))"; }
add_guest() { # NAME VCPUS
    lab guest add "$1" --host hv1 --vcpus "$2" --memory 320 --wset 24 --meta postcopy_allowed=yes
    wait_until 30 is_listed "$1" '.state == "running"' >/dev/null
}
start() { # GUEST HOST OPTION...
    ask_for "$1" "$2" hv1 "${@:3}" && wait_until 20 plan_waits hv1 &&
        skein_on hv1 plan approve "$(<"$WORK/plan")" --yes $(as approver)
}
arrives() { # GUEST HOST
    wait_until 90 plan_ended "$(<"$WORK/plan")" hv1 && skein_on hv1 plan show "$(<"$WORK/plan")" &&
        plan_is "$(<"$WORK/plan")" SUCCEEDED hv1 && guest_is "$1" "$2" && wait_until 10 beats_on "$1"
}
migrates() { start "$@" && arrives "$1" "$2"; }
is_refused() { { skein_on hv1 migrate "${@:2}" $(as operator) 2>&1 || :; } | has "$1"; } # TEXT ARGUMENT...

add_guest cores 2
check "Debian 13 is refused for two cores in a socket" is_refused topology-flags cores hv2
check "its backports accept them" migrates cores hv3
check "the way back is refused" wait_until 10 is_refused 'older than' cores hv1
lab guest remove cores

add_guest modes 1
check "post-copy to Debian 13 is refused" is_refused VERSION_DEFECT modes hv2 --mode postcopy
check "xbzrle to Debian 13" migrates modes hv2 --xbzrle
check "post-copy to the backports" migrates modes hv3 --mode postcopy --bandwidth 4
lab guest remove modes

DISK=/var/lib/libvirt/images/data.raw
disk_is_intact() { lab exec "$1" cat $DISK | cmp - "$WORK/disk"; }
add_guest disk 1
head -c 8M /dev/urandom | tee "$WORK/disk" | lab exec hv1 dd of=$DISK status=none
virsh_on hv1 attach-disk disk $DISK vdb --live --config --driver qemu --subdriver raw
wait_until 30 is_listed disk '.local_disk_mib >= 8' >/dev/null
for to in hv2 hv3; do
    check "a disk copy to $to" migrates disk $to --copy-storage
    check "the disk is intact" disk_is_intact $to
done
lab guest remove disk

is_sending() { virsh_on "$2" domjobinfo "$1" --rawstats | has -E '^memory_processed: +[0-9]{7}'; } # GUEST HOST
survives() {                                                                                       # GUEST FROM TO VICTIM PROCESS
    lab link "$3" 8mbit --net migration
    start "$1" "$3" && wait_until 30 is_sending "$1" "$2" && lab kill "$4" "$5" && lab start "$4" "$5" &&
        lab link "$3" up --net migration && arrives "$1" "$3"
}
add_guest source 1
add_guest destination 1
for n in 1 2; do
    from=hv$n to=hv$((n + 1))
    check "the libvirtd of $from dies while it sends" survives source $from $to $from libvirtd
    check "the libvirtd of $to dies while it receives" survives destination $from $to $to libvirtd
done
