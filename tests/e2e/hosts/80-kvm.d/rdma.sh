# shellcheck shell=bash
# rdma.sh - the step that migrates a guest over soft-RoCE, which is the kernel's RDMA device for any Ethernet interface.

ROCE_MTU=1024 # the most data bytes in one packet, on an interface with an MTU of 1500

# Applies the settings of docs/how-to/tune-migration.md.
prepare_rdma() {
    on "$1" bash -e <<'END'
[ ! -e /sys/class/infiniband/rxe0 ] || exit 0
modprobe -a rdma_rxe rdma_ucm
rdma link add rxe0 type rxe netdev br0
udevadm settle --timeout 300
cat >>/etc/libvirt/qemu.conf <<CONF
cgroup_device_acl = [ "/dev/null", "/dev/full", "/dev/zero", "/dev/random", "/dev/urandom", "/dev/ptmx", "/dev/kvm",
    "/dev/userfaultfd", "/dev/infiniband/rdma_cm", "/dev/infiniband/uverbs0" ]
CONF
install -D -m 644 /dev/stdin /etc/apparmor.d/abstractions/libvirt-qemu.d/rdma <<RULES
/dev/infiniband/{,*} rw,
/etc/libibverbs.d/{,*} r,
/sys/{class,devices}/** r,
network netlink raw,
RULES
systemctl restart libvirtd
END
}

start_rdma1() {
    kvm_lab guest hv2 rdma1 5
    throttle hv2 rdma1
    on hv2 virsh -q memtune rdma1 --hard-limit 1GiB --live --config
    writes rdma1
}

rdma_packets_received() { on hv1 cat /sys/class/infiniband/rxe0/ports/1/hw_counters/rcvd_pkts; }

# rdma_has_carried_memory PACKETS: since its counter had this value, the device has received enough packets for all non-zero pages.
rdma_has_carried_memory() {
    local bytes packets
    bytes=$(on hv1 virsh domjobinfo rdma1 --completed --keep-completed --rawstats | sed -n 's/^memory_normal_bytes[=:] *//p')
    packets=$(($(rdma_packets_received) - $1))
    echo "$packets RDMA packets for $bytes bytes of memory" | tee "$WORK/rdma"
    ((bytes >= 1 << 20 && packets * ROCE_MTU >= bytes))
}

step_rdma() {
    local before
    check "both hosts have a soft-RoCE device that QEMU may use" on_all prepare_rdma
    check "a guest with a hard memory limit writes on hv2" start_rdma1
    check "an admin exempts it from TLS" eventually 300 skein vm except --yes --without tls --for 2h --reason RDMA rdma1
    before=$(rdma_packets_received) || :
    check "it migrates over RDMA" migrate rdma1 hv1 --rdma
    check "the counter of the RDMA device covers the guest's memory" rdma_has_carried_memory "$before"
    [ ! -e "$WORK/rdma" ] || note "$(<"$WORK/rdma")"
    check "AppArmor confines the guest on hv1" is_confined hv1 rdma1
    check "the guest writes under its first boot ID" eval 'writes rdma1 && booted 1 rdma1'
    check "the guest is removed" eval 'remove_guest hv1 rdma1; on hv1 rm /srv/vms/rdma1.raw'
}
