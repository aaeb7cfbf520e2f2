# shellcheck shell=bash disable=SC2034,SC2153,SC2154 # names shared by the parts
# server.sh - servers, and the simulated world in which those of fake hypervisors are seen.

# image_add FILE MEMBERS: prints its UUID. MEMBERS, a JSON object, are those that differ from a raw disk's.
image_add() {
    local id
    id=$(</proc/sys/kernel/random/uuid)
    cp "$1" "$STATE/images/$id"
    jq -n --arg id "$id" --argjson size "$(stat -c %s "$1")" --argjson more "$2" '{id: $id, name: "guest", size: $size,
        status: "active", visibility: "public", disk_format: "raw", container_format: "bare", min_disk: 0, min_ram: 0} + $more' \
        >"$STATE/images/$id.json"
    echo "$id"
}

# image_for CMDLINE: an empty disk, and in a lab the kernel of its guests.
image_for() {
    local more='{}' kernel
    if on_lab; then
        kernel=$(image_add "$(<"$STATE/lab")/shared/kernel/guest.elf" '{"disk_format": "aki", "container_format": "aki"}')
        more=$(jq -n --arg kernel "$kernel" --arg line "$1" '{kernel_id: $kernel, os_command_line: $line}')
    fi
    truncate -s 1M "$STATE/images/empty"
    image_add "$STATE/images/empty" "$more"
}

# server_wait UUID: until it is built.
server_wait() {
    local end=$((SECONDS + PATIENCE_S)) server
    while server=$(call compute GET "/servers/$1"); do
        case $(jq -r .server.status <<<"$server") in
        ACTIVE) return ;;
        ERROR) die "server $1 was not built: $(jq -r .server.fault.message <<<"$server")" ;;
        esac
        ((SECONDS < end)) || die "server $1 is still being built"
        sleep 0.5
    done
    exit 1
}

server_add() {
    local name=${1-} host="" memory=2048 vcpus=1 group="" line="" flavor image id
    [[ $name =~ ^[A-Za-z0-9][A-Za-z0-9_.-]{0,62}$ ]] || usage "server add expects a name of letters, digits, . _ -"
    ! on_lab || memory=64
    shift
    while [ $# -gt 0 ]; do
        [[ $1 =~ ^--(host|group|memory|vcpus|dirty|wset)$ ]] || usage "server add: unknown argument '$1'"
        need $# "$1"
        case $1 in
        --host) host=$2 ;;
        --group) group=$2 ;;
        *) is_number "$2" || usage "$1 expects a number, not '$2'" ;;&
        --memory) memory=$2 ;;
        --vcpus) vcpus=$2 ;;
        --dirty | --wset) line+=" ${1#--}=$2" ;;
        esac
        shift 2
    done
    is_host "$host" || usage "server add expects --host and one of: $(hosts | xargs)"
    [ -z "$line" ] || on_lab || usage "--dirty and --wset work only in a cloud that was started with --lab"
    flavor=$(call compute POST /flavors "{\"flavor\": {\"name\": \"$name-$$\", \"ram\": $memory, \"vcpus\": $vcpus, \"disk\": 1}}" | jq -r .flavor.id)
    image=$(image_for "name=$name$line")
    id=$(call compute POST /servers "$(jq -n --arg name "$name" --arg host "$host" --arg flavor "$flavor" --arg image "$image" --arg group "$group" '
        {server: {name: $name, host: $host, flavorRef: $flavor, imageRef: $image, networks: "none"}} +
        if $group == "" then {} else {"os:scheduler_hints": {group: $group}} end')" | jq -r .server.id)
    server_wait "$id"
    echo "$id"
}

servers_json() {
    call compute GET '/servers/detail?all_tenants=1' | jq '[.servers[] | {name, uuid: .id, domain: ."OS-EXT-SRV-ATTR:instance_name",
        host: ."OS-EXT-SRV-ATTR:host", status, task: ."OS-EXT-STS:task_state", vcpus: .flavor.vcpus, memory_mib: .flavor.ram}] | sort_by(.name)'
}

server_list() {
    ! json_wanted "$@" || { servers_json && return; }
    servers_json | jq -r '["NAME", "UUID", "DOMAIN", "HOST", "STATUS", "TASK"], (.[] | [.name, .uuid, .domain, .host, .status, .task] | map(. // "-"))
        | @tsv' | column -t -s $'\t'
}

cmd_server() {
    [[ ${1-} =~ ^(add|list)$ ]] || usage "server expects add or list"
    "server_$1" "${@:2}"
}

# Servers have the names that Nova gives to domains, and use half of their processors.
cmd_snapshot() {
    local servers
    [ $# -eq 0 ] || usage "snapshot takes no arguments"
    servers=$(servers_json)
    call compute GET /os-hypervisors/detail | jq --argjson servers "$servers" '{schema: "skein.snapshot/1", taken_at: (now | todate),
        hosts: [.hypervisors[] | {name: .service.host, state: "up", libvirt: "9.0.0",
            cpu: {cores: .vcpus}, memory: {total_mib: .memory_mb}}] | sort_by(.name),
        vms: [$servers[] | select(.host) | {name: .domain, uuid, host, vcpus, memory_mib, cpu_used_cores: (.vcpus / 2),
            state: (if .status == "SHUTOFF" then "stopped" else "running" end), manager: "OpenStack Nova"}]}'
}

cmd_attach() {
    [ $# -eq 1 ] && [ -S "$1" ] || usage "attach expects the socket of a skein-sim"
    ! on_lab || die "cloud '$NAME' uses real hypervisors; attach works only with fake ones"
    ln -sfn "$(readlink -f "$1")" "$STATE/world.sock"
}
