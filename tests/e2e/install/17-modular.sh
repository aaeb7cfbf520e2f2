#!/usr/bin/env bash
# Two Debian machines arranged like Enterprise Linux, with libvirt's modular daemons, the user qemu, firewalld, dnf and Skein's RPMs:
# survey, setup, migrations, daemon restarts, certificate renewal, a reboot and the undo need no manual repair. Nightly only.
#
# With SKEIN_PORTABLE, the directory that deploy/package-portable has filled, it uses the portable RPMs.
#
# needs: machines
# duration: 600
# timeout: 3600
# runs: nightly
# shellcheck disable=SC2016 # the machines' variables
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/machines.sh"

HOSTS="hv1 hv2"
BUILD=${SKEIN_BUILD:-$REPO/build}
MODULAR=/var/cache/skein/libvirt-modular
LABEL=system_u:object_r:virt_etc_t:s0
RPMS=packages/el9
[ -z "${SKEIN_PORTABLE-}" ] || RPMS=packages/portable
desk() { on hv1 bash -c "cd /root; $1"; }

# rpm does not know Debian's packages, so an empty RPM provides what they supply. apt installs the libraries.
make_rpms() {
    if [ -n "${SKEIN_PORTABLE-}" ]; then
        install -D -t "$WORK/$RPMS" "$SKEIN_PORTABLE"/*."$(uname -m)".rpm
    else
        "$REPO/deploy/package-rpm" --built "$BUILD" --out "$WORK/$RPMS"
    fi
    {
        printf '%s\n' 'Name: debian-base' 'Version: 1' 'Release: 1' 'Summary: Debian' 'License: none' 'BuildArch: noarch'
        rpm -qp --requires "$WORK/$RPMS"/*[!c].rpm | grep -vE '^(rpmlib|skein|\()' | sort -u | sed 's/^/Provides: /'
        printf '%s\n' %description Debian %files
    } >"$WORK/base.spec"
    rpmbuild --define "_topdir $WORK/base" -bb "$WORK/base.spec"
    cp "$WORK"/base/RPMS/noarch/*.rpm "$WORK/base.rpm"
    sed -n 's,^Provides: \(lib.*\)()(64bit)$,*-linux-gnu/\1,p' "$WORK/base.spec" | xargs dpkg -S | grep -v -e -cross: |
        cut -d: -f1 | sort -u >"$WORK/libraries"
}

prepare() {
    # shellcheck disable=SC2046 # words
    machines net "$1" sh -ec 'apt-get update -qq; apt-get install -qq -y --no-install-recommends "$@"' - \
        attr dnf firewalld rpm $(cat "$WORK/libraries")
    tar -C "$MODULAR" -cf - . | on "$1" tar -C / --keep-directory-symlink --no-overwrite-dir -xf -
    tar -C "$WORK" -cf - base.rpm packages | on "$1" tar -C /root -xf -
    on "$1" bash -ec 'rpm -i /root/base.rpm
        rm /etc/os-release
        printf "%s\n" ID=rocky "ID_LIKE=\"rhel centos fedora\"" VERSION_ID=9.6 "PRETTY_NAME=\"Debian as EL 9\"" >/etc/os-release
        useradd --system --user-group qemu
        printf "%s = \"qemu\"\n" user group >>/etc/libvirt/qemu.conf
        setfattr -n security.selinux -v "$1" /etc/libvirt/qemu.conf
        systemctl disable --now libvirtd.service libvirtd{,-ro,-admin}.socket
        rm -f /usr/sbin/libvirtd /lib/systemd/system/libvirtd* /etc/init.d/libvirtd /run/libvirt/libvirt-*sock*
        echo "uri_default = \"qemu:///system\"" >>/etc/libvirt/libvirt.conf # only EL builds of virsh probe for modular daemons
        systemctl daemon-reload
        systemctl enable virtqemud.service virt{network,storage,secret,nwfilter,interface}d{,-ro}.socket
        systemctl start firewalld' - "$LABEL"
}

check "the tools are installed" "$REPO/deploy/install-packages" --profile rpm
check "the modular daemons are built" "$REPO/deploy/labs/machines.d/build-modular" "$MODULAR"
check "the RPMs are built" make_rpms
# shellcheck disable=SC2086 # words
check "machines start" machines up $HOSTS
check "they have modular daemons and firewalld" together "$HOSTS" prepare

# hv1 is in use. hv2 is as after a package installation: its daemons are enabled, but not started. It lacks an optional daemon.
on hv2 sh -c 'systemctl --quiet disable virtnwfilterd.socket virtnwfilterd-ro.socket; rm /lib/systemd/system/virtnwfilterd*; systemctl daemon-reload'
on hv1 bash -c 'systemctl start virtqemud virt{network,storage,secret,nwfilter,interface}d{,-ro}.socket'
check "a guest runs on hv1" machines guest hv1 web1
check "as the user qemu" on hv1 pgrep -u qemu qemu-system
check "the command line is installed" desk 'dnf -q -y install packages/*/skein-[0-9]*[!c].rpm'
check "the survey finds the guest" prints web1 desk 'skein survey --timeout 60 hv1 -o json'

# hv2 has its own zone for the cluster, in which an operator has opened some of the ports.
own_zone() {
    on hv2 sh -ec 'firewall-cmd --permanent --zone work --add-source 192.0.2.0/28
        firewall-cmd --permanent --zone work --add-service libvirt-tls
        firewall-cmd --permanent --zone work --add-port 49160-49170/tcp
        firewall-cmd --permanent --zone work --add-rich-rule "rule family=ipv4 source address=192.0.2.1 port port=7440 protocol=tcp accept"
        firewall-cmd --reload'
}
check "hv2 has a zone for the cluster" own_zone
state() {
    on "$1" sh -c 'cd /etc; find libvirt pki systemd hosts ! -path "libvirt/qemu/*" ! -path "libvirt/nwfilter*" ! -path libvirt/hooks \
            ! -path "libvirt/storage*" \( -type f -exec sha256sum {} + -o -printf "%p %l\n" \) 2>/dev/null | sort
        getfattr -n security.selinux libvirt/qemu.conf
        for zone in public work; do firewall-cmd --list-ports --zone $zone; firewall-cmd --permanent --list-ports --zone $zone; done
        nft list tables | grep skein; :'
}
remember() { state "$1" >"$WORK/$1.state"; }
unchanged() { state "$1" | diff "$WORK/$1.state" -; }
check "the state is recorded" together "$HOSTS" remember

# ---- setup

setup() { desk 'skein setup --cluster dc1 --packages packages --yes hv1 hv2' | tee "$WORK/setup"; }
check "one command installs the RPMs and creates the cluster" prints "hosts    2 up" setup
check "it opens only the missing ports" grep -F 'zone work (permanent): open TCP ports 7443, 49152-49159, 49171-49215' "$WORK/setup"
check "the rewritten qemu.conf keeps its SELinux label" prints "$LABEL" on hv1 sh -c 'grep ^lock_manager $1 && getfattr -n security.selinux $1' - /etc/libvirt/qemu.conf
check "QEMU's key belongs to the group qemu" prints :qemu: on hv2 stat -c :%G: /etc/pki/qemu/server-key.pem
check "the cluster is healthy" wait_until 30 healthy hv2
for host in $HOSTS; do check "the doctor finds nothing on $host" clean "$host"; done
check "a second setup changes nothing" prints "nothing to change" desk 'skein setup hv1 hv2'
moves() { wait_until 30 desk "skein migrate --yes --wait=90 web1 $1" && runs "$1" web1; }
check "the guest migrates to hv2" moves hv2

# ---- operation

on hv1 firewall-cmd --quiet --remove-port 16514/tcp
check "the doctor finds a closed port" prints FIREWALL_CLOSED on hv1 sh -c 'skein doctor; :'
check "and setup opens it" prints "(runtime): open TCP ports 16514" desk 'skein setup --yes hv1 hv2'

on hv1 bash -c 'systemctl restart virt{network,storage,secret,nwfilter}d; virsh -q pool-create-as spare dir --target /srv'
sees_pool() { desk 'skein host list -o json' | jq -e '.hosts[] | select(.name == "hv1") | any(.storage[]; .name == "spare")'; }
check "the agent reconnects after the storage daemon restarts" wait_until 30 sees_pool
check "and the guest migrates back" moves hv1
on hv1 virsh -q pool-destroy spare

reinstall() {
    on hv2 sh -ec 'old=$(systemctl show -P MainPID skein-agent)
        dnf -q -y reinstall /root/packages/*/*[!c].rpm
        systemctl is-enabled skein-agent; systemctl is-active skein-agent
        [ "$(systemctl show -P MainPID skein-agent)" != "$old" ]'
}
check "replacing the RPMs restarts the agent, and keeps it enabled" reinstall

restart_host() {
    machines power hv2 off
    machines power hv2 on
}
check "hv2 loses power and boots" restart_host
check "the cluster is healthy again" wait_until 40 healthy hv2
# virtproxyd exits when it is idle. Then only its sockets remain.
revocations_loaded() { on hv2 sh -c 'systemctl stop virtproxyd.service; /usr/sbin/skein-agent --libvirt-sessions </dev/null'; }
check "the agent makes virtproxyd load its certificates" revocations_loaded
check "the guest migrates to the rebooted host" moves hv2

# ---- undo

on hv1 systemctl stop firewalld
check "the setup is undone, also where firewalld is stopped" desk 'skein setup --undo --yes hv1 hv2'
on hv1 systemctl start firewalld
check "files, units, labels and ports are as before" together "$HOSTS" unchanged
check "nothing listens for TLS" eval '[ -z "$(on hv1 ss -Hltn sport = 16514)$(on hv2 ss -Hltn sport = 16514)" ]'
check "dnf removes the packages" on hv2 sh -c 'dnf -q -y remove skein-agent skein && [ ! -e /usr/bin/skein ]'
check "the guest still runs" beats hv2 web1
