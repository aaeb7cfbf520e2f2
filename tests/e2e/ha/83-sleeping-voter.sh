#!/usr/bin/env bash
# One of three voters sleeps, with the real fence_ipmilan and high availability: the leader fails, the follower fails, and their
# link breaks. A local disk is copied once, and a drain wakes the voter first.
#
# needs: lab ipmi_sim ipmitool
# duration: 500
# timeout: 1800
# covers: agent/core/execution/voter_wake agent/core/planning/sleeping_ agent/core/permits/standby_approval
# covers: agent/core/saving/local_disks planner/core/constraints/sleeping_reserve
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/lab.sh"
. "$E2E/lib/witness.sh"
. "$E2E/lib/fence.sh"

DISK=/var/lib/libvirt/images/files.raw
cat >"$WORK/agent.extra" <<END
capacity = { cpu_overcommit = 8.0; };
policies = { evaluate_interval_s = 1; };
power = { command = "/srv/shared/poweroff"; };
END
lab_of_own 3 --agent-config "$WORK/agent.extra"

# The hosts of a lab have no systemd, so they ask their own BMC to power them off.
cat >"$(lab_state)/shared/poweroff" <<'END'
#!/bin/sh
exec ipmitool -I lanplus -C 3 -H "10.77.0.10${2#hv}" -U fencer -P lab-secret chassis power off
END
chmod 755 "$(lab_state)/shared/poweroff"
lab bmc start
lab agent start
wait_until 20 shows hv1 '.planner != null and (.voters | length) == 3' status
lab exec hv1 skein roster set --directory "$(lab_state)/pki" --one-person yes >/dev/null
lab exec hv1 skein cert publish --directory "$(lab_state)/pki" >/dev/null
wait_until 10 shows hv1 .one_person status

leader() { lab exec hv1 skein status -o json | jq -er .planner.host; }
follower() { if [ "$(leader)" = hv1 ]; then echo hv2; else echo hv1; fi; }
host_of() { lab guest list | awk -v name="$1" '$1 == name && $3 == "running" { print $2 }'; }

voter_sleeps() {
    local host
    ! has_power hv3 || return 1
    for host in hv1 hv2; do
        shows $host '.planner != null and any(.voters[]; .host == "hv3" and .standby) and
            all(.health[]; .code | IN("SKEIN_VOTER_DOWN", "SKEIN_NO_FAULT_TOLERANCE") | not)' status || return 1
    done
}

# The policy would leave a woken host up for an hour.
send_to_standby() {
    voter_sleeps || { admin_on hv1 host standby hv3 --wait && wait_until 10 voter_sleeps; }
}

# ---- two commands ----

for host in hv1 hv2 hv3; do
    lab exec $host skein bmc add --local --fence --yes --user fencer --password-file - \
        hv1=ipmi://10.77.0.101 hv2=ipmi://10.77.0.102 hv3=ipmi://10.77.0.103 <<<lab-secret >/dev/null
done
for host in hv1 hv2 hv3; do
    check "the drill of $host passes" wait_until 30 admin_on "$([ $host = hv1 ] && echo hv2 || echo hv1)" fence drill $host
done
admin_on hv1 ha enable --tag tier=gold --fences-per-hour 5 >/dev/null
for host in hv1 hv2; do admin_on hv1 host tag $host standby=never >/dev/null; done

lab guest add files --host hv3 --memory 32 --witness
virsh_on hv3 destroy files >/dev/null
lab exec hv3 truncate -s 4M $DISK
virsh_on hv3 dumpxml files | sed "s|<source file='[^']*files.raw'|<source file='$DISK'|" >"$WORK/files.xml"
virsh_on hv3 define "$WORK/files.xml" >/dev/null
virsh_on hv3 start files >/dev/null
wait_until 10 shows hv1 '.vms == 1' status

NIGHT=(--param "windows=mon-sun 00:00-24:00" --param last_start=0s)
check "a dry run needs no option" prints "Expected saving" lab exec hv1 skein power enable --dry-run
check "a local disk needs consent" prints "add --copy-disks" \
    exits 1 admin_on hv1 power enable --param reserve=standby "${NIGHT[@]}"
check "power saving is switched on" prints "Let hv3 sleep, and wake it if another host fails" \
    admin_on hv1 power enable --param reserve=standby --copy-disks "${NIGHT[@]}"
check "the policy puts a voter into standby" wait_until 60 voter_sleeps

# ---- three nights ----

home=$(host_of files)
for night in 1 2 3; do
    admin_on hv1 host wake hv3 --wait >/dev/null
    sleep 5
    check "night $night: the voter sleeps again" wait_until 30 send_to_standby
    check "night $night: the local disk has stayed where it was" guest_is files "$home"
done
virsh_on "$home" destroy files >/dev/null
virsh_on "$home" undefine files >/dev/null

# ---- failures ----

# protect GUEST HOST
protect() {
    lab guest add "$1" --host "$2" --memory 32 --witness --disk network
    wait_until 10 admin_on hv1 vm tag "$1" tier=gold
    wait_until 20 shows hv1 "[.vms[] | select(.protected) | .name] == [\"$1\"]" ha status
}

# recover GUEST HOST: removes the guest, starts the failed host, and lets the voter sleep again.
recover() {
    has_power "$2" || lab start "$2" power
    wait_until 60 settled hv3
    lab guest remove "$1"
    wait_until 60 send_to_standby
}

waits_for_voter() { { lab exec "$1" skein status 2>&1 || :; } | tr -s ' \n' ' ' | has "waiting for voter hv3"; }

for role in leader follower; do
    failed=$($role)
    survivor=$([ "$failed" = hv1 ] && echo hv2 || echo hv1)
    protect "on-$role" "$failed"
    check "ha status counts on the sleeping host" wait_until 10 prints "for hv3 to boot" lab exec hv1 skein ha status
    lab kill "$failed" power --silent
    check "the $role fails: the survivor says what it waits for" wait_until 15 waits_for_voter "$survivor"
    check "the sleeper boots" wait_until 30 has_power hv3
    check "the quorum returns" wait_until 60 shows "$survivor" '.planner != null' status
    check "the protected VM restarts once" wait_until 90 booted 2 "on-$role"
    check "after its host was proved to be off" shows "$survivor" "any(.hosts[]; .host == \"$failed\" and .loss != null)" ha status
    recover "on-$role" "$failed"
done

# cut_off HOST FROM: HOST drops everything that comes from the other host.
cut_off() {
    lab exec "$1" nft "add table ip cut; add chain ip cut in { type filter hook input priority 0; };
        add rule ip cut in ip saddr { 10.77.0.${2#hv}, 10.78.0.${2#hv} } drop"
}

protect db hv1
cut_off hv1 hv2
cut_off hv2 hv1
check "the link breaks: the sleeper boots" wait_until 30 has_power hv3
check "the quorum returns" wait_until 60 shows hv3 '.planner != null' status
sleep 15
check "no host is fenced, and the VM runs once" eval 'has_power hv1 && has_power hv2 && booted 1 db && is_writing db'
for host in hv1 hv2; do lab exec $host nft delete table ip cut; done
recover db hv1

# ---- orders and planned work ----

check "a freeze names the voter" prints "the voter hv3 is waking" admin_on hv1 freeze --for 1h
check "and wakes it" wait_until 60 shows hv1 'all(.voters[]; .up)' status
admin_on hv1 unfreeze >/dev/null
wait_until 60 send_to_standby
check "a drain of a running voter ends" admin_on hv1 drain --wait hv2
check "only when the sleeper votes again" shows hv1 'all(.voters[]; .up)' status
check "no voter sleeps during the drain" fails admin_on hv1 host standby hv3 --wait
admin_on hv1 restore hv2 >/dev/null
wait_until 60 send_to_standby

lab agent stop hv2
check "an upgrade of a voter's agent wakes the sleeper" wait_until 10 has_power hv3
check "and the quorum returns" wait_until 60 shows hv1 '.planner != null' status
