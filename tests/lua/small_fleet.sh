#!/usr/bin/env bash
# First attempts at policies work on three voters with local disks, one of which is in standby.
# shellcheck source=tests/lua/lib.sh disable=SC2016 # jq expands $i
. "$(dirname "$0")/lib.sh"
cd "$tmp" || exit 1

# write HOOKS [DECLARATION]: the policy p
write() { printf 'local P = policy { name = "p", api = 2, %s }\n%s\n' "${2-copy_storage = true}" "$1" >p.lua; }
# fleet FILTER: at noon of a Saturday, vm1 to vm3 run on h1, and vm4 to vm6 on h2
fleet() {
    jq -n '{schema: "skein.snapshot/1", taken_at: "2026-11-28T12:00:00Z", seed: 1, storage_local: "power",
        limits: {n_plus: 0, reserve: "standby"},
        hosts: [range(1; 4) | {name: "h\(.)", state: "up", voter: true, cpu: {cores: 16, used_cores: 2}, memory: {total_mib: 32768},
            migration_mbps: 10000, storage: [{name: "local", shared: false, free_mib: 900000, total_mib: 1000000}],
            power: {can_wake: true, standby_allowed: true, curve_watts: [range(100; 201; 10)]}}],
        vms: [range(1; 7) | {name: "vm\(.)", host: (if . < 4 then "h1" else "h2" end), state: "running", vcpus: 2, cpu_used_cores: 0.5,
            memory_mib: 4096, dirty_mib_s: 1, storage: ["local"], local_disk_mib: 20480}]}
        | .hosts[2] *= {state: "standby", cpu: {used_cores: 0}, power: {standby_by: "night_consolidation"}} | '"$1" >fleet.json
}
# replay POLICY WANTED: the actions of two hours, in which each migration is shown as its destination
replay() {
    rm -rf trace && mkdir trace
    jq -c 'range(12) as $i | .taken_at |= (fromdate + 600 * $i | todate)' fleet.json | split -l 1 -d --additional-suffix=.json - trace/
    "$skein" policy backtest "$1" --trace trace --moves -o json >run.json || fail "backtest"
    is run '[(.power_changes[] | "\(.type):\(.vm // .host)"), .moves[].to] | join(" ")' "$2"
}

# ---- a ceiling wakes a host, and moves no more VMs than necessary
write 'function P.allow(c, vm, host) return host:after(vm).mem.util <= 30 end'
fleet .
replay p.lua "wake:h3 h3 h3"

# ---- a named voter takes the place of the one that power saving has chosen
write 'function P.plan(c) c:standby("h2") end'
fleet '.hosts[0].memory.total_mib = 16384 | .hosts[1].memory.total_mib = 16384 | .vms[0].memory_mib = 8000'
replay p.lua "wake:h3 standby:h2 h3 h3 h3"
jq '.storage_local = "drain"' fleet.json >edited.json && mv edited.json fleet.json
replay p.lua "wake:h3 standby:h2 h3 h3 h3"
jq '.storage_local = "power"' fleet.json >edited.json && mv edited.json fleet.json
write 'function P.plan(c) c:standby("h2") end' ''
replay p.lua "wake:h3 standby:h2 h3 h3 h3"
for obstacle in '.vms[3].devices = [{type: "usb", migratable: false}]' '.hosts[1].power.can_wake = false' \
    '.hosts[2].tags.standby = "keep"' 'del(.hosts[2].power.standby_by)' '.storage_local = "drain"'; do
    fleet "$obstacle"
    replay p.lua ""
    is run '.unmet[].text[:23]' "h2 cannot enter standby"
done
write 'function P.plan(c) c:standby("h2") c:standby("h3") end'
fleet .
replay p.lua ""

# ---- a wake test is advised only for a host that could then sleep
write 'function P.plan(c) c:standby("h2") end'
fleet '.hosts[1].power.can_wake = false'
says "skein host tag h2 standby=prefer, and then: skein power enable" policy eval --snapshot fleet.json p.lua
for obstacle in '.vms[3].devices = [{type: "usb", migratable: false}]' '.hosts[0, 2].memory.total_mib = 12000 | .vms[0].host = "h2"' \
    '.hosts[1].power.standby_allowed = false' '.limits.reserve = "awake"'; do
    fleet ".hosts[1].power.can_wake = false | $obstacle"
    replay p.lua ""
    is run '.unmet[].text | startswith("h2 cannot enter standby") and (contains("wake test") | not)' true
done

# ---- c:run starts a VM that the policy has not stopped, and c:start says that it does not
off='.vms[0] += {state: "stopped", tags: {power_policy: "p,other"}}'
write 'function P.plan(c) c:start(c.stopped_vms) end'
fleet "$off"
replay p.lua ""
is run '.unmet[].text | contains("c:run")' true
write 'function P.plan(c) c:run(c:vm("vm1")) end'
replay p.lua start:vm1
fleet "$off"' | .vms[0].host = "h3"'
replay p.lua "wake:h3 start:vm1"
for obstacle in '.vms[0].tags = {}' '.vms[0].stopped_by = "other"' '.vms[0].hold_until = "2026-11-29T00:00:00Z"' \
    '.vms[0].blockers = ["BACKUP: it has a local hold; wait"]' '.hosts[0].state = "draining"'; do
    fleet "$off | $obstacle"
    replay p.lua ""
    is run '.unmet[].text | contains("vm1")' true
done

# ---- other VMs make room for one that must move, but not for a preference
full='.hosts[0].memory.total_mib = 14000'
write 'function P.allow(c, vm, host) return vm.name ~= "vm4" or host.name == "h1" end'
fleet "$full"
replay p.lua "h2 h1"
fleet "$full"' | .vms[0, 1, 2].hold_until = "2026-11-29T00:00:00Z"'
replay p.lua ""
is run '.unmet[].text | contains("vm4 needs 4096 MiB")' true
write 'function P.prefer(c, vm, host) return vm.name == "vm4" and host.name == "h1" end'
fleet "$full"
replay p.lua ""

# ---- a preference that the policy's own allow overrules is no unmet wish
write 'function P.prefer(c, vm, host) return vm.name == "vm4" and host.name == "h1" end
function P.allow(c, vm, host) return host == vm.host end'
fleet .
replay p.lua ""
is run '.unmet | length' 0

# ---- a pool is relieved only until it is below its limit
fleet '.hosts[0].storage[0].free_mib = 140000'
replay "$policies/examples/pool_relief.lua" h2

# ---- the recipes of the guide
sed -n '/^-- file: recipes.lua/,/^return P/p' "$src/docs/how-to/write-policies.md" >recipes.lua
fleet '.vms[0, 1, 3].tags.apart = "dns"'
replay recipes.lua "wake:h3 h3"
fleet '.vms[0, 3].tags.together = "shop"'
replay recipes.lua h2
fleet '.vms[0].tags.role = "desktop" | .hosts[2].tags.fast = "yes"'
replay recipes.lua "wake:h3 h3"
fleet '.vms[0, 3].tags.together = "shop" | .hosts[1].last_failure = "2026-11-28T11:00:00Z"'
replay recipes.lua h1
fleet '.taken_at = "2026-11-28T00:00:00Z"
    | .vms[0] += {host: "h3", state: "stopped", stopped_by: "recipes", tags: {role: "batch", power_policy: "recipes"}}'
replay recipes.lua "wake:h3 start:vm1"
sed -n '/^-- file: nightly_job.lua/,/^return P/p' "$src/docs/how-to/write-policies.md" >nightly_job.lua
job='.taken_at = "2026-11-28T00:30:00Z" | .vms[0] += {state: "stopped", tags: {power_policy: "nightly_job"}}'
fleet "$job"
replay nightly_job.lua start:vm1
fleet "$job"' | .vms[0].stopped_at = "2026-11-28T00:20:00Z"'
replay nightly_job.lua ""

exit "$failed"
