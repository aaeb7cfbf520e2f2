#include "agent/ctl/config/reader.h"

#include <math.h>

#include "agent/ctl/common/windows.h"
#include "agent/setup/yaml_json.h"
#include "planner/core/model/tag_list.h"
#include "proto/base/names.h"
#include "proto/json_write.h"

#define FIELDS_MAX 32

json_t *reader_enter(struct config_reader *r, const json_t *mapping, const char *key)
{
    size_t line = yaml_json_get_line(r->lines, mapping, key);
    json_t *value = json_object_get(mapping, key);
    if (line > 0)
        r->line = line;
    return json_is_null(value) ? NULL : value;
}

json_t *reader_find_kept(const struct config_reader *r, enum config_kind kind, const char *name)
{
    return r->prunes ? NULL : json_object_get(r->live->config.items[kind], name);
}

int reader_begin_item(struct config_reader *r, enum config_kind kind, const char *name)
{
    json_int_t first = json_integer_value(json_object_get(r->config->lines[kind], name));
    if (first > 0)
        return err_set(r->err, ERR_INVALID, "%s is already set in line %lld", name,
                       (long long)first);
    json_put_integer(r->config->lines[kind], name, r->line);
    r->field_lines =
        kind >= CONFIG_RULE ? json_put_object(r->config->field_lines[kind], name) : NULL;
    return 0;
}

char *reader_resolve_path(const struct config_reader *r, const char *path)
{
    const char *file = r->config->path, *slash = strrchr(file, '/');
    if (path[0] == '/')
        return xstrdup(path);
    if (slash == NULL)
        return xasprintf("./%s", path);
    return xasprintf("%.*s/%s", (int)(slash - file), file, path);
}

static int refuse_key(struct config_reader *r, const char *key, const char *what,
                      const char *const *keys)
{
    _cleanup_(buf_done) struct buf all = {0};
    const char *near = nearest_word(key, keys);
    if (near != NULL)
        return err_set(r->err, ERR_INVALID, "unknown key \"%.64s\" in %s; did you mean \"%s\"?",
                       key, what, near);
    for (; *keys != NULL; keys++)
        buf_addf(&all, "%s%s", all.len > 0 ? ", " : "", *keys);
    return err_set(r->err, ERR_INVALID, "unknown key \"%.64s\" in %s; the keys are: %s", key, what,
                   all.data);
}

int reader_check_mapping(struct config_reader *r, const json_t *value, const char *what,
                         const char *const *keys)
{
    if (value != NULL && !json_is_object(value))
        return err_set(r->err, ERR_INVALID, "%s must be a mapping, with lines such as \"%s: ...\"",
                       what, keys != NULL ? keys[0] : "NAME");
    JSON_EACH_MEMBER (key, member, value) {
        if (keys == NULL || texts_contain(keys, key))
            continue;
        reader_enter(r, value, key);
        return refuse_key(r, key, what, keys);
    }
    return 0;
}

int reader_get_text(struct config_reader *r, const json_t *mapping, const char *key,
                    const char **ret)
{
    const json_t *value = reader_enter(r, mapping, key);
    if (value == NULL)
        return 0;
    if (!json_is_string(value))
        return err_set(r->err, ERR_INVALID, "%s must be a single value", key);
    *ret = json_string_value(value);
    return 0;
}

int reader_join(struct config_reader *r, const json_t *value, const char *what, char **ret)
{
    bool is_valid = json_is_string(value) || json_is_array(value);
    if (value == NULL)
        return err_set(r->err, ERR_INVALID,
                       "%s has no value; put quotes around a value that is empty or starts with #",
                       what);
    JSON_EACH (item, value)
        is_valid = is_valid && json_is_string(item);
    if (!is_valid)
        return err_set(r->err, ERR_INVALID, "%s must be a value or a list of values", what);
    *ret = json_is_array(value) ? json_join(value, ",") : xstrdup(json_string_value(value));
    return 0;
}

int reader_find_subject(struct config_reader *r, enum tag_kind kind, const char *name,
                        const char **ret_id)
{
    _cleanup_(freep) char *word = xasprintf("%s/%s", tag_kind_name(kind), name);
    const json_t *subject = json_object_get(r->live->catalog.subjects, word);
    *ret_id = text_or(subject, "id", name);
    if (json_is_null(subject))
        return err_set(r->err, ERR_CONFLICT, "several VMs are named %.64s; use the UUID", name);
    if (subject == NULL && kind == TAG_HOST)
        return err_set(r->err, ERR_NOT_FOUND, "there is no host \"%.64s\"; try: skein host list",
                       name);
    if (subject == NULL && !uuid_is_valid(name))
        return err_set(r->err, ERR_NOT_FOUND, "there is no VM \"%.64s\"; try: skein vm list", name);
    return 0;
}

/* A text is split at the separators, but the items of a list stay whole. */
static int read_list(struct config_reader *r, const json_t *value, const char *what,
                     const char *separators, json_t **ret)
{
    _cleanup_(freep) char *text = NULL;
    if (reader_join(r, value, what, &text) < 0)
        return -(int)r->err->code;
    *ret = json_is_array(value) ? json_deep_copy(value) : names_split(text, separators);
    return 0;
}

int reader_read_tags(struct config_reader *r, const json_t *value, const char *what, json_t *tags)
{
    _cleanup_json_ json_t *list = NULL;
    JSON_EACH_MEMBER (key, member, value) {
        _cleanup_(freep) char *text = NULL;
        if (reader_join(r, reader_enter(r, value, key), key, &text) < 0)
            return -(int)r->err->code;
        json_put_string(tags, key, text);
    }
    if (value == NULL || json_is_object(value))
        return 0;
    if (read_list(r, value, what, "", &list) < 0)
        return -(int)r->err->code;
    JSON_EACH (item, list)
        if (tag_list_parse_into_object(json_string_value(item), tags, r->err) < 0)
            return err_wrap(r->err, "%s", what);
    return 0;
}

/* ---- fields ---- */

static int read_selector(struct config_reader *r, const json_t *value, const char *what,
                         json_t *tags)
{
    if (reader_read_tags(r, value, what, tags) < 0)
        return -(int)r->err->code;
    JSON_EACH_MEMBER (key, member, tags)
        if (strchr(json_string_value(member), ',') != NULL &&
            !json_is_string(json_object_get(value, key)))
            return err_set(r->err, ERR_INVALID, "%s takes one value for the tag %.64s", what, key);
    return 0;
}

static int read_tag_list(struct config_reader *r, const json_t *value, const char *what,
                         json_t *list)
{
    _cleanup_json_ json_t *tags = json_object(), *texts = NULL;
    int rc = json_is_object(value) ? read_selector(r, value, what, tags)
                                   : read_list(r, value, what, "", &texts);
    if (rc < 0)
        return rc;
    JSON_EACH_MEMBER (key, member, tags)
        json_array_append_new(list, json_sprintf("%s=%s", key, json_string_value(member)));
    JSON_EACH (text, texts)
        if (tag_list_parse(json_string_value(text), list, r->err) < 0)
            return err_wrap(r->err, "%s", what);
    return 0;
}

static int read_vms(struct config_reader *r, const json_t *value, json_t *uuids)
{
    _cleanup_json_ json_t *names = NULL;
    if (read_list(r, value, "vms", NAMES_COMMAS, &names) < 0)
        return -(int)r->err->code;
    JSON_EACH (name, names) {
        const char *uuid;
        if (reader_find_subject(r, TAG_VM, json_string_value(name), &uuid) < 0)
            return -(int)r->err->code;
        if (!json_list_contains(uuids, uuid))
            json_array_append_new(uuids, json_string(uuid));
    }
    return 0;
}

static int read_flag(const char *name, const char *text, json_t *to, struct err *err)
{
    static const char *const words[] = {"false", "true", "no", "yes", "off", "on"};
    for (size_t i = 0; i < ARRAY_SIZE(words); i++)
        if (strcasecmp(text, words[i]) == 0)
            return json_put_flag(to, name, i % 2 == 1);
    return err_set(err, ERR_INVALID, "%s must be true or false, not \"%.40s\"", name, text);
}

static int read_number(const char *name, const char *text, json_t *to, struct err *err)
{
    char *end;
    double number = strtod(text, &end);
    if (end == text || *end != '\0' || !(fabs(number) <= INT32_MAX))
        return err_set(err, ERR_INVALID, "%s must be a number, not \"%.40s\"", name, text);
    return json_object_set_new(to, name, canon_milli(llround(number * 1000)));
}

static int read_field(struct config_reader *r, const struct config_field *f, const json_t *value,
                      json_t *to)
{
    _cleanup_(freep) char *text = NULL;
    int64_t seconds;
    bool takes_mapping = f->type == CONFIG_TAG_MAP || f->type == CONFIG_TAG_LIST;
    int rc = takes_mapping && value != NULL ? 0 : reader_join(r, value, f->name, &text);
    if (rc < 0)
        return rc;
    json_put_integer(r->field_lines, f->name, r->line);
    switch (f->type) {
    case CONFIG_TEXT:
        return json_put_string(to, f->name, text);
    case CONFIG_FLAG:
        return read_flag(f->name, or_empty(text), to, r->err);
    case CONFIG_NUMBER:
        return read_number(f->name, or_empty(text), to, r->err);
    case CONFIG_SECONDS:
        if (quantity_parse_whole(text, UNIT_SECONDS, 1, INT32_MAX, &seconds, r->err) < 0)
            return err_wrap(r->err, "%s", f->name);
        return json_put_integer(to, f->name, seconds);
    case CONFIG_WORDS:
        if (strchr(or_empty(text), '=') != NULL)
            return err_set(r->err, ERR_INVALID, "%s takes names without values", f->name);
        return json_object_set_new(to, f->name, names_split(text, NAMES_COMMAS));
    case CONFIG_HOSTS:
        return json_object_set_new(to, f->name, host_list_parse(text));
    case CONFIG_VMS:
        return read_vms(r, value, json_put_array(to, f->name));
    case CONFIG_WINDOWS:
        if (!json_is_array(value))
            return windows_from_option(text, to, r->err);
        json_object_set_new(to, f->name, json_deep_copy(value));
        return windows_resolve(json_at(to, f->name), r->err);
    case CONFIG_TAG_MAP:
        return read_selector(r, value, f->name, json_put_object(to, f->name));
    case CONFIG_TAG_LIST:
        return read_tag_list(r, value, f->name, json_put_array(to, f->name));
    }
    return 0;
}

int reader_read_fields(struct config_reader *r, const json_t *mapping, const char *what,
                       const struct config_field *fields, json_t *to)
{
    const char *keys[FIELDS_MAX + 1] = {NULL};
    for (size_t i = 0; i < FIELDS_MAX && fields[i].name != NULL; i++)
        keys[i] = fields[i].name;
    if (reader_check_mapping(r, mapping, what, keys) < 0)
        return -(int)r->err->code;
    for (const struct config_field *f = fields; f->name != NULL; f++)
        if (json_at(mapping, f->name) != NULL &&
            read_field(r, f, reader_enter(r, mapping, f->name), to) < 0)
            return -(int)r->err->code;
    return 0;
}
