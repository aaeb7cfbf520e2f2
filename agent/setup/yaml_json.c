#include "agent/setup/yaml_json.h"

#include <string.h>
#include <yaml.h>

#include "proto/canon.h"

struct reader {
    yaml_document_t document;
    size_t nodes;
    json_t *lines;       /* NULL unless the reader is strict */
    const char *problem; /* what the strict reader has refused */
    size_t problem_line;
};

static json_t *refuse(struct reader *r, const yaml_node_t *n, const char *problem)
{
    r->problem = problem;
    r->problem_line = n->start_mark.line + 1;
    return NULL;
}

static char *line_key(const json_t *mapping, const char *key)
{
    return xasprintf("%p %s", (const void *)mapping, key);
}

size_t yaml_json_get_line(const json_t *lines, const json_t *mapping, const char *key)
{
    _cleanup_(freep) char *place = line_key(mapping, key);
    return (size_t)json_integer_value(json_object_get(lines, place));
}

static json_t *value_of(struct reader *r, int node, unsigned depth);

/* A merge key (<<) supplies the keys that the mapping does not define itself. */
static void merge(json_t *o)
{
    _cleanup_json_ json_t *from = json_incref(json_object_get(o, "<<"));
    json_object_del(o, "<<");
    json_object_update_missing(o, from);
    JSON_EACH (item, from)
        json_object_update_missing(o, item);
}

static json_t *mapping_of(struct reader *r, const yaml_node_t *n, unsigned depth)
{
    _cleanup_json_ json_t *o = json_object();
    for (const yaml_node_pair_t *p = n->data.mapping.pairs.start; p < n->data.mapping.pairs.top;
         p++) {
        const yaml_node_t *key = yaml_document_get_node(&r->document, p->key);
        _cleanup_json_ json_t *value = value_of(r, p->value, depth + 1);
        if (r->lines != NULL && key->type != YAML_SCALAR_NODE)
            return refuse(r, key,
                          "a key is not a string; templates such as {{ x }} are not expanded");
        if (value == NULL || key->type != YAML_SCALAR_NODE)
            return NULL;
        const char *name = (const char *)key->data.scalar.value;
        if (r->lines != NULL) {
            _cleanup_(freep) char *place = line_key(o, name);
            if (json_object_get(o, name) != NULL)
                return refuse(r, key, "this key is repeated");
            json_object_set_new(r->lines, place,
                                json_integer((json_int_t)key->start_mark.line + 1));
        }
        json_object_set(o, name, value);
    }
    merge(o);
    return TAKE_PTR(o);
}

static json_t *sequence_of(struct reader *r, const yaml_node_t *n, unsigned depth)
{
    _cleanup_json_ json_t *list = json_array();
    for (const yaml_node_item_t *i = n->data.sequence.items.start; i < n->data.sequence.items.top;
         i++)
        if (json_array_append_new(list, value_of(r, *i, depth + 1)) < 0)
            return NULL;
    return TAKE_PTR(list);
}

static json_t *value_of(struct reader *r, int node, unsigned depth)
{
    const yaml_node_t *n = yaml_document_get_node(&r->document, node);
    if (n == NULL || depth > YAML_JSON_DEPTH_MAX || ++r->nodes > YAML_JSON_NODES_MAX)
        return NULL;
    if (r->lines != NULL && n->tag[0] == '!')
        return refuse(r, n,
                      "YAML tags are not supported; put quotes around a value that starts with !");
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

static int parser_open(yaml_parser_t *parser, const char *text, const char *what, struct err *err)
{
    if (!yaml_parser_initialize(parser))
        return err_set(err, ERR_NO_MEMORY, "%s: out of memory", what);
    yaml_parser_set_input_string(parser, (const unsigned char *)text, strlen(text));
    return 0;
}

/* libyaml needs quadratic time for deep nesting, so the depth is checked before the document is
 * loaded. Syntax errors are left to the loader. */
static int check_depth(const char *text, const char *what, struct err *err)
{
    _cleanup_(yaml_parser_delete) yaml_parser_t parser = {0};
    yaml_event_t event;
    int depth = 0;
    int rc = parser_open(&parser, text, what, err);
    if (rc < 0)
        return rc;
    while (yaml_parser_parse(&parser, &event)) {
        yaml_event_type_t type = event.type;
        size_t line = event.start_mark.line + 1;
        yaml_event_delete(&event);
        if (type == YAML_STREAM_END_EVENT)
            break;
        depth += type == YAML_MAPPING_START_EVENT || type == YAML_SEQUENCE_START_EVENT;
        depth -= type == YAML_MAPPING_END_EVENT || type == YAML_SEQUENCE_END_EVENT;
        if (depth > YAML_JSON_DEPTH_MAX)
            return err_set(err, ERR_LIMIT, "%s, line %zu: nested more than %d levels deep", what,
                           line, YAML_JSON_DEPTH_MAX);
    }
    return 0;
}

static int set_syntax_error(const yaml_parser_t *parser, const char *text, const char *what,
                            struct err *err)
{
    size_t line = parser->problem_mark.line + 1;
    /* An error in the encoding has an offset instead of a line. */
    for (size_t i = 0;
         parser->error == YAML_READER_ERROR && i < parser->problem_offset && text[i] != '\0'; i++)
        line += text[i] == '\n';
    const char *problem = parser->problem != NULL ? parser->problem : "invalid YAML";
    if (parser->context != NULL && parser->context_mark.line + 1 != line)
        return err_set(err, ERR_INVALID, "%s, line %zu: %s %s that starts in line %zu", what, line,
                       problem, parser->context, parser->context_mark.line + 1);
    return err_set(err, ERR_INVALID, "%s, line %zu: %s%s", what, line, problem,
                   strstr(problem, "cannot start") != NULL ? ", such as a tab or @" : "");
}

static int check_no_further_document(yaml_parser_t *parser, const char *text, const char *what,
                                     struct err *err)
{
    for (;;) {
        _cleanup_(yaml_document_delete) yaml_document_t document = {0};
        if (!yaml_parser_load(parser, &document))
            return set_syntax_error(parser, text, what, err);
        const yaml_node_t *root = yaml_document_get_root_node(&document);
        if (root == NULL)
            return 0;
        if (root->type != YAML_SCALAR_NODE || root->data.scalar.length > 0)
            return err_set(err, ERR_INVALID,
                           "%s, line %zu: a second document starts here; remove the ---", what,
                           document.start_mark.line + 1);
    }
}

int yaml_json_read(const char *text, const char *what, json_t **ret, struct err *err)
{
    return yaml_json_read_strict(text, what, ret, NULL, err);
}

int yaml_json_read_strict(const char *text, const char *what, json_t **ret, json_t *lines,
                          struct err *err)
{
    _cleanup_(yaml_parser_delete) yaml_parser_t parser = {0};
    struct reader r = {.lines = lines};
    int rc;
    if ((rc = check_depth(text, what, err)) < 0 || (rc = parser_open(&parser, text, what, err)) < 0)
        return rc;
    if (!yaml_parser_load(&parser, &r.document))
        return set_syntax_error(&parser, text, what, err);
    _cleanup_json_ json_t *doc =
        yaml_document_get_root_node(&r.document) != NULL ? value_of(&r, 1, 0) : json_null();
    yaml_document_delete(&r.document);
    if (r.problem != NULL)
        return err_set(err, ERR_INVALID, "%s, line %zu: %s", what, r.problem_line, r.problem);
    if (doc == NULL)
        return err_set(err, ERR_INVALID,
                       "%s: a key is not a string, or aliases expand to more than %d values or %d "
                       "levels",
                       what, YAML_JSON_NODES_MAX, YAML_JSON_DEPTH_MAX);
    if (lines != NULL && (rc = check_no_further_document(&parser, text, what, err)) < 0)
        return rc;
    *ret = TAKE_PTR(doc);
    return 0;
}
