#!/usr/bin/env bash
# A host to which a VM is migrating is not empty: maintenance is refused, and a drain, skein vacate and a removal wait for the VM.
#
# needs: simulated
# duration: 35
# covers: agent/core/progress/arrivals.c agent/core/api/maintenance.c agent/ctl/removal/cmd_host_remove.c
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/sim.sh
. "$(dirname "$0")/../lib/sim.sh"

jq -n '{schema: "skein.snapshot/1", taken_at: "2026-11-22T12:00:00Z",
    hosts: [range(1; 3) | {name: "hv\(.)", state: "up", cpu: {cores: 32}, memory: {total_mib: 65536}, migration_mbps: 10000}],
    vms: [{name: "web", state: "running", host: "hv1", persistent: true, uuid: "00000000-0000-4000-8000-000000000001", vcpus: 2,
        memory_mib: 4096, memory_used_mib: 4096, dirty_mib_s: 1, cpu_used_cores: 1}]}' >"$SIM_FOLDER/fleet.json"

remove() { skein host remove --directory "$PEOPLE/../pki" "$@" hv2 $(as admin); }
approve_migration() {
    wait_until 20 plan_waits user
    skein plan approve "$(cat "$WORK/plan")" --yes $(as approver)
}

check "two hosts" sim_of_own --snapshot "$SIM_FOLDER/fleet.json" --voters 1 --evaluate 1
EYE=hv1
check "know their guest" wait_until 30 guests_known 1
check "drains need no approval" skein policy auto --yes maintenance_drain $(as admin)
check "that does not end by accident" prints "shutdown stops its VMs" exits 1 skein policy manual maintenance_drain $(as admin)
check "nor with its order" prints "add --force" exits 1 skein order remove "$(skein order list -o json | jq -r '.orders[0].id')" $(as admin)
check "a migration to the empty host is requested" skein migrate web hv2 $(as operator)
check "over a slow link" sim ctl link hv2 200
check "and approved" approve_migration
check "it begins" wait_until 20 guest_moves web

check "a restore of a host that is in service only waits" prints "hv1 is in service" skein restore --wait=20 hv1 $(as operator)
check "but not for an unknown host" prints NOT_FOUND exits 1 skein restore --wait=20 hv9 $(as operator)
check "maintenance is refused" prints "VM web is on its way to hv2" exits 1 skein host maintenance hv2 $(as operator)
check "a removal would migrate the VM" prints "migrate its running VMs: web" remove --dry-run
# The timeout includes the seconds in which the request reaches the leader.
check "skein vacate does not succeed" prints "1 VMs remain on hv2" exits 1 sim skein hv2 vacate --timeout 8s
check "a drain does not end" prints "1 VM left, 1 still arriving" exits 1 skein drain --wait=1 hv2 $(as operator)
check "the VM is still migrating" guest_moves web

# The directory lacks the host's certificate, as after a renewal by an issuer that SSH does not reach.
check "hv1 gets the keys of an issuer" skein cert issuer --directory "$PEOPLE/../pki" --host hv1 --out "$PEOPLE/../issuer"
serial=$(skein host list -o json | jq -r '.hosts[] | select(.name == "hv2").trust.certificate_serial')
as_user mv "$PEOPLE/../pki/issued/$serial.pem" "$PEOPLE/../renewed.pem"
check "a removal that cannot revoke the certificate is refused" prints "copy issued/hv2" exits 1 remove --yes
as_user cp "$PEOPLE/../renewed.pem" "$PEOPLE/../pki/issued/hv2.renewed.pem"

check "the link recovers" sim ctl link hv2 10000
check "and time passes faster" sim ctl speed 10
check "the removal succeeds" remove --yes
check "after the VM has left again" guest_on web hv1
