#!/usr/bin/env bash
# Other tools create, copy and replace VMs. A disk gets no second writer under any name, a replaced VM is reported,
# and libvirt knows a VM's volumes after each kind of arrival.
#
# needs: lab
# duration: 75
# covers: agent/io/libvirt/storage/arrival agent/io/libvirt/storage/writers agent/core/ha/writers agent/core/ha/deleted
# covers: agent/core/findings/replaced_vm agent/core/findings/duplicate_vm agent/io/hypervisor/start_gate
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/lab.sh"
. "$(dirname "$0")/../lib/mesh.sh"
. "$(dirname "$0")/../lib/ha.sh"

finding() { admin status -o json | jq -e --arg code "SKEIN_$1" '.health[] | select(.code == $code)'; }
no_finding() { admin status -o json | jq -e --arg code "SKEIN_$1" 'all(.health[]; .code != $code)'; }

# write_xml NAME DEVICES [OS]: writes NAME.xml, without a UUID.
write_xml() {
    cat >"$WORK/$1.xml" <<END
<domain type='qemu'><name>$1</name><memory unit='MiB'>32</memory>
  <os><type arch='x86_64' machine='pc'>hvm</type>${3-}</os><devices>$2</devices></domain>
END
}

agents_of_own 3
witnessed shop hv1
disk=$(virsh_on hv1 dumpxml --inactive shop | sed -n '/<disk /,/<\/disk>/p' | grep -v '<address')
write_xml twin "$disk"
write_xml reader "${disk/<target/<readonly\/><target}"
write_xml sharer "${disk/<target/<shareable\/><target}"

# ---- one writer ----

virsh_on hv2 create "$WORK/twin.xml"
check "without the gate, two writers are an error" wait_until 30 prints "twin on hv2" finding TWO_WRITERS
virsh_on hv2 destroy twin
check "which ends with one of them" wait_until 10 no_finding TWO_WRITERS
start_is_refused() { { admin vm start --yes twin 2>&1 || :; } | has "VM shop on hv1 writes to a disk of VM twin"; }
virsh_on hv2 define "$WORK/twin.xml"
check "Skein itself starts no second writer" wait_until 30 start_is_refused
virsh_on hv2 domrename twin shop
check "a shut-off copy with the same name is a finding" wait_until 30 prints "shut off on hv2" finding DEFINED_TWICE
virsh_on hv2 undefine --keep-nvram --keep-tpm shop
check "until it is undefined" wait_until 30 no_finding DEFINED_TWICE

admin vm tag --yes shop tier=gold
admin ha enable --yes --tag tier=gold
wait_until 10 are_protected shop
for host in hv2 hv3; do wait_until 10 lab exec "$host" test -e /var/lib/skein/start-gate/loaded; done
check "the gate refuses a second writer" refused hv2 "VM shop .* may be running on hv1" create "$WORK/twin.xml"
check "also on the same host" refused hv1 "VM shop .* running on this host" create "$WORK/twin.xml"
check "a reader starts" virsh_on hv2 "create $WORK/reader.xml; destroy reader"
check "and so does a VM with a shareable disk" virsh_on hv2 "create $WORK/sharer.xml; destroy sharer"
lab agent stop hv3
check "without an agent, a protected VM's disk is refused" refused hv3 "not responding" create "$WORK/twin.xml"
lab agent start hv3
wait_until 20 has_planner hv3

# ---- replacements ----

restore_tags() { lab exec hv1 env SKEIN_KEY="$PEOPLE/admin.key" sh -c "$(finding VM_REPLACED | jq -r '.remedy | sub(".*run: "; "")')"; }

write_xml shop "$disk"
check "a replacement starts at once" virsh_on hv1 "destroy shop; undefine shop; define $WORK/shop.xml; start shop"
check "its losses are reported" wait_until 15 prints "protection by high availability and its tags: tier=gold" finding VM_REPLACED
check "the remedy protects it again" eval 'restore_tags && wait_until 10 are_protected shop && no_finding VM_REPLACED'
virsh_on hv2 define "$WORK/twin.xml"
check "another host takes over the disk of a stopped VM" eval 'virsh_on hv1 destroy shop && virsh_on hv2 start twin'
check "which is a replacement too" wait_until 10 prints "VM twin on hv2 has replaced VM shop" finding VM_REPLACED
check "and keeps the old VM from starting" refused hv1 "VM twin .* may be running on hv2" start shop
virsh_on hv2 "destroy twin; undefine twin"

# ---- arrivals ----

# Each volume is in its own pool, so that no refresh finds it by accident.
POOLS=(disks bases media kernels)
for pool in "${POOLS[@]}"; do
    lab exec hv1 mkdir "/srv/shared/$pool"
    for host in hv1 hv2 hv3; do virsh_on "$host" pool-create-as "$pool" dir --target "/srv/shared/$pool"; done
done

# create_volumes NAME: on hv3, which is then the only host that knows them.
create_volumes() {
    lab exec hv3 cp /srv/shared/kernel/guest.elf "/srv/shared/kernels/$1"
    virsh_on hv3 "pool-refresh kernels; vol-create-as media $1 1M; vol-create-as bases $1 1M --format qcow2"
    virsh_on hv3 vol-create-as disks "$1" 1M --format qcow2 --backing-vol "/srv/shared/bases/$1" --backing-vol-format qcow2
    write_xml "$1" "<disk type='volume'><driver type='qcow2' cache='none'/><source pool='disks' volume='$1'/><target dev='vda'/></disk>
        <disk type='file' device='cdrom'><source file='/srv/shared/media/$1'/><target dev='hdc'/></disk>" \
        "<kernel>/srv/shared/kernels/$1</kernel><cmdline>dirty=0</cmdline>"
}

# knows_volumes HOST NAME: Terraform's libvirt provider looks up each volume by its key, which is the path.
knows_volumes() {
    local pool
    for pool in "${POOLS[@]}"; do virsh_on "$1" vol-name "/srv/shared/$pool/$2" || return 1; done
}

request_plan() { admin "$@" -o json >"$WORK/request"; }

# carry_out COMMAND...: requests a plan, and approves it.
carry_out() {
    wait_until 30 request_plan "$@"
    skein_on hv1 plan approve --key "$PEOPLE/approver.key" --yes --wait=120 "$(jq -er .plan "$WORK/request")"
}

have_pools() { admin host list -o json | jq -e 'all(.hosts[]; any(.storage[]; .name == "kernels"))'; }
wait_until 30 have_pools

create_volumes live
virsh_on hv3 "define $WORK/live.xml; start live"
check "another host does not know new volumes" fails knows_volumes hv2 live
check "a live migration makes them known" eval 'carry_out migrate live hv2 && knows_volumes hv2 live'

create_volumes cold
virsh_on hv3 define "$WORK/cold.xml"
check "and so does a moved definition" eval 'carry_out migrate --mode offline cold hv2 && knows_volumes hv2 cold'

create_volumes defined
virsh_on hv2 define "$WORK/defined.xml"
check "a start" eval 'carry_out vm start --force defined --host hv2 && knows_volumes hv2 defined'

create_volumes new
check "a start from a file" carry_out vm start --force --xml "$WORK/new.xml" --host hv2
check "with all its volumes" knows_volumes hv2 new

create_volumes failed
virsh_on hv3 "define $WORK/failed.xml; start failed"
wait_until 10 admin vm tag --yes failed tier=gold
wait_until 10 are_protected failed
fail_host hv3
wait_until 10 admin ha confirm --yes hv3
check "a VM with new volumes restarts" wait_until 20 vm_has failed '.availability == "running" and .host != "hv3"'
check "and its host knows them all" knows_volumes "$(admin vm show failed -o json | jq -r .host)" failed
