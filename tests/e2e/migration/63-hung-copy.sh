#!/usr/bin/env bash
# QEMU deadlocks if the connection of a disk copy is reset during its TLS handshake. Skein reports the frozen VM, also after
# a restart of libvirtd, and the remedy of that finding ends the migration and brings the VM back.
#
# needs: lab
# duration: 150
# covers: agent/io/libvirt/observe/observe_domain.c
# shellcheck disable=SC2046 # `as` prints several words
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/lab.sh
. "$E2E/lib/lab.sh"
# shellcheck source=tests/e2e/lib/mesh.sh
. "$E2E/lib/mesh.sh"

agents_of_own 2
IMAGE=/var/lib/libvirt/images/db.raw
lab guest add db --host hv1 --memory 32
sum=$(lab exec hv1 sh -c "head -c 1M /dev/urandom >$IMAGE && sha256sum <$IMAGE")
virsh_on hv1 attach-disk db $IMAGE vdb --live --config --driver qemu --subdriver raw --cache none >/dev/null
wait_until 30 guests_seen 1 hv1

request() { skein_on hv2 migrate --copy-storage --disks vdb db hv2 -o json $(as operator) >"$WORK/asked"; }
begin_migration() {
    wait_until 20 request
    plan=$(jq -r .plan "$WORK/asked")
    skein_on hv2 plan approve "$plan" --yes $(as approver) >/dev/null
}
is_frozen() { (($(heartbeat db silent_ms) > 5000)); }
is_frozen_or_ended() { is_frozen || plan_ended "$plan" hv2; }
show_status() { skein_on hv2 status || :; }
is_reported() { show_status | has SKEIN_VM_UNRESPONSIVE; }
is_not_reported() { show_status >"$WORK/status" && lacks SKEIN_VM_UNRESPONSIVE "$WORK/status"; }

# The client's certificate is the first large packet. The write that follows it fails during the handshake.
deadlock_qemu() {
    lab exec hv2 nft 'add table ip cut; add chain ip cut in { type filter hook input priority 0; };
        add rule ip cut in tcp dport 49152-49215 ip length > 800 reject with tcp reset'
    begin_migration
    wait_until 30 is_frozen_or_ended
    is_frozen || skip_test "this QEMU does not deadlock"
    lab exec hv2 nft delete table ip cut
}

check_remedy() { # CASE
    virsh_on hv1 destroy db >/dev/null 2>&1 || : # after a restart of libvirtd, it reports an error although it works
    check "$1: the migration ends after virsh destroy" wait_until 30 plan_is "$plan" FAILED hv2
    check "$1: the VM starts" virsh_on hv1 start db
    check "$1: the finding ends" wait_until 10 is_not_reported
    wait_until 10 fails is_frozen
}

deadlock_qemu
check "a VM that hangs during its migration is reported" wait_until 20 is_reported
check_remedy "with libvirt's job"

deadlock_qemu
lab kill hv1 libvirtd
lab start hv1 libvirtd
check "it is also reported if libvirtd cannot reconnect to it" wait_until 20 is_reported
check_remedy "after a restart of libvirtd"

begin_migration
check "the VM migrates afterwards" wait_until 30 plan_is "$plan" SUCCEEDED hv2
check "its disk is intact" prints "$sum" lab exec hv2 sh -c "sha256sum <$IMAGE"
