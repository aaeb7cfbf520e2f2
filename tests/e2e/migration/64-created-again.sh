#!/usr/bin/env bash
# After a VM has left with its disk, the start gate refuses a new VM of its name on the old host, until the first is deleted.
#
# needs: lab
# duration: 35
# shellcheck disable=SC2046 # `as` prints several words
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/lab.sh"
. "$E2E/lib/mesh.sh"

agents_of_own 2

# Prints a definition without a UUID, so each use makes another VM.
definition() { # NAME DEVICES
    echo "<domain type='qemu'><name>$1</name><memory unit='MiB'>32</memory><os><type>hvm</type></os><devices>$2</devices></domain>"
}
create() { definition "$1" "" | virsh_on hv1 create --paused /dev/stdin; }
has_disk() { skein_on hv1 vm list -o json | jq -e --arg vm "$1" 'any(.vms[]; .name == $vm and .local_disk_mib > 0)'; }
is_guarded() { lab exec hv1 test -e "/var/lib/skein/start-gate/departed-$1" -a -e /var/lib/skein/start-gate/loaded; }
written_at() { lab exec "$1" date -r "$2" +%s%N; }
moves_away() {
    local disk=/var/lib/libvirt/images/$1.raw
    lab exec hv1 truncate -s 2M "$disk"
    definition "$1" "<disk type='file'><source file='$disk'/><target dev='vda' bus='virtio'/></disk>" | virsh_on hv1 define /dev/stdin
    wait_until 30 has_disk "$1"
    ask_for "$1" hv2 hv1 --copy-storage --mode offline
    wait_until 20 plan_waits hv1
    skein_on hv1 plan approve --yes --wait=60 "$(<"$WORK/plan")" $(as approver)
    wait_until 20 is_guarded "$1"
}

check "a VM moves with its disk" moves_away web
loaded_before_arrival() { test "$(written_at hv1 /var/lib/skein/start-gate/loaded)" -le "$(written_at hv2 /etc/libvirt/qemu/web.xml)"; }
check "libvirt has loaded the gate before the VM left" loaded_before_arrival
check "a second VM of its name is refused" is_refused_with "is now on hv2" create web
check "other VMs start" create other

# Prints a definition with the UUID of the VM on hv2.
twin() { definition "$1" "" | sed "s|</name>|&<uuid>$(virsh_on hv2 domuuid "$1" | sed -n 1p)</uuid>|"; }
is_recorded() { skein_on hv1 ha status -o json | jq -e --arg is "$*" 'any(.vms[]; "\(.name) \(.availability) \(.host)" == $is)'; }
wait_until 30 is_recorded web stopped hv2
twin web | virsh_on hv1 define /dev/stdin >/dev/null
check "a VM with the same UUID is refused too" is_refused_with "is now on hv2" virsh_on hv1 start --paused web
virsh_on hv1 undefine web >/dev/null
check "the first VM is deleted" virsh_on hv2 undefine web
check "its name is free again" wait_until 30 create web

check "a VM moves that will return" moves_away mail
twin mail | virsh_on hv2 define /dev/stdin >/dev/null # without its disk
check "a user migrates it back, and leaves its definition" virsh_on hv2 migrate --p2p --offline --persistent mail qemu+tls://hv1/system
check "it starts" virsh_on hv1 start --paused mail

check "another VM moves" moves_away db
check "and one that will be restored" moves_away wiki
twin wiki >"$WORK/wiki.xml"
restore() { virsh_on hv1 create --paused /dev/stdin <"$WORK/$1.xml"; }
lab link hv2 down
check "the same UUID is refused while the other host is unreachable" wait_until 40 is_refused_with "hv2, which is unreachable" restore wiki
lab link hv2 up
lab agent stop hv1
check "without an agent, the same UUID is refused" is_refused_with "skein-agent is not running" restore wiki
lab exec hv1 skein-agent --override-start-gate wiki >/dev/null
check "until root overrides the gate for the restore" restore wiki
check "without an agent, a new VM is refused" is_refused_with --override-start-gate create db
check "root overrides the gate" lab exec hv1 skein-agent --override-start-gate db
check "the second VM starts" create db
virsh_on hv1 destroy db >/dev/null
check "and needs no further override" create db
