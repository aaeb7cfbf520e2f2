#!/usr/bin/env bash
# A host with 1,000 domains is never silent: its VMs are listed at once, and migrate while the agent examines the rest.
# Its report to the leader is larger than one frame.
#
# needs: lab
# duration: 150
# runs: nightly
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/lab.sh
. "$E2E/lib/lab.sh"
# shellcheck source=tests/e2e/lib/mesh.sh
. "$E2E/lib/mesh.sh"
agents_of_own 2
DOMAINS=1000

counts() { # NUMBER CONDITION
    sleep 3 # each list is large
    { skein_on hv1 status || :; } >>"$WORK/statuses"
    skein_on hv1 vm list -o json | jq -e "[.vms[] | select($2)] | length | ., . == $1"
}
migrates_to() { move_by_plan web "$1" hv1 && guest_is web "$1" running; }
note_cpu_time() {
    note "$1 after $((SECONDS - began)) s; CPU seconds: $(lab exec hv2 ps S -eo comm=,times= | grep -E 'skein|libvirtd' | xargs)"
}

lab guest add web --host hv2 --memory 32
lab agent stop hv2 >/dev/null
lab exec hv2 bash -es $DOMAINS <<'SCRIPT'
cd /var/lib/libvirt/images
long=$(printf '%0200d' 0)
qemu-img create -q -f qcow2 "base-$long" 16M
qemu-img create -q -f qcow2 -o cluster_size=4096 -F qcow2 -b "$PWD/base-$long" overlay
for ((i = 0; i < $1; i++)); do
    cp overlay "$i-$long"
    echo "<domain type='qemu'><name>vm$i-$long</name><memory unit='MiB'>32</memory><os><type arch='x86_64'>hvm</type></os>
        <devices><disk type='file'><driver type='qcow2'/><source file='$PWD/$i-$long'/><target dev='vda'/></disk></devices>
        </domain>" >"/run/vm$i.xml"
    echo "define /run/vm$i.xml"
done | virsh -q >/dev/null
SCRIPT
lab agent start --agent-config "$WORK/agent.extra" hv2 >/dev/null
began=$SECONDS

check "the leader lists all domains" wait_until 30 counts $DOMAINS '.state == "stopped"'
note_cpu_time listed
check "a VM leaves the host" migrates_to hv1
check "all domains are examined" wait_until 150 counts $DOMAINS '.local_disk_mib > 0'
note_cpu_time examined
check "a VM arrives on the host" migrates_to hv2
check "the host was never silent" omits HYPERVISOR_SILENT cat "$WORK/statuses"
note_cpu_time idle
sleep 30
note_cpu_time idle
