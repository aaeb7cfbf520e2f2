#!/usr/bin/env bash
# A BMC must belong to its host, and is monitored: identities over IPMI and Redfish, redirects, records of earlier versions,
# a password that changes during standby, and the error of a failing wake-up.
#
# needs: simulated ipmi_sim ipmitool fence_ipmilan openssl
# duration: 130
# covers: agent/io/bmc/
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"
. "$E2E/lib/bmcs.sh"

UUID=00112233-4455-6677-8899-aabbccddee0 SYSTEMS=/redfish/v1/Systems
jq -n --arg uuid $UUID '{schema: "skein.snapshot/1", cluster: "bmcs", taken_at: "2026-11-22T12:00:00Z", vms: [],
    hosts: [range(1; 3) | {name: "hv\(.)", state: "up", cpu: {cores: 16}, memory: {total_mib: 65536},
        host_uuid: "\($uuid)\(.)", power: {wake_seconds: 2}}]}' >"$SIM_FOLDER/fleet"
mkdir -m 777 "$SIM_FOLDER/off"
cat >"$SIM_FOLDER/poweroff" <<END
#!/bin/sh
touch "$SIM_FOLDER/off/\$2"
exec "$REPO/deploy/sim" power "\$2" standby
END
echo "power = { command = \"$SIM_FOLDER/poweroff\"; }; fence = { directory = \"$SIM_FOLDER/devices\"; };" >"$SIM_FOLDER/agents"
chmod 755 "$SIM_FOLDER"/{fleet,poweroff,agents}
check "a cluster comes up" sim_of_own --snapshot "$SIM_FOLDER/fleet" --voters 1 --agent-config "$SIM_FOLDER/agents"
echo hv1 >"$WORK/eye"
address=127.$(<"$SIM_FOLDER/clusters/${SKEIN_SIM:-test}/net").9.1
redfish=redfish://$address:8443 ipmi=ipmi://$address:6230 record=$SIM_FOLDER/devices/hv2.conf

for name in ipmi redfish other; do
    mkdir "$WORK/$name"
    printf '#!/bin/sh\n[ -e %s ] && echo power:0 || echo power:1\n' "$SIM_FOLDER/off/hv2" >"$WORK/$name/chassis"
    chmod +x "$WORK/$name/chassis"
done
echo "{\"UUID\": \"${UUID}2\"}" >"$WORK/redfish/system.json"
BMC_GUID=33221100554477668899aabbccddee01 start_bmc ipmi "$WORK/ipmi" "$address" 6230
start_bmc redfish "$WORK/redfish" "$address" 8443
start_bmc redfish "$WORK/other" "$address" 8444
cp "$WORK/redfish/tls.pem" "$WORK/other" # so that the pinned certificate does not stop a redirect

bmc() { skein bmc "$@" --local --directory "$SIM_FOLDER/devices"; }
add() { bmc add --yes --user fencer --password-file - "$@" <<<lab-secret; }
respond() { jq -n "$1" >"$WORK/redfish/responses.json"; }
findings() { skein status -o json | jq -r '.health[] | select(.code | test("BMC")) | "\(.code) \(.message)"'; }
no_findings() { [ -z "$(findings)" ]; }
start_wake_test() { skein host drill --yes hv2 $(as operator) >"$WORK/plan" && skein plan approve --yes "$(<"$WORK/plan")" $(as approver); }

# ---- skein bmc add ----

check "a Redfish BMC proves its identity" wait_until 60 prints "is verified" add "hv2=$redfish"
check "and so does an IPMI BMC" prints "is verified" add "hv1=$ipmi"
bmc remove hv1 hv2 >/dev/null
check "swapped addresses are refused" prints "No BMC was stored" exits 1 add "hv1=$redfish" "hv2=$ipmi"
check "unless the operator overrides the check" prints "cannot be checked" add --no-identity-check "hv2=$ipmi"
respond '{"*": [503, {error: {message: "Too many sessions"}}]}'
check "a busy BMC is not taken for a wrong password" prints "Too many sessions" exits 1 add "hv2=$redfish"
respond "{\"*\": [307, {}, \"https://$address:8444$SYSTEMS\"]}"
check "a redirect to another server is refused" prints "another server" exits 1 add "hv2=$redfish"
check "which gets no request" exits 1 grep GET "$WORK/other/log"
respond "{\"$SYSTEMS\": [308, {}, \"/moved\"], \"/moved\": [200, {Members: [{\"@odata.id\": \"$SYSTEMS/\(1, 2)\"}]}],
    \"$SYSTEMS/2\": [200, {PowerState: \"On\", Boot: {}, UUID: \"${UUID}1\"}]}"
check "two nodes share one BMC, which redirects" prints "Stored 2 of 2" add "hv1=$redfish" "hv2=$redfish"
check "the UUID selects the system" grep -x "systems_uri = $SYSTEMS/1" "$record"
bmc remove hv1 >/dev/null
bmc dump hv2 >"$WORK/dump" 2>/dev/null
check "a dump has the systems, but no UUID" jq -e ".redfish[\"$SYSTEMS/2\"] == {PowerState: \"On\", Boot: {}}" "$WORK/dump"

# ---- monitoring ----

# Only fence_ipmilan supports password_script. The exit status 4 counts as a refused login.
mkdir -m 700 "$WORK/devices"
check_through_fence_agent() { # PASSWORD
    (umask 077 && printf '%s\n' "[bmc]" "agent = fence_ipmilan" "ip = $address" "ipport = 6230" "lanplus = 1" "cipher = 3" \
        "username = fencer" "password_script = echo $1" >"$WORK/devices/hv1.conf")
    "$SKEIN_BUILD/lib/skein/skein-bmc" --status "$WORK/devices" hv1
}
check "the fence agent checks a record with its own options" check_through_fence_agent lab-secret
check "and reports a refused login as such" exits 4 check_through_fence_agent wrong

sed -i /systems_uri/d "$record"
check "an earlier version's record is checked" wait_until 60 prints "SKEIN_BMC_MISMATCH hv2 stays on" findings
check "also by skein bmc check" prints "several systems" exits 1 bmc check hv2 -o json
check "its host stays on" prints "its BMC might not wake it" exits 1 skein host standby --yes hv2 $(as operator)
check "adding it again repairs the record" add "hv2=$redfish"
check "and ends the finding" wait_until 60 no_findings
respond "{\"$SYSTEMS/1/Actions/ComputerSystem.Reset\": [400, {error: {message: \"Lockdown\"}}]}"
check "a wake test may now start" start_wake_test
check "and shows the BMC's error" wait_until 90 prints Lockdown skein plan show "$(<"$WORK/plan")"
respond '{"*": [401, {}]}'
check "a password that changes during standby is reported" \
    wait_until 90 prints "SKEIN_BMC_LOGIN_REFUSED hv2 is in standby" findings
