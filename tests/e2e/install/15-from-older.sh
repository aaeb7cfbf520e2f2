#!/usr/bin/env bash
# The package upgrade of 15-from-released.sh, from every version before the last release.
#
# needs: machines release-0.1.0 release-0.2.0 release-0.3.0 release-0.4.0 release-0.5.0
# duration: 900
# timeout: 5400
# runs: on-change
# covers: deploy/debian/skein-agent.postinst deploy/single-process
set -eu
. "$(dirname "$0")/../lib/released.sh"
for_older_releases "$(dirname "$0")/15-from-released.sh"
