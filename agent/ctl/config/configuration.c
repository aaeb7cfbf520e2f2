#include "agent/ctl/config/configuration.h"

#include "planner/core/model/ha_options.h"
#include "planner/core/model/settings.h"
#include "proto/json_write.h"

#define CODE_DIGITS 16

// clang-format off
const struct config_field config_rule_fields[] = {
    {"type", CONFIG_TEXT, 0},
    {"description", CONFIG_TEXT, 0},
    {"enforcement", CONFIG_TEXT, 0},
    {"weight", CONFIG_NUMBER, 0},
    {"vms", CONFIG_VMS, 0},
    {"select", CONFIG_TAG_MAP, 0},
    {"without_tags", CONFIG_WORDS, 0},
    {"each", CONFIG_TEXT, 0},
    {"apart_from", CONFIG_TAG_MAP, 0},
    {"hosts", CONFIG_HOSTS, 0},
    {"select_hosts", CONFIG_TAG_MAP, 0},
    {"hosts_without_tags", CONFIG_WORDS, 0},
    {"scope", CONFIG_TEXT, 0},
    {"level", CONFIG_NUMBER, 0},
    {"minimum", CONFIG_NUMBER, 0},
    {"maximum", CONFIG_NUMBER, 0},
    {"suspend", CONFIG_TEXT, 0},
    {0},
};

const struct config_field config_limit_fields[] = {
    {"moves_per_hour", CONFIG_NUMBER, -1},
    {"max_actions", CONFIG_NUMBER, 0},
    {"classes", CONFIG_WORDS, 0},
    {"hosts", CONFIG_HOSTS, 0},
    {"windows", CONFIG_WINDOWS, 0},
    {"rollback", CONFIG_FLAG, 0},
    {"alerts_from", CONFIG_TEXT, 0},
    {0},
};

const struct config_field config_ha_fields[] = {
    {"enabled", CONFIG_FLAG, 0},
    {"tags", CONFIG_TAG_LIST, 0},
    {"fencers", CONFIG_HOSTS, 0},
    {"fence_timeout_s", CONFIG_SECONDS, HA_OPTIONS_FENCE_TIMEOUT_S},
    {"fences_per_hour", CONFIG_NUMBER, 1},
    {"power_on", CONFIG_FLAG, 0},
    {0},
};

// clang-format on

void configuration_init(struct configuration *c)
{
    *c = (struct configuration){
        .versions = json_object(), .unavailable = json_object(), .bmcs = json_object()};
    for (int kind = 0; kind < CONFIG_KINDS; kind++) {
        c->items[kind] = json_object();
        c->lines[kind] = json_object();
        c->field_lines[kind] = json_object();
    }
}

void configuration_done(struct configuration *c)
{
    for (int kind = 0; kind < CONFIG_KINDS; kind++) {
        json_decref(c->items[kind]);
        json_decref(c->lines[kind]);
        json_decref(c->field_lines[kind]);
    }
    json_decref(c->versions);
    json_decref(c->sections);
    json_decref(c->bmcs);
    json_decref(c->unavailable);
}

const char *configuration_section(enum config_kind kind, const char *name)
{
    static const char *const sections[] = {"bmcs", "settings", "tags", "rules", "policies", "ha"};
    if (kind == CONFIG_SETTING && starts_with(name, "sites."))
        return "sites";
    if (kind == CONFIG_SETTING && starts_with(name, "links."))
        return "links";
    return sections[kind];
}

int configuration_locate_error(const struct configuration *c, enum config_kind kind,
                               const char *name, struct err *err)
{
    json_int_t line = json_integer_value(json_object_get(c->lines[kind], name));
    if (line == 0)
        return -(int)err->code;
    _cleanup_(freep) char *message = xstrdup(err->msg);
    const json_t *fields = json_object_get(c->field_lines[kind], name), *named = NULL;
    for (char *rest = message; rest != NULL && named == NULL;)
        named = json_object_get(fields, strsep(&rest, " .:;,[\""));
    if (named != NULL)
        line = json_integer_value(named);
    return err_wrap(err, "%s, line %lld", c->path, (long long)line);
}

static bool is_default(const json_t *value, const struct config_field *field)
{
    if (json_is_integer(value))
        return json_integer_value(value) == field->fallback;
    if (json_is_array(value))
        return json_array_size(value) == 0;
    return json_is_null(value) || json_is_false(value) || text_is(json_string_value(value), "");
}

json_t *configuration_pick(const json_t *from, const struct config_field *fields)
{
    json_t *picked = json_object();
    for (const struct config_field *f = fields; f->name != NULL; f++)
        if (!is_default(json_at(from, f->name), f))
            json_object_set(picked, f->name, json_at(from, f->name));
    return picked;
}

void configuration_add_rule(struct configuration *c, const char *name, const json_t *rule,
                            const char *suspend)
{
    /* Empty values stay, because an empty selector means all VMs. */
    json_t *item = json_put_object(c->items[CONFIG_RULE], name);
    for (const struct config_field *f = config_rule_fields; f->name != NULL; f++)
        if (!json_is_null(json_at(rule, f->name)))
            json_object_set(item, f->name, json_at(rule, f->name));
    if (json_path_equals(item, "enforcement", "must"))
        json_object_del(item, "enforcement");
    json_put_text(item, "suspend", suspend);
    if (json_path_equals(item, "suspend", text_or(item, "enforcement", "must")))
        json_object_del(item, "suspend");
}

void configuration_set_ha(struct configuration *c, const json_t *options)
{
    json_t *item = json_pack("{s:b}", "enabled", json_is_object(options));
    json_object_update_new(item, configuration_pick(options, config_ha_fields));
    json_object_set_new(c->items[CONFIG_HA], CONFIG_HA_ITEM, item);
}

/* ---- policies ---- */

static const char *split_source(const json_t *version, json_t **ret_params)
{
    const char *source = text_of(version, "source");
    size_t skipped = 0;
    settings_read(source, strlen(source), ret_params, &skipped, NULL);
    return source + skipped;
}

const char *configuration_get_code(const json_t *version)
{
    _cleanup_json_ json_t *params = NULL;
    return split_source(version, &params);
}

json_t *configuration_describe_version(const json_t *version)
{
    _cleanup_(buf_done) struct buf code = {0};
    json_t *params = NULL;
    char digest[HASH_HEX_SIZE];
    for (const char *c = split_source(version, &params); *c != '\0'; c++)
        if (c[0] != '\r' || c[1] != '\n')
            buf_add(&code, c, 1);
    settings_digest(or_empty(code.data), code.len, digest);
    return json_pack("{s:s#, s:o*}", "code", digest, CODE_DIGITS, "params", params);
}

void configuration_add_policy(struct configuration *c, const char *name, const char *mode,
                              json_t *version, json_t *shadow, const json_t *order)
{
    json_t *item = json_pack("{s:s}", "mode", mode);
    json_object_update_new(item, configuration_describe_version(version));
    if (strcmp(mode, "auto") == 0)
        json_object_set_new(item, "limits", configuration_pick(order, config_limit_fields));
    if (shadow != NULL)
        json_object_set_new(item, "shadow", configuration_describe_version(shadow));
    json_object_set_new(c->items[CONFIG_POLICY], name, item);
    json_object_set_new(c->versions, name,
                        json_pack("{s:O, s:O*}", "main", version, "shadow", shadow));
}

const json_t *configuration_find_order(const json_t *orders, const char *policy)
{
    JSON_EACH (order, orders)
        if (json_path_equals(order, "policy", policy) && json_path_is_true(order, "until_revoked"))
            return order;
    return NULL;
}

const char *configuration_get_switch(const json_t *record)
{
    return json_is_object(json_at(record, "switched")) ? text_of(record, "mode") : "on";
}

void configuration_add_policy_record(struct configuration *c, const json_t *record,
                                     const json_t *orders)
{
    const char *name = text_of(record, "name"), *mode = configuration_get_switch(record);
    const json_t *order = configuration_find_order(orders, name);
    json_t *active = json_at(record, "active");
    json_t *shadow = json_is_object(json_at(record, "shadow")) ? json_at(record, "shadow") : NULL;
    bool is_on = strcmp(mode, "on") == 0;
    if (!json_is_object(active)) {
        if (shadow != NULL)
            configuration_add_policy(c, name, is_on ? "shadow" : mode, shadow, NULL, NULL);
        return;
    }
    bool is_approved = json_path_equals(order, "policy_digest", text_of(active, "digest")) &&
                       text_at(order, "problem") == NULL;
    if (is_on)
        mode = is_approved ? "auto" : "manual";
    configuration_add_policy(c, name, mode, active, shadow, order);
}
