#!/usr/bin/env bash
# All daily tasks of 40-daily.sh, and the table of 10,000 VMs, in Chromium at desktop and phone width. Also with a passkey.
#
# The hosts are simulated (lib/sim.sh), which CMakeLists.txt reads from this line.
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/page.sh"

every_task_in_both_widths
check "the tasks with a passkey" env PASSKEY=1 "$E2E/console/40-daily.sh"
