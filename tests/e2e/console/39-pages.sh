#!/usr/bin/env bash
# The console and the survey's page in a real browser, on made-up fleets: odd names, a move under way, a forged plan, a week of
# history, 1,000 hosts.
#
# needs: simulated browser
# duration: 53
# timeout: 2400
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/page.sh"
export FOLDER=$WORK

check "the console" page made_up small charts copies spare trouble incidents
check "the console with large fleets and failed VMs" page made_up large table failures map
check "the survey's page" page made_up survey
