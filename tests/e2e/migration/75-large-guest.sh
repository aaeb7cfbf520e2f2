#!/usr/bin/env bash
# With the packages' defaults, thermal relief, a drain and a return move a Linux guest with 6 GiB of data in its memory
# and a local disk of 20 GiB. The guest verifies both.
#
# needs: machines
# duration: 900
# timeout: 7200
# runs: nightly
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/machines.sh
. "$E2E/lib/machines.sh"
# shellcheck source=tests/e2e/lib/linux-guest.sh
. "$E2E/lib/linux-guest.sh"

start_cluster_with_guest
plans_are() { on hv1 skein plan list -o json | jq -e "[.plans[].state] | debug | $1"; }
relief_has_ended() { sleep 5 && plans_are 'any(. == "SUCCEEDED" or . == "FAILED")'; }
works_on() { runs "$1" big && wait_until 20 guest_says "$1" turn || ! on "$1" tail -n 40 "$GUEST_CONSOLE"; }

on hv1 skein policy auto --yes thermal_relief
machines heat hv1 92
check "thermal relief starts" wait_until 60 plans_are 'any(. == "ONGOING" or . == "SUCCEEDED")'
check "and ends" wait_until 600 relief_has_ended
check "the guest works on the cool host" works_on hv2
machines heat hv1 30

check "that host is drained" on hv1 skein drain --yes --wait=1800 hv2
check "the guest works on the first host" works_on hv1
check "the guest returns" on hv1 skein restore --yes --wait=1800 hv2
check "its memory and its disk are intact" guest_verifies hv2
check "no copy of the disk is left" on hv1 test ! -e "$GUEST_DISK"
check "all three migrations used parallel connections" eval 'on hv1 skein history big -o json |
    jq -e "[.records[].parameters.parallel | select(. > 1)] | length == 3"'
on hv1 skein history big | sed 's/^/# /'
