/* inventory_yaml.c - Ansible's YAML form of an inventory, read by libyaml; groups within groups are
 * brought to one level. JSON is YAML: what `ansible-inventory --list` prints comes this way, too.
 */
#include <string.h>
#include <yaml.h>

#include "agent/setup/inventory.h"
#include "proto/base/util.h"
#include "proto/canon.h"

#define DEPTH_MAX 32
#define NODES_MAX 200000 /* aliases of aliases would make more of a small file */

struct reader {
    yaml_document_t document;
    size_t nodes;
};

static json_t *value_of(struct reader *r, int node, unsigned depth);

/* "<<: *anchor", or a list of such: what the mapping does not say itself. */
static void merge(json_t *o)
{
    _cleanup_json_ json_t *from = json_incref(json_object_get(o, "<<"));
    json_object_del(o, "<<");
    json_object_update_missing(o, from);
    for (size_t i = 0; i < json_array_size(from); i++)
        json_object_update_missing(o, json_array_get(from, i));
}

static json_t *mapping_of(struct reader *r, const yaml_node_t *n, unsigned depth)
{
    json_t *o = json_object();
    for (const yaml_node_pair_t *p = n->data.mapping.pairs.start; p < n->data.mapping.pairs.top;
         p++) {
        const yaml_node_t *key = yaml_document_get_node(&r->document, p->key);
        json_t *value = value_of(r, p->value, depth + 1);
        if (value == NULL || key->type != YAML_SCALAR_NODE) {
            json_decref(value);
            json_decref(o);
            return NULL;
        }
        json_object_set_new(o, (const char *)key->data.scalar.value, value);
    }
    merge(o);
    return o;
}

static json_t *sequence_of(struct reader *r, const yaml_node_t *n, unsigned depth)
{
    json_t *list = json_array();
    for (const yaml_node_item_t *i = n->data.sequence.items.start; i < n->data.sequence.items.top;
         i++)
        if (json_array_append_new(list, value_of(r, *i, depth + 1)) < 0) {
            json_decref(list);
            return NULL;
        }
    return list;
}

static json_t *value_of(struct reader *r, int node, unsigned depth)
{
    const yaml_node_t *n = yaml_document_get_node(&r->document, node);
    if (n == NULL || depth > DEPTH_MAX || ++r->nodes > NODES_MAX)
        return NULL;
    if (n->type == YAML_MAPPING_NODE)
        return mapping_of(r, n, depth);
    if (n->type == YAML_SEQUENCE_NODE)
        return sequence_of(r, n, depth);
    const char *text = (const char *)n->data.scalar.value;
    bool plain = n->data.scalar.style == YAML_PLAIN_SCALAR_STYLE;
    return plain && (text[0] == '\0' || strcmp(text, "~") == 0 || strcmp(text, "null") == 0)
               ? json_null()
               : json_string(text);
}

static int parse(const char *text, const char *what, json_t **ret, struct err *err)
{
    yaml_parser_t parser;
    struct reader r = {.nodes = 0};
    if (!yaml_parser_initialize(&parser))
        return err_set(err, ERR_NO_MEMORY, "%s", what);
    yaml_parser_set_input_string(&parser, (const unsigned char *)text, strlen(text));
    if (!yaml_parser_load(&parser, &r.document)) {
        err_set(err, ERR_INVALID, "%s, line %zu: %s", what, parser.problem_mark.line + 1,
                parser.problem != NULL ? parser.problem : "invalid YAML");
        yaml_parser_delete(&parser);
        return -(int)err->code;
    }
    json_t *doc = yaml_document_get_root_node(&r.document) != NULL ? value_of(&r, 1, 0) : NULL;
    yaml_document_delete(&r.document);
    yaml_parser_delete(&parser);
    if (json_is_array(doc)) /* of names alone */
        doc = json_pack("{s:{s:o}}", "ungrouped", "hosts", doc);
    if (!json_is_object(doc)) {
        json_decref(doc);
        return err_set(err, ERR_INVALID,
                       "%s is not an inventory: expected groups that contain hosts", what);
    }
    *ret = doc;
    return 0;
}

/* "hosts" may be a list, as ansible-inventory has it, or a single name. */
static json_t *as_members(const json_t *v)
{
    json_t *o = json_object(), *value;
    const char *key;
    size_t i;
    const json_t *item;
    if (json_is_string(v))
        json_object_set_new(o, json_string_value(v), json_object());
    json_array_foreach(v, i, item)
    {
        if (json_is_string(item))
            json_object_set_new(o, json_string_value(item), json_object());
    }
    json_object_foreach((json_t *)(uintptr_t)v, key, value)
    {
        json_object_set_new(o, key, json_is_object(value) ? json_incref(value) : json_object());
    }
    return o;
}

static int flatten(json_t *to, const char *name, const json_t *group, const char *what,
                   unsigned depth, struct err *err)
{
    json_t *own = json_object_get(to, name), *child;
    const char *key;
    if (depth > DEPTH_MAX)
        return err_set(err, ERR_LIMIT, "%s: groups are nested more than %d levels deep", what,
                       DEPTH_MAX);
    if (own == NULL) {
        own = json_pack("{s:{}, s:{}, s:{}}", "hosts", "children", "vars");
        json_object_set_new(to, name, own);
    }
    json_object_foreach((json_t *)(uintptr_t)group, key, child)
    {
        if (strcmp(key, "hosts") != 0 && strcmp(key, "children") != 0 && strcmp(key, "vars") != 0)
            return err_set(
                err, ERR_INVALID,
                "%s: group %.60s has the unknown key \"%.60s\"; expected hosts, children or vars",
                what, name, key);
    }
    _cleanup_json_ json_t *hosts = as_members(json_object_get(group, "hosts"));
    _cleanup_json_ json_t *children = as_members(json_object_get(group, "children"));
    json_object_update_recursive(json_object_get(own, "hosts"), hosts);
    json_object_update(json_object_get(own, "vars"), json_object_get(group, "vars"));
    json_object_foreach(children, key, child)
    {
        json_object_set_new(json_object_get(own, "children"), key, json_object());
        if (flatten(to, key, child, what, depth + 1, err) < 0)
            return -(int)err->code;
    }
    return 0;
}

/* {"_meta": {"hostvars": {HOST: {...}}}}: variables that ansible-inventory has worked out. */
static void take_variables(json_t *groups, const json_t *meta)
{
    const char *key;
    json_t *variables, *hosts = json_pack("{s:{}, s:{}, s:{}}", "hosts", "children", "vars");
    json_object_foreach(json_object_get(meta, "hostvars"), key, variables)
    {
        json_object_set(json_object_get(hosts, "hosts"), key, variables);
    }
    json_object_set_new(groups, "_meta", hosts);
}

int inventory_read_yaml(const char *text, const char *what, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    json_t *groups, *group;
    const char *key;
    if (parse(text, what, &doc, err) < 0)
        return -(int)err->code;
    groups = json_object();
    json_object_foreach(doc, key, group)
    {
        if (strcmp(key, "_meta") != 0 && flatten(groups, key, group, what, 0, err) < 0) {
            json_decref(groups);
            return -(int)err->code;
        }
    }
    if (json_object_get(doc, "_meta") != NULL)
        take_variables(groups, json_object_get(doc, "_meta"));
    *ret = groups;
    return 0;
}
