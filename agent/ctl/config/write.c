/* write.c - arranges the cluster's configuration as a file has it. Names are sorted, so that two
 * exports of one configuration are identical. */
#include <ctype.h>

#include "agent/ctl/config/configuration.h"
#include "planner/core/model/bundle.h"
#include "planner/core/model/shipped.h"
#include "planner/core/model/tag_key.h"
#include "proto/base/sorted.h"
#include "proto/json_write.h"

static void sort_keys(json_t *object)
{
    _cleanup_json_ json_t *original = json_copy(object);
    _cleanup_(freep) const char **keys = xcalloc(json_object_size(object) + 1, sizeof *keys);
    size_t n = 0;
    JSON_EACH_MEMBER (key, value, original) {
        keys[n++] = key;
        if (json_is_object(value))
            sort_keys(value);
    }
    ARRAY_SORT(keys, n, compare_texts);
    json_object_clear(object);
    for (size_t i = 0; i < n; i++)
        json_object_set(object, keys[i], json_object_get(original, keys[i]));
}

static json_t *secret_reference(const char *key)
{
    _cleanup_(freep) char *variable = xasprintf("SKEIN_SECRET_%s", key);
    for (char *c = variable; *c != '\0'; c++)
        *c = (char)(isalnum((unsigned char)*c) ? toupper((unsigned char)*c) : '_');
    return json_pack("{s:s}", "env", variable);
}

static void export_setting(json_t *document, const char *key, json_t *value)
{
    const char *section = configuration_section(CONFIG_SETTING, key);
    json_t *to = json_at(document, section);
    if (strcmp(section, "settings") != 0) {
        const char *name = key + strlen(section) + 1, *dot = strrchr(key, '.');
        _cleanup_(freep) char *group = xasprintf("%.*s", (int)(dot - name), name);
        json_object_set(json_put_object(to, group), dot + 1, value);
    } else if (strstr(or_empty(json_string_value(value)), CONFIG_HIDDEN) != NULL) {
        json_object_set_new(to, key, secret_reference(key));
    } else {
        json_object_set(to, key, value);
    }
}

static void export_tag(const struct live_cluster *live, json_t *section, const char *setting,
                       json_t *value)
{
    struct tag_key tag;
    if (!tag_setting_parse(setting, &tag))
        return;
    json_t *group = json_put_object(section, tag.kind == TAG_VM ? "vms" : "hosts");
    const char *name = tag.kind == TAG_VM ? live_cluster_vm_name(live, tag.id) : tag.id;
    json_object_set(json_put_object(group, name), tag.key, value);
}

static void export_bmcs(json_t *document, const json_t *stored)
{
    json_t *bmcs = json_deep_copy(stored);
    JSON_EACH_MEMBER (host, options, stored) {
        JSON_EACH_MEMBER (key, value, options) {
            _cleanup_(freep) char *name = xasprintf("bmc.%s.%s", host, key);
            if (text_is(json_string_value(value), CONFIG_HIDDEN))
                json_object_set_new(json_object_get(bmcs, host), key, secret_reference(name));
        }
    }
    sort_keys(bmcs);
    json_object_set_new(document, "bmcs", bmcs);
}

/* Finds a module as it would be found beside the exported policy. */
static int read_exported_module(const void *files, const char *name, char **ret, struct err *err)
{
    char path[BUNDLE_PATH_SIZE];
    bundle_module_path(name, path);
    const json_t *file = json_object_get(files, path);
    size_t len = json_string_length(file);
    const char *text = file != NULL ? json_string_value(file) : shipped_module(name, &len);
    if (text == NULL)
        return err_set(err, ERR_NOT_FOUND, "%s is not exported", path);
    *ret = xasprintf("%.*s", (int)len, text);
    return 0;
}

/* Adds a policy and its modules as the files that their author wrote. The policy stays one bundle
 * if those would give another version, for example because two policies differ in a module. */
static void export_files(const json_t *policies, const char *file, const char *code, json_t *files)
{
    _cleanup_json_ json_t *separate = json_copy(files);
    _cleanup_(freep) char *again = NULL;
    struct bundle b;
    size_t len;
    bundle_split(code, strlen(code), &b);
    json_object_set_new(separate, file, json_stringn(b.policy.text, b.policy.len));
    for (const struct bundle_file *m = b.modules; m < b.modules + b.n_modules; m++) {
        char path[BUNDLE_PATH_SIZE];
        bundle_module_path(m->name, path);
        if (json_object_get(separate, path) == NULL && json_object_get(policies, m->name) == NULL &&
            shipped_module(m->name, &len) == NULL)
            json_object_set_new(separate, path, json_stringn(m->text, m->len));
    }
    if (bundle_make(b.policy.text, b.policy.len, file, read_exported_module, separate, &again, &len,
                    &(struct err){0}) == 0 &&
        strcmp(again, code) == 0)
        json_object_update(files, separate);
    else
        json_put_string(files, file, code);
}

/* Replaces "code" with the Lua source or its file. A shipped policy needs neither. */
static void export_code(const struct configuration *c, json_t *item, const char *name,
                        const char *suffix, const json_t *version, json_t *files)
{
    const char *code = configuration_get_code(version);
    size_t len;
    json_object_del(item, "code");
    if (shipped_policy(name, &len) != NULL && !shipped_differs(name, code, strlen(code)))
        return;
    if (files == NULL) {
        json_put_string(item, "source", code);
        return;
    }
    _cleanup_(freep) char *file = xasprintf("%s%s", name, suffix);
    json_put_string(item, "file", file);
    export_files(c->items[CONFIG_POLICY], file, code, files);
}

json_t *configuration_export(const struct live_cluster *live, json_t *files)
{
    const struct configuration *c = &live->config;
    json_t *document = json_pack("{s:s, s:{}, s:{}, s:{}, s:{}}", "schema", CONFIG_SCHEMA,
                                 "settings", "sites", "links", "tags");
    JSON_EACH_MEMBER (key, value, c->items[CONFIG_SETTING])
        export_setting(document, key, value);
    JSON_EACH_MEMBER (setting, value, c->items[CONFIG_TAG])
        export_tag(live, json_at(document, "tags"), setting, value);
    JSON_EACH_MEMBER (name, section, document)
        sort_keys(section);

    /* The agent lists rules and policies by name, and their fields keep a readable order. */
    json_t *rules = json_put_object(document, "rules"),
           *policies = json_put_object(document, "policies");
    JSON_EACH_MEMBER (name, rule, c->items[CONFIG_RULE])
        json_object_set_new(rules, name, live_cluster_name_vms(live, rule));
    JSON_EACH_MEMBER (name, policy, c->items[CONFIG_POLICY]) {
        const json_t *versions = json_object_get(c->versions, name);
        json_t *item = json_deep_copy(policy);
        export_code(c, item, name, ".lua", json_at(versions, "main"), files);
        if (json_at(item, "shadow") != NULL)
            export_code(c, json_at(item, "shadow"), name, ".shadow.lua",
                        json_at(versions, "shadow"), files);
        json_object_set_new(policies, name, item);
    }
    json_object_update_new(document, json_deep_copy(c->items[CONFIG_HA]));
    json_object_del(json_at(document, CONFIG_HA_ITEM), "problem");
    if (json_object_size(c->items[CONFIG_BMC]) > 0)
        export_bmcs(document, c->items[CONFIG_BMC]);
    return document;
}
