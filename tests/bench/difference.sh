#!/usr/bin/env bash
# Moves a running VM with a local disk of random data between two lab hosts, with virsh --copy-storage-all and with Skein.
# Prints the times, their ratios, the data on the link, the guest's pause and the peak memory. Run it as root.
#
# usage: [STEPS="virsh first back cold changed"] difference.sh [DATA_MIB [MBIT [FORMAT]]]    (default: 4096 MiB, 200 Mbit/s, qcow2)
#
# first: the destination has no copy. back: 2 % of the blocks have changed. cold: the same with a cold page cache at 1 Gbit/s.
# Its bound is the sum of a local read, the changes and the memory, and all its figures are medians of three rounds.
# Both hosts share one disk and read at once in a move, so they also do for the bound. The ratio to a read alone is printed too.
# fast: a first move at 10 Gbit/s, which only prepares the later steps quickly.
# changed: all blocks differ. Skein's time lasts from the approval until the plan has ended.
# To compare the memory for two sizes quickly, use STEPS="fast back".
# shellcheck disable=SC2046,SC2016 # `as` prints several words; the hosts' shells expand their scripts
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../e2e/lib/lib.sh"
# shellcheck source=tests/e2e/lib/lab.sh
. "$(dirname "$0")/../e2e/lib/lab.sh"
# shellcheck source=tests/e2e/lib/mesh.sh
. "$(dirname "$0")/../e2e/lib/mesh.sh"
# shellcheck source=tests/e2e/lib/difference.sh
. "$(dirname "$0")/../e2e/lib/difference.sh"

DATA_MIB=${1:-4096} MBIT=${2:-200} FORMAT=${3:-qcow2} STEPS=${STEPS:-virsh first back cold changed}
MEMORY_MIB=32
here=hv1 there=hv2

now_ms() { echo $((${EPOCHREALTIME/./} / 1000)); }
set_links() { for host in hv1 hv2; do lab link "$host" "$1mbit"; done; }
link_mib() { on $here 'cat /proc/net/dev' | awk 'NR > 2 && $1 != "lo:" { sum += $2 + $10 } END { print int(sum / 1048576) }'; }
daemons() { on "$1" 'for pid in $(pgrep "^(skein-hostd|libvirtd)"); do cat /proc/$pid/'"$2; done"; }
written_mib() { daemons $there io | awk '/^wchar/ { sum += $2 } END { print int(sum / 1048576) }'; }
peak_mib() { on "$1" 'for pid in $(pgrep "^'"$2"'"); do cat /proc/$pid/status; done' | awk '/^VmHWM/ { sum += $2 } END { print int(sum / 1024) }'; }
peaks() { echo "skein-agent $(peak_mib "$1" skein-agent), skein-hostd $(peak_mib "$1" skein-hostd), libvirtd $(peak_mib "$1" libvirtd)"; }
cpu_ms() { { daemons hv1 stat && daemons hv2 stat; } | awk -v tick="$(getconf CLK_TCK)" '{ sum += $14 + $15 } END { print int(sum * 1000 / tick) }'; }
swap_hosts() { read -r here there <<<"$there $here"; }
drop_cache() { on "$1" 'for file in db $(compgen -G ".skein-copies/*.kept" || :); do [ ! -e $file ] || { sync $file; dd if=$file iflag=nocache count=0 status=none; }; done'; }

# Writes 4 KiB to 2 % of the blocks of 64 KiB, through the running QEMU.
change_blocks() {
    local i pattern=$((RANDOM % 255 + 1))
    for ((i = 1; i <= DATA_MIB * 16 / 50; i++)); do
        echo "qemu-monitor-command db --hmp 'qemu-io -d /machine/peripheral/virtio-disk0/virtio-backend \"write -q -P $pattern $(((i * 50 - 1) << 16)) 4k\"'"
    done | virsh_on $here >/dev/null
}

move() { # NAME: sets took_ms, sent_mib and wrote_mib
    local began link written cpu
    wait_until 60 ask db $there
    link=$(link_mib) written=$(written_mib) cpu=$(cpu_ms) began=$(now_ms)
    approve --wait=7200 >/dev/null
    took_ms=$(($(now_ms) - began)) sent_mib=$(($(link_mib) - link)) wrote_mib=$(($(written_mib) - written))
    echo "$1: $took_ms ms${virsh_ms:+, $((took_ms * 1000 / virsh_ms)) per mille of virsh}, $sent_mib MiB on the link, $wrote_mib MiB written," \
        "CPU $(($(cpu_ms) - cpu)) ms, pause $(moved_mib downtime_ms) ms"
    echo "  peak memory in MiB on the source: $(peaks $here); on the destination: $(peaks $there)"
    swap_hosts
}
check_ratio() { [ -z "$virsh_ms" ] || check "$1" test $((took_ms * 100)) -le $((virsh_ms * $2)); }

step_virsh() {
    on $there "qemu-img create -q -f $FORMAT db ${DATA_MIB}M"
    local began
    began=$(now_ms)
    migrate_by_virsh db $here $there --copy-storage-all --tls-destination $there >/dev/null
    virsh_ms=$(($(now_ms) - began))
    echo "virsh: $virsh_ms ms, pause $(virsh_on $there domjobinfo db --completed | awk '/^Total downtime/ { print $3 }') ms"
    on $here "rm db"
    swap_hosts
}

step_first() {
    move "a first move"
    check_ratio "a first move takes at most 1.1 times as long as virsh" 110
}

step_fast() {
    set_links 10000
    virsh_ms='' move "a first move, 10 Gbit/s"
    set_links "$MBIT"
}

step_back() {
    change_blocks
    move "back, 2 % changed"
    check_ratio "a move back takes at most 0.1 of virsh's time" 10
    check "it sends at most 5 % of the disk" test $((sent_mib * 20)) -le "$DATA_MIB"
    check "and writes at most 5 %" test $((wrote_mib * 20)) -le "$DATA_MIB"
}

# The read drops its pages, because filling the page cache can take twice as long, which would raise the bound.
read_files() { # HOST...: prints the time that these hosts need to read their files at once, with a cold cache
    local host began
    for host; do drop_cache "$host"; done
    began=$(now_ms)
    for host; do on "$host" 'dd if="$(compgen -G db || echo .skein-copies/*.kept)" of=/dev/null bs=1M iflag=nocache status=none' & done
    wait
    echo $(($(now_ms) - began))
}

median() { printf '%s\n' "$@" | sort -n | sed -n "$((($# + 1) / 2))p"; }
ratio() { awk -v a="$1" -v b="$2" 'BEGIN { printf "%.2f", a / b }'; }

# Reads and moves take turns, because the speed of a virtual disk varies from minute to minute.
step_cold() {
    local round one=() both=() moves=() link_ms=$(((DATA_MIB / 50 + MEMORY_MIB) * 8389 / 1000))
    set_links 1000
    for round in 1 2 3; do
        change_blocks
        drop_cache $here && drop_cache $there # the writes must not delay the reads
        one+=("$(read_files $here)") both+=("$(read_files $here $there)")
        drop_cache $here && drop_cache $there
        virsh_ms='' move "back, cold cache, 1 Gbit/s, round $round"
        moves+=("$took_ms")
    done
    set_links "$MBIT"
    took_ms=$(median "${moves[@]}")
    local alone_ms=$(($(median "${one[@]}") + link_ms)) shared_ms=$(($(median "${both[@]}") + link_ms))
    echo "one host reads in ${one[*]} ms, and both at once in ${both[*]} ms; the changes and the memory need $link_ms ms"
    echo "cold move: $took_ms ms, $(ratio "$took_ms" "$shared_ms") times the sum with both reading ($shared_ms ms)," \
        "$(ratio "$took_ms" "$alone_ms") times the sum with one reading ($alone_ms ms)"
    check "a cold move takes at most 1.3 times the sum" test $((took_ms * 10)) -le $((shared_ms * 13))
}

step_changed() {
    on $there "head -c ${DATA_MIB}M /dev/urandom | dd of=\$(echo .skein-copies/*.kept) bs=1M conv=notrunc status=none"
    move "completely changed"
    check_ratio "a disk that has changed completely takes at most 1.1 times as long as virsh" 110
}

agents_of_own 2
add_shut_off $here db
make_disk $here db "$FORMAT" 0 "$DATA_MIB"
attach $here db vda db "$FORMAT"
virsh_on $here start db >/dev/null
set_links "$MBIT"
virsh_ms=
echo "$DATA_MIB MiB of data in $FORMAT at $MBIT Mbit/s"
for step in $STEPS; do "step_$step"; done
