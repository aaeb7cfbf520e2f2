# shellcheck shell=bash
# power.sh - the steps that suspend, reboot or power off hv2. hv1 keeps running, because it is the NFS server.

boot_id_of() { on "$1" cat /proc/sys/kernel/random/boot_id; }

# ---- standby ----

configure_suspend() {
    # shellcheck disable=SC2016 # expanded on the host
    on "$1" sh -ec 'sed -i "/^power = /d" /etc/skein/agent.conf
        echo "power = { driver = \"suspend\"; mac = \"$(cat /sys/class/net/eth0/address)\"; segment = \"lab\"; };" >>/etc/skein/agent.conf
        systemctl restart skein-agent'
}

wake_test() {
    local plan
    eventually 300 all_up
    eventually 120 eval 'skein host drill --yes hv2 >"$WORK/plan"'
    plan=$(<"$WORK/plan")
    skein plan approve --yes --wait=900 "$plan"
}

suspends() { on hv2 cat /sys/power/suspend_stats/success; }

step_standby() {
    local before
    if ! on hv2 grep -qw deep /sys/power/mem_sleep; then
        skip standby "the kernel cannot suspend to RAM"
        return
    fi
    before=$(suspends)
    check "hv2 is empty" place web1 hv1
    check "the hosts use suspend and wake-on-LAN" on_all configure_suspend
    check "hv2 passes a wake test" wake_test
    check "its kernel has suspended once" test "$(suspends)" = $((before + 1))
    check "a magic packet has woken it" grep -qx hv2 "$SKEIN_KVM_LAB_ROOT/wake-on-lan.log"
    check "both hosts are up" eventually 300 all_up
}

# ---- a rolling update ----

install_roll_script() {
    on hv2 install -D /dev/stdin /etc/skein/hooks/roll/patch <<'END'
#!/bin/sh -e
echo "$SKEIN_HOST, $(virsh -q list | wc -l) guests" >/root/patched
systemctl reboot
END
}

step_roll() {
    local before
    before=$(boot_id_of hv2)
    check "the guest runs on hv2" place web1 hv2
    check "hv2 has a script that reboots" install_roll_script
    check "the rolling update of hv2 starts" skein roll start --yes --program patch hv2
    check "it ends" eventually 1800 shows '.roll | .over or .state == "stopped"' roll show
    check "it has succeeded" shows '.roll | .state == "done" and .moves == 1' roll show
    check "the script has run on the empty host" prints "hv2, 0 guests" on hv2 cat /root/patched
    check "hv2 has rebooted" eval 'now=$(boot_id_of hv2); [ "$now" != "$before" ]'
    check "the guest has not restarted" eval 'runs hv1 web1 && has_not_restarted'
}

# ---- high availability on NFS ----

add_fence_device() {
    desk sh -c 'echo lab-secret >bmc-password'
    skein fence add --on witness,hv1 --password-file bmc-password hv2 fence_ipmilan ip=192.0.2.202 username=fencer lanplus=1 cipher=3
}

is_protected_on() { shows ".vms[] | select(.name == \"web1\") | .protected and .holders == [\"$1\"]" ha status; }
hv2_is_lost() { shows '.hosts[] | select(.host == "hv2") | .loss' ha status; }

recovery_report() {
    skein report -o json "$(skein plan list -o json | jq -er '[.plans[] | select(.class == "recovery")] | max_by(.made_at).id')"
}

step_fence() {
    check "the witness has the packages" install_packages "$PACKAGES" witness
    check "setup adds the witness to the cluster" skein setup --yes --witness witness
    check "all three machines vote" eventually 300 shows '[.voters[].host] | sort == ["hv1", "hv2", "witness"]' status
    check "the BMC of hv2 becomes its fence device" add_fence_device
    check "hv2 is empty" place web1 hv1
    check "the device passes a drill" skein fence drill --yes hv2
    check "hv2 mounts the NFS export again" kvm_lab up hv2
}

step_ha() {
    local began
    # An emulated host can be unresponsive for longer than the default of 7 s.
    check "high availability is enabled" skein ha enable --yes --fence-timeout 2m
    check "the guest runs on hv2" place web1 hv2
    runs hv2 web1 || return 0 # the check has failed
    check "it is protected" eventually 300 is_protected_on hv2
    check "it has not restarted" has_not_restarted

    on hv2 sh -c 'virsh -q autostart web1 && sync'
    kvm_lab power hv2 off
    began=$SECONDS
    check "after the power loss of hv2, the guest writes under a new boot ID" eventually 900 booted $((boots + 1)) web1
    note "first write after $((SECONDS - began)) s"
    check "AppArmor confines it on hv1" eval 'is_confined hv1 web1 && throttle hv1 web1'
    check "the recovery has succeeded" eventually 300 eval 'recovery_report | jq -e "debug | .state == \"SUCCEEDED\""'

    check "hv2 boots" eval 'kvm_lab up hv2 && eventually 600 all_up'
    check "it drops its definition of the guest, which had autostart" eventually 300 eval '[ -z "$(on hv2 virsh -q list --all)" ]'
    check "the boot IDs have never alternated" eval 'writes web1 && booted $((boots + 1)) web1'
}
