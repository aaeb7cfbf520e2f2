# shellcheck shell=bash disable=SC2034,SC2153,SC2154 # names shared by the parts
# root.sh - the root that all machines of a suite begin with: made once, by debootstrap and apt.

PACKAGES=(adduser apparmor dbus dmidecode dnsmasq-base iproute2 iptables iputils-ping kmod less libvirt-clients libvirt-daemon-system
    nftables openssh-client openssh-server polkitd procps qemu-system-x86 qemu-utils systemd systemd-container systemd-sysv udev)

check_computer() {
    local tool missing=""
    for tool in apt-get bindfs debootstrap gcc ip nsenter unshare; do
        command -v "$tool" >/dev/null || missing+=" $tool"
    done
    [ -z "$missing" ] || impossible "missing:$missing (deploy/install-packages --profile lab installs them)"
    [ -c /dev/fuse ] || impossible "/dev/fuse does not exist"
    group_root >/dev/null || impossible "cgroup v2 is not mounted"
}

root_of() { # SUITE
    echo "$ROOTS/machine-$1"
}

# One key for all: who works on a fleet reaches its hosts by ssh. No fsync: dpkg takes half the time.
root_fill() { # FOLDER
    # shellcheck disable=SC2016 # the root's variables
    root_run "$1" "$1/mnt" sh -ec 'echo force-unsafe-io >/etc/dpkg/dpkg.cfg.d/machines
        apt-get update
        apt-get install -y --no-install-recommends "$@"
        apt-get clean
        rm -rf /root/.ssh /etc/hostname
        install -d -m 700 /root/.ssh
        ssh-keygen -q -t ed25519 -N "" -f /root/.ssh/id_ed25519
        cp /root/.ssh/id_ed25519.pub /root/.ssh/authorized_keys
        echo "StrictHostKeyChecking accept-new" >/root/.ssh/config
        : >/etc/machine-id' - "${PACKAGES[@]}" # each machine makes its own
}

# root_prepare SUITE: complete when it returns; all sets of machines on this computer share it.
root_prepare() {
    local root
    root=$(root_of "$1")
    [ ! -e "$root.ready" ] || return 0
    mkdir -p "$ROOTS"
    (
        flock 8
        [ ! -e "$root.ready" ] || exit 0
        root_make "$1" "$root" || die "cannot create the root file system"
        if ! root_fill "$root" >"$root.log" 2>&1; then
            tail -n 5 "$root.log" >&2
            die "cannot create the root file system; see $root.log"
        fi
        touch "$root.ready"
    ) 8>"$root.lock"
}
