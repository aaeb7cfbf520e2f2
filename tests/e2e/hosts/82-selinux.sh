#!/usr/bin/env bash
# One emulated Debian 12 host with enforcing SELinux, Skein's policy module and firewalld: the setup, the labels, QEMU's access to its
# certificates, and the doctor. Two witnesses provide the quorum. Nightly only.
#
# needs: machines
# duration: 1800
# timeout: 5400
# runs: nightly
set -eu
. "$(dirname "$0")/../lib/lib.sh"
BUILD=${SKEIN_BUILD:-$REPO/build}
STATE=$WORK
. "$E2E/hosts/82-selinux.d/host.sh"
. "$E2E/hosts/82-selinux.d/steps.sh"

# The later checks need this one.
require() {
    check "$@"
    ((_failed == 0)) || exit 0 # lib.sh reports the failure
}

make_image() {
    "$REPO/deploy/package" --built "$BUILD" --out "$WORK/packages"
    make_disk bookworm "$WORK"/packages/*.deb
}

at_exit stop_all
require "the disk image is built" make_image
start_network
start_host
require "the host boots" eventually "$BOOT_TIMEOUT" on mountpoint -q /srv/vms
require "SELinux is enforcing" prints Enforcing on getenforce
on setsebool virt_use_nfs on

check "the packages are installed" on sh -c 'dpkg -i /root/*.deb'
check "the certificates are issued" issue_certificates
start_witness 1
start_witness 2
require "the setup starts the agent, and opens firewalld's ports" prints "open TCP ports 7440" set_up
check "the labels are those of the policy" labels_match_policy

define_guest
check "a guest on NFS starts" start_guest
check "QEMU is confined" is_confined
check "QEMU loads its certificates" qemu_loads_certificates
check "no denial concerns Skein" no_denial_concerns_skein

on chcon -t user_home_t /etc/pki/qemu/server-cert.pem
check "QEMU cannot load a certificate with the label of a home directory" fails qemu_loads_certificates
check "the doctor names the remedy" eventually 300 prints "restorecon -R /etc/pki/qemu/" doctor
on restorecon -R /etc/pki/qemu/
check "the remedy works" qemu_loads_certificates
