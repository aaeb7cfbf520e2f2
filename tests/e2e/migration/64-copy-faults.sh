#!/usr/bin/env bash
# Another tool deletes, replaces, truncates or unmounts a disk's copy, in each phase of a live migration, of the move of a
# shut-off VM and of a move between pools. The VM's data always survive, and a move succeeds only if the VM has them.
#
# usage: [SEED=N] [DRAWS="KIND:PHASE:FAULT:FORMAT..."] 64-copy-faults.sh   (default: one draw of each kind; at night: all combinations)
#
# needs: lab
# duration: 90
# timeout: 2400
# covers: agent/io/host/storage/copy_proof agent/io/host/storage/truncation agent/io/libvirt/storage/disks_proof
# covers: agent/core/execution/proof agent/io/libvirt/storage/disk.c
# shellcheck disable=SC2046,SC2016 # `as` prints several words; the hosts' shells expand their scripts
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/lab.sh
. "$(dirname "$0")/../lib/lab.sh"
# shellcheck source=tests/e2e/lib/mesh.sh
. "$(dirname "$0")/../lib/mesh.sh"

KINDS=(live off pool) PHASES=(prepared writing written switched) FAULTS=(delete replace truncate unmount) FORMATS=(qcow2 raw)
POOL=/var/lib/libvirt/data OTHER_POOL=/var/lib/libvirt/fast
MIB=16

seed=${SEED:-1}
[ "${SKEIN_TEST_FORM-}" != nightly ] || seed=${SEED:-$RANDOM}
echo "SEED=$seed"
RANDOM=$seed
read -ra draws <<<"${DRAWS-}"
if [ ${#draws[@]} = 0 ]; then
    for kind in "${KINDS[@]}"; do
        if [ "${SKEIN_TEST_FORM-}" != nightly ]; then
            draws+=("$kind:${PHASES[RANDOM % 4]}:${FAULTS[RANDOM % 4]}:${FORMATS[RANDOM % 2]}")
            continue
        fi
        for phase in "${PHASES[@]}"; do
            for fault in "${FAULTS[@]}" none; do draws+=("$kind:$phase:$fault:${FORMATS[RANDOM % 2]}"); done
        done
    done
fi

agents_of_own 2
on() { lab exec "$1" bash -ec "$2"; }
ask() { skein_on hv1 migrate -o json "$@" $(as operator) >"$WORK/asked"; }
plan() { jq -r .plan "$WORK/asked"; }
is_whole() { on "$1" "qemu-io -U -r -f $format -c 'read -q -P 7 0 ${MIB}M' $2" >/dev/null 2>&1; } # HOST FILE
is_seen() {
    skein_on hv1 vm list -o json | jq -e --arg vm "$vm" --argjson mib $MIB 'any(.vms[]; .name == $vm and .local_disk_mib >= $mib)'
}
mount_pool() { on "$1" "mkdir -p $2 $2.disk; mountpoint -q $2 || mount --bind $2.disk $2"; } # HOST DIRECTORY
add_pool() {
    mount_pool "$1" "$2"
    virsh_on "$1" "pool-define-as ${2##*/} dir --target $2; pool-start ${2##*/}" >/dev/null
}

add_vm() {
    original=$POOL/$vm.$format
    lab guest add "$vm" --host hv1 --memory 64 --disk none >/dev/null
    on hv1 "qemu-img create -q -f $format $original ${MIB}M; qemu-io -f $format -c 'write -q -P 7 0 ${MIB}M' $original"
    virsh_on hv1 "attach-disk $vm $original vda --subdriver $format --persistent; pool-refresh data" >/dev/null
    [ "$kind" != off ] || virsh_on hv1 destroy "$vm" >/dev/null
    wait_until 30 is_seen
}

# Runs on the destination. Its agent stands still during the fault, so no proof can fall between the phase and the fault.
interfere() {
    local copy
    has_mib() { (($(stat -c '%b * %B' "$copy") >= $1 << 20)); }
    has_begun() {
        copy=$(compgen -G "$directory/${vm}[.-]*") || return
        case $phase in
        writing) has_mib $((MIB / 2)) ;;
        written) has_mib "$MIB" ;;
        switched) grep -qsF "$copy" "/etc/libvirt/qemu/$vm.xml" ;;
        esac
    }
    local agent
    agent=$(pgrep -xo skein-agent)
    until has_begun; do
        ((SECONDS < 90)) || return 1
        sleep 0.005
    done
    kill -STOP "$agent"
    case $fault in
    delete) rm "$copy" ;;
    replace) qemu-img create -q -f "$format" "$directory/blank" "${MIB}M" && mv "$directory/blank" "$copy" ;;
    truncate) truncate -s "<$cut" "$copy" ;;
    unmount) umount -l "$directory" ;;
    esac
    kill -CONT "$agent"
}

has_its_data() { # the file that the VM would start from
    is_whole "$home" "$(virsh_on "$home" domblklist "$vm" --inactive | awk '$1 == "vda" { print $2 }')"
}

try_draw() {
    local request=(--copy-storage --bandwidth 8 "$vm" hv2) destination=hv2 directory=$POOL cut=$((RANDOM % 2 * 2))M
    [ "$kind" != pool ] || request=(--storage vda=fast "$vm") destination=hv1 directory=$OTHER_POOL
    add_vm
    wait_until 60 ask "${request[@]}"
    on $destination "$(declare -p vm phase fault format directory cut MIB; declare -f interfere); interfere" &
    skein_on hv1 plan approve "$(plan)" --yes $(as approver) >/dev/null
    wait $! && reached=true || reached=false
    check "$draw: the phase is reached" "$reached"
    wait_until 120 plan_ended "$(plan)" hv1
    skein_on hv1 plan show "$(plan)" | grep "^now" || true
    home=hv1
    ! virsh_on hv2 domstate "$vm" >/dev/null 2>&1 || home=hv2
    if plan_is "$(plan)" SUCCEEDED hv1; then
        check "$draw: the move has succeeded, and the VM has its data" has_its_data
        check "$draw: the original is deleted" on hv1 "test ! -e $original"
    else
        check "$draw: only a fault stops the move" test "$fault" != none
        check "$draw: the original is whole" is_whole hv1 "$original"
        check "$draw: the plan names the copy" prints "the copy " skein_on hv1 plan show "$(plan)"
    fi
    if ! has_its_data; then
        check "$draw: the VM has switched over, and needs an operator" prints NEEDS_OPERATOR skein_on hv1 plan show "$(plan)"
        check "$draw: who can acknowledge the loss" skein_on hv1 plan cancel --yes "$(plan)" $(as operator)
    fi
    virsh_on $home "destroy $vm; undefine $vm" >/dev/null 2>&1 || true
    mount_pool $destination $directory
    virsh_on $destination "pool-start ${directory##*/}; pool-refresh ${directory##*/}" >/dev/null 2>&1 || true
}

add_pool hv1 $POOL
add_pool hv1 $OTHER_POOL
add_pool hv2 $POOL
n=0
for draw in "${draws[@]}"; do
    IFS=: read -r kind phase fault format <<<"$draw"
    vm=db$((++n))
    try_draw
done
