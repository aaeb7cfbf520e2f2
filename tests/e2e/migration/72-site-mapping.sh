#!/usr/bin/env bash
# A site drain on real libvirt maps networks and pools, and does not copy replicated storage. A wave with local disks is rolled
# back with its current data, and an operator releases the kept source disks.
#
# needs: lab curl
# duration: 60
# shellcheck disable=SC2046,SC2016 # `as` prints several words; eval expands its argument
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/lab.sh
. "$E2E/lib/lab.sh"
# shellcheck source=tests/e2e/lib/mesh.sh
. "$E2E/lib/mesh.sh"
# shellcheck source=tests/e2e/lib/guide.sh
. "$E2E/lib/guide.sh"

OLD=/var/lib/libvirt/images NEW=/var/lib/libvirt/fast REPLICA=/var/lib/libvirt/replica
agents_of_own 2
on() { lab exec "$1" sh -ec "$2"; }
skein() { skein_on hv2 "$@"; }
terminal() { lab exec hv2 env SKEIN_KEY="$PEOPLE/admin.key" SKEIN_CERT="$PEOPLE/admin.pem" bash -c "$1"; }
attach() { virsh_on hv1 attach-device "$1" /dev/stdin --live --config <<<"$2"; }
disk() { attach "$1" "<disk type='$2'><driver type='$3' cache='none'/><source $4/><target dev='$5' bus='virtio'/></disk>"; }
both_definitions_have() { virsh_on "$1" dumpxml "$2" | has "$3" && virsh_on "$1" dumpxml --inactive "$2" | has "$3"; }
# The write goes through the running QEMU, as a guest's write does.
guest_writes() { virsh_on "$1" qemu-monitor-command web --hmp "qemu-io -d /machine/peripheral/virtio-disk1/virtio-backend \"write -P $2 1M 1M\""; }
holds_data() { on "$1" "qemu-io -rU -c 'read -P 1 0 1M' -c 'read -P $3 1M 1M' $2/web.qcow2"; }
forecast_has() { skein drain --site ams --to-site fra --include-shut-off --dry-run -o json | jq -e "$1"; }
report_has() { skein drain --site ams --report -o json | jq -e "$1"; }
leftovers_have() { skein leftovers -o json | jq -e "$1"; }
replica_is_seen() {
    lab exec hv2 curl -fsS --unix-socket /run/skein/agent.sock http://localhost/v1/snapshot |
        jq -e '[.hosts[].storage[]? | select(.name == "vms" and .mount != null)] | length == 2'
}
needs_iso() { lab exec hv2 curl -fsS --unix-socket /run/skein/agent.sock http://localhost/v1/snapshot | jq -e "any(.vms[].needs[]?; . == \"pool@+vdd:local\") == $1"; }
waiting_plan() { skein plan list -o json | jq -er --arg class "$1" '.plans[] | select(.state == "PENDING_APPROVAL" and .class == $class).id'; }
approve_waiting() {
    wait_until 20 waiting_plan "$1"
    skein plan approve "$(waiting_plan "$1")" --yes --wait=90 $(as approver)
}
configure() { wait_until 20 skein config set "$@" $(as admin); }
release() { skein leftovers --release --yes "$@" 2>&1; }

# Each site mounts its own file server at the same path. Here, one directory stands in for the replication.
on hv1 "mkdir /srv/shared/replicated; truncate -s 16M /srv/shared/replicated/data.raw"
for host in hv1 hv2; do
    on $host "mkdir $REPLICA /run/filer-$host; mount --bind /srv/shared/replicated /run/filer-$host
        bindfs -o subtype=glusterfs /run/filer-$host $REPLICA"
    virsh_on $host pool-create-as vms dir --target $REPLICA
done
on hv1 "ip link add name br-ams up type bridge; cd $OLD; truncate -s 16M db.img; qemu-io -f raw -c 'write -P 7 0 1M' db.img
    qemu-img create -q -f qcow2 web.qcow2 64M; qemu-io -c 'write -P 1 0 2M' web.qcow2; virsh -q pool-refresh local" >/dev/null
on hv2 "ip link add name br-fra up type bridge; ip link add name br-vlan up type bridge; mkdir $NEW"
virsh_on hv2 pool-create-as fast dir --target $NEW
virsh_on hv2 net-create /dev/stdin <<<"<network><name>backend</name><forward mode='bridge'/><bridge name='br-vlan'/></network>"
wait_until 30 replica_is_seen >/dev/null
lab guest add web --host hv1 --memory 64 --disk none --address 10.79.0.101
lab guest add db --host hv1 --memory 64 --disk none
disk web file qcow2 "file='$OLD/web.qcow2'" vdb
disk db volume raw "pool='local' volume='db.img'" vdb
disk db file raw "file='$REPLICA/data.raw'" vdc
attach db "<interface type='bridge'><source bridge='br-ams'/><model type='virtio'/></interface>"
virsh_on hv1 define /dev/stdin >/dev/null <<<"<domain type='qemu'><name>spare</name><memory unit='MiB'>64</memory><os><type>hvm</type></os>
    <devices><interface type='bridge'><source bridge='br-ams'/></interface></devices></domain>"
wait_until 30 guests_seen 2 hv2
open_pages migration/72-site-mapping.sh how-to/move-site.md

# ---- mapping
check "the sites are defined" configure sites.ams.hosts hv1 sites.fra.hosts hv2
check "without a mapping, a VM cannot move" wait_until 20 forecast_has 'any(.blocked[]; .vm == "db" and .code == "NETWORK")'
check "a mapping must be reversible" is_refused_with one-to-one skein config set links.ams.fra.networks a=c,b=c $(as admin)
check "networks and pools are mapped" step links.ams.fra.networks
check "another file server is not trusted" wait_until 20 forecast_has '[.blocked[] | [.vm, .code]] == [["db", "STORAGE"]]'
check "until it is declared a replica" step links.ams.fra.replicated
on hv1 "truncate -s 1M $OLD/seed.iso; virsh -q pool-refresh local" >/dev/null
virsh_on hv1 attach-device db /dev/stdin --config <<<"<disk type='volume'><source pool='local' volume='seed.iso'/><target dev='vdd' bus='virtio'/><readonly/></disk>"
wait_until 20 needs_iso true >/dev/null
check "a volume that is not copied cannot be mapped" is_refused_with "disk vdd of VM db" skein migrate --copy-storage --yes db hv2 $(as operator)
on hv2 "truncate -s 1M $OLD/seed.iso; virsh -q pool-refresh local" >/dev/null
check "even if the destination has that volume" wait_until 30 forecast_has '[.blocked[] | [.vm, .code]] == [["db", "DISK_UNSUPPORTED"]]'
on hv2 "virsh -q vol-delete --pool local seed.iso" >/dev/null
virsh_on hv1 detach-disk db vdd --config
wait_until 20 needs_iso false >/dev/null
on hv2 "echo foreign >$NEW/web.qcow2"
check "the forecast shows a file that is in the way" wait_until 30 forecast_has '[.blocked[] | [.vm, .code]] == [["web", "DISK_EXISTS"]]'
on hv2 "rm $NEW/web.qcow2"
check "all VMs can move" wait_until 20 forecast_has '.vms == 2 and .blocked == [] and .shut_off[0].to == "hv2"'
check "the status shows the round-trip time" wait_until 30 eval 'skein status | has "link ams - fra: round trip [0-9]* ms"'
check "the drain starts" step --include-shut-off
check "the shut-off VM's plan is approved" approve_waiting user
check "the site is drained" wait_until 30 skein drain --site ams --follow --wait=90
check "a shut-off VM is mapped" both_definitions_have hv2 spare "network='backend'"
wave=$(skein drain --site ams --report -o json | jq -r '.waves[-1].plan')
check "the comparison finds no difference" report_has '[.waves[].moves[].message | test("changed")] == [false, false]'
check "a bridge is mapped" both_definitions_have hv2 web "bridge='br-fra'"
check "a bridge is mapped to a libvirt network" both_definitions_have hv2 db "network='backend'"
check "a file is mapped" both_definitions_have hv2 web "file='$NEW/web.qcow2'"
check "a volume is mapped" both_definitions_have hv2 db "pool='fast' volume='db.img'"
check "the data has arrived" holds_data hv2 $NEW 1
check "the replicated disk was not copied" eval '[ "$(on hv2 "ls $NEW $OLD" | xargs)" = "$NEW: db.img web.qcow2 $OLD:" ]'
check "the VM inventory has the new definition" wait_until 20 prints "$NEW/web.qcow2" skein ha definition web

# ---- rollback
guest_writes hv2 2 >/dev/null
check "the source disks are kept" wait_until 20 leftovers_have '[.leftovers[] | select(.site == "ams" and .release.runs_on == "hv2")] | length == 2'
on hv1 "cksum <$OLD/web.qcow2" >"$WORK/before"
# Without tc, the rollback uses libvirt's bandwidth limit.
on hv2 'mount --bind /bin/false "$(PATH=$PATH:/usr/sbin command -v tc)"'
check "the link gets a budget" configure links.ams.fra.mbps 1000
check "the wave is rolled back" wait_until 20 skein plan rollback "$wave" --yes $(as operator)
check "with an approval" approve_waiting rollback
check "the status lists the paused drain" wait_until 20 prints "ams -> fra: paused, active VMs left 2" skein status
check "the VM is back" guest_is web hv1
check "with its current data" holds_data hv1 $OLD 2
check "the disk from before the move is kept under another name" eval 'on hv1 "cat $OLD/web.qcow2.kept-* | cksum" | cmp - "$WORK/before"'
check "and is listed" wait_until 20 leftovers_have '[.leftovers[] | select(.host == "hv1" and .release.runs_on == "hv1")] | length == 2'
check "until an operator releases it" release --host hv1 $(as operator)
check "which leaves the VMs' disks" eval '[ "$(on hv1 "ls $OLD" | xargs)" = "db.img seed.iso web.qcow2" ]'
check "the source has warned that it cannot shape" eval 'lab logs hv2 agent | has "cannot shape the migration traffic"'
check "and has left no device" fails on hv2 "ip link show skein-1000"
check "the VM is on its old bridge" both_definitions_have hv1 db "bridge='br-ams'"
check "and in its old pool" both_definitions_have hv1 db "pool='local' volume='db.img'"
check "the VMs move again" skein drain --site ams --to-site fra --yes --wait=90 $(as admin)
check "no guest has restarted" eval 'wait_until 10 beats_on web && wait_until 10 beats_on db'

# ---- release
wait_until 20 leftovers_have '[.leftovers[] | select(.release.runs_on == "hv2")] | length == 4'
check "the new site releases the disks from before the rollback" skein leftovers --release --site fra --yes $(as operator)
check "a dry run lists the files" wait_until 20 prints "$OLD/web.qcow2" step --dry-run
check "an approver cannot release" prints "no role" eval 'release --vm web $(as approver) || :'
on hv1 "qemu-img create -q -f qcow2 -b $OLD/web.qcow2 -F qcow2 $OLD/clone"
check "a backing file is not deleted" prints "in use by the image $OLD/clone" eval 'release --vm web $(as operator) || :'
on hv1 "rm $OLD/clone"
virsh_on hv2 detach-disk db vdb --config
check "nor is a disk that the VM would lose" prints "persistent definition" eval 'release --vm db $(as operator) || :'
virsh_on hv2 destroy db
check "nor the disk of a VM that is shut off" wait_until 20 prints "not running" eval 'release --vm db $(as operator) || :'
check "both files still exist" on hv1 "test -e $OLD/web.qcow2; test -e $OLD/db.img"
check "the release fails because of that VM" exits 1 step --release
check "but deletes the other disk" on hv1 "test ! -e $OLD/web.qcow2; test -e $OLD/db.img"
check "the copy is intact" holds_data hv2 $NEW 2
check "the deletion is audited" audited hv1 leftover.deleted web.qcow2
check "the file leaves the list" wait_until 20 leftovers_have '[.leftovers[].vm] == ["db"]'
on hv1 "echo changed >>$OLD/db.img"
check "a modified source disk is reported" wait_until 40 leftovers_have '.leftovers[0].reason | test("modified")'
check "and fails the release" exits 1 release --site ams $(as operator)
check "and the dry run of a rollback" prints "db.img on hv1 was modified" exits 1 \
    skein plan rollback --dry-run "$(skein drain --site ams --report -o json | jq -r '.waves[-1].plan')"
