/* inventory_yaml.c - Ansible's YAML form of an inventory, read by libyaml; groups within groups are
 * brought to one level. JSON is YAML: what `ansible-inventory --list` prints comes this way, too.
 */
#include <string.h>

#include "agent/setup/inventory.h"
#include "agent/setup/yaml_json.h"
#include "proto/base/util.h"
#include "proto/canon.h"

#define DEPTH_MAX 32

/* ansible-inventory prints a string from an untrusted source as {"__ansible_unsafe": STRING}. */
static json_t *unwrapped(json_t *v)
{
    json_t *inner = json_object_get(v, "__ansible_unsafe");
    if (json_is_string(inner))
        return inner;
    JSON_EACH_MEMBER (key, child, v)
        json_object_set(v, key, unwrapped(child));
    JSON_EACH_AT (i, child, v)
        json_array_set(v, i, unwrapped(child));
    return v;
}

static int parse(const char *text, const char *what, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    if (yaml_json_read(text, what, &doc, err) < 0)
        return -(int)err->code;
    unwrapped(doc);
    if (json_is_array(doc)) /* of names alone */
        doc = json_pack("{s:{s:o}}", "ungrouped", "hosts", doc);
    if (!json_is_object(doc))
        return err_set(err, ERR_INVALID,
                       "%s is not an inventory: expected groups that contain hosts", what);
    *ret = TAKE_PTR(doc);
    return 0;
}

/* "hosts" may be a list, as ansible-inventory has it, or a single name. */
static json_t *as_members(const json_t *v)
{
    json_t *o = json_object();
    if (json_is_string(v))
        json_object_set_new(o, json_string_value(v), json_object());
    JSON_EACH (item, v)
        if (json_is_string(item))
            json_object_set_new(o, json_string_value(item), json_object());
    JSON_EACH_MEMBER (key, value, v)
        json_object_set_new(o, key, json_is_object(value) ? json_incref(value) : json_object());
    return o;
}

static int flatten(json_t *to, const char *name, const json_t *group, const char *what,
                   unsigned depth, struct err *err)
{
    json_t *own = json_object_get(to, name);
    if (depth > DEPTH_MAX)
        return err_set(err, ERR_LIMIT, "%s: groups are nested more than %d levels deep", what,
                       DEPTH_MAX);
    if (own == NULL) {
        own = json_pack("{s:{}, s:{}, s:{}}", "hosts", "children", "vars");
        json_object_set_new(to, name, own);
    }
    JSON_EACH_MEMBER (key, child, group)
        if (strcmp(key, "hosts") != 0 && strcmp(key, "children") != 0 && strcmp(key, "vars") != 0)
            return err_set(
                err, ERR_INVALID,
                "%s: group %.60s has the unknown key \"%.60s\"; expected hosts, children or vars",
                what, name, key);
    _cleanup_json_ json_t *hosts = as_members(json_object_get(group, "hosts"));
    _cleanup_json_ json_t *children = as_members(json_object_get(group, "children"));
    json_object_update_recursive(json_object_get(own, "hosts"), hosts);
    json_object_update(json_object_get(own, "vars"), json_object_get(group, "vars"));
    JSON_EACH_MEMBER (key, child, children) {
        json_object_set_new(json_object_get(own, "children"), key, json_object());
        if (flatten(to, key, child, what, depth + 1, err) < 0)
            return -(int)err->code;
    }
    return 0;
}

/* {"_meta": {"hostvars": {HOST: {...}}}}: variables that ansible-inventory has worked out. */
static void take_variables(json_t *groups, const json_t *meta)
{
    json_t *hosts = json_pack("{s:{}, s:{}, s:{}}", "hosts", "children", "vars");
    JSON_EACH_MEMBER (key, variables, json_object_get(meta, "hostvars"))
        json_object_set(json_object_get(hosts, "hosts"), key, variables);
    json_object_set_new(groups, "_meta", hosts);
}

int inventory_read_yaml(const char *text, const char *what, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL, *groups = json_object();
    if (parse(text, what, &doc, err) < 0)
        return -(int)err->code;
    JSON_EACH_MEMBER (key, group, doc)
        if (strcmp(key, "_meta") != 0 && flatten(groups, key, group, what, 0, err) < 0)
            return -(int)err->code;
    if (json_object_get(doc, "_meta") != NULL)
        take_variables(groups, json_object_get(doc, "_meta"));
    *ret = TAKE_PTR(groups);
    return 0;
}
