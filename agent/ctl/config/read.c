/* read.c - reads the sections of a configuration file. */
#include <sys/stat.h>

#include "agent/ctl/common/setting_values.h"
#include "agent/ctl/config/reader.h"
#include "agent/setup/bmc_list.h"
#include "agent/setup/yaml_json.h"
#include "planner/core/model/tag_values.h"
#include "proto/base/file_read.h"
#include "proto/base/names.h"
#include "proto/base/tidy.h"
#include "proto/json_write.h"

#define FILE_NAME "skein.yaml"
#define FILE_BYTES_MAX (64u << 20)
#define SECRET_BYTES_MAX 4096

/* ---- settings ---- */

static bool is_reference(const json_t *value)
{
    return json_object_size(value) == 1 &&
           (text_at(value, "env") != NULL || text_at(value, "file") != NULL);
}

static int read_secret(const struct config_reader *r, const json_t *reference, char **ret,
                       struct err *err)
{
    const char *variable = text_at(reference, "env");
    if (variable != NULL) {
        *ret = text_trim(xstrdup(or_empty(getenv(variable))));
        if (**ret == '\0')
            return err_set(err, ERR_NOT_FOUND, "the variable %s is not set", variable);
        return 0;
    }
    _cleanup_(freep) char *path = reader_resolve_path(r, text_of(reference, "file"));
    int rc = file_read_text(path, SECRET_BYTES_MAX, ret, NULL, err);
    if (rc == 0 && *text_trim(*ret) == '\0')
        return err_set(err, ERR_INVALID, "%s is empty", path);
    return rc;
}

static int read_setting(struct config_reader *r, const char *key, const json_t *value)
{
    _cleanup_(freep) char *text = NULL;
    json_t *settings = r->config->items[CONFIG_SETTING];
    struct err why;
    if (starts_with(key, "tag."))
        return err_set(r->err, ERR_INVALID, "tags belong in the section \"tags\"");
    if (reader_begin_item(r, CONFIG_SETTING, key) < 0)
        return -(int)r->err->code;
    if (is_reference(value) && read_secret(r, value, &text, &why) < 0) {
        json_put_string(r->config->unavailable, key, why.msg);
        return json_object_set_new(settings, key, json_null());
    }
    if (json_array_size(value) > 1 &&
        (starts_with(key, "notices.to") || starts_with(key, "report.export")))
        return err_set(r->err, ERR_INVALID,
                       "%s takes one receiver; give each further one the key %s.NAME", key, key);
    if (text == NULL && reader_join(r, value, key, &text) < 0)
        return -(int)r->err->code;
    /* An exported window already has its zone's rule in parentheses. */
    if (strchr(text_trim(text), '(') == NULL && setting_normalise(key, &text, r->err) < 0)
        return -(int)r->err->code;
    if (json_put_string(settings, key, text) < 0)
        return err_set(r->err, ERR_INVALID, "the value of %s is not valid UTF-8", key);
    return 0;
}

/* A nested mapping continues the key: "limits: {total: 5}" sets limits.total. */
static int read_settings_below(struct config_reader *r, const char *prefix, const json_t *mapping)
{
    JSON_EACH_MEMBER (name, member, mapping) {
        _cleanup_(freep) char *key =
            xasprintf("%s%s%s", prefix, prefix[0] != '\0' ? "." : "", name);
        const json_t *value = reader_enter(r, mapping, name);
        bool is_group = json_is_object(value) && !is_reference(value);
        int rc = is_group ? read_settings_below(r, key, value) : read_setting(r, key, value);
        if (rc < 0)
            return rc;
    }
    return 0;
}

/* ---- tags ---- */

static int add_tag(struct config_reader *r, enum tag_kind kind, const char *name, const char *key,
                   json_t *value)
{
    const char *id, *text = json_string_value(value);
    struct err warning;
    int rc = reader_find_subject(r, kind, name, &id);
    _cleanup_(freep) char *setting = tag_setting(kind, id, key);
    /* A stored tag is always accepted, so that every export can be applied to its own cluster. */
    if (!json_equal(value, json_object_get(r->live->config.items[CONFIG_TAG], setting))) {
        if (rc < 0 || tag_check(key, text, r->err) < 0 ||
            tag_value_check(kind, key, text, r->err) < 0)
            return -(int)r->err->code;
        if (tag_key_check_spelling(kind, key, &warning) < 0)
            fprintf(stderr, "warning: %s, line %zu: %s\n", r->config->path, r->line, warning.msg);
    }
    if (reader_begin_item(r, CONFIG_TAG, setting) < 0)
        return -(int)r->err->code;
    return json_object_set(r->config->items[CONFIG_TAG], setting, value);
}

static int read_subject(struct config_reader *r, enum tag_kind kind, const char *pattern,
                        const json_t *mapping)
{
    _cleanup_json_ json_t *tags = json_object();
    _cleanup_json_ json_t *names =
        kind == TAG_HOST ? host_list_parse(pattern) : json_pack("[s]", pattern);
    size_t subject_line = r->line;
    if (reader_read_tags(r, mapping, pattern, tags) < 0)
        return -(int)r->err->code;
    JSON_EACH (name, names) {
        JSON_EACH_MEMBER (key, value, tags) {
            reader_enter(r, mapping, key);
            int rc = add_tag(r, kind, json_string_value(name), key, value);
            if (rc == -ERR_NOT_FOUND || rc == -ERR_CONFLICT)
                r->line = subject_line;
            if (rc < 0)
                return rc;
        }
    }
    return 0;
}

static int read_tags(struct config_reader *r, const json_t *section)
{
    static const char *const groups[] = {[TAG_HOST] = "hosts", [TAG_VM] = "vms", NULL};
    if (reader_check_mapping(r, section, "tags", groups) < 0)
        return -(int)r->err->code;
    for (enum tag_kind kind = TAG_HOST; kind <= TAG_VM; kind++) {
        const json_t *group = reader_enter(r, section, groups[kind]);
        if (reader_check_mapping(r, group, groups[kind], NULL) < 0)
            return -(int)r->err->code;
        JSON_EACH_MEMBER (name, tags, group)
            if (read_subject(r, kind, name, reader_enter(r, group, name)) < 0)
                return -(int)r->err->code;
    }
    return 0;
}

/* ---- BMCs ---- */

static int read_bmc_option(struct config_reader *r, const char *key, const json_t *value,
                           json_t *bmc)
{
    _cleanup_(fence_devices_done) struct fence_devices checked = {0};
    _cleanup_(freep) char *text = NULL;
    struct err why;
    if (is_reference(value) && read_secret(r, value, &text, &why) < 0)
        return json_put_string(bmc, "unavailable", why.msg);
    if (text == NULL && reader_join(r, value, key, &text) < 0)
        return -(int)r->err->code;
    if (strcmp(key, FENCE_OPTION_FENCING) == 0 && !fence_value_is_true(text) &&
        !list_has_word("no No NO false False off 0", ' ', text))
        return err_set(r->err, ERR_INVALID, "%s must be yes or no", key);
    if (json_put_string(json_at(bmc, "options"), strcmp(key, "user") == 0 ? "username" : key,
                        text) < 0)
        return err_set(r->err, ERR_INVALID, "the value of %s is not valid UTF-8", key);
    return bmc_list_put_device(bmc, "bmc", &checked, r->err);
}

static int read_bmc(struct config_reader *r, const char *host, const json_t *mapping)
{
    const char *address = "";
    /* A removed host can still have a record, and its export must stay valid. */
    if (!fence_name_is_valid(host))
        return err_set(r->err, ERR_INVALID, "\"%.64s\" is not a valid host name", host);
    if (reader_begin_item(r, CONFIG_BMC, host) < 0 ||
        reader_check_mapping(r, mapping, host, NULL) < 0 ||
        reader_get_text(r, mapping, "address", &address) < 0)
        return -(int)r->err->code;
    if (strpbrk(address, " \t,;") != NULL)
        return err_set(r->err, ERR_INVALID,
                       "the address must be one word; give each option its own key");
    _cleanup_(freep) char *line = xasprintf("%s %s", host, address);
    if (bmc_list_parse_line(line, r->config->bmcs, r->err) < 0)
        return -(int)r->err->code;
    json_t *bmc = json_object_get(r->config->bmcs, host),
           *item = json_put_object(r->config->items[CONFIG_BMC], host);
    JSON_EACH_MEMBER (key, value, mapping) {
        if (strcmp(key, "address") != 0 &&
            read_bmc_option(r, key, reader_enter(r, mapping, key), bmc) < 0)
            return -(int)r->err->code;
        json_object_set_new(item, key,
                            fence_option_is_secret(key) ? json_string(CONFIG_HIDDEN)
                                                        : json_incref(value));
    }
    return 0;
}

/* ---- the other sections ---- */

/* A rule of another type keeps nothing, because each type has its own fields. */
static void keep_rule_fields(json_t *rule, json_t *stored)
{
    /* A new value of the first field makes the stored second field obsolete. */
    static const char *const replacements[][2] = {
        {"vms", "select"},         {"select", "vms"},         {"hosts", "select_hosts"},
        {"select_hosts", "hosts"}, {"enforcement", "weight"}, {"scope", "level"},
    };
    if (text_at(rule, "type") != NULL && !json_path_equals(stored, "type", text_of(rule, "type")))
        return;
    _cleanup_json_ json_t *kept = json_copy(stored);
    for (size_t i = 0; i < ARRAY_SIZE(replacements); i++) {
        const json_t *value = json_at(rule, replacements[i][0]);
        const json_t *old = json_at(stored, replacements[i][0]);
        bool is_new = old == NULL || (json_is_string(old) && !json_equal(old, value));
        if (value != NULL && is_new)
            json_object_del(kept, replacements[i][1]);
    }
    json_object_update_missing(rule, kept);
}

static int read_rule(struct config_reader *r, const char *name, const json_t *mapping)
{
    _cleanup_json_ json_t *rule = json_object();
    if (reader_begin_item(r, CONFIG_RULE, name) < 0 ||
        reader_read_fields(r, mapping, name, config_rule_fields, rule) < 0)
        return -(int)r->err->code;
    keep_rule_fields(rule, reader_find_kept(r, CONFIG_RULE, name));
    configuration_add_rule(r->config, name, rule, NULL);
    return 0;
}

static int read_ha(struct config_reader *r, const json_t *section)
{
    _cleanup_json_ json_t *options = json_object();
    json_t *kept = reader_find_kept(r, CONFIG_HA, CONFIG_HA_ITEM);
    if (json_at(section, "enabled") == NULL && !json_path_is_true(kept, "enabled"))
        return err_set(r->err, ERR_INVALID, "ha requires \"enabled: true\" or \"enabled: false\"");
    if (reader_begin_item(r, CONFIG_HA, CONFIG_HA_ITEM) < 0 ||
        reader_read_fields(r, section, "ha", config_ha_fields, options) < 0)
        return -(int)r->err->code;
    json_object_update_missing(options, kept);
    configuration_set_ha(r->config, json_path_is_true(options, "enabled") ? options : NULL);
    return 0;
}

static int read_each(struct config_reader *r, const json_t *section,
                     int (*read_item)(struct config_reader *, const char *, const json_t *))
{
    JSON_EACH_MEMBER (name, item, section)
        if (read_item(r, name, reader_enter(r, section, name)) < 0)
            return -(int)r->err->code;
    return 0;
}

static int read_section(struct config_reader *r, const char *name, const json_t *section)
{
    if (strcmp(name, "schema") == 0) {
        if (!text_is(json_string_value(section), CONFIG_SCHEMA))
            return err_set(r->err, ERR_INVALID,
                           "this version reads only the schema " CONFIG_SCHEMA);
        return 0;
    }
    json_array_append_new(r->config->sections, json_string(name));
    if (strcmp(name, "ha") == 0)
        return read_ha(r, section);
    if (strcmp(name, "tags") == 0)
        return read_tags(r, section);
    if (reader_check_mapping(r, section, name, NULL) < 0)
        return -(int)r->err->code;
    if (strcmp(name, "bmcs") == 0)
        return read_each(r, section, read_bmc);
    if (strcmp(name, "rules") == 0)
        return read_each(r, section, read_rule);
    if (strcmp(name, "policies") == 0)
        return read_each(r, section, reader_read_policy);
    return read_settings_below(r, strcmp(name, "settings") == 0 ? "" : name, section);
}

int configuration_read(const char *path, const struct live_cluster *live, bool prunes,
                       struct configuration *ret, struct err *err)
{
    static const char *const sections[] = {"settings", "sites", "links", "tags",   "rules",
                                           "policies", "ha",    "bmcs",  "schema", NULL};
    _cleanup_(freep) char *text = NULL;
    _cleanup_json_ json_t *document = NULL, *lines = json_object();
    size_t len;
    configuration_init(ret);
    ret->path = strcmp(path, "-") == 0 ? "standard input" : path;
    ret->sections = json_array();
    if (file_read_text(path, FILE_BYTES_MAX, &text, &len, err) < 0)
        return -(int)err->code;
    if (strlen(text) != len)
        return err_set(err, ERR_INVALID, "%s contains a NUL byte; save it as UTF-8 text",
                       ret->path);
    if (yaml_json_read_strict(text, ret->path, &document, lines, err) < 0)
        return -(int)err->code;
    if (json_is_null(document))
        return err_set(err, ERR_INVALID, "%s is empty; to create a file, run: skein config export",
                       ret->path);
    struct config_reader r = {
        .live = live, .config = ret, .prunes = prunes, .lines = lines, .line = 1, .err = err};
    if (reader_check_mapping(&r, document, "the file", sections) < 0 ||
        read_each(&r, document, read_section) < 0)
        return err_wrap(err, "%s, line %zu", ret->path, r.line);
    return 0;
}

char *configuration_find_file(const char *operand)
{
    struct stat st;
    if (ends_with(operand, "/"))
        return xasprintf("%s" FILE_NAME, operand);
    if (stat(operand, &st) == 0 && S_ISDIR(st.st_mode))
        return xasprintf("%s/" FILE_NAME, operand);
    return xstrdup(operand);
}
