#!/usr/bin/env bash
# All daily tasks of 40-daily.sh, and the table of 10,000 VMs, in Chromium at desktop and phone width. Also with a passkey.
#
# needs: simulated browser
# duration: 200
# timeout: 2400
# covers: agent/console/ agent/ctl/console/ tests/page/ tests/e2e/console/40-daily.sh
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/page.sh"

every_task_in_both_widths
check "the tasks with a passkey" env PASSKEY=1 "$E2E/console/40-daily.sh"
check "power saving with a passkey" env PASSKEY=1 "$E2E/console/46-power-saving.sh"
