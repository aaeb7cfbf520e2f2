#!/usr/bin/env bash
# Three Debian machines with the packages and local disks spend three short nights by the clock. After the first, a tenth of the disk or less crosses the link.
# The host that sleeps issues the certificates at first, so skein power enable moves that duty.
#
# needs: machines ipmi_sim
# duration: 1800
# timeout: 3600
# runs: nightly
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/machines.sh"
. "$E2E/lib/bmcs.sh"

HOSTS="hv1 hv2 hv3"
DISK=/var/lib/libvirt/images/web.raw DISK_MIB=512 CHANGED_MIB=10
NIGHT_S=240 DAY_S=180
skein() { on desk skein "$@"; }
shows() { sleep 2 && skein "${@:2}" -o json | jq -e "$1"; } # FILTER COMMAND...

prepare() { # MACHINE
    give "$1"
    if [ "$1" = desk ]; then
        apt_install desk "--no-install-recommends ./skein_*.deb"
        return
    fi
    hide_pressure "$1"
    apt_install "$1" "--no-install-recommends ./skein_*.deb ./skein-agent_*.deb"
    apt_install "$1" "--no-install-recommends --download-only fence-agents ipmitool python3-requests"
    on "$1" virsh "pool-define-as default dir --target ${DISK%/*}; pool-start default; pool-autostart default"
}

check "packages are made" packages_of bookworm
# shellcheck disable=SC2086 # a list of words
check "machines start" machines up desk $HOSTS
check "they have the packages" together "desk $HOSTS" prepare
# shellcheck disable=SC2086
check "the cluster is set up" skein setup --yes $HOSTS
for host in $HOSTS; do add_machine_bmc "$host" ipmi 623; done
on desk sh -c 'echo lab-secret >/root/bmc-password'
check "the BMCs are added" skein bmc add --yes --user fencer --password-file /root/bmc-password hv{1=ipmi://192.0.2.201,2=ipmi://192.0.2.202,3=ipmi://192.0.2.203}

issuers_are() { shows "[.hosts[] | select(.awake.message // \"\" | test(\"certificates\")).host] | ., ($1)" power status; }
clock() { date -ud "@$1" +%H:%M; }
enable_saving() { # WINDOWS
    skein power enable --yes --copy-disks --zone UTC --param "windows=$1" --param wake_all=true --param wake_before=0s --param last_start=0s
}
now=$(date +%s)
check "a user chooses the issuer as the host that sleeps" skein host tag --yes hv1 standby=prefer
check "power saving is switched on, and moves that duty" prints "Moving the certificate issuer" \
    enable_saving "$(clock $((now + 10800)))-$(clock $((now + 21600)))"
check "another host issues the certificates" wait_until 30 issuers_are 'length == 1 and . != ["hv1"]'
check "woken hosts need not stay up long" skein config set --yes limits.min_up_s 60

create_vm() {
    machines guest hv1 web
    on hv1 sh -ec "head -c ${DISK_MIB}M /dev/urandom >$DISK; virsh pool-refresh default
        virsh attach-disk web $DISK vdb --subdriver raw --cache none --persistent"
}
host_of_web() { skein vm list -o json | jq -er '.vms[] | select(.name == "web" and .state == "running").host'; }
checksum() { on "$(host_of_web)" sha256sum "$DISK"; }
# The guest never reads this disk, so the test can write to its file.
change_disk() { # DAY
    on hv1 dd if=/dev/urandom of="$DISK" bs=1M count="$CHANGED_MIB" seek=$(($1 * 100)) conv=notrunc,fsync iflag=fullblock status=none
    checksum >"$WORK/checksum"
}
is_intact() { checksum | diff - "$WORK/checksum"; }
# Counts what the two hosts that stay awake send and receive, including the guest's memory and the agents' traffic.
count_mib() {
    for host in hv2 hv3; do on "$host" cat /proc/net/dev; done | awk '$1 ~ /:$/ && $1 != "lo:" { sum += $2 + $10 } END { print int(sum / 1048576) }'
}
hv1_is() { [ "$(machines status | awk '$1 == "hv1" { print $4 }')" = "$1" ] && shows ".hosts[0] | ., .state == \"$2\"" power status; }
sleep_until() { while (($(date +%s) < $1)); do sleep 1; done; }

check "a VM with a local disk runs on hv1" create_vm
first=$((($(date +%s) / 60 + 2) * 60))
night_begins() { echo $((first + ($1 - 1) * (NIGHT_S + DAY_S))); }
windows=$(for night in 1 2 3; do printf '%s-%s;' "$(clock "$(night_begins $night)")" "$(clock $(($(night_begins $night) + NIGHT_S)))"; done)
check "three nights are set" enable_saving "${windows%;}"

for night in 1 2 3; do
    check "day $night changes the disk" change_disk "$night"
    sleep_until $(($(night_begins "$night") - 2))
    check "hv1 runs until night $night" hv1_is on up
    before=$(count_mib)
    check "and is off in that night" within "$NIGHT_S" hv1_is off standby
    sent=$(($(count_mib) - before))
    note "night $night: $sent MiB have crossed the link, and the disk has $DISK_MIB MiB"
    if ((night == 1)); then
        check "the whole disk was copied" test "$sent" -ge "$DISK_MIB"
    else
        check "a tenth of it or less was copied" test $((10 * sent)) -le "$DISK_MIB"
    fi
    check "the disk is intact" is_intact
    sleep_until $(($(night_begins "$night") + NIGHT_S))
    check "hv1 wakes in the morning" wait_until 60 hv1_is on up
    ((night < 3)) || break

    # These guests cause no load that would return the VM, and a day is shorter than the cooldown.
    before=$(count_mib)
    check "a user returns the VM" wait_until 20 skein migrate --yes --wait=150 --copy-storage web hv1
    sent=$(($(count_mib) - before))
    note "morning $night: $sent MiB have crossed the link"
    check "with a tenth of its disk or less" test $((10 * sent)) -le "$DISK_MIB"
    check "and releases it" skein vm release --yes web
done
check "no BMC has cut the power" lacks off "$WORK/switched"
check "the guest has run all the time" beats "$(host_of_web)" web
