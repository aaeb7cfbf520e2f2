#!/usr/bin/env bash
# The guide to other tools on real libvirt. Its playbook creates a VM, and changes nothing after a drain, a night in standby
# and a restart. The lookups of Terraform's libvirt provider succeed too, and no lookup names a host that is off.
#
# needs: lab ansible-playbook virt-install
# duration: 90
# covers: docs/how-to/other-tools.md deploy/ansible/lookup_plugins/skein_host.py agent/ctl/common/libvirt_uri
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/lab.sh"
. "$E2E/lib/mesh.sh"
. "$E2E/lib/ha.sh"
. "$E2E/lib/guide.sh"

terminal() {
    lab exec hv1 env -C "$WORK" HOME="$WORK" LC_ALL=C.UTF-8 SKEIN_URI_TEMPLATE='qemu+tls://{host}/system' bash -c "$1" </dev/null
}

host_is() { admin host show "$1" -o json | jq -e --arg state "$2" '.state == $state'; }
has_succeeded() { [ -n "$(plans_in SUCCEEDED hv1)" ]; }
current_host() { admin vm show web1 -o uri --uri-template '{host}'; }
is_on() { admin vm show web1 -o json | jq -e --arg host "$1" --arg state "$2" '.host == $host and .state == $state'; }

# approved_until COMMAND...: approves the waiting plans, and then runs the command.
approved_until() {
    local plan
    for plan in $(plans_in PENDING_APPROVAL hv1); do
        skein_on hv1 plan approve --key "$PEOPLE/approver.key" --yes --wait=120 "$plan"
    done
    "$@"
}

data_source() { terminal "skein vm place --terraform <<<'{\"name\": \"web1\", \"vcpus\": \"1\", \"memory_mib\": \"256\"}'"; }

# The provider drops a resource from its state if DomainLookupByUUID or StorageVolLookupByKey fails.
tools_change_nothing() {
    local host
    terminal "ansible-playbook -i localhost, vms.yml" | tee /dev/stderr | has "changed=0 .*failed=0"
    host=$(data_source | jq -er .host)
    virsh_on "$host" domname "$uuid"
    virsh_on "$host" vol-name /srv/shared/web1.qcow2
    virsh_on "$host" vol-name /srv/shared/base.qcow2
    lab exec hv1 qemu-io -r -U -c "read -P 7 1M 4k" /srv/shared/web1.qcow2
}

agents_of_own 4 'power = { driver = "command"; command = "/run/power/command"; };'
cp -r "$REPO/deploy/ansible/lookup_plugins" "$WORK"
lab exec hv1 qemu-img create -q -f qcow2 /srv/shared/base.qcow2 16M
wait_until 20 admin host drill --yes hv4
wait_until 60 approved_until has_succeeded
wait_until 20 host_is hv4 up
for host in hv1 hv2 hv4; do admin host cordon --yes "$host"; done

open_pages docs/33-other-tools.sh how-to/other-tools.md
check "the playbook creates a VM" prints "changed=3" step "ansible-playbook"
wait_until 10 is_on hv3 running
uuid=$(virsh_on hv3 domuuid web1)
virsh_on hv3 destroy web1
lab exec hv3 qemu-io -c "write -q -P 7 1M 4k" /srv/shared/web1.qcow2
virsh_on hv3 start web1
wait_until 10 is_on hv3 running

admin host uncordon --yes hv4
admin drain --yes hv3
check "a drain moves the VM" wait_until 60 approved_until is_on hv4 running
check "the tools follow it" tools_change_nothing
check "and so does virsh" prints "$uuid" step "dominfo"
check "and the lookup skein_host" prints '"hv4"' terminal "ansible localhost --playbook-dir . -m debug -a \"msg={{ lookup('skein_host', 'web1') }}\""
check "every block has run" all_steps_run

admin restore --yes --no-return hv3
for host in hv1 hv2; do admin host uncordon --yes "$host"; done
virsh_on hv4 destroy web1
admin config set --yes limits.min_up_s 1
admin power enable --yes --zone UTC --from "$(date -ud '-1 hour' +%H:%M)" --to "$(date -ud '+6 hours' +%H:%M)"
check "the host of the shut-off VM enters standby" wait_until 120 host_is hv4 standby
check "it is not named" prints "skein host wake hv4" fails current_host
check "the playbook wakes it" tools_change_nothing

virsh_on hv4 start web1
admin ha enable --yes
wait_until 20 are_protected web1
fail_host hv4
check "a failed host is not named" wait_until 10 prints "unreachable" fails current_host
check "and its VM is not placed again" prints "exists on hv4, which is unreachable" fails data_source
wait_until 10 admin ha confirm --yes hv4
check "the VM restarts" wait_until 30 current_host
check "and the tools follow it again" tools_change_nothing
