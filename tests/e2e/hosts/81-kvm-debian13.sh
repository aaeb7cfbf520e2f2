#!/usr/bin/env bash
# The steps of 80-kvm.sh on two Debian 13 hosts with their own kernel. Nightly only.
#
# needs: machines
# duration: 3600
# timeout: 10800
# runs: nightly
set -eu
exec "$(dirname "$0")/80-kvm.sh" --release 13
