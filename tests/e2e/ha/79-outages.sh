#!/usr/bin/env bash
# Outages of the whole cluster on three real hosts: a restore from a backup that is followed by a hung host, a cancelled
# shutdown, a planned shutdown and start, and a power cut after which the agents' clocks differ by a day.
#
# needs: lab libfaketime
# duration: 150
# covers: agent/core/ha/whole agent/core/state/restore agent/core/state/cluster agent/core/leader/cluster_power
# covers: agent/core/execution/parking
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/lab.sh"
. "$E2E/lib/mesh.sh"
. "$E2E/lib/witness.sh"
. "$E2E/lib/fence.sh"
. "$E2E/lib/ha.sh"

HOSTS=(hv1 hv2 hv3)

# The power command only records its call, and the script then cuts the power.
printf '#!/bin/sh\necho "$*" >>%s/power.log\n' "$WORK" >"$WORK/power"
chmod 755 "$WORK/power"
agents_of_own 3 "power = { driver = \"command\"; command = \"$WORK/power\"; };"
lab bmc start hv3
lab bmc configure hv3
wait_until 10 admin ha enable --yes --fence-timeout 7s
wait_until 10 admin fence drill hv3 --yes
witnessed app1 hv1 --tag ha.after=db1
witnessed web1 hv2
witnessed db1 hv3
virsh_on hv1 autostart app1
virsh_on hv2 autostart web1
wait_until 20 settled hv1

cut_power() {
    local host
    for host in "${HOSTS[@]}"; do lab kill "$host" power --silent; done
}

# ---- all hosts lose their state ----

lose_state() {
    local host
    lab agent stop
    for host in "${HOSTS[@]}"; do lab exec "$host" sh -c 'rm -rf /var/lib/skein/* /var/lib/skein-backups/*'; done
    lab agent start
}
check "a backup is made" admin cluster backup "$WORK/backup.json"
check "all hosts lose their state" lose_state
check "the status reports the loss" wait_until 10 finding hv1 STATE_LOST ""
check "the backup is restored" wait_until 10 admin cluster restore --yes "$WORK/backup.json"
check "the VMs are protected again" wait_until 10 settled hv1
check "no VM was restarted" booted 1 app1 web1 db1
check "the drill still counts" wait_until 10 shows hv1 '(.devices | length) > 0 and all(.devices[]; .verified)' fence list
lab hang hv3
check "the VM of a hung host restarts" wait_until 20 booted 2 db1
check "the host was fenced, and had no second drill" power_offs_are hv3 2
has_power hv3 || lab start hv3 power
check "the host returns" wait_until 20 settled hv1

# ---- a cancelled shutdown ----

# A paused VM keeps the shutdown from ending.
virsh_on hv2 suspend web1
check "a shutdown names the VM that does not stop" prints web1 fails admin cluster shutdown --yes --timeout 4s
check "the other VMs have stopped" wait_until 10 eval '[ -z "$(host_of app1)$(host_of db1)" ]'
check "the start cancels the shutdown" admin cluster start
virsh_on hv2 resume web1
check "only the stopped VMs have booted" wait_until 10 eval 'booted 1 web1 && booted 2 app1 && booted 3 db1'
check "no host has powered off" test ! -e "$WORK/power.log"
check "the VMs are protected after the cancellation" wait_until 10 settled hv1

# ---- a planned shutdown and start ----

for host in "${HOSTS[@]}"; do
    # shellcheck disable=SC2016 # expanded by the hook
    lab exec "$host" sh -c 'cd /etc/libvirt/hooks/qemu.d && printf "#!/bin/sh\necho \$1 \$2 >>%s\n" "$1" >90-log && chmod +x 90-log' \
        - "$WORK/vms.log"
done
# in_order EVENT VM...: libvirt has reported the event once for each of these two VMs, in this order.
in_order() { diff <(grep -E "^($2|$3) $1\$" "$WORK/vms.log") <(printf "%s $1\n" "${@:2}"); }
no_vm_runs() { lab guest list | awk '$3 == "running" { print; runs = 1 } END { exit runs }'; }
all_power_off() { diff <(printf 'off %s\n' "${HOSTS[@]}") <(sort "$WORK/power.log"); }

check "the cluster shuts down" prints "The cluster is down" admin cluster shutdown --yes
check "no VM runs" no_vm_runs
check "the application has stopped before its database" in_order stopped app1 db1
check "each host powers itself off" wait_until 10 all_power_off
cut_power
for host in "${HOSTS[@]}"; do lab start "$host" power; done
check "the shutdown outlasts the boot" wait_until 10 finding hv1 CLUSTER_SHUT_DOWN ""
check "autostart has started no protected VM" no_vm_runs
check "the cluster starts" prints "all its VMs are running" admin cluster start
check "the database has started before its application" in_order started db1 app1
check "each VM has booted once more" wait_until 5 eval 'booted 2 web1 && booted 3 app1 && booted 4 db1'
check "no host was fenced" power_offs_are hv3 2
check "the VMs are protected" wait_until 10 settled hv1

# ---- a power cut, and wrong clocks ----

# libfaketime shifts the date of an agent and a skein-hostd that start while the file clock.HOST exists. The programs are
# copied, because the agent's user may be unable to follow a link into the build directory.
build=$(readlink -f "${SKEIN_BUILD:-$REPO/build}") shifted=$WORK/shifted
mkdir -p "$shifted"/{bin,real/bin}
cp -r "$build/lib" "$shifted/real"
cp "$build"/bin/{skein,skein-agent,skein-hostd} "$shifted/real/bin"
ln -s ../real/bin/skein "$shifted/bin/"
for program in skein-agent skein-hostd; do
    cat >"$shifted/bin/$program" <<END
#!/bin/sh
top=\$(dirname "\$(readlink -f "\$0")")/..
[ ! -e "\$top/clock.\$(uname -n)" ] || export FAKETIME="\$(cat "\$top/clock.\$(uname -n)")" FAKETIME_DONT_FAKE_MONOTONIC=1 \\
    LD_PRELOAD=$(dpkg -L libfaketime | grep '/libfaketimeMT\.so')
exec "\$top/real/bin/$program" "\$@"
END
    chmod 755 "$shifted/bin/$program"
done
lab agent stop hv3
lab agent start hv3 --build "$shifted"
wait_until 10 settled hv1

cut_power
echo +7 >"$shifted/clock.hv1"
echo -43200 >"$shifted/clock.hv2"
echo +43200 >"$shifted/clock.hv3"
lab start hv3 power
lab start hv1 power
quorum_at=$EPOCHREALTIME
lab start hv2 power
check "all VMs run within 15 s of the quorum's return" wait_until 15 eval 'booted 3 web1 && booted 4 app1 && booted 5 db1'
note "all VMs ran $(jq -n "($EPOCHREALTIME - $quorum_at) * 10 | round / 10") s after the quorum's return"
check "the status reports the wrong clocks" wait_until 10 finding hv1 CLOCK_SKEW ""
check "no VM ever ran twice" never_ran_twice app1 web1 db1
