#!/usr/bin/env bash
# A pool takes no disks while its file system is missing or replaced, and the health names it, like a pool that fills up.
# A busy pool delays no copy, and a dead mount in a pool never makes Skein stop that pool.
#
# needs: lab loop-device mkfs.xfs bindfs
# duration: 90
# covers: agent/io/host/storage/pool_records.c agent/io/host/storage/pool_storage.c agent/core/api/pools.c
# covers: agent/io/libvirt/host/pool_refresh.c agent/io/libvirt/host/pool_faults.c agent/core/storage/pool_usage.c
# shellcheck disable=SC2046,SC2016 # `as` prints several words; the hosts' shells expand their scripts
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/lab.sh
. "$(dirname "$0")/../lib/lab.sh"
# shellcheck source=tests/e2e/lib/mesh.sh
. "$(dirname "$0")/../lib/mesh.sh"

POOL=/var/lib/libvirt/ssd
AGENT_CONFINED=1 agents_of_own 2

on() { lab exec "$1" sh -ec "cd /var/lib/libvirt; $2"; }
reports() { skein_on hv1 status -o json | jq -r --arg code "$1" '.health[] | select(.code == $code) | .message' | has -E "$2"; }
is_usable() { skein_on hv1 status -o json | jq -e 'all(.health[]; .code != "SKEIN_POOL_UNUSABLE")'; }
ask() { skein_on hv1 migrate -o json --copy-storage "$@" $(as operator) >"$WORK/asked"; }
migrates() { wait_until 30 ask "$@" && skein_on hv1 plan approve "$(jq -r .plan "$WORK/asked")" --yes --wait=120 $(as approver); }
doctor_says() { { skein_on hv2 doctor || :; } | has -E "$1"; }
shows() { skein_on "${@:2}" | has -E "$1"; } # REGEX HOST ARGUMENT...
device() { on hv2 "findmnt -no MAJ:MIN $POOL"; }

on hv2 "truncate -s 320M first.img second.img; mkfs.xfs -q first.img; mkfs.xfs -q second.img; mkdir ssd; mount first.img ssd"
for host in hv1 hv2; do
    on $host "mkdir -p ssd; virsh -q 'pool-define-as ssd dir --target $POOL; pool-start ssd'"
done
on hv1 "virsh -q vol-create-as ssd data 1G --format qcow2"
lab guest add web --host hv1 --memory 64 --disk none
virsh_on hv1 attach-disk web $POOL/data vdb --subdriver qcow2 --cache none --live --config
check "host show lists the pool with its size" wait_until 30 shows "ssd +local +[0-9]+ MiB" hv2 host show hv2
check "vm show lists the disk with its size" wait_until 30 shows "vdb +1 GiB .* ssd " hv1 vm show web

old_device=$(device)
lab kill hv2 agent
on hv2 "umount ssd"
lab start hv2 agent
check "a mount that is missing after a restart is named" wait_until 40 reports SKEIN_POOL_UNUSABLE "ssd on hv2.*not mounted"
check "also by the doctor" doctor_says "ssd.*not mounted"
check "and the pool takes no disk" refuses_migration 20 hv1 "ssd on hv2.*not mounted" --copy-storage web hv2

on hv2 "mkdir spare; mount second.img spare; mount first.img ssd"
check "the file system returns with another device number" test "$(device)" != "$old_device"
check "which ends the finding" wait_until 20 is_usable

on hv2 "umount spare ssd; mount second.img ssd"
check "another file system is named" wait_until 20 reports SKEIN_POOL_UNUSABLE "another file system"
check "root accepts it" on hv2 "skein-hostd --accept-pool ssd"
check "which ends that finding" wait_until 20 is_usable

on hv2 'mkdir ssd/iso; bindfs -f spare ssd/iso </dev/null >/dev/null 2>&1 &
    timeout 10 sh -c "until mountpoint -q ssd/iso; do sleep 0.1; done"; kill -KILL $!'
check "a dead mount in the pool refuses the copy" refuses_migration 30 hv1 "ssd/iso does not respond" --copy-storage web hv2
check "and the pool stays active" prints running virsh_on hv2 pool-info ssd
on hv2 "umount -l ssd/iso; virsh -q pool-destroy ssd"
check "a stopped pool is named" wait_until 30 reports SKEIN_POOL_UNUSABLE "virsh pool-start ssd"
virsh_on hv2 pool-start ssd

# The clone keeps the pool busy until /run/go exists.
lab exec hv2 sh -es <<'END'
cp /usr/bin/qemu-img /run/qemu-img.real
printf '#!/bin/sh\nwhile [ "$1" = convert ] && [ ! -e /run/go ]; do sleep 0.2; done\nexec /run/qemu-img.real "$@"\n' >/run/qemu-img
chmod 755 /run/qemu-img
mount --bind /run/qemu-img /usr/bin/qemu-img
virsh -q vol-create-as ssd template 16M --format qcow2
setsid -f virsh vol-clone template clone --pool ssd </dev/null >/dev/null 2>&1
END
check "libvirt refuses to refresh a busy pool" wait_until 10 fails virsh_on hv2 pool-refresh ssd
check "but the VM moves into it" migrates web hv2
on hv2 "touch /run/go"

check "a pool with free space is no finding" fails reports SKEIN_POOL_FILLING .
on hv2 'fallocate -l $(($(df -m --output=avail ssd | tail -1) - 25))M ssd/download.iso'
check "a pool that fills up is named" wait_until 40 reports SKEIN_POOL_FILLING "ssd on hv2 has only 2. MiB"
metrics() { lab exec hv2 curl -sS --unix-socket /run/skein/agent.sock http://localhost/metrics; }
check "the metrics have the pool" prints 'skein_pool_free_bytes{pool="ssd"} 2' metrics
check "and the disk" prints 'skein_vm_disk_capacity_bytes{vm="web",disk="vdb"} 1073741824' metrics
