# shellcheck shell=bash
# spare_host.sh - three simulated hosts with local disks, of which only hv2 can sleep. Source sim.sh first.
# hv1 has the tag standby=never, and erp cannot leave hv3. office_hours stops dev1 and dev2 at 18:00.
# shellcheck disable=SC2046 # `as` prints several words on purpose

admin() { skein "$@" $(as admin) 2>&1; }
shows() { skein "${@:2}" -o json | jq -e "$1"; } # FILTER COMMAND...
hv2_is() { [ "$(world | jq -r '.hosts[1].power')" = "$1" ]; }
hv2_is_awake_for() { shows ".hosts[1].awake | ., .code == \"$1\"" power status; }

# MORE_VMS can have a JSON list of further VMs.
start_three_hosts() { # TIME [OPTION of sim up]...
    jq -n --arg at "$1" --argjson more "${MORE_VMS:-[]}" '{schema: "skein.snapshot/1", cluster: "three", taken_at: $at,
        hosts: [range(1; 4) | {name: "hv\(.)", state: "up", cpu: {cores: 16, overcommit: 4}, memory: {total_mib: 65536}, migration_mbps: 10000,
            power: {wake_seconds: 40, curve_watts: [range(120; 281; 16)]},
            storage: [{name: "local", shared: false, free_mib: 900000, total_mib: 1000000}]}],
        vms: [["db", 1], ["files", 1], ["web", 2], ["dev1", 2], ["dev2", 2], ["erp", 3], ["mail", 3]] | to_entries | map({
            name: .value[0], host: "hv\(.value[1])", uuid: "00000000-0000-4000-8000-00000000000\(.key)", state: "running",
            persistent: true, vcpus: 8, cpu_used_cores: 0.5, memory_mib: 4096, storage: ["local"], local_disk_mib: 8192})} |
        .vms += $more' \
        >"$SIM_FOLDER/fleet"
    chmod 644 "$SIM_FOLDER/fleet"
    sim_of_own --snapshot "$SIM_FOLDER/fleet" --speed 20 --policies enforce_rules --evaluate 1 --power "${@:2}"
    echo hv1 >"$WORK/eye"
    wait_until 60 guests_known 7
    admin host tag hv1 standby=never
    admin rule add serial --type keep --vms erp
    admin vm tag dev1 power_policy=office_hours "hours=mon-sun 08:00-18:00"
    admin vm tag dev2 power_policy=office_hours "hours=mon-sun 08:00-18:00"
    admin policy auto office_hours
}

# The roster of a simulated cluster requires a second user for each plan.
approve_plans() {
    while sleep 1; do
        if plan_waits; then skein plan approve --yes "$(<"$WORK/plan")" $(as approver) || :; fi
    done
}

# Policies abstain at a very high speed, at which every report is outdated.
run_until() { # TIME SPEED
    sim ctl speed "$2" until "$1"
}
