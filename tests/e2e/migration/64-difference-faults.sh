#!/usr/bin/env bash
# A guest that writes and discards all the time moves by difference between three hosts with virtlockd. Each move meets a fault in
# one of its phases, and a damaged kept copy. The guest loses no acknowledged write, and returns to its own files.
# If the VM ends during a pivot, or libvirtd forgets an overlay that is in use, the script applies the manual's remedy.
# The phase "snapshot", which only DRAWS selects, kills libvirtd as soon as QEMU has switched to the overlays.
#
# usage: [SEED=N] [MOVES=N] [DRAWS="PHASE:FAULT:DAMAGE..."] 64-difference-faults.sh   (default: 5 moves; at night: 200)
#
# needs: lab
# duration: 180
# timeout: 14400
# covers: agent/io/libvirt/migration/difference agent/io/libvirt/storage/overlay agent/io/host/storage/patch
# covers: agent/io/libvirt/host/file_patch
# shellcheck disable=SC2046,SC2016 # `as` prints several words; the hosts' shells expand their scripts
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/lab.sh
. "$(dirname "$0")/../lib/lab.sh"
# shellcheck source=tests/e2e/lib/mesh.sh
. "$(dirname "$0")/../lib/mesh.sh"
# shellcheck source=tests/e2e/lib/difference.sh
. "$(dirname "$0")/../lib/difference.sh"

PHASES=(early freeze last mirror switched merge)
FAULTS=(none cancel guest link source-{agent,hostd,libvirtd,power} destination-{agent,hostd,libvirtd,power})
DAMAGES=(none overwrite shorten lengthen delete)
HOSTS=(hv1 hv2 hv3)

seed=${SEED:-1} moves=${MOVES:-5}
[ "${SKEIN_TEST_FORM-}" != nightly ] || seed=${SEED:-$RANDOM} moves=${MOVES:-200}
echo "SEED=$seed"
RANDOM=$seed
read -ra draws <<<"${DRAWS-}"
while [ -z "${DRAWS-}" ] && ((${#draws[@]} < moves)); do
    draws+=("${PHASES[RANDOM % 6]}:${FAULTS[RANDOM % 12]}:${DAMAGES[RANDOM % 5]}")
done
formats=(qcow2 raw) caches=(none writeback)
first=${formats[seed % 2]} second=${formats[1 - seed % 2]}

AGENT_CONFINED=1 agents_of_own 3
start_virtlockd() { lab exec "$1" sh -c 'setsid virtlockd -p /run/virtlockd.pid </dev/null >/dev/null 2>&1 9>&- &'; }
for host in "${HOSTS[@]}"; do # as skein setup configures it
    on "$host" "echo 'lock_manager = \"lockd\"' >>/etc/libvirt/qemu.conf"
    start_virtlockd "$host"
    lab kill "$host" libvirtd
    lab start "$host" libvirtd
done
home=hv1
add_shut_off $home db
make_disk $home db-a "$first" 32 8
make_disk $home db-b "$second" 32 8
attach $home db vda db-a "$first" "cache='${caches[seed / 2 % 2]}'"
attach $home db vdb db-b "$second"
make_scribe $home db
virsh_on $home start db >/dev/null
rest() { sum_of_rest "$home" db-a "$first" && sum_of_rest "$home" db-b "$second"; }
rest >"$WORK/rest"
definition $home db | tee "$WORK/original.xml" | sort >"$WORK/definition"

damage_copies() {
    on "$to" "for file in \$(compgen -G '.skein-copies/*.kept' || :); do
        case $damage in
        overwrite) head -c 1M /dev/urandom | dd of=\$file bs=4k seek=$((RANDOM % 9000)) conv=notrunc status=none ;;
        shorten) truncate -s $((RANDOM * 256 + 1)) \$file ;;
        lengthen) head -c $((RANDOM * 64)) /dev/urandom >>\$file ;;
        delete) rm \$file ;;
        esac
    done"
}

await_on() { on "$1" "until $2; do ((SECONDS < 60)) || exit 1; sleep 0.01; done"; }
kill_libvirtd_when_disk_is_frozen() { # QEMU locks byte 101 while it may write
    on "$home" 'timeout 60 python3 -' <<'END'
import fcntl, os, struct
libvirtd, disk = int(open("/run/libvirtd.pid").read()), os.open("db-a", os.O_RDONLY)
lock = struct.pack("hhqqi", fcntl.F_WRLCK, os.SEEK_SET, 101, 1, 0)
while struct.unpack("hhqqi", fcntl.fcntl(disk, fcntl.F_OFD_GETLK, lock))[0] != fcntl.F_UNLCK:
    pass
os.kill(libvirtd, 9)
END
}
await_phase() {
    case $1 in
    early) await_on "$to" "compgen -G '.skein-copies/*.spool/sums' >/dev/null && test -s db-a" ;;
    freeze) await_on "$home" "test -e db-b.skein-overlay.qcow2" ;;
    snapshot) kill_libvirtd_when_disk_is_frozen ;;
    last) await_on "$home" "grep -qs skein-overlay /etc/libvirt/qemu/db.xml" ;;
    mirror) await_on "$to" "test -e /run/libvirt/qemu/db.xml" ;;
    switched) await_on "$to" "test -e /etc/libvirt/qemu/db.xml" ;;
    merge)
        await_phase last && cancel >/dev/null 2>&1
        await_on "$home" "grep -qs active-commit /run/libvirt/qemu/db.xml || test ! -e db-b.skein-overlay.qcow2"
        ;;
    esac
}

restart() { # HOST PART
    lab kill "$1" "$2"
    [ "$2" != hostd ] || lab agent stop "$1"
    lab start "$1" "${2/hostd/agent}"
    [ "$2" != power ] || start_virtlockd "$1"
}

inject() {
    case $fault in
    cancel) cancel || : ;;
    guest) virsh_on "$home" destroy db || virsh_on "$to" destroy db ;;
    link) lab link "$to" down && sleep 12 && lab link "$to" up ;;
    source-*) restart "$home" "${fault#*-}" ;;
    destination-*) restart "$to" "${fault#*-}" ;;
    esac
}

has_one_home() {
    local host found=()
    for host in "${HOSTS[@]}"; do
        ! virsh_on "$host" domstate db >/dev/null 2>&1 || found+=("$host")
    done
    echo "${found[*]}" | tee "$WORK/home"
    ((${#found[@]} == 1))
}
is_started() { guest_is db "$home" || virsh_on "$home" start db; } # Skein starts it too after a power cut
has_its_definition() { definition "$home" db | sort | diff - "$WORK/definition"; }
is_on_own_files() { has_no_overlay hv1 && has_no_overlay hv2 && has_no_overlay hv3 && has_its_definition; }

is_undecided() { # the second disk has no writes, so its overlay is always merged
    on "$home" "test ! -e db-b.skein-overlay.qcow2" && skein_on "$ASKED" status -o json | has "ended during the switch back"
}
is_forgotten() { skein_on "$ASKED" status -o json | has "libvirt does not know that"; }
has_ended_or_is_forgotten() { plan_ended "$(plan)" "$ASKED" || is_forgotten; }
is_merged_or_undecided() { is_on_own_files || is_undecided; }

# Resolves "An overlay remains" in docs/concepts/kept-copies.md, from the files alone.
choose_disk_or_overlay() {
    local overlay=db-a.skein-overlay.qcow2 alone with_overlay
    alone=$(scribe_step_in "$home" db-a "$first") with_overlay=$(scribe_step_in "$home" $overlay qcow2)
    echo "the disk alone has step $alone, and with its overlay step $with_overlay" | tee "$WORK/choice"
    ((alone > 0 || with_overlay > 0))
    ((alone > with_overlay)) || on "$home" "qemu-img commit -q $overlay"
    virsh_on "$home" define /dev/stdin <"$WORK/original.xml"
    ((alone > with_overlay)) || on "$home" "rm -f $overlay"
}

try_draw() {
    damage_copies
    wait_until 60 ask --bandwidth 16 db "$to"
    await_phase "$phase" &
    approve >/dev/null
    if wait $!; then inject >/dev/null 2>&1 || note "$draw: the fault came too late"; else note "$draw: the phase was missed"; fi
    if [ "$fault" = source-libvirtd ] && wait_until 120 has_ended_or_is_forgotten >/dev/null && is_forgotten; then
        check "$draw: the guest writes to an overlay that libvirtd has forgotten" scribe_has_lost_nothing db
        cancel >/dev/null
        virsh_on "$home" destroy db >/dev/null
    fi
    check "$draw: the plan ends" wait_until 120 plan_ended "$(plan)" $ASKED
    note "$draw: $(plan_state "$(plan)" $ASKED), $(moved_mib saved_mib) MiB saved"
    [ "$fault" != none ] || [ "$phase" = merge ] || check "$draw: and succeeds" plan_is "$(plan)" SUCCEEDED $ASKED
    check "$draw: one host has the VM" wait_until 30 has_one_home
    home=$(<"$WORK/home")
    if [ "$(virsh_on "$home" domstate db)" = "shut off" ]; then
        check "$draw: the overlays are merged, or the health asks for a choice" wait_until 40 is_merged_or_undecided
        if is_undecided; then
            check "$draw: only an end during the merge needs one" test "$phase" = merge
            check "$draw: the VM does not start before it" is_refused_with "may have newer writes" virsh_on "$home" start db
            check "$draw: the disk is whole with or without its overlay" choose_disk_or_overlay
            note "$draw: $(<"$WORK/choice")"
        fi
        check "$draw: the VM returns to its own files before it starts" wait_until 40 is_on_own_files
        check "$draw: the VM starts again" wait_until 10 is_started
    fi
    check "$draw: the VM is on its own files, with its definition" wait_until 40 is_on_own_files
    check "$draw: the guest has lost no write" scribe_has_lost_nothing db
    check "$draw: and the rest of its disks is unchanged" eval 'rest | cmp - "$WORK/rest"'
}

for draw in "${draws[@]}"; do
    IFS=: read -r phase fault damage <<<"$draw"
    to=${HOSTS[(${home#hv} + RANDOM % 2) % 3]}
    ASKED=hv$((6 - ${home#hv} - ${to#hv}))
    try_draw
    ((_failed == 0)) || break
done
check "the guest finds all of its writes" scribe_checks_all db
