#!/usr/bin/env bash
# The export of a randomly configured cluster gives another cluster the same configuration, and a second apply signs nothing.
#
# needs: simulated python3
# duration: 35
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"

in_target() { SKEIN_SIM=target "$@"; }
at_exit in_target sim_end
check "the source cluster starts" sim_of_own --hosts 3 --guests 6
check "the target cluster starts" in_target sim_of_own --hosts 3 --guests 6
check "the source knows its VMs" wait_until 30 guests_known 6
check "the target knows its VMs" in_target wait_until 30 guests_known 6

rounds=3
[ "${SKEIN_TEST_FORM-}" != nightly ] || rounds=30
mapfile -t seeds < <(seq "$rounds")
cd "$WORK"
check "$rounds random configurations are reproduced" python3 "$E2E/lib/configuration/round_trip.py" \
    "${SKEIN_BUILD:-$REPO/build}/bin/skein" "$REPO/docs/openapi.json" \
    "$SIM_FOLDER/clusters/${SKEIN_SIM:-test}" "$SIM_FOLDER/clusters/target" "${seeds[@]}"
