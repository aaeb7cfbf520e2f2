#!/usr/bin/env bash
# The faults of 60-faults.sh with q35 guests, on the libvirt and QEMU of Debian 13.
#
# Above 256 MiB, a guest gets the migration settings of a large VM.
#
# needs: lab sqlite3
# duration: 900
# timeout: 7200
# runs: nightly
SKEIN_LAB_MACHINE=q35 SKEIN_LAB_DEBIAN13=all exec "$(dirname "$0")/60-faults.sh" --moves 36 --memory 320 "$@"
