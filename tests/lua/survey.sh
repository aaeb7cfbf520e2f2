# skein survey on a snapshot advises what the shipped policies would do.
. "$(dirname "$0")/lib.sh"
fleet() { python3 -B "$policies/../tests/bench/fleet.py" "$@"; }
advise() { "$skein" survey --snapshot - -o advice <"$tmp/$1.snapshot" >"$tmp/$1.json" || fail "$1: survey"; }
same_moves() { # NAME PART POLICY
    make plan "$policies/$3.lua" "$tmp/$1.snapshot"
    is "$1" "[.$2.moves[] | [.vm, .to]] | @text" \
        "$(jq -c '[.body.steps[].actions[] | select(.type == "migrate") | [.vm, .to]]' "$tmp/plan.json")"
    is "$1" ".$2.moves | length > 0" true
}

fleet 8 busy >"$tmp/busy.snapshot"
advise busy
same_moves busy balance balance

fleet 8 night >"$tmp/night.snapshot"
advise night
is night '.night | .name == "night_consolidation" and .hosts - [.moves[].from] == []' true
is night '.balance.moves | length' 0
is night '.night | .voters == 3 and (.hosts | length > 0)' true
is night '.night | .host_hours == 7.5 * (.hosts | length) and (.kwh - .watts * 7.5 / 1000 | fabs) < 0.001 and .bound >= .wake_ups and .bound <= 5' true

# Hosts without agents name no voters, and do not say whether they can wake. Equal hosts save their idle power, less 5 W.
jq '.hosts[] |= del(.voter, .power) | .hosts[].cpu.cores = 64' "$tmp/night.snapshot" >"$tmp/bare.snapshot"
advise bare
is bare '.night | .voters == 3 and .assumed and .watts == 115 * (.hosts | length) and .watts > 0' true

# Six equal hosts at a constant, low load for one night, from one file for each VM. Three can sleep, and each saves 115 W.
jq -n '{schema: "skein.snapshot/1", taken_at: "2026-11-25T12:00:00Z",
    hosts: [range(6) | {name: "h\(.)", state: "up", cpu: {cores: 16, used_cores: 1}, memory: {total_mib: 65536}, migration_mbps: 10000}],
    vms: [range(6) | {name: "<v\(.)>", host: "h\(.)", state: "running", vcpus: 2, memory_mib: 1024, cpu_used_cores: 1}]}' >"$tmp/six.snapshot"
mkdir "$tmp/load"
for i in 0 1 2 3 4 5; do jq -nr '"time,cpu %", (range(15) | "\(1795471200 + 1800 * .),50")' >"$tmp/load/<v$i>.csv"; done
replay() { # NAME FILTER OPTION...
    jq "$2" "$tmp/six.snapshot" | "$skein" survey --snapshot - --trace "$tmp/load" --page "$tmp/$1.html" -o advice "${@:3}" >"$tmp/$1.json" ||
        fail "$1: replay"
}
replay six . --zone UTC
is six '[.night.kwh, .history.kwh, .history.nights[0].kwh] | map(. * 10 | round) | @text' '[26,26,26]'
is six '.history | [.nights[].date, .nights[].migrations, .power.assumed, .limit.kind] | @text' '["2026-11-23",3,6,"voters"]'
"$skein" policy backtest night_consolidation --snapshot "$tmp/six.snapshot" --trace "$tmp/load" -o json >"$tmp/backtest.json"
is backtest '(.no_moves.kwh - .kwh) * 10 | round' 26

# Three hosts with local disks: one sleeps if the reserve may, and if its disks may be copied.
local_disks='.hosts |= .[0:3] | .vms |= .[0:3] | .hosts[].storage = [{name: "own", shared: false, free_mib: 900000}]
    | .vms[] += {storage: ["own"], local_disk_mib: 1024}'
replay three "$local_disks" --zone UTC --param reserve=standby
is three '[.night.copies_disks, (.night.hosts | length), (.history.kwh * 10 | round)] | @text' '[true,1,9]'
is three 'any(.history.assumptions[]; contains("local disks"))' true
replay drains "$local_disks"' | .storage_local = "drain"' --zone UTC --param reserve=standby
is drains '[.night.copies_disks, (.night.hosts | length), .history.kwh] | @text' '[false,0,0]'
jq "$local_disks"' | .storage_local = "power"' "$tmp/six.snapshot" >"$tmp/three.snapshot"
"$skein" policy backtest night_consolidation --snapshot "$tmp/three.snapshot" --trace "$tmp/load" --param reserve=standby -o json \
    >"$tmp/backtest.json"
is backtest '(.no_moves.kwh - .kwh) * 10 | round' 9

pin='def pin(n): .rules += [{name: "pin\(n)", type: "run-on", vms: ["<v\(n)>"], hosts: ["h\(n)"]}];'
replay votes "$pin pin(4)" --zone UTC # a vote moves to the host that stays awake anyway
is votes '.history | [(.kwh * 10 | round), .hosts[4].voter] | @text' '[26,true]'
replay pinned "$pin pin(0) | pin(1) | pin(2) | pin(4)" --zone UTC
is pinned '.history | [(.kwh, .limit.kwh | . * 10 | round), .limit.names[]] | @text' '[17,9,"<v4>"]'
grep -qF 'cannot move: &lt;v4&gt;' "$tmp/pinned.html" && ! grep -qF '<v4>' "$tmp/pinned.html" || fail "the page does not name the VM as text"
replay early . --zone UTC --param from=18:00 --param to=08:00
# Since 1.7, jq keeps all digits of a number unless it calculates with it.
is early '[.night.kwh + 0, .history.window] | @text' '[4.83,"18:00 to 08:00 (UTC)"]' # 3 hosts, 115 W, 14 hours
replay short . --zone UTC --param from=01:00 --param to=02:00
is short '.night | .too_short and .kwh == 0' true
replay tokyo . --zone Asia/Tokyo # where these hours are daytime
grep -q "saved little or nothing" "$tmp/tokyo.html" || fail "the page does not say that there is no saving"
[[ $("$skein" survey --snapshot "$tmp/six.snapshot") == *"saw only one moment"* ]] || fail "a survey without history does not say so"

# Four days as Grafana exports them: local times without a zone, and zeros for a shut-off VM.
jq -nr '"Time,<v0>,<v1>,<v2>,<v3>,<v4>,<v5>", (range(96) | (1795471200 + 3600 * . | strftime("%Y-%m-%d %H:%M:%S")) + ",50%,50%,50%,50%,50%,0%")' \
    >"$tmp/days.csv"
jq '.vms[5].state = "stopped" | .hosts[5].power = {standby_allowed: false, stays_awake: "it serves NFS storage"}' \
    "$tmp/six.snapshot" >"$tmp/days.snapshot"
days() { "$skein" survey --snapshot "$tmp/days.snapshot" --trace "$tmp/days.csv" --zone Asia/Tokyo "$@"; }
days -o advice >"$tmp/days.json"
is days .history.import.from 2026-11-23T13:00:00Z
is days '.history.import.core_seconds | has("<v4>") and (has("<v5>") | not)' true
is days '[.history.hosts[] | select(.never_needed)] | length' 3
said=$(days)
for text in "The VMs never needed" "A host stays on if it serves NFS storage. This applies to h5." "allow 4 vCPUs for each core"; do
    [[ $said == *"$text"* ]] || fail "days: no \"$text\" in: $said"
done

# Three hosts save power only with a sleeping reserve. Both surveys give both figures.
THREE='.hosts |= .[:3] | .vms |= .[:3]'
replay three "$THREE" --zone UTC
is three '.history | [.kwh, .other_reserve.kwh | . * 10 | round] | @text' '[0,9]'
grep -q "With a sleeping reserve" "$tmp/three.html" || fail "the page does not offer the sleeping reserve"
replay sleeping "$THREE" --zone UTC --param reserve=standby
is sleeping '.history | [.kwh, .other_reserve.kwh | . * 10 | round] | @text' '[9,0]'

# The replay of a large fleet wakes many hosts at once. Here, 20 hosts each give away two VMs, and a woken host takes seven.
jq -n '{schema: "skein.snapshot/1", taken_at: "2026-11-25T12:00:00Z",
    hosts: [range(140) | {name: "h\(.)", state: "standby", cpu: {cores: 10, overcommit: 4, used_cores: 0}, memory: {total_mib: 65536},
                          migration_mbps: 10000, power: {can_wake: true, standby_allowed: true}}],
    vms: [range(180) | {name: "v\(.)", host: "h\(. % 20)", state: "running", vcpus: 1, memory_mib: 1024, cpu_used_cores: 1}]}
    | .hosts[:20][] |= (.state = "up" | .cpu.used_cores = 9)' >"$tmp/morning.snapshot"
count_actions='[.body.steps[].actions[].type] | group_by(.) | map("\(length) \(.[0])") | join(", ")'
make morning "$policies/night_consolidation.lua" "$tmp/morning.snapshot" --param max_moves=100
is morning "$count_actions" "40 migrate, 6 wake"
make limited "$policies/night_consolidation.lua" "$tmp/morning.snapshot" --param max_moves=14
is limited "$count_actions" "14 migrate, 2 wake"

# Local disks and disks without locks move once the storage settings allow it.
fleet 8 calm | jq '.hosts[].storage += [{name: "own", shared: false, free_mib: 900000}]
    | .vms[0:3][] += {storage: ["own"], local_disk_mib: 10240} | .vms[2].tags["storage.local"] = "stay"
    | .vms[3].blockers = ["NO_DISK_LOCK: no lock guards its disks; allow (skein config set storage.unlocked allow)"]' >"$tmp/disks.snapshot"
advise disks
is disks '[.storage.copies.vms, .storage.copies.mib, .storage.unlocked.vms, (.stuck | length)] | @text' '[2,20480,1,1]'
said=$("$skein" survey --snapshot "$tmp/disks.snapshot")
for text in "2 VMs move with a disk copy of 20 GiB in about" "run: skein config set storage.local drain storage.unlocked allow" \
    "storage.local=drain"; do
    [[ $said == *"$text"* ]] || fail "storage: no \"$text\" in: $said"
done
is disks .storage.warning null
jq '.storage_local = "always" | .hosts[] |= (.qemu = "8.2.2" | .storage += [{name: "own", shared: false, free_mib: 900000}])
    | .vms[] += {storage: ["own"], local_disk_mib: 100}' "$tmp/busy.snapshot" >"$tmp/defect.snapshot"
said=$("$skein" survey --snapshot "$tmp/defect.snapshot" | tr -s ' \n' ' ')
[[ $said == *"with QEMU 8.2.2, a disk copy can miss a write"* ]] || fail "the defect is not named: $said"
jq '.hosts[].fixed_defects = ["mirror-writes"]' "$tmp/defect.snapshot" | "$skein" survey --snapshot - --page "$tmp/defect.html" >/dev/null
grep -q 'needs a copy of its local disks' "$tmp/defect.html" || fail "the page's commands ignore the local disks"
fleet 40 calm | jq '.hosts[].storage += [{name: "own", shared: false, free_mib: 900000}]
    | .vms[] += {storage: ["own"], local_disk_mib: 1024}' >"$tmp/local.snapshot"
advise local
is local '.stuck == [] and all(.hosts[]; (.loss.vms | length) == .vms and .works.moves == .vms)' true

said=$(fleet 8 calm | jq '.hosts[5].temperature.cpu_celsius = 92' | "$skein" survey --snapshot -)
[[ $said == *"hv00005 (92 °C, maximum 90 °C) is above the maximum"* ]] || fail "no warning of heat: $said"
pinned='.rules = [{name: "k", type: "keep", enforcement: "must", vms: [.vms[].uuid]}]'
said=$(fleet 3 calm | jq ".hosts[0].cpu.used_cores = .hosts[0].cpu.cores * 0.95 | $pinned" | "$skein" survey --snapshot - | tr -s ' \n' ' ')
[[ $said == *"short of CPU: hv00000; hv00000 stays 10.0 % above its target, because no suitable migration was found."* ]] ||
    fail "a relief without moves: $said"
said=$(fleet 2 night | jq 'del(.taken_at)' | "$skein" survey --snapshot -)
[[ $said == *"every host would be a voter"* ]] || fail "two hosts: $said"
said=$(fails "$skein" survey "test://$tmp/a.xml" "test://$tmp/b.xml" 2>&1) || fail "a survey of missing hosts succeeded"
[[ $said == *"no host answered"*"raise --timeout"* && $said == *a.xml* && $said == *b.xml* ]] || fail "no host answers: $said"
exit $failed
