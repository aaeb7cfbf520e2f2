# shellcheck shell=bash disable=SC2034,SC2153,SC2154 # names shared by the parts
# image.sh - the disk image of the hosts: the root file system of deploy/machines, plus a kernel and the software that needs one.
#
#   ROOTS/kvm-SUITE/tree    the installed files, which include the kernel that QEMU boots
#   ROOTS/kvm-SUITE/ID.raw  an ext4 image of the tree; ID is a checksum of the inputs

IMAGE_PACKAGES=(busybox-static chrony cpio "fence-agents-ipmilan | fence-agents" initramfs-tools ipmitool linux-image-amd64
    ibverbs-providers lvm2 "libvirt-daemon-driver-storage-logical | libvirt-daemon (<< 10)" nfs-kernel-server rdma-core zstd)

image_directory() { # SUITE
    echo "$ROOTS/kvm-$1"
}

# The hosts cannot reach a mirror, so the image must contain the dependencies of the packages under test.
image_dependencies() { # DEB...
    local deb
    for deb; do
        dpkg-deb --field "$deb" Depends
    done | tr , '\n' | sed 's/^ *//; /^skein/d' | sort -u
}

image_install() { # TREE DEPENDENCY...
    local tree=$1
    shift
    cp -r "$HERE/kvm-lab.d/files/." "$tree"
    # shellcheck disable=SC2016 # the variables are expanded in the tree
    root_run "$tree" "$tree/mnt" sh -ec 'apt-get update
        apt-get satisfy -y --no-install-recommends -o Dpkg::Options::=--force-confold "$@"
        apt-get clean
        find /var/lib/apt/lists -type f -delete' - "${IMAGE_PACKAGES[@]}" "$@"
}

image_configure() { # TREE
    local tree=$1 n
    {
        printf '%s\n' "127.0.0.1 localhost" "$NET.101 desk" "$NET.102 witness"
        for n in {1..9}; do echo "$NET.$n hv$n"; done
    } >"$tree/etc/hosts"
    mkdir -p "$tree"/srv/{vms,export}
    # libvirt compiles an AppArmor profile whenever a guest starts or arrives. This option is faster and keeps all rules.
    sed -i '/^Optimize=no-expr-simplify$/d; $a Optimize=no-expr-simplify' "$tree/etc/apparmor/parser.conf"
    # Debian 13 ships about 100 profiles for programs that are not installed, and compiles them all at the first boot.
    find "$tree/etc/apparmor.d" -maxdepth 1 -type f ! -name 'usr.*' ! -name unix-chkpwd ! -name unprivileged_userns -delete
    systemctl --quiet --root "$tree" enable kvm-lab-network.service
    systemctl --quiet --root "$tree" mask apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer e2scrub_all.timer \
        e2scrub_reap.service fstrim.timer getty.target ipmievd.service logrotate.timer openipmi.service
}

# image_prepare SUITE DEB...: prints the path of the image, and builds the image if an input has changed.
image_prepare() {
    local suite=$1 own image dependencies keys
    root_prepare "$suite" >&2 || exit
    keys=$(root_of "$suite")/root/.ssh # the desk's keys change whenever its root file system is created again
    own=$(image_directory "$suite")
    mapfile -t dependencies < <(image_dependencies "${@:2}")
    image=$own/$({ echo "${dependencies[*]}" && cat "$HERE/kvm-lab.d/image.sh" "$keys/authorized_keys" &&
        find "$HERE/kvm-lab.d/files" -type f -print0 | sort -z | xargs -0 cat; } | sha256sum | cut -c1-12).raw
    mkdir -p "$own"
    (
        flock 8
        [ ! -e "$image" ] || exit 0
        echo "building the Debian $suite image in $own"
        if [ ! -d "$own/tree" ]; then
            rm -rf --one-file-system "$own/partial"
            cp -a "$(root_of "$suite")" "$own/partial"
            mv "$own/partial" "$own/tree"
        fi
        image_install "$own/tree" "${dependencies[@]}" >"$own/log" 2>&1 || die "cannot install the image's packages; see $own/log"
        image_configure "$own/tree"
        cp -a "$keys" "$own/tree/root/"
        rm -f "$own"/*.raw "$own/partial" # a host's disk keeps a hard link to its image
        mkfs.ext4 -q -d "$own/tree" "$own/partial" 6G
        mv "$own/partial" "$image"
    ) 8>"$own/lock" >&2
    echo "$image"
}
