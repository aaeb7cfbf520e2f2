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
same_moves night night consolidation
is night '.balance.moves | length' 0
is night '.night.hosts | length > 0 and all(. > "hv00002")' true # the first three vote
is night '.night | .host_hours == 8 * (.hosts | length) and .kwh == .watts * 8 / 1000 and .bound >= .wake_ups and .bound <= 5' true

# Hosts without agents name no voters, and do not say whether they can wake.
jq '.hosts[] |= del(.voter, .power)' "$tmp/night.snapshot" >"$tmp/bare.snapshot"
advise bare
is bare '.night | .voters == 3 and .assumed and .watts == 120 * (.hosts | length) and .watts > 0' true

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
fleet 40 calm | jq '.hosts[].storage += [{name: "own", shared: false, free_mib: 900000}]
    | .vms[] += {storage: ["own"], local_disk_mib: 1024}' >"$tmp/local.snapshot"
advise local
is local '.stuck == [] and all(.hosts[]; (.loss.vms | length) == .vms and .works.moves == .vms)' true

said=$(fleet 8 calm | jq '.hosts[5].temperature.cpu_celsius = 92' | "$skein" survey --snapshot -)
[[ $said == *"hv00005 (92 °C, maximum 90 °C) is above the maximum"* ]] || fail "no warning of heat: $said"
said=$(fleet 2 night | "$skein" survey --snapshot -)
[[ $said == *"every host would be a voter"* ]] || fail "two hosts: $said"
said=$(fails "$skein" survey "test://$tmp/a.xml" "test://$tmp/b.xml" 2>&1) || fail "a survey of missing hosts succeeded"
[[ $said == *"no host answered"*"raise --timeout"* && $said == *a.xml* && $said == *b.xml* ]] || fail "no host answers: $said"
exit $failed
