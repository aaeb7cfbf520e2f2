#include "agent/core/state/changes.h"

#include "agent/core/orders/tags.h"
#include "agent/core/state/state_priv.h"
#include "planner/core/model/settings.h"
#include "proto/base/tidy.h"
#include "proto/canon.h"
#include "proto/json_write.h"

#define HIDDEN "(hidden)"
#define VERSION_DIGITS 12
/* The timeline is part of the replicated state, so the size of a record is limited. */
#define VALUE_BYTES_MAX 1000
#define RECORD_BYTES_MAX 4000

static void put_value(json_t *values, const char *key, const json_t *value)
{
    char *text = NULL;
    size_t len = 0;
    struct err err = {0};
    if (json_is_string(value))
        text = xstrdup(json_string_value(value));
    else if (json_is_string(json_array_get(value, 0)))
        text = json_join(value, ", ");
    else if (canon_dump(value, &text, &len, &err) < 0)
        return;
    json_put_string(values, key, text);
    free(text);
}

static void read_rule(const struct state *st, const char *name, json_t *values)
{
    const Skein__Rule *stored = rulebook_find_rule(st->rulebook, name);
    if (stored == NULL)
        return;
    _cleanup_json_ json_t *rule =
        json_loadb((const char *)stored->rule.data, stored->rule.len, 0, NULL);
    json_object_del(rule, "name");
    JSON_EACH (uuid, json_object_get(rule, "vms")) {
        const Skein__VmRecord *vm = ha_vm(state_ha(st), or_empty(json_string_value(uuid)));
        if (vm != NULL)
            json_string_set(uuid, vm->name);
    }
    JSON_EACH_MEMBER (key, value, rule)
        put_value(values, key, value);
    json_put_text(values, "suspended", rulebook_get_rule_suspension_mode(stored, st->last.at));
}

static void read_policy_version(const Skein__PolicyVersion *version, const char *prefix,
                                json_t *values)
{
    _cleanup_json_ json_t *parameters = NULL;
    struct err err = {0};
    if (version == NULL)
        return;
    settings_read((const char *)version->source.data, version->source.len, &parameters, NULL, &err);
    JSON_EACH_MEMBER (name, value, parameters) {
        _cleanup_(freep) char *key = xasprintf("%s%s", prefix, name);
        put_value(values, key, value);
    }
    _cleanup_(freep) char *key = xasprintf("%spolicy version", prefix);
    json_object_set_new(values, key,
                        json_sprintf("%.*s", VERSION_DIGITS, or_empty(version->digest)));
}

static void read_policy(const struct state *st, const char *name, json_t *values)
{
    const Skein__PolicyRecord *policy = library_find(st->library, name);
    if (policy == NULL)
        return;
    read_policy_version(policy->active, "", values);
    read_policy_version(policy->shadow, "shadow ", values);
    json_put_text(values, "policy state", policy->switched_to != NULL ? policy->switched_to : "on");
}

json_t *changes_read_values(const struct state *st, const struct trust_command *c)
{
    const char *type = command_type(c);
    json_t *values = json_object();
    if (text_is(type, SETTINGS_VERB)) {
        JSON_EACH_MEMBER (key, value, settings_command_values(c))
            json_put_string(values, key, settings_get(st->settings, key));
    } else if (starts_with(type, "rule-")) {
        read_rule(st, text_or(c->command, "rule.name", text_of(c->command, "rule")), values);
    } else if (starts_with(type, "policy-") || json_path_is_true(c->command, "activate")) {
        read_policy(st, text_of(c->command, "policy"), values);
    }
    return values;
}

/* Voters store keys that they do not know, so this errs on the side of hiding. The address of a
 * receiver is its credential, and any URL can contain one. */
static bool is_secret(const char *key, const char *text)
{
    static const char *const words[] = {"password", "secret", "token", "credential", "community"};
    for (size_t i = 0; i < ARRAY_SIZE(words); i++)
        if (strcasestr(key, words[i]) != NULL || strcasestr(text, words[i]) != NULL)
            return true;
    return starts_with(key, "notices.to") || starts_with(key, "report.export") ||
           (strstr(text, "://") != NULL && strpbrk(text, "@?") != NULL);
}

const char *changes_hide_secret(const char *key, const char *text)
{
    return text != NULL && is_secret(key, text) ? HIDDEN : text;
}

static const char *shown_value(const json_t *values, const char *key)
{
    return changes_hide_secret(key, json_string_value(json_object_get(values, key)));
}

json_t *changes_compare(const json_t *before, const json_t *after)
{
    _cleanup_json_ json_t *all = json_copy(json_unconst(after));
    json_t *subjects = json_object();
    json_object_update_missing(all, json_unconst(before));
    JSON_EACH_MEMBER (key, value, all) {
        struct tag_key tag;
        if (json_equal(json_object_get(before, key), json_object_get(after, key)))
            continue;
        json_t *pair = json_pack("[s?, s?]", shown_value(before, key), shown_value(after, key));
        if (tag_setting_parse(key, &tag))
            json_object_set_new(json_put_object(subjects, tag.id), tag.key, pair);
        else
            json_object_set_new(json_put_object(subjects, ""), key, pair);
    }
    return subjects;
}

/* Returns false if the value is null. */
static bool copy_value(const json_t *value, ProtobufCBinaryData *ret)
{
    if (!json_is_string(value))
        return false;
    _cleanup_(freep) char *label = text_label(json_string_value(value), VALUE_BYTES_MAX);
    char *text = xasprintf("%s%s", label, json_string_length(value) > VALUE_BYTES_MAX ? "..." : "");
    *ret = (ProtobufCBinaryData){.data = (uint8_t *)text, .len = strlen(text)};
    return true;
}

void changes_add_to_record(const json_t *differences, Skein__TimelineRecord *record)
{
    size_t bytes = 0;
    JSON_EACH_MEMBER (key, pair, differences) {
        Skein__TimelineChange *change = codec_new_message(&skein__timeline_change__descriptor);
        size_t remaining = json_object_size(differences) - record->n_changes;
        ARRAY_PUSH(record->changes, record->n_changes, change);
        if (bytes > RECORD_BYTES_MAX) {
            change->key = xasprintf("%zu more", remaining);
            return;
        }
        change->key = text_label(key, CODEC_NAME_MAX);
        change->has_old_value = copy_value(json_array_get(pair, 0), &change->old_value);
        change->has_new_value = copy_value(json_array_get(pair, 1), &change->new_value);
        bytes += sizeof *change + strlen(key) + change->old_value.len + change->new_value.len;
    }
}
