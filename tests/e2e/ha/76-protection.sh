#!/usr/bin/env bash
# On simulated hosts: the warnings that VMs would not restart, migrations that make room for an important VM, and the start order.
#
# needs: simulated
# duration: 40
# shellcheck disable=SC2046
set -eu
REPO=$(cd "$(dirname "$0")/../../.." && pwd)
# shellcheck source=tests/e2e/lib/lib.sh
. "$REPO/tests/e2e/lib/lib.sh"
. "$REPO/tests/e2e/lib/sim.sh"

# If hv3 fails, db fits only after test1 or test2 has moved.
jq -n '{schema: "skein.snapshot/1", taken_at: "2026-11-22T12:00:00Z",
    hosts: [range(1; 4) | {name: "hv\(.)", state: "up", cpu: {cores: 32}, memory: {total_mib: 65536}, migration_mbps: 100000}],
    vms: [{name: "db", host: "hv3", memory_mib: 40960, priority: 500}, {name: "app", host: "hv3", memory_mib: 512, priority: 900},
            {name: "test1", host: "hv1", memory_mib: 28672}, {name: "test2", host: "hv2", memory_mib: 28672}]
        | to_entries | map(.value + {state: "running", uuid: "00000000-0000-4000-8000-00000000000\(.key)", vcpus: 2,
            cpu_used_cores: 1, memory_used_mib: 256, dirty_mib_s: 1})}' >"$SIM_FOLDER/fleet.json"

admin() { skein "$@" $(as admin); }
said() { "$@" 2>&1; }
ha_has() { skein ha status -o json | jq -e "$1"; }
finding() { skein status -o json | jq -e --arg code "$1" "any(.health[]; .code == \$code and ${2-true})"; }
plans() { skein plan list -o json | jq -e "[.plans | sort_by(.made_at)[] | [.class, .state]] | debug | $1"; }

check "three hosts" sim_of_own --snapshot "$SIM_FOLDER/fleet.json" --speed 20
EYE=hv1
check "know their guests" wait_until 30 guests_known 4
check "high availability is enabled" admin ha enable --yes
check "every VM would restart" wait_until 30 ha_has '[.vms[].restartable] == [true, true, true, true]'

check "a drain warns" prints "after this drain, db cannot be restarted if hv3 fails" skein drain --dry-run hv1
check "a placement warns" prints "after this placement, " said skein place --vcpus 1 --memory-mib 34000 --dry-run
check "its reservation is refused" prints "add --force" fails said skein place --vcpus 1 --memory-mib 34000
check "and nothing stays reserved" omits 34000 skein place --list -o json
check "a small placement does not" omits warning said skein place --vcpus 1 --memory-mib 64 --dry-run
check "a rule is refused" prints "add --force" fails said admin rule add --yes --type run-on --vms db --hosts hv3 licence
check "also in a dry run" prints "add --force" fails said skein rule add --dry-run --type run-on --vms db --hosts hv3 licence
check "and from the API" prints "db cannot be restarted if hv3 fails" fails said admin api POST /v1/rules \
    '{"type": "rule-add", "rule": {"name": "licence", "type": "run-on", "vms": ["00000000-0000-4000-8000-000000000000"], "hosts": ["hv3"]}}'
apply_rule() { # HOSTS: a file whose rule allows db only on the hosts that the same file tags
    jq -n --args '{tags: {hosts: ($ARGS.positional | map({(.): {licensed: "yes"}}) | add)},
        rules: {licence: {type: "run-on", vms: ["db"], select_hosts: {licensed: "yes"}}}}' "$@" | said admin config apply --yes -f -
}
check "and from a file" prints "with this rule, db cannot be restarted" fails apply_rule hv3
check "whose tags count" apply_rule hv1 hv2 hv3
check "a tag that the rule does not use is set" admin host tag --yes hv1 hv2 colour=red
check "the removal of the rule's tag is refused" prints "after this change of tags, db cannot be restarted if hv3 fails" \
    fails said admin host tag --yes hv1 hv2 --remove licensed
unlicense() { jq -n '{tags: {hosts: {hv1: {licensed: "no"}, hv2: {licensed: "no"}}}}' | said admin config apply --yes "$@" -f -; }
check "and so is a file that changes it" prints "add --force" fails unlicense
check "unless it is forced" prints "warning: after this change of tags, db cannot" unlicense --force
check "a tag that ends the risk needs no force" admin host tag --yes hv1 hv2 licensed=yes
check "a forced tag warns" prints "after this change of tags, db cannot" said admin host tag --force --yes hv1 hv2 --remove licensed
check "that rule is removed" admin rule remove --yes licence
check "a removal names the VMs that lose their reserve" prints "after this removal, db cannot be restarted" \
    said skein host remove --dry-run --force --directory "$PEOPLE/../pki" hv2
check "a forced rule warns" prints "with this rule, db cannot be restarted" said admin rule add --force --yes --type run-on --vms db --hosts hv3 licence
check "app is to start after a misspelt VM" admin vm tag --yes app ha.after=dB
check "the shortfall is a finding with its remedy" wait_until 30 finding SKEIN_HA_SHORTFALL '.about == "hv3" and (.remedy | test("licence"))'
check "and shows in the list" prints "at risk" skein ha status db
check "an earlier risk is no reason to refuse a rule" admin rule add --yes --type run-on --vms app --hosts hv1,hv2,hv3 anywhere
check "the misspelling is a finding" wait_until 30 finding SKEIN_START_ORDER
check "the rule is removed" admin rule remove --yes licence
check "the tag is corrected" admin vm tag --yes app ha.after=db,test1
check "both findings end" wait_until 30 eval '! finding SKEIN_HA_SHORTFALL && ! finding SKEIN_START_ORDER'
check "a host is out of service for a wake test" admin host cordon --reason "wake test for power saving" hv1
check "the shortfall's remedy is to wait" wait_until 30 finding SKEIN_HA_SHORTFALL '(.remedy | startswith("wait for the wake test of hv1"))'
check "the host returns" admin host uncordon hv1
check "and the finding ends" wait_until 30 eval '! finding SKEIN_HA_SHORTFALL'

sim power hv3 off
check "skein why offers the confirmation" wait_until 60 prints "try: skein ha confirm hv3" skein why hv3
check "also for a VM of that host" wait_until 20 prints "try: skein ha confirm hv3" skein why db
check "hv3 is confirmed to be off" wait_until 60 admin ha confirm --yes hv3
check "its alarm now says to repair it" wait_until 10 finding SKEIN_HOST_SILENT '(.remedy | startswith("repair hv3"))'
check "its VMs run again" wait_until 60 ha_has 'all(.vms[]; .availability == "running" and .host != "hv3")'
check "after a migration, and one after the other" wait_until 10 plans '. == [["make-room", "SUCCEEDED"], ["recovery", "SUCCEEDED"], ["recovery", "SUCCEEDED"]]'
check "db was first" prints db eval "skein plan show \$(skein plan list -o json | jq -r '.plans | sort_by(.made_at)[1].id')"
check "skein why names the restart" prints "Skein restarted it on" skein why db
check "no other VM was restarted" eval "world | jq -e 'all(.guests[] | select(.name | test(\"test\")); .starts == 1)'"
check "two hosts cannot protect these VMs" wait_until 30 finding SKEIN_HA_SHORTFALL
