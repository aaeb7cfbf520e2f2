/* inventory_ini.c - plain lists, and Ansible's INI form of an inventory. */
#include <ctype.h>
#include <string.h>

#include "agent/setup/inventory.h"
#include "proto/base/texts.h"
#include "proto/canon.h"

struct reader {
    json_t *groups;
    json_t *group;    /* borrowed: where lines go */
    const char *part; /* "hosts", "children", "vars" */
    const char *what;
    unsigned line;
    struct err *err;
};

static json_t *member(json_t *o, const char *key)
{
    json_t *v = json_object_get(o, key);
    if (v == NULL) {
        v = json_object();
        json_object_set_new_nocheck(o, key, v);
    }
    return v;
}

static int fail(const struct reader *r, const char *why, const char *word)
{
    return err_set(r->err, ERR_INVALID, "%s, line %u: %s \"%.100s\"", r->what, r->line, why, word);
}

/* "[NAME]", "[NAME:children]", "[NAME:vars]" */
static int read_heading(struct reader *r, char *line)
{
    static const char *const parts[] = {"hosts", "children", "vars"};
    char *end = strchr(line, ']');
    if (end == NULL || end == line + 1)
        return fail(r, "invalid group heading:", line);
    *end = '\0';
    char *colon = strchr(line, ':');
    size_t part = colon != NULL ? texts_index_n(parts, ARRAY_SIZE(parts), colon + 1) : 0;
    if (part == ARRAY_SIZE(parts))
        return fail(r, "a group section must be hosts, children or vars, not", colon + 1);
    r->part = parts[part];
    line[strcspn(line, ":")] = '\0';
    r->group = member(r->groups, line + 1);
    return 0;
}

/* The next word as a shell takes it, without its quotation marks; NULL: the line's end, or a
 * comment. */
static char *next_word(char **rest, const char *separators)
{
    char *at = *rest + strspn(*rest, separators), *word = at, *to = at, quote = '\0';
    if (*at == '\0' || *at == '#' || *at == ';')
        return NULL;
    for (; *at != '\0' && (quote != '\0' || strchr(separators, *at) == NULL); at++)
        if (quote != '\0' ? *at == quote : *at == '"' || *at == '\'')
            quote = quote != '\0' ? '\0' : *at;
        else
            *to++ = *at;
    *rest = at + (*at != '\0');
    *to = '\0';
    return word;
}

/* Names with their variables behind; a line may have several names. */
static int read_hosts(struct reader *r, char *line)
{
    /* A comma separates the names of a plain list, but is an ordinary character in a variable. */
    const char *separators = line[strcspn(line, "=#")] == '=' ? " \t\r" : " \t\r,";
    bool in_group = r->group != json_object_get(r->groups, "ungrouped");
    json_t *host = NULL;
    const char *value = NULL; /* the previous word's value, if that word set a variable */
    for (char *word; (word = next_word(&line, separators)) != NULL;) {
        char *equals = strchr(word, '=');
        bool continues_value = equals == NULL && value != NULL && (in_group || value[0] == '\0');
        if (equals == word || continues_value)
            return fail(
                r, "expected NAME=VALUE without spaces, or with the value in quotes, but found",
                word);
        value = equals != NULL && host != NULL ? equals + 1 : NULL;
        if (equals == NULL || host == NULL) {
            if (strchr(word, ',') != NULL)
                return fail(r, "a line with variables must name one host, but found", word);
            host = member(member(r->group, "hosts"), word);
            continue;
        }
        *equals = '\0';
        json_object_set_new(host, word, json_string(equals + 1));
    }
    return 0;
}

static int read_variable(struct reader *r, char *line)
{
    char *equals = strchr(line, '=');
    if (equals == NULL)
        return fail(r, "expected NAME=VALUE, but found", line);
    size_t n = (size_t)(equals - line);
    while (n > 0 && isspace((unsigned char)line[n - 1]))
        n--;
    line[n] = '\0';
    char *value = equals + 1 + strspn(equals + 1, " \t"), *rest = value;
    if (value[0] == '"' || value[0] == '\'')
        value = next_word(&rest, " \t\r");
    json_object_set_new(member(r->group, "vars"), line, json_string(value));
    return 0;
}

/* Not an address, "[2001:db8::7]:22", nor a pattern of names, "[a:c].example.com". */
static bool is_heading(const char *line)
{
    size_t n = strcspn(line, "]"), colons = 0;
    for (size_t i = 0; i < n; i++)
        colons += line[i] == ':';
    const char *behind = line[n] != '\0' ? line + n + 1 : line + n;
    behind += strspn(behind, " \t");
    return line[0] == '[' && colons < 2 && (*behind == '\0' || *behind == '#' || *behind == ';');
}

static int read_line(struct reader *r, char *line)
{
    line += strspn(line, " \t");
    size_t n = strlen(line);
    while (n > 0 && isspace((unsigned char)line[n - 1]))
        line[--n] = '\0';
    if (line[0] == '\0' || line[0] == '#' || line[0] == ';')
        return 0;
    _cleanup_(freep) char *said = strndup(line, strcspn(line, "#"));
    _cleanup_json_ json_t *utf8 = json_string(said);
    if (utf8 == NULL)
        return err_set(r->err, ERR_INVALID,
                       "%s, line %u: the text is not UTF-8; save the file as UTF-8", r->what,
                       r->line);
    if (is_heading(line))
        return read_heading(r, line);
    if (strcmp(r->part, "vars") == 0)
        return read_variable(r, line);
    if (strcmp(r->part, "hosts") == 0)
        return read_hosts(r, line);
    json_object_set_new(member(r->group, "children"), strtok(line, " \t#"), json_object());
    return 0;
}

int inventory_read_ini(const char *text, const char *what, json_t **ret, struct err *err)
{
    _cleanup_(freep) char *copy = xstrdup(text);
    _cleanup_json_ json_t *groups = json_object();
    struct reader r = {.groups = groups, .part = "hosts", .what = what, .line = 1, .err = err};
    r.group = member(groups, "ungrouped");
    for (char *rest = copy, *line; (line = strsep(&rest, "\n")) != NULL; r.line++)
        if (read_line(&r, line) < 0)
            return -(int)err->code;
    *ret = TAKE_PTR(groups);
    return 0;
}
