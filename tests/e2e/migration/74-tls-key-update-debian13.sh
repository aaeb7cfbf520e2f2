#!/usr/bin/env bash
# The test of the TLS key update, with the QEMU and GnuTLS of Debian 13.
#
# needs: lab
# duration: 900
# timeout: 7200
# runs: nightly
SKEIN_LAB_DEBIAN13=all exec "$(dirname "$0")/74-tls-key-update.sh"
