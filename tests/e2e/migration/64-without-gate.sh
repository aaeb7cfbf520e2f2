#!/usr/bin/env bash
# A host whose libvirt does not run the start gate mirrors a disk in full, and a drain for retirement deletes the kept copies.
#
# needs: lab
# duration: 40
# covers: agent/io/libvirt/vm/gate_probe agent/core/storage/unwanted_copies
# shellcheck disable=SC2046 # `as` prints several words
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/lab.sh"
. "$E2E/lib/mesh.sh"
. "$E2E/lib/difference.sh"

agents_of_own 2
on hv1 "mkdir -p /etc/libvirt/hooks; touch /etc/libvirt/hooks/qemu.d" # no hook fits below a file
add_shut_off hv1 db
make_disk hv1 db.raw raw 4 4
attach hv1 db vda db.raw raw
add_shut_off hv1 web
make_disk hv1 web.raw raw 4 4
attach hv1 web vda web.raw raw
virsh_on hv1 "start db; start web"

has_logged() { lab logs hv1 agent | has "$1"; }
explains_full_copy() { ask web hv2 && shows 'any(.. | objects; .full_copy_reason // "" | test("start gate"))' || { cancel && false; }; }

check "the VM leaves a host without the gate" migrates db hv2
check "after an attempt that has refused the overlay" has_logged "an overlay needs the start gate"
check "so the host keeps no copy" has_no_copy hv1 db.raw
check "the next plan gives the reason" wait_until 60 explains_full_copy
cancel

previews_preparation() { skein_on hv1 copies --prepare --dry-run --vm db --host hv1 $(as operator); }
check "the dry run of a preparation prints no error" wait_until 20 omits "error" previews_preparation
check "the VM leaves a host with the gate" migrates db hv1
check "by difference" wait_until 20 has_copy hv2 db.raw
check "a drain for retirement succeeds" prints "Delete the kept copies on hv2" skein_on hv1 drain --include-shut-off --yes --wait=60 hv2 $(as operator)
check "and deletes the copy" has_no_copy hv2 db.raw
