#!/usr/bin/env bash
# One policy answers drains and their previews, and open plans reserve capacity.
#
# needs: simulated
# duration: 40
# shellcheck disable=SC2046
set -eu
REPO=$(cd "$(dirname "$0")/../../.." && pwd)
# shellcheck source=tests/e2e/lib/lib.sh
. "$REPO/tests/e2e/lib/lib.sh"
. "$REPO/tests/e2e/lib/sim.sh"

jq -n '{schema: "skein.snapshot/1", taken_at: "2026-11-22T12:00:00Z",
    hosts: [range(1; 4) | {name: "hv\(.)", state: "up", failure_domain: "dc1/room\(.)", cpu: {cores: 32}, memory: {total_mib: 65536}, migration_mbps: 100000}],
    vms: [{name: "app", host: "hv1", memory_mib: 512}, {name: "cache", host: "hv1", memory_mib: 512},
            {name: "db1", host: "hv1", memory_mib: 40960}, {name: "db2", host: "hv3", memory_mib: 40960}]
        | to_entries | map(.value + {state: "running", uuid: "00000000-0000-4000-8000-00000000000\(.key)", vcpus: 2,
            cpu_used_cores: 1, memory_used_mib: 256, dirty_mib_s: 1})}' >"$SIM_FOLDER/fleet.json"
cat >"$SIM_FOLDER/careful_drain.lua" <<'LUA'
local P = policy { name = "careful_drain", api = 1, goal = "drain", class = "drain", cooldown = "0s" }
function P.sources(c) return c.hosts:where(function(h) return h.state == "draining" and #h.vms > 0 end) end
function P.trigger(c) return #P.sources(c) > 0, "draining" end
function P.filter(c, vm, host) if host.name == "hv1" then return reject("RETIRED", "hv1 takes no VMs") end end
return P
LUA

request() { skein migrate "$@" -o json $(as operator) | jq -er .plan >"$WORK/plan"; }
approve() { skein plan approve "$(cat "$WORK/plan")" --yes --wait=60 $(as "${1-approver}"); }
answered_by() { skein drain --dry-run hv2 -o json | jq -e --arg p "$1" '.policy == $p'; }
only_plan_is_of() { # POLICY
    skein plan list -o json | jq -e --arg p "$1" '[.plans[] | select(.state == "PENDING_APPROVAL" and .class == "drain") | .policy] == [$p]'
}
plan_equals_preview() {
    skein plan show "$(cat "$WORK/plan")" -o json |
        jq -e --slurpfile p "$WORK/preview" '[.body.steps[].actions[] | [.vm, .to]] == [$p[0].moves[] | [.vm, .to]]'
}

check "three hosts" sim_of_own --snapshot "$SIM_FOLDER/fleet.json" --speed 20 --evaluate 1
check "know their guests" wait_until 30 guests_known 4

check "a large VM waits for hv2" request db1 hv2
check "its plan reserves the capacity" prints "with plan" skein place --list
check "so a placement avoids hv2" is_refused_with CAPACITY skein place --vcpus 1 --memory-mib 32768 --dry-run
check "and a second large VM is refused" is_refused_with MEMORY skein migrate db2 hv2 $(as operator)
check "until the plan is cancelled" skein plan cancel --yes "$(cat "$WORK/plan")" $(as operator)
check "which frees the capacity" wait_until 10 prints hv2 skein place --vcpus 1 --memory-mib 32768 --dry-run

check "a rule keeps two small VMs together" skein rule add --yes --type affinity --vms app,cache pair $(as operator)
check "a loss cannot be accepted for both" is_refused_with "keeps app together with cache" skein migrate --accept-loss snapshots app hv2 $(as operator)
check "a request moves one of them to hv2" request app hv2
check "and is approved" approve
check "the leader sees both there" wait_until 10 eval "skein drain --dry-run hv2 -o json | jq -e '.hosts[0].vms == 2 and .moving == []'"

check "the shipped policy answers drains" answered_by maintenance_drain
check "a promotion says that it changes that" prints "now answers drains" skein policy promote "$SIM_FOLDER/careful_drain.lua" $(as admin)
check "and the preview follows" wait_until 10 answered_by careful_drain
check "with the policy's filter" wait_until 20 eval "skein drain --dry-run hv2 -o json | tee '$WORK/preview' | jq -e '[.moves[].to] == [\"hv3\", \"hv3\"]'"
check "a drain is ordered" skein drain hv2 $(as admin)
check "and gets one plan" wait_until 20 only_plan_is_of careful_drain
check "which waits" plan_waits drain
check "and equals the preview" plan_equals_preview
check "the drain's author cannot approve it" is_refused_with "cannot approve" approve admin
check "a setting chooses the shipped policy" skein config set policies.drain maintenance_drain $(as admin)
check "whose plan replaces the other" wait_until 20 only_plan_is_of maintenance_drain

PKI=$SIM_FOLDER/clusters/test/pki
close_window() { # HOST
    jq -n --arg host "$1" --arg hour "$(date -u -d '+6 hours' +%H)" \
        '[{name: "night", hosts: [$host], windows: ["\($hour):00-\($hour):30 UTC"]}]' >"$SIM_FOLDER/gates.json"
    skein roster set --directory "$PKI" --gates "$SIM_FOLDER/gates.json" && skein cert publish --directory "$PKI"
}
preview_uses_only() { skein drain --dry-run hv2 -o json | jq -e --arg h "$1" '[.moves[].to] == [$h, $h]'; }
only_room_with_window_is() { skein cooling -o json | jq -e --arg z "$1" '[.zones[] | select(.window_rules == ["night"]).zone] == [$z]'; }

check "the window of hv1 is closed" close_window hv1
check "so the preview avoids hv1" wait_until 20 preview_uses_only hv3
check "the window of hv3 is closed instead" close_window hv3
check "so the preview avoids hv3" wait_until 20 preview_uses_only hv1
check "the cooling forecast names the rule" only_room_with_window_is dc1/room3
check "the window of the source is closed" close_window hv2
check "so the preview warns of the wait" wait_until 20 prints "time window of approval rule night" skein drain --dry-run hv2
