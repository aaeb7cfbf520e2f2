#!/usr/bin/env bash
# The steps of 80-kvm.sh on two Debian 13 hosts with their own kernel. Nightly only.
set -eu
[ "${SKEIN_TEST_FORM-}" = nightly ] || { echo "1..0 # SKIP runs only in the nightly form" && exit 0; }
exec "$(dirname "$0")/80-kvm.sh" --release 13
