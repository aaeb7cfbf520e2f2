#!/usr/bin/env bash
# On Debian 13, a drain compresses with zstd and moves small guests together. A killed agent does no harm.
# The guests' memory and a local disk arrive unchanged, and a configured limit restores the smaller steps.
#
# needs: lab
# duration: 200
# timeout: 1200
# covers: planner/core/plan/tuning. agent/core/model/concurrency. deploy/labs/lab.d/debian13.sh
# shellcheck disable=SC2046 # `as` prints several words
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/lab.sh"
. "$(dirname "$0")/../lib/mesh.sh"

GUESTS=(g1 g2 g3 g4)
MIB=24
export SKEIN_LAB_DEBIAN13=all
agents_of_own 3 'migration = { address = "10.78.0.@N@"; link_mbps = 40; };'
lab link hv1 40mbit --net migration
# Text, then whole packets of zero pages, which some versions of QEMU lose.
{ seq 2500000 && head -c ${MIB}M /dev/zero; } >"$WORK/contents"
truncate -s ${MIB}M "$WORK/contents"
for guest in "${GUESTS[@]}"; do
    lab guest add "$guest" --host hv1 --memory 48 --meta max_downtime_ms=4000 --contents "$WORK/contents"
done
DISK=/var/lib/libvirt/images/g4.raw
lab exec hv1 dd if=/dev/urandom of=$DISK bs=1M count=2 status=none
virsh_on hv1 attach-disk g4 $DISK vdb --subdriver raw --cache none --persistent >/dev/null
virsh_on hv1 pool-refresh local >/dev/null
disk_digest=$(lab exec hv1 sha256sum $DISK)
skein_on hv2 config set storage.local drain $(as admin) >/dev/null
wait_until 20 guests_seen ${#GUESTS[@]} hv2
wait_until 90 guests_are_idle hv2

host_of() { lab guest list | awk -v name="$1" '$1 == name { print $2 }'; }

# The guest's own code and stack lie below 2 MiB.
memory_digest() {
    local host file=/var/lib/libvirt/qemu/memory # QEMU's user can write here
    host=$(host_of "$1")
    virsh_on "$host" qemu-monitor-command "$1" --hmp "pmemsave $((2 << 20)) $((MIB << 20)) \"$file\"" >/dev/null
    lab exec "$host" sh -c "sha256sum <$file && rm $file"
}

shown() { skein_on hv2 plan show "$plan" -o json | jq -e "$1"; }
reported() { skein_on hv2 report "$plan" -o json | jq -e "$1"; }
is_receiving() { [ -n "$(virsh_on "$1" list --name)" ]; }

before=$(memory_digest g1)
skein_on hv2 drain hv1 $(as operator) >/dev/null
wait_until 20 plan_waits hv2
plan=$(cat "$WORK/plan")
check "the four guests move in one step" shown '[.body.steps[].actions[].parameters.concurrent] == [8, 8, 8, 8]'
check "all four are compressed" shown 'all(.body.steps[].actions[]; .parameters.zstd_level > 0)'
check "the plan shows the compression" prints "compresses memory with zstd" skein_on hv2 plan show -o wide "$plan"
skein_on hv2 plan approve "$plan" --yes $(as approver) >/dev/null
check "the drain succeeds" wait_until 60 plan_is "$plan" SUCCEEDED hv2
check "the migrations overlapped" reported '([.moves[].started_at] | max) < ([.moves[].ended_at] | min)'
check "the link carried less than half of the data" reported '[.moves[].transferred_mib] | max < 9'
check "the virsh command has the same settings" reported '.moves[0].virsh | contains("--comp-methods zstd")'
for guest in "${GUESTS[@]}"; do
    check "$guest kept running" beats_on "$guest"
    check "$guest has the same memory" test "$(memory_digest "$guest")" = "$before"
done
check "the local disk has the same data" test "$(lab exec "$(host_of g4)" sha256sum $DISK)" = "$disk_digest"

# The guests return, and leave again under a limit that equals the default.
skein_on hv2 restore hv1 $(as operator) >/dev/null
wait_until 20 plan_waits hv2
plan=$(cat "$WORK/plan")
source=$(skein_on hv2 plan show "$plan" -o json | jq -r '.body.steps[0].actions[0].from')
check "the way back is compressed too" shown 'all(.body.steps[].actions[]; .parameters.zstd_level > 0)'
skein_on hv2 plan approve "$plan" --yes $(as approver) >/dev/null
wait_until 20 is_receiving hv1
lab kill "$source" agent
lab start "$source" agent
check "compressed migrations survive a killed source agent" wait_until 60 plan_is "$plan" SUCCEEDED hv1
wait_until 20 dirty_rates_known hv2
skein_on hv2 config set limits.inflow_per_host 1 $(as admin) >/dev/null
skein_on hv2 drain hv1 $(as operator) >/dev/null
wait_until 20 plan_waits hv2
plan=$(cat "$WORK/plan")
check "a configured limit holds" shown '[.body.steps[].actions | length] | add == 4 and max <= 2'
