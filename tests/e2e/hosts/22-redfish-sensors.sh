#!/usr/bin/env bash
# A host reads its air, fans and power supplies from the Redfish BMC in its BMC record.
#
# needs: simulated openssl
# duration: 3
set -eu
. "$(dirname "$0")/../lib/lib.sh"

SKEIN=${SKEIN_BUILD:-$REPO/build}/bin/skein
[ ! -e /dev/ipmi0 ] || skip_test "this machine has a BMC, which Skein would prefer"
cd "$WORK"
umask 077
mkdir -p fence www/redfish/v1
for name in bmc other; do
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=bmc -keyout $name.key -out $name.pem 2>/dev/null
done
echo '{"Chassis": {"@odata.id": "/chassis"}}' >www/redfish/v1/index.html
echo '{"Members": [{"@odata.id": "/backplane"}, {"@odata.id": "/server"}]}' >www/chassis
echo '{}' >www/backplane
echo '{"Thermal": {"@odata.id": "/thermal"}, "Power": {"@odata.id": "/power"}}' >www/server
cat >www/thermal <<'END'
{"Temperatures": [{"Name": "01-Inlet Ambient", "PhysicalContext": "Intake", "ReadingCelsius": 23, "UpperThresholdCritical": 42}],
 "Fans": [{"Name": "Fan 1", "Reading": 100, "ReadingUnits": "Percent", "Status": {"State": "Enabled", "Health": "OK"}},
          {"Name": "Fan 2", "Reading": 0, "ReadingUnits": "Percent", "Status": {"State": "Enabled", "Health": "Critical"}},
          {"Name": "Fan 3", "Status": {"State": "Absent", "Health": "Warning"}}]}
END
cat >www/power <<'END'
{"PowerControl": [{"PowerConsumedWatts": 210}],
 "PowerSupplies": [{"Name": "PSU", "Status": {"Health": "OK"}}, {"Name": "PSU", "Status": {"Health": "Critical"}}]}
END
python3 - >port 2>requests <<'END' &
import functools, http.server, ssl
server = http.server.HTTPServer(("127.0.0.1", 0), functools.partial(http.server.SimpleHTTPRequestHandler, directory="www"))
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain("bmc.pem", "bmc.key")
server.socket = context.wrap_socket(server.socket, server_side=True)
print(server.server_port, flush=True)
server.serve_forever()
END
at_exit kill $!
wait_until 20 test -s port
cat >agent.conf <<END
cluster = "c"; host = "h"; state_dir = "$WORK/state"; fence = { directory = "$WORK/fence"; };
mesh = { listen = "127.0.0.1:7440"; }; raft = { voters = ["h"]; };
tls = { directory = "$WORK/tls"; }; hypervisor = "libvirt:test:///default"; policies = { active = [ ]; };
END

pin() { # CERTIFICATE
    printf '%s\n' "[bmc]" "agent = fence_redfish" "ip = 127.0.0.1" "ipport = $(<port)" "username = reader" "password = secret" \
        "pinned_certificate = $(openssl x509 -in "$1" -outform DER | base64 -w0)" >fence/h.conf
}
reads() { "$SKEIN" sensors --config agent.conf -o json | jq -ce "., ($1)"; }

pin other.pem
check "a BMC with another certificate is not read" reads 'all(.sensors[]; .chip != "bmc")'
check "and gets no request with the password" exits 1 grep GET requests
pin bmc.pem
check "the air, the power and the fan speed are read" \
    reads '.inlet_celsius == 23 and .inlet_max_celsius == 42 and .watts == 210 and .fan_percent == 100'
check "failed parts are named, but not an empty slot" reads '.failed_parts == "Fan 2, power supply 2 (PSU)"'
inspect() { jq -Rs "{devices: ., tags: $1}" fence/h.conf | "${SKEIN%/bin/*}/lib/skein/skein-bmc" --inspect | jq -ce "., ($2)"; }
check "skein bmc add gets the inlet sensor and its limits" inspect '{}' '.inlet | .celsius == 23 and .critical_celsius == 42'
check "unless the host's tag disables it" inspect '{"sensors.inlet": "none"}' '.inlet == null'
dump() { jq -Rs '{devices: .}' fence/h.conf | "${SKEIN%/bin/*}/lib/skein/skein-bmc" --dump; }
check "a dump has the sensors" prints 'Inlet Ambient' dump
rm -r www/redfish
check "an empty dump is an error" prints 'no Redfish service' fails dump
