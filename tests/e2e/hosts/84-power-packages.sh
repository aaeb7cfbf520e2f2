#!/usr/bin/env bash
# The guide "Save power at night" on five Debian machines with the packages. After two commands, two hosts shut down, and the real
# fence_ipmilan and fence_redfish power them on when the load returns. A host's own work keeps it up, and uninstalling strands no host.
#
# needs: machines ipmi_sim openssl
# duration: 900
# timeout: 2700
# runs: nightly
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/machines.sh"
. "$E2E/lib/guide.sh"
. "$E2E/lib/bmcs.sh"

hosts=(hv1 hv2 hv3 hv4 hv5)
terminal() { on desk bash -c "cd /root; $1" 2>&1 | tee -a "$WORK/terminal"; }
skein() { on desk skein "$@"; }
open_pages hosts/84-power-packages.sh how-to/power-management.md how-to/fencing.md how-to/uninstall.md

check "packages are made" packages_of bookworm
check "machines start" machines up desk "${hosts[@]}"
# The machines reach no mirror by themselves, so skein bmc add installs the fence agents from apt's cache.
installed() {
    give "$1"
    if [ "$1" = desk ]; then
        apt_install desk "--no-install-recommends ./skein_*.deb"
    else
        hide_pressure "$1"
        apt_install "$1" "--no-install-recommends ./skein_*.deb ./skein-agent_*.deb"
        apt_install "$1" "--no-install-recommends --download-only fence-agents ipmitool python3-requests"
    fi
}
check "they have the packages" together "desk ${hosts[*]}" installed
check "the cluster is set up" skein setup --yes "${hosts[@]}"
for n in 4 5; do check "a guest runs on hv$n" machines guest "hv$n" "web$n"; done

for host in "${hosts[@]}"; do
    add_machine_bmc "$host" ipmi 623
    add_machine_bmc "$host" redfish 443
done
terminal 'echo lab-secret >bmc-password'

shows() { sleep 2 && skein "${@:2}" -o json | jq -e "$1"; }
in_standby() { shows "[.hosts[] | select(.state == \"standby\")] | length == $1" power status; }
machines_that_are() { machines status | awk -v power="$1" '$1 != "desk" && $4 == power { print $1 }'; }
are_off() { [ "$(machines_that_are off | wc -l)" = "$1" ]; }
hours_from_now() { date -u -d "$1 hours" +%H:%M; }

check "the guide adds the BMCs" step "skein bmc add"
check "the guide switches power saving on" step "skein power enable"
set_night() { skein power enable --yes --zone UTC --from "$(hours_from_now "$1")" --to "$(hours_from_now +7)"; }
check "it is day" set_night +3
check "and all hosts run" skein host wake --all --yes --wait=300

read -r busy parked < <(skein host list -o json | jq -r '[.hosts[] | select(.voter | not).name] | join(" ")')
is_shut_off() { on "$parked" virsh domstate retired | has "shut off"; }
names_cause() { sleep 2 && skein power status | has "$1.*$2"; }
check "a backup starts on $busy" on "$busy" systemd-run systemd-inhibit --who=backup --why="nightly backup" \
    sh -c 'until [ -e /run/copied ]; do sleep 1; done; touch /root/backup-finished'
check "$parked has a VM" machines guest "$parked" retired
check "with autostart, which is shut off" on "$parked" virsh 'autostart retired; destroy retired'
check "night falls" set_night -1
check "the status names the backup" wait_until 60 names_cause "$busy" "nightly backup"
check "and the VM" wait_until 60 names_cause "$parked" "retired.*autostart"
check "a user empties $busy" skein migrate --yes --wait=120 "web${busy#hv}" hv1
check "a user's standby is refused too" prints "nightly backup" exits 1 skein host standby --yes --wait=60 "$busy"
check "no host is off" are_off 0
check "the backup ends" on "$busy" touch /run/copied
check "and a host enters standby" wait_until 200 in_standby 1
check "but not $parked, whose VM stays off" is_shut_off
check "the VM loses its autostart" on "$parked" virsh autostart --disable retired
check "two hosts enter standby" wait_until 200 in_standby 2
check "and are off" wait_until 30 are_off 2
check "the guide shows the night" step "skein power status"

# The leader chooses the voters, so hv5 with its Redfish BMC may have stayed awake.
last=$(machines_that_are off | tail -n 1)
[ "$last" = hv5 ] || check "$last changes to Redfish" \
    terminal "skein bmc add --yes --user fencer --password-file bmc-password $last=redfish://192.0.2.20${last#hv}"
check "no BMC has cut the power" lacks off "$WORK/switched"
: >"$WORK/switched"

# No host can run two of these guests, so the N+1 reserve needs one more host than there are guests.
large_mib=$(skein host list -o json | jq '[.hosts[].memory.total_mib] | max * 0.51 | floor')
load_running_hosts() {
    local host
    for host in $(machines_that_are on); do
        runs "$host" "large-$host" || machines guest "$host" "large-$host" "$large_mib"
    done
}
check "the load returns" load_running_hosts
check "and a host wakes" wait_until 100 in_standby 1
check "the load grows" load_running_hosts
check "and the other host wakes" wait_until 100 in_standby 0
check "one through IPMI and one through Redfish" test "$(sort -u "$WORK/switched" | xargs)" = "ipmi on redfish on"
check "all guests run" wait_until 10 shows '[.vms[] | select(.state == "running")] | length == 6' vm list
check "the backup has finished" on "$busy" test -e /root/backup-finished
check "the shut-off VM is still off" is_shut_off

check "no BMC may fence" shows '.devices == []' fence list
check "the guide to fencing allows that" step "skein bmc add"
check "and the fencers use the same record" wait_until 30 shows 'any(.devices[]; .host == "hv5" and .status == "on")' fence list

remove_load() { ! runs "$1" "large-$1" || on "$1" virsh "destroy large-$1; undefine large-$1"; }
purge() { on "$1" env SKEIN_FORCE_REMOVAL=1 apt-get purge -qq -y skein-agent skein; }
check "the load ends" together "${hosts[*]}" remove_load
check "a user puts $busy into standby" wait_until 30 skein host standby --yes --wait=300 "$busy"
check "and it is off" wait_until 30 fails on "$busy" true
check "the guide prepares the uninstallation" step "skein power disable"
check "the packages are purged" together "${hosts[*]}" purge
check "every host is on" are_off 0
check "the guides have no further steps" all_steps_run
sed 's/^/# /' "$WORK/terminal"
