#!/usr/bin/env bash
# A guest survives a migration that sends over 70 GiB, and one that is forced onto a single TLS connection.
#
# A small guest stands in for a large one: it keeps writing, and a downtime limit of 1 ms keeps its migration from finishing.
#
# needs: lab
# duration: 900
# timeout: 7200
# runs: nightly
set -eu
export SKEIN_LAB_QEMU_ROOT=1 # the stand-ins for QEMU and its files need root
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/lab.sh
. "$E2E/lib/lab.sh"
# shellcheck source=tests/e2e/lib/mesh.sh
. "$E2E/lib/mesh.sh"

agents_of_own 2
lab guest add busy --host hv1 --memory 512 --wset 400 --dirty 4000
wait_until 30 guests_seen 1 hv1

sent_mib() { virsh_on "$1" domjobinfo busy --rawstats | awk '/^memory_processed/ { mib = $2 / 2^20 } END { print int(mib) }'; }
is_sending() { (($(sent_mib "$1") > 0)); }

start_endless_migration() { # SOURCE DESTINATION OPTION...
    ask_for busy "$2" "$1" --downtime 1 --deadline 2h "${@:3}"
    wait_until 20 plan_waits "$1"
    plan=$(<"$WORK/plan")
    # shellcheck disable=SC2046 # several options
    skein_on "$1" plan approve "$plan" --yes $(as approver) >/dev/null
    wait_until 30 is_sending "$1"
    # Auto-converge would otherwise slow the guest down until the migration finishes.
    virsh_on "$1" qemu-monitor-command busy \
        '{"execute": "migrate-set-parameters", "arguments": {"cpu-throttle-initial": 1, "max-cpu-throttle": 1}}' >/dev/null
}

# Waits until the current attempt has sent MIB or has ended, and sets peak_mib.
follow_attempt() { # SOURCE MIB
    local now end=$((SECONDS + 3300))
    peak_mib=0
    while ((peak_mib < $2 && SECONDS < end)) && now=$(sent_mib "$1") && ((now >= peak_mib)); do
        peak_mib=$now
        sleep 2
    done
    note "the attempt has sent $peak_mib MiB after $SECONDS s"
}

finishes() { # SOURCE
    wait_until 60 is_sending "$1" && virsh_on "$1" migrate-setmaxdowntime busy 60000 &&
        wait_until 60 plan_is "$plan" SUCCEEDED "$1"
}

reports() { skein_on hv1 report "$plan" -o json | jq -e ".moves[0] | debug | $1"; }

start_endless_migration hv1 hv2 --parallel 1
follow_attempt hv1 32768
check "one connection is given up before 32 GiB" test "$peak_mib" -gt 20480 -a "$peak_mib" -lt 28672
check "the guest still runs" wait_until 10 beats_on busy
check "the next attempt finishes" finishes hv1
check "it used parallel connections and TLS" reports '.parallel == 2 and (.virsh | contains("--tls"))'
check "the guest runs on the destination" guest_is busy hv2

start_endless_migration hv2 hv1
follow_attempt hv2 72000
check "a migration with the default connections finishes" finishes hv2
check "it has sent over 70 GiB" reports '.transferred_mib > 70 * 1024'
check "the guest is back" guest_is busy hv1
check "it was never restarted" wait_until 10 beats_on busy
