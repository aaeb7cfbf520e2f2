#include "agent/io/config/syntax.h"

#include <ctype.h>
#include <strings.h>

#include "proto/base/texts.h"

#define WORD DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ._-"
#define NO_BREAK_SPACE "\xc2\xa0"
#define DEPTH_MAX 16
#define KEYS_MAX 10000 /* libconfig compares each key with all earlier keys of its group */

struct scanner {
    struct buf out;
    const char *key; /* the latest name; not terminated */
    char previous;   /* the first character of the latest token */
    size_t comma;    /* the position of the latest comma in out */
    int depth, keys;
};

/* The length of the blank or comment at p, or 0. */
static size_t gap_length(const char *p)
{
    if (*p == '#' || starts_with(p, "//"))
        return strcspn(p, "\n");
    if (!starts_with(p, "/*"))
        return isspace((unsigned char)*p) ? 1 : 0;
    const char *end = strstr(p + 2, "*/");
    return end != NULL ? (size_t)(end + 2 - p) : strlen(p);
}

static size_t token_length(const char *p)
{
    size_t len = strspn(p, WORD);
    if (*p != '"')
        return MAX(len, (size_t)1);
    for (len = 1; p[len] != '\0' && p[len] != '"'; len++)
        len += p[len] == '\\' && p[len + 1] != '\0';
    return len + (p[len] == '"');
}

static void add_number(struct buf *out, const char *p, size_t len)
{
    char *end;
    double value = strtod(p, &end);
    size_t number = (size_t)(end - p);
    if (number < len && p[number] != 'L')
        buf_addf(out, "\"%.*s\"", (int)len, p);
    else
        buf_addf(out, "%.*s%s", (int)len, p,
                 strspn(p, DIGITS) == len && value > INT32_MAX ? "L" : "");
}

/* Returns true if the token at p is followed by "=" or ":". */
static bool is_key(const char *p, size_t len)
{
    for (p += len; gap_length(p) > 0 || starts_with(p, NO_BREAK_SPACE);)
        p += starts_with(p, NO_BREAK_SPACE) ? strlen(NO_BREAK_SPACE) : gap_length(p);
    return *p == '=' || *p == ':';
}

static bool is_boolean(const char *p, size_t len)
{
    return (len == 4 && strncasecmp(p, "true", len) == 0) ||
           (len == 5 && strncasecmp(p, "false", len) == 0);
}

/* NULL if the token at p is not a known mistake. */
static const char *mistake_at(const struct scanner *s, const char *p, size_t len)
{
    if (starts_with(p, "\xe2\x80\x9c") || starts_with(p, "\xe2\x80\x9d") ||
        starts_with(p, "\xe2\x80\x9e") || *p == '\'')
        return "strings need straight double quotes (\")";
    if (isdigit((unsigned char)*p) && s->previous == '=' && p[len] == ',' &&
        isdigit((unsigned char)p[len + 1]))
        return "write decimals with a point, and no separators";
    if (*p == '"' && s->previous == '"' &&
        starts_with(s->key, "voters")) /* libconfig would join them */
        return "a comma is missing between two voters";
    bool is_word = isalpha((unsigned char)*p),
         starts_value = s->previous != '\0' && strchr("=:[(", s->previous) != NULL;
    if (starts_value && (*p == '/' || (is_word && !is_boolean(p, len))))
        return "a text value needs double quotes (\")";
    if (is_word && memchr(p, '.', len) != NULL && is_key(p, len))
        return "a key cannot contain a dot; write GROUP = { NAME = VALUE; };, or add NAME to the "
               "group if the file has it";
    if (s->keys > KEYS_MAX)
        return "the file has more than 10000 keys";
    return s->depth > DEPTH_MAX ? "groups and lists are nested too deeply" : NULL;
}

static void add_token(struct scanner *s, const char *p, size_t len)
{
    if ((*p == ']' || *p == ')') && s->previous == ',')
        s->out.data[s->comma] = ' ';
    if (*p == ',')
        s->comma = s->out.len;
    if (isalpha((unsigned char)*p))
        s->key = p;
    s->keys += *p == '=' || *p == ':';
    s->depth += (strchr("{[(", *p) != NULL) - (strchr("}])", *p) != NULL);
    if (isdigit((unsigned char)*p) && (s->previous == '=' || s->previous == ':'))
        add_number(&s->out, p, len);
    else
        buf_add(&s->out, p, len);
    s->previous = *p;
}

int config_prepare_text(const char *text, const char *path, char **ret, struct err *err)
{
    struct scanner s = {.key = ""};
    size_t len;
    for (const char *p = text; *p != '\0'; p += len) {
        if (starts_with(p, NO_BREAK_SPACE)) {
            len = strlen(NO_BREAK_SPACE);
            buf_adds(&s.out, " ");
            continue;
        }
        len = gap_length(p);
        if (len > 0) {
            buf_add(&s.out, p, len);
            continue;
        }
        len = token_length(p);
        const char *mistake = mistake_at(&s, p, len);
        if (mistake != NULL) {
            unsigned line = 1;
            for (; text < p; text++)
                line += *text == '\n';
            buf_done(&s.out);
            return err_set(err, ERR_INVALID, "%s:%u: syntax error: %s", path, line, mistake);
        }
        add_token(&s, p, len);
    }
    if (s.out.len == 0 || s.out.data[s.out.len - 1] != '\n') /* a comment must end with a newline */
        buf_adds(&s.out, "\n");
    *ret = buf_take(&s.out);
    return 0;
}
