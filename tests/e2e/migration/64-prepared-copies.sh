#!/usr/bin/env bash
# A copy is prepared while the VM stays untouched. A move cancels the preparation, and uses what has arrived.
#
# needs: lab
# duration: 90
# runs: nightly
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
lab exec hv2 mount -t tmpfs -o size=400M,mode=711 pool $IMAGES
wait_until 10 lab exec hv2 rm -rf /var/lib/skein/pools # the agent may be adding a record
lab exec hv2 sh -c 'for pool in $(virsh -q pool-list --name); do virsh -q pool-refresh "$pool"; done' >/dev/null
add_shut_off hv1 db
make_disk hv1 db.qcow2 qcow2 32 16
make_disk hv1 db.raw raw 8 48
attach hv1 db vda db.qcow2 qcow2 "cache='none'"
attach hv1 db vdb db.raw raw
virsh_on hv1 start db
sum_of_rest hv1 db.qcow2 qcow2 >"$WORK/rest"
on hv1 "md5sum db.raw" >"$WORK/raw"

ask_to_prepare() { skein_on hv1 copies --prepare -o json "$@" $(as operator) | tee "$WORK/answer" | jq -e '.preparations[0] | select(.plan)' >"$WORK/asked"; }
prepares() { wait_until 30 ask_to_prepare "$@" && approve --wait=120; }
begins_slowly() { wait_until 30 ask_to_prepare --bandwidth 1 && approve && wait_until 60 shows 'any(.progress[]; .percent > 15 and .phase == "preparing a copy")'; }
delete_copies() { on hv2 'rm .skein-copies/*.kept'; }

check "a copy is prepared on the host that the planner chooses" prepares
check "its plan has a duration" shows '.impact.duration_ms >= 2000 and .impact.duration_ms < 5000'
check "that host has copies of both disks" wait_until 20 eval 'has_copy hv2 db.qcow2 && has_copy hv2 db.raw'
check "which are complete" wait_until 20 omits incomplete skein_on hv1 copies
check "and are no images" on hv2 'test -z "$(ls)"; ! qemu-img info -f qcow2 .skein-copies/*_db.qcow2.kept'
check "the VM has stayed, without an overlay" eval 'guest_is db hv1 && has_no_overlay hv1'
check "the history names the copy" prints "prepare-copy" skein_on hv1 history
check "the summary counts no migration" omits "1 succeeded" skein_on hv1 summary
check "a second run succeeds" prepares --vm db --host hv2
check "and sends only the changes" test "$(moved_mib saved_mib)" -ge 60

delete_copies
on hv2 "fallocate -l 350M filler"
check "a copy that does not fit is refused" fails eval 'ask_to_prepare --host hv2 && approve --wait=60'
check "and takes no space" has_no_copy hv2 db.raw
on hv2 "rm filler"

check "a slow preparation shows its progress" begins_slowly
check "also in the status" prints "prepare-copy db" skein_on hv1 status
cancel >/dev/null
check "it can be cancelled" wait_until 20 plan_is "$(plan)" CANCELLED hv1
check "which leaves an incomplete copy" wait_until 20 prints incomplete skein_on hv1 copies

check "another one begins" begins_slowly
preparation=$(plan)
check "a move does not wait for it" migrates db hv2
check "the preparation has given way" plan_is "$preparation" CANCELLED hv1
check "and the move has used what had arrived" test "$(moved_mib saved_mib)" -ge 8
check "the VM has its data" eval 'sum_of_rest hv2 db.qcow2 qcow2 | cmp - "$WORK/rest" && on hv2 "md5sum db.raw" | cmp - "$WORK/raw"'

skein_on hv1 vm tag db storage.keep_copies=off --yes $(as operator)
check "the VM's tag forbids a copy" is_refused_with "its tag storage.keep_copies" skein_on hv1 copies --prepare --vm db --host hv1 $(as operator)
check "without advice about a plan" omits hint: eval '! skein_on hv1 copies --prepare --vm db --host hv1 $(as operator)'
