#!/usr/bin/env bash
# Random VMs, destination leftovers and migration modes: each VM arrives unchanged or is refused before approval.
# The test compares disk contents, the VM's inventory and all other files of both hosts.
#
# usage: 69-differential.sh [--zstd] [SEED...]    By default, the seeds are 1 to 8 and 52, or 1 to 300 in the nightly run.
# With --zstd, the hosts have Debian 13's libvirt and QEMU, and every migration is live and compressed.
#
# needs: lab ceph python3 swtpm
# duration: 180
# timeout: 21600
set -eu
export SKEIN_LAB_QEMU_ROOT=1 # only root can read Ceph's files
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/lab.sh"
. "$E2E/lib/mesh.sh"
. "$E2E/lib/ceph.sh"

zstd=
if [ "${1-}" = --zstd ]; then
    export SKEIN_LAB_DEBIAN13=all
    zstd=$1
    shift
fi
seeds=({1..8} 52) # case 52 has a sparse read-only disk
[ "${SKEIN_TEST_FORM-}" != nightly ] || seeds=({1..300})
[ $# -gt 0 ] || set -- "${seeds[@]}"

agents_of_own 2
if [ -n "$zstd" ]; then
    note "the cases have no RBD disks, because the lab's Debian 13 has no driver for them"
elif command -v ceph-mon ceph-osd rbd >/dev/null; then
    ceph_start 'profile rbd' 'profile rbd pool=vms' hv1 hv2
    export CEPH_MONITOR=$MONITOR CEPH_SECRET=$SECRET
    check "VMs on RBD may migrate" wait_until 20 skein_on hv1 config set storage.unlocked allow --key "$PEOPLE/admin.key"
else
    check "cases with RBD disks # SKIP Ceph is not installed" true
fi
status=0
python3 -B "$E2E/lib/differential/main.py" $zstd "$@" | sed -u 's/^/# /' || status=$?
check "each VM is unchanged after its migration, or is refused before approval" test "$status" = 0
