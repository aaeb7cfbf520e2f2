#include "agent/io/config/devices.h"

#include "proto/base/texts.h"

struct sensors_conf sensors_conf_of(const struct config *c)
{
    return (struct sensors_conf){.source = c->sensors_source,
                                 .inlet = null_if_empty(c->sensors_inlet),
                                 .outlet = null_if_empty(c->sensors_outlet),
                                 .cpu = null_if_empty(c->sensors_cpu),
                                 .watts = null_if_empty(c->sensors_watts),
                                 .bmc = {.bmc = c->sensors_bmc,
                                         .user = c->sensors_bmc_user,
                                         .password_file = c->sensors_bmc_password_file}};
}

int config_open_hypervisor(const struct config *config, struct manager_driver *manager,
                           struct hypervisor **ret, struct err *err)
{
    _cleanup_(freep) char *names = xasprintf("%s/bmc", config->host_dir);
    struct sensors_conf sensors_conf = sensors_conf_of(config);
    sensors_conf.bmc.cache = names;
    sensors_conf.directory = config->host_dir;
    const struct power_driver_conf power_conf = {.driver = config->power_driver,
                                                 .command = config->power_command,
                                                 .broadcast = config->power_broadcast,
                                                 .mesh = config->mesh_listen};
    struct hypervisor_conf conf = {
        .uri = config->hypervisor,
        .host = config->host,
        .hooks = config->gates_hooks,
        .fence_directory = config->fence_directory,
        .state_dir = config->host_dir,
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
    return hypervisor_open(&conf, ret, err);
}
