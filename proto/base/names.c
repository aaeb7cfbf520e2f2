#include "proto/base/names.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdio.h>

#include "proto/base/texts.h"
#include "proto/base/tidy.h"

#define RANGES_MAX 4 /* a pattern's ranges beyond this number are treated as literal text */
#define STEP_MAX 200000

json_t *names_split(const char *text, const char *separators)
{
    json_t *list = json_array();
    _cleanup_(freep) char *copy = xstrdup(text != NULL ? text : "");
    for (char *rest = copy, *item; (item = strsep(&rest, separators)) != NULL;) {
        _cleanup_(freep) char *name = text_label(text_trim(item), SIZE_MAX / 2);
        if (name[0] != '\0')
            json_array_append_new(list, json_string(name));
    }
    return list;
}

/* ---- ranges ---- */

struct range {
    int prefix_len;     /* length of the text before "[" */
    const char *suffix; /* the text after "]" */
    long first, last, step;
    int width;    /* of numbers: web[01:12] */
    bool letters; /* db[a:f] */
};

static bool read_range(const char *text, size_t len, struct range *ret)
{
    char a[16], b[16];
    int used = 0;
    _cleanup_(freep) char *inner = strndup(text, len);
    *ret = (struct range){.step = 1};
    int n = sscanf(inner, "%15[0-9a-zA-Z]:%15[0-9a-zA-Z]%n", a, b, &used);
    if (n == 2 && inner[used] != '\0')
        ret->step = inner[used] == ':' ? strtol(inner + used + 1, NULL, 10) : 0;
    if (n != 2 || ret->step < 1)
        return false;
    ret->letters = isalpha((unsigned char)a[0]) && a[1] == '\0' && b[1] == '\0';
    if (!ret->letters && (a[strspn(a, DIGITS)] != '\0' || b[strspn(b, DIGITS)] != '\0'))
        return false;
    ret->first = ret->letters ? a[0] : strtol(a, NULL, 10);
    ret->last = ret->letters ? b[0] : strtol(b, NULL, 10);
    ret->width = a[0] == '0' ? (int)strlen(a) : 1;
    return ret->last >= ret->first && ret->step < STEP_MAX;
}

static bool find_range(const char *pattern, struct range *ret)
{
    for (const char *open = pattern; (open = strchr(open, '[')) != NULL; open++) {
        const char *close = strchr(open, ']');
        if (close == NULL || !read_range(open + 1, (size_t)(close - open) - 1, ret))
            continue;
        ret->prefix_len = (int)(open - pattern);
        ret->suffix = close + 1;
        return true;
    }
    return false;
}

static int expand(const char *pattern, int ranges,
                  int (*each)(void *arg, const char *name, struct err *err), void *arg,
                  struct err *err)
{
    struct range r;
    if (ranges == RANGES_MAX || !find_range(pattern, &r))
        return each(arg, pattern, err);
    for (long i = r.first; i <= r.last; i += r.step) {
        _cleanup_(freep) char *name = NULL;
        if (r.letters)
            name = xasprintf("%.*s%c%s", r.prefix_len, pattern, (int)i, r.suffix);
        else
            name = xasprintf("%.*s%0*ld%s", r.prefix_len, pattern, r.width, i, r.suffix);
        int rc = expand(name, ranges + 1, each, arg, err);
        if (rc < 0)
            return rc;
    }
    return 0;
}

int names_expand_range_pattern(const char *pattern,
                               int (*each)(void *arg, const char *name, struct err *err), void *arg,
                               struct err *err)
{
    return expand(pattern, 0, each, arg, err);
}

/* ---- hosts ---- */

static int append_host(void *list, const char *name, struct err *err _unused_)
{
    if (json_array_size(list) >= HOST_LIST_MAX)
        return -ERR_LIMIT;
    return json_array_append_new(list, json_string(name));
}

json_t *host_list_parse(const char *text)
{
    json_t *patterns = names_split(text, NAMES_WORDS), *hosts = json_array();
    for (size_t i = 0; i < json_array_size(patterns); i++) {
        if (names_expand_range_pattern(json_string_value(json_array_get(patterns, i)), append_host,
                                       hosts, NULL) == 0)
            continue;
        json_decref(hosts);
        return patterns;
    }
    json_decref(patterns);
    return hosts;
}

/* Returns true if the first len bytes of text are one of the range's values. */
static bool range_contains(const struct range *r, const char *text, size_t len)
{
    long value = 0;
    if (r->letters) {
        value = len == 1 ? text[0] : -1;
    } else {
        bool is_padded_right =
            len == (size_t)r->width || (len > (size_t)r->width && text[0] != '0');
        if (len > 15 || strspn(text, DIGITS) < len || !is_padded_right)
            return false;
        for (size_t i = 0; i < len; i++)
            value = value * 10 + (text[i] - '0');
    }
    return value >= r->first && value <= r->last && (value - r->first) % r->step == 0;
}

/* Matches a name against the pattern without expanding its ranges, which would be too slow. */
static bool matches(const char *pattern, int ranges, const char *name)
{
    struct range r;
    if (ranges == RANGES_MAX || !find_range(pattern, &r))
        return fnmatch(pattern, name, 0) == 0;
    _cleanup_(freep) char *prefix = strndup(pattern, (size_t)r.prefix_len), *head = xstrdup(name);
    for (size_t at = strlen(name); at-- > 0;) {
        head[at] = '\0';
        if (fnmatch(prefix, head, 0) != 0)
            continue;
        for (size_t len = 1; name[at + len - 1] != '\0'; len++)
            if (range_contains(&r, name + at, len) &&
                matches(r.suffix, ranges + 1, name + at + len))
                return true;
    }
    return false;
}

bool host_pattern_matches(const char *pattern, const char *name)
{
    return matches(pattern, 0, name);
}

/* fnmatch(3) reads "1-12" as the characters 1 and 2, and "1..3" as 1, 3 and a dot. */
static bool is_character_class(const char *text, size_t len)
{
    const char *dash = memchr(text, '-', len);
    if (dash != NULL && strspn(dash + 1, DIGITS) > 1 && dash[3] != '-')
        return false;
    return len > 0 && strspn(text, LETTERS DIGITS "-_!^") == len;
}

static bool is_host_pattern(const char *pattern)
{
    struct range range;
    if (strstr(pattern, "..") != NULL)
        return false;
    while (*(pattern += strspn(pattern, LETTERS DIGITS ".-_*?")) == '[') {
        bool is_named_class = starts_with(++pattern, "[:"); /* such as [[:digit:]] */
        size_t len = strcspn(pattern, "]");
        if (pattern[len] != ']' || (!is_named_class && !read_range(pattern, len, &range) &&
                                    !is_character_class(pattern, len)))
            return false;
        pattern += len + strspn(pattern + len, "]");
    }
    return *pattern == '\0';
}

int host_patterns_check(const char *text, struct err *err)
{
    _cleanup_(json_decrefp) json_t *patterns = names_split(text, NAMES_WORDS);
    for (size_t i = 0; i < json_array_size(patterns); i++) {
        const char *pattern = json_string_value(json_array_get(patterns, i));
        if (!is_host_pattern(pattern))
            return err_set(err, ERR_INVALID,
                           "\"%.64s\" is not a host name or pattern; write a range as hv[1:3], and "
                           "a list as hv1,hv2",
                           pattern);
    }
    return 0;
}
