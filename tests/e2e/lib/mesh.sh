# shellcheck shell=bash
# mesh.sh - what tests with agents on real hypervisors share. Source lib.sh and lab.sh first.

# agents_of_own N [TEXT]: a lab of N hosts with agents, whose configuration gets TEXT; a planner is elected. AGENT_DISK: MiB
# that they have for their state. AGENT_HOSTD=0: they run as root, without skein-hostd. AGENT_CONFINED=1: skein-hostd has
# only the capabilities of its unit.
agents_of_own() {
    local n=$1 text=${2-} layout=()
    # LeakSanitizer could not check the libvirt code in skein-hostd, which ends with _exit().
    if [ "${AGENT_HOSTD-}" = 0 ] || [[ ${SKEIN_SANITIZED-} == *address* ]]; then layout=(--single-process); fi
    [ -z "${AGENT_CONFINED-}" ] || layout+=(--confined)
    printf '%s\n' "policies = { active = [ \"thermal_relief\" ]; evaluate_interval_s = 1; };" \
        "capacity = { cpu_overcommit = 8.0; };" "$text" >"$WORK/agent.extra"
    lab_of_own "$n" --agents --agent-config "$WORK/agent.extra" ${AGENT_DISK:+--agent-disk "$AGENT_DISK"} "${layout[@]}"
    PEOPLE=${SKEIN_LAB_ROOT:-/var/lib/skein-lab}/$SKEIN_LAB/people
    at_exit keep_logs
    [ -z "${SKEIN_SANITIZED-}" ] || at_exit print_sanitizer_reports
    wait_until 20 has_planner hv1
}

# When something failed, the agents' last words are worth more than the lab's silence.
keep_logs() {
    local host
    ((_failed > 0)) || return 0
    for host in $(lab status -o json | jq -r '.hosts[].name'); do
        note "last lines of the agent on $host:"
        lab logs "$host" agent 2>&1 | tail -n 80 | sed 's/^/#   /'
    done
}

# The launcher must see a report also if the script ends early, because it would otherwise allow a second try.
print_sanitizer_reports() {
    grep -hsE -A 20 'Sanitizer|runtime error' "${PEOPLE%/*}"/hosts/*/var/log/skein/agent.log || :
}

# skein_on HOST ARGUMENTS...
skein_on() {
    local host=$1
    shift
    lab exec "$host" skein "$@"
}

as() { # PERSON: the options that sign
    printf -- '--key %s/%s.key --cert %s/%s.pem' "$PEOPLE" "$1" "$PEOPLE" "$1"
}

# ask_for GUEST HOST ASKED [OPTIONS...]: an operator asks the agent of ASKED for that move, until the planner has heard of
# what changed a moment ago.
ask_for() {
    local guest=$1 to=$2 asked=$3
    shift 3
    # shellcheck disable=SC2046
    wait_until 10 skein_on "$asked" migrate "$guest" "$to" "$@" $(as operator)
}

# preview_refuses ASKED REGEX [OPTION...] GUEST HOST: the leader's preview of that skein migrate has a matching refusal.
preview_refuses() {
    local asked=$1 regex=$2 parameters='{}'
    shift 2
    while (($# > 2)); do
        case $1 in
        --copy-storage) parameters+='{"copy_storage": "all"}' ;;
        --copy-storage=*) parameters+="{\"copy_storage\": \"${1#*=}\"}" ;;
        --mode) parameters+="{\"mode\": \"$2\"}" && shift ;;
        --accept-loss) parameters+="{\"accept_loss\": [\"${2//,/\", \"}\"]}" && shift ;;
        *) echo "preview_refuses does not know $1" && return 1 ;;
        esac
        shift
    done
    jq -s --arg vm "$1" --arg to "$2" \
        '{kind: "moves", moves: [{$vm, $to}]} + (add | if . == {} then . else {parameters: .} end)' <<<"$parameters" |
        lab exec "$asked" curl -sS --unix-socket /run/skein/agent.sock -d @- http://localhost/v1/previews >"$WORK/preview"
    cat "$WORK/preview"
    jq -r '.refused[]? | "\(.code): \(.message) \(.relax // "")"' "$WORK/preview" | has -E -- "$regex"
}

# refuses_migration SECONDS ASKED REGEX [OPTION...] GUEST HOST: skein migrate is refused with a matching message.
# Only the preview waits for the hosts' reports. The request is sent once, so its acceptance is never retried away.
refuses_migration() {
    wait_until "$1" preview_refuses "${@:2}" || return 1
    # shellcheck disable=SC2046
    fails skein_on "$2" migrate --yes "${@:4}" $(as operator) >"$WORK/refusal" 2>&1 || { echo "the request was accepted" && return 1; }
    cat "$WORK/refusal"
    has -E -- "$3" <"$WORK/refusal"
}

asked_for() { # GUEST HOST ASKED: the answer is in $WORK/asked
    # shellcheck disable=SC2046
    skein_on "$3" migrate "$1" "$2" -o json $(as operator) >"$WORK/asked"
}

# move_by_plan GUEST HOST ASKED: asked for, approved and waited for; sets plan. Others may do the same meanwhile.
move_by_plan() {
    wait_until 10 asked_for "$@"
    plan=$(jq -r .plan "$WORK/asked")
    # shellcheck disable=SC2046
    skein_on "$3" plan approve "$plan" --yes $(as approver) >/dev/null
    wait_until 60 plan_ended "$plan" "$3"
}

planner_seen_by() { skein_on "$1" status -o json | jq -r '.planner.host // empty'; }

has_planner() { [ -n "$(planner_seen_by "$1")" ]; }

no_planner() { skein_on "$1" status -o json | jq -e '.planner.host == null' >/dev/null; }

# planner_other_than HOST SEEN_BY
planner_other_than() {
    local now
    now=$(planner_seen_by "$2")
    [ -n "$now" ] && [ "$now" != "$1" ]
}

# guests_seen N HOST: that agent knows N running VMs.
guests_seen() { [ "$(skein_on "$2" vm list -o json | jq '[.vms[] | select(.state == "running")] | length')" = "$1" ]; }

# dirty_rates_known HOST: that agent knows how fast each VM writes to its memory.
dirty_rates_known() { skein_on "$1" vm list -o json | jq -e 'all(.vms[]; .dirty_mib_s != null)' >/dev/null; }

# guests_are_idle HOST: every VM has been measured after its boot, and writes no memory.
guests_are_idle() { skein_on "$1" vm list -o json | jq -e '.vms != [] and all(.vms[]; .dirty_mib_s == 0)' >/dev/null; }

# plans_in STATE HOST: ids
plans_in() {
    skein_on "$2" plan list -o json | jq -r --arg s "$1" '.plans[] | select(.state == $s) | .id'
}

# plan_waits HOST: sets plan to the first that waits for approval
plan_waits() {
    plan=$(plans_in PENDING_APPROVAL "$1" | sed -n 1p)
    [ -n "$plan" ] && echo "$plan" >"$WORK/plan"
}

# no_plan_waits HOST: that agent says so
no_plan_waits() {
    local waiting
    waiting=$(plans_in PENDING_APPROVAL "$1") || return 1
    echo "$waiting"
    [ -z "$waiting" ]
}

plan_state() { skein_on "$2" plan show "$1" -o json | jq -r .state; }

plan_is() { [ "$(plan_state "$1" "$3")" = "$2" ]; }

plan_ended() { [[ $(plan_state "$1" "$2") =~ ^(SUCCEEDED|PARTIAL|FAILED|CANCELLED|ROLLED_BACK|SUPERSEDED|EXPIRED|REJECTED)$ ]]; }

# audited HOST EVENT [TEXT]: that host's chain holds such a record
audited() {
    skein_on "$1" audit list --limit 500 -o json |
        jq -e --arg e "$2" --arg t "${3-}" \
            'any(.entries[]; .record.event == $e and (.text | contains($t)))' >/dev/null
}

# sanitizer_is_silent: no agent's log holds a report. Checked at the end, when the agents have been told to stop: a leak
# shows only then.
sanitizer_is_silent() {
    local host
    lab agent stop
    for host in $(lab status -o json | jq -r '.hosts[].name'); do
        lab logs "$host" agent >"$WORK/agent.log"
        ! grep -E '(Address|Leak|Thread)Sanitizer|runtime error' -A 20 "$WORK/agent.log" || return 1
    done
}
