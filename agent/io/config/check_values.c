#include "agent/io/config/check_values.h"

#include <arpa/inet.h>
#include <strings.h>
#include <sys/un.h>

#include "agent/core/orders/admin.h"
#include "agent/io/hypervisor/power_driver.h"
#include "planner/core/model/defects.h"
#include "proto/base/endpoint.h"
#include "proto/base/quantity.h"
#include "proto/codec.h"
#include "proto/json_read.h"

/* An overcommit factor this large probably means that the operator entered a percentage. */
#define MEMORY_OVERCOMMIT_UNUSUAL 10
#define CPU_OVERCOMMIT_UNUSUAL 100

static int check_one_of(const char *key, const char *value, const char *const *choices,
                        struct err *err)
{
    if (texts_contain(choices, value))
        return 0;
    const char *near = nearest_word(value, choices);
    _cleanup_(buf_done) struct buf all = {0};
    for (const char *const *choice = choices; *choice != NULL; choice++) {
        buf_addf(&all, "%s%s", all.len > 0 ? ", " : "", *choice);
        if (value[0] != '\0' && starts_with(*choice, value))
            near = *choice;
    }
    if (near == NULL)
        return err_set(err, ERR_INVALID, "%s: \"%s\" is not a valid value; use one of: %s", key,
                       value, all.data);
    return err_set(err, ERR_INVALID, "%s: \"%s\" is not a valid value; did you mean \"%s\"?", key,
                   value, near);
}

static int check_address(const char *key, const char *value, struct err *err)
{
    if (endpoint_is_valid(value))
        return 0;
    return err_set(err, ERR_INVALID, "%s: \"%s\" is not an address like 10.77.0.1:7440", key,
                   value);
}

static int check_host(const char *key, const char *name, struct err *err)
{
    if (consists_of(name, LETTERS DIGITS "-._", 64))
        return 0;
    return err_set(
        err, ERR_INVALID,
        "%s: \"%s\" must consist of 1 to 64 letters, digits, dots, dashes and underscores", key,
        name);
}

/* Parameters are for the policies that the file names, and the drains', which need not be. */
static int check_params(const struct config *c, struct err *err)
{
    _cleanup_(freep) const char **names = xcalloc(c->n_policies_active + 2, sizeof *names);
    for (size_t i = 0; i < c->n_policies_active; i++)
        names[i] = c->policies_active[i];
    names[c->n_policies_active] = ADMIN_DRAIN_POLICY;
    JSON_EACH (item, c->policies_params) {
        struct err why;
        if (check_one_of("policies.params", text_at(item, "name"), names, &why) < 0)
            return err_set(err, why.code,
                           "%s (the key is obsolete; remove it, and use skein policy auto --param)",
                           why.msg);
    }
    return 0;
}

static int check_power(const struct config *c, struct err *err)
{
    static const char *const drivers[] = {"off", "bmc", "suspend", "command", NULL};
    static const char *const standby[] = {"allowed", "never", NULL};
    unsigned char address[4];
    int rc;
    if ((rc = check_one_of("power.driver", c->power_driver, drivers, err)) < 0 ||
        (rc = check_one_of("power.standby", c->power_standby, standby, err)) < 0)
        return rc;
    bool wanted = strcmp(c->power_driver, "command") == 0 || c->power_command[0] != '\0';
    if (wanted && c->power_command[0] != '/')
        return err_set(err, ERR_INVALID, "power.command: must be the absolute path of a program");
    if (c->power_mac[0] != '\0' && power_driver_mac(c->power_mac, NULL, err) < 0)
        return err_wrap(err, "power.mac");
    if (inet_pton(AF_INET, c->power_broadcast, address) != 1)
        return err_set(err, ERR_INVALID, "power.broadcast: \"%s\" is not an IPv4 address",
                       c->power_broadcast);
    return 0;
}

static int check_fixed_defects(const struct config *c, struct err *err)
{
    const char *names[DEFECT_COUNT + 1] = {0};
    size_t n = 0;
    for (enum defect_id id = 0; id < DEFECT_COUNT; id++)
        if (defect_get(id)->name != NULL)
            names[n++] = defect_get(id)->name;
    for (size_t i = 0; i < c->n_migration_fixed_defects; i++)
        if (check_one_of("migration.fixed_defects", c->migration_fixed_defects[i], names, err) < 0)
            return -(int)err->code;
    return 0;
}

static int check_migration(const struct config *c, struct err *err)
{
    bool needs_ports = c->migration_ports[0] != '\0' || strcmp(c->firewall, "off") != 0;
    if (needs_ports && !port_range_is_valid(c->migration_ports))
        return err_set(err, ERR_INVALID,
                       "migration.ports: \"%s\" is not a port range such as 49152-49215",
                       c->migration_ports);
    if (c->migration_address[0] != '\0' && !address_is_ip_or_dns_name(c->migration_address))
        return err_set(err, ERR_INVALID,
                       "migration.address: \"%s\" must be an IP address or a DNS name, without "
                       "a scheme, port or prefix length",
                       c->migration_address);
    return check_fixed_defects(c, err);
}

/* A firewall knows addresses and ports, no names. */
static int check_firewall(const struct config *c, struct err *err)
{
    if (strcmp(c->firewall, "off") == 0)
        return 0;
    if (!starts_with(c->hypervisor, "libvirt:"))
        return err_set(err, ERR_INVALID,
                       "firewall: must be \"off\" unless the hypervisor is libvirt");
    if (c->migration_address[0] != '\0' && !address_is_ip(c->migration_address))
        return err_set(
            err, ERR_INVALID,
            "migration.address: \"%s\" must be an IP address when the firewall is enabled",
            c->migration_address);
    return 0;
}

/* The others are told to dial it. */
static int check_mesh_listen(const struct config *c, struct err *err)
{
    int rc = check_address("mesh.listen", c->mesh_listen, err);
    bool any = starts_with(c->mesh_listen, "0.0.0.0:") || starts_with(c->mesh_listen, "[::]:");
    if (rc == 0 && any)
        return err_set(err, ERR_INVALID,
                       "mesh.listen: \"%s\" is a wildcard address; specify the address at "
                       "which the other hosts reach this host",
                       c->mesh_listen);
    return rc;
}

/* Validates a listen address, which may be an IPv6 address without brackets or with a zone. */
static int check_listen(const char *key, const char *value, struct err *err)
{
    const char *colon = strrchr(value, ':'), *start = value + (value[0] == '[');
    int64_t port;
    if (value[0] == '\0')
        return 0;
    _cleanup_(freep) char *ip = strndup(start, colon != NULL ? (size_t)(colon - start) : 0);
    ip[strcspn(ip, "%]")] = '\0';
    if (address_is_ip(ip) && quantity_parse_count(colon + 1, 0, UINT16_MAX, &port))
        return 0;
    return err_set(err, ERR_INVALID, "%s: \"%s\" is not an IP address and port like 0.0.0.0:7443",
                   key, value);
}

static int check_servers(const struct config *c, struct err *err)
{
    const size_t socket_max = sizeof((struct sockaddr_un){0}).sun_path - 1;
    int rc;
    if ((rc = check_listen("api.listen", c->api_listen, err)) < 0 ||
        (rc = check_listen("issuer.listen", c->issuer_listen, err)) < 0)
        return rc;
    if (strlen(c->api_socket) > socket_max)
        return err_set(err, ERR_INVALID, "api.socket: the path is longer than %zu bytes",
                       socket_max);
    bool api_collides = strcmp(c->api_listen, c->mesh_listen) == 0;
    if (api_collides ||
        (c->issuer_listen[0] != '\0' && (strcmp(c->issuer_listen, c->mesh_listen) == 0 ||
                                         strcmp(c->issuer_listen, c->api_listen) == 0)))
        return err_set(err, ERR_INVALID,
                       "mesh.listen, api.listen and issuer.listen need different ports");
    return config_check_issuers(c, err);
}

int config_check_issuers(const struct config *c, struct err *err)
{
    for (size_t i = 0; i < c->n_issuer_from; i++)
        if (!address_is_host_port(c->issuer_from[i]))
            return err_set(err, ERR_INVALID,
                           "issuer.from: expected a list of HOST:PORT, but found \"%.64s\"",
                           c->issuer_from[i]);
    return 0;
}

/* Checks a value that is sent to other agents, which drop any message with invalid text. */
static int check_sent_text(const char *key, const char *text, struct err *err)
{
    if (codec_text_ok(text, CODEC_NAME_MAX))
        return 0;
    return err_set(err, ERR_INVALID,
                   "%s: must be UTF-8 text of at most %d bytes without control characters; "
                   "save the file as UTF-8",
                   key, CODEC_NAME_MAX);
}

static int check_sent_texts(const struct config *c, struct err *err)
{
    int rc = check_sent_text("failure_domain", c->failure_domain, err);
    if (rc == 0)
        rc = check_sent_text("power.segment", c->power_segment, err);
    for (size_t i = 0; rc == 0 && i < c->n_tags; i++) {
        _cleanup_(freep) char *key = xasprintf("tags.%.64s", c->tags[i].key);
        rc = check_sent_text(key, c->tags[i].key, err);
        if (rc == 0)
            rc = check_sent_text(key, c->tags[i].value, err);
    }
    for (size_t i = 0; rc == 0 && i < c->n_manager_hosts; i++)
        rc = check_sent_text("manager.hosts", c->manager_hosts[i], err);
    return rc;
}

/* Validates a host name, and refuses one that differs from this host's name only in case. */
int config_check_member(const struct config *c, const char *key, const char *name, struct err *err)
{
    if (strcasecmp(name, c->host) == 0 && strcmp(name, c->host) != 0)
        return err_set(err, ERR_INVALID, "%s: \"%s\" differs in case from this host's name \"%s\"",
                       key, name, c->host);
    return check_host(key, name, err);
}

static int check_bmc(const struct config *c, struct err *err)
{
    bool elsewhere = strcmp(c->sensors_bmc, "auto") != 0 && strcmp(c->sensors_bmc, "off") != 0;
    if (c->sensors_bmc[0] == '\0' || strpbrk(c->sensors_bmc, " /@") != NULL)
        return err_set(err, ERR_INVALID,
                       "sensors.bmc: \"%s\" is not \"auto\", \"off\" or ADDRESS[:PORT]",
                       c->sensors_bmc);
    if (elsewhere && (c->sensors_bmc_user[0] == '\0' || c->sensors_bmc_password_file[0] == '\0'))
        return err_set(
            err, ERR_INVALID,
            "sensors.bmc: a network address requires sensors.bmc_user and "
            "sensors.bmc_password_file; \"auto\" reads the local BMC without credentials");
    return 0;
}

void config_log_warnings(const struct config *c)
{
    if (c->capacity_memory_overcommit >= MEMORY_OVERCOMMIT_UNUSUAL)
        log_warn("capacity.memory_overcommit = %g is a factor, not a percentage: VMs get %g times "
                 "the host's memory",
                 c->capacity_memory_overcommit, c->capacity_memory_overcommit);
    if (c->capacity_cpu_overcommit >= CPU_OVERCOMMIT_UNUSUAL)
        log_warn("capacity.cpu_overcommit = %g is a factor, not a percentage: VMs get %g vCPUs for "
                 "each core",
                 c->capacity_cpu_overcommit, c->capacity_cpu_overcommit);
}

int config_check_values(const struct config *c, struct err *err)
{
    static const char *const levels[] = {"error", "warning", "info", "debug", NULL};
    static const char *const firewalls[] = {"off", "nft", NULL};
    static const char *const sources[] = {"hwmon", "none", NULL};
    int rc;
    if ((rc = check_host("cluster", c->cluster, err)) < 0 ||
        (rc = check_host("host", c->host, err)) < 0 || (rc = check_mesh_listen(c, err)) < 0 ||
        (rc = check_one_of("log.level", c->log_level, levels, err)) < 0 ||
        (rc = check_one_of("firewall", c->firewall, firewalls, err)) < 0 ||
        (rc = check_migration(c, err)) < 0 || (rc = check_firewall(c, err)) < 0 ||
        (rc = check_servers(c, err)) < 0 || (rc = check_sent_texts(c, err)) < 0 ||
        (rc = check_one_of("sensors.source", c->sensors_source, sources, err)) < 0 ||
        (rc = check_bmc(c, err)) < 0 || (rc = check_params(c, err)) < 0 ||
        (rc = check_power(c, err)) < 0)
        return rc;
    for (size_t i = 0; i < c->n_raft_voters; i++)
        if ((rc = config_check_member(c, "raft.voters", c->raft_voters[i], err)) < 0)
            return rc;
    for (size_t i = 0; i < c->n_mesh_seeds; i++)
        if ((rc = check_address("mesh.seeds", c->mesh_seeds[i], err)) < 0)
            return rc;
    for (size_t i = 0; i < c->n_raft_voters; i++)
        if (texts_contain_n(c->raft_voters, i, c->raft_voters[i]))
            return err_set(err, ERR_INVALID, "raft.voters: \"%s\" is listed twice",
                           c->raft_voters[i]);
    if (c->n_raft_voters == 0 || c->n_raft_voters % 2 == 0 || c->n_raft_voters > 7)
        return err_set(err, ERR_INVALID, "raft.voters: must list 1, 3, 5 or 7 hosts, not %zu",
                       c->n_raft_voters);
    if (c->raft_wanted != 0 && (c->raft_replace_after_s == 0 || c->raft_wanted % 2 == 0))
        return err_set(err, ERR_INVALID,
                       c->raft_wanted % 2 == 0
                           ? "raft.wanted: must be 1, 3, 5 or 7"
                           : "raft.wanted requires raft.replace_after_s to be greater than 0");
    return 0;
}
