#!/usr/bin/env bash
# A rolling update on real libvirt: each host runs the script once and while it is empty, and the guests keep running.
# VMs go to hosts that are already updated, so only the VMs of the first host migrate twice. A host whose script fails stays drained.
#
# needs: lab
# duration: 50
# shellcheck disable=SC2046,SC2016 # `as` prints several words on purpose; the script has variables of its own
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/lab.sh"
. "$E2E/lib/mesh.sh"

HOSTS=(hv1 hv2 hv3)
agents_of_own 3
for host in "${HOSTS[@]}"; do
    lab guest add "web-$host" --host "$host" --memory 64
    lab exec "$host" sh -c 'mkdir -p /etc/skein/hooks/roll && cd /etc/skein/hooks/roll && cat >patch && chmod 755 patch' <<'END'
#!/bin/sh
echo "VMs: $(virsh -c qemu:///system list --name | grep -c .)" >>/run/patched
END
done
check "the agents see the guests" wait_until 30 guests_seen 3 hv1

check "the preview has a wave for each host" wait_until 20 eval 'skein_on hv1 roll start --dry-run -o json |
    jq -e "(.waves | length) == 3 and .blocked == []"'
lab exec hv3 skein vm hold --local --for 10m web-hv3 >/dev/null
check "the preview names a backup" wait_until 20 prints "hv3 is updated after a backup" skein_on hv1 roll start --dry-run
check "the rolling update starts during the backup" skein_on hv1 roll start --yes --program patch --settle 1s $(as admin)
check "and waits for the backup after the other hosts" wait_until 200 prints "hv3 cannot be emptied: VM web-hv3: BACKUP" skein_on hv1 roll show
lab exec hv3 skein vm hold --local --release web-hv3 >/dev/null
check "the rolling update completes" skein_on hv1 roll show --follow
for host in "${HOSTS[@]}"; do
    check "$host ran the script once, without VMs" eval '[ "$(lab exec "$host" cat /run/patched)" = "VMs: 0" ]'
    check "web-$host kept running" beats_on "web-$host"
done
check "three VMs needed at most four migrations" eval 'skein_on hv1 roll show -o json |
    jq -e ".roll | ., (.state == \"done\" and (.moves == 3 or .moves == 4))"'
check "all hosts are in service" wait_until 10 eval 'skein_on hv1 host list -o json | jq -e "all(.hosts[]; .state == \"up\")"'

lab exec hv2 sh -c 'cd /etc/skein/hooks/roll && printf "#!/bin/sh\nexit 1\n" >broken && chmod 755 broken'
check "an update whose script fails stops" exits 1 skein_on hv1 roll start --yes --wait=200 --program broken $(as admin) hv2
restore_is_refused() { prints "has failed (see skein roll show)" exits 1 skein_on hv1 restore --yes --no-return hv2 $(as operator); }
check "its host is not restored" restore_is_refused
check "the update is cancelled" skein_on hv1 roll cancel $(as operator)
check "which does not repair the host" restore_is_refused
check "an operator insists" skein_on hv1 restore --yes --force --no-return hv2 $(as operator)
