/* The values are built from libyaml's events. Its own loader searches all anchors for each anchor
 * and alias, which takes quadratic time. */
#include "agent/setup/yaml_json.h"

#include <string.h>
#include <yaml.h>

#include "proto/canon.h"

/* What a value counts towards YAML_JSON_ALIAS_BYTES_MAX, besides its text. */
#define SCALAR_BYTES 32
#define COLLECTION_BYTES 96

struct reader {
    yaml_parser_t parser;
    yaml_event_t event; /* the current one */
    const char *text, *what;
    json_t *lines;       /* NULL unless the reader is strict */
    json_t *anchors;     /* by name: [value, nodes, bytes, levels] */
    size_t nodes, bytes; /* so far, with aliases expanded */
    size_t alias_bytes;  /* the part of `bytes` that aliases have added */
    unsigned deepest;    /* the deepest level in the value that is being read */
    struct err *err;
};

static void reader_done(struct reader *r)
{
    yaml_event_delete(&r->event);
    yaml_parser_delete(&r->parser);
    json_decref(r->anchors);
}

/* ---- errors ---- */

static int refuse_at(struct reader *r, size_t line, const char *problem)
{
    return err_set(r->err, ERR_INVALID, "%s, line %zu: %s", r->what, line, problem);
}

static size_t current_line(const struct reader *r)
{
    return r->event.start_mark.line + 1;
}

static int refuse_syntax(struct reader *r)
{
    const yaml_parser_t *parser = &r->parser;
    size_t line = parser->problem_mark.line + 1;
    /* An error in the encoding has an offset instead of a line. */
    size_t offset = parser->error == YAML_READER_ERROR ? parser->problem_offset : 0;
    for (size_t i = 0; i < offset && r->text[i] != '\0'; i++)
        line += r->text[i] == '\n';
    const char *problem = parser->problem != NULL ? parser->problem : "invalid YAML";
    if (parser->context != NULL && parser->context_mark.line + 1 != line)
        return err_set(r->err, ERR_INVALID, "%s, line %zu: %s %s that starts in line %zu", r->what,
                       line, problem, parser->context, parser->context_mark.line + 1);
    return err_set(r->err, ERR_INVALID, "%s, line %zu: %s%s", r->what, line, problem,
                   strstr(problem, "cannot start") != NULL ? ", such as a tab or @" : "");
}

static int advance(struct reader *r)
{
    yaml_event_delete(&r->event);
    return yaml_parser_parse(&r->parser, &r->event) ? 0 : refuse_syntax(r);
}

/* Counts values that reach down to this level, and enforces the limits. */
static int count(struct reader *r, size_t nodes, size_t bytes, unsigned level)
{
    r->nodes += nodes;
    r->bytes += bytes;
    r->deepest = MAX(r->deepest, level);
    if (level > YAML_JSON_DEPTH_MAX)
        return err_set(r->err, ERR_LIMIT, "%s, line %zu: nested more than %d levels deep", r->what,
                       current_line(r), YAML_JSON_DEPTH_MAX);
    if (r->alias_bytes > YAML_JSON_ALIAS_BYTES_MAX)
        return err_set(r->err, ERR_LIMIT, "%s, line %zu: aliases expand to more than %d MiB",
                       r->what, current_line(r), YAML_JSON_ALIAS_BYTES_MAX >> 20);
    if (r->nodes > YAML_JSON_NODES_MAX)
        return err_set(r->err, ERR_LIMIT, "%s, line %zu: more than %d values", r->what,
                       current_line(r), YAML_JSON_NODES_MAX);
    return 0;
}

/* ---- lines ---- */

static char *line_key(const json_t *mapping, const char *key)
{
    return xasprintf("%p %s", (const void *)mapping, key);
}

size_t yaml_json_get_line(const json_t *lines, const json_t *mapping, const char *key)
{
    _cleanup_(freep) char *place = line_key(mapping, key);
    return (size_t)json_integer_value(json_object_get(lines, place));
}

/* ---- values ---- */

/* Reads the value that starts with the current event, which is inside `level` collections. The
 * current event is then the value's last. */
static int read_value(struct reader *r, unsigned level, json_t **ret);

/* A merge key (<<) supplies the keys that the mapping does not define itself. */
static void merge(json_t *o)
{
    _cleanup_json_ json_t *from = json_incref(json_object_get(o, "<<"));
    json_object_del(o, "<<");
    json_object_update_missing(o, from);
    JSON_EACH (item, from)
        json_object_update_missing(o, item);
}

static int read_key(struct reader *r, unsigned level, char **ret)
{
    _cleanup_json_ json_t *key = NULL;
    size_t line = current_line(r);
    if (read_value(r, level, &key) < 0)
        return -(int)r->err->code;
    r->nodes--; /* the limit counts only values */
    /* As a key, "null" is a word like any other. */
    if (r->event.type == YAML_SCALAR_EVENT)
        *ret = xstrdup((const char *)r->event.data.scalar.value);
    else if (json_is_string(key))
        *ret = xstrdup(json_string_value(key));
    else
        return refuse_at(r, line,
                         "a key is not a string; templates such as {{ x }} are not expanded");
    return 0;
}

/* In {...}, YAML reads "password:SECRET", or the "CRET" of "password: SE,CRET", as a key without a
 * value. A later message about that key would show the secret. `key_end` is where the key ends, and
 * the current event is the value. */
static bool is_stray_text(const struct reader *r, const char *key, size_t key_end,
                          const json_t *previous_value)
{
    if (r->event.start_mark.index != r->event.end_mark.index)
        return false; /* it has a value */
    if (strpbrk(key, ":= ") != NULL)
        return true;
    bool has_colon = r->event.start_mark.index > key_end;
    return !has_colon && json_is_string(previous_value);
}

static int read_mapping(struct reader *r, unsigned level, json_t *mapping)
{
    bool is_flow = r->event.data.mapping_start.style == YAML_FLOW_MAPPING_STYLE;
    const json_t *previous_value = NULL;
    while (advance(r) == 0) {
        _cleanup_(freep) char *key = NULL;
        _cleanup_json_ json_t *value = NULL;
        if (r->event.type == YAML_MAPPING_END_EVENT) {
            merge(mapping);
            return 0;
        }
        size_t line = current_line(r);
        if (read_key(r, level, &key) < 0)
            break;
        size_t key_end = r->event.end_mark.index;
        if (advance(r) < 0 || read_value(r, level, &value) < 0)
            break;
        if (r->lines != NULL) {
            _cleanup_(freep) char *place = line_key(mapping, key);
            if (is_flow && json_is_null(value) && is_stray_text(r, key, key_end, previous_value))
                return refuse_at(r, line,
                                 "an entry in {...} has no value; put a space after each colon, "
                                 "and quotes around a value that contains a comma");
            if (json_object_get(mapping, key) != NULL)
                return refuse_at(r, line, "this key is repeated");
            json_object_set_new(r->lines, place, json_integer((json_int_t)line));
        }
        json_object_set(mapping, key, value);
        previous_value = json_object_get(mapping, key);
    }
    return -(int)r->err->code;
}

static int read_sequence(struct reader *r, unsigned level, json_t *list)
{
    while (advance(r) == 0) {
        json_t *item = NULL;
        if (r->event.type == YAML_SEQUENCE_END_EVENT)
            return 0;
        if (read_value(r, level, &item) < 0)
            break;
        json_array_append_new(list, item);
    }
    return -(int)r->err->code;
}

static json_t *scalar_of(const yaml_event_t *event)
{
    const char *text = (const char *)event->data.scalar.value;
    bool is_null = text[0] == '\0' || strcmp(text, "~") == 0 || strcmp(text, "null") == 0;
    if (is_null && event->data.scalar.style == YAML_PLAIN_SCALAR_STYLE)
        return json_null();
    return json_string_nocheck(text); /* libyaml has checked the encoding */
}

/* The limits are checked before anything is copied. */
static int read_alias(struct reader *r, unsigned level, json_t **ret)
{
    json_t *anchor = json_object_get(r->anchors, (const char *)r->event.data.alias.anchor), *value;
    json_int_t nodes, bytes, levels;
    if (json_unpack(anchor, "[o, I, I, I]", &value, &nodes, &bytes, &levels) < 0)
        return refuse_at(r, current_line(r), "found undefined alias");
    r->alias_bytes += (size_t)bytes;
    if (count(r, (size_t)nodes, (size_t)bytes, level + (unsigned)levels) < 0)
        return -(int)r->err->code;
    *ret = json_deep_copy(value);
    return 0;
}

/* Gets the anchor and the tag of a scalar, a sequence or a mapping. Either may be NULL. */
static void get_properties(const yaml_event_t *event, const yaml_char_t **ret_anchor,
                           const yaml_char_t **ret_tag)
{
    if (event->type == YAML_SCALAR_EVENT) {
        *ret_anchor = event->data.scalar.anchor;
        *ret_tag = event->data.scalar.tag;
    } else if (event->type == YAML_SEQUENCE_START_EVENT) {
        *ret_anchor = event->data.sequence_start.anchor;
        *ret_tag = event->data.sequence_start.tag;
    } else {
        *ret_anchor = event->data.mapping_start.anchor;
        *ret_tag = event->data.mapping_start.tag;
    }
}

static int read_content(struct reader *r, unsigned level, json_t **ret)
{
    if (r->event.type == YAML_SCALAR_EVENT) {
        *ret = scalar_of(&r->event);
        return count(r, 1, SCALAR_BYTES + r->event.data.scalar.length, level);
    }
    bool is_list = r->event.type == YAML_SEQUENCE_START_EVENT;
    *ret = is_list ? json_array() : json_object();
    if (count(r, 1, COLLECTION_BYTES, level + 1) < 0)
        return -(int)r->err->code;
    return is_list ? read_sequence(r, level + 1, *ret) : read_mapping(r, level + 1, *ret);
}

static int read_value(struct reader *r, unsigned level, json_t **ret)
{
    if (r->event.type == YAML_ALIAS_EVENT)
        return read_alias(r, level, ret);
    const yaml_char_t *anchor, *tag;
    get_properties(&r->event, &anchor, &tag);
    bool has_local_tag = tag != NULL && tag[0] == '!' && tag[1] != '\0';
    if (r->lines != NULL && has_local_tag)
        return refuse_at(
            r, current_line(r),
            "YAML tags are not supported; put quotes around a value that starts with !");

    _cleanup_(freep) char *name = anchor != NULL ? xstrdup((const char *)anchor) : NULL;
    _cleanup_json_ json_t *value = NULL;
    size_t nodes = r->nodes, bytes = r->bytes;
    unsigned deepest = r->deepest;
    r->deepest = level;
    if (read_content(r, level, &value) < 0)
        return -(int)r->err->code;
    if (name != NULL)
        json_object_set_new(r->anchors, name,
                            json_pack("[O, I, I, I]", value, (json_int_t)(r->nodes - nodes),
                                      (json_int_t)(r->bytes - bytes),
                                      (json_int_t)(r->deepest - level)));
    r->deepest = MAX(r->deepest, deepest);
    *ret = TAKE_PTR(value);
    return 0;
}

/* ---- documents ---- */

/* The current event is the end of a document. */
static int check_no_further_document(struct reader *r)
{
    size_t line = 0;
    while (advance(r) == 0) {
        yaml_event_type_t type = r->event.type;
        if (type == YAML_STREAM_END_EVENT)
            return 0;
        if (type == YAML_DOCUMENT_START_EVENT)
            line = current_line(r);
        bool is_marker = type == YAML_DOCUMENT_START_EVENT || type == YAML_DOCUMENT_END_EVENT;
        bool is_empty = type == YAML_SCALAR_EVENT && r->event.data.scalar.length == 0;
        if (!is_marker && !is_empty)
            return refuse_at(r, line, "a second document starts here; remove the ---");
    }
    return -(int)r->err->code;
}

int yaml_json_read(const char *text, const char *what, json_t **ret, struct err *err)
{
    return yaml_json_read_strict(text, what, ret, NULL, err);
}

int yaml_json_read_strict(const char *text, const char *what, json_t **ret, json_t *lines,
                          struct err *err)
{
    struct err ignored;
    if (err == NULL) /* the reader takes its result from the error */
        err = &ignored;
    _cleanup_(reader_done) struct reader r = {
        .text = text, .what = what, .lines = lines, .anchors = json_object(), .err = err};
    _cleanup_json_ json_t *doc = NULL;
    if (!yaml_parser_initialize(&r.parser))
        return err_set(err, ERR_NO_MEMORY, "%s: out of memory", what);
    yaml_parser_set_input_string(&r.parser, (const unsigned char *)text, strlen(text));
    do {
        if (advance(&r) < 0)
            return -(int)err->code;
    } while (r.event.type == YAML_STREAM_START_EVENT || r.event.type == YAML_DOCUMENT_START_EVENT);
    if (r.event.type == YAML_STREAM_END_EVENT) {
        *ret = json_null();
        return 0;
    }
    if (read_value(&r, 0, &doc) < 0 || advance(&r) < 0)
        return -(int)err->code;
    if (lines != NULL && check_no_further_document(&r) < 0)
        return -(int)err->code;
    *ret = TAKE_PTR(doc);
    return 0;
}
