#!/usr/bin/env bash
# The leader wakes a host for saturated hosts without any policy or approval. It skips a host that is too small, and takes the
# next host after a failed wake-up. A freeze forbids the wake-up. The saturation and the failure are health findings.
#
# needs: simulated
# duration: 60
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"

# hv1 is the only voter, and runs all VMs. No VM fits on hv2.
jq -n '{schema: "skein.snapshot/1", cluster: "capacity", taken_at: "2026-11-22T23:00:00Z",
    hosts: [range(1; 5) | {name: "hv\(.)", state: "up", cpu: {cores: 8, overcommit: 4}, power: {wake_seconds: 20},
        memory: {total_mib: (if . == 2 then 2048 else 65536 end)}}],
    vms: [range(4) | {name: "vm\(.)", uuid: "00000000-0000-4000-8000-00000000000\(.)", host: "hv1", state: "running",
        vcpus: 4, cpu_used_cores: 0.2, memory_mib: 4096}]}' >"$SIM_FOLDER/fleet"
cat >"$SIM_FOLDER/power" <<END
#!/bin/sh
[ ! -e "$SIM_FOLDER/\$2.broken" ] || { echo "wrong password" >&2; exit 1; }
exec "$REPO/deploy/sim" power "\$2" "\$1"
END
echo "power = { driver = \"command\"; command = \"$SIM_FOLDER/power\"; };" >"$SIM_FOLDER/agents"
chmod 755 "$SIM_FOLDER/power"
chmod 644 "$SIM_FOLDER/fleet" "$SIM_FOLDER/agents"
check "a cluster comes up" sim_of_own --snapshot "$SIM_FOLDER/fleet" --voters 1 --speed 10 --policies enforce_rules --evaluate 30 \
    --agent-config "$SIM_FOLDER/agents"
echo hv1 >"$WORK/eye"
check "the guests are known" wait_until 60 guests_known 4

ask() { skein "$@" $(as operator) >"$WORK/plan"; }
on_each() { # COMMAND...: requests and approves a plan for each spare host
    local host
    for host in hv2 hv3 hv4; do
        wait_until 20 ask "$@" "$host" && skein plan approve --yes $(as approver) "$(cat "$WORK/plan")" || return 1
    done
}
plans() { skein plan list -o json | jq -e ".plans | $1"; }
asleep() { [ "$(world | jq -r '[.hosts[] | select(.power == "standby") | .name] | join(" ")')" = "$1" ]; }
finding() { # CODE HOST PATTERN
    skein status -o json | jq -e --arg code "$1" --arg host "$2" --arg pattern "$3" \
        'any(.health[]; .code == $code and .about == $host and (.message | test($pattern)))'
}
load() { for i in 0 1 2 3; do sim ctl load "vm$i" "$1"; done; }

check "wake tests are approved" on_each host drill
check "and pass" wait_until 90 plans 'length == 3 and all(.state == "SUCCEEDED")'
check "standby is approved" on_each host standby
check "and succeeds" wait_until 90 plans 'length == 6 and all(.state == "SUCCEEDED")'

touch "$SIM_FOLDER/hv3.broken"
check "the cluster is frozen" skein freeze --for 1h --reason test $(as admin)
load 3
check "the saturation is a finding that names the freeze" wait_until 60 finding SKEIN_HOST_SATURATED hv1 freeze
check "no host has woken" asleep "hv2 hv3 hv4"
check "the freeze ends" skein unfreeze $(as admin)
check "hv4 wakes in place of hv3" wait_until 90 asleep "hv2 hv3"
check "the failure is a finding with its cause" wait_until 90 finding SKEIN_WAKE_FAILED hv3 "wrong password"
check "the leader's plan has succeeded" wait_until 30 plans 'any(.class == "wake" and .state == "SUCCEEDED")'
load 0.2
check "the saturation ends with the load" wait_until 30 fails finding SKEIN_HOST_SATURATED hv1 .
