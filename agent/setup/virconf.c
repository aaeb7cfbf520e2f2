#include "agent/setup/virconf.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/texts.h"

#define DEPTH_MAX 8 /* of lists in lists, which no setting has */

struct reader {
    const char *text, *at;
    struct err *err;
};

static void skip_blanks(struct reader *r)
{
    r->at += strspn(r->at, " \t");
}

static void skip_lines(struct reader *r)
{
    r->at += strspn(r->at, " \t\r\n");
}

static int fail(const struct reader *r, const char *why)
{
    unsigned line = 1;
    for (const char *c = r->text; c < r->at; c++)
        line += *c == '\n';
    return err_set(r->err, ERR_INVALID, "line %u: %s", line, why);
}

/* One in single or double quotes ends with its line; one in triple quotes goes over several. */
static int read_string(struct reader *r, char **ret)
{
    const char quote[] = {*r->at, '\0'};
    bool triple = strncmp(r->at, "\"\"\"", 3) == 0;
    const char *from = r->at + (triple ? 3 : 1);
    const char *end = triple ? strstr(from, "\"\"\"") : strpbrk(from, quote);
    if (end == NULL || (!triple && strcspn(from, "\r\n") < (size_t)(end - from)))
        return fail(r, "a closing quotation mark is missing");
    *ret = strndup(from, (size_t)(end - from));
    r->at = end + (triple ? 3 : 1);
    return 0;
}

static int read_value(struct reader *r, struct virconf_entry *e, unsigned depth);

static int read_list(struct reader *r, struct virconf_entry *e, unsigned depth)
{
    r->at++;
    for (skip_lines(r); *r->at != ']'; skip_lines(r)) {
        if (read_value(r, e, depth + 1) < 0)
            return -1;
        skip_lines(r);
        if (*r->at != ',' && *r->at != ']')
            return fail(r, "expected a comma or a closing bracket in the list");
        r->at += *r->at == ',';
    }
    r->at++;
    return 0;
}

static int read_number(struct reader *r)
{
    size_t sign = *r->at == '-' || *r->at == '+';
    size_t digits = strspn(r->at + sign, "0123456789");
    if (digits == 0)
        return fail(r, "expected a number, a quoted string or a list");
    r->at += sign + digits;
    return 0;
}

/* Strings go into the entry's items, wherever they stand. */
static int read_value(struct reader *r, struct virconf_entry *e, unsigned depth)
{
    skip_blanks(r);
    if (*r->at == '[')
        return depth < DEPTH_MAX ? read_list(r, e, depth) : fail(r, "lists are nested too deeply");
    if (*r->at != '"' && *r->at != '\'')
        return read_number(r);
    char *item = NULL;
    if (read_string(r, &item) < 0)
        return -1;
    ARRAY_PUSH(e->items, e->n_items, item);
    return 0;
}

static void entry_done(struct virconf_entry *e)
{
    texts_free(e->items, e->n_items);
    free(e->text);
    free(e->name);
}

static int read_statement(struct reader *r, struct virconf_entry *e)
{
    const char *name = r->at;
    if (!isalpha((unsigned char)*name))
        return fail(r, "expected the name of a setting");
    while (isalnum((unsigned char)*r->at) || *r->at == '_')
        r->at++;
    e->name = strndup(name, (size_t)(r->at - name));
    skip_blanks(r);
    if (*r->at != '=')
        return fail(r, "expected an equals sign");
    r->at++;
    skip_blanks(r);
    const char kind = *r->at;
    e->from = (size_t)(r->at - r->text);
    if (read_value(r, e, 0) < 0)
        return -1;
    e->to = (size_t)(r->at - r->text);
    e->type = kind == '[' ? VIRCONF_LIST : e->n_items > 0 ? VIRCONF_STRING : VIRCONF_NUMBER;
    e->text = e->type == VIRCONF_STRING ? xstrdup(e->items[0])
                                        : strndup(r->text + e->from, e->to - e->from);
    return 0;
}

/* A comment, the line's end or a semicolon stands between two statements. */
static int read_separator(struct reader *r)
{
    skip_blanks(r);
    if (*r->at == '#')
        r->at += strcspn(r->at, "\r\n");
    if (*r->at != '\0' && strchr("\r\n;", *r->at) == NULL)
        return fail(r, "unexpected text after the value");
    r->at += *r->at == ';';
    return 0;
}

int virconf_parse(const char *text, struct virconf *ret, struct err *err)
{
    struct reader r = {text, text, err};
    *ret = (struct virconf){0};
    for (skip_lines(&r); *r.at != '\0'; skip_lines(&r)) {
        struct virconf_entry e = {0};
        if (*r.at == '#') {
            r.at += strcspn(r.at, "\r\n");
            continue;
        }
        if (read_statement(&r, &e) < 0) {
            entry_done(&e);
            return -ERR_INVALID;
        }
        ARRAY_APPEND(ret->entries, ret->n, ret->cap, e);
        if (read_separator(&r) < 0)
            return -ERR_INVALID;
    }
    return 0;
}

void virconf_done(struct virconf *conf)
{
    for (size_t i = 0; i < conf->n; i++)
        entry_done(&conf->entries[i]);
    free(conf->entries);
    *conf = (struct virconf){0};
}

const struct virconf_entry *virconf_find(const struct virconf *conf, const char *name)
{
    return FIND_BY_TEXT(conf->entries, conf->n, name, name);
}

char *virconf_set(const char *text, const char *name, const char *value)
{
    _cleanup_(virconf_done) struct virconf conf = {0};
    struct err err = {0};
    virconf_parse(text, &conf, &err);
    const struct virconf_entry *e = virconf_find(&conf, name);
    size_t n = strlen(text);
    if (e != NULL)
        return xasprintf("%.*s%s%s", (int)e->from, text, value, text + e->to);
    return xasprintf("%s%s%s = %s\n", text, n > 0 && text[n - 1] != '\n' ? "\n" : "", name, value);
}
