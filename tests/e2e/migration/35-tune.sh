#!/usr/bin/env bash
# A VM is tuned on simulated hosts, with each kind of approval, and comes home whatever happens; then the month's report
# tells of those moves, and of heat.
#
# needs: simulated
# duration: 36
# shellcheck disable=SC2046,SC2016 # `as` prints several words on purpose; texts for eval and jq
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"

CLUSTER=$SIM_FOLDER/clusters/${SKEIN_SIM:-test}
SKEIN=${SKEIN_BUILD:-$REPO/build}/bin/skein
jq -n '{schema: "skein.snapshot/1", cluster: "test",
    hosts: [range(1; 4) | {name: "hv\(.)", state: "up", cpu: {cores: 16}, memory: {total_mib: 65536}, migration_mbps: 10000}],
    vms: [{name: "db1", uuid: "00000000-0000-4000-8000-000000000001", host: "hv1", state: "running", vcpus: 2, memory_mib: 4096,
        memory_used_mib: 4000, dirty_mib_s: 100, wset_mib: 1000}]}' >"$SIM_FOLDER/fleet.json"
chmod 644 "$SIM_FOLDER/fleet.json"
check "a cluster is up" sim_of_own --snapshot "$SIM_FOLDER/fleet.json" --speed 20
check "its guest is known" wait_until 20 guests_known 1

tune() { skein vm tune --yes $(as operator) "$@"; }
plans() { skein plan list -o json | jq '.total'; }
result() { jq -e "$1" "$WORK/result.json" || { cat "$WORK/result.json" "$WORK/said" && false; }; }

# begin ARGUMENT...: a tuning in the background, whose own process is in $SIM_FOLDER/pid
begin() {
    as_user sh -c 'echo $$ >"$HOME/pid" && exec "$@"' - "$SKEIN" vm tune --socket "$CLUSTER/hosts/hv2/agent.sock" --yes -o json \
        $(as operator) "$@" >"$WORK/result.json" 2>"$WORK/said" &
    tuning=$!
}
end() { ended=0 && wait "$tuning" || ended=$?; }

# ---- what is refused begins nothing
check "a dry run says what would be tried" prints "5 times from hv1 to hv2" skein vm tune --dry-run db1 hv2
check "its own host is refused" exits 1 tune db1 hv1
check "so is post-copy, which it does not allow" exits 1 tune --try postcopy db1 hv2
check "and what does not go together" exits 2 tune --try xbzrle,parallel=2 db1 hv2
check "no plan was made" test "$(plans)" = 0

# ---- a second key
begin --approver-key "$PEOPLE/approver.key" --page "$SIM_FOLDER/db1.html" --try precopy --try bandwidth=70 db1 hv2
end
check "two ways are measured" result "$ended == 0 and .at_home and ([.ways[].succeeded] == [1, 1]) and .best == \"precopy\""
check "on a narrow link the guest is slowed" result '.ways[0].slowdown_pct == 0 and .ways[1].slowdown_pct > 0'
check "the VM is at home" guest_on db1 hv1
check "the page has the picture and the metadata" eval 'grep -c "<svg" "$SIM_FOLDER/db1.html" && grep skein.migration "$SIM_FOLDER/db1.html"'
check "a key that may not approve ends it" exits 1 tune --approver-key "$PEOPLE/viewer.key" db1 hv2
check "and leaves no plan waiting" fails plan_waits

# ---- an approver is waited for; Ctrl-C comes when the VM is away
begin --try precopy --try xbzrle db1 hv3
check "it says what an approver is to do" wait_until 20 grep "plan approve --rollback" "$WORK/said"
plan_waits
check "who allows the way out alone" skein plan approve --yes $(as approver) "$(<"$WORK/plan")"
check "is asked for the way home" wait_until 30 grep "to approve the return migration" "$WORK/said"
kill -INT "$(<"$SIM_FOLDER/pid")"
check "Ctrl-C is heard" wait_until 10 grep "migrating the VM back before exiting" "$WORK/said"
check "and the way home is still wanted" plan_waits rollback
skein plan approve --yes $(as approver) "$(<"$WORK/plan")" >/dev/null
end
check "what was measured is reported" result "$ended == 1 and .at_home and (.trials | length == 1) and .stopped != null"
check "the VM is at home again" guest_on db1 hv1

# ---- a fleet of one person; Ctrl-C comes in the middle of a move
as_user "$SKEIN" roster set --directory "$CLUSTER/pki" --one-person yes >/dev/null
as_user cp "$CLUSTER/pki/roster.json" "$CLUSTER/hosts/hv1/pki/skein/"
as_user kill -HUP "$(cut -d ' ' -f 1 "$CLUSTER/hosts/hv1/agent")"
check "one person suffices" wait_until 20 eval 'EYE=hv2 skein status -o json | jq -e .one_person'
sim ctl fate db1 stuck >/dev/null
begin $(as admin) --deadline 1h db1 hv2
check "the asker's own approval begins a move" wait_until 20 guest_moves db1
kill -INT "$(<"$SIM_FOLDER/pid")"
end
check "which is taken back" result "$ended == 1 and .at_home and ([.trials[].state] == [\"CANCELLED\"])"
check "it never left" guest_on db1 hv1
check "no guest was doubled, lost or started again" all_guests_well

# ---- the month
sim ctl heat hv2 77 >/dev/null
check "heat is seen" wait_until 20 eval 'skein host list -o json | jq -e "any(.hosts[]; .temperature.cpu_celsius == 77)"'
check "plans and readings are kept" skein report --keep --kept "$SIM_FOLDER/kept"
sim ctl heat hv2 auto >/dev/null

# of_months ARGUMENT...: this test may run while a month ends
of_months() { skein report --month last --kept "$SIM_FOLDER/kept" "$@" && skein report --month --kept "$SIM_FOLDER/kept" "$@"; }
months() { of_months -o json | jq -se "$1"; }
moved='[.[].reasons[] | select(.class == "user" or .class == "rollback") | .succeeded] | add'
check "six moves, each counted once" months "$moved == 6"
check "the heat is in the calendar" months 'any(.[].hosts[] | select(.name == "hv2") | .days[]; .cpu_celsius >= 77)'
check "CSV has the moves" test "$(of_months -o csv | grep -c ',migrate,db1,.*,SUCCEEDED,')" = 6
kept=$(grep -l '"class":"rollback"' "$SIM_FOLDER"/kept/*/*.json | sed -n 1p)
jq '.id = "0123456789ab"' "$kept" >"${kept%/*}/0123456789ab.json"
check "a reading has the bound of the standby" jq -se 'all(.standby_bound >= 0)' "${kept%/*}/hosts.jsonl"
echo '{"at": "cut o' >>"${kept%/*}/hosts.jsonl"
check "a plan that the cluster forgot counts, and damage costs nothing else" months "$moved == 7"

mkdir -m 777 "$SIM_FOLDER/bin"
printf '#!/bin/sh\ncat >"$HOME/mail"\n' >"$SIM_FOLDER/bin/sendmail"
chmod 755 "$SIM_FOLDER/bin/sendmail"
check "it is handed to sendmail" eval 'PATH=$SIM_FOLDER/bin:$PATH skein report --month --mail ops@example.org'
check "with page and tables" test "$(grep -c -e '^To: ops@example.org$' -e 'attachment; filename=' "$SIM_FOLDER/mail")" = 4

# ---- the tag with the settings
check "a misspelt value is refused" exits 2 skein vm tag db1 skein.migration=zsdt $(as operator)
check "a misspelt key is set with a warning" prints "warning: the tag skein.migrations is not" skein vm tag db1 skein.migrations=xbzrle $(as operator)
check "so is the tag of a host" prints "only on a VM" skein host tag hv1 skein.migration=xbzrle $(as operator)
doctor() { skein doctor "$@" || [ $? = 1 ]; }
check "the doctor warns for the VM" wait_until 10 prints "the tag skein.migrations is not" doctor db1 hv2
check "and for its host" prints "the tag skein.migrations is not" doctor hv1
skein vm tag db1 skein.migration=parallel=4 $(as operator) >/dev/null
sim ctl fate db1 none >/dev/null
check "a request warns" prints "the tag skein.migrations is not" skein migrate db1 hv2 $(as operator)
wait_until 20 plan_waits user
plan=$(<"$WORK/plan")
check "the plan warns" prints "warning: the tag skein.migrations is not" skein plan show "$plan"
skein plan approve --yes $(as approver) "$plan" >/dev/null
check "the VM migrates" wait_until 30 plan_is "$plan" SUCCEEDED
check "the report shows the settings" prints "sends memory on 4 connections" skein report "$plan"
check "so does the history" prints "sends memory on 4 connections" skein history db1
check "the report has them in JSON" eval 'skein report "$plan" -o json | jq -e ".moves[0].parallel == 4"'
check "so has the history" eval 'skein history db1 -o json | jq -e ".records[-1].parameters.parallel == 4"'
