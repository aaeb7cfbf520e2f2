#!/usr/bin/env bash
# Restarts on a real Ceph cluster with one in-memory OSD: nothing starts without proof, the old client is blocklisted, and
# skein doctor finds a Ceph user that may not blocklist. Nightly only.
#
# needs: lab ceph
# duration: 600
# runs: nightly
set -eu
export SKEIN_LAB_QEMU_ROOT=1 # only root can read Ceph's files
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/lab.sh"
. "$E2E/lib/witness.sh"
. "$E2E/lib/fence.sh"
. "$E2E/lib/ceph.sh"

lab_of_own 3 --agents --witness
ceph_start 'allow r' 'allow rwx pool=vms' hv1 hv2

lab guest add db --host hv2 --memory 64 --witness --disk network
move_to_ceph hv2 db
witness_log() { rbd_witness_log "$1"; }
check "the VM writes to RBD" wait_until 10 booted 1 db

finds() { shows "$1" "any(.findings[]; .code == \"$2\")" doctor; }
check "the doctor finds a Ceph user that may not blocklist" wait_until 10 finds hv2 CEPH_BLOCKLIST
check "and names the user" grep -q "Ceph user libvirt cannot blocklist" "$WORK/shown.json"
in_net ceph auth caps client.libvirt mon 'profile rbd' osd 'profile rbd pool=vms' 2>/dev/null
no_finding() { ! finds hv2 CEPH_BLOCKLIST >/dev/null || { jq '.findings[] | select(.code == "CEPH_BLOCKLIST")' "$WORK/shown.json" && return 1; }; }
check "and accepts the profile rbd" wait_until 5 no_finding

wait_until 10 admin_on hv3 ha enable
check "the VM is protected" wait_until 10 settled hv3

lab link hv2 down
sleep 20
check "a host that has lost the mesh but not Ceph keeps its VM, and no copy starts" eval 'booted 1 db && is_writing db'

old_client=$(in_net rbd lock ls --format json vms/db | jq -r '.[0].address')
lab hang hv2
began=$SECONDS
admin_on hv3 ha confirm hv2 >/dev/null
check "after the proof, the VM writes again without waiting 30 s for Ceph" within 25 booted 2 db
note "first write after $((SECONDS - began)) s"
check "the old client is blocklisted" prints "$old_client" in_net ceph osd blocklist ls
check "by the destination" eval 'lab logs hv1 | has "blocklisted Ceph client"'

lab exec hv2 bash -c 'kill -CONT -- -1'
sleep 5
check "the old copy cannot write when it wakes up" booted 2 db
