#!/usr/bin/env bash
# The upgrade of 39-upgrade.sh, from every version before the last release.
#
# needs: simulated release-0.1.0 release-0.2.0 release-0.3.0 release-0.4.0 release-0.5.0
# duration: 300
# timeout: 1800
# runs: on-change
# covers: agent/io/store/ agent/io/consensus/ agent/core/state/image.c agent/core/ha/image.c proto/codec.
set -eu
. "$(dirname "$0")/../lib/released.sh"
for_older_releases "$(dirname "$0")/39-upgrade.sh"
