#!/usr/bin/env bash
# Restarts on a real Ceph cluster with one in-memory OSD: nothing starts without proof, the old client is blocklisted, and
# skein doctor finds a Ceph user that may not blocklist. Nightly only.
set -eu
[ "${SKEIN_TEST_FORM-}" = nightly ] || { echo "runs only with --nightly" && exit 77; }
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/lab.sh"
. "$E2E/lib/witness.sh"
. "$E2E/lib/fence.sh"

MONITOR=10.79.0.254 # on the guests' network, which `lab link` does not cut
SECRET=5ec2e700-0000-4000-8000-000000000001
lab_of_own 3 --agents --witness
read -r lab_pid _ <"$(lab_state)/init"
in_net() { nsenter -t "$lab_pid" -n "$@"; }
export CEPH_CONF=$WORK/ceph.conf

# ceph_daemon COMMAND...
ceph_daemon() {
    nsenter -t "$lab_pid" -n "$@" -f </dev/null >>"$WORK/ceph.log" 2>&1 &
    disown $!
    at_exit kill -9 $!
}

fsid=$(uuidgen) osd=$(uuidgen)
in_net ip addr add $MONITOR/24 dev guests
mkdir "$WORK/mon" "$WORK/osd"
cat >"$CEPH_CONF" <<END
[global]
fsid = $fsid
mon host = $MONITOR
public addr = $MONITOR
keyring = $WORK/keyring
run dir = $WORK
log file = $WORK/\$name.log
mon cluster log file = $WORK/cluster.log
mon data = $WORK/mon
mon data avail crit = 0
osd data = $WORK/osd
osd objectstore = memstore
osd pool default size = 1
osd crush chooseleaf type = 0
END
{
    ceph-authtool --create-keyring "$WORK/keyring" --gen-key -n mon. --cap mon 'allow *'
    ceph-authtool "$WORK/keyring" --gen-key -n client.admin --cap mon 'allow *' --cap osd 'allow *' --cap mgr 'allow *'
    ceph-authtool "$WORK/keyring" --gen-key -n osd.0 --cap mon 'allow profile osd' --cap osd 'allow *'
    monmaptool --create --fsid "$fsid" --addv a "[v2:$MONITOR:3300,v1:$MONITOR:6789]" "$WORK/monmap"
    in_net ceph-mon -i a --mkfs --monmap "$WORK/monmap" --keyring "$WORK/keyring"
    ceph_daemon ceph-mon -i a
    in_net timeout 60 ceph osd create "$osd"
    in_net ceph-osd -i 0 --mkfs --osd-uuid "$osd"
    ceph_daemon ceph-osd -i 0
    in_net ceph osd pool create vms 1
    in_net timeout 120 rbd create -s 4M vms/db
    key=$(in_net ceph auth get-or-create-key client.libvirt mon 'allow r' osd 'allow rwx pool=vms')
} >>"$WORK/ceph.log" 2>&1

echo "<secret><uuid>$SECRET</uuid><usage type='ceph'><name>libvirt</name></usage></secret>" >"$WORK/secret.xml"
echo "$key" >"$WORK/key"
for host in hv1 hv2; do
    virsh_on $host secret-define "$WORK/secret.xml" >/dev/null
    virsh_on $host secret-set-value $SECRET --file "$WORK/key" >/dev/null
done

lab guest add db --host hv2 --memory 64 --witness --disk network
virsh_on hv2 destroy db >/dev/null
virsh_on hv2 dumpxml db | sed -e "s|<source protocol='nbd' name='db'>|<auth username='libvirt'><secret type='ceph' uuid='$SECRET'/></auth>\
<source protocol='rbd' name='vms/db'>|" -e "s|<host name='10.77.0.254'[^>]*>|<host name='$MONITOR' port='6789'/>|" >"$WORK/db.xml"
virsh_on hv2 define "$WORK/db.xml" >/dev/null
virsh_on hv2 start db >/dev/null
witness_log() { in_net rados -p vms get "$first_object" - >"$WORK/object" && head -c 4096 "$WORK/object" | tr -d '\0'; }
first_object=$(in_net rbd info --format json vms/db | jq -r .block_name_prefix).0000000000000000
check "the VM writes to RBD" wait_until 10 booted 1 db

finds() { shows "$1" "any(.findings[]; .code == \"$2\")" doctor; }
check "the doctor finds a Ceph user that may not blocklist" wait_until 10 finds hv2 CEPH_BLOCKLIST
check "and names the user" grep -q "Ceph user libvirt cannot blocklist" "$WORK/shown.json"
in_net ceph auth caps client.libvirt mon 'profile rbd' osd 'profile rbd pool=vms' 2>/dev/null
no_finding() { ! finds hv2 CEPH_BLOCKLIST >/dev/null || { jq '.findings[] | select(.code == "CEPH_BLOCKLIST")' "$WORK/shown.json" && return 1; }; }
check "and accepts the profile rbd" wait_until 5 no_finding

wait_until 10 admin_on hv3 ha enable
check "the VM is protected" wait_until 10 settled hv3

lab link hv2 down
sleep 20
check "a host that has lost the mesh but not Ceph keeps its VM, and no copy starts" eval 'booted 1 db && is_writing db'

old_client=$(in_net rbd lock ls --format json vms/db | jq -r '.[0].address')
lab hang hv2
began=$SECONDS
admin_on hv3 ha confirm hv2 >/dev/null
check "after the proof, the VM writes again without waiting 30 s for Ceph" within 25 booted 2 db
note "first write after $((SECONDS - began)) s"
check "the old client is blocklisted" prints "$old_client" in_net ceph osd blocklist ls
check "by the destination" eval 'lab logs hv1 | has "blocklisted Ceph client"'

lab exec hv2 bash -c 'kill -CONT -- -1'
sleep 5
check "the old copy cannot write when it wakes up" booted 2 db
