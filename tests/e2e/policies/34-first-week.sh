#!/usr/bin/env bash
# The daily commands on simulated hosts: policy states keep their parameters, a pause stops only the policies, a violated
# rule is shown and can be suspended, every hold is listed and released, drained VMs return, and skein why explains each state.
#
# needs: simulated
# duration: 40
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"

jq -n '{schema: "skein.snapshot/1", cluster: "week", taken_at: "2026-11-22T12:00:00Z", seed: 1,
    hosts: [range(1; 4) | {name: "hv\(.)", state: "up", arch: "x86_64",
        cpu: {cores: 16, used_cores: 1, overcommit: 4, model: "EPYC-Milan"},
        temperature: {inlet_celsius: 24, cpu_celsius: 45, cpu_max_celsius: 90},
        memory: {total_mib: 65536, reserved_mib: 1024, used_mib: 2000}, migration_mbps: 10000, networks: ["br0"],
        storage: [{name: "ceph", shared: true, free_mib: 900000, total_mib: 1000000},
            {name: "local", shared: false, free_mib: 900000, total_mib: 1000000}], machines: ["pc-q35-7.2"]}],
    vms: [["db1", "hv1"], ["db2", "hv1"], ["db3", "hv2"], ["web1", "hv2"], ["files", "hv3"], ["archive", "hv3"]]
        | to_entries | map({name: .value[0], host: .value[1],
        uuid: "00000000-0000-4000-8000-00000000001\(.key)", state: "running", persistent: true, vcpus: 1, memory_mib: 512,
        cpu_used_cores: 0.2, memory_used_mib: 300, dirty_mib_s: 2, wset_mib: 50, storage: ["ceph"], networks: ["br0"],
        machine: "pc-q35-7.2"} + if .key == 2 then {hold_until: "2099-01-01T00:00:00Z"} else {} end
        + if .key >= 4 then {storage: ["local"], local_disk_mib: 100} else {} end + if .key == 5 then {state: "stopped"} else {} end)}' >"$SIM_FOLDER/fleet.json"
chmod 644 "$SIM_FOLDER/fleet.json"
check "a cluster starts" sim_of_own --snapshot "$SIM_FOLDER/fleet.json" --policies enforce_rules --evaluate 1 --speed 10
check "and knows its VMs" wait_until 30 guests_known 5

# shellcheck disable=SC2046
admin() { skein "$@" $(as admin) 2>&1; }
# shellcheck disable=SC2046
approve() { wait_until 20 plan_waits "$1" && skein plan approve --yes --wait=60 "$(cat "$WORK/plan")" $(as approver); }
policy_is() { skein policy show "$1" -o json | jq -e "$2"; }
finding() { skein status -o json | jq -e --arg c "$1" '.health | any(.code == $c)'; }
healthy() { skein status | has "health OK"; }
why() { # TEXT COMMAND SUBJECT...
    skein why "${@:3}" | tee "$WORK/why"
    has "$1" <"$WORK/why" && tail -n 1 "$WORK/why" | has "^try: $2" && (($(wc -l <"$WORK/why") <= 10))
}
held() { skein vm holds -o json | jq -e --arg vm "$1" --arg s "$2" '.all | any(.vm == $vm and .source == $s)'; }

# ---- policy states
check "a policy is automatic" admin policy auto --param limit=70C --moves-per-hour 7 thermal_relief
check "it is switched off" admin policy off thermal_relief
check "and is not evaluated" wait_until 10 policy_is thermal_relief '.mode == "off" and .run == null and .shadow_run == null'
check "without a warning" wait_until 10 healthy
check "why names the switch" why "is off, set by admin" "skein policy manual thermal_relief" thermal_relief
check "in shadow mode" admin policy shadow thermal_relief
check "it is evaluated" wait_until 10 policy_is thermal_relief '.mode == "shadow" and .run == null and .shadow_run.rounds > 0'
check "automatic again" admin policy auto thermal_relief
check "with its parameter and limit" policy_is thermal_relief '.mode == "auto" and .values.limit == 70 and .automation.moves_per_hour == 7'
check "a retired policy" admin policy revert thermal_relief
check "also returns with its parameter" admin policy auto thermal_relief
check "which is still set" policy_is thermal_relief '.mode == "auto" and .values.limit == 70'
check "an unused policy is off already" prints '"mode": "off"' admin policy off balance -o json
check "it is tried in shadow mode" admin policy shadow --param max_moves=7 --param threshold=40 balance
check "and made automatic with another parameter" admin policy auto --param max_moves=3 balance
check "which replaces the shadow version" policy_is balance '.shadow == null and .values.max_moves == 3 and .values.threshold == 40'
check "and is switched off" admin policy off balance
check "a power policy warns that no host can sleep" prints "no host can enter standby" admin policy auto night_consolidation
check "the status claims no saving" prints "It saves nothing now" skein power status
check "why a host is awake" why "it is a voter" "skein power enable" hv1
check "a start time beside windows gets a warning" prints '"from" has no effect' \
    admin policy auto --param windows=22:00-05:00 --param from=23:00 night_consolidation
check "times can have am and pm" admin policy auto --param 'windows=10pm-5am, sat 1pm-3:30 pm' --param from=11pm night_consolidation
check "a new version suspends the automation" admin policy promote --param windows= night_consolidation.lua
check "why says how to resume it" wait_until 10 why "" "skein policy auto night_consolidation" night_consolidation
check "that policy is switched off" admin policy off night_consolidation

# ---- rules, and the pause
check "VMs are tagged" admin vm tag db1 db2 db3 role=db
check "and so is a host" admin host tag hv1 room=a
kinds() { [ "$(skein "$1" tag -o json | jq -r '[.tags[].kind] | unique | join(" ")')" = "$1" ]; }
check "vm tag lists only VMs" kinds vm
check "host tag lists only hosts" kinds host
check "vm list selects a host" test "$(skein vm list --host hv2 -o name | paste -s)" = $'db3\tweb1'
check "and refuses an unknown one" prints "no host" exits 1 skein vm list --host hv9
check "a new rule is violated" prints "db1 runs on hv1, db2 runs on hv1" admin rule add --type anti-affinity --select role=db apart
check "which is a finding" finding SKEIN_RULE_VIOLATED
check "a change of the rule offers the repair plan" wait_until 10 prints "try: skein plan approve" admin rule set apart --must
check "a limit of another rule type is refused" prints "only to an at-most rule" exits 1 admin rule set apart --maximum 2
check "rule add only warns of it, and accepts a repeated VM" prints "warning: --maximum applies only" \
    admin rule add --dry-run --type anti-affinity --maximum 2 --vms db1,db2,db1 other
check "the plan names the rule" wait_until 20 prints "repairs apart" skein plan list
check "why offers the plan" why "violated" "skein plan approve" apart
check "the policies are paused" admin policy pause
check "so the plan is withdrawn" wait_until 10 fails plan_waits safety
check "why names the pause" why "paused the policies" "skein policy resume" db1
check "a migration is requested and cancelled" eval 'admin migrate web1 hv3 && wait_until 20 plan_waits user && admin plan cancel --yes "$(cat "$WORK/plan")"'
check "which the VM's history shows" prints "hv2 -> hv3 CANCELLED" skein history web1
check "a user can still migrate" admin migrate web1 hv1
check "after an approval" approve user
check "the policies are resumed" admin policy resume
check "and repair the rule" approve safety
check "which holds" wait_until 10 prints " holds" skein rule list
check "but needs every host" finding SKEIN_RULE_BLOCKS_DRAINS

# ---- holds
check "the hold after a migration is listed" held web1 migration
check "the hold in the metadata is listed" held db3 metadata
check "with its end" prints 2099-01-01T00:00:00Z skein vm holds
check "why names both the migration and the hold" why "It moved from hv2" "skein vm release web1" web1
check "a hold in the metadata is released" admin vm release db3
check "and is gone" fails held db3 metadata

# ---- a drain against the rule, and the return of a VM that a user had migrated
check "a refusal has the command" why "rule apart" "skein rule set apart --off --for 2h" db3
check "the rule is relaxed for a while" prints "should until" admin rule set apart --should --for 2h
preview() { skein drain --dry-run hv1 -o json | jq -c '[.ms, (.moves | map(.step))]'; }
before=$(preview)
check "a host is drained" admin host drain hv1
check "the waiting plan does not change the preview" test "$(preview)" = "$before"
check "the drain includes the held VM" approve drain
check "why names the pending return" wait_until 10 why "It returns to hv1 when you restore" "skein restore hv1" web1
check "the restore names its plan" prints "waits for an approval; try: skein plan approve" admin host restore hv1
check "the VMs return" approve restore
check "including the held VM" guest_on web1 hv1
check "whose hold and cooldown are released" wait_until 10 prints "migration, cooldown" admin vm release web1
cat >"$SIM_FOLDER/even.lua" <<'END'
local P = policy { name = "even", api = 1, goal = "balance", cooldown = "6h" }
function P.trigger(c) return true, "always" end
function P.select(c, host) return host.vms:where{ name = "none" } end
return P
END
chmod 644 "$SIM_FOLDER/even.lua"
cooling=$(skein vm list --host hv1 -o name | grep db)
check "a policy has a cooldown" admin policy manual "$SIM_FOLDER/even.lua"
check "why offers to end a VM's own cooldown" wait_until 10 why "Its own cooldown" "skein vm release $cooling" "$cooling"
check "but not that of another VM" why "the cooldown holds back" "skein migrate web1" web1
check "that policy is switched off" admin policy off even
check "so it has none" prints "no hold or cooldown" eval 'admin vm release web1 || :'
check "the rule is a must rule again" prints "now must" admin rule set apart --on

# ---- a new VM with its tags
cat >"$SIM_FOLDER/db4.xml" <<'END'
<domain type="kvm"><name>db4</name><uuid>00000000-0000-4000-8000-000000000004</uuid><memory unit="MiB">512</memory><vcpu>1</vcpu><os><type arch="x86_64">hvm</type></os></domain>
END
chmod 644 "$SIM_FOLDER/db4.xml"
check "the rule keeps a fourth database out" wait_until 10 prints "rule apart" eval 'admin vm start --xml "$SIM_FOLDER/db4.xml" --tag role=db || :'
check "with another tag, the VM starts" admin vm start --xml "$SIM_FOLDER/db4.xml" --tag role=cache
check "a second start is refused" prints "already" exits 1 admin vm start --xml "$SIM_FOLDER/db4.xml" --tag role=other
check "after an approval" approve user
check "and has its tag" wait_until 10 prints "role=cache" skein vm show db4
check "the history names the tagged VM" eval 'skein history db4 | has " tag  *db4 "'

# ---- settings and files
check "an unknown drain policy gets a warning" prints "no policy nosuch is active" admin config set policies.drain nosuch
check "the shipped one does not" omits "warning" admin config set policies.drain maintenance_drain
check "an unset storage.local has no value" test -z "$(skein config get storage.local)"
check "a needless wake-up is refused" prints "already awake" exits 1 admin host wake hv2 --yes
check "and is no event" omits " wake " skein history hv2
as_user cp "$SIM_FOLDER/clusters/test/people/admin.key" "$SIM_FOLDER/my.key"
check "a backup does not replace a key" prints "is not a backup" exits 1 admin cluster backup "$SIM_FOLDER/my.key"
check "nor does a snapshot" prints "would overwrite the private key" exits 2 skein status --save "$SIM_FOLDER/my.key"
check "so the key is intact" cmp "$SIM_FOLDER/clusters/test/people/admin.key" "$SIM_FOLDER/my.key"
check "a backup replaces an earlier one" eval 'admin cluster backup "$SIM_FOLDER/b.json" && admin cluster backup "$SIM_FOLDER/b.json"'

# ---- local disks
check "why offers the storage tag" why "not set, so no drain moves it" "skein vm tag files storage.local=drain" files
check "which is set, with a warning about other tools" prints "creates the moved VM again" admin vm tag files storage.local=drain
check "and lets only drains move the VM" wait_until 10 why "only a drain" "skein vm tag files storage.local=always" files
check "a migration names the option" prints "skein migrate --copy-storage files" exits 1 admin vm migrate files
for way in "" "hv1" "hv1 --mode offline"; do
    # shellcheck disable=SC2086
    check "also for a shut-off VM ($way)" prints "skein migrate --copy-storage archive" exits 1 admin migrate archive $way
done
check "which then moves offline, without that warning" omits "creates the moved VM again" admin migrate --copy-storage archive
check "after its approval" approve user

# ---- a plan that cannot start yet
check "the cluster is frozen" admin cluster freeze --for 3h
check "a migration mentions the freeze" prints "admin has frozen the cluster" admin migrate --copy-storage files hv1
check "and waits" plan_waits user
# shellcheck disable=SC2046
check "an approval that ends earlier gets a warning" prints "omit --lifetime, which then defaults to 4h" skein plan approve --yes --lifetime 1h "$(cat "$WORK/plan")" $(as approver)
pki=$SIM_FOLDER/clusters/test/pki
opens=$(date -u -d '+5 hours' +%H)
printf '[{"name":"night","classes":["user"],"windows":["%s:00-%s:30"]}]' "$opens" "$opens" >"$SIM_FOLDER/gates.json"
chmod 644 "$SIM_FOLDER/gates.json"
check "an approval rule has a time window" skein roster set --directory "$pki" --gates "$SIM_FOLDER/gates.json"
check "a user is added" skein cert issue --directory "$pki" --person carla --roles viewer --out "$SIM_FOLDER/carla"
as_user cp "$pki/roster.json" "$pki/../hosts/hv1/pki/skein/roster.json"
as_user kill -HUP "$(cut -d ' ' -f 1 "$pki/../hosts/hv1/agent")"
check "the plan shows when it opens" wait_until 20 prints "T$opens:00:00Z, because the time window" skein plan show "$(cat "$WORK/plan")"
check "the history names the user and the signer" eval 'skein history | has " roster .* admin .*user carla added"'
check "an unused policy shows its parameters" prints "parameter values" skein policy show consolidation

skein history --limit 200 >"$WORK/history"
for event in policy-switch policy-pause rule-add rule-set release-all tag order; do
    check "the history has $event" grep " $event " "$WORK/history"
done
