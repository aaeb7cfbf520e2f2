#!/usr/bin/env bash
# The packages refuse to upgrade a running host of a release that is too old for a rolling upgrade. The three hosts are then
# upgraded with their agents stopped, as the refusal says. No VM stops, and no host is fenced.
#
# needs: machines ipmi_sim release-unsupported
# duration: 300
# timeout: 3600
# covers: deploy/debian/
set -eu
SKEIN_RELEASE=unsupported
. "$(dirname "$0")/../lib/released.sh"
released
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/machines.sh"
. "$E2E/lib/bmcs.sh"
. "$E2E/lib/upgrade.sh"

installed() { on "$1" dpkg-query -Wf '${Package} ${Version} ${Status}\n' skein skein-agent; }
agent() { on "$2" systemctl "$1" skein-agent; } # VERB HOST
all_hosts_are_up() { shows '[.hosts[] | select(.state == "up")] | length == 3' host list; }
has_rule() {
    shows '[.rules[] | {name, type: .rule.type, vms: (.vms | sort)}] == [{name: "apart", type: "anti-affinity", vms: ["web1", "web2"]}]' rule list
}
has_fence_devices() { shows '[.devices[] | select(.verified) | .host] | unique == ["hv1", "hv2", "hv3"]' fence list; }

start_released_cluster
check "a rule is added" skein rule add --type anti-affinity --should --vms web1,web2 apart
check "the guests run" remember_guests

installed hv1 >"$WORK/installed"
check "a rolling upgrade is refused" is_refused_with "Stop the agents on ALL hosts" upgrade hv1
check "both packages are unchanged" eval 'installed hv1 | diff "$WORK/installed" -'
check "the old agent still works" wait_until 30 all_hosts_are_up

check "the cluster is frozen" skein freeze --yes --for 4h
check "the agents stop" together "$HOSTS" agent stop
for host in $HOSTS; do
    check "$host is upgraded" prints "start the agent on each" upgrade "$host"
    check "its agent stays stopped" fails agent is-active "$host"
    check "and enabled" agent is-enabled "$host"
done
check "the desk is upgraded" upgrade desk
check "the agents start" together "$HOSTS" agent start
for host in $HOSTS; do check "$host runs the new version" wait_until 30 runs_new_version "$host"; done
check "all hosts are up" wait_until 30 all_hosts_are_up
check "the freeze ends" skein unfreeze --yes
check "the cluster has kept its rule" has_rule
# A new leader lists a fencer's devices once the fencer has reported them.
check "and its fence devices" wait_until 60 has_fence_devices

check_undisturbed
for host in $HOSTS; do check "the audit log of $host is whole" on "$host" skein audit verify; done
check "a guest migrates" wait_until 20 skein migrate --yes --wait web1 hv3
