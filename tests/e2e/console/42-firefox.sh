#!/usr/bin/env bash
# All daily tasks of 40-daily.sh, and the table of 10,000 VMs, in Firefox at desktop and phone width.
#
# needs: simulated browser firefox
# duration: 200
# timeout: 2400
# covers: agent/console/ agent/ctl/console/ tests/page/ tests/e2e/console/40-daily.sh
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/page.sh"

FIREFOX=$(command -v firefox-esr || command -v firefox) || skip_test "there is no Firefox"
export FIREFOX
every_task_in_both_widths
