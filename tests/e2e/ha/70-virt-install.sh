#!/usr/bin/env bash
# VMs as the real virt-install leaves them (its defaults, --import and --cloud-init) leave a drained host, return to it,
# and restart when that host, which is the leader, fails.
#
# needs: lab dnsmasq iptables virt-install xorrisofs
# duration: 70
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/lab.sh"
. "$(dirname "$0")/../lib/mesh.sh"
. "$(dirname "$0")/../lib/ha.sh"

AGENT_HOSTD=1 agents_of_own 3
for host in hv1 hv2 hv3; do
    virsh_on "$host" net-create /dev/stdin <<<"<network><name>default</name><forward/><bridge name='virbr0' stp='off'/>
        <ip address='192.168.122.1' prefix='24'><dhcp><range start='192.168.122.2' end='192.168.122.254'/></dhcp></ip></network>"
done
home=$(planner_seen_by hv1)
[ "$home" != hv1 ] || ASK=hv2
vms=(installed imported cloud)

# virt-install creates a pool for this directory, on its own host only.
images=/srv/shared/vms
lab exec "$home" sh -ec "mkdir -p $images /var/lib/libvirt/boot; echo '#cloud-config' >/run/user-data
    xorrisofs -quiet -o $images/installer.iso /run/user-data
    qemu-img create -q -f qcow2 $images/imported.qcow2 16M; qemu-img create -q -f qcow2 $images/cloud.qcow2 16M"

create() { lab exec "$home" virt-install -q --connect qemu:///system --osinfo debian11 --memory 64 --noautoconsole --name "$@"; }

# all_run_on HOST_REGEX: libvirt runs exactly one copy of each VM, on a matching host.
all_run_on() {
    local name
    lab guest list >"$WORK/guests"
    cat "$WORK/guests"
    for name in "${vms[@]}"; do
        [[ $(awk -v name="$name" '$1 == name && $3 == "running" { print $2 }' "$WORK/guests") =~ ^$1$ ]]
    done
}
elsewhere="hv[^${home#hv}]"

drain_preview() { skein_on "$ASK" drain --dry-run "$home" || :; }

preview_is_complete() {
    skein_on "$ASK" drain --dry-run "$home" | tee "$WORK/preview"
    grep -q '3 can move' "$WORK/preview"
    grep -q 'installed.*: the NAT network default ends at its host' "$WORK/preview"
    grep -q 'warning: cloud: Skein ejects the medium' "$WORK/preview"
}

approve_next_plan() {
    wait_until 30 plan_waits "$ASK"
    skein_on "$ASK" plan show "$(<"$WORK/plan")" | tee "$WORK/shown"
    # shellcheck disable=SC2046
    skein_on "$ASK" plan approve --yes --wait=180 "$(<"$WORK/plan")" $(as approver)
}

check "virt-install installs a VM with its defaults" create installed --cdrom $images/installer.iso --disk $images/installed.qcow2,size=0.02
check "it imports a disk" create imported --import --disk $images/imported.qcow2 --network bridge=lan
check "it starts a VM with cloud-init" create cloud --import --disk $images/cloud.qcow2 --cloud-init user-data=/run/user-data
check "a drain leaves the guests of the NAT network" wait_until 30 prints "network.movable default" drain_preview
other=hv$((${home#hv} % 3 + 1))
check "so does a request" is_refused_with "--accept-loss networks" admin migrate --yes installed "$other"
check "unless it accepts the loss" admin migrate --accept-loss networks installed "$other"
wait_until 30 plan_waits "$ASK"
admin plan cancel --yes "$(<"$WORK/plan")" >/dev/null
check "an admin allows their move" admin config set --yes network.movable default
check "the preview of a drain names the NAT network and the deleted image" wait_until 30 preview_is_complete
lab exec "$home" iptables -I LIBVIRT_FWI -d 192.168.122.5 -p tcp --dport 80 -j ACCEPT
first_rule() { lab exec "$home" iptables -S LIBVIRT_FWI 1; }
check "high availability is enabled" admin ha enable --yes
check "the VMs are protected" wait_until 30 are_protected "${vms[@]}"
check "a forwarded port is still ahead of libvirt's rules" wait_until 20 prints "dport 80" first_rule

check "the host is drained" admin drain --yes "$home"
check "the drain's plan succeeds" approve_next_plan
check "the plan has announced the ejection" grep 'cloud: Skein ejects the medium' "$WORK/shown"
check "the VMs run on the other hosts" all_run_on "$elsewhere"

check "the host is restored" admin restore --yes "$home"
check "the return succeeds" approve_next_plan
check "the VMs are back" all_run_on "$home"

# A drained host hands the leadership over, so draining the two empty hosts brings it back.
mapfile -t others < <(printf '%s\n' hv1 hv2 hv3 | grep -vx "$home")
home_leads() { [ "$(planner_seen_by "$ASK")" = "$home" ]; }
check "the empty hosts are drained" admin drain --yes "${others[@]}"
check "the host is the leader again" wait_until 30 home_leads
check "the empty hosts are restored" admin restore --yes "${others[@]}"
check "the VMs are still protected" wait_until 30 are_protected "${vms[@]}"
check "the host fails" fail_host "$home"
check "an admin confirms it" wait_until 10 admin ha confirm --yes "$home"
check "the VMs restart on the other hosts" wait_until 40 all_run_on "$elsewhere"
