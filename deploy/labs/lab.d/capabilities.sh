# shellcheck shell=bash disable=SC2034,SC2153,SC2154 # names shared by the parts
# capabilities.sh - libvirt's cache of QEMU capabilities, which all labs on this machine share.
#
# Without the cache, each libvirtd probes QEMU for several CPU seconds.
# libvirtd validates the files, and probes again if QEMU, libvirt, the kernel or the CPU has changed.

shared_capabilities() { # HOST
    local stack=native
    [ ! -e "$STATE/hosts/$1/debian13" ] || stack=13
    [ ! -e "$STATE/hosts/$1/backports" ] || stack=13-backports
    echo "$ROOTS/lab-capabilities/$stack"
}

own_capabilities() { # HOST
    echo "$STATE/hosts/$1/var/cache/libvirt/qemu/capabilities"
}

capabilities_restore() { # HOST
    mkdir -p "$(own_capabilities "$1")"
    cp "$(shared_capabilities "$1")"/*.xml "$(own_capabilities "$1")" 2>/dev/null || : # the first lab finds none
}

# capabilities_save HOST: call this before a user or a test can edit the host's files.
capabilities_save() {
    local shared file temporary
    ! is_witness "$1" || return 0
    shared=$(shared_capabilities "$1")
    mkdir -p "$shared" 2>/dev/null && [ -w "$shared" ] || return 0 # the lab also works without the cache
    in_host "$1" virsh capabilities >/dev/null
    for file in "$(own_capabilities "$1")"/*.xml; do
        [ -e "$file" ] && ! cmp -s "$file" "$shared/${file##*/}" || continue
        temporary=$(mktemp -p "$shared")
        cp "$file" "$temporary"
        mv "$temporary" "$shared/${file##*/}"
    done
}
