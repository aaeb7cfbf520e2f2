# shellcheck shell=bash disable=SC2034,SC2153,SC2154 # names shared by the parts
# debian13.sh - hosts with Debian 13's libvirt and QEMU, or with those of its backports.
#
# Only virsh, libvirtd and its children see the /usr of Debian 13. The agent uses the libraries of the machine.

debian13_install() { # ROOT APT-OPTION...
    # shellcheck disable=SC2016 # for the shell inside
    root_run "$1" "$1/mnt" sh -ec 'apt-get update
        apt-get install -y --no-install-recommends -o Dpkg::Options::=--force-unsafe-io "$@" libvirt-daemon \
            libvirt-daemon-driver-qemu libvirt-daemon-driver-storage libvirt-daemon-driver-secret \
            libvirt-daemon-plugin-lockd libvirt-clients qemu-system-x86 qemu-block-extra qemu-utils iproute2 \
            swtpm swtpm-tools
        apt-get clean' - "${@:2}" >"$1.log" 2>&1 || die "cannot install Debian 13's libvirt; see $1.log"
}

# debian13_root: prints the root file system, which is created on first use.
debian13_root() {
    local root=$ROOTS/lab-trixie
    mkdir -p "$ROOTS"
    (
        flock 8
        [ ! -e "$root.ready" ] || exit 0
        root_make trixie "$root" || exit 1
        debian13_install "$root"
        touch "$root.ready"
    ) 8>"$root.lock" >&2
    echo "$root"
}

# backports_root: prints a copy of that root file system with the backports, which is created on first use.
backports_root() {
    local stable root=$ROOTS/lab-trixie-backports
    stable=$(debian13_root)
    (
        flock 8
        [ ! -e "$root.ready" ] || exit 0
        echo "installing Debian 13's backports in $root (first run only)"
        rm -rf --one-file-system "$root"
        cp -a "$stable" "$root"
        sed -n 's/ trixie main$/ trixie-backports main/p' "$stable/etc/apt/sources.list" >>"$root/etc/apt/sources.list"
        debian13_install "$root" -t trixie-backports
        touch "$root.ready"
    ) 8>"$root.lock" >&2
    echo "$root"
}

# lend_libraries ROOT: libvirtd runs the start gate, which is built against the libraries of the machine.
# This copies those whose version Debian 13 lacks.
lend_libraries() {
    local program library
    for program in "$(build_folder)"/bin/skein-{agent,hostd}; do
        [ -x "$program" ] || continue
        for library in $(ldd "$program" | awk '$2 == "=>" && $3 ~ /^\/(usr\/)?lib\// { print $3 }'); do
            [ -e "$1/usr${library#/usr}" ] || cp -L "$library" "$1/usr${library#/usr}"
        done
    done
}

# debian13_host debian13|backports HOST: writes the script that stands in for libvirtd and virsh.
# It replaces /usr and runs the real program.
debian13_host() {
    local root script=$STATE/hosts/$2/debian13
    [ -d "$STATE/hosts/$2" ] || usage "--$1: the lab has no host '$2'"
    root=$("$1_root")
    (flock 8 && lend_libraries "$root") 8>"$root.lock"
    [ "$1" != backports ] || touch "$STATE/hosts/$2/backports"
    cat >"$script" <<END
#!/bin/sh
exec unshare --mount --propagation slave sh -c 'mount --bind "\$0/usr" /usr && exec "\$@"' "$root" "\$0" "\$@"
END
    chmod +x "$script"
}
