#!/usr/bin/env bash
# Starting and stopping VMs on real libvirt: the example policy shuts a tagged VM down and starts it again, and skein start
# starts a shut-off VM on another host and defines a new VM.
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
vm_is() { skein vms -o json | jq -e --arg vm "$1" --arg state "$2" 'any(.vms[]; .name == $vm and .state == $state)'; }
start() { # ARGUMENTS...: requested, approved and waited for
    local plan
    plan=$(skein start -o json "$@" $(as admin) | jq -er .plan)
    skein plan approve --yes --wait "$plan" $(as approver)
}
put_file() { lab exec hv1 sh -c "cat >/run/$1"; }

# A host tag stands in for the value from Prometheus.
sed 's/vm.host.external.on_battery/tonumber(vm.host.tags.battery)/' "$REPO/policies/examples/shed_load.lua" | put_file shed_load.lua
check "the policy is active" wait_until 10 skein policy promote --yes /run/shed_load.lua $(as admin)
check "and automatic" skein policy auto --yes shed_load $(as admin)
check "the guest has booted" wait_until 20 counts_beyond batch 0
check "the power fails" skein tag hv1 hv2 battery=1 $(as operator)
check "the tagged VM shuts down" wait_until 60 guest_is batch hv1 "shut off"
check "the other VM keeps running" beats_on web
check "the power returns" skein tag hv1 hv2 battery=0 $(as operator)
check "the tagged VM starts again" wait_until 60 guest_is batch hv1

virsh_on hv1 dumpxml --inactive web | sed -e '/<uuid>/d' -e '/<disk/,/<\/disk>/d' -e 's/\bweb\b/fresh/g' | put_file fresh.xml
check "a VM is shut off" virsh_on hv1 destroy web
check "and Skein knows" wait_until 20 vm_is web stopped
check "skein start moves the definition and starts the VM" start web --host hv2
check "on the other host only" guest_is web hv2
check "skein start defines and starts a new VM" start --xml /run/fresh.xml
check "which runs" wait_until 20 vm_is fresh running
check "no reservation remains" wait_until 20 prints "No capacity is reserved" skein place --list
check "no sanitizer complains" sanitizer_is_silent
