#!/usr/bin/env bash
# The steps of 17-modular.sh with the portable RPMs.
#
# needs: machines
# duration: 600
# timeout: 7200
# runs: nightly
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/portable.sh"

build_portable --arch amd64 --format rpm
check "the portable RPMs work with modular daemons" env "SKEIN_PORTABLE=$PORTABLE" "$E2E/install/17-modular.sh"
