#!/usr/bin/env bash
# Voters of the released version and of this one compute the same replicated state, byte for byte, with the leader on each
# version in turn. The commands include routine and urgent work beside full tables of plans, orders, freezes and alerts.
#
# needs: simulated curl release-last
# duration: 120
# timeout: 1800
# covers: agent/core/state/ agent/core/ha/ agent/core/orders/ agent/core/plan/shared_limits.c agent/core/term/proposals.c
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
. "$(dirname "$0")/../lib/released.sh"
released
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"
. "$E2E/lib/mixed.sh"

STATE=$SIM_FOLDER/clusters/${SKEIN_SIM:-test}
NEW=hv1 OLD=hv2

post_alerts() { # QUERY: the body is standard input, and curl expands a range in the query
    curl -fsS --max-time 20 --resolve "hv1:7443:127.$(<"$STATE/net").0.1" --cacert "$STATE/hosts/hv1/pki/skein/machines.pem" \
        --cert "$PEOPLE/viewer.pem" --key "$PEOPLE/viewer.key" -d @- "https://hv1:7443/v1/alerts?$1"
}
send_alerts() { # NAME COUNT
    jq -nc --arg name "$1" --argjson n "$2" \
        '{alerts: [range($n) | {labels: {alertname: $name, host: "hv3", disk: "\(now) \(.)"}}]}' | post_alerts expire_seconds=3600
}

# ---- the comparison
query() { as_user sqlite3 -readonly "$STATE/hosts/$1/state/consensus.db" ".timeout 10000" "$2"; }
# The resolution of an unknown alert is a log entry without an effect.
has_snapshot_after() { # INDEX
    local host
    post_alerts 'n=[1-100]' <<<'{"alerts": [{"status": "resolved", "labels": {"host": "hv1"}}]}' >/dev/null
    for host in hv1 hv2 hv3; do
        (($(query $host "SELECT coalesce(max(idx), 0) FROM raft_snapshot") > $1)) || return 1
    done
}
has_entry() { (($(query "$1" "SELECT max(idx) FROM raft_log") >= $2)); } # HOST INDEX
# Each voter has computed its own snapshot from all commands so far. voter-state only bridges the gap between the snapshots.
voters_agree() {
    local host index
    wait_until 60 has_snapshot_after "$(query "$EYE" "SELECT max(idx) FROM raft_log")"
    sleep 1 # for the last snapshots
    index=$(query "$EYE" "SELECT max(idx) FROM raft_log")
    for host in hv1 hv2 hv3; do
        wait_until 10 has_entry $host "$index"
        rm -f "$SIM_FOLDER/$host.db"
        query $host "VACUUM INTO '$SIM_FOLDER/$host.db'"
        "$new/tests/voter-state" "$STATE/hosts/$host/agent.conf" "$SIM_FOLDER/$host.db" "$index" >"$WORK/$host.image"
        protoc-c --decode_raw <"$WORK/$host.image" >"$WORK/$host.text"
    done
    test -s "$WORK/hv1.image"
    for host in hv2 hv3; do
        cmp "$WORK/hv1.image" "$WORK/$host.image" || { diff -U 8 "$WORK/hv1.text" "$WORK/$host.text" | sed -n 1,80p && return 1; }
    done
}

# ---- the commands
guests() { world | jq -r --arg host "$1" '.guests[] | select(.host == $host) | .name'; }
use_each_feature() { # NAME
    local guest
    guest=$(guests hv3 | sed -n 1p)
    there_and_back hv1 hv2
    emptied hv3
    skein rule add --type anti-affinity --should --vms "$(guests hv1 | sed -n 1,2p | paste -sd,)" "$1" $(as operator)
    skein config set "limits.moves_per_hour=10${1#hv}" $(as admin)
    skein vm tag "$guest" "seen=$1" $(as admin)
    skein vm hold --for 1h "$guest" $(as operator)
    skein vm release "$guest" $(as operator)
    skein host cordon --yes hv2 $(as operator)
    skein host uncordon --yes hv2 $(as operator)
}
request_migration() { skein migrate "$(<"$WORK/guest")" hv2 $(as operator); }
add_order() { skein order add --policy-file maintenance_drain --name "o$RANDOM" --moves-per-hour 1 $(as admin); }
freeze() { skein freeze --yes --keep-ha --for 1h $(as admin); }
fill() { # REFUSAL COMMAND...: repeat the command until it is refused
    local i
    for ((i = 0; i < 70; i++)); do
        "${@:2}" >"$WORK/said" 2>&1 || break
    done
    cat "$WORK/said"
    has "$1" <"$WORK/said"
}
# Whether a command is accepted may depend on the leader's version, but never on the voter's.
send_urgent_work() {
    send_alerts "Hot$1" 1
    send_alerts DiskFilling 1000
    skein policy auto --yes --emergencies thermal_relief $(as admin) || true # a reserve would admit this order
    skein drain --fallback skip hv3 $(as operator)
    sleep 3 # the leader tries to store the drain's plan
    skein restore --no-return hv3 $(as operator)
}

check "three hosts of the released version start" sim_of_own --build "$old" --hosts 3 --guests 12 --seed 5 --speed 20 --evaluate 1 \
    --https --policies alert_relief
EYE=hv1
check "they know their guests" wait_until 60 guests_known 12
check "alerts are admitted" wait_until 20 skein order add --policy-file alert_relief --alerts-from viewer $(as admin)
check "$NEW is upgraded" upgrade $NEW

for EYE in $OLD $NEW; do
    check "$EYE leads" lead "$EYE"
    check "and serves the commands" use_each_feature "$EYE"
    check "the voters agree" voters_agree
done

guests hv1 | sed -n 1p >"$WORK/guest"
for EYE in $NEW $OLD $NEW; do
    check "$EYE leads" lead "$EYE"
    check "and has heard of all guests" wait_until 20 guests_known 12
    check "requests fill the open plans" fill "open" request_migration
    check "standing orders fill their table" fill "standing orders" add_order
    check "urgent work arrives" send_urgent_work "$EYE"
    check "freezes fill their table" fill "freezes" freeze
    check "and end" skein unfreeze --yes $(as admin)
    check "the voters agree" voters_agree
done
check "nothing was doubled or lost" all_guests_well
