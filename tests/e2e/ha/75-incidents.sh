#!/usr/bin/env bash
# Failures that have broken other systems' high availability, each on three real hosts with new guests.
# The nightly form plays all of them, and the short form plays a power cut of the whole site. INCIDENTS selects others.
#
# needs: lab
# duration: 120
# timeout: 3600
# covers: agent/core/ha/ agent/core/needs/recover agent/core/execution/restart.c
set -eu
export SKEIN_LAB_QEMU_ROOT=1 # post-copy needs the machine's sysctl vm.unprivileged_userfaultfd otherwise
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/lab.sh"
. "$(dirname "$0")/../lib/mesh.sh"
. "$(dirname "$0")/../lib/witness.sh"
. "$(dirname "$0")/../lib/ha.sh"

confirm() { wait_until 10 admin ha confirm "$1" --yes; }
is_off() { ! lab exec "$1" true 2>/dev/null; }
is_recorded() { vm_has "$1" '.availability != "down" or (.protected | not)'; }
host_is() { skein_on "$ASK" host list -o json | jq -e --arg host "$1" --arg state "$2" '.hosts[] | select(.name == $host) | .state == $state'; }
no_loss() { skein_on "$ASK" ha status -o json | jq -e 'all(.hosts[]; .loss == null and .reachable)'; }

approve_next() {
    wait_until 30 plan_waits hv1
    # shellcheck disable=SC2046
    skein_on hv1 plan approve "$(cat "$WORK/plan")" --yes $(as approver)
}

# Incident 6: a host's storage stalls for ten minutes, and its network fails too. Neither is a proof.
stalled_storage() {
    witnessed stall1 hv3
    wait_until 10 are_protected stall1
    lab exec hv3 nft 'add table inet stall; add chain inet stall out { type filter hook output priority 0; };
        add rule inet stall out ip daddr 10.77.0.254 drop'
    sleep 10
    lab link hv3 down
    wait_until 10 is_lost hv3
    if [ "${SKEIN_TEST_FORM-}" = nightly ]; then sleep 590; else sleep 20; fi
    check "incident 6: a VM with stalled storage is not restarted" eval 'is_not_writing stall1 && booted 1 stall1'
    lab exec hv3 nft delete table inet stall
    lab link hv3 up
    # TCP retransmits only every two minutes by now.
    check "incident 6: the same copy continues" eval 'wait_until 150 is_writing stall1 && booted 1 stall1'
}

# Incident 15: the storage keeps the dead host's lock on the disk.
held_lock() {
    witnessed locked1 hv3 --disk shared
    wait_until 10 are_protected locked1
    fail_host hv3
    # shellcheck disable=SC2016 # expanded on the host
    lab exec hv2 sh -c 'setsid qemu-io -f raw -c "sleep 600000" /srv/shared/locked1.raw </dev/null >/dev/null 2>&1 & echo $! >/run/holder.pid'
    confirm hv3
    sleep 6
    check "incident 15: the restart waits, and breaks no lock" eval 'recovery_has ".state == \"ONGOING\"" && booted 1 locked1'
    # shellcheck disable=SC2016
    lab exec hv2 sh -c 'kill "$(cat /run/holder.pid)"'
    check "incident 15: the VM starts when the lock is released" wait_until 5 booted 2 locked1
}

# Incident 19: the TPM's state is on the host's own disk.
local_tpm() {
    witnessed tpm1 hv3
    virsh_on hv3 dumpxml --inactive tpm1 |
        sed "s|</devices>|<tpm model='tpm-tis'><backend type='emulator' version='2.0'/></tpm>&|" >"$WORK/tpm1.xml"
    virsh_on hv3 define "$WORK/tpm1.xml"
    check "incident 19: a VM with local TPM state is not protected" wait_until 10 vm_has tpm1 '.obstacle.code == "LOCAL_TPM"'
    fail_host hv3
    confirm hv3
    sleep 3
    check "incident 19: it is never started with a blank TPM" eval 'booted 1 tpm1 && fails admin ha restart tpm1 --yes'
}

# Incident 20: the leader's agent is killed at different moments of a recovery.
dying_leader() {
    local delay boots=1 victim leader
    witnessed once1 hv3
    for delay in 0 0.2 0.4 0.7; do
        wait_until 10 are_protected once1
        victim=$(host_of once1)
        [ "$victim" = hv1 ] && ASK=hv2 || ASK=hv1
        fail_host "$victim"
        leader=$(planner_seen_by "$ASK")
        confirm "$victim"
        sleep $delay
        lab kill "$leader" agent
        lab start "$leader" agent
        boots=$((boots + 1))
        check "incident 20: one start, although the leader dies after $delay s" wait_until 15 booted $boots once1
        lab start "$victim" power
        wait_until 10 no_loss
    done
    check "incident 20: no further start follows" eval "wait_until 10 are_protected once1 && booted $boots once1"
    ASK=hv1
}

# Incident 21: the remaining hosts can take only some of the VMs.
too_little_capacity() {
    witnessed low1 hv3 --meta priority=10 --tag size=large
    witnessed high1 hv3 --meta priority=90 --tag size=large
    wait_until 10 are_protected low1 high1
    admin rule add --force --type anti-affinity --select size=large apart
    admin host cordon hv2
    fail_host hv3
    confirm hv3
    check "incident 21: the VM with the higher priority starts" wait_until 10 booted 2 high1
    check "incident 21: the other VM waits" eval 'wait_until 5 audited hv1 ha.restart_waits low1 || audited hv2 ha.restart_waits low1'
    check "incident 21: it breaks no rule" booted 1 low1
    admin host uncordon hv2
    check "incident 21: it starts when another host can take it" eval 'wait_until 10 booted 2 low1 && guest_is low1 hv2'
}

# Incident 22: every start fails, because the operator's own hook refuses it.
failing_starts() {
    local host
    witnessed fails1 hv3
    wait_until 10 are_protected fails1
    for host in hv1 hv2; do
        # shellcheck disable=SC2016 # expanded by the hook
        lab exec $host sh -c 'cd /etc/libvirt/hooks/qemu.d && printf "#!/bin/sh\n[ \$2 != start ]\n" >90-refuse && chmod +x 90-refuse'
    done
    fail_host hv3
    confirm hv3
    check "incident 22: the plan fails" wait_until 10 recovery_has '.state == "FAILED"'
    check "incident 22: the VM is reported as down" eval 'vm_has fails1 ".availability == \"down\"" && booted 1 fails1'
    lab exec hv2 rm /etc/libvirt/hooks/qemu.d/90-refuse
    check "incident 22: it starts on the host that has been repaired" eval 'wait_until 15 booted 2 fails1 && guest_is fails1 hv2'
    lab exec hv1 rm /etc/libvirt/hooks/qemu.d/90-refuse
}

# restarts_under_policy NAME FILTER HOST_PATTERN: two VMs restart while a policy with this filter is active.
restarts_under_policy() {
    cat >"$WORK/$1.lua" <<END
local P = policy { name = "$1", api = 1 }
function P.trigger(c) return false, "it only filters" end
function P.filter(c, vm, host) $2 end
return P
END
    admin policy promote "$WORK/$1.lua" --yes
    witnessed "$1-1" hv3
    witnessed "$1-2" hv3
    wait_until 10 are_protected "$1"-{1,2}
    fail_host hv3
    confirm hv3
    check "policy $1: the VMs restart" wait_until 10 booted 2 "$1"-{1,2}
    check "policy $1: they run on $3" wait_until 5 recovery_has "all(.moves[]; .to | test(\"$3\"))"
    admin policy revert "$1" --yes
}
steering_policy() { restarts_under_policy steers 'if host.name == "hv1" then return reject("KEPT_FREE", "hv1 is kept free") end' hv2; }
hanging_policy() { restarts_under_policy hangs 'while vm.name:find("hangs") do end' 'hv[12]'; }

# Without the rule, the empty host hv2 would get the VM.
tag_rules() {
    cat >"$WORK/together.lua" <<'END'
local P = policy { name = "together", api = 1, goal = "balance" }
function P.trigger(c) return false, "it only has rules" end
function P.rules(c) return { { type = "affinity", tag = "app" } } end
return P
END
    admin policy promote "$WORK/together.lua" --yes
    witnessed front1 hv1 --tag app=shop
    witnessed back1 hv3 --tag app=shop
    wait_until 10 are_protected front1 back1
    fail_host hv3
    confirm hv3
    check "a policy's tag rule chooses the host" wait_until 10 eval 'booted 2 back1 && guest_is back1 hv1'
    admin policy revert together --yes
}

# The only host that may take the VM is in standby. It is no voter either. This incident needs a lab of its own.
standby_host() {
    lab down
    agents_of_own 4 'power = { driver = "command"; command = "/run/power/command"; };'
    wait_until 10 admin ha enable --yes
    witnessed wakes1 hv3
    wait_until 10 are_protected wakes1
    wait_until 20 admin host drill hv4 --yes
    approve_next
    wait_until 30 plan_is "$(cat "$WORK/plan")" SUCCEEDED hv1
    cat >"$WORK/rest.lua" <<'END'
local P = policy { name = "rest", api = 1, goal = "consolidate" }
function P.sources(c) return c.hosts:where(function(h) return h.state == "up" and h.power.can_wake and #h.vms == 0 end) end
function P.trigger(c) return #P.sources(c) > 0, "a host is empty" end
return P
END
    admin policy promote "$WORK/rest.lua" --yes
    approve_next
    wait_until 20 host_is hv4 standby
    admin policy revert rest --yes
    admin rule add --force --type run-on --vms wakes1 --hosts hv3,hv4 near
    fail_host hv3
    confirm hv3
    check "a standby host is woken for a VM that no other host may take" wait_until 30 booted 2 wakes1
    check "the VM runs there" guest_is wakes1 hv4
}

# Incident 23: the whole site loses power, and one host never returns.
site_power_loss() {
    local host guest
    for host in hv1 hv2 hv3; do
        witnessed "on-$host" $host
        virsh_on $host autostart "on-$host"
    done
    witnessed manual1 hv1
    witnessed auto1 hv2
    witnessed off1 hv2
    wait_until 10 are_protected on-hv{1,2,3} manual1 auto1 off1
    wait_until 10 booted 1 on-hv{1,2,3} manual1 auto1 off1
    virsh_on hv2 autostart auto1
    for guest in auto1 off1; do
        virsh_on hv2 destroy $guest
        wait_until 10 vm_has $guest '.availability == "stopped"'
    done
    for host in hv3 hv1 hv2; do
        lab kill $host power --silent
    done
    lab start hv2 power
    check "incident 23: no VM starts without a quorum" eval 'is_not_writing on-hv2 && booted 1 on-hv2'
    lab start hv1 power
    check "incident 23: each host starts its own VMs" wait_until 20 booted 2 on-hv1 on-hv2 manual1
    check "incident 23: they stay on their hosts" eval 'guest_is on-hv1 hv1 && guest_is on-hv2 hv2 && guest_is manual1 hv1'
    check "a VM that was shut off starts only if it has the autostart flag" eval 'wait_until 10 booted 2 auto1 && booted 1 off1'
    check "incident 23: the missing host's VM waits for a proof" booted 1 on-hv3
    confirm hv3
    check "incident 23: it starts after the confirmation" wait_until 10 booted 2 on-hv3
}

# begin_migration NAME FROM TO [VIRSH_OPTIONS...]: adds a guest and leaves it in the middle of a slow migration.
begin_migration() {
    witnessed "$1" "$2" --memory 64 --wset 40
    wait_until 10 are_protected "$1"
    migrate_by_virsh "$1" "$2" "$3" --bandwidth 1 "${@:4}" >/dev/null 2>&1 &
    wait_until 10 vm_has "$1" '(.holders | length) == 2'
    sleep 1
}

source_dies() {
    begin_migration leaving1 hv3 hv2
    fail_host hv3
    confirm hv3
    check "the source dies during a migration: the VM restarts once" wait_until 20 booted 2 leaving1
}

destination_dies() {
    begin_migration staying1 hv2 hv3
    fail_host hv3
    confirm hv3
    check "the destination dies during a migration: the VM keeps running" wait_until 20 are_protected staying1
    sleep 5
    check "it is not restarted" eval 'is_writing staying1 && booted 1 staying1'
}

stopped_on_source() {
    begin_migration stopped1 hv2 hv3
    fail_host hv3
    virsh_on hv2 destroy stopped1
    wait_until 20 vm_has stopped1 '(.holders | length) == 1'
    confirm hv3
    check "a VM that is stopped before the destination's proof stays off" wait_until 20 vm_has stopped1 '.availability == "stopped"'
    check "it has not been restarted" booted 1 stopped1
}

# postcopy_breaks NAME FROM TO: hv3 dies after the switch to post-copy.
postcopy_breaks() {
    begin_migration "$@" --postcopy --postcopy-bandwidth 1
    wait_until 10 virsh_on "$2" migrate-postcopy "$1"
    sleep 1
    fail_host hv3
    confirm hv3
    check "post-copy from $2 to $3 loses hv3: the VM restarts once" wait_until 20 booted 2 "$1"
}
postcopy_source_dies() { postcopy_breaks split1 hv3 hv2; }
postcopy_destination_dies() { postcopy_breaks split2 hv2 hv3; }

incidents=site_power_loss
[ "${SKEIN_TEST_FORM-}" != nightly ] || incidents="stalled_storage held_lock local_tpm dying_leader too_little_capacity failing_starts
    source_dies destination_dies postcopy_source_dies postcopy_destination_dies steering_policy hanging_policy site_power_loss
    tag_rules stopped_on_source standby_host"

agents_of_own 3
wait_until 10 admin ha enable --yes
for incident in ${INCIDENTS:-$incidents}; do
    ! is_off hv3 || lab start hv3 power
    wait_until 20 no_loss
    $incident
    for guest in $(lab guest list -o json | jq -r '[.[].name] | unique[]'); do
        check "$guest never ran twice" never_ran_twice "$guest"
        wait_until 10 is_recorded "$guest"
        lab guest remove "$guest"
    done
done
