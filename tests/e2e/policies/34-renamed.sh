#!/usr/bin/env bash
# skein why explains renamed copies of the shipped policies: a closed window, a violated rule, a policy's own temperature limit and an
# overheating host. A VM on an unreachable host is not called unknown.
#
# needs: simulated
# duration: 40
# covers: agent/core/api/why agent/core/api/next_steps.c agent/core/api/decisions.c planner/worker/evaluate/decision.c
# shellcheck disable=SC2046
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"

jq -n '{schema: "skein.snapshot/1", taken_at: "2026-11-23T12:00:00Z",
    hosts: [range(1; 5) | {name: "hv\(.)", state: "up", cpu: {cores: 16, overcommit: 4}, memory: {total_mib: 65536}, migration_mbps: 10000,
        temperature: {inlet_celsius: 24, cpu_celsius: 45, cpu_max_celsius: 90}, power: {can_wake: true, standby_allowed: true}}],
    vms: [["db1", "hv1"], ["db2", "hv1"], ["web1", "hv2"], ["web2", "hv4"]] | to_entries | map({name: .value[0], host: .value[1],
        uuid: "00000000-0000-4000-8000-00000000001\(.key)", state: "running", persistent: true, vcpus: 4, memory_mib: 512,
        cpu_used_cores: 2})}' >"$SIM_FOLDER/fleet"
chmod 644 "$SIM_FOLDER/fleet"
check "a cluster starts" sim_of_own --snapshot "$SIM_FOLDER/fleet" --voters 3 --policies spread_ha --evaluate 1 --speed 20
echo hv1 >"$WORK/eye"
check "and knows its VMs" wait_until 30 guests_known 4

admin() { skein "$@" $(as admin) 2>&1; }
install_copy() { # SHIPPED NAME OPTION...
    sed "s/name = \"$1\"/name = \"$2\"/" "$REPO/policies/$1.lua" >"$SIM_FOLDER/$2.lua"
    chmod 644 "$SIM_FOLDER/$2.lua"
    admin policy manual "${@:3}" "$SIM_FOLDER/$2.lua"
}
why() { # SUBJECT CODE TEXT COMMAND
    skein why -o json "$1" | jq -e --arg code "$2" --arg text "$3" --arg command "$4" \
        '., (any(.codes[]; .code == $code) and any(.reasons[]; contains($text)) and (.command | startswith($command)))'
}

check "a night policy is on" install_copy night_consolidation evening
check "skein power knows it" prints evening skein power status
check "its window is explained" wait_until 20 why evening OUTSIDE_SCHEDULE "next window opens at 2026-11-23T22:00:00Z" "skein policy show"

check "a violated rule needs a policy" prints "try: skein policy manual enforce_rules" admin rule add apart --type anti-affinity --vms db1,db2
check "a repairing policy is on" install_copy enforce_rules tidy
check "its plan is offered" wait_until 20 why apart AWAITING_APPROVAL "Policy tidy: plan" "skein plan approve"
check "the rule is removed" admin rule remove apart

sim ctl heat hv2 97
check "an overheating host needs a policy" wait_until 30 why hv2 NO_POLICY "no such policy is on" "skein policy auto thermal_relief"
check "its VM is held" admin vm hold web1 --for 20h
check "a thermal policy is on" install_copy thermal_relief chill --param limit=70
check "the hold is its obstacle" wait_until 20 why hv2 BLOCKED "Policy chill:" "skein vm release web1"
sim ctl heat hv2 auto
sim ctl heat hv1 75
check "the policy's own limit is explained" wait_until 40 why hv1 AWAITING_APPROVAL "Policy chill wants VMs to leave hv1" "skein plan approve"

check "a host is drained" admin drain hv4
check "skein why shows the leader's progress" wait_until 20 prints "Progress: blocked (approval): " skein why hv4
check "the drain is withdrawn" admin restore hv4

sim power hv4 off
check "a failed host is explained" wait_until 30 why hv4 UNPROTECTED "Check the power, the network and the agent of hv4" skein
old=$(planner_now)
sim agent kill "$old"
sim agent start "$old"
check "a leader is elected that has not seen that host" wait_until 30 eval 'skein vm list | has web2 && skein policy list'
check "its VM cannot be sent to a host" wait_until 30 is_refused_with "its host hv4" admin migrate web2 hv3
check "nor to the best host" is_refused_with "hv4 is offline" admin migrate web2
