#!/usr/bin/env bash
# Disk copies on real libvirt keep images thin and encrypted, overwrite no foreign file, and list what they leave behind.
# A shared mount that hangs is reported, and blocks migrations until it responds again.
#
# needs: lab
# duration: 120
# shellcheck disable=SC2046,SC2016 # `as` prints several words; eval expands its argument
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/lab.sh
. "$(dirname "$0")/../lib/lab.sh"
# shellcheck source=tests/e2e/lib/mesh.sh
. "$(dirname "$0")/../lib/mesh.sh"

IMAGES=/var/lib/libvirt/images SECRET=5d0c7a52-11f4-4a7e-9d39-6c1b8e20f3aa KEY="--object secret,id=key,data=test"
agents_of_own 2
on() { lab exec "$1" sh -ec "cd $IMAGES; $2"; }
attach() { # GUEST TARGET PATH FORMAT [CHILDREN OF SOURCE]
    virsh_on hv1 attach-device "$1" /dev/stdin --live --config <<<"<disk type='file'><driver type='$4' cache='none'/>
        <source file='$3'>${5-}</source><target dev='$2' bus='virtio'/></disk>"
}
ask() { skein_on hv1 migrate -o json "$@" $(as operator) >"$WORK/asked"; }
migrates() {
    wait_until 20 ask "$@" || return 1
    skein_on hv1 plan approve "$(jq -r .plan "$WORK/asked")" --yes --wait=90 $(as approver)
}
leftover() { skein_on hv2 leftovers -o json | jq -e "any(.leftovers[]; $1)"; }
finding() { skein_on "$1" status -o json | has "$2"; }

for host in hv1 hv2; do
    virsh_on $host secret-define /dev/stdin <<<"<secret><uuid>$SECRET</uuid></secret>"
    on $host "printf test >/run/key; virsh -q secret-set-value $SECRET --plain --file /run/key"
done
# QEMU's benchmark of the key derivation fails at random on kernels with coarse CPU accounting.
on hv1 "for try in \$(seq 40); do
        qemu-img create -q $KEY -f qcow2 -o encrypt.format=luks,encrypt.key-secret=key,encrypt.iter-time=10 secret 256M && break
    done
    qemu-io $KEY --image-opts driver=qcow2,encrypt.key-secret=key,file.filename=secret -c 'write -P 65 0 1M'
    truncate -s 256M thin; chmod 600 thin; qemu-io -f raw -c 'write -P 1 0 2M' thin
    truncate -s 16M base; qemu-io -f raw -c 'write -P 2 0 1M' base
    qemu-img create -q -f qcow2 -b $IMAGES/base -F raw clone; qemu-io -c 'write -P 3 1M 1M' clone; qemu-img snapshot -c old clone" >/dev/null
lab guest add vault --host hv1 --memory 64 --disk none
lab guest add linked --host hv1 --memory 64
attach vault vdb $IMAGES/secret qcow2 "<encryption format='luks'><secret type='passphrase' uuid='$SECRET'/></encryption>"
attach vault vdc $IMAGES/thin raw
attach linked vdb $IMAGES/clone qcow2
on hv2 "truncate -s 256M thin; qemu-io -f raw -c 'write -P 9 0 1M' thin; truncate -s 16M base" >/dev/null
wait_until 30 guests_seen 2 hv1

# ---- a full copy
check "a foreign file of the same size is not overwritten" refuses_migration 20 hv1 DISK_EXISTS --copy-storage vault hv2
on hv2 "rm thin; truncate -s 256M thin; chmod 644 thin"
check "a blank file is used" migrates --copy-storage vault hv2
check "and gets the mode of the private disk" on hv2 'test $(stat -c %a thin) = 600'
check "the copies are thin" on hv2 'test $(du -cm thin secret | tail -1 | cut -f1) -le 8'
check "the raw disk has its data" on hv2 "qemu-io -rU -f raw -c 'read -P 1 0 2M' thin"
check "the encrypted disk has its data, under the same key" on hv2 \
    "qemu-io -rU $KEY --image-opts driver=qcow2,encrypt.key-secret=key,file.filename=secret -c 'read -P 65 0 1M'"
check "and holds no plain text" fails on hv2 "grep -q AAAAAAAAAAAAAAAA secret"
check "the old files are deleted" on hv1 "test ! -e thin; test ! -e secret"

# ---- an incremental copy
check "internal snapshots are not dropped silently" refuses_migration 20 hv1 DISK_LOSS --copy-storage=incremental linked hv2
accept=(--copy-storage=incremental --accept-loss internal-snapshots)
# A preview does not compare the files.
check "a backing file with other contents is refused" wait_until 20 is_refused_with FILE_DIFFERS \
    skein_on hv1 migrate --yes "${accept[@]}" linked hv2 $(as operator)
on hv2 "qemu-io -f raw -c 'write -P 2 0 1M' base" >/dev/null
check "an identical backing file is used" migrates "${accept[@]}" linked hv2
check "the disk has the data of both layers" on hv2 "qemu-io -rU -c 'read -P 2 0 1M' -c 'read -P 3 1M 1M' clone"
check "the file with the snapshot is kept" on hv1 "qemu-img snapshot -l clone | grep old"
lab kill hv1 agent
lab start hv1 agent
check "and is listed after a restart of the agent" wait_until 30 leftover '.host == "hv1" and .vm == "linked" and .kind == "old-disk"'
check "the table gives the reason" prints "internal snapshots" skein_on hv2 leftovers
check "the VM does not overwrite it on its return" refuses_migration 20 hv1 DISK_EXISTS --copy-storage linked hv1
on hv1 "rm clone"
check "a deleted file leaves the list" wait_until 20 fails leftover '.kind == "old-disk"'

# ---- a hung mount: the lab's file server is a child of the lab's first process
read -r init _ <"${SKEIN_LAB_ROOT:-/var/lib/skein-lab}/$SKEIN_LAB/init"
server=$(pgrep -x -P "$init" bindfs)
at_exit kill -CONT "$server"
kill -STOP "$server"
check "a hung mount is reported" wait_until 60 finding hv1 SKEIN_STORAGE_HUNG
check "and named by the doctor" wait_until 20 eval '{ skein_on hv2 doctor || :; } | has "shared mount /srv/shared"'
check "no migration is planned on it" refuses_migration 20 hv1 STORAGE_HUNG --copy-storage linked hv1
check "no agent takes its own host for unreachable" fails finding hv2 SKEIN_HOST_SILENT
kill -CONT "$server"
check "the finding ends with the outage" wait_until 60 fails finding hv1 SKEIN_STORAGE_HUNG
check "and the VM migrates again" migrates --copy-storage linked hv1
