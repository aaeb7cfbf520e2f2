#!/usr/bin/env bash
# The first months of three packaged hosts with local disks, as a user with sudo: setup, a migration, maintenance,
# a rolling update with real reboots and VMs that cannot move, a dead host, a new host, and the removal of a host with a template.
#
# needs: machines
# duration: 300
# timeout: 1800
# covers: agent/ctl/setup/ agent/ctl/removal/ agent/core/leader/roll.c agent/core/state/desired.c
# shellcheck disable=SC2016 # the machines' variables
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/machines.sh"

HOSTS="hv1 hv2 hv3"
IMAGES=/var/lib/libvirt/images
as_ops() { on "$1" timeout --foreground 900 runuser -l ops -c "$2" </dev/null; } # MACHINE COMMAND
skein() { as_ops desk "skein ${*@Q}"; }

prepare() { # MACHINE: the packages, the account ops with sudo, and no login for root
    give "$1"
    if [ "$1" = desk ]; then
        apt_install desk "--no-install-recommends ./skein_*.deb"
    else
        hide_pressure "$1"
        apt_install "$1" "--no-install-recommends ./skein_*.deb ./skein-agent_*.deb sudo virtinst"
        on "$1" sh -ec 'echo "ops ALL=(ALL) NOPASSWD: ALL" >/etc/sudoers.d/ops
            virsh "pool-define-as default dir --target $0; pool-start default; pool-autostart default"
            mkdir -p /etc/skein/hooks/roll; cd /etc/skein/hooks/roll
            printf "#!/bin/sh\nsystemctl reboot\n" >patch; chmod 755 patch' $IMAGES
    fi
    on "$1" sh -ec 'useradd -m -s /bin/bash ops; mv /root/.ssh /home/ops; chown -R ops: /home/ops/.ssh'
}

create() { # HOST NAME DIRECTORY [OPTION]...
    as_ops "$1" "sudo virt-install -q --name $2 --osinfo debian11 --virt-type qemu --machine pc --memory 48 --import \
        --disk $3/$2.qcow2,size=0.02,cache=none --boot kernel=/srv/vms/guest.elf,kernel_args='name=$2 dirty=1 wset=2' \
        --network none --graphics none --serial file,path=/var/log/libvirt/qemu/$2.console --noautoconsole ${*:4}"
}

is_healthy() { skein status -o json | jq -e '[.health[] | select(.severity != "info")] | debug | length == 0'; }
host_of() { skein vm list -o json | jq -er --arg vm "$1" '.vms[] | select(.name == $vm) | .host'; }
runs_somewhere() { runs "$(host_of "$1")" "$1"; }
count_in_log() { on "$1" grep -c "$3" "/var/log/libvirt/qemu/$2.log"; } # HOST VM TEXT
boot_ids() { for host in $HOSTS; do on "$host" cat /proc/sys/kernel/random/boot_id; done; }

check "packages are made" packages_of bookworm
# shellcheck disable=SC2086 # a list of words
check "machines start" machines up desk $HOSTS hv4
check "they have the packages" together "desk $HOSTS hv4" prepare
on hv1 mkdir -p /srv/vms/images
check "virt-install creates web on a local disk" create hv1 web $IMAGES --autostart
check "and db on shared storage" create hv2 db /srv/vms/images
check "and dongle with autostart" create hv3 dongle $IMAGES --autostart
check "and modem without it" create hv3 modem $IMAGES
check "and a template" create hv3 template $IMAGES --noreboot
on hv3 virsh snapshot-create-as template golden

check "one command sets up the cluster" as_ops desk "umask 000; skein setup --yes --ha $HOSTS"
check "the health is OK" wait_until 30 is_healthy
keys_are_private() { # MACHINE
    on "$1" sh -c '! find /etc/pki /etc/skein /var/lib/skein* /home/ops /tmp -type f -perm /004 -exec grep -lsa "PRIVATE KEY-----" {} + | grep .'
}
check "other users can read no private key" together "desk $HOSTS" keys_are_private
# The unit depends on the target as systemd-suspend.service does, but suspends nothing.
reaches_sleep() { on "$1" systemd-run --quiet --wait -p Requires=sleep.target -p After=sleep.target true; }
check "a host with a running VM cannot suspend" wait_until 20 fails reaches_sleep hv2

check "web migrates with its local disk" skein migrate --yes --wait --copy-storage web hv2
check "it runs on hv2, with autostart" eval 'beats hv2 web && on hv2 virsh dominfo web | has "Autostart: *enable"'
check "its old disk is gone" wait_until 10 on hv1 test ! -e $IMAGES/web.qcow2

check "hv2 is drained" skein drain --yes --wait hv2
check "and may suspend now" reaches_sleep hv2
check "and enters maintenance" skein host maintenance hv2
machines power hv2 off
check "the status says that no further host may fail" wait_until 30 prints "no further" skein status
check "and the health stays OK" is_healthy
check "hv2 starts again" machines power hv2 on
check "its agent reports" wait_until 30 on hv2 skein status
check "its VMs return" skein restore --yes --wait hv2
check "and run there" eval 'runs hv2 web && runs hv2 db'

check "a rule keeps dongle and modem on their host" skein rule add --type keep --vms dongle,modem stay
boot_ids >"$WORK/boots"
update() { skein roll start --program patch --fallback dongle=restart --fallback modem=restart --yes --wait=900 2>&1 | tee "$WORK/roll"; }
check "a rolling update succeeds" update
check "every host has rebooted" eval '[ "$(boot_ids | cat - "$WORK/boots" | sort -u | wc -l)" = 6 ]'
check "no host was called unresponsive" lacks "not responding\|unresponsive\|unreachable" "$WORK/roll"
for vm in dongle modem; do
    check "$vm runs again" wait_until 20 runs hv3 $vm
done
sleep 20 # a second shutdown would follow within this time
for vm in dongle modem; do
    check "$vm was stopped once" [ "$(count_in_log hv3 $vm 'shutting down')" = 1 ]
    check "$vm was started twice in all" [ "$(count_in_log hv3 $vm 'starting up')" = 2 ]
    check "$vm still runs" runs hv3 $vm
done
check "web and db have kept running" eval 'runs_somewhere web && runs_somewhere db'
check "the health is OK after the update" wait_until 30 is_healthy

[ "$(host_of db)" = hv2 ] || check "db migrates to hv2" skein migrate --yes --wait db hv2
is_protected() { skein ha status -o json | jq -e 'any(.vms[]; .name == "db" and .host == "hv2" and .protected)'; }
check "db is protected" wait_until 20 is_protected
machines power hv2 off
check "the alarm for the dead host says how to get its VMs back" wait_until 40 prints "skein ha confirm hv2" skein alarm list
check "the failure is confirmed" skein ha confirm hv2 --reason "power supply failed" --yes
check "db restarts on another host" wait_until 30 eval 'runs hv1 db || runs hv3 db'
check "hv2 returns" machines power hv2 on
check "the health is OK after the repair" wait_until 60 is_healthy
check "db does not run on hv2" fails runs hv2 db

check "the rule is removed" skein rule remove stay
check "one command adds a host" skein setup --yes hv4
check "which reports to the leader" wait_until 30 omits UNKNOWN_HOST_STATE skein vm spread --dry-run
check "one command gives it a share of the VMs" skein vm spread --yes --wait
check "a VM runs on hv4" eval '[ -n "$(on hv4 virsh list --name)" ]'
on hv3 sha256sum $IMAGES/template.qcow2 >"$WORK/template.sum"
check "one command retires hv3" skein host remove --yes hv3
check "no VM stayed behind" eval '[ -z "$(on hv3 virsh list --all --name)" ]'
new_home=$(host_of template)
check "the template is still shut off" prints "shut off" on "$new_home" virsh domstate template
check "its disk is unchanged" eval 'on "$new_home" sha256sum $IMAGES/template.qcow2 | diff - "$WORK/template.sum"'
check "its snapshot has survived" prints golden on "$new_home" virsh snapshot-list template
check "the other VMs run" together "web db dongle modem" runs_somewhere
check "the health is OK at the end" wait_until 30 is_healthy
