#!/usr/bin/env bash
# The command line, the API and the console give the same code and remedy for a drain that waits: for its approval, and for each of the
# arbiter's reasons. The hourly limit is missing, because drains are exempt from it. The preview warns of an unreachable host.
#
# needs: simulated browser
# duration: 120
# covers: agent/console/page/drain.js agent/console/page/progress.js agent/core/progress agent/core/arbiter/admission.c
# shellcheck disable=SC2046
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"
. "$(dirname "$0")/../lib/page.sh"
export WIDTH=${WIDTH:-1280}

# hv2 has a canary rule, hv3 has a closed window, and hv4 has no rule.
jq -n '{schema: "skein.snapshot/1", taken_at: (now | todate),
    hosts: [range(1; 6) | {name: "hv\(.)", state: "up", cpu: {cores: 16}, memory: {total_mib: 65536}, migration_mbps: 25000}],
    vms: [["<img src=x>", 2], ["second", 2], ["night", 3], ["plain", 4], ["unlucky", 5]]
        | to_entries | map({name: .value[0], host: "hv\(.value[1])", state: "running", persistent: true,
            uuid: "00000000-0000-4000-8000-00000000000\(.key)", vcpus: 1, memory_mib: 512, cpu_used_cores: 0.2})}' >"$SIM_FOLDER/fleet"
jq -n --arg day "$(LC_ALL=C date -u -d '2 days' +%a)" '[{name: "first", hosts: ["hv2"], canary: 1, soak_seconds: 1800},
    {name: "later", hosts: ["hv3"], windows: ["\($day | ascii_downcase) 01:00-02:00"]}]' >"$SIM_FOLDER/gates"
chmod 644 "$SIM_FOLDER/fleet" "$SIM_FOLDER/gates"
check "a cluster comes up" sim_of_own --snapshot "$SIM_FOLDER/fleet" --voters 3 --evaluate 1
echo hv1 >"$WORK/eye"
check "and knows its VMs" wait_until 30 guests_known 5
check "approval rules are set" skein roster set --directory "$PEOPLE/../pki" --gates "$SIM_FOLDER/gates"
check "and published" skein cert publish --directory "$PEOPLE/../pki"

# A console's address works only once, so each browser gets its own console.
in_console() { # SUBJECT STEP
    local console status=0
    : >"$WORK/address"
    "$SKEIN" console --no-browser --socket "$PEOPLE/../hosts/hv1/agent.sock" --key "$PEOPLE/admin.key" </dev/null >"$WORK/address" &
    console=$!
    wait_until 30 grep -q '#key=' "$WORK/address" &&
        ADMIN=$(<"$WORK/address") SUBJECT=$1 PROGRESS=$(<"$WORK/progress") page progress "$2" || status=1
    kill "$console"
    return "$status"
}
# A subject is drain/HOST or plan/ID.
api_has() { # SUBJECT CODE
    skein api GET "/v1/progress?kind=${1%/*}&name=${1#*/}" | jq -c .progress >"$WORK/progress"
    jq -e --arg code "$2" '., (.code == $code and (.remedy != null or .state == "succeeded"))' "$WORK/progress"
}
plan_of_drain() { jq -r .plan "$WORK/progress"; }
approve() { skein plan approve --yes "$@" $(as approver); }
drain() { skein drain "$1" $(as operator) && wait_until 20 api_has "drain/$1" approval; }
cli_agrees() { # SUBJECT
    local command=(skein drain --list) filter=".[] | select(.host == \"${1#*/}\").progress"
    [[ $1 == drain/* ]] || command=(skein plan show "${1#*/}") filter=.plan_progress
    "${command[@]}" -o json |
        jq -e --slurpfile api "$WORK/progress" "$filter"' | ., ({state, code, remedy} == ($api[0] | {state, code, remedy}))' &&
        prints "$(jq -r '"\(.state) (\(.code)): "' "$WORK/progress")" "${command[@]}" &&
        has "$(jq -r .remedy "$WORK/progress")" <"$WORK/.printed"
}
all_agree() { # SUBJECT CODE
    check "$2: the API gives the code and a remedy" wait_until 30 api_has "$1" "$2"
    check "$2: the command line agrees" cli_agrees "$1"
    check "$2: the console agrees" in_console "$1" agrees
}

check "hv4 is drained" drain hv4
all_agree drain/hv4 approval
check "the cluster is frozen" skein freeze --for 1h --reason "<img src=x>" --yes $(as admin)
check "the plan is approved" approve "$(plan_of_drain)"
all_agree drain/hv4 frozen
check "the drain is withdrawn" skein host cordon hv4 $(as operator)
check "the freeze ends" skein unfreeze $(as admin)

check "hv3 is drained" drain hv3
check "the plan is approved for a closed window" approve --lifetime 72h "$(plan_of_drain)"
all_agree drain/hv3 window

check "hv2 is drained" drain hv2
check "the plan with a canary is approved" approve "$(plan_of_drain)"
all_agree drain/hv2 canary
check "it is paused" skein plan pause --yes "$(plan_of_drain)" $(as approver)
all_agree drain/hv2 paused

migrate() { skein migrate -o json "$@" $(as operator) | jq -re .plan >"$WORK/migration" && approve "$(<"$WORK/migration")"; }
misses_deadline() { migrate --deadline 3s unlucky hv1 && wait_until 40 plan_is "$(<"$WORK/migration")" FAILED; }
for attempt in 1 2 3 4 5; do
    sim ctl fate unlucky stuck
    check "migration $attempt fails" misses_deadline
done
check "hv4 is drained again" drain hv4
check "its plan is approved" approve "$(plan_of_drain)"
all_agree drain/hv4 breaker

# A user's migration passes the breaker, and still has the VM when the breaker closes. The drain as a whole counts as running then.
plan=$(plan_of_drain)
sim ctl link hv4 10
check "its VM is migrated by hand" migrate plain hv1
check "over a slow link" wait_until 20 guest_moves plain
check "the breaker is closed" skein config set breaker.reset_at "$(date -u -d '1 second' +%FT%TZ)" $(as admin)
all_agree "plan/$plan" claimed
sim ctl link hv4 25000
check "the drain succeeds" wait_until 60 api_has drain/hv4 "done"
check "and the console offers the maintenance" in_console drain/hv4 agrees

sim power hv5 off
check "the preview warns of an unreachable host" in_console drain/hv5 warns
