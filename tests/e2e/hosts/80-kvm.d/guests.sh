# shellcheck shell=bash
# guests.sh - the steps that migrate and measure guests.

# `boots` is the number of boot IDs on the disk of web1 when the step began.
has_not_restarted() { writes web1 && booted "$boots" web1; }

# ---- a migration and a drain ----

# migrate_with_tls VM HOST: the network must also show a TLS handshake on one of QEMU's migration ports.
migrate_with_tls() {
    local site capture status
    read -r site _ <"$SKEIN_KVM_LAB_ROOT/machines/init"
    nsenter -t "$site" -n tcpdump -n -c 1 -i "tap-$2" \
        'tcp dst portrange 49152-49215 and tcp[(tcp[12] >> 4) * 4 : 2] = 0x1603' >"$WORK/handshake" &
    capture=$!
    _run migrate "$@"
    kill "$capture" 2>/dev/null || :
    ((status == 0))
    grep "> 192.0.2.${2#hv}" "$WORK/handshake"
}

step_migrate() {
    check "the guest runs on hv1" place web1 hv1
    check "it migrates to hv2 over TLS" migrate_with_tls web1 hv2
    check "AppArmor confines it there" is_confined hv2 web1
    check "it uses KVM" prints "kvm support: enabled" on hv2 virsh qemu-monitor-command --hmp web1 info kvm
    check "it writes to NFS and has not restarted" has_not_restarted
}

step_drain() {
    check "the guest runs on hv2" place web1 hv2
    check "a drain empties hv2" skein drain --yes --wait=1200 hv2
    check "AppArmor confines the guest on hv1" is_confined hv1 web1
    check "the guest has not restarted" has_not_restarted
    check "hv2 returns to service" eval 'skein restore --no-return --yes hv2 && eventually 300 all_up'
}

# ---- pressure ----

web1_has() { shows ".vms[] | select(.name == \"web1\") | $1" vm list; }

# A paused guest waits for nothing, and a guest with a CPU quota of 1 % waits for a CPU most of the time.
step_pressure() {
    local host
    host=$(host_of web1) || host=hv1
    if ! on "$host" test -e /sys/fs/cgroup/machine.slice/cpu.pressure; then
        skip pressure "the kernel reports no pressure for cgroups"
        return
    fi
    check "all three pressures of the guest are known" eventually 120 web1_has '.pressure | .cpu and .memory and .io'
    on "$host" virsh -q schedinfo web1 --live --set vcpu_quota=1000 >/dev/null
    check "CPU pressure is high under a quota" eventually 180 web1_has '.pressure.cpu > 50'
    throttle "$host" web1
    on "$host" virsh -q suspend web1
    check "and low while the guest is paused" eventually 180 web1_has '.pressure.cpu < 10'
    on "$host" virsh -q resume web1
}

# ---- huge pages ----

# reserve_huge_pages COUNT: the cluster must report the new size of the pool long before its next full inventory.
reserve_huge_pages() {
    on hv2 sysctl -q "vm.nr_hugepages=$1"
    eventually 180 shows ".hosts[] | select(.name == \"hv2\") | any(.hugepages[]; .total == $1 and .free == $1)" host list
}

step_hugepages() {
    check "a new pool of huge pages is reported" reserve_huge_pages 8
    check "and so is a smaller size" reserve_huge_pages 4
    on hv2 sysctl -q vm.nr_hugepages=0
}

# ---- an outage of the NFS server ----

step_outage() {
    local other
    other=$(other_than "$(host_of web1)")
    on hv1 systemctl stop nfs-server
    check "the status names the mount that hangs" eventually 180 \
        shows 'any(.health[]; .code == "SKEIN_STORAGE_HUNG" and (.message | contains("/srv/vms")))' status
    check "a migration is refused for that reason" eventually 180 \
        eval 'exits 1 skein migrate web1 $other 2>&1 | tee /dev/stderr | has STORAGE_HUNG'
    check "no host counts as unreachable" shows 'all(.hosts[]; .alive)' host list
    on hv1 systemctl start nfs-server
    check "the finding ends when the server returns" eventually 300 shows 'all(.health[]; .code != "SKEIN_STORAGE_HUNG")' status
    check "the guest writes again" has_not_restarted
}

# ---- a thermal plan ----

cpu_reads() { shows "any(.hosts[]; .name == \"$1\" and .temperature.cpu_celsius == $2)" host list; }

step_thermal() {
    local hot cool
    hot=$(host_of web1) || hot=hv1
    cool=$(other_than "$hot")
    if ! on "$hot" test -c /dev/ipmi0; then
        skip thermal "the kernel has not found the BMC"
        return
    fi
    kvm_lab heat "$cool" 25
    check "the agent reads the BMC under its unit" eventually 300 cpu_reads "$cool" 25
    check "thermal relief becomes automatic" skein policy auto --yes thermal_relief
    kvm_lab heat "$hot" 92
    check "the guest leaves the hot host" eventually 900 runs "$cool" web1
    check "by a plan of thermal_relief" eventually 300 shows 'any(.plans[]; .class == "thermal" and .state == "SUCCEEDED")' plan list
    check "the guest has not restarted" has_not_restarted
    kvm_lab heat "$hot" 45
    kvm_lab heat "$cool" 45
    check "thermal relief becomes manual again" skein policy manual --yes thermal_relief
    check "the host has cooled, so that later steps can use it" eventually 300 cpu_reads "$hot" 45
}

# ---- a disk copy ----

LOCAL_DISK=/var/lib/libvirt/images/local1.raw

define_pool() {
    on "$1" sh -c "virsh -q pool-info local || virsh -q 'pool-define-as local dir --target ${LOCAL_DISK%/*}; pool-start local'"
}

# The guest's own writes change only the first 4 KiB.
data_checksum() { on "$1" sh -c "tail -c +4097 $LOCAL_DISK | cksum"; }

start_local1() {
    on hv2 dd if=/dev/urandom "of=$LOCAL_DISK" bs=1M seek=1 count=1 status=none
    kvm_lab guest hv2 local1 2 local
    data_checksum hv2 >"$WORK/checksum"
}

local1_writes() { # HOST
    # shellcheck disable=SC2317 # witness.sh calls it
    witness_log() { on "$host" head -c 4096 "$LOCAL_DISK" | tr -d '\0'; }
    local host=$1
    writes local1
    booted 1 local1
}

step_disk() {
    check "both hosts have a local pool" on_all define_pool
    check "a guest writes to a local disk on hv2" eval 'start_local1; local1_writes hv2'
    check "it migrates with its disk" migrate local1 hv1 --copy-storage
    check "the copy has the same data" eval 'data_checksum hv1 | diff "$WORK/checksum" -'
    check "the guest writes to the copy under its first boot ID" local1_writes hv1
    check "the old file is deleted" eventually 120 on hv2 test ! -e "$LOCAL_DISK"
    check "the guest is removed" eval 'remove_guest hv1 local1; on hv1 rm "$LOCAL_DISK"'
}

# ---- a drain and a return on LVM ----

VOLUME=/dev/vg0/lvm1

create_volume_group() {
    # shellcheck disable=SC2016 # expanded on the host
    on "$1" sh -ec 'vgs vg0 || { truncate -s 128M /root/pv && vgcreate vg0 "$(losetup --find --show /root/pv)"; }
        virsh -q pool-info vg0 || virsh -q "pool-define-as vg0 logical --source-name vg0 --target /dev/vg0; pool-start vg0"'
}

read_volume() { on "$1" dd if=$VOLUME iflag=direct bs=4K status=none "${@:2}"; }

start_lvm1() {
    on hv2 sh -ec "lvcreate -y -L 8M -n lvm1 vg0; dd if=/dev/urandom of=$VOLUME bs=1M seek=1 count=6 conv=fsync; virsh pool-refresh vg0"
    kvm_lab guest hv2 lvm1 4 lvm
    read_volume hv2 skip=1 | cksum >"$WORK/checksum"
}

lvm1_is_intact() { # HOST
    # shellcheck disable=SC2317 # witness.sh calls it
    witness_log() { read_volume "$host" count=1 | tr -d '\0'; }
    local host=$1
    runs "$host" lvm1
    writes lvm1
    booted 1 lvm1
    throttle "$host" lvm1
    read_volume "$host" skip=1 | cksum | diff "$WORK/checksum" -
}

has_no_volume() { on "$1" sh -c '[ -z "$(lvs --noheadings vg0)" ]'; }

# Makes the creation of a volume outlast a permit, and counts the creations.
delay_lvcreate() { # HOST
    # shellcheck disable=SC2016 # expanded on the host
    printf '%s\n' '#!/bin/sh' 'echo called >>/run/lvcreate.calls' 'sleep 15' 'exec /sbin/lvm lvcreate "$@"' |
        on "$1" sh -ec 'rm -f /run/lvcreate.calls /sbin/lvcreate; cat >/sbin/lvcreate; chmod 755 /sbin/lvcreate'
}

step_lvm() {
    check "both hosts have a volume group" on_all create_volume_group
    check "a guest writes to a logical volume on hv2" eval 'start_lvm1; lvm1_is_intact hv2'
    check "the setup lets drains copy local disks" skein setup --yes --storage-local drain "${HOSTS[@]}"
    check "the cluster knows the guest" eval 'on_all warm_up; eventually 300 all_up; eventually 300 is_known lvm1 hv2'
    check "hv1 creates volumes slowly" delay_lvcreate hv1
    check "a drain empties hv2" skein drain --yes --wait=1200 hv2
    check "a later attempt has used the first attempt's volume" test "$(on hv1 cat /run/lvcreate.calls)" = called
    on hv1 ln -sf lvm /sbin/lvcreate
    check "the guest writes to an equal volume on hv1" lvm1_is_intact hv1
    check "the old volume is removed" eventually 180 has_no_volume hv2
    check "the guest returns" skein restore --yes --wait=1200 hv2
    check "it writes to an equal volume on hv2" lvm1_is_intact hv2
    check "the volume on hv1 is removed" eventually 180 has_no_volume hv1
    check "the guest is removed" eval 'remove_guest hv2 lvm1; on hv2 lvremove -y $VOLUME'
}

# ---- a Linux guest ----

# Sends 1, 2, ... over one connection until /root/stop exists, and logs each number that the guest has acknowledged.
start_client() {
    desk rm -f stop acknowledged
    # shellcheck disable=SC2016 # expanded on the desk
    desk systemd-run --quiet --collect --unit client --same-dir bash -ec 'exec 3<>/dev/tcp/192.0.2.113/7
        for ((n = 1; ; n++)); do
            [ ! -e stop ] || { echo closed >>acknowledged && exit; }
            echo $n >&3
            read -r reply <&3
            [ "$reply" = $n ]
            echo $n >>acknowledged
            sleep 2
        done'
}

acknowledged() { desk grep -c '^[0-9]' acknowledged; }
acknowledged_more_than() { [ "$(acknowledged)" -gt "$1" ]; }

disk_has_acknowledged_numbers() {
    local count
    count=$(acknowledged)
    on hv1 dd if=/srv/export/linux1.raw bs=16 skip=1 "count=$count" status=none | diff - <(seq -f %015g "$count")
}

step_linux() {
    check "a Linux guest starts on hv2" kvm_lab guest hv2 linux1 3 linux
    check "it boots" eventually 900 desk bash -c ': <>/dev/tcp/192.0.2.113/7'
    check "a client has a TCP connection to it" eval 'start_client; eventually 300 acknowledged_more_than 2'
    check "the guest migrates" migrate linux1 hv1
    check "the same connection still works" eval 'eventually 300 acknowledged_more_than $(($(acknowledged) + 2))'
    check "the client closes the connection" eval 'desk touch stop; eventually 120 desk grep -x closed acknowledged'
    check "every acknowledged write is on the disk" disk_has_acknowledged_numbers
    note "$(acknowledged) acknowledged writes"
    check "the guest is removed" eval 'remove_guest hv1 linux1; on hv1 rm /srv/vms/linux1.raw'
}
