#!/usr/bin/env bash
# What is in the way of a move, and wrong with a host, on real hypervisors: each is provoked, found with its code, and a
# move that it forbids does not happen.
#
# needs: lab
# duration: 180
# covers: agent/ctl/inspect/doctor agent/io/libvirt/migration/check.c agent/io/libvirt/host/examine.c agent/io/config/libvirt_check
set -eu
export SKEIN_LAB_QEMU_ROOT=1 # the stand-ins for QEMU and its files need root
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/lab.sh"
. "$(dirname "$0")/../lib/mesh.sh"

agents_of_own 3
lab guest add plain --host hv1 --memory 64
lab guest add unlocked --host hv1 --memory 64 --disk network
wait_until 30 guests_seen 2 hv1

# The doctor ends with status 1 when it finds something.
doctor() { skein_on hv1 doctor "$@" -o json || [ $? = 1 ]; }
codes() { doctor "$@" | jq -r '.findings[].code' | sort | tr '\n' ' '; }
finds() { # CODE ARGUMENTS...
    local code=$1 found
    shift
    found=$(codes "$@")
    echo "$found"
    [[ " $found " == *" $code "* ]]
}

check "nothing is in the way of an ordinary guest" prints "nothing is in the way of moving plain to hv2" skein_on hv1 doctor plain hv2
check "a host without a lock manager is told so" finds NO_LOCK_MANAGER
check "and ends with status 1" exits 1 skein_on hv1 doctor
[ "$(cat /proc/sys/vm/unprivileged_userfaultfd)" != 0 ] || check "a kernel that forbids post-copy is found" finds NO_POSTCOPY
check "a disk without a lock is found" finds NO_DISK_LOCK unlocked hv2
check "with what to do" eval 'doctor unlocked hv2 | jq -e "(.findings | length) > 0 and all(.findings[]; (.remedy | length) > 10)" >/dev/null'
check "a VM that is not there is told so" fails skein_on hv1 doctor nobody hv2
check "so is a host that is not there" eval '{ skein_on hv1 doctor plain hv9 2>&1 || :; } | has "there is no host"'
check "and where it is already" eval '{ skein_on hv1 doctor plain hv1 2>&1 || :; } | has "on hv1 already"'
check "one word is not enough" exits 2 skein_on hv1 doctor plain

lab heat hv1 gone
check "a host that cannot tell how warm its processor is is told so" wait_until 20 finds NO_TEMPERATURE
check "the status names it" wait_until 20 prints "SKEIN_NO_TEMPERATURE: hv1:" skein_on hv2 status
lab heat hv1 auto

virsh_on hv1 suspend plain
check "a paused guest can be migrated" fails finds VM_NOT_RUNNING plain hv2
virsh_on hv1 resume plain

virsh_on hv1 attach-disk plain /var/lib/libvirt/images/own.raw vdb --live --config --subdriver raw >/dev/null 2>&1 ||
    { lab exec hv1 truncate -s 1M /var/lib/libvirt/images/own.raw &&
        virsh_on hv1 attach-disk plain /var/lib/libvirt/images/own.raw vdb --live --config --subdriver raw >/dev/null; }
check "a disk on this host only is found" finds LOCAL_DISK plain hv2
virsh_on hv1 detach-disk plain vdb --live --config >/dev/null
# the guest has no driver that would let the disk go: it stays

# ---- what runs on a guest's disks
virsh_on hv1 blockcopy plain vda /srv/shared/copy.raw --transient-job --format raw >/dev/null
check "a block job is found" finds BLOCK_JOB plain hv2
virsh_on hv1 blockjob plain vda --abort
virsh_on hv1 backup-begin plain /dev/stdin >/dev/null <<'EOF'
<domainbackup mode='pull'><server transport='unix' socket='/tmp/backup.sock'/>
  <disks><disk name='vda' type='file'><scratch file='/srv/shared/scratch.qcow2'/></disk></disks></domainbackup>
EOF
check "a backup in progress is found" finds BACKUP plain hv2
check "and that it is a job, beside which none moves the VM" finds JOB_RUNS plain hv2
virsh_on hv1 domjobabort plain
virsh_on hv1 snapshot-create plain /dev/stdin --redefine >/dev/null <<EOF
<domainsnapshot><name>s1</name><state>shutoff</state><creationTime>1700000000</creationTime>
  <disks><disk name='vda' snapshot='internal'/></disks>$(virsh_on hv1 dumpxml plain --inactive)</domainsnapshot>
EOF
check "snapshots are found" finds SNAPSHOTS plain hv2
virsh_on hv1 snapshot-delete plain s1 --metadata >/dev/null
virsh_on hv1 checkpoint-create plain /dev/stdin --redefine >/dev/null <<EOF
<domaincheckpoint><name>c1</name><creationTime>1700000000</creationTime>
  <disks><disk name='vda' checkpoint='bitmap' bitmap='c1'/></disks>$(virsh_on hv1 dumpxml plain --inactive)</domaincheckpoint>
EOF
check "checkpoints of a backup are found" finds CHECKPOINTS plain hv2
virsh_on hv1 checkpoint-delete plain c1 --metadata >/dev/null

# ---- a destination that is of another kind: its libvirtd believes its uname, and what it has noted of its QEMU
lab kill hv2 libvirtd
lab exec hv2 sh -c 'sed -i "s|<version>[0-9]*|<version>6002000|; /name=.pc-i440fx-7.2/d" /var/cache/libvirt/qemu/capabilities/*.xml
    setsid setarch i686 libvirtd -l -p /run/libvirtd.pid </dev/null >/dev/null 2>&1 9>&- &'
check "an older QEMU is found" wait_until 10 finds QEMU_OLDER plain hv2
check "so is one without the machine type" finds MACHINE plain hv2
check "and another architecture" finds ARCH plain hv2
lab kill hv2 libvirtd
lab exec hv2 sh -c 'rm /var/cache/libvirt/qemu/capabilities/*.xml'
lab start hv2 libvirtd

# ---- paths to a disk, as the kernel tells; huge pages, which the emulator takes from elsewhere
lab exec hv1 sh -c 'mount -t tmpfs none /sys/block && cd /sys/block && mkdir -p dm-9/dm dm-9/slaves/sda/device dm-9/slaves/sdb/device &&
    echo mpath-x >dm-9/dm/uuid && echo running >dm-9/slaves/sda/device/state && echo offline >dm-9/slaves/sdb/device/state
    mkdir /run/huge && mount -t hugetlbfs none /run/huge && echo "hugetlbfs_mount = \"/run/huge\"" >>/etc/libvirt/qemu.conf'
printf '%s\n' '#!/bin/bash' 'exec qemu-system-x86_64 "${@//\/run\/huge/\/run}"' | lab exec hv1 sh -c 'cat >/run/qemu-huge; chmod +x /run/qemu-huge'
lab kill hv1 libvirtd
check "a libvirtd that does not run is found" finds HYPERVISOR_SILENT
lab start hv1 libvirtd
virsh_on hv1 dumpxml plain --inactive | tr -d '\n' | sed \
    -e 's|<name>[^<]*|<name>huge|; s|<uuid>[^<]*|<uuid>aaaaaaaa-bbbb-4ccc-8ddd-eeeeeeeeeeef|; s|<source path[^>]*>|<source path="/run/huge.log"/>|g' \
    -e 's|<emulator>[^<]*|<emulator>/run/qemu-huge|; s|<os>|<memoryBacking><hugepages/></memoryBacking><os>|' \
    -e 's|<disk .*</disk>||' >"$WORK/huge.xml"
virsh_on hv1 create /dev/stdin <"$WORK/huge.xml" >/dev/null
check "huge pages that the other host lacks are found" wait_until 10 finds HUGEPAGES huge hv2
virsh_on hv1 destroy huge >/dev/null
sed "s|<memoryBacking>.*</memoryBacking>||; s|<devices>|<devices><disk type='block'><source dev='/dev/dm-9'/><target dev='vdw'/></disk>|" \
    "$WORK/huge.xml" | virsh_on hv1 define /dev/stdin >/dev/null
check "a disk with one path left is found" wait_until 10 finds MULTIPATH huge hv2
virsh_on hv1 undefine huge >/dev/null
lab exec hv1 umount /sys/block

# ---- what the other host lacks: a definition that asks for much
# The network "vms" is of Open vSwitch on hv1, with a port group; on hv2 of a bridge.
net() { # HOST VIRTUALPORT PORTGROUP
    virsh_on "$1" net-define /dev/stdin >/dev/null <<<"<network><name>vms</name><forward mode='bridge'/><bridge name='br-vms'/>$2$3</network>"
    virsh_on "$1" net-start vms >/dev/null
}
net hv1 "<virtualport type='openvswitch'/>" "<portgroup name='web'/>"
net hv2 "" ""
much="<numatune><memory mode='strict' nodeset='5'/></numatune><devices>
<interface type='network'><source network='nowhere'/><filterref filter='unknown'/></interface>
<interface type='network'><source network='vms' portgroup='web'/><mtu size='9000'/></interface>
<hostdev mode='subsystem' type='mdev' model='vfio-pci'><source><address uuid='aaaaaaaa-bbbb-4ccc-8ddd-eeeeeeeeeee2'/></source></hostdev>
<disk type='file'><driver name='qemu' type='raw'/><source file='/srv/shared/t.raw'/><target dev='vdw'/><transient/></disk>
<disk type='block'><driver name='qemu' type='raw' cache='unsafe'/><source dev='/dev/sdx'/><target dev='vdz'/></disk>
<disk type='network'><auth username='x'><secret type='ceph' uuid='aaaaaaaa-bbbb-4ccc-8ddd-eeeeeeeeeee1'/></auth>
<source protocol='rbd' name='vms/x'><host name='mon'/></source><target dev='vdy'/></disk>
<disk type='volume'><source pool='nowhere' volume='x'/><target dev='vdx'/></disk>"
virsh_on hv1 dumpxml plain --inactive | tr -d '\n' | sed \
    -e 's|<name>[^<]*|<name>odd|; s|<uuid>[^<]*|<uuid>aaaaaaaa-bbbb-4ccc-8ddd-eeeeeeeeeeee|' \
    -e "s|<vcpu[^>]*>|<vcpu cpuset='0-500'>|; s|<cpu .*</cpu>|<cpu mode='custom'><model>Icelake-Server</model></cpu>|" \
    -e "s|<devices>|${much//$'\n'/}|" \
    -e "s|</domain>|<seclabel type='static' model='apparmor' relabel='no'><label>odd</label></seclabel></domain>|" >"$WORK/odd.xml"
virsh_on hv1 define /dev/stdin <"$WORK/odd.xml" >/dev/null
odd_is_known() { doctor odd hv2 >"$WORK/odd.json" 2>&1 && jq -e .findings "$WORK/odd.json"; }
check "it is seen" wait_until 20 odd_is_known
check "a disk is named by its pool and its volume" grep -F "vdx (nowhere/x)" "$WORK/odd.json"
for code in CPU_MODEL NUMA PINNING NETWORK NWFILTER SECRET STORAGE CACHE_MODE UNSTABLE_PATH DEVICE BLOCKED VIRTUALPORT PORTGROUP MTU SECURITY_MODEL; do
    check "it is found: $code" jq -e --arg code "$code" 'any(.findings[]; .code == $code)' "$WORK/odd.json"
done
virsh_on hv1 undefine odd >/dev/null

# ---- what is wrong with the host
virsh_on hv1 pool-define-as gone dir --target /nonexistent >/dev/null
virsh_on hv1 pool-autostart gone >/dev/null
check "a pool that did not start with its host is found" finds POOL_INACTIVE
virsh_on hv1 pool-undefine gone >/dev/null
# Storage of its own, because the guests have files open on /srv/shared.
lab exec hv1 sh -c 'mkdir -p /run/media /run/media-source && bindfs -o ro,subtype=glusterfs /run/media-source /run/media'
check "so is shared storage that is mounted read-only" prints "shared mount /run/media is read-only" doctor
lab exec hv1 umount /run/media
check "but writable storage is not" omits "is read-only" doctor
virsh_on hv1 net-autostart vms >/dev/null
virsh_on hv1 net-destroy vms >/dev/null
check "so is a network" finds NETWORK_INACTIVE
virsh_on hv1 net-undefine vms >/dev/null
empty=aaaaaaaa-bbbb-4ccc-8ddd-eeeeeeeeeee3
virsh_on hv1 secret-define /dev/stdin >/dev/null <<<"<secret ephemeral='no' private='no'><uuid>$empty</uuid></secret>"
check "a secret that never got its value is found" finds SECRET_EMPTY
virsh_on hv1 secret-undefine $empty >/dev/null

lab exec hv1 mount -t tmpfs -o size=1M none /var/lib/skein/agent
check "a state directory without room is found" finds STATE_DISK_FULL
lab exec hv1 umount /var/lib/skein/agent
lab exec hv1 mv /etc/pki/libvirt/clientcert.pem /etc/pki/libvirt/away.pem
check "a host without its certificate is told so" finds NO_CERTIFICATE
check "the other host does not let it in" finds PEER_CERTIFICATE plain hv2
lab exec hv1 mv /etc/pki/libvirt/away.pem /etc/pki/libvirt/clientcert.pem

lab link hv2 down
check "a destination out of reach is found" finds OUT_OF_REACH plain hv2
lab link hv2 up

# ---- what forbids a move refuses it when it is asked for, and what comes later before it begins
lab guest add cached --host hv1 --memory 64
lab exec hv1 truncate -s 1M /srv/shared/unsafe.raw
virsh_on hv1 attach-disk cached /srv/shared/unsafe.raw vdb --live --config --subdriver raw --cache unsafe >/dev/null
check "a disk that its host caches is found" wait_until 20 finds CACHE_MODE cached hv2
ask_to_move() { # shellcheck disable=SC2046
    skein_on hv3 migrate "$1" hv2 $(as operator)
}
# The host that was out of reach is a destination again only once it has been heard of.
check "its move is refused when it is asked for" refuses_migration 30 hv3 CACHE_MODE cached hv2
check "with the command that mends it" grep -F "virsh edit cached" "$WORK/refusal"
check "no plan waits for it" no_plan_waits hv3
check "that guest has not moved" guest_is cached hv1

lab guest add kept --host hv1 --memory 64
check "the move of another guest can be asked for" wait_until 30 ask_to_move kept
check "a plan answers" wait_until 15 plan_waits hv3
plan=$(cat "$WORK/plan")
virsh_on hv1 snapshot-create kept /dev/stdin --redefine >/dev/null <<EOF
<domainsnapshot><name>s1</name><state>running</state><creationTime>1700000000</creationTime>
  <memory snapshot='external' file='/var/lib/libvirt/images/kept.memory'/>$(virsh_on hv1 dumpxml kept --inactive)</domainsnapshot>
EOF
# shellcheck disable=SC2046
skein_on hv3 plan approve "$plan" --yes $(as approver) >/dev/null 2>&1
check "the plan ends" wait_until 60 plan_ended "$plan" hv3
check "because of a snapshot that was made meanwhile" eval 'skein_on hv3 plan show "$plan" -o json |
    jq -e "any(.results[]; .code == \"INCOMPATIBLE\" and (.message | contains(\"SNAPSHOTS\")))"'
check "that guest has not moved either" guest_is kept hv1
virsh_on hv1 desc kept --live --new-desc "has a snapshot" >/dev/null # nothing tells the agent of a snapshot, of this something does
check "now its move is refused when it is asked for" refuses_migration 30 hv3 "virsh snapshot-delete kept" kept hv2
check "nothing is planned for a guest without a lock" eval '{ ask_to_move unlocked 2>&1 || :; } | has "no lock guards"'
check "the guest without a lock has not moved" guest_is unlocked hv1

# ---- a firewall of the destination's own between the two: libvirtd answers, QEMU's ports do not
fence() { # VERDICT: of what hv1 sends to these ports
    lab exec hv2 nft -f - <<<"table inet fence { chain in { type filter hook input priority 0
        ip saddr 10.78.0.1 tcp dport 49152-49215 $1; }; }"
}
unfence() { lab exec hv2 nft delete table inet fence; }
if unshare --net nft add table inet trial 2>/dev/null; then
    lab guest add fenced --host hv1 --memory 64
    check "nothing is in the way of another guest" wait_until 20 prints "nothing is in the way" skein_on hv1 doctor fenced hv2
    fence drop
    check "ports whose packets are dropped are found" finds PORTS_CLOSED fenced hv2
    check "with the address and the port" eval 'doctor fenced hv2 | jq -r ".findings[].evidence" | has -F "10.78.0.2:49152"'
    check "a move there ends with that reason" eval 'move_by_plan fenced hv2 hv3 && skein_on hv3 plan show "$plan" -o json |
        jq -e "any(.results[]; .message | contains(\"PORTS_CLOSED\"))"'
    check "the guest has not moved" guest_is fenced hv1
    unfence
    fence "reject with icmpx type admin-prohibited"
    check "so are ports that a firewall forbids" finds PORTS_CLOSED fenced hv2
    unfence
    check "the guest moves when the way is free" eval 'move_by_plan fenced hv2 hv3 && guest_is fenced hv2 && beats_on fenced'
else
    note "nftables does not work here: no firewall is between the hosts"
fi

# ---- where the destination's QEMU receives: at a name, and where nothing is said, at its host's own
receives_at() { # WHAT: hv1's agent has this of it
    { cat "$WORK/agent.extra" && echo "migration = { $1 };"; } >"$WORK/agent.way"
    lab agent stop hv1
    lab agent start hv1 --agent-config "$WORK/agent.way"
}
lab guest add named --host hv3 --memory 64
receives_at 'address = "hv1-mig";'
check "a guest moves to an address that is a name" eval 'move_by_plan named hv1 hv3 && guest_is named hv1'
lab guest add lost --host hv3 --memory 64
closed_at() { # WHERE: hv1's QEMU is to receive there
    { skein_on hv3 doctor lost hv1 -o json || [ $? = 1 ]; } |
        jq -e --arg at "$1" 'any(.findings[]; .code == "PORTS_CLOSED" and (.evidence | contains($at)))'
}
lab exec hv1 tee -a /etc/libvirt/qemu.conf <<<'migration_host = "10.78.0.1"' >/dev/null
receives_at 'link_mbps = 1000;'
lab link hv1 down --net migration
check "libvirt's own setting holds where the agent has none" wait_until 30 closed_at 10.78.0.1:49152
lab link hv1 up --net migration
lab exec hv1 sh -c 'sed -i /^migration_host/d /etc/libvirt/qemu.conf; hostname unheard-of'
receives_at 'link_mbps = 1000;'
lab kill hv1 libvirtd
lab start hv1 libvirtd
check "a host whose own name is unknown here is found" wait_until 30 closed_at unheard-of
lab exec hv1 hostname hv1
open() { skein_on hv3 doctor lost hv1 -o json | jq -e 'all(.findings[]; .code != "PORTS_CLOSED")'; }
check "not so with its right name" wait_until 10 open

# ---- a certificate of QEMU's that has expired
lab exec hv3 certtool --generate-self-signed --load-privkey /etc/pki/qemu/client-key.pem --template /dev/stdin \
    --outfile /etc/pki/qemu/old.pem 2>/dev/null <<<'cn = hv3
activation_date = "2020-01-01 00:00:00"
expiration_date = "2020-02-01 00:00:00"'
lab exec hv3 sh -c 'cd /etc/pki/qemu && cp client-cert.pem away.pem && cp old.pem client-cert.pem'
check "an expired certificate is found" eval '{ skein_on hv3 doctor lost hv1 -o json || :; } |
    jq -e "any(.findings[]; .code == \"NO_TLS\" and (.evidence | contains(\"has expired\")))"'
lab exec hv3 mv /etc/pki/qemu/away.pem /etc/pki/qemu/client-cert.pem

# ---- an admin excepts it, from the lock and then from TLS, for which its host has no certificate any more
moves_to() { # HOST OPTIONS...: unlocked, by an approved plan
    # shellcheck disable=SC2046
    {
        ask_for unlocked "$1" hv3 "${@:2}" || return 1
        wait_until 15 plan_waits hv3 || return 1
        plan=$(cat "$WORK/plan")
        skein_on hv3 plan approve "$plan" --yes $(as approver) >/dev/null 2>&1
    }
    wait_until 60 plan_ended "$plan" hv3 && guest_is unlocked "$1"
}
# shellcheck disable=SC2046
excepted() { skein_on hv3 vm except unlocked --without "$1" --for 1h --reason "test lab" "${@:3}" $(as "$2"); }
check "an operator cannot except it" fails excepted disk-lock operator
check "an admin can" wait_until 20 excepted disk-lock admin # until all voters are known to know of it
check "which is in the list" prints "test lab" skein_on hv3 vm except --list
check "the doctor knows" eval 'wait_until 10 fails finds NO_DISK_LOCK unlocked hv2'
check "the guest moves without a lock" moves_to hv2
check "not without TLS" fails ask_for unlocked hv1 hv3 --no-tls
# shellcheck disable=SC2046
check "nor over RDMA" is_refused_with "must migrate over TLS" skein_on hv3 migrate unlocked hv1 --rdma $(as operator)
lab exec hv2 mv /etc/pki/qemu/client-cert.pem /etc/pki/qemu/away.pem
check "which its host cannot do any more" eval '{ skein_on hv2 doctor unlocked hv1 -o json || :; } | jq -e "any(.findings[]; .code == \"NO_TLS\")"'
check "an admin excepts it from that, too" excepted disk-lock,tls admin
# shellcheck disable=SC2046
check "a host that cannot use RDMA is refused before the approval" is_refused_with "NO_RDMA: RDMA requires" skein_on hv3 migrate unlocked hv1 --rdma $(as operator)
check "the guest moves in the clear" moves_to hv1 --no-tls
check "which the report says" eval 'skein_on hv3 report "$(cat "$WORK/plan")" -o json | jq -e ".moves[0].virsh | contains(\"--tls\") | not"'
lab exec hv2 mv /etc/pki/qemu/away.pem /etc/pki/qemu/client-cert.pem
check "who excepted it is in the audit" eval 'audited hv1 vm.except admin || audited hv2 vm.except admin || audited hv3 vm.except admin'
