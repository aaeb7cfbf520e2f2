# shellcheck shell=bash disable=SC2034,SC2153,SC2154 # names shared by the parts
# config.sh - the services' configuration. Keys that are not here have OpenStack's defaults.

database_url() {
    echo "mysql+pymysql://root@localhost/$1?unix_socket=/mnt/database.sock"
}

# Services call each other as the administrator.
config_login() {
    cat <<END
auth_type = password
auth_url = $(url identity)
username = admin
password = $(<"$STATE/password")
project_name = admin
user_domain_id = default
project_domain_id = default
END
}

config_tokens() {
    cat <<END
[keystone_authtoken]
www_authenticate_uri = $(url identity)
service_token_roles_required = true
$(config_login)
END
}

config_keystone() { # TOKEN_LIFE
    cat <<END
[DEFAULT]
use_stderr = true
[database]
connection = $(database_url keystone)
[cache]
backend = dogpile.cache.memory_pickle
[catalog]
driver = templated
template_file = /mnt/etc/catalog
[identity]
password_hash_rounds = 4
[token]
expiration = $1
[fernet_tokens]
key_repository = /mnt/keys
[fernet_receipts]
key_repository = /mnt/keys
[credential]
key_repository = /mnt/keys
END
}

config_catalog() {
    local type at interface
    for type in identity compute placement image network; do
        at=$type
        [ -n "${PORT[$type]-}" ] || at=standins
        for interface in public internal; do
            echo "catalog.RegionOne.$type.${interface}URL = $(url "$at")"
        done
        echo "catalog.RegionOne.$type.name = $type"
    done
}

config_placement() {
    cat <<END
[placement_database]
connection = $(database_url placement)
$(config_tokens)
END
}

config_queue() {
    cat <<END
listeners.tcp.1 = $(<"$STATE/address"):${PORT[queue]}
distribution.listener.interface = $(<"$STATE/address")
default_user = nova
default_pass = $(<"$STATE/password")
log.console = true
log.file = false
END
}

# What all of Nova's services have.
config_nova() {
    cat <<END
[DEFAULT]
my_ip = $(<"$STATE/address")
state_path = /mnt/nova
transport_url = rabbit://nova:$(<"$STATE/password")@$(<"$STATE/address"):${PORT[queue]}/
[oslo_concurrency]
lock_path = /mnt/nova
[oslo_messaging_rabbit]
heartbeat_timeout_threshold = 0
[vnc]
enabled = false
[placement]
$(config_login)
[neutron]
$(config_login)
END
}

config_controller() {
    cat <<END
$(config_nova)
[DEFAULT]
host = controller
enabled_apis = osapi_compute
osapi_compute_listen = \$my_ip
osapi_compute_workers = 1
[api_database]
connection = $(database_url nova_api)
[database]
connection = $(database_url nova)
[wsgi]
api_paste_config = /mnt/etc/api-paste.ini
[conductor]
workers = 1
[scheduler]
workers = 1
[quota]
driver = nova.quota.NoopQuotaDriver
$(config_tokens)
# Without it, a credential with access rules is refused.
service_type = compute
# A token that is revoked is refused at once.
token_cache_time = -1
END
}

config_fake() { # HOST
    cat <<END
$(config_nova)
[DEFAULT]
host = $1
compute_driver = simulated.SimulatedDriver
END
}

# Instances lie on the lab's shared storage.
config_libvirt() { # HOST
    cat <<END
$(config_nova)
[DEFAULT]
host = $1
my_ip = 10.77.0.${1#hv}
compute_driver = libvirt.LibvirtDriver
instances_path = /srv/shared/instances
[libvirt]
virt_type = qemu
cpu_mode = custom
cpu_models = qemu64
# It is root already, and there is no sudo.
[nova_sys_admin]
helper_command = privsep-helper --config-file /mnt/etc/$1.conf
END
}

config_write() { # TOKEN_LIFE
    local host driver=fake
    ! on_lab || driver=libvirt
    config_keystone "$1" >"$STATE/etc/keystone.conf"
    config_catalog >"$STATE/etc/catalog"
    config_placement >"$STATE/etc/placement.conf"
    config_queue >"$STATE/etc/rabbitmq.conf"
    config_controller >"$STATE/etc/nova.conf"
    cp "$CACHE/root/usr/share/nova-common/api-paste.ini" "$STATE/etc/"
    for host in $(hosts); do
        "config_$driver" "$host" >"$STATE/etc/$host.conf"
    done
}
