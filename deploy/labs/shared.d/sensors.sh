# shellcheck shell=bash disable=SC2034,SC2153,SC2154 # names shared by the parts
# sensors.sh - a host's sensors: a processor chip shaped like coretemp and a board chip with the inlet's.

HEAT_CPU=45
HEAT_INLET=24

heat_files() {
    local at=$STATE/hosts/$1/hwmon
    mkdir -p "$at"/hwmon{0,1} "$at/.bus/platform" "$at"/.devices/{coretemp.0,board.0}
    ln -sfn ../../.bus/platform "$at/.devices/coretemp.0/subsystem"
    ln -sfn ../../.bus/platform "$at/.devices/board.0/subsystem"
    ln -sfn ../.devices/coretemp.0 "$at/hwmon0/device"
    ln -sfn ../.devices/board.0 "$at/hwmon1/device"
    echo coretemp >"$at/hwmon0/name"
    echo "Package id 0" >"$at/hwmon0/temp1_label"
    echo 85000 >"$at/hwmon0/temp1_max"
    echo 100000 >"$at/hwmon0/temp1_crit"
    echo board >"$at/hwmon1/name"
    echo "Inlet Temp" >"$at/hwmon1/temp1_label"
    echo 35000 >"$at/hwmon1/temp1_max"
    echo 42000 >"$at/hwmon1/temp1_crit"
    heat_write "$1" cpu $((HEAT_CPU * 1000))
    heat_write "$1" inlet $((HEAT_INLET * 1000))
}

heat_file() {
    case $2 in
    cpu) echo "$STATE/hosts/$1/hwmon/hwmon0/temp1_input" ;;
    inlet) echo "$STATE/hosts/$1/hwmon/hwmon1/temp1_input" ;;
    esac
}

# heat_write HOST SENSOR TEXT: in one act, as a reader may come at any time.
heat_write() {
    local file fresh
    file=$(heat_file "$1" "$2")
    fresh=$STATE/hosts/$1/hwmon/.fresh.$2
    echo "$3" >"$fresh"
    mv "$fresh" "$file"
}

# heat_thousandths CELSIUS: 71.25 -> 71250
heat_thousandths() {
    [[ $1 =~ ^(-?)([0-9]{1,4})(\.([0-9]{1,3}))?$ ]] || return 1
    local part=${BASH_REMATCH[4]}000
    echo "${BASH_REMATCH[1]}$((10#${BASH_REMATCH[2]} * 1000 + 10#${part:0:3}))"
}
