#!/usr/bin/env bash
# Moves a large Linux guest with skein drain, and back with virsh, and compares the durations. Run it as root on an idle machine.
#
# usage: large-drain.sh [CONNECTIONS...]
#
# Each argument (default: 1 2 4) is one round, in which virsh uses that many connections. Skein always uses the packages' defaults.
# The guest's data is incompressible. tests/e2e/lib/linux-guest.sh describes the guest and its variables.
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../e2e/lib/lib.sh"
# shellcheck source=tests/e2e/lib/machines.sh
. "$E2E/lib/machines.sh"
# shellcheck source=tests/e2e/lib/linux-guest.sh
. "$E2E/lib/linux-guest.sh"

timed() { # CONTESTANT COMMAND...
    local start=$EPOCHREALTIME
    "${@:2}" >&2
    jq -nc --arg name "$1" "{\$name, seconds: ($EPOCHREALTIME - $start)}" | tee -a "$WORK/times"
}

# Skein deletes the source's disk, so virsh does that too.
return_with_virsh() { # CONNECTIONS
    local options=()
    (($1 == 1)) || options=(--parallel --parallel-connections "$1")
    on hv2 virsh -q migrate big qemu+tls://hv1/system --live --p2p --tls --persistent --undefinesource --auto-converge \
        --copy-storage-all "${options[@]}"
    on hv2 virsh -q "pool-refresh images; vol-delete $GUEST_DISK"
}

can_drain() { on hv1 skein drain --dry-run hv1 -o json | jq -e '.moves | length == 1'; }

(($# > 0)) || set -- 1 2 4
start_cluster_with_guest >&2
for connections; do
    wait_until 30 can_drain
    timed skein on hv1 skein drain --yes --wait=3600 hv1
    on hv1 skein restore --yes --no-return hv1 >&2
    timed "virsh-$connections" return_with_virsh "$connections"
done
jq -sr '(map(select(.name == "skein").seconds) | add / length) as $skein | (map(select(.name != "skein").seconds) | min) as $virsh
    | "The mean drain takes \($skein / $virsh * 100 | round / 100) times as long as the best virsh."' "$WORK/times"
