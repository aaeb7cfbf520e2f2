#!/usr/bin/env bash
# A fleet is upgraded host by host: agents of the released version and of this one vote, plan and move VMs together, whichever
# plans; and what the released one has stored this one reads whole. Needs the released version's commit (lib/released.sh).
#
# needs: simulated release-last
# duration: 100
# timeout: 1800
set -eu
REPO=$(cd "$(dirname "$0")/../../.." && pwd)
# shellcheck source=tests/e2e/lib/released.sh
. "$REPO/tests/e2e/lib/released.sh"
released
# shellcheck source=tests/e2e/lib/lib.sh
. "$REPO/tests/e2e/lib/lib.sh"
. "$REPO/tests/e2e/lib/sim.sh"
. "$REPO/tests/e2e/lib/mixed.sh"

# What the voters remember, as this planner says it
remembered() {
    skein plan list -o json | jq -S '[.plans[] | {id, state, class}]'
    skein rule list -o json | jq -S '[.rules[] | {name, type, vms}]'
    skein host list -o json | jq -S '[.hosts[] | {name, state}]'
}
# A rule stores UUIDs, and a new leader learns the VMs' names from the hosts.
same_as() { # FILE
    wait_until 20 guests_known 12 && remembered | diff "$1" -
}

check "three hosts of the released version" sim_of_own --build "$old" --hosts 3 --guests 12 --seed 5 --speed 20 --evaluate 1
EYE=hv1
check "know their guests" wait_until 60 guests_known 12
check "and move them" there_and_back hv1 hv2
# shellcheck disable=SC2046
check "a rule is given" skein rule add --type anti-affinity --should --vms "$(world | jq -r '[.guests[].name][:2] | join(",")')" apart $(as operator)
remembered >"$WORK/before"

check "hv1 is upgraded" upgrade hv1
check "hv2, of the old version, plans" lead hv2
check "with what it knew" same_as "$WORK/before"
check "a guest goes to the new version and back" there_and_back hv2 hv1
remembered >"$WORK/before"
check "hv1, of the new version, plans" lead hv1
check "with what the old one knew" same_as "$WORK/before"
check "a guest goes from old to old and back" there_and_back hv2 hv3
check "hv3, of the old version, is emptied and restored" emptied hv3
remembered >"$WORK/before"
check "hv2, of the old version, plans again" lead hv2
check "with what the new one knew" same_as "$WORK/before"

check "the others are upgraded" eval 'EYE=hv1; upgrade hv2 && wait_until 20 planner_known && upgrade hv3'
check "they plan" wait_until 20 planner_known
check "with what the old ones knew" same_as "$WORK/before"
for EYE in hv1 hv2 hv3; do
    check "the audit of $EYE is whole" skein audit verify
done
check "nothing was doubled or lost" all_guests_well
