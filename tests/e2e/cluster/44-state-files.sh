#!/usr/bin/env bash
# A host that could not store the cluster settings names the cause and tries again. An agent with a truncated skein.db names
# the remedy, which keeps its vote and the readable audit records.
#
# needs: simulated
# duration: 40
# covers: agent/io/daemon/cluster/agent_settings.c agent/io/config/settings_file.c agent/io/store/
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"

state=$(dirname "$PEOPLE")/hosts/hv2/state
status() { skein status -o json || true; }
healthy() { status | jq -e '.health | ., all(.severity == "info")'; }
migrate() { # FROM TO
    skein migrate "$(world | jq -r --arg host "$1" 'first(.guests[] | select(.host == $host).name)')" "$2" $(as operator)
    wait_until 20 plan_waits user
    skein plan approve --yes --wait=60 "$(<"$WORK/plan")" $(as approver)
}

check "a cluster starts" sim_of_own --hosts 3 --guests 9 --seed 5 --speed 20
export EYE=hv1
check "and knows its guests" wait_until 60 guests_known 9

as_user rm -f "$state/cluster-settings"
as_user mkdir "$state/cluster-settings" # the write fails, as on a full disk, but the agent keeps running
check "a setting changes" skein config set limits.total 4 $(as admin)
check "the host reports the cause" wait_until 20 prints "hv2: the cluster settings are in effect, but cannot be stored" status
as_user rmdir "$state/cluster-settings"
check "the finding ends without another change" wait_until 20 omits SKEIN_SETTINGS_NOT_STORED status
check "the settings are stored" grep -aF limits.total "$state/cluster-settings"

check "the host audits a migration" migrate hv2 hv1
sim agent stop hv2
truncate -s -4096 "$state/skein.db"
sim agent start hv2 >/dev/null 2>&1 || true
check "a truncated database names its remedy" wait_until 20 prints "move skein.db* out of that directory" sim log hv2
mkdir "$WORK/damaged"
mv "$state"/skein.db* "$WORK/damaged"
sim agent start hv2
check "the host takes a VM again" wait_until 30 guests_known 9
check "and migrates one" migrate hv2 hv3
check "it has kept its vote" omits "it has lost its state" skein audit list
check "the cluster is healthy" wait_until 30 healthy

# As in docs/how-to/troubleshooting.md. sqlite3 fails at the first damaged record.
read_records() { sqlite3 -readonly "$WORK/damaged/skein.db" "PRAGMA writable_schema = ON" "SELECT record FROM audit ORDER BY seq" || true; }
check "the old audit records are readable" prints '"event"' read_records
