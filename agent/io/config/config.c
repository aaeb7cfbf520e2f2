#include "agent/io/config/config.h"

#include <ctype.h>
#include <libconfig.h>
#include <math.h>
#include <stdio.h>

#include "agent/io/base/state_file.h"
#include "agent/io/config/check_values.h"
#include "agent/io/config/keys.h"
#include "agent/io/config/libvirt_conf.h"
#include "agent/io/config/syntax.h"
#include "agent/io/integrations/hooks.h"
#include "agent/setup/fence_devices.h"
#include "proto/base/failure_domain.h"
#include "proto/base/file_read.h"
#include "proto/base/installed.h"
#include "proto/base/tidy.h"
#include "proto/canon.h"

#define CONFIG_FILE_MAX (1 << 20)

#define AT(field) offsetof(struct config, field)
#define STRING(group, name, field, needed, text)                                                   \
    {                                                                                              \
        group, name, KEY_STRING, AT(field), 0, needed, text, 0, 0, 0                               \
    }
#define INT(group, name, field, number, min, max)                                                  \
    {                                                                                              \
        group, name, KEY_INT, AT(field), 0, false, NULL, number, min, max                          \
    }
#define NUMBER(group, name, field, number, min, max)                                               \
    {                                                                                              \
        group, name, KEY_NUMBER, AT(field), 0, false, NULL, number, min, max                       \
    }
#define STRINGS(group, name, field, needed)                                                        \
    {                                                                                              \
        group, name, KEY_STRINGS, AT(field), AT(n_##field), needed, NULL, 0, 0, 0                  \
    }
#define STRINGS_IN(group, name, part, field)                                                       \
    {                                                                                              \
        group, name, KEY_STRINGS, AT(part.field), AT(part.n_##field), false, NULL, 0, 0, 0         \
    }

static const struct key keys[] = {
    STRING("", "cluster", cluster, true, NULL),
    STRING("", "host", host, true, NULL),
    STRING("", "state_dir", host_dir, false, "/var/lib/skein"),
    STRING("", "failure_domain", failure_domain, false, ""),
    STRING("", "hypervisor", hypervisor, false, "libvirt:qemu:///system"),
    STRING("", "firewall", firewall, false, "off"),
    STRING("gates", "hooks", gates_hooks, false, HOOKS_DIRECTORY),
    STRING("fence", "directory", fence_directory, false, FENCE_DIRECTORY),
    STRING("mesh", "listen", mesh_listen, true, NULL),
    STRINGS("mesh", "seeds", mesh_seeds, false),
    STRING("api", "listen", api_listen, false, ""),
    STRING("api", "socket", api_socket, false, "/run/skein/agent.sock"),
    STRING("issuer", "listen", issuer_listen, false, ""),
    STRING("issuer", "cert", issuer_cert, false, "/etc/pki/skein/issuer.pem"),
    STRING("issuer", "key", issuer_key, false, "/etc/pki/skein/issuer.key"),
    STRINGS("issuer", "from", issuer_from, false),
    INT("issuer", "days", issuer_days, 365, 1, 3650),
    STRING("tls", "directory", tls_directory, false, "/etc/pki/skein"),
    STRING("tls", "libvirt_crl", tls_libvirt_crl, false, "/etc/pki/CA/cacrl.pem"),
    STRING("tls", "qemu_crl", tls_qemu_crl, false, "/etc/pki/qemu/ca-crl.pem"),
    STRING("migration", "address", migration_address, false, ""),
    STRING("migration", "ports", migration_ports, false, NULL),
    INT("migration", "bandwidth_mib_s", migration_bandwidth_mib_s, 0, 0, 1e6),
    INT("migration", "link_mbps", migration_mbps, 0, 0, 1e7),
    STRINGS("migration", "fixed_defects", migration_fixed_defects, false),
    STRING("power", "driver", power_driver, false, "bmc"),
    STRING("power", "command", power_command, false, ""),
    STRING("power", "standby", power_standby, false, "allowed"),
    STRING("power", "mac", power_mac, false, ""),
    STRING("power", "segment", power_segment, false, ""),
    STRING("power", "broadcast", power_broadcast, false, "255.255.255.255"),
    STRING("sensors", "source", sensors_source, false, "hwmon"),
    STRING("sensors", "inlet", sensors_inlet, false, ""),
    STRING("sensors", "outlet", sensors_outlet, false, ""),
    STRING("sensors", "cpu", sensors_cpu, false, ""),
    STRING("sensors", "watts", sensors_watts, false, ""),
    STRING("sensors", "bmc", sensors_bmc, false, "auto"),
    STRING("sensors", "bmc_user", sensors_bmc_user, false, ""),
    STRING("sensors", "bmc_password_file", sensors_bmc_password_file, false, ""),
    STRING("manager", "kind", manager_kind, false, ""),
    STRINGS("manager", "holders", manager_holders, false),
    STRING("manager", "credentials", manager_credentials, false, ""),
    STRING("manager", "url", manager_url, false, ""),
    STRING("manager", "ca", manager_ca, false, ""),
    STRING("manager", "cloud", manager_cloud, false, ""),
    STRINGS("manager", "hosts", manager_hosts, false),
    INT("manager", "every_s", manager_every_s, 10, 1, 600),
    STRINGS("raft", "voters", raft_voters, true),
    INT("raft", "election_timeout_ms", raft_election_timeout_ms, 500, 100, 60000),
    INT("raft", "replace_after_s", raft_replace_after_s, 600, 0, 30 * 86400),
    INT("raft", "wanted", raft_wanted, 0, 0, 7),
    STRING("policies", "directory", policies_directory, false, "/usr/share/skein/policies"),
    STRINGS("policies", "active", policies_active, false),
    INT("policies", "evaluate_interval_s", policies_evaluate_interval_s, 30, 1, 86400),
    INT("policies", "deadline_ms", policies_deadline_ms, 500, 10, 60000),
    INT("policies", "agreement", policies_agreement, 1, 1, 100),
    INT("policies", "hold_s", policies_hold_s, 0, 0, 7 * 86400),
    INT("record", "every_s", record_every_s, 60, 0, 86400),
    INT("record", "max_mib", record_max_mib, 256, 1, 1e6),
    INT("record", "days", record_days, 14, 1, 3650),
    INT("limits", "total", limits_total, 5, 1, 10000),
    INT("limits", "inflow_per_host", limits_inflow_per_host, 1, 1, 1000),
    INT("limits", "outflow_per_host", limits_outflow_per_host, 2, 1, 1000),
    INT("limits", "moves_per_hour", limits_moves_per_hour, 0, 0, 100000),
    NUMBER("limits", "min_gain", limits_min_gain, 0, 0, 100),
    INT("limits", "min_up_s", limits_min_up_s, 3600, 1, 7 * 86400),
    INT("capacity", "reserved_mib", capacity_reserved_mib, 0, 0, 1e9),
    NUMBER("capacity", "cpu_overcommit", capacity_cpu_overcommit, 4, 0.1, 1000),
    NUMBER("capacity", "memory_overcommit", capacity_memory_overcommit, 1, 0.1, 1000),
    INT("plans", "lifetime_s", plans_lifetime_s, 3600, 10, 7 * 86400),
    STRINGS("report", "export", report_export, false),
    STRINGS_IN("notices", "to", notices, to),
    STRINGS_IN("notices", "ignore", notices, ignore),
    INT("notices", "after_s", notices.after_s, 30, 1, 86400),
    STRING("notices", "console", notices.console, false, ""),
    STRING("notices", "from", notices.from, false, ""),
    STRING("notices", "smtp", notices.smtp, false, "smtp://localhost:25"),
    STRING("notices", "smtp_user", notices.smtp_user, false, ""),
    STRING("notices", "smtp_password_file", notices.smtp_password_file, false, ""),
    STRING("notices", "smtp_ca_file", notices.smtp_ca_file, false, ""),
    STRING("notices", "proxy", notices.proxy, false, ""),
    STRING("notices", "no_proxy", notices.no_proxy, false, ""),
    STRINGS("audit", "anchors", audit_anchors, false),
    INT("audit", "checkpoint_s", audit_checkpoint_s, 5, 1, 3600),
    STRING("log", "level", log_level, false, "info"),
};

static void *field_at(struct config *c, size_t offset)
{
    return (char *)c + offset;
}

__attribute__((format(printf, 4, 5))) static int here(struct err *err, const config_setting_t *s,
                                                      const char *path, const char *fmt, ...)
{
    struct err inner;
    va_list ap;
    va_start(ap, fmt);
    err_setv(&inner, ERR_INVALID, fmt, ap);
    va_end(ap);
    unsigned line = config_setting_source_line(s);
    return err_set(err, ERR_INVALID, "%s:%u: %s", path, line, inner.msg);
}

static bool group_exists(const char *name)
{
    return FIND_BY_TEXT(keys, ARRAY_SIZE(keys), group, name) != NULL || strcmp(name, "tags") == 0;
}

static const struct key *key_find(const char *group, const char *name)
{
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        if (strcmp(keys[i].group, group) == 0 && strcmp(keys[i].name, name) == 0)
            return &keys[i];
    return NULL;
}

const struct key *config_key(const char *name)
{
    const char *dot = strchr(name, '.');
    _cleanup_(freep) char *group = xasprintf("%.*s", dot != NULL ? (int)(dot - name) : 0, name);
    return key_find(group, dot != NULL ? dot + 1 : name);
}

static int unknown_key(const config_setting_t *s, const char *group, const char *path,
                       struct err *err)
{
    const char *names[2 * ARRAY_SIZE(keys) + 3], *name = config_setting_name(s);
    size_t n = 0;
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
        if (strcmp(keys[i].group, group) == 0)
            names[n++] = keys[i].name;
        else if (group[0] == '\0')
            names[n++] = keys[i].group;
    }
    if (group[0] == '\0')
        names[n++] = "tags";
    if (strcmp(group, "policies") == 0)
        names[n++] = "params";
    names[n] = NULL;
    const char *near = nearest_word(name, names);
    return here(err, s, path, "%s%s%s: unknown key%s%s%s", group, group[0] != '\0' ? "." : "", name,
                near != NULL ? "; did you mean \"" : "", or_empty(near), near != NULL ? "\"?" : "");
}

static int read_strings(const struct key *key, const config_setting_t *s, const char *path,
                        struct config *c, struct err *err)
{
    if (!config_setting_is_array(s) && !config_setting_is_list(s))
        return here(err, s, path, "%s: must be a list of strings, such as [ \"a\", \"b\" ]",
                    key->name);
    int n = config_setting_length(s);
    char **items = xcalloc((size_t)n, sizeof *items);
    *(char ***)field_at(c, key->offset) = items;
    for (int i = 0; i < n; i++) {
        const char *text = config_setting_get_string_elem(s, i);
        if (text == NULL || text[0] == '\0')
            return here(err, s, path, "%s[%d]: must be a non-empty string", key->name, i);
        items[i] = text_trim(xstrdup(text));
        *(size_t *)field_at(c, key->count_offset) = (size_t)i + 1;
    }
    return 0;
}

bool config_key_unit(const struct key *key, enum quantity_unit *ret)
{
    static const struct {
        const char *suffix;
        enum quantity_unit unit;
    } units[] = {{"_mib", UNIT_MIB},         {"_mib_s", UNIT_MIB}, {"_mbps", UNIT_MBPS},
                 {"_ms", UNIT_MILLISECONDS}, {"_s", UNIT_SECONDS}, {"days", UNIT_DAYS}};

    for (size_t i = 0; i < ARRAY_SIZE(units); i++) {
        *ret = units[i].unit;
        if (ends_with(key->name, units[i].suffix))
            return true;
    }
    return false;
}

static int read_number(const struct key *key, const config_setting_t *s, const char *path,
                       struct config *c, struct err *err)
{
    double v;
    enum quantity_unit unit;
    const char *text = config_setting_get_string(s);
    if (text != NULL && config_key_unit(key, &unit)) {
        int64_t whole;
        struct err why;
        if (quantity_parse_whole(text, unit, (int64_t)key->min, (int64_t)key->max, &whole, &why) <
            0)
            return here(err, s, path, "%s: %s", key->name, why.msg);
        *(int *)field_at(c, key->offset) = (int)whole;
        return 0;
    }
    if (config_setting_is_number(s) == CONFIG_FALSE)
        return here(err, s, path, "%s: must be a number", key->name);
    if (config_setting_type(s) == CONFIG_TYPE_FLOAT)
        v = config_setting_get_float(s);
    else
        v = (double)config_setting_get_int64(s);
    if (!(v >= key->min && v <= key->max))
        return here(err, s, path, "%s: %g is not between %g and %g", key->name, v, key->min,
                    key->max);
    if (key->type == KEY_INT)
        *(int *)field_at(c, key->offset) = (int)v;
    else
        *(double *)field_at(c, key->offset) = v;
    return 0;
}

static int read_key(const struct key *key, const config_setting_t *s, const char *path,
                    struct config *c, struct err *err)
{
    _cleanup_(freep) char *name = xasprintf("%s.%s", key->group, key->name);
    json_object_set_new(c->keys_in_file, name, json_true());
    if (key->type == KEY_STRINGS)
        return read_strings(key, s, path, c, err);
    if (key->type != KEY_STRING)
        return read_number(key, s, path, c, err);
    const char *text = config_setting_get_string(s);
    if (text == NULL)
        return here(err, s, path, "%s: must be a string in double quotes", key->name);
    if (key->needed && text[0] == '\0')
        return here(err, s, path, "%s: must not be empty", key->name);
    char **field = field_at(c, key->offset);
    free(*field);
    *field = text_trim(xstrdup(text));
    return 0;
}

static int read_tags(const config_setting_t *group, const char *path, struct config *c,
                     struct err *err)
{
    int n = config_setting_length(group);
    c->tags = xcalloc((size_t)n, sizeof *c->tags);
    for (int i = 0; i < n; i++) {
        const config_setting_t *s = config_setting_get_elem(group, (unsigned)i);
        const char *text = config_setting_get_string(s);
        if (text == NULL)
            return here(err, s, path, "tags.%s: must be a string", config_setting_name(s));
        c->tags[c->n_tags++] =
            (struct config_tag){xstrdup(config_setting_name(s)), text_trim(xstrdup(text))};
    }
    return 0;
}

/* NULL: of no type that a parameter has, or too large. */
static json_t *param_value(const config_setting_t *s)
{
    switch (config_setting_type(s)) {
    case CONFIG_TYPE_INT:
    case CONFIG_TYPE_INT64:
        return json_integer(config_setting_get_int64(s));
    case CONFIG_TYPE_FLOAT: {
        double v = config_setting_get_float(s);
        return fabs(v) < 1e12 ? canon_milli(llround(v * 1000)) : NULL;
    }
    case CONFIG_TYPE_BOOL:
        return json_boolean(config_setting_get_bool(s));
    case CONFIG_TYPE_STRING:
        return json_string(config_setting_get_string(s));
    default:
        return NULL;
    }
}

/* policies.params: a group for each policy. What the parameters are, the policy says itself. */
static int read_params(const config_setting_t *group, const char *path, struct config *c,
                       struct err *err)
{
    if (!config_setting_is_group(group))
        return here(
            err, group, path,
            "policies.params: must have one group per policy, such as { POLICY = { ... }; }");
    c->policies_params = json_array();
    for (int i = 0; i < config_setting_length(group); i++) {
        const config_setting_t *policy = config_setting_get_elem(group, (unsigned)i);
        const char *name = config_setting_name(policy);
        if (!config_setting_is_group(policy))
            return here(err, policy, path,
                        "policies.params.%s: must be a group, such as { NAME = value; }", name);
        json_t *params = json_object();
        json_array_append_new(c->policies_params,
                              json_pack("{s:s, s:o}", "name", name, "params", params));
        for (int k = 0; k < config_setting_length(policy); k++) {
            const config_setting_t *s = config_setting_get_elem(policy, (unsigned)k);
            const char *key = config_setting_name(s);
            if (json_object_set_new(params, key, param_value(s)) < 0)
                return here(err, s, path,
                            "policies.params.%s.%s: must be a number, a string or a boolean", name,
                            key);
        }
    }
    return 0;
}

static int read_group(const config_setting_t *group, const char *name, const char *path,
                      struct config *c, struct err *err)
{
    if (strcmp(name, "tags") == 0)
        return read_tags(group, path, c, err);
    for (int i = 0; i < config_setting_length(group); i++) {
        const config_setting_t *s = config_setting_get_elem(group, (unsigned)i);
        const char *child = config_setting_name(s);
        int rc;
        const struct key *key = key_find(name, child);
        if (key != NULL)
            rc = read_key(key, s, path, c, err);
        else if (strcmp(name, "policies") == 0 && strcmp(child, "params") == 0)
            rc = read_params(s, path, c, err);
        else if (name[0] == '\0' && config_setting_is_group(s) && group_exists(child))
            rc = read_group(s, child, path, c, err);
        else if (name[0] == '\0' && group_exists(child))
            rc = here(err, s, path, "%s: must be a group, such as %s = { NAME = \"value\"; };",
                      child, child);
        else
            rc = unknown_key(s, name, path, err);
        if (rc < 0)
            return rc;
    }
    return 0;
}

static void set_defaults(struct config *c)
{
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
        const struct key *key = &keys[i];
        if (key->type == KEY_STRING && key->text != NULL)
            *(char **)field_at(c, key->offset) = xstrdup(key->text);
        else if (key->type == KEY_INT)
            *(int *)field_at(c, key->offset) = (int)key->number;
        else if (key->type == KEY_NUMBER)
            *(double *)field_at(c, key->offset) = key->number;
    }
    char *policies = installed_path("share/skein/policies");
    if (policies != NULL) {
        free(c->policies_directory);
        c->policies_directory = policies;
    }
}

static int check_needed(const struct config *c, const char *path, struct err *err)
{
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
        const struct key *key = &keys[i];
        if (key->needed && *(void *const *)field_at((struct config *)c, key->offset) == NULL)
            return err_set(err, ERR_INVALID, "%s: %s%s%s is missing", path, key->group,
                           key->group[0] != '\0' ? "." : "", key->name);
    }
    return 0;
}

static int parse(config_t *file, const char *path, struct err *err)
{
    _cleanup_(freep) char *typed = NULL, *text = NULL;
    int rc = file_read_text(path, CONFIG_FILE_MAX, &typed, NULL, err);
    if (rc == 0)
        rc = config_prepare_text(typed, path, &text, err);
    if (rc < 0 || config_read_string(file, text) != CONFIG_FALSE)
        return rc;
    const char *included = config_error_file(file);
    bool is_duplicate = strstr(config_error_text(file), "duplicate") != NULL;
    return err_set(
        err, ERR_INVALID, "%s:%d: %s%s", included != NULL ? included : path,
        config_error_line(file), config_error_text(file),
        is_duplicate ? "; the file already has this key or group, so edit the earlier one" : "");
}

/* One list of seeds does for all hosts: nobody calls itself. */
static void forget_own_seed(struct config *c)
{
    size_t kept = 0;
    for (size_t i = 0; i < c->n_mesh_seeds; i++)
        if (strcmp(c->mesh_seeds[i], c->mesh_listen) == 0)
            free(c->mesh_seeds[i]);
        else
            c->mesh_seeds[kept++] = c->mesh_seeds[i];
    c->n_mesh_seeds = kept;
}

bool config_holds_credentials(const struct config *c)
{
    return texts_contain_n(c->manager_holders, c->n_manager_holders, c->host);
}

/* A holder that others ask never sleeps. Where none is named, each host is its own. */
static void settle_holders(struct config *c)
{
    if (config_holds_credentials(c))
        replace_copy(&c->power_standby, "never");
    if (c->manager_kind[0] == '\0' || c->n_manager_holders > 0)
        return;
    c->manager_holders = xrealloc(c->manager_holders, 1, sizeof *c->manager_holders);
    c->manager_holders[c->n_manager_holders++] = xstrdup(c->host);
}

static void lower_keywords(struct config *c)
{
    char *const keywords[] = {c->log_level,    c->firewall,      c->sensors_source,
                              c->power_driver, c->power_standby, c->manager_kind};
    for (size_t i = 0; i < ARRAY_SIZE(keywords); i++)
        for (char *p = text_trim(keywords[i]); *p != '\0'; p++)
            *p = (char)tolower((unsigned char)*p);
}

int config_parse(const char *path, struct config **ret, struct err *err)
{
    config_t file;
    config_init(&file);
    struct config *c = xcalloc(1, sizeof *c);
    c->keys_in_file = json_object();
    set_defaults(c);
    int rc = parse(&file, path, err);
    if (rc >= 0)
        rc = read_group(config_root_setting(&file), "", path, c, err);
    if (rc >= 0)
        rc = check_needed(c, path, err);
    if (rc >= 0 && c->migration_ports == NULL)
        c->migration_ports = libvirt_migration_ports(LIBVIRT_CONF_DIRECTORY);
    lower_keywords(c);
    _cleanup_(freep) char *typed_domain = c->failure_domain;
    c->failure_domain = failure_domain_normalize(typed_domain);
    if (rc >= 0 && config_check_values(c, err) < 0)
        rc = err_wrap(err, "%s", path);
    config_destroy(&file);
    if (rc < 0) {
        config_free(c);
        return rc;
    }
    c->state_dir = state_file_get_agent_dir(c->host_dir);
    forget_own_seed(c);
    settle_holders(c);
    *ret = c;
    return 0;
}

void config_free(struct config *c)
{
    if (c == NULL)
        return;
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
        const struct key *key = &keys[i];
        if (key->type == KEY_STRING)
            free(*(char **)field_at(c, key->offset));
        if (key->type == KEY_STRINGS)
            texts_free(*(char ***)field_at(c, key->offset),
                       *(size_t *)field_at(c, key->count_offset));
    }
    for (size_t i = 0; i < c->n_tags; i++) {
        free(c->tags[i].key);
        free(c->tags[i].value);
    }
    free(c->tags);
    free(c->state_dir);
    json_decref(c->policies_params);
    json_decref(c->keys_in_file);
    free(c);
}

bool config_drives_libvirt(const struct config *c)
{
    return starts_with(c->hypervisor, "libvirt:") && c->n_manager_holders == 0;
}

enum log_level config_log_level(const struct config *c)
{
    if (strcmp(c->log_level, "error") == 0)
        return LOG_LEVEL_ERROR;
    if (strcmp(c->log_level, "warning") == 0)
        return LOG_LEVEL_WARN;
    return strcmp(c->log_level, "debug") == 0 ? LOG_LEVEL_DEBUG : LOG_LEVEL_INFO;
}
