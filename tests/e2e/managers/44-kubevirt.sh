#!/usr/bin/env bash
# Moves through KubeVirt's API: a real API server with the shipped rights, real agents, and a controller that plays
# KubeVirt's part (deploy/kubevirt-lab). Whatever befalls a move, it ends definitely, and no VM is moved twice.
# Status 77: Kubernetes' programs cannot be installed here.
#
# needs: simulated kubernetes python3
# duration: 67
# timeout: 2400
# runs: on-change
# covers: agent/io/managers/kubevirt/ agent/io/hypervisor/pods/ deploy/kubevirt/ deploy/labs/kubevirt-lab tests/e2e/lib/kubevirt.sh
# covers: agent/core/managers/ agent/core/node_manager.c agent/io/managers/driver agent/io/managers/facts
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
"$(dirname "$0")/../../../deploy/kubevirt-lab" install || exit $(($? == 3 ? 77 : 1))
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"
. "$(dirname "$0")/../lib/kubevirt.sh"

nightly() { [ "${SKEIN_TEST_FORM-}" = nightly ]; }
EYE=hv1 ACCOUNT=system:serviceaccount:skein:skein-agent

# hv1 holds the token. The nodes' cgroups are of v2 by systemd, v2 by cgroupfs, and v1.
kube up --nodes 3 --holders hv1 --policies thermal_relief,maintenance_drain
kube vm big hv2 6
kube vm busy hv2 2
for vm in a b c; do
    kube vm "$vm" hv3 0.5
done
kube vm d hv1 0.5 '{"spec": {"domain": {"cpu": {"dedicatedCpuPlacement": true}}}}'
kube vm gpu hv1 1 '{"spec": {"domain": {"devices": {"hostDevices": [{"name": "gpu", "deviceName": "example.org/gpu"}]}}}}'
kube vm ssd hv1 1 '{"spec": {"nodeSelector": {"disk": "ssd"}}}'
check "a planner is elected" wait_until 60 planner_known
check "all VMs are known" wait_until 60 guests_known 8
for used in "busy 2" "a 0.5" "d 0.5"; do
    check "what ${used% *} uses is read from its cgroup" wait_until 30 vm_seen "${used% *}" \
        "(.cpu_used_cores / ${used#* } - 1 | fabs) < 0.25 and .memory_used_mib == 256"
done

# ---- the account
may() { kube kubectl auth can-i --as "$ACCOUNT" "$@"; }
check "the account cannot read secrets" exits 1 may get secrets
check "nor change nodes" exits 1 may patch nodes

# ---- from a hot host to an approved move, whose request arrives twice
kube heat hv2 91
check "hot: a plan waits" wait_until 60 plan_waits thermal
for vm in big busy; do
    kube fate $vm twice
    check "hot: nothing is asked of KubeVirt for $vm before the approval" vm_is $vm hv2 0 0
done
check "hot: approved" approved thermal
read -r moved planned < <(skein plan show "$(cat "$WORK/plan")" -o json | jq -r '.body.steps[0].actions[0] | "\(.vm) \(.to)"')
check "hot: the plan succeeds" ends SUCCEEDED
kube heat hv2 45
check "hot: the VM is on the planned node, by one migration" vm_is "${moved#default/}" "$planned" 1 1
kube kubectl get --raw /metrics >"$WORK/metrics"
check "hot: though the API server answered 409" grep -E \
    '^apiserver_request_total.code="409".*resource="virtualmachineinstancemigrations".*verb="POST"' "$WORK/metrics"
for vm in big busy; do kube fate $vm none; done

# ---- what KubeVirt would not do
check "a VM that is not migratable is refused, with the reason" refused gpu hv2 HostDeviceNotLiveMigratable
check "a node that a VM does not select is refused" refused ssd hv2 "disk=ssd"
kube kubectl cordon hv2 >/dev/null
check "a cordoned node is a cordoned host" wait_until 20 host_seen hv2 '.state == "cordoned"'
kube kubectl uncordon hv2 >/dev/null
check "and is up again" wait_until 20 host_seen hv2 '.state == "up"'

# ---- abort
kube fate a stuck
check "abort: asked" asked a hv2
check "abort: under way" wait_until 30 vm_moves a
check "abort: the plan is cancelled" cancelled
check "abort: the VM stayed" wait_until 10 vm_is a hv3 0 1

# ---- while it runs the token expires, source and holder are killed, and the API server goes
kube fate c stuck
check "outage: asked" asked c hv2
check "outage: under way" wait_until 30 vm_moves c
kube token expired
check "outage: an expired token is reported" wait_until 30 found "rejected the token"
kube token valid
kube agent kill hv1 hv3
kube api stop
kube agent start hv1 hv3
kube fate c none
check "outage: the VM arrives while the API server is away" wait_until 10 vm_is c hv2 1
! nightly || sleep 60
check "outage: that is reported" wait_until 30 found "KubeVirt's API: "
check "outage: the plan waits for KubeVirt's word" fails plan_ended "$(cat "$WORK/plan")"
kube api start
check "outage: the plan succeeds" ends SUCCEEDED
check "outage: one migration, one move" vm_is c hv2 1 1

# ---- a failure after the migration was accepted
kube fate d fail
check "failure: asked" asked d hv2
check "failure: KubeVirt's reason is told" wait_until 30 plan_says "unable to read from socket"
kube fate d none
check "failure: another attempt succeeds" ends SUCCEEDED
check "failure: the VM moved once" vm_is d hv2 1

# ---- KubeVirt evacuates a VM by itself
kube kubectl patch vmi a --type merge -p '{"status": {"evacuationNodeName": "hv3"}}' >/dev/null
check "evacuation: under way" wait_until 30 vm_moves a
check "evacuation: Skein waits for it" wait_until 20 eval 'EYE=hv3 refused a hv2 MANAGER_BUSY'
check "evacuation: the account cannot abort it" prints "may touch only" exits 1 \
    kube kubectl delete vmim -l kubevirt.io/vmi-name=a --wait=false --as "$ACCOUNT"
kube fate a none
check "evacuation: the VM is seen where it arrived" wait_until 30 vm_seen a '.host == "hv1"'

# ---- a drain
check "drain: ordered" skein drain hv3 $(as operator)
check "drain: approved" approved drain
check "drain: the plan succeeds" ends SUCCEEDED
check "drain: the node is empty" jq -e 'all(.guests[]; .node != "hv3")' "$LAB/guests.json"

nightly || exit 0

check "the host is restored" skein restore hv3 $(as operator)

# ---- an approved move does not begin while the token is refused
kube vm late hv3 0.5
check "no token: asked" wait_until 20 skein migrate default/late hv2 $(as operator)
check "no token: a plan waits" wait_until 30 plan_waits user
kube token expired
check "no token: that is reported" wait_until 30 found "rejected the token"
check "no token: approved" approved user
sleep 10
check "no token: nothing is made" vm_is late hv3 0 0
kube token valid
check "no token: with a new one the plan succeeds" ends SUCCEEDED
check "no token: one migration, one move" vm_is late hv2 1 1

# ---- each of these ends after four attempts, and the VM stays
while read -r vm fate said; do
    kube vm "$vm" hv3 0.5
    kube fate "$vm" "$fate"
    check "$vm: asked" asked "$vm" hv2
    check "$vm: the plan fails" ends FAILED
    check "$vm: and says why" plan_says "$said"
    check "$vm: the VM stayed" wait_until 10 vm_is "$vm" hv3 0
done <<'END'
broken fail unable to read from socket
astray astray another node
END

kube vm homeless hv3 0.5
kube fate homeless unschedulable
check "no room: asked" asked homeless hv2
check "no room: the attempt fails, and says why" wait_until 30 plan_says "could not be scheduled"
check "no room: the plan is cancelled" cancelled

kube vm held hv3 0.5
kube fate held pending
check "held back: asked" asked held hv2
check "held back: the migration is made" wait_until 30 vm_is held hv3 0 1
check "held back: the plan is cancelled" cancelled

kube release 1.5
check "KubeVirt 1.5: asked" asked held hv2
check "KubeVirt 1.5: the plan fails" ends FAILED
check "KubeVirt 1.5: and says why" plan_says "KubeVirt 1.6"
check "KubeVirt 1.5: no migration was made" vm_is held hv3 0 1
kube release 1.6

kube vm liar hv3 0.5
kube fate liar lie
check "a false success: asked" asked liar hv2
check "a false success: the plan fails" ends FAILED
check "a false success: the VM is seen where it runs" vm_seen liar '.host == "hv3"'

# ---- the node drill, in a temporary cluster with real guests
kube down
drilled() {
    kube drill hv3 -o json | jq -e '., (.passed and (.vms | length == 3 and all(.node != "hv3" and .survived and .downtime_ms > 0)))'
}
check "the node drill reports the downtime of each VM" drilled
check "the node drill removes its cluster" test ! -e "$LAB"
