#include "agent/setup/inventory_limit.h"

#include <arpa/inet.h>
#include <fnmatch.h>
#include <regex.h>

#include "proto/base/util.h"
#include "proto/json_read.h"

#define PARTS_MAX 1000

struct part {
    char operation; /* '!', '&', or NUL for a part that adds hosts */
    char *text;     /* owned; without the operation */
    bool is_regex, has_matched;
    regex_t regex;
};

struct inventory_limit {
    struct part parts[PARTS_MAX];
    size_t n;
};

void inventory_limit_freep(struct inventory_limit **limit)
{
    for (size_t i = 0; *limit != NULL && i < (*limit)->n; i++) {
        if ((*limit)->parts[i].is_regex)
            regfree(&(*limit)->parts[i].regex);
        free((*limit)->parts[i].text);
    }
    free(*limit);
}

/* Ansible uses Python's syntax, which agrees with POSIX without these constructs. */
static int compile(struct part *p, struct err *err)
{
    const char *source = p->text + 1;
    bool portable =
        strstr(source, "(?") == NULL && strstr(source, "[:") == NULL && strchr(source, '{') == NULL;
    for (const char *c = source; (c = strchr(c, '\\')) != NULL; c++)
        portable = portable && c[1] == '.';
    _cleanup_(freep) char *anchored = xasprintf("^(%s)", source);
    if (!portable || regcomp(&p->regex, anchored, REG_EXTENDED | REG_NOSUB) != 0)
        return err_set(
            err, ERR_INVALID,
            "--limit: \"%.100s\" is not a supported regular expression; use only . [] () | "
            "* + ? $ and \\.",
            p->text);
    p->is_regex = true;
    return 0;
}

static int add_part(struct inventory_limit *limit, const char *text, size_t len, struct err *err)
{
    size_t skip = text[0] == '!' || text[0] == '&';
    if (len <= skip)
        return 0;
    if (limit->n == PARTS_MAX)
        return err_set(err, ERR_LIMIT, "--limit has more than %d parts; use a group or a wildcard",
                       PARTS_MAX);
    struct part *p = &limit->parts[limit->n++];
    p->text = xasprintf("%.*s", (int)(len - skip), text + skip);
    if (skip > 0)
        p->operation = text[0];
    if (p->text[0] == '@')
        return err_set(
            err, ERR_UNSUPPORTED,
            "--limit: \"%.100s\" names a file, which is not supported; list the hosts instead",
            p->text);
    return p->text[0] == '~' ? compile(p, err) : 0;
}

int inventory_limit_new(const char *pattern, struct inventory_limit **ret, struct err *err)
{
    _cleanup_(inventory_limit_freep) struct inventory_limit *limit = xcalloc(1, sizeof *limit);
    struct in6_addr address;
    const char *p = pattern != NULL ? pattern : "";
    bool colons = strchr(p, ',') == NULL && inet_pton(AF_INET6, p, &address) != 1;
    while (*p != '\0') {
        size_t len = 0;
        for (bool bracket = false; p[len] != '\0'; len++) {
            bracket = p[len] == '[' || (bracket && p[len] != ']');
            if (p[len] == ',' || p[len] == ' ' || (p[len] == ':' && colons && !bracket))
                break;
        }
        if (add_part(limit, p, len, err) < 0)
            return -(int)err->code;
        p += len + (p[len] != '\0');
    }
    *ret = TAKE_PTR(limit);
    return 0;
}

static bool matches(const struct part *p, const char *name)
{
    return p->is_regex ? regexec(&p->regex, name, 0, NULL, 0) == 0 : fnmatch(p->text, name, 0) == 0;
}

static bool matches_a_key(const struct part *p, const json_t *object)
{
    JSON_EACH_MEMBER (key, unused, object)
        if (strcmp(key, "_meta") != 0 && matches(p, key))
            return true;
    return false;
}

bool inventory_limit_admits(struct inventory_limit *limit, const char *host, const json_t *groups)
{
    bool has_plain_part = false, added = false, removed = false;
    for (size_t i = 0; i < limit->n; i++) {
        struct part *p = &limit->parts[i];
        bool match = matches(p, host) || matches_a_key(p, groups);
        p->has_matched |= match;
        has_plain_part |= p->operation == '\0';
        added |= p->operation == '\0' && match;
        removed |= (p->operation == '!' && match) || (p->operation == '&' && !match);
    }
    return (added || !has_plain_part) && !removed;
}

int inventory_limit_check(const struct inventory_limit *limit, json_t *groups, bool any_selected,
                          struct err *err)
{
    for (size_t i = 0; i < limit->n; i++) {
        const struct part *p = &limit->parts[i];
        size_t stem = strcspn(p->text, "[");
        _cleanup_(freep) char *group = xasprintf("%.*s", (int)stem, p->text);
        const char *close = strchr(p->text, ']');
        if (close != NULL && close[1] == '\0' &&
            (json_object_get(groups, group) != NULL || strcmp(group, "all") == 0))
            return err_set(err, ERR_UNSUPPORTED,
                           "--limit: \"%.100s\" selects hosts by position, which is not supported; "
                           "name the hosts instead",
                           p->text);
        if (any_selected && !p->has_matched && !matches_a_key(p, groups))
            return err_set(
                err, ERR_NOT_FOUND,
                "--limit: \"%.100s\" matches no host or group; use the name exactly as the "
                "inventory has it",
                p->text);
    }
    return 0;
}
