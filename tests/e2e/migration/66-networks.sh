#!/usr/bin/env bash
# On hosts with dual-stack names: no VM goes to a bridge whose uplink is down, a guest that falls silent returns and stops the drain's
# other migrations, policies wait for a decision on an isolated network, and a plan shows why the source did not start.
#
# needs: lab
# duration: 260
# covers: agent/core/execution/guest_check.c agent/core/model/connectivity.c agent/core/api/network_health.c
# covers: agent/io/host/network/uplink.c agent/io/libvirt/peer.c
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/lab.sh"
. "$(dirname "$0")/../lib/mesh.sh"

agents_of_own 2
for n in 1 2; do
    # libvirtd listens only on IPv4, so the preferred address refuses the connection.
    lab exec hv$n sh -ec "echo 0 >/proc/sys/net/ipv6/conf/all/disable_ipv6; ip address add fd77::$n/64 dev eth0 nodad
        echo 'fd77::$n hv$n' >>/etc/hosts"
    virsh_on hv$n net-create /dev/stdin <<<"<network><name>backend</name><bridge name='virbr1' stp='off'/></network>"
    lab guest add web$n --host hv1 --memory 32 --address 10.79.0.10$n --meta answers=10.79.0.10$n:80
done
wait_until 30 guests_seen 2 hv1

skein() { skein_on hv1 "$@"; }
findings() { skein status -o json | jq -e --arg code "$2" "[.health[] | select(.code == \$code)] | debug | length == $1"; }
says() {
    "${@:2}" >"$WORK/said" 2>&1 || :
    cat "$WORK/said"
    grep -qE "$1" "$WORK/said"
}
run_next_plan() {
    wait_until 30 plan_waits hv1
    skein plan approve --yes "$(<"$WORK/plan")" $(as approver)
    wait_until 100 plan_ended "$(<"$WORK/plan")" hv1
    skein plan show "$(<"$WORK/plan")" -o json >"$WORK/ended"
    jq -e ".results | debug | $1" "$WORK/ended"
}

lab exec hv2 ip link set eth2 down
check "a lost uplink is a finding" wait_until 30 findings 1 SKEIN_UPLINK_DOWN
check "a drain names the device" says 'uplink of network lan is down on hv2 \(eth2\)' skein drain --dry-run hv1
check "a placement avoids the host" wait_until 10 says NO_UPLINK skein place --vcpus 1 --memory-mib 32 --network lan --dry-run -o json
lab exec hv2 ip link set eth2 up
check "the finding ends with the repair" wait_until 30 findings 0 SKEIN_UPLINK_DOWN
lab exec hv1 ip link set eth2 nomaster
check "so is a bridge with guests that lacks the other hosts' uplink" wait_until 30 findings 1 SKEIN_UPLINK_DOWN
lab exec hv1 ip link set eth2 master lan
check "until it has its port again" wait_until 30 findings 0 SKEIN_UPLINK_DOWN

# The link has a carrier but passes nothing, as if the switch port lacked the VLAN.
lab exec hv2 tc qdisc add dev eth2 root pfifo limit 0
check "the host is drained" skein drain --yes --concurrency 1 hv1 $(as operator)
check "the first guest falls silent, and the second stays" run_next_plan \
    '([.[].state] | sort) == ["CANCELLED", "SUCCEEDED"] and all(.[]; .message | test("answer"))'
check "the silent guest is a finding" wait_until 10 findings 1 SKEIN_GUEST_SILENT
check "the drain does not try that host again" says 'stopped answering when it moved to hv2' skein drain --dry-run hv1
check "the guest returns to the drained host without an approval" wait_until 90 eval 'guest_is web1 hv1 && guest_is web2 hv1'
lab exec hv2 tc qdisc del dev eth2 root
reopens_host() {
    wait_until 20 skein migrate --accept-loss networks web1 hv2 $(as operator)
    run_next_plan '[.[].state] == ["SUCCEEDED"]'
    wait_until 30 findings 0 SKEIN_GUEST_SILENT
}
check "the finding ends when a guest has moved to the repaired host" reopens_host
check "the drain continues" run_next_plan '[.[].state] == ["SUCCEEDED"]'
check "the host is opened again" skein restore --yes hv1 $(as operator)

lab exec hv2 nft 'add table inet test; add chain inet test out { type filter hook output priority 0; }
    add rule inet test out tcp dport 16514 reject with tcp reset'
check "a plan shows the source's error" run_next_plan 'any(.[]; .message | test("Connection refused"))'
lab exec hv2 nft delete table inet test

cat >"$WORK/movable.lua" <<'END'
local P = policy { name = "movable", api = 1, goal = "drain", cooldown = "0s" }
function P.trigger() return true, "always" end
function P.sources(c) return c.hosts:where{ name = "hv1" } end
return P
END
chmod 755 "$WORK" && chmod 644 "$WORK/movable.lua"
plan_by_policy() {
    # The lab's hosts report the pressure of this machine, which would forbid an optional migration while it is busy.
    skein status --save - | jq 'del(.hosts[].pressure)' >"$WORK/snapshot.json"
    skein plan make --snapshot "$WORK/snapshot.json" --policy "$WORK/movable.lua"
}
lab guest add db --host hv1 --memory 32
virsh_on hv1 attach-interface db network backend --model virtio --live --config
check "an isolated network awaits a decision" wait_until 30 findings 1 SKEIN_LOCAL_NETWORK
check "a policy leaves its VM alone" says 'network.movable backend' plan_by_policy
check "the survey says what would change" prints "isolated network backend of db ends at its host" skein survey --snapshot "$WORK/snapshot.json"
check "so does the doctor" says 'warning: db: the isolated network' skein doctor db hv2
check "an admin decides" skein config set --yes network.movable backend $(as admin)
check "the policy moves the VM with a warning" wait_until 10 says 'warning: db: the isolated network' plan_by_policy
check "no decision is pending" findings 0 SKEIN_LOCAL_NETWORK
