#!/usr/bin/env bash
# A sanlock lease as proof, without any fence device: real sanlock, wdmd and libvirt's sanlock driver, with a simulated watchdog
# device. Nightly only, because a lease takes more than a minute to expire.
#
# needs: lab sanlock
# duration: 600
# runs: nightly
set -eu
export SKEIN_LAB_QEMU_ROOT=1 # sanlock's socket belongs to root
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/lab.sh"
. "$E2E/lib/witness.sh"
. "$E2E/lib/fence.sh"

LEASES=$WORK/leases # all hosts see this directory
lab_of_own 3 --witness
truncate -s 2M "$LEASES"
sanlock direct init -s "vms:0:$LEASES:0" -o 1 >/dev/null
sanlock direct init -r "vms:db:$LEASES:1048576" >/dev/null

sanlock_on() {
    # shellcheck disable=SC2016 # the host's shell
    lab exec "$1" sh -ec 'mount -t tmpfs shm /dev/shm
        : >/run/watchdog
        LD_PRELOAD=$3 setsid wdmd -D -w /run/watchdog </dev/null >/var/log/libvirt/wdmd.log 2>&1 &
        until [ -S /run/wdmd/wdmd.sock ]; do kill -0 $!; sleep 0.1; done
        SANLOCK_PRIVILEGED=0 setsid sanlock daemon -D -w 1 -l 0 -h 0 -U root -G root -e "$1.a-name-of-48-characters-like-the-default.org" </dev/null >/var/log/libvirt/sanlock.log 2>&1 &
        until sanlock client status >/dev/null 2>&1; do kill -0 $!; sleep 0.1; done
        sanlock client add_lockspace -s "vms:${1#hv}:$2:0" -o 1
        echo "lock_manager = \"sanlock\"" >>/etc/libvirt/qemu.conf
        echo "require_lease_for_disks = 0" >/etc/libvirt/qemu-sanlock.conf' - "$1" "$LEASES" "${SKEIN_BUILD:-$REPO/build}/tests/watchdog.so"
    lab kill "$1" libvirtd
    lab start "$1" libvirtd
}
check "hv1 joins the lockspace" sanlock_on hv1
check "hv2 joins the lockspace" sanlock_on hv2

lab guest add plain --host hv2 --memory 64 --witness --disk network
lab guest add db --host hv2 --memory 64 --witness --disk network
echo "<lease><lockspace>vms</lockspace><key>db</key><target path='$LEASES' offset='1048576'/></lease>" >"$WORK/lease.xml"
wait_until 10 booted 1 db
virsh_on hv2 destroy db >/dev/null
virsh_on hv2 attach-device --config db "$WORK/lease.xml" >/dev/null
virsh_on hv2 start db >/dev/null
lab agent start
wait_until 10 admin_on hv3 ha enable
check "the VMs are protected" wait_until 10 settled hv3
check "db runs with its lease" wait_until 5 booted 2 db

lab link hv2 down
check "a fencer waits for the lease of a host that is cut off" \
    wait_until 10 shows hv3 '.losses[0].message | contains("sanlock")' fence list
sleep 80
check "the host keeps its lease and its VM" eval 'booted 2 db && guest_is db hv2'

lab kill hv2 power
began=$SECONDS
check "the VM restarts after its lease has expired" wait_until 60 booted 3 db
note "restarted after $((SECONDS - began)) s"
check "on the other host" guest_is db hv1
check "the VM without a lease still waits for a proof" eval 'booted 1 plain && is_not_writing plain'
