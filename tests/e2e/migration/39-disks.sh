#!/usr/bin/env bash
# A disk goes to another pool while its VM runs on, on simulated hosts: asked for, approved, watched, reported; its agent
# dies in the middle; cancelled, it is where it was. What kept the VM on its host does not any more.
#
# needs: simulated
# duration: 29
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/sim.sh
. "$(dirname "$0")/../lib/sim.sh"

# Both VMs have a local disk; 12 GiB take half a minute of the world's time.
jq -n '{schema: "skein.snapshot/1", cluster: "disks", taken_at: "2026-11-22T01:30:00Z",
    hosts: [range(1; 4) | {name: "hv\(.)", state: "up", failure_domain: "r\(.)", cpu: {cores: 16, model: "EPYC-Milan",
        usable_models: ["EPYC-Milan"]}, memory: {total_mib: 65536}, migration_mbps: 10000, networks: ["br"], arch: "x86_64",
        storage: [{name: "ceph", shared: true, free_mib: 900000, total_mib: 1000000},
            {name: "own", shared: false, free_mib: 90000, total_mib: 100000}, {name: "tiny", shared: false, free_mib: 10, total_mib: 10}],
        machines: ["q35"], qemu: "7.2.22", libvirt: "9.0.0"}],
    vms: [["web1", "hv1"], ["db1", "hv2"]] | to_entries | map({name: .value[0], uuid: "00000000-0000-4000-8000-00000000001\(.key)",
        host: .value[1], state: "running", persistent: true, vcpus: 1, cpu_used_cores: 0.1, memory_mib: 2048, memory_used_mib: 1024,
        dirty_mib_s: 2, wset_mib: 64, storage: ["own"], local_disk_mib: 12288, networks: ["br"], machine: "q35"})}' >"$SIM_FOLDER/world.json"
chmod 644 "$SIM_FOLDER/world.json"
# Each plan's report goes to a program, which takes the first only when it comes again.
cat >"$SIM_FOLDER/export" <<END
#!/bin/sh
[ -e "$SIM_FOLDER/tried" ] || { touch "$SIM_FOLDER/tried"; exit 1; }
cat >>"$SIM_FOLDER/exported" && echo >>"$SIM_FOLDER/exported"
END
chmod 755 "$SIM_FOLDER/export"
echo "report = { export = [ \"command:$SIM_FOLDER/export\" ]; };" >"$SIM_FOLDER/extra"
chmod 644 "$SIM_FOLDER/extra"
check "a cluster comes up" sim_of_own --snapshot "$SIM_FOLDER/world.json" --speed 4 --evaluate 1 --agent-config "$SIM_FOLDER/extra"
EYE=hv3 PEOPLE=$SIM_FOLDER/clusters/test/people
check "two are known" wait_until 60 guests_known 2

storage_of() { skein vm list -o json | jq -r --arg v "$1" '.vms[] | select(.name == $v) | .storage | join(",")'; }
is_stored() { [ "$(storage_of "$1")" = "$2" ]; }
ask_copy() { skein migrate --storage "$2" "$1" $(as operator); } # VM DISK=POOL
approve() {
    wait_until 30 plan_waits user || return 1
    skein plan approve "$(cat "$WORK/plan")" --yes $(as approver)
}
copying() { skein plan show "$1" -o json | jq -e '[.progress[]?] | any(.percent > 0 and .percent < 100 and .remaining_mib > 0)'; }

check "a disk on one host keeps its VM there" is_refused_with "LOCAL_DISK" skein migrate web1 hv2 --wait=20 $(as operator)
check "a pool that is not there is refused" fails ask_copy web1 vda=nowhere
check "what is not DISK=POOL is wrong usage" exits 2 ask_copy web1 fast
check "so is a host with it" exits 2 skein migrate --storage vda=ceph web1 hv2 $(as operator)
check "the move of a disk is asked for" wait_until 30 ask_copy web1 vda=ceph # until all voters are known to know of it
check "and approved" approve
plan=$(cat "$WORK/plan")
check "it is watched" wait_until 20 copying "$plan"
sim agent kill hv1
sleep 1
sim agent start hv1
check "its agent dies, and takes it up again" wait_until 90 plan_is "$plan" SUCCEEDED
check "the disk is in the other pool" wait_until 20 is_stored web1 ceph
check "the VM has not moved" guest_on web1 hv1
check "the report says what was done" eval 'skein report "$plan" -o json | jq -e ".moves[0] | .type == \"copy-storage\" and .pool == \"ceph\" and
    .disks == [\"vda\"] and .transferred_mib == 12288 and (.virsh | contains(\" blockcopy \"))"'
check "now the VM can move" eval 'skein migrate web1 hv2 $(as operator) && approve && wait_until 60 guest_on web1 hv2'

check "one without room is asked for" ask_copy db1 vda=tiny
check "and approved" approve
check "it fails, and says so" eval 'wait_until 60 plan_is "$(cat "$WORK/plan")" FAILED && skein report "$(cat "$WORK/plan")" -o json |
    jq -e ".moves[0] | .code == \"CAPACITY\" and .failure.kind != null"'
check "another is asked for" ask_copy db1 vda=ceph
check "and approved" approve
plan=$(cat "$WORK/plan")
check "it has begun" wait_until 20 copying "$plan"
check "it is cancelled" skein plan cancel "$plan" --yes $(as operator)
check "that is its end" wait_until 30 plan_is "$plan" CANCELLED
check "the disk is where it was" is_stored db1 own
check "all guests are well" all_guests_well

# ---- the reports went out
exported() { # as many plans as have ended; how each is told
    skein plan list -o json | jq -r '.plans[] | select(.state | IN("SUCCEEDED", "FAILED", "CANCELLED")) | "\(.id) \(.state)"' | sort >"$WORK/ended"
    jq -r '"\(.id) \(.state)"' "$SIM_FOLDER/exported" | sort -u | diff "$WORK/ended" - && [ -s "$WORK/ended" ]
}
check "every ended plan's report was taken, the first when it came again" wait_until 60 exported
check "with what a report has" eval 'jq -se "all(.[]; (.moves | length) == 1 and .approvals != [] and .totals != null)" "$SIM_FOLDER/exported"'
