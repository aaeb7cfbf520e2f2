#!/usr/bin/env bash
# Three idle hosts with local disks: one command spreads the VMs, neither those VMs nor a voter in maintenance raise an alarm,
# and the alarm for a dead host says how each of its VMs returns.
#
# needs: simulated
# duration: 25
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"
. "$E2E/lib/guide.sh"

# hv3 is empty. The VMs are tiny, so they hardly change a host's load.
jq -n '{schema: "skein.snapshot/1", taken_at: "2026-11-22T12:00:00Z",
    hosts: [range(1; 4) | {name: "hv\(.)", state: "up", cpu: {cores: 16}, memory: {total_mib: 262144}, migration_mbps: 10000,
        storage: [{name: "nfs", shared: true, free_mib: 900000, total_mib: 1000000},
            {name: "own", shared: false, free_mib: 90000, total_mib: 100000}]}],
    vms: [["db1", "hv1"], ["dongle", "hv1"], ["mail", "hv1"], ["wiki", "hv1"], ["web1", "hv2"], ["files", "hv2"]]
        | to_entries | map({name: .value[0], host: .value[1], uuid: "00000000-0000-4000-8000-00000000000\(.key)", state: "running",
            persistent: true, vcpus: 1, memory_mib: 256, cpu_used_cores: 0, dirty_mib_s: 1, wset_mib: 16}
            + if .value[0] == "web1" then {storage: ["nfs"]} else {storage: ["own"], local_disk_mib: 512} end)}' >"$SIM_FOLDER/fleet.json"
chmod 644 "$SIM_FOLDER/fleet.json"
cluster=$SIM_FOLDER/clusters/${SKEIN_SIM:-test}
terminal() {
    as_user env PATH="${SKEIN_BUILD:-$REPO/build}/bin:$PATH" SKEIN_KEY="$PEOPLE/admin.key" SKEIN_SOCKET="$cluster/hosts/hv1/agent.sock" bash -c "$1"
}
status_has() { skein status -o json | jq -e "$1" || { skein status && return 1; }; }
is_healthy() { status_has '(.stale | not) and .expected == [] and all(.health[]; .severity == "info")'; }
preview_has() { skein vm spread --dry-run -o json "${@:2}" | jq -e "., ($1)"; }
copied_by_drains() { skein vm list -o json | jq -e --argjson n "$1" '[.vms[] | select(.drain_copies_disks)] | length == $n'; }
remedy() { skein status -o json | jq -re '.health[] | select(.code == "SKEIN_HOST_SILENT").remedy'; }

check "three hosts" sim_of_own --snapshot "$SIM_FOLDER/fleet.json" --speed 20 --evaluate 1
echo hv1 >"$WORK/eye"
check "know their VMs" wait_until 30 guests_known 6
check "self-approval is allowed" terminal "skein roster set --directory '$cluster/pki' --one-person yes && skein cert publish --directory '$cluster/pki'"
check "high availability is enabled" terminal 'skein ha enable --yes'
check "a repetition changes nothing" prints "unchanged" terminal 'skein ha enable --yes'
check "one option is set" terminal 'skein ha enable --yes --fence-timeout 3m'
check "and stays beside the next" terminal "skein ha enable --yes --fences-per-hour 2 && skein ha status -o json | jq -e '.consent.fence_timeout_s == 180'"

check "drains are automatic" terminal 'skein policy auto --yes maintenance_drain'
check "and a revert does not end that" prints "add --force" fails terminal 'skein policy revert maintenance_drain'
check "unlike a forced command" terminal 'skein policy manual --force --yes maintenance_drain'

check "each host's version is known" eval 'skein host list -o json | jq -e "[.hosts[].version | strings] | length == 3"'
check "and it is the same" status_has '[.versions[].hosts] == [3]'
check "a drain may not copy local disks yet" copied_by_drains 0
check "until a setting allows it" terminal 'skein config set storage.local drain'
check "which the list of VMs tells the console" wait_until 10 copied_by_drains 5
check "the setting is removed" terminal 'skein config unset storage.local'

# ---- spread ----

check "one VM is kept" prints "For a VM with a keep rule:" terminal 'skein rule add --type keep --vms dongle dongle-stays'
check "and one is held" terminal 'skein vm hold --for 9h db1'
check "the preview moves the other two, and counts their disks" wait_until 10 preview_has \
    '([.moves[] | [.vm, .to, .disk_mib]] | sort) == [["mail", "hv3", 512], ["wiki", "hv3", 512]]'
check "and explains the rest" preview_has '[.staying[].code] == ["HOLD", "RULE_KEEP"]'
check "--no-copy moves only the VM on shared storage" preview_has 'all(.moves[]; .vm == "web1")' --no-copy
check "and says why hv3 gets less" preview_has '.below_share | any(.host == "hv3" and .remedy != null)' --no-copy
check "hv3 is cordoned" terminal 'skein host cordon hv3'
check "the spread names that obstacle" wait_until 10 prints "hv3 stays below its share" skein vm spread --dry-run
check "hv3 is in service again" terminal 'skein host uncordon hv3'
as_user tee "$SIM_FOLDER/shun.lua" >/dev/null <<'END'
local P = policy { name = "shun", api = 2 }
function P.prefer(c, vm, host) return host.name ~= "hv3" end
return P
END
check "a policy prefers the other hosts" terminal "skein policy manual --yes '$SIM_FOLDER/shun.lua'"
check "the spread names that too" wait_until 10 preview_has 'any(.below_share[]; .host == "hv3" and (.message | test("policies prefer")))'
check "the policy is switched off" terminal 'skein policy off --yes shun'
check "and gets its share" wait_until 10 preview_has '.below_share == [] and (.moves | length) == 2'
check "a migration without a copy names the whole command" prints "skein migrate --copy-storage mail hv3" fails terminal 'skein migrate mail hv3 2>&1'
check "a reserve that is impossible names its option" prints "omit --n-plus" fails terminal 'skein roll start --program patch --n-plus 2 2>&1'
check "a viewer cannot spread" prints DENIED fails terminal "skein vm spread --yes --key '$PEOPLE/viewer.key' 2>&1"
open_pages maintenance/37-three-hosts.sh how-to/add-remove-hosts.md
check "the guide shows what would be copied" prints "local disks of 2 VMs (1 GiB)" step "--dry-run"
check "and spreads the VMs" step "skein vm spread"
check "the guide has no further steps" all_steps_run
check "each host has two VMs" eval 'world | jq -e "[.guests | group_by(.host)[] | length] == [2, 2, 2]"'
check "a second spread has nothing to do" prints "No migration" terminal 'skein vm spread --yes --wait'
check "the moved VMs are not held" eval 'skein vm holds -o json | jq -e "all(.. | objects; .source != \"migration\")"'
check "no VM was restarted" all_guests_well

# ---- alarms ----

check "VMs on local disks are listed" status_has '.ha.protected == 1 and .ha.unprotected == 5'
check "but raise no alarm" wait_until 20 is_healthy
check "a pool move does not end a VM's protection" prints "web1 would lose its protection" fails terminal 'skein migrate --yes --wait --storage vda=own web1'
check "unless a tag accepts that" terminal 'skein vm tag web1 ha.local-disks=yes'
check "a protected VM moves its disk to a local pool" terminal 'skein migrate --yes --wait --storage vda=own web1'
check "and that raises one" wait_until 20 status_has 'any(.health[]; .message == "1 running VM is not protected: web1")'
check "the disk moves back" terminal 'skein migrate --yes --wait --storage vda=nfs web1'
check "and the alarm ends" wait_until 20 is_healthy
sim power hv2 off
check "a dead host's alarm names the confirmation" wait_until 30 prints "1 protected VM on other hosts, make sure that hv2 is powered off, then run: skein ha confirm hv2" remedy
check "and the VM that needs the host" prints "for 1 VM with local disks, repair hv2" remedy
check "without high availability" terminal 'skein ha disable'
check "it says to wait, or to define the VM elsewhere" wait_until 10 prints "for 1 VM without high availability, wait for hv2, or" remedy
check "the host enters maintenance" terminal 'skein host maintenance --force --yes hv2'
check "and raises no alarm as a voter" wait_until 10 status_has 'all(.health[]; .code | IN("SKEIN_VOTER_DOWN", "SKEIN_HOST_SILENT") | not)'
check "but its VMs stay reported" status_has 'any(.health[]; .code == "SKEIN_VMS_DOWN" and (.remedy | contains("acknowledge --host hv2")))'
check "until they are acknowledged" terminal 'skein ha acknowledge --host hv2'
check "which ends that alarm" wait_until 10 status_has 'all(.health[]; .code != "SKEIN_VMS_DOWN")'
check "the host does not count as offline" status_has '.hosts == {up: 2, maintenance: 1}'
check "the status states the risk" prints "no further host may fail: the quorum needs all of hv1, hv3" skein status

# ---- a hot destination ----

check "hv1 falls below its share" terminal 'skein migrate --copy-storage --yes --wait db1 hv3'
sim ctl heat hv1 100 >/dev/null
check "the spread says that it is too hot" wait_until 30 preview_has 'any(.below_share[]; .host == "hv1" and .code == "NO_HEADROOM")'
