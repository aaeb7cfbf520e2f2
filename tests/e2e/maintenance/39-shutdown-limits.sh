#!/usr/bin/env bash
# A shutdown waits for a drain that makes progress, unless systemd sets a limit or a host with a UPS is powering off.
#
# needs: simulated
# duration: 1
# covers: agent/ctl/orders/cmd_vacate.c
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"

# Answers "systemctl show -P PROPERTY UNIT". A target has the limit that its shipped drop-in sets.
cat >"$WORK/systemctl" <<'END'
#!/bin/sh
case $3 in
Job) [ "$4" != "$TARGET" ] || echo 7 ;;
JobTimeoutUSec) sed -n 's/^JobTimeoutSec=//p' "$UNITS/$4.d/10-skein.conf" 2>/dev/null || echo 30min ;;
UnitFileState) [ "$4" != "$ENABLED" ] || echo enabled ;;
esac
END
chmod 755 "$WORK/systemctl"

# The command states its limit, and then fails because no agent is running.
shut_down() { # TARGET [ENABLED-UNIT]
    PATH=$WORK:$PATH UNITS=${UNITS-$REPO/deploy/systemd} TARGET=$1 ENABLED=${2-} exits 1 \
        "${SKEIN_BUILD:-$REPO/build}/bin/skein" vacate --timeout auto --socket "$WORK/none.sock"
}

check "a power-off waits for the drain" prints "as long as the drain makes progress" shut_down poweroff.target
check "unless the host monitors a UPS" prints "at most 24 minutes" shut_down poweroff.target nut-monitor.service
check "which does not limit a reboot" prints "as long as" shut_down reboot.target nut-monitor.service
UNITS=$WORK check "systemd's own limit is respected" prints "at most 24 minutes" shut_down poweroff.target
