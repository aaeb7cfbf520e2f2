/* configuration.h - a cluster's configuration in one normal form, whether it comes from the running
 * cluster, a file or a backup. Two items have the same effect if their JSON values are equal. */
#ifndef SKEIN_AGENT_CTL_CONFIG_CONFIGURATION_H
#define SKEIN_AGENT_CTL_CONFIG_CONFIGURATION_H

#include "agent/ctl/common/tag_catalog.h"

#define CONFIG_SCHEMA "skein.config/1"
#define CONFIG_HIDDEN "(hidden)" /* replaces a secret, or its secret part, in the API */
#define CONFIG_HA_ITEM "ha"

/* In the order in which changes are applied: rules and high availability select by tags, and an
 * automatic policy must find the rules in place. */
enum config_kind {
    CONFIG_BMC,     /* host: "address" and the fence agent's options, with the secrets hidden */
    CONFIG_SETTING, /* key: the text, or null for a secret that is not available */
    CONFIG_TAG,     /* the name of the tag's setting: the value */
    CONFIG_RULE,    /* name: the rule without its name, with UUIDs, and possibly "suspend" */
    CONFIG_POLICY,  /* name: {"mode", "code", "params", "limits", "shadow": {"code", "params"}} */
    CONFIG_HA,      /* CONFIG_HA_ITEM: "enabled", and the options that are not the default */
    CONFIG_KINDS
};

struct configuration {
    json_t *items[CONFIG_KINDS];
    json_t *versions; /* policy name: {"main", "shadow"}, each with "source" and "digest" */

    /* Only for a file. */
    const char *path;
    json_t *sections;                  /* the names of the sections that the file has */
    json_t *lines[CONFIG_KINDS];       /* item: its line */
    json_t *field_lines[CONFIG_KINDS]; /* item: {field: its line} */
    json_t *unavailable;               /* setting: why its secret cannot be read */
    json_t *bmcs; /* as in agent/setup/bmc_list.h, with the secrets or {"unavailable": why} */
};

/* The running cluster, with the API's records from which commands are derived. */
struct live_cluster {
    struct configuration config;
    struct tag_catalog catalog;
    json_t *status, *settings, *rules, *orders;
    json_t *policies; /* name: the response of GET /v1/policies/NAME */
};

enum config_field_type {
    CONFIG_TEXT,
    CONFIG_FLAG,
    CONFIG_NUMBER,
    CONFIG_SECONDS,
    CONFIG_WORDS,
    CONFIG_HOSTS,
    CONFIG_VMS,
    CONFIG_WINDOWS,
    CONFIG_TAG_MAP,  /* {KEY: VALUE} */
    CONFIG_TAG_LIST, /* ["KEY=VALUE", "KEY"] */
};

/* A member of a signed command, and how users write it. The agent checks the limits. */
struct config_field {
    const char *name; /* NULL ends a list */
    enum config_field_type type;
    int fallback; /* the default of a number */
};

extern const struct config_field config_rule_fields[], config_limit_fields[], config_ha_fields[];

void configuration_init(struct configuration *c);
void configuration_done(struct configuration *c);
/* Returns the section of the file to which an item belongs. */
const char *configuration_section(enum config_kind kind, const char *name);
/* Adds the file and the line to an error: that of the field that it names, or else of the item. */
int configuration_locate_error(const struct configuration *c, enum config_kind kind,
                               const char *name, struct err *err);

/* Returns a new object with those of the fields whose value is not the default. */
json_t *configuration_pick(const json_t *from, const struct config_field *fields);
/* Returns {"code", "params"} for a version. "code" is a digest that ignores line endings. */
json_t *configuration_describe_version(const json_t *version);
/* Returns a version's source without its parameters; borrowed. */
const char *configuration_get_code(const json_t *version);

/* suspend is NULL unless the rule is suspended without an end. */
void configuration_add_rule(struct configuration *c, const char *name, const json_t *rule,
                            const char *suspend);
/* shadow and order can be NULL. */
void configuration_add_policy(struct configuration *c, const char *name, const char *mode,
                              json_t *version, json_t *shadow, const json_t *order);
/* Adds a policy from its record in the API, unless the policy is retired. */
void configuration_add_policy_record(struct configuration *c, const json_t *record,
                                     const json_t *orders);
/* options is not an object if high availability is disabled. */
void configuration_set_ha(struct configuration *c, const json_t *options);

/* Returns the standing order of skein policy auto, or NULL. */
const json_t *configuration_find_order(const json_t *orders, const char *policy);
/* Returns "on", "off" or "shadow". record can be NULL. */
const char *configuration_get_switch(const json_t *record);

/* ---- live.c ---- */

int live_cluster_fetch(const struct cli *cli, struct live_cluster *ret, struct err *err);
void live_cluster_done(struct live_cluster *live);
/* Returns the VM's name, or the UUID if the name is unknown or not unique. */
const char *live_cluster_vm_name(const struct live_cluster *live, const char *uuid);
/* Returns a copy of a rule in which the VMs have these names. */
json_t *live_cluster_name_vms(const struct live_cluster *live, const json_t *rule);

/* ---- read.c and write.c ---- */

/* Returns the operand, or skein.yaml in it if it is a directory; to be freed. */
char *configuration_find_file(const char *operand);
/* Reads a YAML file, and looks its hosts and VMs up in the cluster. Unless `prunes` is set, each
 * item of the result keeps the stored value of every field that the file omits. */
int configuration_read(const char *path, const struct live_cluster *live, bool prunes,
                       struct configuration *ret, struct err *err);
/* Returns the content of the file. Adds the Lua files to `files`, or embeds them if it is NULL. */
json_t *configuration_export(const struct live_cluster *live, json_t *files);

#endif
