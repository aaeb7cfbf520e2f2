# shellcheck shell=bash disable=SC2154 # `released` sets old
# upgrade.sh - three machines that a desk sets up with the packages of a release. Source released.sh, machines.sh and bmcs.sh first.
#
#   start_released_cluster    The cluster has high availability, BMCs that may fence, and the protected guests web1 and web2.
#   upgrade MACHINE           Install the packages of this build.
#   check_undisturbed         No guest has stopped, and no BMC has cut the power.
HOSTS="hv1 hv2 hv3"
skein() { on desk skein "$@"; }
shows() { skein "${@:2}" -o json | jq -e "$1"; } # FILTER COMMAND...

install_packages() { # MACHINE
    if [ "$1" = desk ]; then apt_install desk "--no-install-recommends ./skein_*.deb"; else apt_install "$1"; fi
}

install_release() { # MACHINE
    (cd "$old" && tar -cf - ./*.deb) | on "$1" tar -C /root -xf -
    if [ "$1" != desk ]; then
        hide_pressure "$1"
        apt_install "$1" "--no-install-recommends fence-agents ipmitool"
    fi
    install_packages "$1"
}

upgrade() { on "$1" sh -c 'rm /root/*.deb' && give "$1" && install_packages "$1"; }
runs_new_version() { # HOST
    on "$1" skein status -o json | jq -e --arg v "$(dpkg -f "$PACKAGES"/bookworm/skein_*.deb Version)" '.version == $v and .planner != null'
}

# A drill needs an empty host, and another host to run the command on.
drill_fence_device() { # HOST
    local other=hv1
    [ "$1" != hv1 ] || other=hv2
    wait_until 30 skein fence drill --yes --url "https://$other:7443" "$1"
}

start_released_cluster() {
    local host
    check "packages are made" packages_of bookworm
    # shellcheck disable=SC2086 # a list of words
    check "machines start" machines up desk $HOSTS
    check "they have the released packages" together "desk $HOSTS" install_release
    # shellcheck disable=SC2086
    check "the cluster is set up" skein setup --yes $HOSTS
    check "high availability is enabled" wait_until 20 skein ha enable --yes
    for host in $HOSTS; do add_machine_bmc "$host" ipmi 623; done
    on desk sh -c 'echo lab-secret >/root/bmc-password'
    check "the BMCs are added" skein bmc add --yes --fence --user fencer --password-file /root/bmc-password \
        hv1=ipmi://192.0.2.201 hv2=ipmi://192.0.2.202 hv3=ipmi://192.0.2.203
    for host in $HOSTS; do check "the BMC of $host passes its drill" drill_fence_device "$host"; done
    : >"$WORK/switched"
    check "two guests run" eval 'machines guest hv1 web1 && machines guest hv2 web2'
    check "and are protected" wait_until 30 shows '[.vms[] | select(.protected and .availability == "running")] | length == 2' ha status
}

# The ID of a QEMU process changes if its guest restarts or migrates.
guest_processes() { for host in $HOSTS; do on "$host" sh -c 'grep -s "" /run/libvirt/qemu/web?.pid /dev/null' 2>/dev/null || :; done; }
remember_guests() { guest_processes >"$WORK/guests" && [ "$(wc -l <"$WORK/guests")" = 2 ]; }

check_undisturbed() {
    check "no guest has stopped" eval 'guest_processes | diff "$WORK/guests" -'
    check "no host was fenced" fails grep off "$WORK/switched"
    check "both guests are still protected" wait_until 30 \
        shows '[.vms[] | select(.protected and .availability == "running")] | length == 2' ha status
}
