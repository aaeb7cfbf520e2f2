# root.sh - a root folder with another release of Debian, made by debootstrap and kept. Sourced; for root (the user) only.
#
#   root_release NAME              trixie, for 13, debian13 or trixie; fails for what is none
#   root_make RELEASE FOLDER       once: one to three minutes, 0.4 GB
#   root_run FOLDER WORK CMD...    CMD there, with this machine's network; WORK is its /mnt, where CMD begins

ROOTS=/var/cache/skein

root_release() {
    case ${1,,} in
    12 | debian12 | bookworm) echo bookworm ;;
    13 | debian13 | trixie) echo trixie ;;
    *) return 1 ;;
    esac
}

# The mirrors that apt reads here, for the release that is wanted: "URI RELEASE COMPONENT" a line.
root_sources() { # RELEASE
    local here
    here=$(. /etc/os-release && echo "$VERSION_CODENAME")
    apt-get indextargets --format '$(REPO_URI) $(RELEASE) $(COMPONENT)' 'Created-By: Packages' |
        grep -E "/debian(-security)?/? $here" | sed "s/ $here/ $1/" | sort -u || :
}

root_make() {
    local release=$1 folder=$2 mirror
    [ ! -e "$folder.done" ] || return 0
    [ -n "$(root_sources "$release")" ] || apt-get update >/dev/null # apt has no lists yet
    mirror=$(root_sources "$release" | awk -v release="$release" '$2 == release && mirror == "" { mirror = $1 } END { print mirror }')
    [ -n "$mirror" ] || { echo "apt's sources contain no Debian repository" >&2 && return 1; }
    command -v debootstrap >/dev/null || { echo "debootstrap is missing: deploy/install-packages installs it" >&2 && return 1; }
    echo "creating a Debian $release root file system in $folder (first run only)"
    rm -rf --one-file-system "$folder"
    mkdir -p "$folder"
    # debootstrap mounts /proc and /sys in the new root. The namespace keeps these mounts out of the machine's mount table.
    unshare --mount debootstrap --variant=minbase --include=ca-certificates "$release" "$folder" "$mirror" >"$folder.log" ||
        { tail -3 "$folder.log" >&2 && return 1; }
    root_sources "$release" | sed 's/^/deb /' >"$folder/etc/apt/sources.list"
    touch "$folder.done"
}

# All that is mounted goes with the namespace. Without /run/systemd/system no package starts anything.
root_run() {
    local folder=$1 work=$2
    shift 2
    cp /etc/resolv.conf "$folder/etc/resolv.conf"
    unshare --mount --pid --fork --kill-child sh -ec '
        mount --bind "$2" "$1/mnt"
        mount --rbind /dev "$1/dev"
        mount -t proc proc "$1/proc"
        mount -t tmpfs tmpfs "$1/run"
        root=$1
        shift 2
        exec chroot "$root" env -i -C /mnt HOME=/root LANG=C.UTF-8 PATH=/usr/sbin:/usr/bin:/sbin:/bin DEBIAN_FRONTEND=noninteractive "$@"' \
        - "$folder" "$work" "$@"
}
