#!/usr/bin/env bash
# The tutorials on simulated hosts, run as written: a first migration, and a first policy.
#
# needs: simulated
# duration: 34
set -eu
. "$(dirname "$0")/../lib/lib.sh"
export SKEIN_SIM=sim
. "$E2E/lib/sim.sh"
. "$E2E/lib/guide.sh"

# The reader works in the source tree, which the test must not write to.
ln -s "$REPO/deploy" "$SIM_FOLDER/deploy"
ln -s "${SKEIN_BUILD:-$REPO/build}" "$SIM_FOLDER/build"
terminal() { (cd "$SIM_FOLDER" && as_user bash -c "$1"); }
echo hv6 >"$WORK/eye"
vms_on() { world | jq --arg host "$1" '[.guests[] | select(.host == $host)] | length'; }

open_pages docs/30-tutorials.sh tutorials/first-migration.md
check "the cluster starts" step "deploy/sim up"
check "and knows its VMs" wait_until 20 guests_known 30
check "it is healthy" wait_until 10 prints "OK" step "skein status"
before=$(vms_on hv2)
check "a host gets hot" step "heat hv2"
check "a plan waits" wait_until 30 plan_waits thermal
check "the plan is shown" prints hv2 step "skein plan show"
check "and approved" step "skein plan approve"
check "a VM has left the hot host" test "$(vms_on hv2)" -lt "$before"
check "the report names the approver" prints approver step "skein report"
leader=$(planner_now)
check "the leader is killed" step "agent kill"
check "another one is elected" wait_until 20 planner_other_than "$leader"
check "the status names the lost host" prints "$leader" step "skein status"
check "no VM was affected" all_guests_well
check "the cluster is removed" step "deploy/sim down"
check "the whole tutorial was run" all_steps_run

open_pages docs/30-tutorials.sh tutorials/first-policy.md
lua_files tutorials/first-policy.md "$SIM_FOLDER"
chmod 644 "$SIM_FOLDER"/*.lua
check "the policy is valid" step "skein policy check"
check "its tests pass" step "skein policy test"
check "the cluster starts" step "deploy/sim up"
check "and knows its VMs" wait_until 20 guests_known 30
check "the policy goes into shadow mode" step "skein policy shadow"
check "it would move a VM" wait_until 20 eval 'skein policy list | has "+ .*hv2 -> "'
check "which is shown" prints "hv2 -> " step "skein policy list"
check "but it makes no plan" fails plan_waits
check "the policy is promoted, and made automatic" step "skein policy auto"
check "hv2 is relieved without an approval" wait_until 40 eval 'skein plan list | has SUCCEEDED'
check "the plan is listed" prints SUCCEEDED step "skein plan list"
check "hv2 has 8 VMs" test "$(vms_on hv2)" = 8
check "the cluster is removed" step "deploy/sim down"
check "the whole tutorial was run" all_steps_run
