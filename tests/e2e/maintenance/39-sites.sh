#!/usr/bin/env bash
# Sites: drains and policies stay within a site, and the guide moves a site across a pause, a failure and a new leader.
#
# needs: simulated
# duration: 56
# shellcheck disable=SC2046,SC2016
set -eu
REPO=$(cd "$(dirname "$0")/../../.." && pwd)
# shellcheck source=tests/e2e/lib/lib.sh
. "$REPO/tests/e2e/lib/lib.sh"
. "$REPO/tests/e2e/lib/sim.sh"
. "$REPO/tests/e2e/lib/guide.sh"

jq -n '{schema: "skein.snapshot/1", taken_at: "2026-11-22T12:00:00Z",
    hosts: [range(1; 5) | {name: "hv\(.)", state: "up", cpu: {cores: 32}, memory: {total_mib: 65536}, migration_mbps: 10000,
        networks: [if . < 3 then "br-ams" else "br-fra" end],
        storage: [{name: "local", shared: false, free_mib: 900000, total_mib: 1000000}]}],
    vms: [{name: "web", tags: {app: "shop"}}, {name: "db", tags: {app: "shop"}}, {name: "<b>wiki"}, {name: "mail", local_disk_mib: 0, storage: []}]
        | to_entries | map({state: "running", host: "hv\(.key % 2 + 1)", persistent: true, uuid: "00000000-0000-4000-8000-00000000000\(.key)",
            vcpus: 2, memory_mib: 1024, cpu_used_cores: 1, dirty_mib_s: 1, local_disk_mib: 4096, storage: ["local"], networks: ["br-ams"]} + .value)}' >"$SIM_FOLDER/fleet.json"

terminal() {
    as_user env SKEIN_KEY="$PEOPLE/admin.key" SKEIN_CERT="$PEOPLE/admin.pem" PATH="${SKEIN_BUILD:-$REPO/build}/bin:$PATH" \
        SKEIN_SOCKET="$SIM_FOLDER/clusters/${SKEIN_SIM:-test}/hosts/$(cat "$WORK/eye")/agent.sock" bash -c "cd '$SIM_FOLDER'; $1"
}
status_has() { skein status -o json | jq -e "$1"; }
report_has() { skein drain --site ams --to-site fra --report -o json | jq -e "$1"; }
forecast_has() { skein drain --site ams --to-site fra --together app --wave-size 2 --dry-run -o json | jq -e "$1"; }
refuses() { fails "${@:2}" >"$WORK/refusal" 2>&1 && grep -F -- "$1" "$WORK/refusal"; }
no_plan_runs() { status_has '.stale == false and .running == [] and .waiting == []'; }
a_vm_moves() { world | jq -e 'any(.guests[]; .moving_to != null)'; }
restart_leader() {
    local leader
    wait_until 60 planner_known
    leader=$(planner_now)
    sim agent kill "$leader"
    sim agent start "$leader"
    wait_until 60 status_has '.stale == false'
}
approve_rollback() {
    wait_until 30 plan_waits rollback
    skein plan approve "$(cat "$WORK/plan")" --yes --wait=90 $(as approver)
}
return_mail() {
    wait_until 30 skein migrate mail hv2 $(as operator)
    wait_until 30 plan_waits user
    skein plan approve "$(cat "$WORK/plan")" --yes --wait=90 $(as approver)
}
open_pages maintenance/39-sites.sh how-to/move-site.md

check "four hosts" sim_of_own --snapshot "$SIM_FOLDER/fleet.json" --speed 20 --evaluate 1 --voters 3
check "know their VMs" wait_until 30 guests_known 4
check "the sites are defined" wait_until 30 step sites.ams.hosts
check "names that match nothing are stored" wait_until 30 skein config set sites.fra.domains dc9 links.ams.fra.policies Balance $(as admin)
check "and reported" wait_until 30 status_has '[.site_warnings[] | select(test("dc9|Balance"))] | length == 2'
check "and removed" wait_until 30 skein config unset sites.fra.domains links.ams.fra.policies $(as admin)
check "the sites have different networks" wait_until 30 skein config set links.ams.fra.networks br-ams=br-fra,lna=lan $(as admin)
check "the status names the site with the quorum" wait_until 30 status_has '[.sites[] | select(.holds_quorum)] | length == 1'
check "a host drain stays within the site" wait_until 30 eval \
    'skein drain --dry-run hv1 hv2 -o json | jq -e ".moves == [] and (.blocked | length) == 4"'
check "the forecast is written" step --dry-run
check "a VM's name stays text in the page" grep -qF '&lt;b&gt;wiki' "$SIM_FOLDER/forecast.html"
check "VMs with the same tag share a wave" forecast_has '[.waves[] | [.moves[].vm] | sort] == [["db", "web"], ["<b>wiki", "mail"]]'
check "the forecast counts the VMs of each mapping" wait_until 30 forecast_has '[.mappings[] | [.from, .to, .vms]] == [["br-ams", "br-fra", 4], ["lna", "lan", 0]]'
check "and names an unused mapping" prints "no VM in ams uses lna" skein drain --site ams --to-site fra --dry-run
check "in the other direction too" prints "Network br-fra is mapped to br-ams" skein drain --site fra --to-site ams --dry-run
check "a release names an unknown site" refuses 'no site "asm"' skein leftovers --release --site asm --yes $(as operator)
check "an unknown host" refuses 'no host "hv99"' skein leftovers --host hv99
check "and an unknown VM" refuses 'no VM "wbe"' skein leftovers --vm wbe
check "but accepts a host and a VM without files" skein leftovers --host hv1 --vm "$(skein vm list -o json | jq -r '.vms[0].name')"
check "and a site without files" skein leftovers --release --site ams --yes $(as operator)
check "an operator cannot start the drain" fails skein drain --site ams --to-site fra --yes $(as operator)

check "the first migration of db will fail" sim ctl fate db fail
check "time slows down, so that the first wave lasts until the pause" sim ctl speed 1
check "the drain starts" wait_until 30 step --wave-size
check "a VM is moving" wait_until 60 a_vm_moves
check "the drain is paused" wait_until 30 prints "--to-site fra --together app --wave-size 2" step --pause
check "time speeds up" sim ctl speed 20
check "the wave ends" wait_until 90 no_plan_runs
check "and no other wave has started" report_has '(.waves | length) == 1 and .vms_left >= 2'
check "the drain resumes" wait_until 30 step --wave-size
check "the leader is killed" restart_leader
check "the drain ends" wait_until 240 status_has '.site_drains[0].state == "done"'
check "and is reported" wait_until 30 step --follow
check "the guide is complete" all_steps_run
check "all VMs are in the new site" eval 'world | jq -e "all(.guests[]; .host == \"hv3\" or .host == \"hv4\")"'
check "no VM was restarted or duplicated" all_guests_well
check "each VM has moved once" wait_until 30 report_has '.vms == 4 and .vms_left == 0'
check "the quorum follows the VMs" wait_until 120 status_has 'any(.sites[]; .name == "fra" and .voters == 2)'

# ---- a rollback
wave=$(skein drain --site ams --report -o json | jq -r '.waves[] | select(any(.moves[]; .vm == "<b>wiki" and .state == "SUCCEEDED")).plan')
check "a dry run of a rollback warns of the active drain" wait_until 30 prints "pauses the drain of site ams" \
    eval 'skein plan rollback "$wave" --dry-run 2>&1'
check "a wave is rolled back" wait_until 30 skein plan rollback "$wave" --yes $(as operator)
check "the request pauses the drain" wait_until 30 status_has '.stale == false and all(.site_drains[]; .state == "paused")'
check "the drain resumes before the approval" wait_until 30 skein drain --site ams --to-site fra --yes $(as admin)
check "the rollback is approved" approve_rollback
check "and pauses the drain again" wait_until 30 prints "rollback of plan $wave;  to resume: skein drain --site ams --to-site fra" skein status
check "a VM with a local disk is back" eval '[[ $(guest_host "<b>wiki") == hv[12] ]]'
check "a second rollback has nothing to do" wait_until 30 refuses "already back" skein plan rollback "$wave" --dry-run
check "the report's totals mention the rollback" wait_until 30 prints "rolled back." skein drain --site ams --to-site fra --report
check "the report marks that migration" wait_until 30 prints "SUCCEEDED, rolled back" skein drain --site ams --to-site fra --report

# ---- a closed time window
closed_day=$(LC_ALL=C date -u -d "$(skein drain --site ams --to-site fra --dry-run -o json | jq -r .at) + 3 days" +%a)
check "the link's window is three days away" wait_until 30 skein config set links.ams.fra.windows "${closed_day,,} 10:00-12:00" $(as admin)
check "a drain starts" wait_until 30 skein drain --site ams --to-site fra --yes $(as admin)
check "and waits for the window" wait_until 30 prints "waits for the link's next time window" skein status
check "the window becomes too short" wait_until 30 skein config set links.ams.fra.windows "${closed_day,,} 10:00-10:01" links.ams.fra.mbps 10 $(as admin)
check "which the status explains" wait_until 30 prints "longer than every time window" skein status
check "the budget is restored" wait_until 30 skein config set links.ams.fra.mbps 1000 links.ams.fra.windows "${closed_day,,} 10:00-12:00" $(as admin)
check "an operator cannot pause it" refuses "approver or admin role" skein drain --site ams --pause $(as operator)
check "the window is removed" wait_until 30 skein config unset links.ams.fra.windows $(as admin)
check "the report counts a VM that moves again once" wait_until 120 report_has '.vms_left == 0 and .vms == 4 and .migrations > 4'
check "its wave ends" wait_until 60 no_plan_runs
check "that drain is ended" wait_until 30 skein drain --site ams --pause $(as admin)

# ---- a policy that may cross the link
check "the VM without a local disk is in the old site" return_mail
check "the link is opened to host drains" wait_until 30 skein config set links.fra.ams.policies maintenance_drain $(as admin)
check "the preview of a drain crosses it" wait_until 30 eval 'skein drain --dry-run hv1 hv2 -o json | jq -e "[.moves[].vm] == [\"mail\"]"'
check "both old hosts are drained" wait_until 30 skein drain hv1 hv2 --fallback skip $(as operator)
check "a plan waits" wait_until 30 plan_waits drain
check "and is approved" skein plan approve "$(cat "$WORK/plan")" --yes --wait=90 $(as approver)
check "that VM has crossed the link" eval '[[ $(guest_host mail) == hv[34] ]]'

check "a misspelt link is accepted" wait_until 30 skein config set links.ams.far.mbps 100 $(as admin)
check "and reported" wait_until 30 prints "names the site far" skein status
