#!/usr/bin/env bash
# Every command that changes the cluster shows the leader's preview with --dry-run, as the API has it, and changes nothing.
#
# needs: simulated
# duration: 30
# shellcheck disable=SC2046,SC2086 # `as` and the commands have several words on purpose
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"

jq -n '{schema: "skein.snapshot/1", taken_at: (now | todate),
    hosts: [range(1; 5) | {name: "hv\(.)", state: "up", cpu: {cores: 16}, memory: {total_mib: 65536}, migration_mbps: 25000,
        power: {can_wake: true, wake_seconds: 1, standby_allowed: true}}],
    vms: [["vm1", 1, 40000], ["vm2", 2, 40000], ["vm3", 1, 8000], ["vm4", 1, 8000], ["off", 1, 512, "stopped"]] | to_entries
        | map({name: .value[0], uuid: "00000000-0000-4000-8000-00000000000\(.key)", host: "hv\(.value[1])", state: (.value[3] // "running"),
            persistent: true, vcpus: 1, cpu_used_cores: 0.2, memory_mib: .value[2]})}' >"$SIM_FOLDER/fleet"
chmod 644 "$SIM_FOLDER/fleet"
check "a cluster comes up" sim_of_own --snapshot "$SIM_FOLDER/fleet" --voters 3 --policies enforce_rules --power
echo hv1 >"$WORK/eye"
check "and knows its VMs" wait_until 30 guests_known 4
is_upgraded() { skein status -o json | jq -e '.cluster_version.version != "0.7"'; }
check "and its version" wait_until 30 is_upgraded
check "it has a rule" skein rule add --type anti-affinity --vms vm1,vm2 apart $(as admin)
check "a hold" skein vm hold --for 1d vm2 $(as admin)
check "a setting" skein config set limits.total 7 $(as admin)
check "a tag" skein vm tag vm1 role=web $(as admin)
check "an automatic policy" skein policy auto --param limit=80 thermal_relief $(as admin)
check "and a plan that waits" wait_until 20 skein migrate vm3 hv2 $(as operator)
PLAN=$(skein plan list -o json | jq -r '.plans[0].id')
ORDER=$(skein order list -o json | jq -r '.orders[0].id')
ROOT=$PEOPLE/../pki/machines.pem
check "a token" skein token create --root "$ROOT" --host hv8 $(as admin)
TOKEN=$(skein token list -o json | jq -r '.tokens[0].id')
BACKUP=$SIM_FOLDER/backup.json
check "and a backup" skein cluster backup "$BACKUP" $(as admin)
echo 'settings: {limits.total: 9}' >"$SIM_FOLDER/skein.yaml"

# Each line has a command, its arguments, and a part of its preview or, after "!", of its refusal.
CHANGES="
alarm acknowledge | PART_FAILED | !alarm
alarm unacknowledge | PART_FAILED | !alarm
api | POST /v1/maintenance {\"type\":\"cordon\",\"hosts\":[\"hv3\"]} | Cordon hv3
audit archive | --keep 1s $SIM_FOLDER/audit | Delete the audit records
cluster backup | $SIM_FOLDER/other.json | Export the cluster state
cluster restore | --replace $BACKUP | with those of the backup
cluster restore | --empty | !has not lost its state
cluster shutdown | | Power off all hosts.
cluster start | | !the cluster is not shut down
config set | limits.total 3 | Set limits.total to 3 instead of 7.
config test | | Send a test notification
config unset | limits.total | Remove the cluster setting limits.total, which is 7.
copies | --prepare --vm vm1 --host hv3 | !vm1
drain | hv2 | Propose a plan for the 1 VM
drain | --at 23:59 hv2 | without further approvals
fence drill | hv3 | Cut the power of hv3
freeze | --for 1h | Freeze the cluster for 1 h.
ha acknowledge | off | Record off as stopped
ha confirm | hv2 | !high availability is disabled
ha disable | | !already disabled
ha enable | | Restart all VMs
ha forget | hv2 | !host hv2 is up
ha restart | off | !is not protected
host cordon | hv2 hv3 | Cordon hv2, hv3
host drill | hv4 | powers hv4 off
host maintenance | hv4 | Put hv4 into maintenance mode
host standby | hv1 | !hv1 is a voter
host tag | hv3 room=b | Set the tag room=b on hv3.
host uncordon | hv3 | !hv3
host wake | hv3 hv4 | wakes hv4
leftovers | --release --host hv1 | no leftover files match
migrate | vm1 hv3 | migrates vm1 to hv3
migrate | vm1 | migrates vm1 to
order add | --policy-file thermal_relief --moves-per-hour 5 | Apply the limits (moves_per_hour: 5).
order remove | $ORDER | Remove the standing order $ORDER
plan approve | $PLAN | Approve plan $PLAN
plan cancel | $PLAN | Cancel plan $PLAN
plan pause | $PLAN | !too early to pause
plan reject | $PLAN | Reject plan $PLAN
plan resume | $PLAN | !resume the plan
plan rollback | $PLAN | !must end before a rollback
policy auto | --param limit=70 thermal_relief | Set its parameter limit to 70 instead of 80.
policy manual | thermal_relief | wait for approval
policy off | enforce_rules | Switch enforce_rules off
policy pause | | Pause all policies
policy promote | --param limit=70 thermal_relief | Activate version
policy resume | | !paused
policy revert | thermal_relief | Retire thermal_relief
policy shadow | --param limit=70 thermal_relief | the shadow version of thermal_relief
power disable | | Power saving is already off.
power pause | --for 1h | Set power.paused_until
power resume | | The command would change nothing.
power wake-on-lan | --remove hv4 | The command would change nothing.
restore | hv3 | !hv3
roll cancel | | !no rolling update
roll pause | | !no rolling update
roll resume | | !no rolling update
roll start | --program patch hv3 hv4 | run the program patch
rule add | --type keep --vms vm1 stay | Add the rule stay (enforcement: must; type: keep; vms: vm1).
rule remove | apart | Remove the rule apart
rule set | apart --should | from (enforcement: must
token approve | $TOKEN | !needs no approval
token create | --root $ROOT --host hv9 | hv9 can join
token revoke | $TOKEN | Revoke the token $TOKEN.
unfreeze | | !fr
vm except | --without tls --for 1h --reason test vm1 | Let vm1 migrate without tls for 1 h.
vm hold | --for 1h vm1 vm4 | Hold vm1, vm4 for 1 h.
vm release | vm2 | End the holds and cooldowns of vm2
vm spread | | Request one plan
vm start | off | starts off on
vm tag | vm1 role=db | Replace the tag role=web with role=db on vm1.
"
# These show a preview of their own, which other tests check.
OWN_PREVIEW="bmc add,config apply,host add,host remove,power enable,roster set,roster sign,setup,user remove,user set,vm place,vm tune"
# These sign no command for the agent. They work over SSH, on the identity directory, or as root on one host.
WITHOUT_AGENT="bmc job,bmc remove,cert issue,cert issuer,cert publish,cert renew-crl,cert revoke,cert rotate,cert rotate-root,fence add,\
fence remove,init,join,recover,roster reset,user add,user invite,user recover,user renew,vacate"
NO_CHANGE="alarm list,audit export,audit list,audit prove,audit verify,bmc check,bmc dump,bmc list,cert list,check,config diff,config export,\
config get,config show,console,context add,context import,context list,context remove,context set,context use,cooling,doctor,events,\
fence list,ha definition,ha status,history,host list,host show,order list,plan explain,plan fit,plan list,plan make,plan replay,plan show,\
plan verify,policy backtest,policy check,policy diff,policy eval,policy explain,policy external,policy list,policy new,policy record,\
policy show,policy test,power status,report,roll show,roster show,rule list,rule show,sensors,status,summary,support-bundle,survey,\
token list,top,user list,user show,version,vm holds,vm list,vm show,why"

SKEIN=${SKEIN_BUILD:-$REPO/build}/bin/skein
offered() { SKEIN_CONFIG=/dev/null SKEIN_SOCKET=/dev/null "$SKEIN" __complete "$@" "" | cut -f1; }
list_commands() {
    local noun verbs
    for noun in $(offered); do
        verbs=$(offered "$noun" | grep -v '^[-:]' || :)
        if grep -qxE 'list|show|status|backup' <<<"$verbs"; then printf "$noun %s\n" $verbs; else echo "$noun"; fi
    done
}
list_judged_commands() { sed -n 's/ |.*//p' <<<"$CHANGES" && tr , '\n' <<<"$OWN_PREVIEW,$WITHOUT_AGENT,$NO_CHANGE"; }
check "each command is in one of these lists" diff <(list_commands | sort) <(list_judged_commands | sort -u)

state() {
    local route
    for route in rules holds freezes exceptions orders tags reservations maintenance tokens roll cluster; do
        skein api GET "/v1/$route" | jq -c 'del(.. | .state?, .message?)'
    done
    skein api GET /v1/plans | jq -c '[.plans[] | [.id, .state]]'
    skein api GET /v1/config | jq -c .settings
    skein api GET /v1/policies | jq -c '[.policies[].revision]'
    skein api GET /v1/ha | jq .enabled
    ls "$SIM_FOLDER"
}
state >"$WORK/before"

# The command does not print a policy's or a backup's text, so the API gets no such command back.
agrees_with_api() { # EXPECTED COMMAND...
    local preview
    prints "$1" skein "${@:2}" --dry-run $(as admin) >"$WORK/text" || { cat "$WORK/text" && return 1; }
    skein "${@:2}" --dry-run -o json $(as admin) | jq -c '.previews[:1][]? | select(.changed != false)' >"$WORK/previews"
    while read -r preview; do
        jq -e '.effects | length > 0' <<<"$preview"
        [[ $* != *--param* && $* != "$1 cluster restore"* ]] || continue
        diff <(jq -S 'del(.command)' <<<"$preview") \
            <(skein api POST /v1/commands/check "$(jq -c '{command, user: {name: "admin"}}' <<<"$preview")" | jq -S .)
        # Times are printed in the local zone, and the others change from one run to the next.
        [[ $2 =~ ^(audit|power)$ || $* == *--at* ]] || diff <(jq -r '.effects[] | "  - \(.message)"' <<<"$preview") \
            <(grep '^  - ' "$WORK/text" | sed -n "1,$(jq '.effects | length' <<<"$preview")p")
    done <"$WORK/previews"
}
while IFS='|' read -r command arguments expected; do
    [ -n "$command" ] || continue
    if [[ $expected == " !"* ]]; then
        check "skein $command--dry-run shows the refusal" is_refused_with "${expected:2}" skein $command $arguments --dry-run $(as admin)
    else
        check "skein $command--dry-run shows the preview" agrees_with_api "${expected:1}" $command $arguments
    fi
done <<<"$CHANGES"

check "a dry run needs no key" prints "Freeze the cluster" exits 0 skein freeze --for 1h --dry-run
check "it shows the warnings" prints "replaces the hold of vm2" skein vm hold --for 1h --dry-run vm2
check "and the role that a user lacks" is_refused_with "requires the admin role" skein ha enable --dry-run $(as operator)
check "also for a setting" is_refused_with "requires the admin role" skein config set --dry-run limits.total 3 $(as operator)
check "for a file" is_refused_with "requires the admin role" skein config apply --dry-run "$SIM_FOLDER/skein.yaml" $(as operator)
check "for a drain" is_refused_with "operator or admin role" skein drain --dry-run hv2 $(as approver)
check "for the cluster's shutdown" is_refused_with "approver or admin role" skein cluster shutdown --dry-run $(as operator)
check "and for another user's hold" is_refused_with "DENIED" skein vm release --dry-run vm2 $(as operator)
check "it names an unknown policy in a tag" prints "there is no policy office_hour" skein vm tag --dry-run vm1 power_policy=office_hour
check "and what a migration costs" prints "vm1 would move to hv3" skein migrate --dry-run vm1 hv3
check "and why no plan is possible" prints "hv2" exits 1 skein migrate --dry-run vm1 hv2
check "a host with a VM cannot take a wake test" prints "hv1" exits 1 skein host drill --dry-run hv1
check "power saving says why it leaves this host out" wait_until 30 prints "hv1 is left out" \
    skein power enable --dry-run --param reserve=standby
check "a local hold has no dry run" exits 2 skein vm hold --local --for 1h --dry-run vm1
check "nor has a request that is not signed" exits 2 skein api --dry-run POST /v1/placements '{"vm": "off"}'
check "a URL with an impossible port is refused" prints "from 1 to 65535" exits 1 \
    skein config set --dry-run notices.console https://skein.example.org:99999
check "nothing has changed" diff "$WORK/before" <(state)

check "a role's refusal names the intention" is_refused_with "may start VMs" skein vm start --dry-run off $(as approver)
check "a VM of the waiting plan is held" skein vm hold --for 2h vm3 $(as admin)
check "the cluster is frozen" skein freeze --for 1h $(as admin)
check "an approval warns of the hold" prints "will be cancelled, because VM vm3 is held" skein plan approve --dry-run "$PLAN" $(as admin)
for command in "vm start off" "migrate vm1 hv3" "ha enable"; do
    check "skein $command warns of the freeze" prints "admin has frozen the cluster" skein $command --dry-run $(as admin)
done
check "the status has that warning for other requests" prints '"frozen"' skein status -o json
check "the freeze ends" skein unfreeze $(as admin)
check "and the hold" skein vm release vm3 $(as admin)

# The voters accept what the preview has accepted, also if the command depends on an earlier one.
previewed_then_applied() { skein "$@" --dry-run $(as admin) && skein "$@" --yes $(as admin); }
for command in "plan approve --wait=60 $PLAN" "plan rollback $PLAN" "host cordon hv4" "host uncordon hv4" "drain hv4" "restore hv4" \
    "freeze --for 1h" unfreeze "policy pause" "policy resume" "ha enable" "ha disable" "roll start --program patch hv4" "roll pause" \
    "roll resume" "roll cancel" "cluster shutdown --keep-hosts-on --no-wait" "cluster start"; do
    check "skein $command is previewed, and then accepted" previewed_then_applied $command
done

check "a host fails" sim ctl power hv2 off
check "a start does not call its VM active" wait_until 60 is_refused_with "because its host hv2" skein vm start --dry-run vm2
