#!/usr/bin/env bash
# A running VM moves by difference under an overlay, and keeps its data whatever else happens to it meanwhile.
#
# needs: lab
# duration: 150
# covers: agent/io/libvirt/migration/difference agent/io/libvirt/storage/overlay agent/core/storage/difference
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

OVERLAY=$IMAGES/db.raw.skein-overlay.qcow2
AGENT_CONFINED=1 agents_of_own 2
lock_on hv1
lock_on hv2
add_shut_off hv1 db
make_disk hv1 db.raw raw 32 32
attach hv1 db vda db.raw raw "cache='none'"
make_scribe hv1 db
on hv1 "chown nobody:backup db.raw; chmod 640 db.raw"
virsh_on hv1 start db
add_shut_off hv1 other
attach hv1 other vda db.raw raw
on hv1 "virsh dumpxml other >/run/other.xml"
virsh_on hv1 undefine other
definition hv1 db | sort >"$WORK/definition"
sum_of_rest hv1 db.raw raw >"$WORK/rest"

has_its_definition() { definition "$1" db | sort | diff - "$WORK/definition"; }
is_whole() { sum_of_rest "$1" db.raw raw | cmp - "$WORK/rest" && scribe_has_lost_nothing db; }
is_back() { has_no_overlay hv1 && has_its_definition hv1 && plan_ended "$(plan)" hv1; }
finding() { skein_on hv1 status -o json | has "$1"; }
is_healthy() { ! finding 'SKEIN_OVERLAY_LEFT\|EDIT'; }
ask_to_start() { skein_on hv1 vm start db --host hv1 -o json $(as operator) >"$WORK/asked"; }
is_logged() { lab logs "$1" agent | has "$2"; }

check "a first move succeeds" migrates db hv2
check "the VM has its definition" has_its_definition hv2
check "and its data" is_whole hv2
check "the source keeps the disk, but no overlay" wait_until 20 eval 'has_copy hv1 db.raw && has_no_overlay hv1'
check "the VM moves back" migrates db hv1
check "without sending the data that the host has" test "$(moved_mib saved_mib)" -ge 28
check "the history says so too" test "$(skein_on hv1 history -o json | jq '[.records[].saved_mib] | max')" -ge 28
check "as its plan has foreseen" shows 'any(.. | objects; .unchanged_mib >= 28)'
check "the VM has its data" is_whole hv1
check "no edit of the definition is reported" is_healthy

# Holds a move in its last pass, by stopping the source's skein-hostd.
freeze() {
    wait_until 30 ask --bandwidth 1 db hv2
    on hv1 'until grep -qs skein-overlay /etc/libvirt/qemu/db.xml; do ((SECONDS < 90)); sleep 0.01; done
        sleep 0.2
        kill -STOP $(</run/hostd.pid)' &
    approve >/dev/null
    wait $!
}
thaw() { on hv1 'kill -CONT $(</run/hostd.pid)'; }

wait_until 20 has_copy hv2 db.raw
freeze
check "the overlay is as private as the disk" on hv1 "test \$(stat -c %a $OVERLAY) = 600"
check "no other VM starts on the frozen disk" is_refused_with "without its latest writes" virsh_on hv1 create /run/other.xml
check "which QEMU locks" is_refused_with lock on hv1 "qemu-io -f raw -c quit db.raw"
cancel & # the agent may be waiting for skein-hostd, and then answers only after the thaw
sleep 2
thaw
wait $!
check "after a cancellation, the VM returns to its own file" wait_until 30 is_back
check "with its data" is_whole hv1

wait_until 20 has_copy hv2 db.raw
freeze
virsh_on hv1 suspend db
cancel &
thaw
wait $!
check "the overlay of a paused VM waits" wait_until 60 finding "the VM is paused"
check "so that virtlockd lets the VM resume" virsh_on hv1 resume db
check "and it is merged then" wait_until 60 is_back

wait_until 20 has_copy hv2 db.raw
definition hv1 db >"$WORK/old.xml"
freeze
virsh_on hv1 define /dev/stdin <"$WORK/old.xml"
thaw
check "a definition from before the overlay ends the attempt" wait_until 60 is_logged hv1 "changed while they were being copied"
cancel || :
check "and the overlay is merged" wait_until 60 is_back
check "so that a restart loses nothing" virsh_on hv1 "destroy db; start db"

wait_until 20 has_copy hv2 db.raw
freeze
virsh_on hv1 destroy db
on hv1 'stat -c "%U:%G %a" db.raw >/run/owner'
thaw
check "the overlay of a guest that has stopped is merged" wait_until 60 is_back
check "the disk keeps its owner and mode" on hv1 'test "$(stat -c "%U:%G %a" db.raw)" = "$(</run/owner)"'
virsh_on hv1 start db
check "no finding remains" wait_until 20 is_healthy
check "the guest finds all of its writes" scribe_checks_all db

wait_until 20 has_copy hv2 db.raw
freeze
virsh_on hv1 destroy db
virsh_on hv1 define /dev/stdin <"$WORK/old.xml"
on hv1 "touch -r db.raw /run/frozen; touch db.raw" # as if the VM had run without its overlay
thaw
check "the health names an overlay that the definition bypasses" wait_until 60 finding SKEIN_OVERLAY_LEFT
check "the VM does not move" wait_until 20 is_refused_with BLOCK_JOB skein_on hv1 migrate --copy-storage db hv2 $(as operator)
wait_until 30 plan_ended "$(plan)" hv1
wait_until 30 ask_to_start
check "and Skein does not start it" is_refused_with "without its latest writes" approve --wait=60
check "nor does virsh" is_refused_with "without its latest writes" virsh_on hv1 start db
check "other VMs start" eval 'lab guest add bystander --host hv1 --memory 32 --disk none && virsh_on hv1 "destroy bystander; undefine bystander"'
lab agent stop hv1
on hv1 "touch -r /run/frozen db.raw"
virsh_on hv1 autostart db
on hv1 "sed -i /^lock_manager/d /etc/libvirt/qemu.conf" # the lab boots without virtlockd
lab kill hv1 power
lab start hv1 power
check "nor does autostart, before skein-hostd runs" wait_until 60 eval 'lab logs hv1 libvirtd | has "and then starts the VM"'
lock_on hv1
lab agent start hv1
check "it is merged if the disk has not changed since" wait_until 60 is_back
check "and the VM starts by itself" wait_until 60 guest_is db hv1
virsh_on hv1 autostart --disable db
check "with all writes" scribe_checks_all db

wait_until 20 has_copy hv2 db.raw
freeze
virsh_on hv1 blockresize db vda 80M
thaw
check "a disk that grows under its overlay moves in the next attempt" wait_until 120 plan_is "$(plan)" SUCCEEDED hv1
check "with its new size" on hv2 'test $(stat -c %s db.raw) = $((80 << 20))'
on hv2 "qemu-io -rU -f raw -c 'read -q -P 0 64M 16M' db.raw"

virsh_on hv2 suspend db
wait_until 20 eval 'skein_on hv1 vm list | has paused'
check "a paused VM is mirrored in full" migrates db hv1
check "its plan says why" prints "all is sent, because it is paused" skein_on hv1 plan show "$(plan)"
check "the disk's holes do not count as sent" test "$(moved_mib transferred_mib)" -lt 112
check "and leaves no copy" wait_until 20 on hv2 'test -z "$(ls -A)"'
virsh_on hv1 resume db
check "the guest has lost nothing" scribe_has_lost_nothing db

wait_until 30 ask --bandwidth 16 db hv2
approve >/dev/null
on hv1 "until grep -qs skein-overlay /etc/libvirt/qemu/db.xml; do ((SECONDS < 90)); sleep 0.02; done
    virsh -q blockresize db vda 70M"
check "the overlay of a disk that has shrunk is not merged" wait_until 60 finding "the disk was shrunk"
check "and the guest keeps its disk" prints $((70 << 20)) virsh_on hv1 domblkinfo db vda
check "and its writes" scribe_has_lost_nothing db
