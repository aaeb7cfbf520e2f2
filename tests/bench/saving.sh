#!/usr/bin/env bash
# Compares the saving of skein summary with the energy counters of two simulators that have the same fleet and load.
# Real agents run night_consolidation on the first one, and nothing moves on the second.
#
# usage: tests/bench/saving.sh [DAYS [SPEED [COMMAND...]]]   (default: 7 days, 1,000 times as fast as real time)
# COMMAND runs at the end, while the cluster is still up. The exit status is 1 if the error exceeds 5 %.
# FLEET has options of `sim up`, PARAMS has options of `skein policy auto`, and HOURS lists the hours at which the policy acts.
set -euo pipefail
repo=$(readlink -f "$(dirname "$0")/../..")
days=${1:-7} speed=${2:-1000}
SKEIN_SIM_ROOT=$(mktemp -d)
export SKEIN_SIM_ROOT SKEIN_SIM=dc1 SKEIN_KEY=$SKEIN_SIM_ROOT/dc1/people/admin.key
sim() { "$repo/deploy/sim" "$@"; }
skein() { sim skein hv1 "$@"; }
trap 'sim down; sim --name baseline down; rm -rf "$SKEIN_SIM_ROOT"' EXIT

retry() {
    local deadline=$((SECONDS + 150))
    while ((SECONDS < deadline)); do
        "$@" >/dev/null 2>&1 && return
        sleep 1
    done
    echo "saving: timed out waiting for: $*" >&2
    skein plan list >&2
    "$@"
}
# Approves the waiting plans, and then runs the command.
approve_and() {
    local plan
    for plan in $(skein plan list -o json | jq -r '.plans[] | select(.state == "PENDING_APPROVAL").id'); do
        skein plan approve --yes --wait=120 --key "$SKEIN_SIM_ROOT/dc1/people/approver.key" "$plan"
    done
    "$@"
}
is_tested() { skein history "$1" -o json | jq -e 'any(.records[]; .event == "wake" and .state == "SUCCEEDED")'; }
placement() { sim --name "$1" ctl status -o json | jq -r '.guests[] | "\(.name) \(.host)"'; }
placements_match() { diff <(placement dc1) <(placement baseline); }
set_speed() { sim ctl speed "$1" & sim --name baseline ctl speed "$1" && wait $!; } >/dev/null
counter() { sim --name "$1" ctl status -o json | jq -c '{kwh, at: (.at[:19] + "Z" | fromdate)}'; }

skip_to() { # HOUR
    local at
    at=$(counter dc1 | jq .at)
    set_speed "$speed"
    sleep "$(jq -n "$((($1 * 3600 - at % 86400 + 86400) % 86400)) / $speed")"
}

# At a high speed, all measurements are too old for a policy, so it acts only in these slow periods.
let_policy_act() {
    set_speed 20
    sleep 8
    until skein plan list -o json | jq -e 'all(.plans[]; .state != "ONGOING" and now - (.changed_at[:19] + "Z" | fromdate) > 12)' >/dev/null; do
        sleep 3
    done
}

read -ra fleet <<<"${FLEET:---hosts 6 --guests 36}"
read -ra params <<<"${PARAMS-}"
fleet+=(--speed 60 --at "$(date -ud "-$days days" +%FT08:00:00Z)")
sim --name baseline up "${fleet[@]}" --no-agents >/dev/null
sim up "${fleet[@]}" --voters 3 --power >/dev/null

# Only a host that has passed a wake test can enter standby. Its VMs return afterwards.
retry skein config set energy.price "0.30 EUR"
mapfile -t spare < <(skein host list -o json | jq -r '.hosts[] | select(.voter | not).name')
retry skein drain --yes "${spare[@]}"
for host in "${spare[@]}"; do
    retry approve_and skein host drill "$host"
    retry approve_and is_tested "$host"
done
retry skein restore --yes "${spare[@]}"
retry approve_and placements_match

start=$(counter dc1) baseline_start=$(counter baseline)
skein policy auto --yes night_consolidation "${params[@]}" >/dev/null
for _ in $(seq "$days"); do
    for hour in ${HOURS:-22}; do
        skip_to "$hour"
        let_policy_act
    done
done
skip_to 8
set_speed 1
end=$(counter dc1) baseline_end=$(counter baseline)
since=$(jq -n "$end.at - $start.at")s
skein summary --since "$since"

# The two simulators do not start and stop at exactly the same time, so the baseline is scaled.
result=$(skein summary --since "$since" -o json | jq "
    (($baseline_end.kwh - $baseline_start.kwh) * ($end.at - $start.at) / ($baseline_end.at - $baseline_start.at)) as \$baseline |
    {reported_kwh: .saving.kwh, simulated_kwh: (\$baseline - ($end.kwh - $start.kwh))} |
    .error_percent = 100 * (.reported_kwh / .simulated_kwh - 1)")
echo "$result"
"${@:3}"
jq -e '.error_percent | fabs <= 5' <<<"$result" >/dev/null
