#!/usr/bin/env bash
# Three packaged hosts of the last release are upgraded one at a time, with high availability on and a voter in standby.
# No VM stops, and no host is fenced.
#
# needs: machines ipmi_sim release-last
# duration: 420
# timeout: 3600
# covers: deploy/debian/ agent/core/state/version.c
set -eu
. "$(dirname "$0")/../lib/released.sh"
released
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/machines.sh"
. "$E2E/lib/bmcs.sh"
. "$E2E/lib/upgrade.sh"

sleeping_host() { machines status | awk '$4 == "off" { print $1 }' | grep .; }
voter_sleeps() { sleeping_host && shows 'any(.hosts[]; .voter and .state == "standby")' host list; }

start_released_cluster
check "power saving is switched on" skein power enable --yes --param reserve=standby \
    --param "windows=mon-sun 00:00-24:00" --param last_start=0s
check "a voter enters standby" wait_until 100 voter_sleeps
check "the guests run" remember_guests
sleeper=$(sleeping_host)

for host in ${HOSTS/$sleeper/}; do
    check "a voter sleeps before the upgrade of $host" wait_until 30 eval "voter_sleeps || skein host standby --yes --wait=120 $sleeper"
    check "$host is upgraded" upgrade "$host"
    check "and has a quorum again" wait_until 60 runs_new_version "$host"
    check "the status says that the versions differ" wait_until 20 prints 0.7.0 on "$host" skein status
done
check "the last voter stays awake for its upgrade" wait_until 30 skein power pause --yes --for 2h
check "and runs" wait_until 100 on "$sleeper" skein status
check "$sleeper is upgraded" upgrade "$sleeper"
check "and has a quorum" wait_until 60 runs_new_version "$sleeper"
check "the desk is upgraded" upgrade desk
check "the cluster no longer behaves as the last release" wait_until 30 omits 0.7.0 skein status

check_undisturbed
for host in $HOSTS; do check "the audit log of $host is whole" on "$host" skein audit verify; done
