#!/usr/bin/env bash
# The modes of 63-modes.sh with q35 guests, on the libvirt and QEMU of Debian 13's backports.
#
# needs: lab
# duration: 240
# timeout: 7200
# runs: nightly
SKEIN_LAB_MACHINE=q35 SKEIN_LAB_BACKPORTS=all exec "$(dirname "$0")/63-modes.sh"
