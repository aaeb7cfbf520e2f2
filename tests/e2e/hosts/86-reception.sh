#!/usr/bin/env bash
# The planner and the health know a host's listener, hooks, pinned CPUs and Open vSwitch uplinks.
# A hook creates a network on demand, and a drain turns to another host after a failure.
#
# needs: lab ovs-vswitchd
# duration: 240
# covers: agent/io/libvirt/host/reception.c agent/core/api/reception_health.c agent/io/host/network/ovs.c
# covers: planner/core/constraints/drawbacks.c agent/io/hypervisor/job_judge.c
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/lab.sh"
. "$E2E/lib/mesh.sh"
. "$E2E/lib/ha.sh"

reports() { admin status -o json | jq -e --arg code "$1" --arg text "$2" 'any(.health[]; .code == $code and (.message | contains($text)))'; }
doctor_finds() { { admin doctor web "$2" -o json || :; } | jq -e --arg code "$1" '.findings | debug | any(.code == $code)'; }
drain_chooses() { admin drain --dry-run hv1 | tee /dev/stderr | has "web .*hv1 .*$1"; }

next_plan_ends() { # STATE
    wait_until 120 plan_waits hv1
    skein_on hv1 plan approve --key "$PEOPLE/approver.key" --yes "$(<"$WORK/plan")"
    wait_until 120 plan_ended "$(<"$WORK/plan")" hv1
    admin plan show "$(<"$WORK/plan")" -o json | jq -e --arg state "$1" '.results | debug | map(.state) == [$state]'
}

# The hook creates the bridge br774, and refuses every VM while /run/refuse exists.
install_hook() {
    # shellcheck disable=SC2016 # expanded on the host
    lab exec "$1" sh -ec 'install -D /dev/stdin /etc/libvirt/hooks/qemu; kill -HUP "$(cat /run/libvirtd.pid)"' <<'END'
#!/bin/sh
[ "$2" = prepare ] || exit 0
[ ! -e /run/refuse ] || exit 1
ip link show br774 >/dev/null 2>&1 || ip link add br774 up type bridge
END
}

agents_of_own 3
lab guest add web --host hv1 --memory 32
lab guest add big --host hv2 --memory 4096
wait_until 30 guests_seen 2 hv1
check "a drain prefers the empty host" wait_until 20 drain_chooses hv3

lab exec hv3 sh -c 'cp /etc/libvirt/qemu.conf /run/qemu.conf
    sed -i "/^migration_port/d" /etc/libvirt/qemu.conf
    printf "migration_port_%s = 16514\n" min max >>/etc/libvirt/qemu.conf'
check "a host without a free migration port is a finding" wait_until 30 reports SKEIN_CANNOT_RECEIVE "no VM can migrate to hv3"
check "the drain avoids it" drain_chooses hv2
lab exec hv3 cp /run/qemu.conf /etc/libvirt/qemu.conf
check "until it is repaired" wait_until 30 drain_chooses hv3

install_hook hv1
install_hook hv2
lab exec hv1 ip link add br774 up type bridge
virsh_on hv1 vcpupin web 0 0
virsh_on hv2 vcpupin big 0 0
check "a missing hook is a finding" wait_until 30 reports SKEIN_HOOK_MISSING "missing on hv3,"
check "the drain accepts the shared CPU, and warns" wait_until 30 prints "CPU 0 of host hv2 is dedicated to VM big" admin drain --dry-run hv1
install_hook hv3

virsh_on hv1 attach-interface web bridge br774 --target tap7 --model virtio --live --config
check "a bridge that does not exist yet is refused" wait_until 30 doctor_finds NETWORK hv3
virsh_on hv2 destroy big
virsh_on hv2 start big
lab exec hv2 ip link delete br774
admin config set --yes network.on_demand 'br7*'
check "unless a hook creates it" wait_until 30 drain_chooses hv3

lab exec hv3 touch /run/refuse
admin drain --yes hv1
check "a migration to hv3 fails" next_plan_ends FAILED
check "the next plan succeeds" next_plan_ends SUCCEEDED
check "on the other host" prints running virsh_on hv2 domstate web

lab exec hv3 sh -ec 'mkdir -p /run/openvswitch; cd /run/openvswitch; ovsdb-tool create conf.db
    ovsdb-server /run/openvswitch/conf.db --remote=punix:/run/openvswitch/db.sock --pidfile --detach; ovs-vsctl --no-wait init
    ovs-vswitchd --pidfile --detach; ip link set eth2 nomaster down
    ovs-vsctl add-br br774 -- set bridge br774 datapath_type=netdev -- add-port br774 eth2'
check "an Open vSwitch uplink that is down is a finding" wait_until 30 reports SKEIN_UPLINK_DOWN "network br774 is down (eth2)"

lab kill hv3 libvirtd
check "a refusal names a dead libvirtd" refuses_migration 60 hv1 "CANNOT_RECEIVE.*hypervisor is not responding" web hv3
