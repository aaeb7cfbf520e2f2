#!/usr/bin/env bash
# Air and power from a machine's BMC: OpenIPMI's simulator plays one, on loopback. An agent follows what it measures; one that is
# silent costs its own readings.
#
# needs: simulated curl ipmi_sim
# duration: 33
set -eu
. "$(dirname "$0")/../lib/lib.sh"

PORT=$((20000 + $$ % 20000)) SKEIN=${SKEIN_BUILD:-$REPO/build}/bin/skein
mkdir -p "$WORK/bmc" "$WORK/state/bmc"

# sensor NUMBER ENTITY TYPE UNIT FILE NAME [EVENTS]: of the BMC, with the value that the file has; with EVENTS a discrete
# one that reads 100. A full sensor record, IPMI 2.0 table 43-1.
records=0
sensor() {
    local name=$6 body byte
    records=$((records + 1))
    body=(0x20 0 "$1" "$2" 1 0x7f 0x68 "$3" "${7:-1}" 0 0 0 0 0x18 0x18 0 "$4" 0 0 1 0 0 0 0 0 0 0 0 0 0xff 0 0xff 90 80 0 0 0 1 1 0 0 0
        $((0xc0 | ${#name})))
    for byte in $(printf %s "$name" | od -An -tu1); do body+=("$byte"); done
    echo "main_sdr_add 0x20 $records 0 0x51 1 ${#body[@]} ${body[*]}"
    if [ $# -gt 6 ]; then
        echo "sensor_add 0x20 0 $1 $3 $7"
        echo "sensor_set_value 0x20 0 $1 100 0"
    else
        echo "sensor_add 0x20 0 $1 $3 1 poll 200 file \"$WORK/bmc/$5\""
    fi
    echo "sensor_set_event_support 0x20 0 $1 enable scanning per-state 000000000000000 000000000000000 000000000000000 000000000000000"
}

{
    echo "mc_setbmc 0x20"
    echo "mc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x0002a2 0x0100"
    sensor 4 7 1 1 inlet "Inlet Temp"
    sensor 9 7 0x0b 6 watts "Pwr Consumption"
    sensor 10 7 3 6 - "Power Meter" 9
    sensor 11 16 1 1 inlet "Riser Inlet"
    sensor 12 10 8 0 - "PS2 Status" 0x6f
    echo "sensor_set_bit 0x20 0 12 1 1 0" # "failure detected"
    echo "mc_enable 0x20"
} >"$WORK/bmc/commands"
cat >"$WORK/bmc/lan" <<END
name "bmc"
set_working_mc 0x20
  startlan 1
    addr 127.0.0.1 $PORT
    priv_limit user
    allowed_auths_callback none md5
    allowed_auths_user none md5
    allowed_auths_operator none md5
    allowed_auths_admin none md5
    guid a123456789abcdefa123456789abcdef
  endlan
  user 1 true "" "secret" user 10 none md5
  user 2 true "reader" "secret" user 10 none md5
END
cat >"$WORK/agent.conf" <<END
cluster = "c"; host = "h"; state_dir = "$WORK/state";
mesh = { listen = "127.0.0.1:$PORT"; }; raft = { voters = ["h"]; };
api = { listen = "127.0.0.1:$((PORT + 1))"; socket = "$WORK/agent.sock"; };
tls = { directory = "$WORK/host/skein"; }; hypervisor = "libvirt:test:///default"; policies = { active = [ ]; };
sensors = { bmc = "127.0.0.1:$PORT"; bmc_user = "reader"; bmc_password_file = "$WORK/bmc/password"; };
END
echo secret >"$WORK/bmc/password"
echo 23 >"$WORK/bmc/inlet"
echo 180 >"$WORK/bmc/watts"
mkdir "$WORK/bmc/state"
ipmi_sim -c "$WORK/bmc/lan" -f "$WORK/bmc/commands" -s "$WORK/bmc/state" -n </dev/null >"$WORK/bmc/log" 2>&1 &
bmc=$!
at_exit kill -9 "$bmc"

reads() { # JQ
    "$SKEIN" sensors --config "$WORK/agent.conf" -o json >"$WORK/said"
    cat "$WORK/said"
    jq -e "$1" "$WORK/said"
}

check "the BMC tells air and power" wait_until 10 reads '.inlet_celsius == 23 and .watts == 180'
check "a discrete sensor tells its watts" reads '.sensors[] | select(.label == "System Board Power Meter") | .watts == 100'
check "a long label is whole, and has its threshold" \
    reads '.sensors[] | select(.label == "System Internal Expansion Board Riser Inlet") | .max == 80 and .of == null'
check "a failed power supply is named" reads '.failed_parts | contains("PS2 Status")'
echo 31 >"$WORK/bmc/inlet"
check "and what has changed" wait_until 10 reads '.inlet_celsius == 31'
check "people see where it comes from" prints "bmc/System Board Inlet Temp" "$SKEIN" sensors --config "$WORK/agent.conf"

"$SKEIN" init --cluster c --directory "$WORK/pki" >/dev/null
"$SKEIN" cert issue --directory "$WORK/pki" --host h --agent-only --out "$WORK/host" >/dev/null
"$SKEIN-agent" -c "$WORK/agent.conf" 2>"$WORK/agent.log" &
agent=$!
at_exit kill "$agent"

knows() { # JQ: of the host, as policies get it
    curl -sf --unix-socket "$WORK/agent.sock" http://skein/v1/snapshot | jq '.hosts[0]' >"$WORK/known"
    jq -c '{observed_at, temperature, power}' "$WORK/known"
    jq -e "$1" "$WORK/known"
}

follows() { # CELSIUS WATTS
    local began=$SECONDS
    echo "$1" >"$WORK/bmc/inlet"
    echo "$2" >"$WORK/bmc/watts"
    check "the agent follows to $1 degrees and $2 W" wait_until 45 knows ".temperature.inlet_celsius == $1 and .power.watts == $2"
    note "after $((SECONDS - began)) s"
}

follows 31 180
follows 39 240 # right after an answer, and a leap, which is believed only when it lasts
kill -STOP "$bmc"
check "one that is silent tells nothing, and holds nobody for long" timeout 30 "$SKEIN" sensors --config "$WORK/agent.conf"
check "which is unknown" reads '.inlet_celsius == null'
check "the agent says so" wait_until 20 grep -q "the BMC is not responding" "$WORK/agent.log"
check "and goes on observing its host" wait_until 5 knows ".observed_at > \"$(date -u +%FT%T)\""
kill -CONT "$bmc"
follows 36 120
echo wrong >"$WORK/bmc/password"
check "nor does one that refuses" reads '.inlet_celsius == null'
