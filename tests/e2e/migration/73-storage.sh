#!/usr/bin/env bash
# After one signed setting, a drain and a return move a VM on real Ceph RBD and a VM on a local file, whose guests write
# throughout. A fault at the end of a migration never lets two copies write to RBD. The nightly form injects all six faults,
# and also runs a rolling update and automatic thermal relief.
#
# needs: lab ceph sqlite3
# duration: 180
# timeout: 1800
# shellcheck disable=SC2046,SC2034 # `as` reads PEOPLE and prints options
set -eu
export SKEIN_LAB_QEMU_ROOT=1 # only root can read Ceph's files
command -v ceph-mon ceph-osd rbd >/dev/null || { echo "1..0 # SKIP Ceph is not installed" && exit 77; }
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/lab.sh"
. "$E2E/lib/mesh.sh"
. "$E2E/lib/fault.sh"
. "$E2E/lib/witness.sh"
. "$E2E/lib/ceph.sh"

FILE=/var/lib/libvirt/images/web.raw
FINISH_STOP=$(readlink -f "${SKEIN_BUILD:-$REPO/build}")/tests/finish-stop.so
printf '%s\n' 'capacity = { cpu_overcommit = 8.0; };' >"$WORK/agent.extra"
lab_of_own 3 --agents --witness --agent-config "$WORK/agent.extra"
PEOPLE=${SKEIN_LAB_ROOT:-/var/lib/skein-lab}/$SKEIN_LAB/people
at_exit keep_logs
ceph_start 'profile rbd' 'profile rbd pool=vms' hv1 hv2
lab kill hv2 libvirtd
LD_PRELOAD=$FINISH_STOP lab start hv2 libvirtd

# Both disks start as this file. The guests write only to the first 4 KiB.
{ head -c 4096 /dev/zero && head -c $((4096 * 1023)) /dev/urandom; } >"$WORK/disk.raw"
lab guest add db --host hv1 --memory 32 --witness --disk network
move_to_ceph hv1 db "$WORK/disk.raw"
lab guest add web --host hv1 --memory 32 --witness
virsh_on hv1 destroy web >/dev/null
lab exec hv1 cp "$WORK/disk.raw" $FILE
virsh_on hv1 dumpxml web | sed "s|<source file='[^']*web.raw'|<source file='$FILE'|" >"$WORK/web.xml"
virsh_on hv1 define "$WORK/web.xml" >/dev/null
virsh_on hv1 start web >/dev/null

host_of() { lab guest list | awk -v name="$1" '$1 == name && $3 == "running" { print $2 }'; }
contents() { if [ "$1" = db ]; then rbd_contents db; else lab exec "$(host_of web)" cat $FILE; fi; }
witness_log() { contents "$1" >"$WORK/contents" && head -c 4096 "$WORK/contents" | tr -d '\0'; }
intact() {
    local guest
    for guest; do
        wait_until 10 is_writing "$guest"
        booted 1 "$guest"
        cmp -i 4096 "$WORK/disk.raw" "$WORK/contents"
    done
}
approve_all() {
    local plan
    for plan in $(skein_on hv3 plan list -o json | jq -r '.plans[] | select(.state == "PENDING_APPROVAL") | .id'); do
        skein_on hv3 plan approve "$plan" --yes $(as approver) >/dev/null || :
    done
}
is_idle() { skein_on hv3 plan list -o json | jq -e 'all(.plans[]; .state | IN("APPROVED", "ONGOING") | not)' >/dev/null; }
both_reach() { approve_all && guest_is db "$1" && guest_is web "$1" && is_idle; }
advises() { { skein_on hv3 drain --dry-run hv1 2>&1 || :; } | tr -s ' \n' ' ' | has "$1"; }

# ---- a drain and a return
check "the VMs are known" wait_until 20 guests_seen 2 hv3
check "a drain names the setting for local disks" wait_until 10 advises "skein config set storage.local drain"
check "and the setting for RBD" wait_until 10 advises "skein config set storage.unlocked allow"
check "an admin decides" wait_until 10 skein_on hv3 config set storage.local drain storage.unlocked allow $(as admin)
check "hv1 is drained" skein_on hv3 drain hv1 --yes $(as operator)
check "both VMs leave" wait_until 30 both_reach hv2
check "their disks are intact" intact db web
check "the old file is deleted" wait_until 10 lab exec hv1 test ! -e $FILE
check "hv1 is restored" skein_on hv3 restore hv1 --yes $(as operator)
check "both VMs return" wait_until 30 both_reach hv1
check "their disks are intact again" intact db web

# ---- the other jobs
if [ "${SKEIN_TEST_FORM-}" = nightly ]; then
    for host in hv1 hv2; do
        lab exec $host sh -c 'mkdir -p /etc/skein/hooks/roll && cd /etc/skein/hooks/roll && cat >patch && chmod 755 patch' <<'END'
#!/bin/sh
virsh -q -c qemu:///system list --name | wc -w >>/run/patched
END
    done
    check "a rolling update starts" wait_until 10 skein_on hv3 roll start --yes --program patch --settle 1s $(as admin)
    check "and completes" skein_on hv3 roll show --follow
    for host in hv1 hv2; do check "$host was updated without VMs" test "$(lab exec $host cat /run/patched)" = 0; done
    check "the disks are intact after the update" intact db web

    hot=$(host_of web) cool=hv1
    [ "$hot" = hv2 ] || cool=hv2
    check "thermal relief becomes automatic" skein_on hv3 policy auto --yes thermal_relief $(as admin)
    for vm in db web; do skein_on hv3 vm release $vm $(as operator) >/dev/null 2>&1 || :; done # ends the cooldowns
    lab heat $cool 25
    lab heat "$hot" 99
    for vm in db web; do check "$vm leaves the hot host without an approval" wait_until 100 guest_is $vm $cool; done
    lab heat "$hot" 40
    check "thermal relief is switched off" skein_on hv3 policy off thermal_relief $(as admin)
    check "the plans end" wait_until 20 is_idle
    check "the disks are intact after the relief" intact db web
fi

# ---- faults, while hv2's libvirtd is stopped just before it finishes the migration
is_at_finish() { [ "$(lab exec hv2 sh -c 'cut -d" " -f3 "/proc/$(cat /run/libvirtd.pid)/stat"')" = T ]; }
is_blocklisted() { in_net ceph osd blocklist ls 2>/dev/null | has '^10\.79\.0\.2:'; }
has_settled() {
    is_idle && { guest_is db hv1 || guest_is db hv2; } &&
        skein_on hv3 status -o json | jq -e 'all(.health[]; .code != "SKEIN_NEEDS_OPERATOR")' >/dev/null
}

inject() {
    case $1 in
    lost-reply)
        check "$1: the source goes on, and blocklists the destination's client" wait_until 30 is_blocklisted
        libvirtd_signal hv2 CONT
        ;;
    source-agent | destination-agent)
        local host=hv1
        [ "$1" = source-agent ] || host=hv2
        lab kill $host agent
        libvirtd_signal hv2 CONT
        check "$1: the other agent resumes the VM" wait_until 10 guest_is db hv2
        lab start $host agent
        ;;
    source-libvirtd)
        lab kill hv1 libvirtd
        libvirtd_signal hv2 CONT
        lab start hv1 libvirtd
        ;;
    destination-libvirtd)
        lab kill hv2 libvirtd
        LD_PRELOAD=$FINISH_STOP lab start hv2 libvirtd
        ;;
    link)
        lab link hv2 down
        libvirtd_signal hv2 CONT
        check "$1: the source goes on" wait_until 30 eval 'virsh_on hv1 domstate db | has running'
        check "$1: the copy stays paused" prints paused virsh_on hv2 domstate db
        lab link hv2 up
        ;;
    esac
}

faults=(source-agent lost-reply)
[ "${SKEIN_TEST_FORM-}" != nightly ] || faults+=(destination-agent source-libvirtd destination-libvirtd link)
for fault in "${faults[@]}"; do
    guest_is db hv1 || check "the VM returns to hv1" move_by_plan db hv1 hv3
    lab exec hv2 touch /run/finish-stop
    check "$fault: a migration is requested" wait_until 30 asked_for db hv2 hv3
    check "$fault: it reaches its end" wait_until 20 eval 'approve_all; is_at_finish'
    inject "$fault"
    check "$fault: one copy remains" wait_until 40 has_settled
    check "$fault: two copies never wrote in turn" intact db
done
check "no sanitizer complains" sanitizer_is_silent
