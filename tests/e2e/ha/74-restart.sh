#!/usr/bin/env bash
# High availability as the how-to guides describe it: the start gate, a failed host, its confirmation and its return.
# The guests' own records on their disks show that no VM ever runs twice.
#
# needs: lab
# duration: 80
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/lab.sh"
. "$(dirname "$0")/../lib/mesh.sh"
. "$(dirname "$0")/../lib/guide.sh"
. "$(dirname "$0")/../lib/witness.sh"
. "$(dirname "$0")/../lib/ha.sh"

HOOK=/etc/libvirt/hooks/qemu.d/50-skein-start-gate
terminal() { lab exec "$ASK" env SKEIN_KEY="$PEOPLE/admin.key" bash -c "$1"; }
has_hook() { lab exec "$1" test -x $HOOK; }
lacks_vm() { virsh_on "$1" list --all --name >"$WORK/names" && ! grep -x "$2" "$WORK/names"; }

agents_of_own 3
witnessed web1 hv1
witnessed db1 hv3 --meta priority=90
witnessed app1 hv3 --disk shared
witnessed off1 hv3
virsh_on hv3 dumpxml --inactive off1 | sed "s#</devices>#<panic model='isa'/>&#; s#<on_crash>destroy#<on_crash>preserve#" >"$WORK/off1.xml"
virsh_on hv3 define "$WORK/off1.xml"
witnessed scratch1 hv1
lab exec hv1 sh -c 'truncate -s 1M /var/lib/libvirt/images/scratch1.raw &&
    virsh attach-disk scratch1 /var/lib/libvirt/images/scratch1.raw vdb --config'
virsh_on hv1 destroy scratch1
virsh_on hv1 start scratch1
# shellcheck disable=SC2016 # expanded by the hook
lab exec hv2 sh -c 'mkdir -p /etc/libvirt/hooks && printf "#!/bin/sh\necho \$1 \$2 >>/run/own-hook\n" >/etc/libvirt/hooks/qemu &&
    chmod +x /etc/libvirt/hooks/qemu'
wait_until 10 guests_seen 5 hv1
open_pages ha/74-restart.sh how-to/high-availability.md how-to/failed-host.md

check "without high availability, a host without unlocked disks has no hook" fails has_hook hv2
check "a priority is set" step "virsh metadata"
check "high availability is enabled" step "skein ha enable"
check "VMs on shared storage become protected" wait_until 10 are_protected web1 db1 app1 off1
check "the status is shown" step "skein ha status"
check "the status shows the options" prints "Options: --fence-timeout 120s" admin ha status
check "the status names the hosts without a fence device" prints "Not fenced automatically: hv1, hv2, hv3" admin ha status
check "an unknown host is an error" prints "there is no host" fails admin ha status --host hv9
check "a VM with a local disk is not protected" vm_has scratch1 '.obstacle.code == "LOCAL_DISK"'
check "panicked guests are to be restarted" step "skein config set ha.on_panic"

# ---- the start gate ----

virsh_on hv1 dumpxml --inactive web1 >"$WORK/web1.xml"
virsh_on hv2 define "$WORK/web1.xml"
check "virsh cannot start a second copy" refused hv2 "may be running on hv1" start web1
check "nor a transient one" refused hv3 "may be running on hv1" create "$WORK/web1.xml"
virsh_on hv2 undefine web1
virsh_on hv1 migrate web1 qemu+tls://hv2/system --p2p --offline --persistent
check "nor after an offline migration of the running VM" refused hv2 "may be running on hv1" start web1
virsh_on hv2 undefine web1
check "virsh migrates a protected VM" migrate_by_virsh web1 hv1 hv2
check "the operator's own hook still runs" lab exec hv2 grep -q "web1 prepare" /run/own-hook
check "and back" migrate_by_virsh web1 hv2 hv1
check "the VM was never restarted" booted 1 web1
check "Skein migrates a protected VM" eval 'move_by_plan app1 hv2 hv1 && guest_is app1 hv2'
check "and back" eval 'move_by_plan app1 hv3 hv1 && guest_is app1 hv3'

lab agent stop hv1
virsh_on hv1 destroy web1
virsh_on hv1 destroy scratch1
check "without an agent, a protected VM does not start" refused hv1 "skein-agent is not responding" start web1
check "without an agent, an unprotected VM starts" virsh_on hv1 start scratch1
check "root overrides the gate" step "--override-start-gate"
lab agent start hv1
check "the override is audited" wait_until 10 audited hv1 ha.gate_overridden web1

# ---- hv3 fails ----

virsh_on hv3 desc db1 --config "edited before the failure"
virsh_on hv3 shutdown off1
wait_until 10 vm_has off1 '.availability == "stopped"'
wait_until 10 prints "edited before the failure" admin ha definition db1
virsh_on hv3 autostart db1 # no event reports this change, so it needs the next periodic observation
sleep 7
fail_host hv3
check "the failed host and its VMs are listed" step "skein ha status --host hv3"
check "the time of the last contact is known" eval 'admin ha status --host hv3 -o json | jq -e ".hosts[0] | .last_seen_at != null and .last_seen_at <= .lost_at"'
check "nothing is started without proof" eval 'is_not_writing db1 && booted 1 db1 app1'
check "the operator confirms that the host is off" step "skein ha confirm hv3"
check "its VMs run again" wait_until 10 booted 2 db1 app1
check "the report has the proof and each outage, by priority" wait_until 5 recovery_has '.state == "SUCCEEDED" and
    [.moves[].vm] == ["db1", "app1"] and all(.moves[]; .from == "hv3" and .outage_ms > 0 and (.reason | test("admin confirmed")))'
check "the report is shown" step "skein report"
check "incident 14: a guest that shut down stays off" booted 1 off1
check "incident 18: the VM starts as it was last edited" prints "edited before" virsh_on "$(host_of db1)" desc db1
check "it keeps its autostart flag" prints db1 virsh_on "$(host_of db1)" list --autostart --name
check "an operator starts the stopped VM" step "skein ha restart off1"
check "it runs" wait_until 10 booted 2 off1
counted_once() {
    admin status -o json | jq -e '.vms == 5' &&
        admin host list -o json | jq -e '.hosts[] | select(.name == "hv3") | .vms == 0'
}
check "the restarted VMs no longer count on the failed host" wait_until 10 counted_once

# ---- hv3 returns ----

lab agent stop hv1
ASK=hv2
lab start hv3 power
lab agent start hv1
ASK=hv1
check "incident 17: autostart on the returning host starts no second copy" booted 2 db1
check "the returning host drops its obsolete definitions" wait_until 10 eval 'lacks_vm hv3 db1 && lacks_vm hv3 app1'
check "the VMs are protected again" wait_until 10 are_protected db1 app1 off1

check "the history has the failure, the confirmation and the return" eval 'admin history hv3 -o json |
    jq -e "[.records[].event | select(IN(\"host-lost\", \"ha-confirm\", \"host-returned\"))] == [\"host-lost\", \"ha-confirm\", \"host-returned\"]"'

# ---- VMs fail on healthy hosts ----

# The limit grows with the load of the machine, like every timeout. tests/bench/ha.sh measures the time.
restarts_in_place() {
    local host
    host=$(host_of db1)
    # shellcheck disable=SC2016 # the host's shell
    lab exec "$host" sh -c 'kill "-$1" "$(cat /run/libvirt/qemu/db1.pid)"' - "$1"
    wait_until 3 booted "$2" db1
    guest_is db1 "$host"
    wait_until 5 recovery_has '.state == "SUCCEEDED" and (.moves[0].reason | test("has crashed"))'
}
check "a VM whose QEMU is killed runs again on its host within 3 s" restarts_in_place KILL 3
check "a QEMU that ends on SIGTERM is no shutdown either" restarts_in_place TERM 4

# A Linux guest writes this port when it panics.
panic_off1() { virsh_on "$(host_of off1)" qemu-monitor-command off1 --hmp 'o /b 0x505 1'; }
panic_off1
check "a panicked guest restarts" wait_until 10 eval 'booted 3 off1 && are_protected off1'
admin config set ha.on_panic alert
panic_off1
check "without the setting, the guest is shown as panicked" wait_until 5 vm_has off1 '.availability == "panicked"'
check "it raises a finding" wait_until 5 prints "stopped by a kernel panic: off1" admin status
check "the operator restarts it" eval 'admin ha restart off1 && wait_until 10 booted 4 off1'

# ---- migrations to a host whose list of protected VMs is out of date ----

lab agent stop hv3
witnessed new1 hv2
check "a VM that may be protected does not arrive" prints "skein-agent is not responding" fails migrate_by_virsh new1 hv2 hv3
virsh_on hv2 metadata new1 http://openstack.org/xmlns/libvirt/nova/1.1 --key nova --set '<instance/>' --live --config
check "another manager's VM arrives" migrate_by_virsh new1 hv2 hv3
lab agent start hv3

check "high availability is disabled" step "skein ha disable"
protects_vms() { lab exec "$1" test -e /var/lib/skein/start-gate/protected; }
check "the gate protects no VM any more" wait_until 10 eval '! protects_vms hv1 && ! protects_vms hv2 && ! protects_vms hv3'
check "the operator's own hook remains" lab exec hv2 test -x /etc/libvirt/hooks/qemu
check "every block of the guides has run" all_steps_run
check "no VM ever ran twice" never_ran_twice web1 db1 app1 off1
