#!/usr/bin/env bash
# A shut-off VM moves with its local files, which are copied as they are, and a broken copy harms nothing.
#
# needs: lab setfacl
# duration: 120
# covers: agent/io/libvirt/host/file_ agent/io/libvirt/storage/disks_send agent/io/libvirt/storage/snapshot_files agent/core/storage/verbatim
# shellcheck disable=SC2046,SC2016 # `as` prints several words; the hosts' shells expand their scripts
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/lab.sh
. "$(dirname "$0")/../lib/lab.sh"
# shellcheck source=tests/e2e/lib/mesh.sh
. "$(dirname "$0")/../lib/mesh.sh"

IMAGES=/var/lib/libvirt/images
agents_of_own 2

on() { lab exec "$1" sh -ec "cd $IMAGES; $2"; }
ask() { skein_on hv1 migrate -o json --copy-storage "$@" $(as operator) >"$WORK/asked"; }
plan() { jq -r .plan "$WORK/asked"; }
approve() { skein_on hv1 plan approve "$(plan)" --yes "$@" $(as approver); }
migrates() { wait_until 30 ask "$@" && approve --wait=120; }
shows() { skein_on hv1 plan show -o json "$(plan)" | jq -e "$1"; }
sums() { on "$1" "md5sum $2; getfacl $2"; } # HOST FILES
has_sums() { sums "$1" "$2" | cmp - "$WORK/sums"; }
is_off() { [ "$(virsh_on "$1" domstate "$2")" = "shut off" ]; }

# A linked clone with an internal snapshot, an external one, a preallocated disk and a disk that ends in a hole.
FILES="base old.qcow2 old.top old-data old-full"
on hv1 "truncate -s 16M base; qemu-io -f raw -c 'write -P 2 0 1M' base
    qemu-img create -q -f qcow2 -b $IMAGES/base -F raw old.qcow2; qemu-io -c 'write -P 3 1M 1M' old.qcow2
    truncate -s 200M old-data; qemu-io -f raw -c 'write -P 4 1M 33M' -c 'write -P 5 100M 4k' old-data
    fallocate -l 4M old-full" >/dev/null
lab guest add old --host hv1 --memory 64 --disk none
virsh_on hv1 "destroy old; attach-disk old $IMAGES/old.qcow2 vda --subdriver qcow2 --config; snapshot-create-as old inside
    snapshot-create-as old outside --disk-only --diskspec vda,file=$IMAGES/old.top; start old"
check "the refusal of a running VM with snapshots offers to move it shut off" wait_until 30 \
    prints "shut the VM down" exits 1 ask old hv2
virsh_on hv1 "destroy old; attach-disk old $IMAGES/old-data vdb --config; attach-disk old $IMAGES/old-full vdc --config"
on hv1 "chown nobody:backup old.qcow2 old-data; chmod 640 old-data; setfacl -m g:games:r old.qcow2 old-full"
sums hv1 "$FILES" >"$WORK/sums"

on hv2 "echo foreign >old-data"
check "a foreign file is never overwritten" wait_until 30 prints DISK_EXISTS exits 1 ask --accept-loss destination-files old hv2
on hv2 "rm old-data"

start_slowly() { wait_until 30 ask --bandwidth 2 old hv2 && approve && wait_until 30 shows 'any(.progress[]; .percent > 0)'; }
is_reverted() {
    wait_until 60 shows '.state | test("FAILED|CANCELLED|PARTIAL")'
    wait_until 30 on hv2 'test -z "$(ls)"'
    [ "$(virsh_on hv1 snapshot-list old --name | xargs)" = "inside outside" ]
}
check "a copy shows its progress" start_slowly
check "and can be cancelled" skein_on hv1 plan cancel --yes "$(plan)" $(as operator)
check "which deletes the incomplete files" is_reverted
check "and leaves the originals whole" has_sums hv1 "$FILES"

check "another copy starts" start_slowly
on hv1 "qemu-io -f raw -c 'write -P 6 0 4k' old-data" >/dev/null
check "and fails, because the original changes" is_reverted
sums hv1 "$FILES" >"$WORK/sums"

check "a third copy starts" start_slowly
lab agent stop hv1
lab agent start hv1
check "and is repeated after the source's agent restarts" wait_until 90 shows '.state == "SUCCEEDED"'
check "the VM is still shut off" is_off hv2 old
check "its files are identical, also in owner, mode and ACL" has_sums hv2 "$FILES"
check "sparse or allocated as before" on hv2 'test "$(du -m old-data | cut -f1)" -lt 40; test "$(du -k old-full | cut -f1)" -ge 4096'
check "it has its snapshots" prints "inside outside" eval 'virsh_on hv2 snapshot-list old --name | xargs'
check "the source keeps only the base image" wait_until 20 on hv1 'test "$(ls)" = base'

check "a drain takes the VM back, onto the same base image" wait_until 30 prints "old moves offline from hv2 to hv1, which copies" \
    skein_on hv1 drain --dry-run --include-shut-off hv2
check "so would the removal of its host" prints "old moves offline from hv2 to hv1, which copies" \
    skein_on hv1 host remove --dry-run --force --directory "$PEOPLE/../pki" hv2
check "as does a migration without a destination" migrates old
check "with the same files" has_sums hv1 "$FILES"
check "which no longer count as incoming copies" wait_until 30 on hv1 'test "$(grep -c old-data /var/lib/skein/files.json)" = 0'
check "and the VM starts" virsh_on hv1 start old
