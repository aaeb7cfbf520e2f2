#include "agent/ctl/config/difference.h"

#include "agent/ctl/common/setting_values.h"
#include "planner/core/model/tag_key.h"
#include "proto/base/tidy.h"
#include "proto/json_write.h"

/* ---- comparing ---- */

static void find_removals(struct difference *d, enum config_kind kind)
{
    const json_t *sections = d->wanted->sections;
    JSON_EACH_MEMBER (name, item, d->live->config.items[kind]) {
        if (json_object_get(d->wanted->items[kind], name) != NULL ||
            (sections != NULL && !json_list_contains(sections, configuration_section(kind, name))))
            continue;
        if (d->prunes)
            json_object_set_new(d->changes[kind], name, json_null());
        else
            d->n_kept++;
    }
}

static int note_unavailable_secrets(struct difference *d, struct err *err)
{
    JSON_EACH_MEMBER (key, why, d->wanted->unavailable) {
        if (json_object_get(d->live->config.items[CONFIG_SETTING], key) != NULL) {
            json_object_set(d->uncompared, key, why);
        } else if (d->secrets == SECRETS_SKIP) {
            json_put_string(d->changes[CONFIG_SETTING], key, CONFIG_HIDDEN);
        } else {
            err_set(err, ERR_NOT_FOUND, "%s: %s", key, json_string_value(why));
            return configuration_locate_error(d->wanted, CONFIG_SETTING, key, err);
        }
    }
    return 0;
}

/* Only the agent knows the secrets, and that "4h" equals 14400. */
static int compare_settings(const struct cli *cli, struct difference *d, struct err *err)
{
    _cleanup_json_ json_t *values = json_copy(d->changes[CONFIG_SETTING]), *response = NULL;
    JSON_EACH_MEMBER (key, value, d->wanted->items[CONFIG_SETTING])
        if (json_is_string(value))
            json_object_set(values, key, value);
    if (setting_compare(cli, d->live->settings, values, &response, err) < 0)
        return configuration_locate_error(d->wanted, CONFIG_SETTING,
                                          text_of(response, "problem.key"), err);
    JSON_EACH_MEMBER (key, value, values) {
        const json_t *result = json_object_get(json_at(response, "settings"), key);
        if (json_is_null(value) || json_is_false(json_at(result, "changed")))
            continue;
        if (json_path_is_true(result, "changed") || d->secrets == SECRETS_REPLACE)
            json_put_string(d->changes[CONFIG_SETTING], key,
                            text_or(result, "value", CONFIG_HIDDEN));
        else
            json_object_set(d->uncompared, key, json_at(result, "reason"));
    }
    return note_unavailable_secrets(d, err);
}

/* A shadow version that the file omits stays, unless it is pruned or becomes the main version. */
static bool keeps_shadow(const struct difference *d, const char *policy)
{
    const char *stored =
        text_at(json_object_get(d->live->config.versions, policy), "shadow.digest");
    const json_t *wanted = json_object_get(d->wanted->versions, policy);
    return !d->prunes && stored != NULL && json_at(wanted, "shadow") == NULL &&
           !json_path_equals(wanted, "main.digest", stored);
}

static void compare_items(struct difference *d, enum config_kind kind)
{
    JSON_EACH_MEMBER (name, item, d->wanted->items[kind]) {
        const json_t *before = json_object_get(d->live->config.items[kind], name);
        _cleanup_json_ json_t *after = json_copy(item);
        if (kind == CONFIG_POLICY && keeps_shadow(d, name)) {
            json_object_set(after, "shadow", json_at(before, "shadow"));
            d->n_kept++;
        }
        if (!json_equal(before, after))
            json_object_set(d->changes[kind], name, after);
    }
}

int difference_compute(const struct cli *cli, struct difference *d, struct err *err)
{
    d->uncompared = json_object();
    for (enum config_kind kind = 0; kind < CONFIG_KINDS; kind++) {
        d->changes[kind] = json_object();
        find_removals(d, kind);
        if (kind != CONFIG_SETTING)
            compare_items(d, kind);
        else if (compare_settings(cli, d, err) < 0)
            return -(int)err->code;
        d->n_changes += json_object_size(d->changes[kind]);
    }
    return 0;
}

void difference_done(struct difference *d)
{
    for (int kind = 0; kind < CONFIG_KINDS; kind++)
        json_decref(d->changes[kind]);
    json_decref(d->uncompared);
}

/* ---- showing ---- */

static json_t *display_name(const struct difference *d, enum config_kind kind, const char *name)
{
    struct tag_key tag;
    if (kind != CONFIG_TAG || !tag_setting_parse(name, &tag))
        return json_string(name);
    return json_sprintf("%s/%s %s", tag_kind_name(tag.kind),
                        tag.kind == TAG_VM ? live_cluster_vm_name(d->live, tag.id) : tag.id,
                        tag.key);
}

static json_t *list_changes(const struct difference *d)
{
    static const char *const nouns[] = {"bmc", "setting", "tag", "rule", "policy", "cluster"};
    json_t *list = json_array();
    for (enum config_kind kind = 0; kind < CONFIG_KINDS; kind++) {
        JSON_EACH_MEMBER (name, after, d->changes[kind]) {
            const json_t *before = json_object_get(d->live->config.items[kind], name);
            const char *action = before != NULL ? "change" : "add";
            json_array_append_new(list, json_pack("{s:s, s:o, s:s, s:o?, s:o?}", "kind",
                                                  nouns[kind], "name", display_name(d, kind, name),
                                                  "action", json_is_null(after) ? "remove" : action,
                                                  "before", live_cluster_name_vms(d->live, before),
                                                  "after", live_cluster_name_vms(d->live, after)));
        }
    }
    return list;
}

/* Returns NULL for an absent value. */
static char *format_value(const json_t *value)
{
    if (value == NULL || json_is_null(value))
        return NULL;
    if (json_string_length(value) > 0)
        return xstrdup(json_string_value(value));
    if (json_array_size(value) > 0)
        return json_join(value, ", ");
    return json_dumps(value, JSON_ENCODE_ANY | JSON_REAL_PRECISION(15));
}

/* Continues the current line with the values, or lists the members that differ below it. */
static void add_values(struct buf *text, int indent, const json_t *before, const json_t *after)
{
    _cleanup_json_ json_t *members = json_object();
    json_object_update(members, json_unconst(after));
    json_object_update(members, json_unconst(before));
    JSON_EACH_MEMBER (key, unused, members) {
        if (json_equal(json_object_get(before, key), json_object_get(after, key)))
            continue;
        buf_addf(text, "\n%*s%s:", indent, "", key);
        add_values(text, indent + 2, json_object_get(before, key), json_object_get(after, key));
    }
    if (json_object_size(members) > 0)
        return;
    _cleanup_(freep) char *from = format_value(before), *to = format_value(after);
    if (from != NULL)
        buf_addf(text, " %s ->", from);
    buf_addf(text, " %s", to != NULL ? to : "(unset)");
}

char *difference_to_text(const struct difference *d)
{
    _cleanup_json_ json_t *changes = list_changes(d);
    _cleanup_(buf_done) struct buf text = {0};
    JSON_EACH (change, changes) {
        const json_t *before = json_at(change, "before"), *after = json_at(change, "after");
        char sign = json_is_null(before) ? '+' : '~';
        if (json_is_null(after)) { /* lists what is removed */
            sign = '-';
            after = TAKE_PTR(before);
        }
        buf_addf(&text, "%c %s %s:", sign, text_of(change, "kind"), text_of(change, "name"));
        add_values(&text, 4, before, after);
        buf_adds(&text, "\n");
    }
    return text_escape_lines(or_empty(text.data));
}

json_t *difference_to_json(const struct difference *d)
{
    _cleanup_(freep) char *text = difference_to_text(d);
    return json_pack("{s:b, s:o, s:s, s:O, s:I}", "changed", d->n_changes > 0, "changes",
                     list_changes(d), "diff", text, "uncompared", d->uncompared, "not_in_file",
                     (json_int_t)d->n_kept);
}
