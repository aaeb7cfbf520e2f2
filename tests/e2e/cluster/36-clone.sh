#!/usr/bin/env bash
# A host's disk is copied, and both run: neither is trusted with anything until one of them is gone.
#
# needs: simulated
# duration: 4
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"

check "a cluster comes up" sim_of_own --hosts 4 --guests 12
hosts=$SIM_FOLDER/clusters/test/hosts net=$(cat "$SIM_FOLDER/clusters/test/net")
state_of() { skein host list -o json | jq -re --arg h "$1" '.hosts[] | select(.name == $h) | .state'; }
is_in() { [ "$(state_of "$1")" = "$2" ]; }
export EYE=hv1
check "hv4 is up" wait_until 20 is_in hv4 up

sim agent stop hv4
as_user cp -a "$hosts/hv4" "$hosts/copy"
as_user rm "$hosts/copy/state/consensus.db.identity" # unlike cp, a disk image keeps the birth times of its files
as_user sed -i -e "s|hosts/hv4/|hosts/copy/|" -e "s|listen = \"127.$net.0.4:|listen = \"127.$net.0.44:|" "$hosts/copy/agent.conf"
sim agent start hv4
as_user "${SKEIN_BUILD:-$REPO/build}/bin/skein-agent" -c "$hosts/copy/agent.conf" >"$WORK/copy.log" 2>&1 &
end_copy() { pkill -f "$hosts/copy/agent.conf" || :; }
at_exit end_copy

check "the two are found out" wait_until 90 is_in hv4 quarantine
check "all others are as they were" eval 'is_in hv1 up && is_in hv2 up && is_in hv3 up'
check "people are told" wait_until 30 prints "SKEIN_QUARANTINE: hv4: two hosts use this identity" skein status
guest=$(world | jq -r 'first(.guests[] | select(.host == "hv1") | .name)')
# shellcheck disable=SC2046
check "nothing can be moved there" prints quarantine exits 1 skein migrate "$guest" hv4 $(as operator)
check "every guest runs, once" all_guests_well
[ "${SKEIN_TEST_FORM-}" = nightly ] || exit 0

end_copy
check "the one that is left is trusted again after two minutes" wait_until 200 is_in hv4 up
