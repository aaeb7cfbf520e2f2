# shellcheck shell=bash disable=SC2034,SC2153,SC2154 # names shared by the parts
# debian13.sh - hosts with Debian 13's libvirt and QEMU.
#
# Only virsh, libvirtd and its children see the /usr of Debian 13. The agent uses the libraries of the machine.

# debian13_root: prints the root file system, which is created on first use.
debian13_root() {
    local root=$ROOTS/lab-trixie
    mkdir -p "$ROOTS"
    (
        flock 8
        [ ! -e "$root.ready" ] || exit 0
        root_make trixie "$root" || exit 1
        root_run "$root" "$root/mnt" sh -ec 'apt-get update
            apt-get install -y --no-install-recommends -o Dpkg::Options::=--force-unsafe-io libvirt-daemon \
                libvirt-daemon-driver-qemu libvirt-daemon-driver-storage libvirt-daemon-driver-secret \
                libvirt-daemon-plugin-lockd libvirt-clients qemu-system-x86 qemu-block-extra qemu-utils iproute2 \
                swtpm swtpm-tools
            apt-get clean' >"$root.log" 2>&1 || die "cannot install Debian 13's libvirt; see $root.log"
        touch "$root.ready"
    ) 8>"$root.lock" >&2
    echo "$root"
}

# debian13_host HOST: writes the script that stands in for libvirtd and virsh. It replaces /usr and runs the real program.
debian13_host() {
    local root script=$STATE/hosts/$1/debian13
    [ -d "$STATE/hosts/$1" ] || usage "--debian13: the lab has no host '$1'"
    root=$(debian13_root)
    cat >"$script" <<END
#!/bin/sh
exec unshare --mount --propagation slave sh -c 'mount --bind "\$0/usr" /usr && exec "\$@"' "$root" "\$0" "\$@"
END
    chmod +x "$script"
}
