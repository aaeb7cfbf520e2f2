#!/usr/bin/env bash
# Nagios Core runs skein check as an unprivileged user with a viewer's certificate, with the command definition of the guide.
# The service goes from OK to CRITICAL and back when a host fails and returns. A lost quorum and a dead agent are CRITICAL too.
#
# needs: simulated nagios
# duration: 60
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"

check "a cluster starts" sim_of_own --hosts 3 --guests 3 --voters 3 --https --policies thermal_relief
echo hv1 >"$WORK/eye"
url_of_hv1() { skein host list -o json | jq -re '.hosts[] | select(.name == "hv1").api_url'; }
check "hv1 reports its API address" wait_until 20 url_of_hv1
url=$(url_of_hv1)

SKEIN=${SKEIN_BUILD:-$REPO/build}/bin/skein
N=$SIM_FOLDER/nagios
mkdir -p "$N/results"
dpkg-deb -x "${SKEIN_BUILD:-$REPO/build}"/nagios/nagios4-core_*.deb "$N/root"
cp "$PEOPLE/../pki/machines.pem" "$N"
cp "$PEOPLE/viewer.pem" "$N/nagios.pem"
cp "$PEOPLE/viewer.key" "$N/nagios.key"
{
    sed -n '/^define command/,/^}/p' "$REPO/docs/how-to/monitoring.md" | sed "s|/usr/bin/skein|$SKEIN|; s|/etc/nagios4/skein|$N|g"
    cat <<END
define contact {
    contact_name admin
    host_notification_commands check_skein
    service_notification_commands check_skein
}
define host {
    host_name hv1
    address $(sed 's|https://||; s|:.*||' <<<"$url")
    max_check_attempts 1
}
define service {
    host_name hv1
    service_description Skein
    check_command check_skein
    check_interval 1
    retry_interval 1
    max_check_attempts 1
}
END
} >"$N/objects.cfg"
cat >"$N/nagios.cfg" <<END
cfg_file=$N/objects.cfg
log_file=$N/log
status_file=$N/status.dat
object_cache_file=$N/objects.cache
temp_file=$N/tmp
temp_path=$N
lock_file=$N/lock
check_result_path=$N/results
query_socket=$N/query
interval_length=1
status_update_interval=2
check_workers=1
check_external_commands=0
check_for_updates=0
retain_state_information=0
use_syslog=0
enable_notifications=0
nagios_user=$(as_user id -un)
nagios_group=$(as_user id -gn)
END
chown -R --reference="$SIM_FOLDER" "$N"
check "Nagios starts" as_user "$N/root/usr/sbin/nagios4" --daemon "$N/nagios.cfg"
stop_nagios() { kill "$(cat "$N/lock")"; }
at_exit stop_nagios

service() { sed -n '/^servicestatus/,/}/s/^\s*//p' "$N/status.dat"; }
state_is() { service >"$WORK/service" && grep -qx "current_state=$1" "$WORK/service" && grep -q "^plugin_output=$2" "$WORK/service"; }
plugin() { as_user "$SKEIN" check --url "$url" --tls-ca "$N/machines.pem" --tls-cert "$N/nagios.pem" --tls-key "$N/nagios.key" "$@"; }

check "the service is OK" wait_until 60 state_is 0 "SKEIN OK - cluster .*: 3 of 3 hosts are up"
check "Nagios has the performance data" grep -q '^performance_data=.*hosts_up=3;' "$WORK/service"
check "a usage error is UNKNOWN" prints "SKEIN UNKNOWN" exits 3 plugin --no-such-option
check "the plugin takes the usual -t" prints "SKEIN OK" plugin -t 10
check "and -V" prints "$("$SKEIN" version)" plugin -V
check "a missing key is UNKNOWN" prints "SKEIN UNKNOWN" exits 3 plugin --tls-key "$N/missing.key"
check "hv3 fails" sim power hv3 off
check "the service is CRITICAL and names the host" wait_until 90 state_is 2 "SKEIN CRITICAL - .*hv3"
check "skein status keeps its exit status" skein status
check "hv2 fails too" sim power hv2 off
check "the lost quorum is CRITICAL" wait_until 60 state_is 2 "SKEIN CRITICAL - no quorum"
check "hv2 returns" sim power hv2 on
check "hv3 returns" sim power hv3 on
check "the service is OK again" wait_until 90 state_is 0 "SKEIN OK"
check "the monitored host fails" sim power hv1 off
check "an unreachable agent is CRITICAL" wait_until 60 state_is 2 "SKEIN CRITICAL"
