#!/usr/bin/env bash
# Tables that grow: thousands of tags reach a host that is not a voter, and leave room for settings.
# A nearly full table is reported, and old audit records can be archived verifiably.
#
# needs: simulated
# duration: 25
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"

check "a cluster comes up" sim_of_own --hosts 2 --guests 20 --voters 1
check "all VMs are known" wait_until 60 guests_known 20
export SKEIN_KEY=$PEOPLE/admin.key
CLUSTER=$SIM_FOLDER/clusters/${SKEIN_SIM:-test}
mapfile -t VMS < <(world | jq -r '.guests[].name')

# ---- tags
tags_number() { skein vm tag -o json | jq -e --argjson n "$1" '[.tags[] | select(.source == "signed")] | length == $n'; }
# The leader's view is shown while there is a leader, so only the host's files prove an arrival.
is_stored() { grep -qaF "$1" "$CLUSTER"/hosts/hv2/state/cluster-settings*; }
restart_without_voter() { sim agent stop hv1 hv2 && sim agent start hv2; } >/dev/null
room_is() { skein host list -o json | jq -e --argjson room "$1" '.hosts[] | select(.name == "hv2") | .tags.room == $room'; }

check "one command sets 4,200 tags" skein vm tag "${VMS[@]}" key{1..210}=value
check "the list has all of them" tags_number 4200
check "a setting can still be changed" skein config set --yes limits.total 8
check "a host is tagged" skein host tag hv2 room=north-hall
check "the other host receives the changes" wait_until 30 is_stored north-hall
check "the tag is changed" skein host tag hv2 room=south-hall
check "and arrives" wait_until 30 is_stored south-hall
restart_without_voter
check "the host keeps the tag over a restart without the voter" wait_until 30 room_is '"south-hall"'
sim agent start hv1 >/dev/null
check "the leader returns" wait_until 60 guests_known 20
check "the tag is removed" skein host tag hv2 --remove room
check "another tag follows" skein host tag hv2 row=last-row
check "both changes arrive" wait_until 30 is_stored last-row
restart_without_voter
check "the host has removed the tag" wait_until 30 room_is null
sim agent start hv1 >/dev/null
check "the leader returns again" wait_until 60 guests_known 20

check "--prune keeps the tags of existing VMs" prints "No deleted VM" skein vm tag --prune --yes

# ---- the warning
for _ in {1..12}; do skein freeze --for 10m --yes >/dev/null; done
check "a table at 75 % is not reported" omits SKEIN_TABLE_FILLING skein status -o json
skein freeze --for 10m --yes >/dev/null
check "a table above 80 % is reported" prints "13 of at most 16 freezes" skein status -o json

# ---- the audit log of the leader
FIRST=$SIM_FOLDER/first.audit SECOND=$SIM_FOLDER/second.audit REST=$SIM_FOLDER/rest.audit
archive() { sleep 2 && skein audit archive --yes --host hv1 --keep 1s "$@"; }
verify() { skein audit verify --roots "$CLUSTER/pki/machines.pem" "$@"; }
refused_with() { ! "${@:2}" >"$WORK/refusal" 2>&1 && has "$1" <"$WORK/refusal"; }

check "nothing is old enough by default" prints "no file was written" skein audit archive --yes "$FIRST"
check "an operator may not archive" refused_with DENIED archive --key "$PEOPLE/operator.key" "$SIM_FOLDER/denied.audit"
check "an admin archives the old records" prints "records 1 to" archive "$FIRST"
check "an archive is never overwritten" refused_with exists skein audit archive --yes "$FIRST"
check "a second archive follows" prints "Moved the records" archive "$SECOND"
check "the host's log is intact" prints "are archived" sim skein hv1 audit verify
check "an archived record is gone" refused_with "no longer on this host" sim skein hv1 audit prove 1
sim skein hv1 audit export >"$REST"
sed -n 1p "$FIRST" | jq -c .checkpoint >"$SIM_FOLDER/anchors"
sed '3s/"at"/"At"/' "$FIRST" >"$SIM_FOLDER/forged.audit"
chmod 644 "$REST" "$SIM_FOLDER/anchors" "$SIM_FOLDER/forged.audit"
check "the archives and the rest verify together" omits "not verified" verify --anchors "$SIM_FOLDER/anchors" "$FIRST" "$SECOND" "$REST"
check "a missing archive is named" prints "not verified" verify "$FIRST" "$REST"
check "an anchor requires its archive" refused_with "requires the archive" verify --anchors "$SIM_FOLDER/anchors" "$REST"
check "an altered archive is detected" refused_with "does not match" verify "$SIM_FOLDER/forged.audit" "$SECOND" "$REST"
