#!/usr/bin/env bash
# A host in standby is never in the way, on simulated hosts: a start, a placement and a rolling update each wake it, and so does
# skein host wake. A woken host stays up, and a host that a waiting plan needs does not enter standby.
#
# needs: simulated curl
# duration: 75
# shellcheck disable=SC2046,SC2016,SC2120,SC2119 # `as` prints several words on purpose; programs' and jq's own variables
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"

# The voters are hv1, hv3 and hv5. Only hv6 has more than 8 GiB. The VM "report" is shut off.
jq -n 'def vm($n; $name; $host; $state): {name: $name, uuid: "00000000-0000-4000-8000-00000000000\($n)", host: $host, state: $state,
        persistent: true, vcpus: 1, cpu_used_cores: 0.2, memory_mib: 1024};
    {schema: "skein.snapshot/1", cluster: "wake", taken_at: "2026-11-22T23:00:00Z",
    hosts: [range(1; 8) | {name: "hv\(.)", state: "up", cpu: {cores: 16}, memory: {total_mib: (if . == 6 then 16384 else 8192 end)},
        power: {wake_seconds: 2}}],
    vms: [vm(1; "web"; "hv1"; "running"), vm(2; "report"; "hv2"; "stopped")]}' >"$SIM_FOLDER/fleet"
cat >"$SIM_FOLDER/agents" <<END
gates = { hooks = "$SIM_FOLDER/hooks"; };
END
mkdir -p "$SIM_FOLDER/hooks/roll"
printf '#!/bin/sh\n' >"$SIM_FOLDER/hooks/roll/patch"
chmod -R 755 "$SIM_FOLDER/hooks"
chmod 644 "$SIM_FOLDER/fleet" "$SIM_FOLDER/agents"
check "a cluster comes up" sim_of_own --snapshot "$SIM_FOLDER/fleet" --voters 3 --evaluate 1 --power --agent-config "$SIM_FOLDER/agents"
echo hv1 >"$WORK/eye" # the agent of a host in standby does not answer
check "the guests are known" wait_until 60 guests_known 1

sleepers=(hv2 hv4 hv6 hv7)
asleep() { [ "$(skein host list -o json | jq -r '[.hosts[] | select(.state == "standby") | .name] | join(" ")')" = "$1" ]; }
ask() { skein "$@" $(as operator) >"$WORK/plan"; }
approve() { skein plan approve --yes "$@" $(as approver) "$(cat "$WORK/plan")"; }
on_each() { # COMMAND...: requests and approves a plan for each host that is no voter
    local host
    for host in "${sleepers[@]}"; do wait_until 20 ask "$@" "$host" && approve || return 1; done
}
plans() { skein plan list -o json | jq -e ".plans | $1"; }

check "standby requires a wake test" prints "skein host drill hv4" exits 1 ask host standby hv4
check "an awake host cannot be woken" prints "already awake" exits 1 ask host wake hv4
check "wake tests are approved" on_each host drill
check "and pass" wait_until 60 plans 'length == 4 and all(.state == "SUCCEEDED")'

check "a migration to hv4 waits" wait_until 20 ask migrate web hv4
check "so hv4 cannot enter standby" prints "a plan needs it" exits 1 skein host standby hv4 $(as operator)
check "the migration is cancelled" skein plan cancel --yes "$(cat "$WORK/plan")" $(as operator)
check "standby is approved" on_each host standby
check "and the hosts enter standby" wait_until 60 asleep "hv2 hv4 hv6 hv7"

mkdir -m 777 "$SIM_FOLDER/kept"
check "a reading is kept for the monthly report" skein report --keep --kept "$SIM_FOLDER/kept"

check "a start is accepted" ask vm start report --host hv1
skein plan show "$(cat "$WORK/plan")" >"$WORK/shown"
check "the plan does not call hv2 unreachable" lacks unreachable "$WORK/shown"
check "the plan runs" approve --wait=120
check "and has woken hv2, which has the definition" wait_until 10 asleep "hv4 hv6 hv7"
check "the VM runs" guest_on report hv1

is_booting() { skein host list -o json | jq -e --arg host "$1" '.hosts[] | select(.name == $host) | .phase == "booting" and .linked'; }
sim ctl speed 0.01 # the agent returns at once, but its hypervisor takes minutes
check "a wake-up of hv4 is approved" eval 'ask host wake hv4 && approve'
check "hv4 is booting" wait_until 30 is_booting hv4
check "a second wake-up is accepted" ask host wake hv4
check "but does not succeed while the host is booting" prints "ONGOING" exits 1 approve --wait=4
sim ctl speed 1
check "both plans succeed when the hypervisor responds" wait_until 60 plans '.[:2] | map(.state) == ["SUCCEEDED", "SUCCEEDED"]'
check "and hv4 is awake" wait_until 10 asleep "hv6 hv7"

large=(--vcpus 1 --memory-mib 12288)
check "a policy that wakes no host for placements is automatic" skein policy auto --yes thermal_relief $(as admin)
check "so a placement does not wait" prints "skein host wake hv6" exits 1 skein place "${large[@]}"
check "and has not said that it would" lacks "Waiting for" "$WORK/.printed"
check "a dry run names the only host that is large enough" prints "skein host wake hv6" exits 1 skein place --dry-run "${large[@]}"
check "a consolidation is automatic" skein policy auto --yes consolidation --param n_plus=0 $(as admin)
check "a placement has that host woken" eval '[ "$(skein place "${large[@]}" -o name)" = hv6 ]'
check "no other host has woken" asleep hv7

check "the forecast of a rolling update includes hv7" eval 'skein roll start --dry-run -o json |
    jq -e "(.waves | length) == 7 and .blocked == []"'
check "a rolling update of hv7 starts" skein roll start --program patch --settle 1 hv7 $(as admin)
roll() { skein roll show -o json | jq -e ".roll | $1"; }
check "and ends" wait_until 90 roll '.over or .state == "stopped"'
check "hv7 was woken and updated" roll '.state == "done"'
evaluated_after() { skein policy show consolidation -o json | jq -e --arg at "$1" '.run.at > $at and (.run.outcome | test("plan") | not)'; }
check "the policy is evaluated again" wait_until 60 evaluated_after "$(date -u +%FT%T.999Z)"
check "the policy has left the woken hosts up" plans '[.[] | select(.policy == "consolidation") | .reason] == ["a placement needs hv6"]'
has_hold() { skein vm holds -o json | jq -e --arg host "$1" 'any(.hosts[]; .host == $host and .source == "wake-up" and .until != null)'; }
check "the holds list a woken host" has_hold hv7
check "also in the table" prints "has woken recently" skein vm holds

snapshot_of_the_wake_up() {
    local plan digest socket=$SIM_FOLDER/clusters/${SKEIN_SIM:-test}/hosts/hv1/agent.sock
    plan=$(plans '.[] | select(.policy == "consolidation") | .id' | tr -d '"')
    digest=$(skein plan show "$plan" -o json | jq -r .body.snapshot_digest)
    curl -sS --fail --max-time 5 --unix-socket "$socket" "http://skein/v1/snapshots/$digest"
}
wakes_are() { snapshot_of_the_wake_up | jq -e --argjson n "$1" '[.hosts[] | select(.power.wakes_24h) | {(.name): .power.wakes_24h}] | add == $n'; }
check "the policy's snapshot counts wake-ups, but not wake tests" wakes_are '{"hv2": 1, "hv4": 1}'

check "a second reading is kept" skein report --keep --kept "$SIM_FOLDER/kept"
check "the monthly report has the saving beside its bound" eval 'skein report --month --kept "$SIM_FOLDER/kept" -o json |
    jq -e ".saved | .wake_ups >= 4 and .host_hours > 0 and .bound_host_hours > 0"'
check "and has the standby hours without that directory" eval 'skein report --month -o json | jq -e ".saved.host_hours > 0"'
