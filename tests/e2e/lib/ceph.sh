# shellcheck shell=bash
# ceph.sh - a real Ceph cluster with one in-memory OSD and the pool "vms", on the lab's network. Source lib.sh and lab.sh first.

MONITOR=10.79.0.254 # on the guests' network, which `lab link` does not cut
SECRET=5ec2e700-0000-4000-8000-000000000001
export CEPH_CONF=$WORK/ceph.conf

in_net() { nsenter -t "$lab_pid" -n "$@"; }

# ceph_daemon COMMAND...
ceph_daemon() {
    nsenter -t "$lab_pid" -n "$@" -f </dev/null >>"$WORK/ceph.log" 2>&1 &
    disown $!
    at_exit kill -9 $!
}

# ceph_start MON_CAPS OSD_CAPS HOST...: the hosts get the secret of the Ceph user "libvirt", which has these capabilities.
ceph_start() {
    local fsid osd key host
    read -r lab_pid _ <"${SKEIN_LAB_ROOT:-/var/lib/skein-lab}/$SKEIN_LAB/init"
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
        key=$(in_net ceph auth get-or-create-key client.libvirt mon "$1" osd "$2")
    } >>"$WORK/ceph.log" 2>&1

    echo "<secret><uuid>$SECRET</uuid><usage type='ceph'><name>libvirt</name></usage></secret>" >"$WORK/secret.xml"
    echo "$key" >"$WORK/key"
    for host in "${@:3}"; do
        virsh_on "$host" secret-define "$WORK/secret.xml" >/dev/null
        virsh_on "$host" secret-set-value $SECRET --file "$WORK/key" >/dev/null
    done
}

# move_to_ceph HOST GUEST [FILE]: restarts a guest that was added with `--disk network` on a new RBD image, a copy of FILE.
move_to_ceph() {
    if (($# > 2)); then
        in_net timeout 120 rbd import --no-progress "$3" "vms/$2"
    else
        in_net timeout 120 rbd create -s 4M "vms/$2"
    fi
    virsh_on "$1" destroy "$2" >/dev/null
    virsh_on "$1" dumpxml "$2" | sed -e "s|<source protocol='nbd' name='$2'>|<auth username='libvirt'><secret type='ceph' uuid='$SECRET'/></auth>\
<source protocol='rbd' name='vms/$2'>|" -e "s|<host name='10.77.0.254'[^>]*>|<host name='$MONITOR' port='6789'/>|" >"$WORK/$2.xml"
    virsh_on "$1" define "$WORK/$2.xml" >/dev/null
    virsh_on "$1" start "$2" >/dev/null
    in_net rbd info --format json "vms/$2" | jq -r '.block_name_prefix + ".0000000000000000"' >"$WORK/$2.object"
}

# rbd_contents GUEST: the first 4 MiB of its image.
rbd_contents() { in_net rados -p vms get "$(<"$WORK/$1.object")" -; }

# rbd_witness_log GUEST: see witness.sh.
rbd_witness_log() { rbd_contents "$1" >"$WORK/object" && head -c 4096 "$WORK/object" | tr -d '\0'; }
