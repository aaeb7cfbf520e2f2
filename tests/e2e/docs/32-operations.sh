#!/usr/bin/env bash
# The guides to logs, capacity, the migration network, HA troubleshooting, a new address, a cluster shutdown, and the backup of
# Skein's state, on simulated hosts: their blocks run as written, and the script takes the steps between the blocks.
#
# needs: simulated
# duration: 40
set -eu
. "$(dirname "$0")/../lib/lib.sh"
SKEIN_SIM=dc1
. "$E2E/lib/sim.sh"
. "$E2E/lib/guide.sh"

jq -n '{schema: "skein.snapshot/1", cluster: "dc1", taken_at: "2026-11-22T12:00:00Z", seed: 1,
    hosts: [range(1; 5) | {name: "hv\(.)", state: "up", arch: "x86_64", cpu: {cores: 16, used_cores: 1, overcommit: 4, model: "EPYC-Milan"},
        memory: {total_mib: 65536, reserved_mib: 1024, used_mib: 2000}, migration_mbps: 10000, networks: ["br0"],
        storage: [{name: "ceph", shared: true, free_mib: 900000, total_mib: 1000000}], machines: ["pc-q35-7.2"]}],
    vms: [["web1", "hv1"], ["db1", "hv2"], ["db2", "hv4"]] | to_entries | map({name: .value[0], host: .value[1],
        uuid: "00000000-0000-4000-8000-00000000000\(.key)", state: "running", persistent: true, autostart: false,
        vcpus: 1, memory_mib: 512, cpu_used_cores: 0.2, memory_used_mib: 300, dirty_mib_s: 2, wset_mib: 50,
        storage: ["ceph"], networks: ["br0"], machine: "pc-q35-7.2"})}' >"$SIM_FOLDER/fleet.json"
chmod 644 "$SIM_FOLDER/fleet.json"
check "a cluster starts" sim_of_own --https --snapshot "$SIM_FOLDER/fleet.json" --policies thermal_relief
check "and knows its VMs" wait_until 30 guests_known 3
echo hv1 >"$WORK/eye"

cluster=$SIM_FOLDER/clusters/dc1
terminal() {
    (cd "$SIM_FOLDER" && as_user env PATH="${SKEIN_BUILD:-$REPO/build}/bin:$PATH" SKEIN_CONFIG="$SIM_FOLDER/config" \
        SKEIN_CONTEXT=dc1 SKEIN_SOCKET="$cluster/hosts/hv1/agent.sock" bash -ec "$1")
}
check "the admin has a context" terminal "unset SKEIN_CONTEXT
    skein user renew --directory '$cluster/pki' --out admin admin
    skein context import --directory '$cluster/pki' --tls-key '$PEOPLE/admin.key' admin"
check "self-approval is allowed" terminal 'skein roster set --one-person yes'

guide() { open_pages docs/32-operations.sh "how-to/$1.md"; }
edit_config() { as_user sed -i "$2" "$cluster/hosts/$1/agent.conf"; } # HOST SED-SCRIPT
ha_is() { skein ha status -o json | jq -e "$1" || { skein ha status && return 1; }; }
healthy() { skein status -o json | jq -e '[.health[] | select(.severity != "info")] == []'; }
all_protected() { ha_is '[.vms[] | select(.protected and .availability == "running")] | length == 3'; }

check "a VM migrates" terminal 'skein migrate --yes --wait db1 hv3'
guide logs
documented_events_appear() {
    local events event
    events=$(terminal 'skein events')
    for event in $(sed -nE 's/^\| `([a-z]+\.[A-Za-z]+)` \|.*/\1/p' "$REPO/docs/how-to/logs.md"); do
        has " $event " <<<"$events" || { echo "missing: $event" && return 1; }
    done
}
check "logs: the events are listed" prints plan.made step "skein events"
check "logs: each documented event appears" wait_until 20 documented_events_appear

guide capacity
check "capacity: the cluster has N+1" prints "enough spare capacity" step "--mode secure"
check "capacity: hosts are added and removed" prints "db2  hv4 -> " step "--add-host"
check "capacity: more VMs fit" prints "Hosts for the 5 VMs" step "skein vm place"

guide tune-migration
use_migration_network() {
    edit_config hv2 "s/^migration = .*/$(tail -n 1 "$(next_block)")/"
    echo 2 >"$WORK/step"
    sim agent stop hv2 && sim agent start hv2
}
link_is_known() { skein status --save - | jq -e '.hosts[] | select(.name == "hv2") | .migration_mbps == 25000'; }
check "migration network: the agent accepts the setting" use_migration_network
check "migration network: the planner knows the link" wait_until 30 link_is_known
check "migration network: the path is checked" wait_until 20 step "skein doctor"

check "high availability is enabled" terminal 'skein ha enable --yes'
check "and protects the VMs" wait_until 30 all_protected
guide troubleshooting
check "HA troubleshooting: the commands run" prints "High availability is enabled" step "skein ha status"

# The guide's example address is not on this machine, so the host gets another loopback address.
guide add-remove-hosts
old=$(sed -nE 's/^mesh = \{ listen = "([0-9.]+):.*/\1/p' "$cluster/hosts/hv3/agent.conf")
new=${old}3
sed -i "s/192\.0\.2\.33/$new/" "$(next_block)"
check "new address: certificates are issued" step "skein cert issue"
check "new address: the agent stops" sim agent stop hv3
as_user cp -r "$SIM_FOLDER/hv3/skein" "$cluster/hosts/hv3/pki"
edit_config hv3 "s/listen = \"$old:/listen = \"$new:/"
check "new address: the agent starts" sim agent start hv3
check "new address: the cluster is healthy" wait_until 30 healthy
check "new address: the host can receive VMs" wait_until 20 step "skein doctor"
check "new address: its certificate is valid there" terminal "unset SKEIN_SOCKET; skein status --url https://$new:7443"

guide shut-down-cluster
runs() { world | jq -e --arg names "$*" '[.guests[] | select(.running > 0).name] | sort | join(" ") == $names'; }
finds() { skein status -o json | jq -e --arg code "$1" 'any(.health[]; .code == $code)'; }
power_cycle() {
    local host
    for host in hv4 hv3 hv2 hv1; do sim power "$host" off; done
    for host in hv1 hv2 hv3 hv4; do sim power "$host" on; done
    sim ctl speed 60 # a simulated boot takes minutes
}
booted() { skein host list -o json | jq -e '[.hosts[] | select(.state == "up" and .hypervisor_ok)] | length == 4'; }
check "shutdown: the cluster goes down" prints "The cluster is down" step "skein cluster shutdown"
check "shutdown: no VM runs" runs
check "shutdown: a host that cannot power off says why" wait_until 20 prints "only if power.driver" skein audit list
check "shutdown: and is listed" prints "hosts that are powered on: hv1" skein status
check "shutdown: unfreeze does not end it" fails terminal 'skein unfreeze'
check "shutdown: all hosts are switched off and on" power_cycle
check "shutdown: the hosts boot" wait_until 60 booted
check "shutdown: time passes normally again" sim ctl speed 1
check "shutdown: the shutdown has survived" wait_until 20 finds SKEIN_CLUSTER_SHUT_DOWN
check "shutdown: no VM has started yet" runs
check "shutdown: the cluster starts" prints "all its VMs are running" step "skein cluster start"
check "shutdown: the VMs are protected" wait_until 30 all_protected
check "shutdown: no VM has changed its host" eval 'guest_on web1 hv1 && guest_on db1 hv3 && guest_on db2 hv4'
check "shutdown: the cluster is healthy" wait_until 60 healthy

guide backup-skein
check "backup: the cluster has some state" wait_until 20 terminal "skein config set limits.total 7 sites.ams.hosts hv1,hv2
    skein vm tag web1 'note=two words'; skein host tag hv4 gpu=a100; skein rule add --type anti-affinity --vms db1,web1 db-apart"
check "backup: the state is saved, and the host files are listed" prints /etc/pki/skein step "skein cluster backup"
check "backup: a directory gets the default name" terminal "mkdir saved; skein cluster backup saved/; ls saved/*.json"
check "backup: a voter has an automatic backup" wait_until 20 terminal \
    "skein cluster restore --dry-run \$(ls '$cluster'/hosts/hv1/state-backups/*.json | tail -n 1)"
check "restore: a working cluster is not overwritten" prints "use --replace" \
    fails terminal 'skein cluster restore --yes skein-backup.json 2>&1'
lose_state_of() {
    local host
    sim agent stop "$@"
    for host; do as_user rm -r "$cluster/hosts/$host/state"; done
    sim agent start "$@"
}
check "restore: one voter starts with an empty state directory" lose_state_of hv2
check "restore: the cluster is healthy again" wait_until 60 healthy
check "restore: and has kept its rules" eval 'EYE=hv2 wait_until 20 prints db-apart skein rule list'
# The leader has added hv2 to the voters again, and hv4 remembers that change.
check "restore: all voters lose their state" lose_state_of hv1 hv2 hv3
cannot_vote() { EYE=$1 prints "3 of 3 voters have lost their state and cannot vote" skein status; }
check "restore: a voter names the cause" wait_until 20 cannot_vote hv1
check "restore: so does the surviving host" wait_until 20 cannot_vote hv4
forget_voters() { sim agent stop hv{1..4} && as_user rm "$cluster"/hosts/hv{1..4}/state/consensus.db* && sim agent start hv{1..4}; }
check "restore: all hosts forget the old voters" forget_voters
check "restore: the status reports the loss" wait_until 60 finds SKEIN_STATE_LOST
check "restore: the rules are lost" omits db-apart skein rule list
check "restore: the users have survived" prints approver skein user list
check "restore: an edited backup is refused" prints "signature of the backup" terminal \
    'jq ".backup.hosts = []" skein-backup.json >edited.json; status=0; skein cluster restore --yes edited.json 2>&1 || status=$?
    ((status > 0 && status < 126))'
check "restore: the backup is restored" wait_until 20 step "skein cluster restore"
check "restore: with its values" wait_until 20 terminal "test \$(skein config get limits.total) = 7; skein rule list | grep db-apart
    skein config get sites.ams.hosts | grep hv2; skein vm tag web1 | grep 'two words'; skein host tag hv4 | grep a100"
check "restore: the VMs are protected" wait_until 30 all_protected
check "restore: the cluster is healthy" wait_until 60 healthy

check "freeze: the command names its effect on HA" prints "suspends high availability" \
    terminal 'skein freeze --for 1h 2>&1; skein unfreeze'
check "freeze: another freeze leaves HA working" omits "suspends" terminal 'skein freeze --for 1h --keep-ha 2>&1; skein status'
check "freeze: the list says so" prints "(HA continues)" terminal 'skein freeze --list'
check "freeze: a host fails" sim power hv4 off
check "freeze: its loss is confirmed" wait_until 60 terminal 'skein ha confirm --yes hv4 2>confirmed'
check "freeze: without advice to unfreeze" fails terminal 'grep unfreeze confirmed'
check "freeze: its VM restarts" wait_until 30 runs db1 db2 web1
busy=$(terminal "skein vm list -o json | jq -r 'first(.vms[] | select(.state == \"running\")).host'")
check "libvirt: a host's hypervisor hangs" sim ctl hang "$busy" on
check "libvirt: the state of its VMs is unknown" wait_until 45 prints " unknown " terminal "skein vm list --host $busy"
check "libvirt: the hypervisor continues" sim ctl hang "$busy" off
check "users: another admin is added" terminal "skein user add --directory '$cluster/pki' --roles admin --out ada ada"
check "users: revoking the certificate file of the admin who enabled HA by force warns" prints "admin enabled high availability" \
    terminal "cp -r '$cluster/pki' pki-copy; skein roster set --directory pki-copy --resign --key ada/ada.key &&
        skein cert revoke --force --directory pki-copy '$PEOPLE/admin.pem' 2>&1"
check "users: removing the admin who enabled HA keeps HA" prints "you take over high availability" \
    terminal "skein user remove --take-over --directory '$cluster/pki' --key ada/ada.key admin 2>&1"

every_block_has_run() { diff <(echo "$1") <(cd "$REPO/docs" && grep -rF "tested: tests/e2e/docs/32-operations.sh" how-to | wc -l); }
check "the guides have no further block" every_block_has_run 13
