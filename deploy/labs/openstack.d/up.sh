# shellcheck shell=bash disable=SC2034,SC2153,SC2154 # names shared by the parts
# up.sh - a cloud's beginning, its end, and what can be seen of it.

MAX_HOSTS=20

# In a folder that others can write to, another's link or folder of that name must not be taken for ours.
lock_cloud() {
    mkdir -p "$ROOT"
    [ -O "$ROOT" ] && [ ! -L "$ROOT" ] || die "$ROOT is owned by another user: choose another directory with SKEIN_OPENSTACK_ROOT"
    take_lock "$STATE"
    chmod 700 "$STATE"
}

# An address of loopback that no cloud has, also while its services are stopped: its database's record stands for it.
choose_address() {
    local n file
    exec 8<"$CACHE"
    flock -w 900 8 || die "another cloud has locked $CACHE"
    for ((n = 1; n < 255; n++)); do
        file=$CACHE/addresses/$n
        ! recorded "$file" >/dev/null || continue
        mkdir -p "$CACHE/addresses"
        cp "$STATE/run/database" "$file"
        exec 8<&-
        echo "127.63.$n.1" >"$STATE/address"
        return
    done
    die "no address of 127.63.0.0/16 is free"
}

# Migrates the databases, once on a machine.
seed_make() {
    local nova=(nova-manage --config-file /mnt/etc/nova.conf) keystone=(keystone-manage --config-file /mnt/etc/keystone.conf)
    echo "openstack: creating the databases in $CACHE/seed (first run only)" >&2
    mkdir "$STATE/database"
    mkdir -m 700 "$STATE/keys"
    tr -d '\n-' </proc/sys/kernel/random/uuid >"$STATE/password"
    config_write 3600
    service_start database
    sql "$(printf 'CREATE DATABASE %s CHARACTER SET utf8;' keystone placement nova_api nova nova_cell0)"
    # The cell's transport URL is a template, which each cloud fills from its own nova.conf.
    {
        inside "${keystone[@]}" db_sync &&
            inside "${keystone[@]}" fernet_setup --keystone-user root --keystone-group root &&
            inside "OS_BOOTSTRAP_PASSWORD=$(<"$STATE/password")" "${keystone[@]}" bootstrap &&
            inside placement-manage --config-file /mnt/etc/placement.conf db sync &&
            inside "${nova[@]}" api_db sync &&
            inside "${nova[@]}" cell_v2 map_cell0 --database_connection "$(database_url nova_cell0)" &&
            inside "${nova[@]}" cell_v2 create_cell --name cell1 --transport-url '{scheme}://{username}:{password}@{hostname}:{port}/' &&
            inside "${nova[@]}" db sync
    } >"$STATE/log/seed" 2>&1 || die "cannot create the databases:"$'\n'"$(tail -n 15 "$STATE/log/seed")"
    sql SHUTDOWN
    while recorded "$STATE/run/database" >/dev/null; do sleep 0.1; done
    rm -rf "$CACHE/seed.new"
    mkdir -m 700 "$CACHE/seed.new"
    mv "$STATE"/{database,keys,password} "$CACHE/seed.new/"
    mv "$CACHE/seed.new" "$CACHE/seed"
}

seed_copy() {
    exec 8<"$CACHE"
    flock -w 900 8 || die "another cloud has locked $CACHE"
    [ -d "$CACHE/seed" ] || seed_make
    exec 8<&-
    cp -a "$CACHE/seed/." "$STATE/"
}

# give_libvirtd LAB HOST: it is set as by Nova's defaults. Other hosts reach it by plain TCP, and no agent does by TLS.
give_libvirtd() {
    "$HERE/lab" --lab "$1" exec "$2" sed -i -e 's/^listen_tcp = .*/listen_tcp = 1/; s/^auth_tls = .*/auth_tcp = "none"/' \
        -e 's/^tls_allowed_dn_list = .*/tls_allowed_dn_list = [ "CN=nobody" ]/' /etc/libvirt/libvirtd.conf
    "$HERE/lab" --lab "$1" kill "$2" libvirtd
    "$HERE/lab" --lab "$1" start "$2" libvirtd
}

# take_lab NAME: its hosts are the computes.
take_lab() {
    local lab host
    lab=$("$HERE/lab" --lab "$1" status -o json)
    [ "$(jq .up <<<"$lab")" = true ] || die "lab '$1' is not up"
    jq -r .state <<<"$lab" >"$STATE/lab"
    jq -r '.hosts[].name' <<<"$lab" >"$STATE/hosts"
    mkdir -p "$(<"$STATE/lab")/shared/instances"
    echo 10.77.0.254 >"$STATE/address"
    for host in $(hosts); do
        give_libvirtd "$1" "$host" 9<&-
    done
}

start_services() {
    local all
    mapfile -t all < <(hosts)
    service_begin queue
    service_start keystone placement standins
    service_wait queue
    service_begin conductor
    service_begin scheduler
    service_begin api
    # What `nova-manage cell_v2 discover_hosts` would enter afterwards.
    sql "$(printf "INSERT INTO nova_api.host_mappings (host, cell_id) SELECT '%s', id FROM nova_api.cell_mappings WHERE name = 'cell1';" "${all[@]}")"
    credential_make
    service_wait conductor
    service_start "${all[@]}"
    service_wait scheduler api
}

cmd_up() {
    local count="" lab="" life=3600
    while [ $# -gt 0 ]; do
        [[ $1 =~ ^--(hosts|lab|token-life)$ ]] || usage "up: unknown argument '$1'"
        need $# "$1"
        case $1 in
        --hosts) count=$2 ;;
        --lab) lab=$2 ;;
        --token-life) need_token_life "$2" && life=$2 ;;
        esac
        shift 2
    done
    if [ -n "$lab" ]; then
        [ -z "$count" ] || usage "--hosts cannot be combined with --lab"
    elif ! is_number "$count" || ((count < 1 || count > MAX_HOSTS)); then
        usage "up expects --hosts 1 to $MAX_HOSTS, or --lab NAME"
    fi
    [ -e "$CACHE/unpacked" ] || impossible "OpenStack is missing (deploy/install-packages --profile openstack installs it)"
    lock_cloud
    ! recorded "$STATE/run/database" >/dev/null || die "cloud '$NAME' is already up"
    clear_cloud # what one that was cut short has left
    trap up_failed EXIT
    trap 'exit 130' INT TERM HUP
    mkdir "$STATE"/{etc,images,lib,log,nova,queue,ready,run}
    cp "$HERE"/openstack.d/*.py "$REPO"/proto/{sim,skein}.proto "$STATE/lib/"
    inside protoc --proto_path=lib --python_out=lib sim.proto skein.proto
    if [ -n "$lab" ]; then
        take_lab "$lab"
    else
        seq -f 'hv%.0f' "$count" >"$STATE/hosts"
        echo 127.63.0.1 >"$STATE/address" # until it has its own; nothing listens here
    fi
    seed_copy
    service_start database
    on_lab || choose_address
    config_write "$life"
    start_services
    trap - EXIT
}

# What failed has said why; a half-made cloud is of no use to anybody.
up_failed() {
    trap - EXIT
    trap '' INT TERM HUP
    end_cloud
    exit 1
}

clear_cloud() {
    local all
    mapfile -t all < <(ls "$STATE/run" 2>/dev/null)
    service_stop "${all[@]}"
    find "$STATE" -xdev -mindepth 1 -delete
}

end_cloud() {
    clear_cloud
    rmdir "$STATE"
    rmdir --ignore-fail-on-non-empty "$ROOT"
}

cmd_down() {
    [ $# -eq 0 ] || usage "down takes no arguments"
    [ -d "$STATE" ] || return 0
    lock_cloud
    end_cloud
}

cmd_status() {
    local file json
    json=$(for file in "$STATE"/run/*; do
        echo "{\"${file##*/}\": $(recorded "$file" >/dev/null && echo true || echo false)}"
    done | jq -s --arg name "$NAME" --arg state "$STATE" --arg identity "$(url identity)" --arg compute "$(url compute)" \
        '{name: $name, state: $state, identity: $identity, compute: $compute, services: add}')
    ! json_wanted "$@" || { echo "$json" && return; }
    jq -r '"Keystone\t\(.identity)", "Nova\t\(.compute)", "credential\t\(.state)/clouds.yaml",
        (.services | to_entries[] | "\(.key)\t\(if .value then "on" else "off" end)")' <<<"$json" | column -t -s $'\t'
}
