#!/usr/bin/env bash
# A policy with api = 2 in a running cluster: its hooks decide a placement, a drain and a restart, its memory lasts, and its author
# sees the data.
#
# needs: simulated
# duration: 40
# shellcheck disable=SC2046
set -eu
REPO=$(cd "$(dirname "$0")/../../.." && pwd)
# shellcheck source=tests/e2e/lib/lib.sh
. "$REPO/tests/e2e/lib/lib.sh"
. "$REPO/tests/e2e/lib/sim.sh"

# Without the policy, every VM would go to the empty hv1.
jq -n '{schema: "skein.snapshot/1", taken_at: "2026-11-22T12:00:00Z",
    hosts: [range(1; 5) | {name: "hv\(.)", state: "up", cpu: {cores: 32}, memory: {total_mib: 65536}, migration_mbps: 100000}],
    vms: [{name: "win", host: "hv4", tags: {on: "hv2 hv4"}}, {name: "bound", host: "hv4", tags: {on: "hv4"}},
            {name: "db", host: "hv4", tags: {likes: "hv3"}}, {name: "old", host: "hv4"},
            {name: "big2", host: "hv2", memory_mib: 16384, vcpus: 8}, {name: "big3", host: "hv3", memory_mib: 16384, vcpus: 8}]
        | to_entries | map({state: "running", uuid: "00000000-0000-4000-8000-00000000000\(.key)", vcpus: 2, memory_mib: 512,
            cpu_used_cores: 1, memory_used_mib: 256, dirty_mib_s: 1} + .value)}' >"$SIM_FOLDER/fleet.json"
cat >"$SIM_FOLDER/licences.lua" <<'END'
return function(vm, host) return not vm.tags.on or vm.tags.on:find(host.name, 1, true) ~= nil end
END
cat >"$SIM_FOLDER/site.lua" <<'END'
local is_licensed = require "licences"
local P = policy { name = "site", api = 2 }
function P.allow(c, vm, host) return is_licensed(vm, host), "no licence" end
function P.prefer(c, vm, host) return c.why ~= "policy" and vm.tags.likes == host.name end
function P.plan(c)
    c.memory.rounds = math.min((c.memory.rounds or 0) + 1, 3)
    print("round " .. c.memory.rounds)
end
return P
END
cat >"$SIM_FOLDER/filter.lua" <<'END'
local P = policy { name = "filter", api = 1 }
function P.trigger(c) return false end
function P.filter(c, vm, host) return vm.name ~= "old" or host.name == "hv3" end
return P
END
cat >"$SIM_FOLDER/nowhere.lua" <<'END'
local P = policy { name = "nowhere", api = 2 }
function P.allow(c, vm, host) return c.why ~= "policy" or vm.name ~= "big2", "no host suits big2" end
return P
END
chmod 644 "$SIM_FOLDER"/*.lua

admin() { skein "$@" $(as admin); }
place() { skein place --vcpus 1 --memory-mib 64 --dry-run --tag "$1" 2>&1; }
plan_of() { skein plan list -o json | jq -r --arg class "$1" 'first(.plans[] | select(.class == $class)).id'; }
follows_hooks() { # CLASS
    skein plan show "$(plan_of "$1")" -o json |
        jq -e '[.body.steps[].actions[] | {(.vm): .to}] | add | debug | .win == "hv2" and .db == "hv3" and .bound != null'
}
are_protected() { skein ha status -o json | jq -e '[.vms[] | select(.restartable)] | length == 6'; }

check "four hosts" sim_of_own --snapshot "$SIM_FOLDER/fleet.json" --speed 20 --evaluate 1
EYE=hv1
check "know their guests" wait_until 30 guests_known 6
check "high availability is enabled" admin ha enable --yes
check "an expression reads the cluster" prints hv4 skein policy eval -e 'c:vm("win").host.name'
check "a file is evaluated on the cluster" prints "round 1" eval 'skein policy eval "$SIM_FOLDER/site.lua" 2>&1'
check "the policy is activated" admin policy promote "$SIM_FOLDER/site.lua"
check "its memory lasts, and its output is shown" wait_until 20 prints "round 3" skein policy show site
check "the cluster's snapshot has the memory" prints "round 3" eval 'skein policy eval "$SIM_FOLDER/site.lua" 2>&1'

check "a check runs beside the active policy" prints "nowhere, site" skein policy check --cluster --duration 8h "$SIM_FOLDER/nowhere.lua"
check "a policy that refuses every host is activated" admin policy promote "$SIM_FOLDER/nowhere.lua"

check "a placement obeys allow" prints hv2 place on=hv2
check "a placement obeys prefer" prints hv3 place likes=hv3
check "a placement without a host is refused" prints "no licence" fails place on=hv9

check "a drain is ordered" admin drain hv4
check "its plan waits" wait_until 20 plan_waits drain
check "the drain follows the hooks" follows_hooks drain
check "the drain names the override" prints "overrides policy site" skein plan show "$(plan_of drain)"
check "the host is restored" admin restore --no-return hv4

check "a policy with a filter is activated" admin policy promote "$SIM_FOLDER/filter.lua"
check "the VMs are protected" wait_until 30 are_protected
sim power hv4 off
check "the host is confirmed to be off" wait_until 60 admin ha confirm --yes hv4
check "its VMs restart" wait_until 30 eval 'plan_is "$(plan_of recovery)" SUCCEEDED'
check "the restart follows the hooks" follows_hooks recovery
check "the restart follows the filter" prints hv3 eval 'skein plan show "$(plan_of recovery)" -o json | jq ".body.steps[].actions[] | select(.vm == \"old\").to"'
check "the restart names the override" prints "overrides policy site" skein plan show "$(plan_of recovery)"
check "a VM on a refused host is a finding" wait_until 90 prints SKEIN_POLICY_BLOCKED eval 'skein status -o json || true'
