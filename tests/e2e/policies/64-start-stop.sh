#!/usr/bin/env bash
# Starting and stopping VMs on real libvirt: the example policy shuts a tagged VM down and starts it again, and skein vm start
# starts a shut-off VM on another host and defines a new VM.
#
# needs: lab
# duration: 60
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/lab.sh"
. "$E2E/lib/mesh.sh"

agents_of_own 2
lab guest add batch --host hv1 --memory 64 --tag power_policy=shed_load
lab guest add web --host hv1 --memory 64
check "the agents see the guests" wait_until 30 guests_seen 2 hv1

skein() { skein_on hv1 "$@"; }
vm_is() { skein vm list -o json | jq -e --arg vm "$1" --arg state "$2" 'any(.vms[]; .name == $vm and .state == $state)'; }
start() { # ARGUMENTS...: requested, approved and waited for
    local plan
    plan=$(skein vm start -o json "$@" $(as admin) | jq -er .plan)
    skein plan approve --yes --wait "$plan" $(as approver)
}
put_file() { lab exec hv1 sh -c "cat >/run/$1"; }

# A host tag stands in for the value from Prometheus.
sed 's/vm.host.external.on_battery/tonumber(vm.host.tags.battery)/' "$REPO/policies/examples/shed_load.lua" | put_file shed_load.lua
check "the policy is active" wait_until 10 skein policy promote --yes /run/shed_load.lua $(as admin)
check "and automatic" skein policy auto --yes shed_load $(as admin)
check "the guest has booted" wait_until 20 counts_beyond batch 0
check "the power fails" skein host tag hv1 hv2 battery=1 $(as operator)
check "the tagged VM shuts down" wait_until 60 guest_is batch hv1 "shut off"
check "the other VM keeps running" beats_on web
check "the power returns" skein host tag hv1 hv2 battery=0 $(as operator)
# The lab's hosts report the load of this machine, and a VM avoids its own host if that is overloaded.
runs_once() { guest_is "$1" hv1 || guest_is "$1" hv2; }
check "the tagged VM starts again" wait_until 90 runs_once batch

virsh_on hv1 dumpxml --inactive web | sed -e '/<uuid>/d' -e '/<disk/,/<\/disk>/d' -e 's/\bweb\b/fresh/g' | put_file fresh.xml
check "a VM is shut off" virsh_on hv1 destroy web
check "and Skein knows" wait_until 20 vm_is web stopped
check "skein vm start moves the definition and starts the VM" start web --host hv2
check "on the other host only" guest_is web hv2
check "skein vm start defines and starts a new VM" start --xml /run/fresh.xml
check "which runs" wait_until 20 vm_is fresh running

# With a roster threshold of 2, one admin cannot give a guest a file of the host.
PKI=$PEOPLE/../pki
lab exec hv1 sh -ec 'skein cert issue --directory "$1" --person boss --roles admin --out "$2"
    skein roster set --directory "$1" --threshold 2 --key "$2/admin.key"
    skein roster sign --directory "$1" --key "$2/boss.key"
    skein cert publish --directory "$1"' - "$PKI" "$PEOPLE" >/dev/null
new_vm() { # NAME [FILE FORMAT]: a definition with at most one disk
    local disk=""
    [ $# = 1 ] || disk="<disk type='file'><driver type='$3'/><source file='$2'/><target dev='vda'/></disk>"
    echo "<domain type='qemu'><name>$1</name><memory unit='MiB'>32</memory><os><type>hvm</type></os>
        <devices>$disk</devices></domain>" | put_file "$1.xml"
}
SHARED=$(dirname "$(virsh_on hv2 domblklist web | awk '$1 == "vda" { print $2 }')")
lab exec hv1 sh -ec 'truncate -s 1M /run/of-host
    qemu-img create -q -f qcow2 -b /run/of-host -F raw "$1/chained.qcow2"; qemu-img create -q -f qcow2 "$1/plain.qcow2" 1M' - "$SHARED"
new_vm chained "$SHARED/chained.qcow2" qcow2
new_vm plain "$SHARED/plain.qcow2" qcow2
check "one admin starts a VM whose disk is in a pool" start --host hv1 --xml /run/plain.xml
check "but none whose backing file is outside" prints "with --privileged" fails start --host hv1 --xml /run/chained.xml
plan=$(skein vm start -o json --host hv1 --xml /run/chained.xml $(as admin) | jq -er .plan)
check "not even with a second admin who was not warned" prints "with --privileged" fails skein plan approve --yes --wait "$plan" $(as boss)
check "nothing is defined" fails virsh_on hv1 domstate chained
plan=$(skein vm start -o json --privileged --host hv1 --xml /run/chained.xml $(as admin) | jq -er .plan)
skein plan approve --yes "$plan" $(as approver) >/dev/null
check "a privileged start waits after an approver's signature" plan_is "$plan" PENDING_APPROVAL hv1
check "and runs with a second admin's" skein plan approve --yes --wait "$plan" $(as boss)
check "no reservation remains" wait_until 20 prints "No capacity is reserved" skein place --list
check "no sanitizer complains" sanitizer_is_silent
