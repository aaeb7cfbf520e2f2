#!/usr/bin/env bash
# Several moves at once and in all ways, on four real hosts, while something fails at random: pre-copy with all that goes
# with it, post-copy, copied disks, definitions alone, a disk that goes to another pool, drains and their rollback. Agents,
# libvirtd, the planner and arriving QEMUs are killed, also while they recover, links cut, hosts' power lost. What libvirt of
# all hosts says afterwards is clean within a minute.
#
# usage: 68-mixed.sh [--moves N] [--seed S] [--faults "FAULT..."]
# (6 moves of seed 1; 100 in the nightly form, of a seed that it prints; it ends at the first round that is not clean)
#
# needs: lab curl sqlite3
# duration: 240
# timeout: 21600
# covers: agent/core/execution/ agent/io/libvirt/
# shellcheck disable=SC2046,SC2034,SC2086 # `as` and options are several words; lib/mesh.sh reads PEOPLE
set -eu
export SKEIN_LAB_QEMU_ROOT=1 # post-copy needs the machine's sysctl vm.unprivileged_userfaultfd otherwise
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/lab.sh"
. "$(dirname "$0")/../lib/mesh.sh"
. "$(dirname "$0")/../lib/fault.sh"

moves=6 seed=1
FAULTS=(agent libvirtd daemons link link-mesh link-migration deaf mute hang power power-silent planner again recovery qemu hang-agent)
[ "${SKEIN_TEST_FORM-}" != nightly ] || moves=100 seed=$(od -An -N2 -tu2 /dev/urandom | tr -d ' ')
while [ $# -gt 0 ]; do
    case $1 in
    --moves) moves=$2 ;;
    --seed) seed=$2 ;;
    --faults) read -ra FAULTS <<<"$2" ;;
    *) echo "68-mixed.sh: unknown argument '$1'" >&2 && exit 2 ;;
    esac
    shift 2
done
note "again: ${0##*/} --moves $moves --seed $seed"
RANDOM=$seed

hosts=(hv1 hv2 hv3 hv4)
RATE=100mbit # so that moves last for some seconds
printf '%s\n' "policies = { active = [ ]; evaluate_interval_s = 1; };" "capacity = { cpu_overcommit = 50.0; };" \
    "limits = { total = 6; inflow_per_host = 4; outflow_per_host = 4; };" >"$WORK/settings"
lab_of_own 4 --agents --agent-config "$WORK/settings"
PEOPLE=${SKEIN_LAB_ROOT:-/var/lib/skein-lab}/$SKEIN_LAB/people
at_exit keep_logs
wait_until 20 has_planner hv1

# ---- guests, by what may be done with them
guests=(pre1 pre2 post1 post2 pool1 off1 disk1 disk2)
declare -A starts sums hit
for host in "${hosts[@]}"; do lab link "$host" $RATE --net migration; done
new_guest() { # GUEST HOST
    case $1 in
    pre*) lab guest add "$1" --host "$2" --memory 64 --dirty 4 --wset 24 ;;
    post1) lab guest add "$1" --host "$2" --memory 96 --dirty 30 --wset 40 --meta postcopy_allowed=yes ;;
    post2) lab guest add "$1" --host "$2" --memory 96 --dirty 4 --wset 40 --meta postcopy_allowed=yes ;;
    *) lab guest add "$1" --host "$2" --memory 32 --dirty 2 --wset 8 ;;
    esac
    starts[$1]=1
}
new_guest pre1 hv1
new_guest pre2 hv2
new_guest post1 hv3
new_guest post2 hv4
new_guest pool1 hv1
new_guest off1 hv2
virsh_on hv2 destroy off1 >/dev/null
IMAGES=/var/lib/libvirt/images
for guest in disk1 disk2; do # vdb is on its host only, with something in it
    host=hv$((${guest#disk} + 2))
    new_guest "$guest" $host
    sums[$guest]=$(lab exec $host sh -c "head -c 12M /dev/urandom >$IMAGES/$guest.raw && sha256sum <$IMAGES/$guest.raw")
    virsh_on $host attach-disk "$guest" "$IMAGES/$guest.raw" vdb --live --config --driver qemu --subdriver raw --cache none >/dev/null
done
check "all guests are seen" wait_until 30 guests_seen 7 hv1

pick() { # ONE...: sets picked to one of them
    local n=$((RANDOM % $# + 1))
    picked=${!n}
}

# how_of GUEST: sets picked to how it moves this time
how_of() {
    case $1 in
    pre*) pick "" --xbzrle "--parallel 3" "--bandwidth 6" --no-auto-converge ;;
    post1) pick "--mode postcopy" "--mode postcopy-after-precopy" ;;
    post2) pick "--mode postcopy" "--mode postcopy-after-precopy" "" --xbzrle ;;
    disk*) pick --copy-storage "--copy-storage --disks vdb" ;;
    off*) picked="--mode offline" ;;
    pool*) pick "--storage vda=local" "--storage vda=shared" ;;
    esac
}

# ---- what there is, by libvirt's own word

# In a host: "GUEST|HOST|STATE|JOB|BLOCK JOBS|EXPORTS|DEFINED" of each domain, "#file|HOST|NAME", "#reserved|HOST|N"
cat >"$WORK/look-at" <<'LOOK'
host=$1 ask=""
for vm in $(virsh -q list --all --name); do ask+="echo @@$vm@; domstate $vm --reason; dominfo $vm; "; done
for vm in $(virsh -q list --name); do
    ask+="echo @@$vm@; echo; domjobinfo $vm; echo block:; qemu-monitor-command $vm '{\"execute\": \"query-block-jobs\"}'; "
    ask+="echo nbd:; qemu-monitor-command $vm '{\"execute\": \"query-block-exports\"}'; "
done
[ -z "$ask" ] || virsh -q "$ask" 2>&1 | sed 's/^@@\([a-z0-9]*\)@/@@\1\n/; s/^\(block\|nbd\):/\1:\n/' | awk -v host="$host" '
    /^@@/ { vm = substr($0, 3); seen[vm]++; next }
    $0 != "" && !(vm in state) { state[vm] = $0 }
    /^Persistent:/ { own[vm] = $2 } /^Job type:/ { job[vm] = $3 }
    /^block:/ { what = 1 } /^nbd:/ { what = 2 }
    /"return":/ && !/"return":\[\]/ { if (what == 1) block[vm] = $0; else nbd[vm] = $0 }
    END { for (vm in seen) print vm "|" host "|" state[vm] "|" job[vm] "|" block[vm] "|" nbd[vm] "|" own[vm] }'
ls /var/lib/libvirt/images | sed "s/^/#file|$host|/"
curl -s --max-time 5 --unix-socket /run/skein/agent.sock http://localhost/metrics |
    sed -n "s/^skein_host_reservations /#reserved|$host|/p" | grep . || echo "#silent|$host"
LOOK
look() {
    local host
    for host in "${hosts[@]}"; do lab exec "$host" timeout 20 bash "$WORK/look-at" "$host" >"$WORK/look.$host" 2>/dev/null & done
    wait
    cat "$WORK"/look.hv? >"$WORK/look"
}
where_is() { awk -F'|' -v g="$1" '$1 == g { print $2 }' "$WORK/look"; }

# guest_problems GUEST: it has one place, no job is left, and it runs unless its host's power was lost
guest_problems() {
    local host state job block nbd defined rows
    rows=$(grep "^$1|" "$WORK/look") || rows=""
    [ "$(grep -c . <<<"$rows")" = 1 ] || { echo "$1 is not in one place: ${rows:-nowhere}" && return; }
    IFS='|' read -r _ host state job block nbd defined <<<"$rows"
    [[ $job =~ ^(None)?$ && -z $block$nbd ]] || echo "$1 on $host: left over: ${job/None/} $block $nbd"
    [ "$defined" = yes ] || echo "$1 on $host is not defined"
    [[ $1:$state == *:running* || $1:$state == off1:shut* || ($state == shut* && -n ${hit[$host]-}) ]] || echo "$1 on $host: $state"
}

# problems: what is not as it should be now that all is over, a line each
problems() {
    local plan guest
    ready || { echo "no agent knows a planner" && return; }
    for plan in $plans; do plan_ended "$plan" "$asked" || echo "plan $plan: $(plan_state "$plan" "$asked")"; done
    look
    awk -F'|' '$1 == "#silent" { print $2 " is silent" } $1 == "#reserved" && $3 != 0 { print $2 " has " $3 " reservations" }' "$WORK/look"
    for guest in "${guests[@]}"; do lost "$guest" || guest_problems "$guest"; done
}
# What has gone on at one host, and left memory at another, is lost with the power of either: an operator is called.
lost() {
    [[ $1 == post* && ${#hit[@]} -gt 0 ]] && outcomes | has " $1 migrate .* NEEDS_OPERATOR .*\[..*\]"
}
# starts_by_skein GUEST: how often Skein has started it again after its host lost power
starts_by_skein() {
    skein_on "$asked" history "$1" --limit 1000 -o json | jq '[.records[] | select(.event == "start" and .state == "SUCCEEDED")] | length'
}
ready() { # sets asked to a host that knows who plans
    for asked in "${hosts[@]}"; do ! has_planner "$asked" 2>/dev/null || return 0; done
    return 1
}

# Each beats in the copy that was started as often as we know, and copied disks hold what they held.
all_alive() {
    local guest host bad=0
    for guest in "${guests[@]}"; do
        host=$(where_is "$guest")
        ! lost "$guest" && grep -q "^$guest|$host|running" "$WORK/look" || continue
        lab guest counter "$guest" -o json | tee "$WORK/beat" |
            jq -e ".starts == ${starts[$guest]} + $(starts_by_skein "$guest") and .overlaps == 0 and .silent_ms < 5000" >/dev/null ||
            { bad=1 && echo "$guest on $host, started ${starts[$guest]} times: $(cat "$WORK/beat")"; }
        [[ $guest != disk* ]] || [ "$(lab exec "$host" sh -c "sha256sum <$IMAGES/$guest.raw")" = "${sums[$guest]}" ] ||
            { bad=1 && echo "the disk of $guest on $host is not what it was"; }
    done
    return $bad
}

# ---- what is asked for; each leaves a file asked.* with the plan

ask_one() { # GUEST OPTIONS...
    local plan try
    for try in 1 2 3; do
        ! skein_on "$asked" migrate "${@:2}" -o json $(as operator) >"$WORK/answer.$1" 2>"$WORK/refused.$1" || break
        sleep 1
    done
    plan=$(jq -r '.plan // empty' "$WORK/answer.$1")
    if [ -n "$plan" ] && skein_on "$asked" plan approve "$plan" --yes $(as approver) >/dev/null 2>"$WORK/refused.$1"; then
        echo "$plan" >"$WORK/asked.$1"
    else
        note "not asked for: $1: $(tr '\n' ' ' <"$WORK/refused.$1")"
    fi
}
ask_some() { # two to four guests go somewhere else, by a plan of each
    local guest from some count=$((RANDOM % 3 + 2)) order=$RANDOM # here: a subshell has random numbers of its own
    some=$(printf '%s\n' "${guests[@]}" | shuf -n $count --random-source=<(yes $order))
    for guest in $some; do
        from=$(where_is "$guest") picked=$from
        while [ "$picked" = "$from" ]; do pick "${hosts[@]}"; done
        [ "$guest" != pool1 ] || picked=""
        involved+=("$from" "${picked:-$from}")
        set -- "$guest" $picked
        how_of "$guest"
        round+=" $* $picked;"
        ask_one "$guest" $picked "$@" &
    done
}
ask_drain() { # of the host with most to move; sets drained
    drained=$(awk -F'|' '$1 !~ /^(#|disk)/ && $3 ~ /^running/ { print $2 }' "$WORK/look" | sort | uniq -c | sort -rn | awk 'NR == 1 { print $2 }')
    involved=("${hosts[@]}") round=" drain $drained"
    skein_on "$asked" drain --concurrency 4 "$drained" $(as operator) >/dev/null 2>&1 || return 0
    wait_until 5 plan_waits "$asked" || return 0
    skein_on "$asked" plan approve "$(cat "$WORK/plan")" --yes --rollback $(as approver) >/dev/null 2>&1 && cp "$WORK/plan" "$WORK/asked.drain"
}
ask_back() { # what the drain moved comes home
    involved=("${hosts[@]}") round=" rollback $back"
    skein_on "$asked" plan rollback "$back" --yes -o json $(as operator) 2>/dev/null | jq -r '.plan // empty' | grep . >"$WORK/asked.back" ||
        rm "$WORK/asked.back"
    back=""
}

# ---- what fails
restart() { lab kill "$1" "$2" && sleep "$3" && lab start "$1" "$2"; }
kill_arriving() { # HOST: the QEMU of a guest that is arriving there, stopped first so that it is not one that has arrived
    # shellcheck disable=SC2016
    lab exec "$1" bash -c 'for vm in $(virsh -q list --name --state-paused); do
        pid=$(cat "/run/libvirt/qemu/$vm.pid") && kill -STOP "$pid"
        case $(virsh domstate "$vm" --reason) in *"(migration)"*) kill -KILL "$pid" ;; *) kill -CONT "$pid" ;; esac; done'
}
fail_once() { # FAULT HOST SECONDS OTHER
    case $1 in
    planner) ready && restart "$(planner_seen_by "$asked")" agent "$3" ;;
    again) restart "$2" agent 0 && sleep 0.5 && restart "$2" agent 0 && sleep 1.5 && restart "$2" agent 0 ;;
    recovery) restart "$2" agent 0 && sleep 0.7 && restart "$4" libvirtd 0.5 ;;
    qemu) kill_arriving "$2" ;;
    hang-agent) lab exec "$2" sh -c "kill -STOP \$(cat /run/agent.pid); sleep $(($3 + 6)); kill -CONT \$(cat /run/agent.pid)" ;;
    *)
        fault_begin "source-$1" "$2" "" "" ""
        sleep "$3"
        fault_end "source-$1"
        lab link "$2" $RATE --net migration
        ;;
    esac
}

# ---- a round

# What came of it, a line an action: "PLAN VM TYPE FROM TO STATE MESSAGE [EVIDENCE]"
outcomes() {
    local plan
    for plan in $plans; do
        skein_on "$asked" plan show "$plan" -o json | jq -r '.id as $p | (.results // []) as $r | .body.steps[].actions[] | . as $a |
            $r[] | select(.action == $a.id) | "\($p) \($a.vm) \($a.type) \($a.from) \($a.to) \(.state) \(.message // "") [\(.evidence // "")]"'
    done
}
# Home, shut off, is as intended where the host's power was lost before the VM had left; so is a disk that is there already.
intended() {
    local guest from state rest
    while read -r _ guest _ from _ state rest; do
        [ "$state" = SUCCEEDED ] || lost "$guest" </dev/null || [[ $rest == *"already"* || ($rest == *"shut off"* && -n ${hit[$from]-}) ]] || continue
        echo
    done | wc -l
}
# As an operator would: who lost his host's power is started again, copies that are left are removed.
put_right() {
    local guest host at state
    for guest in "${guests[@]}"; do
        if lost "$guest"; then
            lab guest remove "$guest" && new_guest "$guest" "${hosts[0]}" && continue
        fi
        IFS='|' read -r _ at state _ < <(grep "^$guest|" "$WORK/look")
        if [[ $guest != off1 && $state == shut* ]]; then
            if virsh_on "$at" start "$guest" >/dev/null; then
                starts[$guest]=$((starts[$guest] + 1))
            else
                wait_until 20 guest_is "$guest" "$at" # Skein was faster
            fi
        fi
        for host in "${hosts[@]}"; do
            [[ $guest != disk* || $host == "$at" ]] || lab exec "$host" rm -f "$IMAGES/$guest.raw"
        done
    done
    for plan in $(plans_in PENDING_APPROVAL "$asked"); do
        skein_on "$asked" plan reject "$plan" --yes $(as approver) >/dev/null 2>&1 || :
    done
    [ -z "$drained" ] || { skein_on "$asked" host cordon "$drained" $(as operator) && skein_on "$asked" host uncordon "$drained" $(as operator); } >/dev/null
    look
}

# The findings, each libvirtd's log, and the stacks of every QEMU whose monitor is busy. Stacks with qmp_blockdev_add and
# nbd_receive_negotiate show the deadlock of docs/reference/qemu-defects.md, which a fault can hit by chance.
note_evidence() {
    local host
    {
        skein_on "$asked" status || :
        for host in "${hosts[@]}"; do
            echo "libvirt on $host:"
            lab logs "$host" libvirtd | tail -n 15
            # shellcheck disable=SC2016
            lab exec "$host" timeout 60 bash -c 'for vm in $(virsh -q list --name); do
                control=$(virsh -q domcontrol "$vm")
                echo "$vm: $(virsh -q domstate --reason "$vm"), monitor: $control"
                [ "$control" = ok ] || gdb -p "$(cat "/run/libvirt/qemu/$vm.pid")" -batch -ex "thread apply all bt 16" | grep "^#\|^Thread"
            done' || :
        done
    } 2>&1 | sed 's/^/#   /'
}

one_round() {
    local involved=() round="" failed="" drained="" i fault host other seconds began left
    hit=()
    rm -f "$WORK"/asked.*
    ready
    case $((RANDOM % 5)) in
    0) ask_drain ;;
    1) if [ -n "$back" ]; then ask_back; else ask_some; fi ;;
    *) ask_some ;;
    esac
    for ((i = RANDOM % 2; i < 2; i++)); do
        pick "${FAULTS[@]}" && fault=$picked
        pick "${involved[@]}" && host=$picked
        pick "${involved[@]}" && other=$picked
        seconds=$((RANDOM % 6))
        sleep "$((RANDOM % 5)).$((RANDOM % 10))"
        [[ $fault != power* ]] || hit[$host]=1
        failed+=" $fault of $host for $seconds s;"
        fail_once "$fault" "$host" "$seconds" "$other" >"$WORK/fault" 2>&1 || note "$fault: $(tail -n 1 "$WORK/fault")"
    done
    began=$SECONDS
    wait
    plans=$(cat "$WORK"/asked.* 2>/dev/null || :)
    while left=$(problems) && [ -n "$left" ] && ((SECONDS - began < END_WITHIN)); do sleep 1; done
    note "asked for:$round failed:$failed clean after $((SECONDS - began)) s"
    outcomes | tee "$WORK/outcomes" | sed 's/^/#   /'
    cat "$WORK/outcomes" >>"$WORK/all"
    total=$(wc -l <"$WORK/all") good=$((good + $(intended <"$WORK/outcomes")))
    [ -z "$left" ] || { note "after a minute:" "$left" && note_evidence && return 1; }
    all_alive >"$WORK/dead" || { sed 's/^/# /' "$WORK/dead" && note_evidence && return 1; }
    [ -z "$drained" ] || back=$(cat "$WORK/asked.drain" 2>/dev/null || :)
    put_right
}

END_WITHIN=60 total=0 good=0 back="" rounds=0
: >"$WORK/all"
look
clean=yes
while ((total < moves && rounds < 3 * moves)) && [ $clean = yes ]; do
    rounds=$((rounds + 1))
    one_round || clean=no
done
check "after each fault all ended within $END_WITHIN s, and nothing was lost, doubled or left over" test $clean = yes
check "$total moves were made" test "$total" -ge "$moves" -o $clean = no
check "at least 90 % ended as intended ($good of $total)" test $((good * 10)) -ge $((total * 9))
# ... but for what post-copy lost with a host's power
operators=$(grep -v " post. " "$WORK/all" | grep -c " NEEDS_OPERATOR " || :)
check "at most 1 % need an operator ($operators)" test $((operators * 100)) -le "$total"
for host in "${hosts[@]}"; do
    check "the audit of $host is intact" skein_on "$host" audit verify
done
