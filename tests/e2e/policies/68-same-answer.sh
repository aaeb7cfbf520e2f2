#!/usr/bin/env bash
# skein policy eval and skein plan make give the leader's own answer on a saved snapshot, in a seeded series of situations with
# local disks and a host in standby. The leader records each policy's hooks, a VM's idle time, a host's last failure and a final stop.
#
# needs: simulated
# duration: 120
# covers: agent/core/planning/exported.c agent/core/planning/policy_hooks.c agent/ctl/common/stored_policies.c
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"
. "$(dirname "$0")/../lib/sleepers.sh"

RANDOM=${SEED:=1}
note "seed $SEED"
POLICIES=(balance night_consolidation thermal_relief wishes)

# The voters hv1 and hv3 run four VMs each, and every second VM has a local disk.
jq '.hosts[] += {memory: {total_mib: 32768}, cpu: {cores: 8, overcommit: 4}, migration_mbps: 10000,
        storage: [{name: "local", shared: false, free_mib: 900000, total_mib: 1000000}]}
    | .vms = [range(8) | {name: "vm\(.)", uuid: "00000000-0000-4000-8000-00000000001\(.)", host: (if . < 4 then "hv1" else "hv3" end),
        state: "running", vcpus: 4, cpu_used_cores: 0.5, memory_mib: 4096, dirty_mib_s: 1}
        + (if . % 2 == 0 then {storage: ["local"], local_disk_mib: 1024} else {} end)]' "$SIM_FOLDER/fleet" >"$WORK/fleet"
cat "$WORK/fleet" >"$SIM_FOLDER/fleet"
cat >"$SIM_FOLDER/wishes.lua" <<'END'
local P = policy { name = "wishes", api = 2, params = { avoided = { type = "string", default = "none" } } }
function P.allow(c, vm, host) return not (vm.tags.avoid and host.name == c.params.avoided), "the VM avoids the host" end
function P.plan(c)
    c:wake(c.hosts:where{ tags = { wanted = true } })
    c:standby(c.hosts:where{ tags = { loud = true } })
end
return P
END
cat >"$SIM_FOLDER/lease.lua" <<'END'
local P = policy { name = "lease", api = 2 }
function P.plan(c)
    c:stop(c.vms:where{ tags = { lease = "paused" } })
    c:retire(c.vms:where{ tags = { lease = "ended" } })
    c:retire(c.stopped_vms:where{ tags = { lease = "ended" } })
end
return P
END

chmod 644 "$SIM_FOLDER"/*.lua

check "a cluster comes up" start_cluster --evaluate 1
check "the admin needs no approver" allow_self_approval
check "hv2 passes a wake test" wait_until 30 skein host drill --yes --wait=60 hv2 $(as admin)
check "and enters standby" wait_until 30 skein host standby --yes --wait=60 hv2 $(as admin)
check "drains may copy disks" skein config set --yes storage.local drain $(as admin)
activate() {
    skein policy manual --yes --param threshold=5 balance $(as admin)
    skein policy manual --yes --param from=00:00 --param to=24:00 night_consolidation $(as admin)
    skein policy manual --yes thermal_relief $(as admin)
    skein policy promote --yes --param avoided=hv1 "$SIM_FOLDER/wishes.lua" $(as admin)
}
check "the policies run with parameters" activate

save() { skein status --save - >"$SIM_FOLDER/now.json" && chmod 644 "$SIM_FOLDER/now.json"; }
snapshot_has() { save && jq -e "$1" "$SIM_FOLDER/now.json"; }
check "only the policy with basic hooks binds the others" wait_until 30 snapshot_has \
    '[.guards[] | [.name] + .hooks] == [["wishes", "allow", "plan"]]'

# The load changes a little between the leader's evaluation and the snapshot, so the numbers in texts may differ.
ANSWER='{params, decision, unmet, kept_awake} | walk(if type == "string" then gsub("[0-9.]+ ?%"; "%") else . end)'
MIGRATIONS='map(select(.vm) | {vm, from, to}) | sort'
agrees() { # POLICY
    save && skein policy show -o json "$1" >"$WORK/leader" &&
        diff <(jq -S ".run.health | $ANSWER" "$WORK/leader") \
            <(skein policy eval --snapshot "$SIM_FOLDER/now.json" -o json "$1" | jq -S ".health | $ANSWER") &&
        diff <(jq -S ".run.moves | $MIGRATIONS" "$WORK/leader") \
            <(skein plan make --snapshot "$SIM_FOLDER/now.json" --policy "$1" -o json | jq -S "[.body.steps[].actions[]] | $MIGRATIONS") &&
        jq -c ".run.moves | $MIGRATIONS | .[]" "$WORK/leader" >>"$WORK/compared"
}
change() {
    local vm=vm$((RANDOM % 8)) host=hv$((RANDOM % 6 + 1)) flags=(no yes)
    local flag=${flags[RANDOM % 2]}
    case $((RANDOM % 6)) in
    0 | 1) sim ctl load "$vm" $((RANDOM % 5)) ;;
    2) skein vm tag "$vm" avoid=yes $(as admin) ;;
    3) skein host tag "$host" "loud=$flag" $(as admin) ;;
    4) skein host tag hv2 "wanted=$flag" $(as admin) ;;
    5) skein vm hold --for 1h "$vm" $(as admin) ;;
    esac
}
for round in $(seq "${ROUNDS:-12}"); do
    change >"$WORK/change" 2>&1
    sleep 2 # for an evaluation after the change
    for policy in "${POLICIES[@]}"; do
        check "situation $round: $policy" wait_until 30 agrees "$policy"
    done
done
check "some of the answers had migrations" test -s "$WORK/compared"
note "$(wc -l <"$WORK/compared") migrations were compared"

# ---- idle VMs, failures and final stops
for policy in "${POLICIES[@]}"; do skein policy off --yes "$policy" $(as admin) >/dev/null; done
sim ctl load vm7 0.01 >/dev/null
check "a VM that was busy gets an idle time" wait_until 90 snapshot_has '[.vms[] | select(.idle_since).name] | index("vm7")'
check "a standby is no failure" snapshot_has 'all(.hosts[]; .last_failure == null)'
sim agent stop hv6
wait_until 60 snapshot_has '.hosts[5].last_failure == .taken_at'
sim agent start hv6
check "nor is a restart of an agent" wait_until 60 snapshot_has '.hosts[5] | .state == "up" and .last_failure == null'
sim power hv6 off
check "a power cut is one" wait_until 60 snapshot_has '.hosts[5].last_failure == .taken_at'
sim power hv6 on
check "which is remembered" wait_until 60 snapshot_has '.taken_at as $now | .hosts[5] | .state == "up" and .last_failure < $now and .last_failure'

desired_is() { skein vm list -o json | jq -e --arg vm "$1" --arg state "$2" '.vms[] | select(.name == $vm) | .state == "stopped" and .desired.state == $state'; }
for vm in vm4 vm6; do skein vm release "$vm" $(as admin) >/dev/null 2>&1 || note "$vm is not held"; done
check "a policy ends leases" skein policy auto --yes "$SIM_FOLDER/lease.lua" $(as admin)
check "one lease ends" skein vm tag vm4 power_policy=lease lease=ended $(as admin)
check "and one pauses" skein vm tag vm6 power_policy=lease lease=paused $(as admin)
check "the first stop is final" wait_until 90 desired_is vm4 off
check "and has a time" wait_until 30 snapshot_has '.vms[] | select(.name == "vm4").stopped_at'
check "the second one is not" wait_until 90 desired_is vm6 off-until
check "so Skein cannot be removed from its host" is_refused_with "stay off without it: vm6" \
    sim skein "$(skein vm list -o json | jq -r '.vms[] | select(.name == "vm6").host')" setup --undo --dry-run
check "until its lease ends too" skein vm tag vm6 lease=ended $(as admin)
check "which frees its room" wait_until 60 snapshot_has 'all(.vms[]; .stopped_by == null)'
check "the policy is switched off" skein policy off --yes lease $(as admin)
sleep 3
check "and the VMs stay off" desired_is vm6 off
