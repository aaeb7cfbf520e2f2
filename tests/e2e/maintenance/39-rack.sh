#!/usr/bin/env bash
# A rack is drained, on simulated hosts: two at a time, past its deadline, through a reboot of a destination and the death
# of the planner; what cannot move holds up nothing. Given back without its VMs, nothing comes home.
#
# needs: simulated
# duration: 35
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/sim.sh
. "$(dirname "$0")/../lib/sim.sh"

# hv1 and hv2 are rack r1, hv3 to hv5 rack r2; four VMs on each host of r1, one of them with a device.
jq -n '{schema: "skein.snapshot/1", cluster: "rack", taken_at: "2026-11-22T01:30:00Z",
    hosts: [range(1; 6) | {name: "hv\(.)", state: "up", failure_domain: (if . < 3 then "dc/r1/u\(.)" else "dc/r2/u\(.)" end),
        cpu: {cores: 16, model: "EPYC-Milan", usable_models: ["EPYC-Milan"]}, memory: {total_mib: 65536}, migration_mbps: 2000,
        storage: [{name: "ceph", shared: true}], networks: ["br"], arch: "x86_64", machines: ["q35"], qemu: "7.2.22", libvirt: "9.0.0",
        power: {wake_seconds: 15}}],
    vms: [range(0; 8) | {name: "vm\(.)", uuid: "00000000-0000-4000-8000-00000000001\(.)", host: "hv\(. % 2 + 1)", state: "running",
        devices: (if . == 7 then [{type: "mdev", migratable: false}] else [] end), persistent: true, vcpus: 1, cpu_used_cores: 0.1,
        memory_mib: 2048, memory_used_mib: 1024, dirty_mib_s: 2, wset_mib: 64, storage: ["ceph"], networks: ["br"], machine: "q35"}]}' \
    >"$SIM_FOLDER/world.json"
chmod 644 "$SIM_FOLDER/world.json"
echo 'limits = { total = 8; inflow_per_host = 4; outflow_per_host = 4; };' >"$SIM_FOLDER/extra"
chmod 644 "$SIM_FOLDER/extra"
check "a cluster comes up" sim_of_own --snapshot "$SIM_FOLDER/world.json" --voters 3 --evaluate 1 --agent-config "$SIM_FOLDER/extra"
EYE=hv3 PEOPLE=$SIM_FOLDER/clusters/test/people
check "eight are known" wait_until 60 guests_known 8

in_rack() { world | jq "[.guests[] | select(.host == \"hv1\" or .host == \"hv2\")] | length"; }
left() { [ "$(in_rack)" -le "$1" ]; }
moving() { world | jq '[.guests[] | select(.moving_to != null)] | length'; }

skein drain --dry-run --domain dc/r1 >"$WORK/preview" 2>&1 || :
check "said first: seven can move, one cannot, and why" eval 'grep -q "^7 can move.*1 cannot" "$WORK/preview" && grep -qE "vm7 on hv2: DEVICE: " "$WORK/preview"'
check "the rack is drained" skein drain --domain dc/r1 --concurrency 2 --deadline 1 --fallback skip $(as operator)
both_drain() { skein host list -o json | jq -e '[.hosts[] | select(.state == "draining") | .name] == ["hv1", "hv2"]'; }
check "both its hosts are" wait_until 5 both_drain
wait_until 60 plan_waits drain
plan=$(cat "$WORK/plan")
skein plan approve "$plan" --yes $(as approver) >/dev/null

# As a person sees it, at a terminal.
as_user script -qec "timeout 60 $REPO/deploy/sim skein hv3 plan show -f $plan" /dev/null >"$WORK/live" 2>&1 &
live=$!
most=0 rebooted='' killed=''
until left 1; do
    now=$(moving)
    ((now > most)) && most=$now
    if [ -z "$rebooted" ] && left 6; then
        rebooted=hv5 # no voter: a planner whose own hypervisor still boots does not plan
        sim power "$rebooted" off
        sim power "$rebooted" on
    elif [ -z "$killed" ] && left 4; then
        killed=$(planner_now)
        [ -z "$killed" ] || [ "$killed" = hv3 ] || { sim agent kill "$killed" && sim agent start "$killed"; }
    fi
    ((SECONDS < 400)) || break
    # What a reboot has cut short is planned again.
    if plan_waits drain; then skein plan approve "$(cat "$WORK/plan")" --yes $(as approver) >/dev/null 2>&1 || :; fi
    sleep 0.3
done
check "all that could have left, through a reboot of $rebooted and the death of planner $killed" left 1
check "two at a time, and no more (seen: $most)" eval '[ "$most" -ge 1 ] && [ "$most" -le 2 ]'
wait "$live" || :
has_bars() { grep -aqE 'vm[0-9] .*\[#+\.*\].* MiB.* left' "$WORK/live" || { grep -a 'vm[0-9] ' "$WORK/live" | sed -n 1,20p; false; }; }
check "the live view had a bar for each move, with what is left" has_bars
check "the deadline was missed, and status says so" eval 'skein status -o json | jq -e "any(.. | strings; contains(\"SKEIN_DRAIN_OVERDUE\"))"'
check "one host is given back" skein restore hv2 $(as operator)
check "a plan would return its VMs" wait_until 30 plan_waits restore
check "that plan is rejected" skein plan reject "$(cat "$WORK/plan")" --yes $(as approver)
check "no VM is due to return any more" eval 'skein drain --list -o json | jq -e "map(.host) == [\"hv1\"]"'
check "the other host is given back" skein restore hv1 $(as operator)
check "a plan would return its VMs too" wait_until 30 plan_waits restore
check "the operator decides against the return" skein restore --no-return hv1 $(as operator)
check "which ends that plan" wait_until 10 plan_is "$(cat "$WORK/plan")" SUPERSEDED
sleep 5
check "nothing comes home" eval 'left 1 && ! plan_waits restore'
check "both hosts are up" eval 'skein host list -o json | jq -e "all(.hosts[]; .state == \"up\")"'
