#!/usr/bin/env bash
# Moves on real hosts, one after the other, each met by a fault at a chosen state of its journal: an agent, its skein-hostd, a libvirtd or
# both killed or stopped, the guest's QEMU killed where it arrives, a link cut or slowed, a host's power lost, an agent's disk
# full or its database held by a backup, certificates expired, an operator who does it himself. Nothing may be lost or
# doubled or left over, and every move comes to a definite end.
#
# usage: 60-faults.sh [--moves N] [--seed S] [--minutes M] [--faults "FAULT..."] [--states "STATE..."] [--memory MIB] [--zstd]
# (7 moves of seed 1; 200 in the nightly form, of a seed that it prints; no move begins after M minutes)
# With --zstd, the hosts have Debian 13's libvirt and QEMU, and every migration is compressed.
#
# needs: lab sqlite3
# duration: 180
# timeout: 21600
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/lab.sh"
. "$(dirname "$0")/../lib/mesh.sh"
. "$(dirname "$0")/../lib/fault.sh"

moves=7 seed=1 minutes=1000 memory=96 zstd=
STATES=(received reserved started running ending finished ended)
FAULTS=(source-agent destination-agent source-hostd destination-hostd source-libvirtd destination-libvirtd source-link destination-link
    source-link-mesh destination-link-migration destination-hang destination-power destination-power-silent
    destination-power-dead source-power)
MORE=(both-{agent,hostd,libvirtd,daemons} destination-qemu source-power-silent {source,destination}-{mute,deaf,slow,disk,backup,certificate,hang-long} # for more than a few moves
    operator-{abort,destroy,migrate})
[ "${SKEIN_TEST_FORM-}" != nightly ] || moves=200 seed=$(od -An -N2 -tu2 /dev/urandom | tr -d ' ')
while [ $# -gt 0 ]; do
    case $1 in
    --zstd) zstd=yes && shift && continue ;;
    --moves) moves=$2 ;;
    --memory) memory=$2 ;;
    --seed) seed=$2 ;;
    --minutes) minutes=$2 ;;
    --faults) read -ra FAULTS <<<"$2" && MORE=() ;;
    --states) read -ra STATES <<<"$2" ;;
    *) echo "60-faults.sh: unknown argument '$1'" >&2 && exit 2 ;;
    esac
    shift 2
done
((moves <= ${#STATES[@]})) || FAULTS+=("${MORE[@]}")
note "again: ${0##*/} --moves $moves --seed $seed --memory $memory${zstd:+ --zstd}"
RANDOM=$seed

END_WITHIN=60      # s after the fault's end ...
END_WITHIN_DEAD=90 # ... or, where the destination never comes back, after its death
WAYS=("" --xbzrle "--parallel 2" --no-auto-converge "--xbzrle --no-auto-converge") # one after the other
if [ -n "$zstd" ]; then
    export SKEIN_LAB_DEBIAN13=all
    WAYS=("") # the guest's tag applies only to a request without options
fi
RESULTS=$WORK/results
: >"$RESULTS"

shuffle() { # ARRAY
    local -n of=$1
    local i k swap
    for ((i = ${#of[@]} - 1; i > 0; i--)); do
        k=$((RANDOM % (i + 1)))
        swap=${of[i]} of[i]=${of[k]} of[k]=$swap
    done
}

all_ready() {
    local host
    for host in hv1 hv2 hv3; do
        skein_on "$host" host list -o json | jq -e --arg h "$host" \
            'all(.hosts[]; (.name == $h or .linked) and .state == "up" and .age_seconds < 6)' >/dev/null || return 1
    done
    skein_on "$third" vm list -o json | jq -e --arg g "$guest" --arg h "$from" \
        'any(.vms[]; .name == $g and .host == $h and .state == "running")' >/dev/null && has_planner "$third"
}

# ask OPTIONS: the guest's move from $from to $to is asked for, in that way, and approved; sets plan
ask() {
    # shellcheck disable=SC2046,SC2086
    {
        ask_for "$guest" "$to" "$third" $1 >/dev/null 2>&1 || return 1
        wait_until 20 plan_waits "$third" || return 1
        plan=$(cat "$WORK/plan")
        [ -z "$zstd" ] || skein_on "$third" plan show -o wide "$plan" | has "with zstd" || return 1
        skein_on "$third" plan approve "$plan" --yes $(as approver) >/dev/null 2>&1
    }
}

copying() { virsh_on "$from" domjobinfo "$guest" 2>/dev/null | has "Data processed"; }

pause_ms() { sleep "$(($1 / 1000)).$(printf %03d $(($1 % 1000)))"; }

# at_state STATE: waits until the move is there; false when it never was (it ended, or was refused).
at_state() {
    local i
    for ((i = 0; i < 300; i++)); do
        case $1 in
        running | ending) ! copying || break ;;
        reserved) ! stopped "$to" || return 0 ;;
        *) ! stopped "$from" || return 0 ;;
        esac
        sleep 0.1
    done
    ((i < 300)) || return 1
    pause_ms $((RANDOM % 1500))
}

arm() {
    case $1 in
    received) stop_at "$from" source RECEIVED ;;
    reserved) stop_at "$to" destination RESERVED ;;
    started) stop_at "$from" source STARTED ;;
    finished) stop_at "$from" source FINISHED ;;
    ended) stop_at "$from" source DONE ;;
    running) lab link "$from" 60mbit --net migration ;;
    ending) lab link "$from" 200mbit --net migration ;;
    esac
}

# stops FAULT: a guest that it hits is shut off on that host, and nowhere else.
stops() { [[ $1 == *power* || $1 == *-qemu || $1 == operator-destroy ]]; }

# judge_guest FAULT: sets verdict and where.
judge_guest() {
    local rows n
    rows=$(rows_of "$guest")
    n=$(grep -c . <<<"$rows" || :)
    where=${rows%% *}
    verdict=well
    if ((n != 1)) || [ "$where" = - ]; then
        verdict=$( ((n > 1)) && echo orphaned || echo lost)
        [ "$(grep -c running <<<"$rows")" -lt 2 ] || verdict=doubled
    elif ! grep -q running <<<"$rows" && ! { stops "$1" && [ "$where" = "$hurt" ] && grep -q "shut off" <<<"$rows"; }; then
        verdict=stopped
    elif (($(heartbeat "$guest" overlaps) != 0)); then
        verdict=doubled
    fi
    rows=${rows//$'\n'/, }
    [ "$verdict" = well ] || note "$guest: $rows"
}

# The planned destination, or home where the destination stays dead; home also when the guest died there; and where an
# operator took it.
intended() {
    [ "$where" = "$to" ] || [[ $1 =~ ^(destination-power-dead|source-power|source-power-silent|operator-destroy|operator-migrate)$ ]]
}

# tell_facts FAULT: of the move that has ended, for the checker of invariants. A power cut is a person's act, too.
tell_facts() {
    act_facts "$plan" "$uuid" "$from" "$to" hv1 hv2 hv3 >"$WORK/acts"
    {
        ! { stops "$1" || [[ $1 == operator-* ]]; } || echo "{\"fact\": \"operator\", \"vm\": \"$uuid\"}"
        sed '/^"HERE"$/,$d' "$WORK/acts"
        domain_facts "$guest" "$uuid" hv1 hv2 hv3
        sed '1,/^"HERE"$/d' "$WORK/acts"
        echo '{"fact": "check"}'
    } >>"$WORK/facts"
}

# QEMU can hang when it cancels a migration whose connection has just closed. This is the documented remedy.
restart_hung_guest() {
    note "QEMU has not released $guest, so the script restarts the VM"
    virsh_on "$from" destroy "$guest" >/dev/null || guest_is "$guest" "$from" "shut off"
    virsh_on "$from" start "$guest" >/dev/null
    echo "{\"fact\": \"operator\", \"vm\": \"$uuid\"}" >>"$WORK/facts"
    check "the action no longer needs an operator" wait_until 30 needs_no_operator
}

needs_no_operator() { skein_on "$third" plan show "$plan" -o json | jq -e 'all(.results[]; .state != "NEEDS_OPERATOR")'; }

one_move() { # NUMBER STATE FAULT
    local n=$1 state=$2 fault=$3 met=yes began took action lasts
    from=$(rows_of "$guest" | cut -d' ' -f1)
    to=$([ $((RANDOM % 2)) = 0 ] && echo hv1 || echo hv2)
    [ "$to" != "$from" ] || to=hv3
    for third in hv1 hv2 hv3; do [ "$third" = "$from" ] || [ "$third" = "$to" ] || break; done
    wait_until 60 all_ready || note "move $n: the fleet is not ready"
    hurt=
    arm "$state"
    ask "${WAYS[n % ${#WAYS[@]}]}" || {
        note "move $n: there was no plan"
        echo "$n $state $fault no-plan - no 0 no" >>"$RESULTS"
        return 0
    }
    at_state "$state" || met=no
    fault_begin "$fault" "$from" "$to" "$guest" "$third"
    go_on "$from"
    go_on "$to"
    began=$(date +%s%3N)
    if [ "$fault" != destination-power-dead ]; then
        lasts=$((2000 + RANDOM % 6000))
        [[ $fault != *-long ]] || lasts=$((lasts + 8000)) # beyond any keepalive
        pause_ms $lasts
        fault_end "$fault"
        began=$(date +%s%3N)
    fi
    wait_until $((END_WITHIN + 60)) plan_ended "$plan" "$third" || note "move $n: plan $plan does not end"
    took=$(($(date +%s%3N) - began))
    [ "$fault" != destination-power-dead ] || fault_end "$fault"
    action=$(skein_on "$third" plan show "$plan" -o json | jq -r '.results[-1] | "\(.state): \(.message // "")"')
    lab link "$from" up
    lab link "$to" up
    # A guest that has lost its host starts again, and must not be judged in the middle of that.
    [[ $fault != *power* ]] || wait_until 20 eval 'rows_of "$guest" | has running' || :
    wait_until 20 eval 'judge_guest "$fault" && [ "$verdict" = well ]' || :
    judge_guest "$fault"
    tell_facts "$fault"
    echo "$n $state $fault $verdict $where $(intended "$fault" && echo yes || echo no) $took $met" >>"$RESULTS"
    note "move $n: $from -> $to, $fault at $state (met: $met): $verdict on $where after $took ms; ${action}"
    [[ $verdict != well || $action != NEEDS_OPERATOR*"has not released the VM"* ]] || restart_hung_guest
    [ "$(rows_of settler)" = "hv3 running" ] || start_again hv3 settler
    if [ "$verdict" = well ] && ! guest_is "$guest" "$where"; then
        start_again "$where" "$guest"
        echo "{\"fact\": \"operator\", \"vm\": \"$uuid\"}" >>"$WORK/facts"
    fi
}

REAL=$(readlink -f "${SKEIN_BUILD:-$REPO/build}")
hooked_agents
export SKEIN_BUILD=$WORK/hooked
AGENT_DISK=64 agents_of_own 3
guest=nomad third=hv3
lab guest add "$guest" --host hv1 --memory "$memory" --dirty 2 --wset 48 ${zstd:+--tag skein.migration=zstd,parallel=2}
lab guest add settler --host hv3 --memory 64
wait_until 30 guests_seen 2 hv3
uuid=$(virsh_on hv1 domuuid "$guest" | tr -d '[:space:]')
domain_facts "$guest" "$uuid" hv1 hv2 hv3 >"$WORK/facts"

order=()
for ((n = 1; n <= moves; n++)); do
    (((n - 1) % ${#STATES[@]})) || shuffle STATES
    (((n - 1) % ${#FAULTS[@]})) || shuffle FAULTS
    order+=("${STATES[(n - 1) % ${#STATES[@]}]} ${FAULTS[(n - 1) % ${#FAULTS[@]}]}")
done
n=0
for pair in "${order[@]}"; do
    ((SECONDS < minutes * 60)) || moves=$n
    ((n < moves)) || break
    n=$((n + 1))
    # shellcheck disable=SC2086
    one_move $n $pair
    grep -q "^$n .* well " "$RESULTS" || break # what is broken must be looked at first
done

count() { awk "$1 { n++ } END { print n + 0 }" "$RESULTS"; }
done_moves=$(count 1)
check "$moves moves were made" test "$done_moves" = "$moves"
for bad in lost doubled orphaned stopped no-plan; do
    check "0 $bad" test "$(count "\$4 == \"$bad\"")" = 0
done
late=$(count "\$7 > (\$3 ~ /dead/ ? ${END_WITHIN_DEAD}000 : ${END_WITHIN}000)")
check "every action ended within $END_WITHIN s after the fault ($END_WITHIN_DEAD s where it does not end)" test "$late" = 0
well=$(count '$6 == "yes"')
check "at least 90 % ended as intended ($well of $moves)" test $((well * 10)) -ge $((moves * 9))
in_journal='$2 !~ /^(running|ending)$/'
if (($(count "$in_journal") >= 3)); then
    check "the hook stopped an agent at a state of its journal" test "$(count "$in_journal && \$8 == \"yes\"")" -gt 0
fi
if ((moves >= 4 * ${#STATES[@]})); then # of each state as many moves, and one that came too late proves nothing
    unmet='' least=$((moves >= 20 * ${#STATES[@]} ? 10 : 1))
    for state in "${STATES[@]}"; do
        (($(count "\$2 == \"$state\" && \$8 == \"yes\"") >= least)) || unmet="$unmet $state"
    done
    check "each state of the journal was met by $least faults${unmet:+, but not:$unmet}" test -z "$unmet"
fi
nothing_broken() { # else with what is known of that plan
    "$REAL/tests/invariants" "$WORK/facts" >"$WORK/broken" 2>&1 && return
    cat "$WORK/broken"
    grep -F "\"$(grep -oE '[0-9a-f]{12}/' "$WORK/broken" | sed -n '1s|/||p')\"" "$WORK/facts"
    return 1
}
check "the checker of invariants finds nothing broken" nothing_broken
for host in hv1 hv2 hv3; do
    check "the audit of $host is intact" skein_on "$host" audit verify
done
