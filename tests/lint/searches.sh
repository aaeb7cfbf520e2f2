#!/usr/bin/env bash
# Only planning_handle_request() and its two exceptions call the planner's searches (docs/development/architecture.md).
# Every other caller is listed below with its reason, and an entry that no longer calls a search must go.
set -eu
cd "$(dirname "$0")/../.."

# The kinds of planning_handle_request(), and the evaluation of a policy, which only the worker's tasks start.
function='planner/worker/plan/ planner/worker/evaluate/search.c planner/worker/evaluate/vm_starts.c planner/worker/evaluate/trial.c
    planner/worker/evaluate/wake.c planner/worker/evaluate/restart_verdicts.c'
# The searches themselves.
searches='planner/core/planner.c planner/core/wake.c planner/core/place.c planner/core/site_waves.c planner/core/recovery.c
    planner/core/least_harm.c planner/worker/shared/search.c'
# Exception 1: a restart after a host failure must not depend on the worker.
restarts='agent/core/restart/restart_plan.c'
# Exception 2: a placement uses the leader's cached model, which keeps it fast.
placement='agent/core/api/placements.c agent/core/api/placement_shortlist.c agent/core/planning/placement.c
    planner/worker/evaluate/placement.c agent/ctl/plan/placement.c'

callers=$(grep -rlE '\b(planner_run|shared_search|place_run|recovery_plan_restarts|site_waves_next)\(' --include='*.c' agent planner | sort)
allowed="$function $searches $restarts $placement"
bad=0
for file in $callers; do
    listed=0
    for prefix in $allowed; do
        case $file in "$prefix"*) listed=1 ;; esac
    done
    [ $listed = 1 ] || { echo "$file: calls a search; send a planning request instead (planner/core/plan_request.h)"; bad=1; }
done
for prefix in $allowed; do
    grep -q "^$prefix" <<<"$callers" || { echo "$prefix: calls no search any more; remove it from $0"; bad=1; }
done
exit $bad
