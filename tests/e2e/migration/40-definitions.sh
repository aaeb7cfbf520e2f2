#!/usr/bin/env bash
# Guests as people define them leave a host in one drain: a processor "as the host's", images on a shared mount without a pool,
# bridges without a cable or of other names, a card of their own, media that both hosts have. What cannot move is named before anybody
# approves.
#
# needs: lab
# duration: 60
# covers: agent/io/definition/ agent/io/libvirt/vm/describe.c agent/io/libvirt/host/offers.c planner/core/constraints/needs
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/lab.sh
. "$(dirname "$0")/../lib/lab.sh"
# shellcheck source=tests/e2e/lib/mesh.sh
. "$(dirname "$0")/../lib/mesh.sh"
printf '%s\n' 'policies = { active = [ ]; evaluate_interval_s = 1; };' 'capacity = { cpu_overcommit = 8.0; };' \
    'limits = { inflow_per_host = 4; outflow_per_host = 4; total = 8; };' >"$WORK/agent.extra"
lab_of_own 2
PEOPLE=${SKEIN_LAB_ROOT:-/var/lib/skein-lab}/$SKEIN_LAB/people
at_exit keep_logs
shared=${SKEIN_LAB_ROOT:-/var/lib/skein-lab}/$SKEIN_LAB/shared

for host in hv1 hv2; do
    lab exec "$host" sh -ec 'ip link add quiet type bridge; ip link add card0 type veth peer name card0-p
        ip link set card0-p up; head -c 1M /dev/zero >/var/lib/libvirt/images/drivers.iso
        virsh -q -c qemu:///system pool-destroy shared; virsh -q -c qemu:///system pool-undefine shared
        mkdir -p /var/lib/libvirt/elsewhere; head -c 1M /dev/zero >/var/lib/libvirt/elsewhere/tools.iso
        head -c 64K /dev/zero >/var/lib/libvirt/images/seed.img; ln -s /srv/shared/img /var/lib/libvirt/images/store'
    lab exec "$host" ip link add "lan-$host" type bridge
    virsh_on "$host" net-create /dev/stdin <<<"<network><name>prod</name><forward mode='bridge'/><bridge name='lan-$host'/></network>"
done
lab exec hv2 ln -s /srv/shared/img /var/lib/libvirt/images/mine
lab agent start --agent-config "$WORK/agent.extra" hv1 hv2

guest() { # NAME TOP DEVICES [FOLDER]
    mkdir -p "$shared/img"
    truncate -s 1M "$shared/img/$1.raw"
    cat >"$WORK/$1.xml" <<XML
<domain type='qemu'><name>$1</name><memory unit='MiB'>64</memory><vcpu>1</vcpu>
  <os><type arch='x86_64' machine='pc-q35-7.2'>hvm</type><kernel>/srv/shared/kernel/guest.elf</kernel><cmdline>name=$1 dirty=0</cmdline></os>
  <features><acpi/><apic/></features>$2
  <devices><disk type='file' device='disk'><driver name='qemu' type='raw' cache='none'/>
    <source file='${4:-/srv/shared/img}/$1.raw'/><target dev='vda' bus='virtio'/></disk>$3</devices></domain>
XML
    virsh_on hv2 define "$WORK/$1.xml"
    virsh_on hv2 start "$1"
}
cd_of() { echo "<disk type='file' device='cdrom'><source file='/var/lib/libvirt/images/$1'/><target dev='sda' bus='sata'/><readonly/></disk>"; }
guest as-host "<cpu mode='host-model'/>" "<interface type='bridge'><source bridge='quiet'/><model type='virtio'/></interface>"
guest all-of-it "<cpu mode='maximum'/>" "<interface type='direct'><source dev='card0' mode='bridge'/><model type='virtio'/></interface>"
guest with-cd "" "$(cd_of drivers.iso)<disk type='file'><source file='/var/lib/libvirt/images/seed.img'/><target dev='vdb'/><readonly/></disk>"
guest user-net "" "<interface type='user'/><interface type='network'><source network='prod'/></interface>
    <graphics type='vnc' port='5950' listen='0.0.0.0'/>" /var/lib/libvirt/images/store
guest far-cd "" "$(cd_of ../elsewhere/tools.iso)"
movable=(as-host all-of-it with-cd user-net far-cd)
check "the planner knows them" wait_until 30 guests_seen 5 hv1

lab exec hv2 sh -c 'head -c 1M /dev/zero >/var/lib/libvirt/images/left.iso'
guest left-cd "" "$(cd_of left.iso)"
guest one-address "" "<graphics type='vnc' listen='10.77.0.2'/>"
guest own-option "<commandline xmlns='http://libvirt.org/schemas/domain/qemu/1.0'><arg value='-usb'/><arg value='-device'/>
    <arg value='usb-net'/></commandline>" ""
guest own-cpu "<commandline xmlns='http://libvirt.org/schemas/domain/qemu/1.0'><arg value='-cpu'/><arg value='qemu64,+invtsc'/></commandline>" ""
guest clipboard "" "<channel type='qemu-vdagent'><target type='virtio' name='com.redhat.spice.0'/></channel>"
guest one-link "" "" /var/lib/libvirt/images/mine
lab exec hv2 sh -c 'echo {} >/var/lib/libvirt/elsewhere/start.ign'
guest ignited "<sysinfo type='fwcfg'><entry name='opt/org.example/config' file='/var/lib/libvirt/elsewhere/start.ign'/></sysinfo>" ""
lab exec hv2 mkdir /var/lib/libvirt/elsewhere/logs
guest logging "" "<serial type='file'><source path='/var/lib/libvirt/elsewhere/logs/console'/></serial>"
dry() { skein_on hv1 drain --dry-run hv2 >"$WORK/dry" 2>&1 || :; }
named() { dry && has -F "$1" <"$WORK/dry"; }
check "a medium that only one host has is named, with the command that ejects it" wait_until 30 named 'virsh change-media left-cd sda --eject'
check "so is an address that only one host has" wait_until 30 named 'one-address listens at 10.77.0.2'
check "and what only QEMU knows" wait_until 30 named 'QEMU cannot migrate it: non-migratable device'
check "a processor that is asked for past libvirt" wait_until 30 named 'option -cpu asks for invtsc'
check "a clipboard that QEMU does not move" wait_until 30 named 'clipboard through qemu-vdagent'
check "a link to shared storage that only one host has" wait_until 30 named 'images/mine leads to no shared storage on hv1'
check "a file outside the usual folders that only one host has" wait_until 30 named 'hv1 lacks /var/lib/libvirt/elsewhere/start.ign'
lab exec hv1 sh -c 'echo [] >/var/lib/libvirt/elsewhere/start.ign'
check "or that has other contents there" wait_until 30 named 'start.ign, which ignited reads as fwcfg, has different contents on hv1'
check "a folder for its log that only one host has" wait_until 30 named 'hv1 lacks /var/lib/libvirt/elsewhere/logs'
not_named() { dry && ! has -F "$1" <"$WORK/dry"; }
check "but none that both have there" wait_until 30 not_named tools.iso
check "a move is refused before it is a plan" exits 1 skein_on hv1 migrate one-address hv1 $(as operator)
virsh_on hv2 change-media left-cd sda --eject --live --config >/dev/null
check "once that medium is ejected, it is not in the way" wait_until 30 not_named left.iso
for name in left-cd one-address own-option own-cpu clipboard one-link ignited logging; do virsh_on hv2 destroy "$name"; done

check "the host is to be emptied" wait_until 20 skein_on hv1 drain hv2 $(as operator)
check "a plan waits" wait_until 60 plan_waits hv1
plan=$(cat "$WORK/plan")
check "it is approved" skein_on hv1 plan approve "$plan" --yes $(as approver)
all_there() {
    local name
    for name in "${movable[@]}"; do [ "$(virsh_on hv1 domstate "$name")" = running ] || return 1; done
}
check "all of them run at the other host" wait_until 60 all_there
