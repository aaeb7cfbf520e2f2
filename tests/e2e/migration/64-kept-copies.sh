#!/usr/bin/env bash
# A host keeps the disks of a VM that has left, a move back sends only what differs, and kept copies do no harm.
#
# needs: lab setfacl
# duration: 150
# covers: agent/io/host/storage/kept_copies agent/io/host/storage/patch agent/io/libvirt/host/file_patch
# covers: agent/io/libvirt/storage/kept_space agent/core/storage/unwanted_copies agent/ctl/inspect/cmd_copies
# shellcheck disable=SC2046,SC2016 # `as` prints several words; the hosts' shells expand their scripts
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/lab.sh
. "$(dirname "$0")/../lib/lab.sh"
# shellcheck source=tests/e2e/lib/mesh.sh
. "$(dirname "$0")/../lib/mesh.sh"
# shellcheck source=tests/e2e/lib/difference.sh
. "$(dirname "$0")/../lib/difference.sh"

AGENT_CONFINED=1 agents_of_own 2
for host in hv1 hv2; do
    lab exec $host mount -t tmpfs -o size=400M,mode=711 pool $IMAGES
    wait_until 10 lab exec $host rm -rf /var/lib/skein/pools # the agent may be adding a record
    lab exec $host sh -c 'for pool in $(virsh -q pool-list --name); do virsh -q pool-refresh "$pool"; done' >/dev/null
done
FILES="db.qcow2 db.raw"
sums() { on "$1" "md5sum $FILES; getfacl $FILES"; }
has_sums() { sums "$1" | cmp - "$WORK/sums"; }
sent_at_most() { moved_mib transferred_mib && (($(moved_mib transferred_mib) <= $1)); }
migration_network_mib() { on "$1" 'cat /proc/net/dev' | awk '$1 == "eth1:" { print int($2 / 1048576) + 0 }'; }
list_deletions() { skein_on hv1 history -o json "$1" | jq -r '.records[] | select(.event == "delete-copy") | "\(.host) \(.person) \(.reason)"'; }
has_deletion() { list_deletions "$1" | has "$2"; } # VM PATTERN
is_private() { on "$1" 'test "$(stat -c "%U %a" .skein-copies .skein-copies/*.kept | sort -u | xargs)" = "root 600 root 700"'; }

add_shut_off hv1 db
make_disk hv1 db.qcow2 qcow2 8 32
make_disk hv1 db.raw raw 8 32
attach hv1 db vda db.qcow2 qcow2
attach hv1 db vdb db.raw raw
on hv1 "chown nobody:backup $FILES; chmod 440 db.raw; setfacl -m g:games:r db.qcow2"
sums hv1 >"$WORK/sums"
has_both_disks() { skein_on hv1 vm list -o json | jq -e 'any(.vms[]; .name == "db" and .local_disk_mib >= 60)'; }
wait_until 30 has_both_disks

# ---- an interrupted move
wait_until 30 ask --bandwidth 4 db hv2
approve
check "a move shows that it compares and sends" wait_until 30 shows 'any(.progress[]; .percent > 20 and (.phase | test("comparing")))'
cancel
check "after a cancellation, what has arrived is kept" wait_until 30 has_copy hv2 db.qcow2
check "and nothing else" wait_until 30 on hv2 'test -z "$(ls)$(virsh -q pool-list --name --transient)"'
wait_until 30 plan_ended "$(plan)" hv1
arrived=$(($(moved_mib transferred_mib) + 1)) # it is rounded down
check "the plan shows how much that is" test "$(moved_mib transferred_mib)" -gt 0
wait_until 30 ask db hv2
check "the next plan counts only that part as unchanged" shows '[.. | .unchanged_mib? // 0] | max as $most | $most >= 4 and $most <= '"$arrived"
cancel
before=$(migration_network_mib hv2)
check "the next move succeeds" migrates db hv2
check "and does not send that part again" sent_at_most 54
check "the rest crosses the migration network" test $(($(migration_network_mib hv2) - before)) -ge "$(moved_mib transferred_mib)"
check "the files are identical" has_sums hv2

# ---- nothing mistakes a kept copy for a disk
check "the source keeps both disks" wait_until 30 eval 'has_copy hv1 db.qcow2 && has_copy hv1 db.raw'
check "under other names" on hv1 'test -z "$(ls)"; ! virsh -q vol-list local | grep db'
check "which only root can read" is_private hv1
check "and which are no images" on hv1 '! qemu-img info -f qcow2 .skein-copies/*_db.qcow2.kept'
check "they are no leftovers" prints "no leftover files" skein_on hv1 leftovers

# ---- stale and damaged copies
on hv2 "qemu-io -c 'write -q -P 1 9M 64k' -c 'discard -q 12M 1M' db.qcow2; qemu-io -f raw -c 'write -q -P 2 1M 4k' db.raw
    fallocate -p -o 20M -l 4M db.raw"
on hv1 'echo damage | dd of=$(echo .skein-copies/*_db.qcow2.kept) bs=1M seek=20 conv=notrunc status=none
    truncate -s -1500000 .skein-copies/*_db.qcow2.kept; head -c 3M /dev/urandom | tee -a .skein-copies/*_db.raw.kept >/dev/null'
sums hv2 >"$WORK/sums"
lab exec hv1 nft 'add table inet test; add chain inet test input { type filter hook input priority 0; };
    add rule inet test input iifname eth1 tcp dport 16514 reject'
check "the doctor names libvirt's closed port on the migration network" wait_until 10 eval '{ skein_on hv2 doctor db hv1 || :; } | has "open port 16514"'
check "the VM moves back, although it is closed" migrates db hv1
lab exec hv1 nft delete table inet test
check "and sends only what differs" sent_at_most 3
check "the plan shows what that has saved" test "$(moved_mib saved_mib)" -ge 55
check "and the report explains its figures" prints "after compression" skein_on hv1 report "$(plan)"
check "the files are identical, also in owner, mode and ACL" has_sums hv1
check "and have their holes" on hv1 'test "$(du -m db.raw | cut -f1)" -le 29'

# ---- kept copies go
wait_until 30 has_copy hv2 db.raw
virsh_on hv1 detach-disk db vdb --config
check "the copy of a removed disk goes" wait_until 30 has_no_copy hv2 db.raw
check "that of the other disk stays" has_copy hv2 db.qcow2
check "an operator deletes it" skein_on hv1 copies --delete --yes --vm db $(as operator)
check "and it is gone" has_no_copy hv2 db.qcow2
check "also from the list" prints "no kept copies" skein_on hv1 copies --vm db
check "the history names the operator" wait_until 20 has_deletion db "hv2 operator .*db.qcow2.*a user requested it"
check "and the removed disk" has_deletion db "db.raw.*no longer has that disk"

plant() { on "$1" "mkdir -pm 700 .skein-copies; head -c $2M /dev/zero >.skein-copies/${uuid}_db.qcow2.kept; touch -d '${3:-now}' .skein-copies/*.kept"; }
uuid=$(virsh_on hv1 domuuid db)
plant hv2 1 "31 days ago"
check "an old copy goes" wait_until 20 has_no_copy hv2 db.qcow2

plant hv2 340
add_shut_off hv1 web
make_disk hv1 web.raw raw 0 64
attach hv1 web vda web.raw raw
wait_until 30 has_copy hv2 db.qcow2
check "a copy is not refused for the space of a kept one" migrates web hv2
check "which gives way" has_no_copy hv2 db.qcow2

plant hv2 200
wait_until 30 has_copy hv2 db.qcow2
on hv2 "truncate -s 300M web.raw"
virsh_on hv2 start web
check "a copy goes before a thin disk needs its space" wait_until 30 has_no_copy hv2 db.qcow2

wait_until 30 has_copy hv1 web.raw
skein_on hv1 vm tag web storage.keep_copies=off --yes $(as operator)
check "the tag storage.keep_copies=off deletes a VM's copies" wait_until 20 has_no_copy hv1 web.raw
virsh_on hv2 destroy web
wait_until 20 guests_seen 0 hv1
check "and lets it move" migrates web hv1
check "without leaving one" wait_until 20 on hv2 'test -z "$(ls -A)"'

# ---- the overlay of a running VM must not fill the pool
virsh_on hv1 start web
skein_on hv1 vm tag web storage.keep_copies=on --yes $(as operator)
wait_until 20 guests_seen 1 hv1
check "the setting names the VMs whose tag overrides it" prints "still keeps the copies of web" \
    skein_on hv1 config set storage.keep_copies off --yes $(as admin)
skein_on hv1 config set storage.keep_copies on --yes $(as admin)
migrates web hv2
wait_until 30 has_copy hv1 web.raw
on hv1 'dd if=/dev/urandom of=$(echo .skein-copies/*_web.raw.kept) bs=1M count=7 conv=notrunc status=none'
wait_until 30 ask --bandwidth 1 web hv1
approve
on hv2 'until grep -qs skein-overlay /etc/libvirt/qemu/web.xml; do ((SECONDS < 90)); sleep 0.02; done
    fallocate -l $(($(df -k --output=avail . | tail -1) - 5000))K filler'
check "a move is aborted before its overlay fills the pool" wait_until 30 eval 'lab logs hv2 agent | has "is filling its file system"'
check "and the VM runs on its own file" wait_until 30 eval 'has_no_overlay hv2 && guest_is web hv2'
on hv2 "rm filler"

lab agent stop hv2
plant hv2 1 "1 hour ago"
virsh_on hv1 undefine db
lab agent start hv2
check "a host that was away deletes the copy of a deleted VM" wait_until 60 has_no_copy hv2 db.qcow2
check "the history has that deletion under the VM's name" wait_until 20 has_deletion db "its VM was deleted"
check "and those for age, space and the tag" eval 'has_deletion db "30 days" && has_deletion db "space was needed" &&
    has_deletion web "keep_copies is off"'

lab agent stop hv2
plant hv2 1
check "a host that leaves the cluster deletes its copies" on hv2 "skein-hostd --delete-copies; test ! -e .skein-copies"
