# shellcheck shell=bash disable=SC2046 # `as` prints several words on purpose
# sleepers.sh - six simulated hosts, of which hv2, hv4 and hv6 can enter standby. Source sim.sh first.

cluster=$(dirname "$PEOPLE")
jq -n '{schema: "skein.snapshot/1", cluster: "records", taken_at: "2026-11-22T23:00:00Z",
    vms: [{name: "web", uuid: "00000000-0000-4000-8000-000000000001", host: "hv1", state: "running", vcpus: 1, memory_mib: 1024}],
    hosts: [range(1; 7) | {name: "hv\(.)", state: "up", cpu: {cores: 16}, memory: {total_mib: 8192}, power: {wake_seconds: 2}}]}' \
    >"$SIM_FOLDER/fleet"
chmod 644 "$SIM_FOLDER/fleet"

# shellcheck disable=SC2120 # the options of deploy/sim up are optional
start_cluster() {
    sim_of_own --snapshot "$SIM_FOLDER/fleet" --voters 3 --power "$@"
    echo hv1 >"$WORK/eye" # the voters are hv1, hv3 and hv5
}

allow_self_approval() {
    skein roster set --directory "$cluster/pki" --one-person yes
    skein cert publish --directory "$cluster/pki"
}

# The phases of hv2, hv4 and hv6, as far as they are listed.
phases() { skein host list -o json | jq -e --arg want "$1" '[.hosts[] | select(.voter | not).phase] | join(" ") | ., . == $want'; }
on_each() { # VERB: runs it for the three hosts at the same time
    local host pid pids=()
    for host in hv2 hv4 hv6; do
        wait_until 30 skein host "$1" --yes --wait=120 "$host" $(as admin) &
        pids+=($!)
    done
    for pid in "${pids[@]}"; do wait "$pid" || return 1; done
}
