#!/usr/bin/env bash
# The CLI waits only in wait_run() (agent/ctl/common/wait_loop.h), so that one rule covers timeouts, outages and Ctrl-C.
# Every other call that sleeps is listed below with its reason, and an entry that no longer sleeps must go.
set -euo pipefail
cd "$(dirname "$0")/../.."

# Each file with its number of such calls.
allowed=(
    certificates/invitation.c:1 # reads a code from standard input
    common/wait_loop.c:2        # the loop and its clock
    console/tunnel.c:1          # the delay before ssh reconnects
    inspect/cmd_top.c:1         # reads a key until the next refresh
    survey/cmd_survey.c:1       # the sampling interval
    survey/prometheus.c:1       # the delay that an overloaded Prometheus server requests
)

calls='\b(sleep|usleep|nanosleep|clock_nanosleep|thrd_sleep|uv_sleep|p?poll|sigtimedwait)\([^)]|\bp?select\([^.(]'
found=$(cd agent/ctl && grep -rcE "$calls" --include='*.[ch]' . | sed -n 's|^\./||; /:0$/!p')
bad=0
for entry in $found; do
    [[ " ${allowed[*]} " != *" $entry "* ]] || continue
    echo "agent/ctl/${entry%:*}: sleeps or polls; use wait_run() (agent/ctl/common/wait_loop.h)"
    bad=1
done
for entry in "${allowed[@]}"; do
    grep -qxF "$entry" <<<"$found" || { echo "agent/ctl/$entry no longer matches; update $0"; bad=1; }
done
exit $bad
