#!/usr/bin/env bash
# office_hours on real libvirt: VMs with shared and with local disks stop, their host enters standby, the leader changes,
# and the VMs run again in their hours. They also start when the policy is switched off, unless a user has stopped them.
#
# needs: lab
# duration: 300
# covers: policies/office_hours agent/core/state/desired agent/core/ha/desired agent/io/libvirt/vm/autostart agent/core/needs/stopped_vms agent/core/needs/starts planner/worker/evaluate/vm_
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/lab.sh"
. "$E2E/lib/mesh.sh"

EYE=hv1
skein() { skein_on "$EYE" "$@"; }
sleeps() { lab status -o json | jq -e '.hosts[3].asleep' >/dev/null; }
drill_asked() { skein host drill $(as operator) hv4 >"$WORK/plan"; }
vm_is() { skein vm list -o json | jq -e --arg vm "$1" --arg state "$2" 'any(.vms[]; .name == $vm and .state == $state)'; }
all_are() { vm_is shared "$1" && vm_is local "$1" && vm_is auto "$1"; }
beats() { wait_until 1 counts_beyond "$1" "$(heartbeat "$1" counter)"; }
hours() { # FROM TO, in hours from now
    skein vm tag shared local auto "hours=mon-sun $(date -u -d "$1 hours" +%H:%M)-$(date -u -d "$2 hours" +%H:%M)" $(as operator)
}

agents_of_own 4 'power = { driver = "command"; command = "/run/power/command"; };'
check "a wake test is requested" wait_until 30 drill_asked
check "and hv4 passes it" skein plan approve "$(cat "$WORK/plan")" --yes --wait=90 $(as approver)
for vm in shared auto; do lab guest add $vm --host hv4 --memory 64 --tag power_policy=office_hours; done
lab guest add local --host hv4 --memory 64 --disk none --tag power_policy=office_hours
lab exec hv4 sh -ec 'qemu-img create -q -f raw /var/lib/libvirt/images/local.img 8M; chmod 666 /var/lib/libvirt/images/local.img
    printf payload | dd of=/var/lib/libvirt/images/local.img conv=notrunc status=none
    virsh -q attach-disk local /var/lib/libvirt/images/local.img vdb --config; virsh -q autostart auto
    virsh -q destroy local; virsh -q start local'
lab guest add manual --host hv1 --memory 64 --tag power_policy=office_hours
check "the guests are known" wait_until 30 guests_seen 4 hv1
for vm in shared auto local; do check "$vm has booted" wait_until 60 beats $vm; done
virsh_on hv1 destroy manual
cat >"$WORK/rest.lua" <<'END'
local P = policy { name = "rest", api = 2 }
function P.plan(c) c:standby(c.hosts:where(function(host) return host.name == "hv4" and #host.vms == 0 end), "it is empty") end
return P
END
check "empty hosts may sleep" skein policy promote --yes $(as admin) "$WORK/rest.lua"
for policy in rest office_hours; do check "$policy is automatic" skein policy auto --yes $policy $(as admin); done

# ---- the night
check "the hours end" hours -5 -1
check "the VMs shut down" wait_until 90 all_are stopped
has_autostart() { virsh_on "$(skein vm list -o json | jq -r '.vms[] | select(.name == "auto").host')" dominfo auto | has "^Autostart: *$1"; }
check "their host enters standby, although one of them has autostart" wait_until 90 sleeps
old=$(planner_seen_by hv1)
[ "$old" != hv1 ] || EYE=hv2
lab agent stop "$old"
check "another host leads" wait_until 30 planner_other_than "$old" "$EYE"
lab agent start "$old" --agent-config "$WORK/agent.extra"

# ---- the morning
check "the hours begin" wait_until 30 hours -1 +4
check "all VMs run" wait_until 180 all_are running
check "the autostart is back" wait_until 10 has_autostart enable
check "the local disk has kept its VM on hv4" guest_is local hv4
for vm in shared auto local; do check "$vm has booted again" wait_until 60 beats $vm; done

# ---- without the policy
check "the hours end again" hours -5 -1
check "the VMs shut down again" wait_until 120 all_are stopped
check "a stopped VM does not start with its host" wait_until 10 has_autostart disable
check "why says when it starts" wait_until 30 prints "Policy office_hours starts it at" skein why auto
check "hv4 takes no VMs" skein host cordon hv4 $(as operator)
check "the policy is switched off" skein policy off office_hours $(as admin)
check "the leader starts a VM on another host" wait_until 90 vm_is shared running
check "and reports the VM that cannot leave" wait_until 60 prints "cannot start local" skein status
check "its disk may be copied" skein config set storage.local drain $(as admin)
check "all VMs run again" wait_until 90 all_are running
has_moved_with_disk() {
    local host
    host=$(skein vm list -o json | jq -r '.vms[] | select(.name == "local").host')
    [ "$host" != hv4 ] && prints payload lab exec "$host" head -c 7 /var/lib/libvirt/images/local.img
}
check "that VM has started on another host, with its data" has_moved_with_disk
check "the VM that a user has stopped stays off" guest_is manual hv1 "shut off"
check "why says that Skein has not stopped it" prints "Skein had not stopped it" skein why manual
check "nothing is reported" wait_until 30 omits SKEIN_VM_NOT_STARTED skein status
check "no sanitizer complains" sanitizer_is_silent
