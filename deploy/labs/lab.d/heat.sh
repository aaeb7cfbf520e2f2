# shellcheck shell=bash disable=SC2034,SC2153,SC2154 # names shared by the parts
# heat.sh - temperatures, as somebody sets them or as a model has them follow the guests.

heat_model_runs() {
    recorded "$STATE/heat" >/dev/null
}

heat_model() {
    local want=$1 inlet=$HEAT_INLET guest=5 core=20 tau=4
    shift
    while [ $# -gt 0 ]; do
        need $# "$1"
        heat_thousandths "$2" >/dev/null || usage "$1 expects a number, not '$2'"
        case $1 in
        --inlet) inlet=$2 ;;
        --per-guest) guest=$2 ;;
        --per-core) core=$2 ;;
        --tau) tau=$2 ;;
        *) usage "heat --model: unknown argument '$1'" ;;
        esac
        shift 2
    done
    [[ $want =~ ^(on|off)$ ]] || usage "heat --model must be on or off, not '$want'"
    need_lab
    stop "$STATE/heat"
    [ "$want" = on ] || return 0
    spawn "$STATE/heat" "$STATE/log/heat" /srv/lab/bin/heat /srv/lab/hosts "$inlet" "$guest" "$core" "$tau"
}

# heat_sensor HOST SENSOR WHAT
heat_sensor() {
    local host=$1 sensor=$2 what=$3 at=$STATE/hosts/$1/heat milli
    case $what in
    garbage)
        touch "$at/$sensor.pin"
        heat_write "$host" "$sensor" garbage
        ;;
    gone)
        touch "$at/$sensor.pin"
        rm -f "$(heat_file "$host" "$sensor")"
        ;;
    auto)
        rm -f "$at/$sensor.pin" "$at/$sensor.offset" "$at/factor"
        if [ "$sensor" = cpu ]; then milli=$((HEAT_CPU * 1000)); else milli=$((HEAT_INLET * 1000)); fi
        heat_model_runs || heat_write "$host" "$sensor" "$milli"
        ;;
    +*) echo "${what#+}" >"$at/$sensor.offset" ;;
    x*) echo "${what#x}" >"$at/factor" ;;
    *)
        touch "$at/$sensor.pin"
        heat_write "$host" "$sensor" "$(heat_thousandths "$what")"
        ;;
    esac
}

cmd_heat() {
    local host what sensor sensors=""
    [ $# -ge 2 ] || usage "heat expects HOST and a temperature, or --model on|off"
    if [ "$1" = --model ]; then
        shift
        heat_model "$@"
        return
    fi
    host=$1 what=$2
    shift 2
    while [ $# -gt 0 ]; do
        case $1 in
        --inlet) sensors+=" inlet" ;;
        --cpu) sensors+=" cpu" ;;
        *) usage "heat: unknown argument '$1'" ;;
        esac
        shift
    done
    need_host "$host"
    case $what in
    garbage | gone | auto) sensors=${sensors:-cpu inlet} ;;
    +* | x*)
        heat_thousandths "${what:1}" >/dev/null || usage "'$what' is not an offset or a factor"
        heat_model_runs || die "'$what' requires the thermal model: lab heat --model on"
        ;;
    *) heat_thousandths "$what" >/dev/null || usage "'$what' is not a temperature" ;;
    esac
    for sensor in ${sensors:-cpu}; do
        heat_sensor "$host" "$sensor" "$what"
    done
}
