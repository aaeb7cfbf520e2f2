#!/usr/bin/env bash
# The packages on two Debian 12 hosts with their own kernel (deploy/kvm-lab): nested KVM, enforcing AppArmor, kernel NFS, cgroup v2
# and an in-band BMC. The steps cover setup, migrations, a drain, a thermal plan, standby, a rolling update and an HA restart.
# Nightly only.
#
# usage: 80-kvm.sh [--release 12|13] [--keep] [STEP...]
#   --keep   reuse the hosts of an earlier run, and leave them running
#   STEP     run only these steps. The steps after setup need setup, ha needs fence, and standby cannot run after fence.
# SKEIN_PACKAGES names a directory with existing packages in its subdirectories bookworm and trixie.
#
# needs: machines
# duration: 3600
# timeout: 10800
# runs: nightly
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/released.sh"
. "$E2E/lib/witness.sh"
. "$E2E/lib/kvm.sh"
. "$E2E/hosts/80-kvm.d/setup.sh"
. "$E2E/hosts/80-kvm.d/guests.sh"
. "$E2E/hosts/80-kvm.d/difference.sh"
. "$E2E/hosts/80-kvm.d/power.sh"
. "$E2E/hosts/80-kvm.d/rdma.sh"
. "$REPO/deploy/labs/shared.d/root.sh"

STEPS=(repair setup migrate drain pressure standby fence ha thermal hugepages roll disk difference lvm linux outage rdma)

usage() {
    echo "80-kvm.sh: $*" >&2
    exit 2
}

start_hosts() {
    [ -d "$PACKAGES" ] || "$REPO/deploy/package" --release "$suite" --built "${SKEIN_BUILD:-$REPO/build}" --out "$PACKAGES"
    kvm_lab up --release "$suite" --packages "$PACKAGES" "${HOSTS[@]}"
}

has_kvm() { on "$1" test -c /dev/kvm; }
has_apparmor() { on "$1" grep -qx Y /sys/module/apparmor/parameters/enabled; }

run_steps() {
    local step began
    for step; do
        began=$SECONDS
        note "step $step"
        boots=$(witness_log web1 2>/dev/null | wc -l) || boots=1
        "step_$step"
        check "$step: AppArmor has logged no denial" on_all no_denials
        note "step $step took $((SECONDS - began)) s"
    done
}

main() {
    local keep="" step
    suite=bookworm
    while [[ ${1-} == --* ]]; do
        case $1 in
        --keep) keep=1 ;;
        --release) suite=$(root_release "${2-}") && shift || usage "--release must be 12 or 13" ;;
        *) usage "unknown option '$1'" ;;
        esac
        shift
    done
    for step; do
        [[ " ${STEPS[*]} " == *" $step "* ]] || usage "unknown step '$step'; the steps are: ${STEPS[*]}"
    done
    [ "$suite" = bookworm ] || STEPS=("${STEPS[@]:1}") # the packages of version 0.2.0 are built for Debian 12 only
    [ "$suite" = trixie ] || unset 'STEPS[-1]'           # RDMA requires the QEMU of Debian 13
    [ $# -gt 0 ] || set -- "${STEPS[@]}"
    PACKAGES=${SKEIN_PACKAGES:-$WORK/packages}/$suite

    if [ -z "$keep" ]; then
        kvm_lab down
        at_exit kvm_lab down
    fi
    check "the hosts boot" start_hosts
    ((_failed == 0)) || exit 0 # lib.sh reports the failure
    note "$(on hv1 sh -c 'uname -sr; dpkg-query -W libvirt-daemon qemu-system-x86' | xargs); booted after $SECONDS s"
    if ! on_all has_kvm; then
        skip "$*" "the emulated CPU does not support KVM"
    elif ! on_all has_apparmor; then
        skip "$*" "AppArmor is disabled"
    else
        run_steps "$@"
    fi
    ((${#SKIPPED[@]} == 0)) || skip_test "these steps did not run: ${SKIPPED[*]}"
    exit 0
}
main "$@"
