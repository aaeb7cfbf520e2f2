# shellcheck shell=bash disable=SC2034,SC2153,SC2154 # names shared by the parts
# service.sh - the cloud's processes. Each is the first of a process namespace, so that what it has started ends with it.

# service_command SERVICE: sets `words`.
service_command() {
    local address nova=(--config-file /mnt/etc/nova.conf)
    address=$(<"$STATE/address")
    case $1 in
    database)
        words=(mariadbd --no-defaults --user=root --datadir=/mnt/database --socket=/mnt/database.sock --skip-networking
            --skip-grant-tables --innodb-log-file-size=4M --innodb-flush-method=nosync --innodb-flush-log-at-trx-commit=0
            --innodb-file-per-table=0 --innodb-use-native-aio=0 --innodb-stats-persistent=0 --debug-no-sync)
        ;;
    queue) # Erlang's port mapper listens at 127.0.0.1 too, whatever it is told: each cloud's has a port of its own.
        words=(env "ERL_EPMD_ADDRESS=$address" "ERL_EPMD_PORT=$((14400 + $(cut -d . -f 3 <<<"$address")))"
            RABBITMQ_NODENAME=nova@localhost RABBITMQ_CONFIG_FILE=/mnt/etc/rabbitmq.conf RABBITMQ_MNESIA_BASE=/mnt/queue
            RABBITMQ_LOG_BASE=/mnt/queue RABBITMQ_ENABLED_PLUGINS_FILE=/mnt/queue/plugins
            "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=+S 1 +sbwt none +sbwtdcpu none +sbwtdio none" /usr/lib/rabbitmq/bin/rabbitmq-server)
        ;;
    keystone) words=(python3 -m serve keystone "$address" "${PORT[identity]}") ;;
    placement | standins) words=(python3 -m serve "$1" "$address" "${PORT[$1]}") ;;
    api) words=(python3 -m daemon api_os_compute "${nova[@]}") ;;
    conductor | scheduler) words=(python3 -m daemon "$1" "${nova[@]}") ;;
    *) words=(python3 -m daemon compute --config-file "/mnt/etc/$1.conf") ;;
    esac
}

service_begin() {
    local service=$1 words way
    ! recorded "$STATE/run/$service" >/dev/null || die "$service is already running"
    service_command "$service"
    if is_host "$service"; then way_to "$service"; else way_to; fi
    rm -f "$STATE/ready/$service"
    setsid "${way[@]}" unshare --mount --pid --fork --kill-child --mount-proc \
        "$HERE/openstack.d/inside" "$CACHE" "$STATE" "READY=/mnt/ready/$service" "${words[@]}" \
        </dev/null >>"$STATE/log/$service" 2>&1 8<&- 9<&- &
    record "$STATE/run/$service" $!
    disown $!
}

# listens PORT
listens() {
    local way
    way_to
    # shellcheck disable=SC2016 # for the shell inside
    "${way[@]}" bash -c ': </dev/tcp/$1/$2' - "$(<"$STATE/address")" "$1" 2>/dev/null
}

service_is_ready() {
    case $1 in
    database) [ -S "$STATE/database.sock" ] ;;
    queue) listens "${PORT[queue]}" ;;
    *) [ -e "$STATE/ready/$1" ] ;;
    esac
}

service_wait() {
    local service end=$((SECONDS + PATIENCE_S))
    for service in "$@"; do
        until service_is_ready "$service"; do
            if ((SECONDS > end)) || ! recorded "$STATE/run/$service" >/dev/null; then
                die "$service did not start:"$'\n'"$(tail -n 15 "$STATE/log/$service")"
            fi
            sleep 0.2
        done
    done
}

service_start() {
    local service
    for service in "$@"; do
        service_begin "$service"
    done
    service_wait "$@"
}

# family PID: it, and all below it.
family() {
    local child
    echo "$1"
    for child in $(cat /proc/"$1"/task/*/children 2>/dev/null); do
        family "$child"
    done
}

service_stop() {
    local service pid all=""
    for service in "$@"; do
        pid=$(recorded "$STATE/run/$service") || continue
        all+=" $(family "$pid")"
        kill -9 "$pid" 2>/dev/null || : # ended just now
    done
    for pid in $all; do
        wait_gone "$pid" || die "process $pid did not stop"
    done
}

need_services() {
    local service
    [ $# -gt 0 ] || usage "a service is required"
    for service in "$@"; do
        [[ $service =~ ^(api|keystone|placement|conductor|scheduler)$ ]] || is_host "$service" ||
            usage "'$service' is not api, keystone, placement, conductor, scheduler or a host"
    done
}

cmd_start() {
    need_services "$@"
    service_start "$@"
}

cmd_stop() {
    need_services "$@"
    service_stop "$@"
}

cmd_log() {
    [ $# -eq 1 ] && [[ $1 != */* ]] && [ -f "$STATE/log/$1" ] || usage "log expects one of: $(cd "$STATE/log" && echo *)"
    cat "$STATE/log/$1"
}
