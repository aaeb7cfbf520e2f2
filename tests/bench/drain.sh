#!/usr/bin/env bash
# Empties a host with a plain virsh loop, with the best virsh options of a grid, and with skein drain and its defaults.
# All three run on the same three lab hosts, with new guests for each measurement. Run it as root.
#
# usage: drain.sh [--rounds N] [--only loop|best|skein]... [--grid "AT_ONCE:OPTION ..."] [--mbps N] [--list] [SCENARIO...]
#
# The grid only selects the best virsh. Each round (default: 3) then measures the contestants in turn,
# and the summary has the medians. The loop runs only if a target refers to it, or with --only loop.
# --mbps replaces the speed of the link. A slower link keeps a busy machine's CPUs from deciding the result.
# A scenario takes three to eight minutes. Without arguments, all scenarios run.
# shellcheck disable=SC2046,SC2207,SC2034,SC2016 # `as` prints several words; lib/mesh.sh reads PEOPLE; hosts expand their commands
set -eu
. "$(dirname "$0")/../e2e/lib/lib.sh"
. "$(dirname "$0")/../e2e/lib/lab.sh"
. "$(dirname "$0")/../e2e/lib/mesh.sh"

# MBPS 0 is an unshaped link. MIB is the data in each guest, DIRTY the MiB/s that it writes, and DISK its local disk in MiB.
SCENARIOS="\
NAME         DEBIAN13 MBPS GUESTS MIB DIRTY DISK CONTENTS
small-12     none     200  8      48  0     0    real
small-13     all      200  8      48  0     0    real
small-mixed  hv2,hv3  200  8      48  0     0    real
many-12      none     200  20     24  0     0    real
large-12     none     200  2      240 0     0    real
large-13     all      200  2      240 0     0    real
busy-12      none     200  4      64  6     0    real
busy-13      all      200  4      64  6     0    real
disks-13     all      200  4      48  0     48   real
noise-13     all      200  4      48  0     48   random
random-13    all      200  8      80  0     0    random
unshaped-12  none     0    8      48  0     0    real
unshaped-13  all      0    8      48  0     0    real"
GUEST_OWN_MIB=4
DOWNTIME_LIMIT_MS=500 # Skein's default

declare -A OPTIONS=(
    [plain]=""
    [xbzrle]="--compressed --comp-methods xbzrle"
    [parallel]="--parallel --parallel-connections 2"
    [zstd1]="--parallel --parallel-connections 1 --compressed --comp-methods zstd --comp-zstd-level 1"
    [zstd3]="--parallel --parallel-connections 1 --compressed --comp-methods zstd --comp-zstd-level 3"
)

rounds=3 chosen_contestants=() chosen_grid="" chosen_mbps="" names=()
while (($# > 0)); do
    case $1 in
    --rounds) rounds=$2 && shift ;;
    --only) chosen_contestants+=("$2") && shift ;;
    --grid) chosen_grid=$2 && shift ;;
    --mbps) chosen_mbps=$2 && shift ;;
    --list) echo "$SCENARIOS" && exit ;;
    *) names+=("$1") ;;
    esac
    shift
done
((${#names[@]} > 0)) || mapfile -t names < <(awk 'NR > 1 { print $1 }' <<<"$SCENARIOS")

# ---- guests ----

# write_contents FILE SEED MIB: random bytes, or this machine's programs and text files in equal parts. As in a page cache,
# each file starts on a new page.
write_contents() {
    if [ "$contents" = random ]; then
        head -c "$3M" /dev/urandom >"$1"
        return
    fi
    python3 - "$@" <<'END'
import glob, os, random, sys
size = int(sys.argv[3]) << 20
with open(sys.argv[1], "wb") as out:
    for end, patterns in ((size // 2, ["/usr/bin/*", "/usr/lib/*/*.so*"]),
                          (size, ["/usr/include/**/*.h", "/usr/lib/python3*/**/*.py", "/usr/share/perl*/**/*.p[lm]"])):
        paths = sorted(p for g in patterns for p in glob.glob(g, recursive=True) if os.path.isfile(p) and not os.path.islink(p))
        random.Random(sys.argv[2]).shuffle(paths)
        while out.tell() < end:
            paths.append(paths.pop(0))
            with open(paths[-1], "rb") as source:
                data = source.read(min(end - out.tell(), 4 << 20))
            out.write(data + bytes(-len(data) % 4096))
END
}

add_guest() { # NUMBER
    local image=/var/lib/libvirt/images/g$1.raw
    lab guest add "g$1" --host hv1 --memory $((mib + GUEST_OWN_MIB)) --wset $((mib - 1)) --dirty "$dirty" --contents "$WORK/memory$1"
    ((disk > 0)) || return 0
    lab exec hv1 cp "$WORK/disk" "$image"
    virsh_on hv1 attach-disk "g$1" "$image" vdb --subdriver raw --persistent >/dev/null
    virsh_on hv1 pool-refresh local >/dev/null
}

# The agents average the CPU usage over about 10 s. Until the boot has left that average, the source counts as busy.
guests_have_booted() { skein_on hv2 vm list -o json | jq -e '[.vms[].cpu_used_cores] | all(. != null) and add < 0.9' >/dev/null; }

add_guests() { # every scenario has an even number of guests
    local i
    for ((i = 1; i <= guests; i += 2)); do
        add_guest "$i" &
        add_guest $((i + 1))
        wait $!
    done
    wait_until 20 guests_seen "$guests" hv2
    sleep 1 # the last guests are still loading their data
}

# The agents measure one guest after another, which they would have done long before a real drain.
let_guests_settle() {
    wait_until 30 dirty_rates_known hv1
    ((dirty > 0)) || wait_until 90 guests_are_idle hv1
    wait_until 90 guests_have_booted
}

remove_guests() {
    local host
    for host in hv1 hv2 hv3; do
        lab exec "$host" sh -c 'virsh -q list --name | xargs -r -P 8 -I @ virsh -q "destroy @; undefine @"
            rm -f /var/lib/libvirt/images/g*; virsh -q pool-refresh local' >/dev/null
    done
    rm -r "$LAB_STATE"/guests/g* "$LAB_STATE"/shared/g*.raw
    wait_until 20 guests_seen 0 hv2
}

# ---- the contestants; each writes its start and end to $WORK/times ----

timed() { # COMMAND...
    lab exec hv1 bash -c 'echo "$EPOCHREALTIME" >"$0" && "$@" >"$0.log" 2>&1 && echo "$EPOCHREALTIME" >>"$0"' "$WORK/times" "$@" ||
        { cat "$WORK/times.log" >&2 && return 1; }
}

prepare_virsh() { # AT_ONCE:OPTION
    local i to options=${OPTIONS[${1#*:}]}
    ((disk == 0)) || options+=" --copy-storage-all --migrate-disks vdb"
    ((dirty == 0)) || [ "$1" = 1:plain ] || options+=" --auto-converge"
    for ((i = 1; i <= guests; i++)); do
        to=$((2 + i % 2))
        echo "g$i qemu+tls://hv$to/system tcp://10.78.0.$to --live --p2p --tls --persistent --undefinesource $options" | xargs
    done >"$WORK/migrations"
    command=(xargs -a "$WORK/migrations" -L 1 -P "${1%:*}" timeout 120 virsh -q migrate)
    forecast_ms=null
}

prepare_skein() {
    skein_on hv1 drain hv1 $(as operator) >/dev/null
    wait_until 20 plan_waits hv1
    plan=$(cat "$WORK/plan")
    skein_on hv1 plan show "$plan" -o json >"$WORK/plan.json"
    [ "$(jq '[.body.steps[].actions[]] | length' "$WORK/plan.json")" = "$guests" ] ||
        { skein_on hv1 plan show "$plan" >&2 && return 1; }
    forecast_ms=$(jq .body.predicted.makespan_ms "$WORK/plan.json")
    note "plan: $(jq -c '[.body.steps[].actions | [length, (.[0].parameters | {concurrent, zstd_level, compression, parallel} | del(..|nulls))]]' "$WORK/plan.json")"
    command=(skein plan approve "$plan" --yes --wait $(as approver))
}

# The command's own end would include the period in which it polls the plan.
finish_skein() {
    skein_on hv1 report "$plan" -o json >"$WORK/report"
    sed -i 2d "$WORK/times"
    date -d "$(jq -r '[.moves[].ended_at] | max' "$WORK/report")" +%s.%N >>"$WORK/times"
    skein_on hv1 host cordon hv1 $(as operator) >/dev/null
}

# ---- measuring ----

cpu_ticks() {
    local host
    for host in hv1 hv2 hv3; do
        lab exec "$host" sh -c 'cat /proc/[0-9]*/stat 2>/dev/null || :'
    done | sed 's/.*) //' | awk '{ sum += $12 + $13 + $14 + $15 } END { print sum }'
}

# Prints the time and the bytes sent 20 times a second, for as long as $WORK/sampling exists.
sample_link() {
    lab exec hv1 bash -c 'exec 3<> <(:); while [ -e "$0" ]; do
        read -r bytes </sys/class/net/eth1/statistics/tx_bytes; echo "$EPOCHREALTIME $bytes"; read -rt 0.05 -u 3; done; :' "$WORK/sampling"
}

# Unlike the interface's counter, the shaper's counter includes the headers of every TCP segment.
shaped_bytes() { lab exec hv1 tc -s qdisc show dev eth1 | awk '$1 == "Sent" { print $2; exit }'; }

# The link counts as idle in a sample with less than 64 KiB.
link_figures() { # START
    awk -v start="$1" 'NR == 1 { first = $2 }
        NR > 1 && $2 - bytes >= 65536 { if (busy == "") begin = time - start; else if (time - busy > gap) gap = time - busy; busy = $1 }
        { time = $1; bytes = $2 }
        END { printf "{\"bytes\": %.0f, \"first_byte_s\": %.2f, \"gap_s\": %.2f}", bytes - first, begin, gap }' "$WORK/samples"
}

longest_downtime() {
    local host
    for host in hv2 hv3; do
        lab exec "$host" sh -c 'for vm in $(virsh -q list --name); do virsh domjobinfo "$vm" --completed; done'
    done | awk -v n="$guests" '/^Total downtime/ { seen++; if ($3 > most) most = $3 } END { print most + 0; exit seen != n }'
}

# measure NAME SETTING: adds a line to $WORK/results. SETTING is skein or AT_ONCE:OPTION.
measure() {
    local command forecast_ms ticks sampler downtime shaped
    add_guests
    [ "$1" = grid ] || let_guests_settle
    if [ "$2" = skein ]; then prepare_skein; else prepare_virsh "$2"; fi
    touch "$WORK/sampling"
    sample_link >"$WORK/samples" &
    sampler=$!
    shaped=$(shaped_bytes)
    ticks=$(cpu_ticks)
    timed "${command[@]}"
    rm "$WORK/sampling"
    wait "$sampler"
    ticks=$(($(cpu_ticks) - ticks))
    shaped=$(($(shaped_bytes) - shaped))
    [ "$2" != skein ] || finish_skein
    downtime=$(longest_downtime)
    link_figures "$(sed -n 1p "$WORK/times")" | jq -c --arg name "$1" --arg setting "$2" --slurpfile times "$WORK/times" \
        --argjson mbps "$mbps" --argjson shaped "$shaped" --argjson cpu "$ticks" --argjson downtime "$downtime" --argjson forecast "$forecast_ms" \
        --argjson load "$(cut -d ' ' -f 1 /proc/loadavg)" 'def rounded: . * 100 | round / 100;
        {name: $name, setting: $setting, s: ($times[1] - $times[0] | rounded), mib: (.bytes / 1048576 | round),
         link_s: (if $mbps > 0 then $shaped * 8 / $mbps / 1e6 | rounded else null end), downtime_ms: $downtime,
         cpu_s: ($cpu / 100), first_byte_s, gap_s, forecast_s: (if $forecast then $forecast / 1000 | rounded else null end), load: $load}' \
        >>"$WORK/results"
    note "$(tail -n 1 "$WORK/results")"
    remove_guests
    [ "$2" != skein ] || skein_on hv1 restore --no-return hv1 $(as operator) >/dev/null
}

# On an unshaped link, the runs of one setting differ more than the settings do, so a single run could select a slow setting.
try_setting() {
    local run
    for ((run = 0; run < (mbps > 0 ? 1 : 3); run++)); do
        measure grid "$1"
    done
}

fastest_setting() { jq -rs 'group_by(.setting) | map(sort_by(.s) | .[length / 2 | floor]) | min_by(.s).setting' "$WORK/results"; }

# Compares the options with four guests at a time, and then the other concurrencies with the fastest option. Options that cannot
# win are left out: xbzrle for idle guests, and on a slow link several connections, or none of zstd for compressible memory.
search_grid() {
    local at_once option first=$((guests < 4 ? guests : 4)) options=(plain) others=(2 8)
    if [ "$debian13" = all ]; then
        options+=(zstd1)
        ! loop_has_target || options=(zstd1 zstd3)
    fi
    ((mbps > 0)) || options+=(parallel)
    if ((dirty > 0)); then
        [ "$debian13" = all ] || options+=(xbzrle)
        first=2 others=(1 4)
    fi
    for option in "${options[@]}"; do
        try_setting "$first:$option"
    done
    option=$(fastest_setting)
    for at_once in "${others[@]}"; do
        ((at_once > guests || at_once == first)) || try_setting "$at_once:${option#*:}"
    done
}

loop_has_target() { [ "$debian13" = all ] && [ "$contents" = real ] && ((mbps > 0)); }

holds() { jq -e "$1" "$WORK/medians" >/dev/null; }

judge() {
    jq -s 'def median: sort | .[(length - 1) / 2 | floor];
        map(select(.name != "grid")) | group_by(.name) | map(. as $runs | {key: .[0].name, value: (.[0]
            | with_entries(.key as $k | .value = ($runs | map(.[$k]) | if $k == "downtime_ms" then max else median end)))})
        | from_entries' "$WORK/results" >"$WORK/medians"
    jq -c '.[]' "$WORK/medians" | sed "s/^/# $name, median: /"
    holds '.skein' || return 0
    check "$name: no downtime exceeds Skein's limit" holds ".skein.downtime_ms <= $DOWNTIME_LIMIT_MS"
    check "$name: the forecast is within 15 %" holds '.skein | (.forecast_s - .s | fabs) <= 0.15 * .s'
    check "$name: the link is never idle for 0.5 s" holds '.skein.gap_s < 0.5'
    if holds .best; then
        check "$name: at most 1.05 times the best virsh" holds '.skein.s <= 1.05 * .best.s'
    fi
    if [ "$contents" = random ]; then
        check "$name: at most 1.08 times the transfer time" holds '.skein.s <= 1.08 * .skein.link_s'
    elif loop_has_target && holds .loop; then
        check "$name: at most 0.6 times the plain loop" holds '.skein.s <= 0.6 * .loop.s'
    fi
}

run_scenario() {
    local i host setting contestant best contestants=(skein best)
    ! loop_has_target || contestants+=(loop)
    ((${#chosen_contestants[@]} == 0)) || contestants=("${chosen_contestants[@]}")
    echo 'policies = { active = [ ]; }; capacity = { cpu_overcommit = 8.0; };' >"$WORK/settings"
    lab up --hosts 3 --agents --agent-config "$WORK/settings" --debian13 "${debian13#none}"
    wait_until 20 has_planner hv1
    ((disk == 0)) || wait_until 20 skein_on hv1 config set storage.local drain $(as admin) >/dev/null
    for host in hv1 hv2 hv3; do
        ((mbps == 0)) || lab link $host "${mbps}mbit" --net migration
    done
    for ((i = 1; i <= guests; i++)); do
        write_contents "$WORK/memory$i" "$i" "$mib"
    done
    ((disk == 0)) || write_contents "$WORK/disk" 0 "$disk"
    : >"$WORK/results"
    if [[ ${contestants[*]} == *best* ]]; then
        [ -n "$chosen_grid" ] || search_grid
        for setting in $chosen_grid; do
            try_setting "$setting"
        done
        best=$(fastest_setting)
    fi
    for ((i = 0; i < rounds; i++)); do
        for contestant in "${contestants[@]}"; do
            case $contestant in
            loop) measure loop 1:plain ;;
            best) measure best "$best" ;;
            *) measure skein skein ;;
            esac
        done
    done
    judge
    lab down
}

export SKEIN_LAB=${SKEIN_LAB:-bench-$$}
LAB_STATE=${SKEIN_LAB_ROOT:-/var/lib/skein-lab}/$SKEIN_LAB
PEOPLE=$LAB_STATE/people
at_exit lab down
for name in "${names[@]}"; do
    read -r _ debian13 mbps guests mib dirty disk contents < <(awk -v name="$name" '$1 == name' <<<"$SCENARIOS") ||
        { echo "unknown scenario '$name'; see --list" >&2 && exit 2; }
    mbps=${chosen_mbps:-$mbps}
    run_scenario
done
