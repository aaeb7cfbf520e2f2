#!/usr/bin/env bash
# With the default migration settings, a q35 guest with two cores and its local disk survive a TLS key update on each connection.
#
# A preloaded library brings the update forward. The hosts have no migration address, so they find each other by name.
#
# needs: lab
# duration: 30
# shellcheck disable=SC2046 # `as` prints several words
set -eu
export SKEIN_LAB_QEMU_ROOT=1 # the stand-ins for QEMU and its files need root
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/lab.sh"
. "$E2E/lib/mesh.sh"

PRELOAD=$(readlink -f "${SKEIN_BUILD:-$REPO/build}")/tests/key-update.so
DISK=/var/lib/libvirt/images/data.raw

agents_of_own 2 'migration = { link_mbps = 10000; };'
for host in hv1 hv2; do
    lab kill $host libvirtd
    lab exec $host env "LD_PRELOAD=$PRELOAD" setsid -f libvirtd -l -p /run/libvirtd.pid </dev/null >/dev/null 2>&1
    wait_until 20 virsh_on $host version
done
check "libvirt has no migration address" omits migration_host lab exec hv2 cat /etc/libvirt/qemu.conf

skein_on hv1 config set storage.keep_copies off $(as admin) >/dev/null # QEMU must carry the whole disk

# Above 256 MiB, a guest gets the migration settings of a large VM.
lab guest add db --host hv1 --machine q35 --memory 320 --wset 64
head -c 32M /dev/urandom | tee "$WORK/disk" | lab exec hv1 dd of=$DISK bs=1M status=none
virsh_on hv1 attach-disk db $DISK vdb --live --config --driver qemu --subdriver raw

is_ready() { skein_on hv1 vm list -o json | jq -e 'any(.vms[]; .local_disk_mib >= 32)' && beats_on db; }
migrates() {
    ask_for db hv2 hv1 --copy-storage && wait_until 20 plan_waits hv1 || return 1
    skein_on hv1 plan approve "$(<"$WORK/plan")" --yes $(as approver) && wait_until 60 plan_is "$(<"$WORK/plan")" SUCCEEDED hv1
}
reports() { skein_on hv1 report "$(<"$WORK/plan")" -o json | jq -e ".moves[0] | debug | $1"; }
count_updates() { lab exec hv1 grep -c 'the TLS key was updated' /var/log/libvirt/qemu/db.log; }
disk_is_intact() { lab exec hv2 cat $DISK | cmp - "$WORK/disk"; }

check "the agent reports the guest's disk" wait_until 30 is_ready
check "the hosts report the features of their QEMU" prints qemu:zstd skein_on hv1 host list -o json
check "the guest migrates" migrates
check "it used parallel connections and TLS" reports '.parallel == 2 and (.virsh | contains("--tls"))'
check "both connections and the disk copy updated their keys" test "$(count_updates)" -eq 3
check "the guest runs on the destination" guest_is db hv2
check "it was never restarted" wait_until 10 beats_on db
check "its disk is intact" disk_is_intact
