#!/usr/bin/env bash
# With high availability disabled, the leader loses power. The new leader names the dead host's VMs and prints their
# definitions. When the host returns, it gets its VMs back, but keeps no second copy of a VM that was taken over.
#
# needs: lab
# duration: 100
# covers: agent/core/ha/ agent/core/inventory/ agent/core/restart/ agent/core/fleet/remembered agent/core/leader/inventory
# covers: agent/core/execution/boot_starts agent/io/hypervisor/start_gate agent/core/needs/starts
# covers: agent/core/execution/late_copies
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/lab.sh"
. "$(dirname "$0")/../lib/mesh.sh"
. "$(dirname "$0")/../lib/witness.sh"

agents_of_own 3
dead=$(planner_seen_by hv1)
alive=hv1
[ "$dead" != hv1 ] || alive=hv2

availability_is() { # VM AVAILABILITY
    skein_on "$alive" ha status -o json |
        jq -e --arg vm "$1" --arg is "$2" 'any(.vms[]; .name == $vm and .availability == $is and .has_definition)'
}
finding_says() { # CODE REGEX
    skein_on "$alive" status -o json | jq -e --arg code "$1" --arg text "$2" 'any(.health[]; .code == $code and (.message | test($text)))'
}
no_finding() { skein_on "$alive" status -o json | jq -e --arg code "$1" 'all(.health[]; .code != $code)'; }
definition_has() { skein_on "$alive" ha definition "$1" 2>&1 | has -- "$2"; }

for vm in db1 db2 old1; do
    lab guest add "$vm" --host "$dead" --memory 64
done

# This one has no shared disk, so nothing delays its autostart.
lab guest add wiki --host "$dead" --memory 32 --disk none
virsh_on "$dead" autostart wiki

# These two have local disks. The first is restored elsewhere.
for vm in files notes; do
    lab exec "$dead" truncate -s 2M "/var/lib/libvirt/images/$vm.raw"
    virsh_on "$dead" define /dev/stdin <<<"<domain type='qemu'><name>$vm</name><memory unit='MiB'>32</memory><os><type>hvm</type></os>
        <devices><disk type='file'><source file='/var/lib/libvirt/images/$vm.raw'/><target dev='vda' bus='virtio'/></disk></devices></domain>"
    virsh_on "$dead" autostart "$vm"
done
check "the gate knows the VMs with local disks" wait_until 20 lab exec "$dead" awk 'END { exit NR != 2 }' /var/lib/skein/start-gate/boot-checked
wait_until 10 availability_is files stopped

# No lock guards the disks of these two.
for vm in shop auto1; do
    lab guest add "$vm" --host "$dead" --memory 32 --witness --disk network
    virsh_on "$dead" autostart "$vm"
done
check "the guests have booted" wait_until 30 booted 1 shop auto1
virsh_on "$dead" destroy auto1

records_changes() {
    wait_until 10 availability_is old1 running
    virsh_on "$dead" destroy old1
    wait_until 5 availability_is old1 stopped
    lab exec "$dead" sh -c "virsh dumpxml --inactive db1 |
        sed \"s|</devices>|<graphics type='vnc' autoport='yes' passwd='s3cret'/></devices>|\" >/tmp/db1.xml"
    virsh_on "$dead" define /tmp/db1.xml
    wait_until 5 definition_has db1 "<graphics .*type=.vnc."
    no_finding SKEIN_VMS_DOWN
}
check "the inventory follows a shutdown and an edit" records_changes

has_no_password() {
    skein_on "$alive" ha definition db1 >"$WORK/db1.xml"
    lacks s3cret "$WORK/db1.xml"
    has "<graphics passwd=" <"$WORK/db1.xml"
}
check "the printed definition has another console password" has_no_password

check "the VM with autostart is recorded as stopped" wait_until 10 availability_is auto1 stopped
lab kill "$dead" power --silent

names_vms() {
    wait_until 10 finding_says SKEIN_HOST_SILENT "it was running 4 VMs: .*db[12].*db[12]"
    wait_until 10 planner_other_than "$dead" "$alive"
    skein_on "$alive" vm list >"$WORK/vms"
    grep -E "^db1 +$dead +unknown" "$WORK/vms"
    grep -E "^old1 +$dead +stopped" "$WORK/vms"
    prints "$dead: 4 VMs" skein_on "$alive" drain --dry-run "$dead"
    prints db1 skein_on "$alive" policy explain db1
    definition_has db2 "<name>db2</name>"
}
check "the new leader names the VMs of the dead host" names_vms

refuses_confirmation() {
    # shellcheck disable=SC2046
    prints "high availability is disabled" fails skein_on "$alive" ha confirm $(as operator) --yes "$dead"
}
check "a confirmation is refused while high availability is disabled" refuses_confirmation

lab exec "$alive" truncate -s 2M /var/lib/libvirt/images/files.raw
for vm in files shop wiki; do
    skein_on "$alive" ha definition "$vm" >"$WORK/$vm.xml"
    virsh_on "$alive" define "$WORK/$vm.xml"
    virsh_on "$alive" start "$vm"
done
is_taken_over() { skein_on "$alive" ha status -o json | jq -e --arg host "$alive" 'any(.vms[]; .name == "wiki" and .host == $host)'; }
check "the inventory follows a VM that is restored elsewhere" wait_until 20 is_taken_over
lab start "$dead" power

gets_vms_back() {
    wait_until 40 availability_is db1 running
    wait_until 10 availability_is db2 running
    guest_is db1 "$dead"
    availability_is old1 stopped
    wait_until 10 no_finding SKEIN_VMS_DOWN
}
check "the interrupted VMs run again, although they have no autostart" gets_vms_back
check "autostart starts a VM that runs nowhere else" wait_until 10 booted 2 auto1
check "but not the VM that was taken over" booted 2 shop
check "a VM with local disks starts with its host" prints running virsh_on "$dead" domstate notes
check "unless it was restored elsewhere" lab exec "$dead" grep "start gate refuses VM files: .* is now on $alive" /var/log/libvirt/libvirtd.log
check "which the host remembers" is_refused_with "is now on $alive" virsh_on "$dead" start files
virsh_on "$alive" destroy files
check "nor does a later start by libvirt-guests" prints "may be running on $alive" fails virsh_on "$dead" start shop

stops_old_copy() {
    wait_until 20 prints "shut off (destroyed)" virsh_on "$dead" domstate --reason wiki
    prints running virsh_on "$alive" domstate wiki
    wait_until 5 omits wiki virsh_on "$dead" list --all --autostart
}
check "the old copy of a restored VM is stopped, and loses its autostart" stops_old_copy
check "the VMs can be released, as for an uninstallation" lab exec "$dead" skein-hostd --release-vms
check "which does not give that flag back" omits wiki virsh_on "$dead" list --all --autostart

restarts_crashed_vm() {
    local id
    id=$(virsh_on "$dead" domid db1)
    # shellcheck disable=SC2016 # the host's shell
    lab exec "$dead" sh -c 'kill -KILL $(cat /run/libvirt/qemu/db1.pid)'
    wait_until 30 has_other_id db1 "$id"
    wait_until 10 no_finding SKEIN_VMS_DOWN
    wait_until 10 availability_is db1 running
}
has_other_id() { # VM ID
    local id
    id=$(virsh_on "$dead" domid "$1")
    [[ $id =~ ^[0-9]+ && $id != "$2" ]]
}
check "a VM that has crashed starts again" restarts_crashed_vm

reports_down_vms() {
    # shellcheck disable=SC2046
    skein_on "$alive" config set $(as admin) ha.crash_restarts 0
    # shellcheck disable=SC2016 # the host's shell
    lab exec "$dead" sh -c 'kill -KILL $(cat /run/libvirt/qemu/db1.pid) $(cat /run/libvirt/qemu/db2.pid)'
    wait_until 20 finding_says SKEIN_VMS_DOWN "^2 VMs that ran on $dead are down: db1, db2; 2 crashed$"
    virsh_on "$dead" start db2
    wait_until 5 finding_says SKEIN_VMS_DOWN "^1 VM that ran on $dead is down: db1;"
    wait_until 10 prints "try: skein vm start db1" skein_on "$alive" why db1
    # shellcheck disable=SC2046
    skein_on "$alive" ha acknowledge $(as operator) db1
    wait_until 5 no_finding SKEIN_VMS_DOWN
    availability_is db1 stopped
    availability_is db2 running
}
check "without restarts, VMs that have crashed are reported until they are started or acknowledged" reports_down_vms

forgets_undefined() {
    virsh_on "$dead" undefine old1
    wait_until 5 fails skein_on "$alive" ha status old1
}
check "an undefined VM leaves the inventory" forgets_undefined

boots_alone() {
    local host
    lab kill "$dead" power
    for host in hv1 hv2 hv3; do
        [ "$host" = "$dead" ] || lab agent stop "$host"
    done
    lab start "$dead" power
    wait_until 90 prints running virsh_on "$dead" domstate notes
    prints "shut off" virsh_on "$dead" domstate files
}
check "without a quorum, a boot starts the VM with local disks, but no known old copy" boots_alone
check "nor does a user" is_refused_with "has left this host" virsh_on "$dead" start files
check "no sanitizer has reported anything" sanitizer_is_silent
