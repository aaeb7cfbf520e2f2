#include "agent/io/config/devices.h"

#include <netdb.h>

#include "agent/io/config/libvirt_conf.h"
#include "proto/base/log.h"
#include "proto/base/texts.h"

char *config_migration_address(const struct config *config)
{
    char host[256];
    bool libvirt = starts_with(config->hypervisor, "libvirt:");
    if (config->migration_address[0] != '\0' || !libvirt ||
        !libvirt_setting(LIBVIRT_CONF_DIRECTORY, "qemu.conf", "migration_host", host, sizeof host))
        return xstrdup(config->migration_address);
    bool bracket = host[0] == '[';
    return xasprintf("%.*s", (int)strcspn(host + bracket, "]"), host + bracket);
}

/* What a firewall understands of an address that may be a name; "" where it is unknown. Debian's
 * /etc/hosts maps a host's own name to 127.0.1.1, from which nothing comes. */
static char *numeric(const char *address)
{
    char text[NI_MAXHOST] = "";
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *list = NULL;
    int rc = address[0] != '\0' ? getaddrinfo(address, NULL, &hints, &list) : 0;
    for (const struct addrinfo *a = list; a != NULL && text[0] == '\0'; a = a->ai_next) {
        rc = getnameinfo(a->ai_addr, a->ai_addrlen, text, sizeof text, NULL, 0, NI_NUMERICHOST);
        if (starts_with(text, "127.") || strcmp(text, "::1") == 0) {
            text[0] = '\0';
            rc = EAI_NONAME;
        }
    }
    if (list != NULL)
        freeaddrinfo(list);
    if (rc != 0)
        log_warn("cannot resolve migration address %s: %s; other hosts' firewalls will accept "
                 "migrations only from this host's mesh address",
                 address, gai_strerror(rc));
    return xstrdup(text);
}

char *config_source_addresses(const struct config *config)
{
    _cleanup_(freep) char *address = config_migration_address(config), *own = numeric(address);
    const char *mesh = config->mesh_listen, *colon = strrchr(mesh, ':');
    bool bracket = mesh[0] == '[';
    int len = (int)(colon - mesh) - 2 * bracket;
    return xasprintf("%s%s%.*s", own, own[0] != '\0' ? " " : "", len, mesh + bracket);
}

struct sensors_conf sensors_conf_of(const struct config *c)
{
    return (struct sensors_conf){.source = c->sensors_source,
                                 .inlet = null_if_empty(c->sensors_inlet),
                                 .outlet = null_if_empty(c->sensors_outlet),
                                 .cpu = null_if_empty(c->sensors_cpu),
                                 .watts = null_if_empty(c->sensors_watts),
                                 .bmc = {.bmc = c->sensors_bmc,
                                         .user = c->sensors_bmc_user,
                                         .password_file = c->sensors_bmc_password_file,
                                         .record_directory = c->fence_directory,
                                         .host = c->host}};
}

int config_open_hypervisor(const struct config *config, const struct hypervisor_program *program,
                           struct manager_driver *manager, struct hypervisor **ret, struct err *err)
{
    _cleanup_(freep) char *names = xasprintf("%s/bmc", config->host_dir);
    _cleanup_(freep) char *migration_address = config_migration_address(config);
    _cleanup_(freep) char *addresses = config_source_addresses(config);
    addresses[strcspn(addresses, " ")] = '\0';
    struct sensors_conf sensors_conf = sensors_conf_of(config);
    sensors_conf.bmc.cache = names;
    sensors_conf.directory = config->host_dir;
    const struct power_driver_conf power_conf = {.driver = config->power_driver,
                                                 .command = config->power_command,
                                                 .mac = config->power_mac,
                                                 .broadcast = config->power_broadcast,
                                                 .mesh = config->mesh_listen,
                                                 .devices = config->fence_directory};
    struct hypervisor_conf conf = {
        .uri = config->hypervisor,
        .host = config->host,
        .hooks = config->gates_hooks,
        .fence_directory = config->fence_directory,
        .state_dir = config->host_dir,
        .migration_ip = addresses,
        .migration_address = migration_address,
        .firewall_ports = strcmp(config->firewall, "nft") == 0 ? config->migration_ports : NULL,
        .manager = manager,
    };
    if (conf.firewall_ports == NULL && starts_with(config->hypervisor, "libvirt:"))
        firewall_remove();
    if (sensors_open(&sensors_conf, &conf.sensors, err) < 0) {
        if (manager != NULL)
            manager->ops->close(manager);
        return -(int)err->code;
    }
    conf.power = power_driver_new(&power_conf);
    return hypervisor_open_in(program, &conf, ret, err);
}
