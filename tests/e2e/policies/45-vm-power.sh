#!/usr/bin/env bash
# The example policy shuts a tagged VM down on battery and starts it again.
#
# needs: simulated
# duration: 43
# shellcheck disable=SC2046
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"

vm_is() { skein vm list -o json | jq -e --arg vm "$1" --arg state "$2" 'any((.vms? // .)[]; .name == $vm and .state == $state)'; }
tag() { skein "$1" tag "${@:2}" $(as operator); }
plan_in() { skein plan list -o json | jq -er --arg state "$1" 'first((.plans? // .)[] | select(.state == $state)) | .id'; }

check "a cluster of two hosts starts" sim_of_own --hosts 2 --guests 4
export EYE=hv1
check "the VMs are known" wait_until 60 vm_is web1 running

# A host tag stands in for the value from Prometheus.
cp "$REPO/policies/examples/shed_load.lua" "$SIM_FOLDER"
sed -i 's/vm.host.external.on_battery/tonumber(vm.host.tags.battery)/' "$SIM_FOLDER/shed_load.lua"
chmod a+r "$SIM_FOLDER/shed_load.lua"
check "the policy is active" skein policy promote --yes "$SIM_FOLDER/shed_load.lua" $(as admin)
check "one VM is tagged" tag vm web1 power_policy=shed_load
check "the power fails" tag host hv1 hv2 battery=1
check "the policy proposes a plan" wait_until 60 plan_in PENDING_APPROVAL
check "the VM runs until the plan is approved" vm_is web1 running
check "the policy becomes automatic" skein policy auto --yes shed_load $(as admin)
check "the tagged VM is shut down" wait_until 90 vm_is web1 stopped
check "the other VMs run" eval 'vm_is web2 running && vm_is web3 running && vm_is web4 running'
check "the power returns" tag host hv1 hv2 battery=0
check "the VM starts again" wait_until 120 vm_is web1 running
