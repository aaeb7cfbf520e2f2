# shellcheck shell=bash
# needs.sh - check what a test requires of this machine. tests/README.md lists the needs.

NEEDS_TOP=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)

has_programs() {
    local program
    for program; do
        PATH=$PATH:/usr/sbin:/sbin type -P "$program" >/dev/null || return 1
    done
}

has_release() (
    . "$NEEDS_TOP/tests/e2e/lib/released.sh"
    [ -z "${SKEIN_RELEASED-}" ] || return 0
    has_programs dpkg-buildpackage dh ninja && git -C "$NEEDS_TOP" cat-file -e "${RELEASES[$1]}^{commit}" 2>/dev/null
)

# unavailable WHAT: skip the test. CI must not lose a test unnoticed, so the test fails there.
unavailable() {
    echo "this test needs $1"
    [ "${CI-}" != true ] || exit 1
    exit 77
}

# require NEED...: end the test unless this machine meets every need.
require() {
    local need
    for need; do
        case $need in
        simulated) require column flock jq setsid ;;
        lab) require root bindfs ip jq libvirtd qemu-system-x86_64 virsh ;;
        machines) require root bindfs debootstrap dh ip jq ;;
        root)
            [ "$(id -u)" = 0 ] && [ -c /dev/fuse ] && unshare --mount --net true 2>/dev/null ||
                unavailable "root privileges with namespaces and /dev/fuse"
            ;;
        browser)
            require node npm
            has_programs "${CHROMIUM:-chromium}" || has_programs chromium-browser || unavailable Chromium
            ;;
        firefox) has_programs firefox-esr || has_programs firefox || unavailable Firefox ;;
        ceph) require ceph-mon ceph-osd rbd ;;
        libfaketime) dpkg -L libfaketime >/dev/null 2>&1 || unavailable "the package libfaketime" ;;
        loop-device) losetup --find >/dev/null 2>&1 || unavailable "a free loop device" ;;
        nagios) require apt-get dpkg-deb ;;
        openstack) [ -e /var/cache/skein/openstack/unpacked ] || unavailable "OpenStack (tests/e2e/prepare openstack)" ;;
        kubernetes) "$NEEDS_TOP/deploy/kubevirt-lab" install || unavailable "Kubernetes (tests/e2e/prepare kubernetes)" ;;
        release-*) has_release "${need#release-}" || unavailable "the git history and Debian's packaging tools" ;;
        *) has_programs "$need" || unavailable "the program $need (see deploy/install-packages)" ;;
        esac
    done
}
