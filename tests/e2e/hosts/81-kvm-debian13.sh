#!/usr/bin/env bash
# The steps of 80-kvm.sh on two Debian 13 hosts with their own kernel. Nightly only.
set -eu
[ "${SKEIN_TEST_FORM-}" = nightly ] || { echo "runs only with --nightly" && exit 77; }
exec "$(dirname "$0")/80-kvm.sh" --release 13
