# shellcheck shell=bash
# bmcs.sh - simulated BMCs with the user fencer and the password lab-secret. Source lib.sh first.
#
# Each BMC has a directory with the program `chassis`, which answers "get power" and obeys "set power 0|1".

# Like a BMC's own certificate, this one is self-signed and does not name its address.
new_bmc_certificate() { # DIRECTORY
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=bmc -keyout "$1/tls.key" -out "$1/tls.crt" 2>/dev/null
    cat "$1/tls.key" "$1/tls.crt" >"$1/tls.pem"
}

# start_bmc ipmi|redfish DIRECTORY ADDRESS PORT [WRAPPER...]
start_bmc() {
    local directory=$2 server
    if [ "$1" = ipmi ]; then
        (. "$REPO/deploy/labs/lab.d/bmc.sh" && bmc_files "$directory" "$3" "$directory/chassis")
        sed -i "s/ 623\$/ $4/" "$directory/lan.conf"
        server=(ipmi_sim -c "$directory/lan.conf" -f "$directory/commands" -s "$directory/state" -n)
    else
        new_bmc_certificate "$directory"
        server=(python3 "$E2E/lib/redfish_bmc.py" "$3" "$4" "$directory" fencer:lab-secret)
    fi
    "${@:5}" "${server[@]}" </dev/null >>"$directory/log" 2>&1 &
    at_exit kill -9 $!
    disown
}

# add_machine_bmc MACHINE ipmi|redfish PORT: a BMC at 192.0.2.20N for the machine hvN of machines.sh.
# Each power command adds a line such as "ipmi off" to $WORK/switched.
add_machine_bmc() {
    local own=$WORK/$2-$1 address=192.0.2.20${1#hv} site
    read -r site _ <"$SKEIN_MACHINES_ROOT/init"
    # The BMCs' addresses are on the bridge, whose MAC address would otherwise change when a machine boots.
    nsenter -t "$site" -n ip link set lan address 02:00:00:00:00:01
    nsenter -t "$site" -n ip addr replace "$address/24" dev lan
    mkdir "$own"
    cat >"$own/chassis" <<END
#!/bin/sh
case "\$*" in
"get power") if "$REPO/deploy/machines" in $1 true 2>/dev/null; then echo power:1; else echo power:0; fi ;;
"set power 0") echo "$2 off" >>"$WORK/switched"; "$REPO/deploy/machines" power $1 off </dev/null >>"$own/log" 2>&1 & ;;
"set power 1") echo "$2 on" >>"$WORK/switched"; "$REPO/deploy/machines" power $1 on </dev/null >>"$own/log" 2>&1 & ;;
esac
END
    chmod +x "$own/chassis"
    start_bmc "$2" "$own" "$address" "$3" nsenter -t "$site" -n
}
