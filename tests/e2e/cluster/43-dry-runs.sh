#!/usr/bin/env bash
# With --dry-run, a command shows what it would sign, or the leader's refusal, and changes nothing.
#
# needs: simulated
# duration: 20
# shellcheck disable=SC2046,SC2086 # `as` and the commands have several words on purpose
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"

jq -n '{schema: "skein.snapshot/1", taken_at: (now | todate),
    hosts: [range(1; 4) | {name: "hv\(.)", state: "up", cpu: {cores: 16}, memory: {total_mib: 65536}, migration_mbps: 25000}],
    vms: [range(1; 3) | {name: "vm\(.)", uuid: "00000000-0000-4000-8000-00000000000\(.)", host: "hv\(.)", state: "running",
        persistent: true, vcpus: 1, cpu_used_cores: 0.2, memory_mib: 40000}]}' >"$SIM_FOLDER/fleet"
chmod 644 "$SIM_FOLDER/fleet"
check "a cluster comes up" sim_of_own --snapshot "$SIM_FOLDER/fleet" --voters 3 --policies enforce_rules --power
echo hv1 >"$WORK/eye"
check "and knows its VMs" wait_until 30 guests_known 2
is_upgraded() { skein status -o json | jq -e '.cluster_version.version != "0.7"'; }
check "and its version" wait_until 30 is_upgraded
check "it has a rule" skein rule add --type anti-affinity --vms vm1,vm2 apart $(as admin)
check "a hold" skein vm hold --for 1d vm2 $(as admin)
check "and a setting" skein config set limits.total 7 $(as admin)

state() {
    local route
    for route in rules holds freezes exceptions orders plans tags reservations; do
        skein api GET "/v1/$route" | jq -c 'del(.. | .state?, .message?)'
    done
    skein api GET /v1/config | jq -c .settings
    skein api GET /v1/policies | jq -c '[.policies[].revision]'
    skein api GET /v1/ha | jq .enabled
}
state >"$WORK/before"
for command in "migrate vm1 hv3" "migrate vm1" "freeze --for 1h" "vm hold --for 1h vm1" "vm release vm2" "vm tag vm1 role=db" \
    "vm except --without tls --for 1h --reason test vm1" "config unset limits.total" "rule set apart --should" "rule remove apart" \
    "ha enable" "power pause --for 1h" "policy auto thermal_relief" "policy manual --param limit=70 thermal_relief" \
    "policy off enforce_rules" "policy pause"; do
    check "skein $command --dry-run" wait_until 20 prints "would sign" exits 0 skein $command --dry-run $(as admin)
done
check "a dry run needs no key" prints "would sign" exits 0 skein freeze --for 1h --dry-run
check "it shows the warnings" prints "replaces the hold of vm2" skein vm hold --for 1h --dry-run vm2
check "and the role that a user lacks" prints "requires the admin role" exits 1 skein ha enable --dry-run $(as operator)
check "also for a setting" prints "requires the admin role" exits 1 skein config set --dry-run limits.total 3 $(as operator)
check "it names an unknown policy in a tag" prints "there is no policy office_hour" skein vm tag --dry-run vm1 power_policy=office_hour
check "and what a migration costs" prints "vm1 would move to hv3" skein migrate --dry-run vm1 hv3
check "and why no plan is possible" prints "hv2" exits 1 skein migrate --dry-run vm1 hv2
check "a host with a VM cannot take a wake test" prints "hv1" exits 1 skein host drill --dry-run hv1
check "a standing order is previewed" prints "would sign" \
    skein order add --dry-run --policy-file "$REPO/policies/thermal_relief.lua" --moves-per-hour 5
check "power saving says why it leaves this host out" wait_until 30 prints "hv1 is left out" skein power enable --dry-run
check "a preview can be JSON" jq -e '.dry_run and .previews[0].command.type == "freeze"' <(skein freeze --for 1h --dry-run -o json)
check "a local hold has no dry run" exits 2 skein vm hold --local --for 1h --dry-run vm1
check "a URL with an impossible port is refused" prints "from 1 to 65535" exits 1 \
    skein config set --dry-run notices.console https://skein.example.org:99999
check "nothing has changed" diff "$WORK/before" <(state)
