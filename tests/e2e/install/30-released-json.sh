#!/usr/bin/env bash
# The JSON output of a running cluster has every key that the last release returned.
#
# needs: simulated python3
# duration: 13
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"

check "every released key is returned" \
    python3 "$REPO/tests/compat/interfaces.py" check "$REPO" "${SKEIN_BUILD:-$REPO/build}" --json-output
