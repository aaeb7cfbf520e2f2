#include "proto/base/pattern.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/util.h"

/* Parts that regcomp may make: a list of lists of them takes half a MiB, and 64 bytes of any kind,
 * as long as a ticket may be, are fewer. */
#define PARTS_MAX 500
#define TOO_MANY (PARTS_MAX + 1u)

static unsigned within(uint64_t parts)
{
    return (unsigned)MIN(parts, (uint64_t)TOO_MANY);
}

/* "[^]abc[:alpha:]]", from behind its first bracket. */
static const char *behind_bracket(const char *at)
{
    at += *at == '^';
    at += *at == ']';
    while (*at != '\0' && *at != ']') {
        const char kind = *at == '[' ? at[1] : '\0';
        const char close[] = {kind, ']', '\0'};
        const char *end = kind == ':' || kind == '.' || kind == '=' ? strstr(at + 2, close) : NULL;
        at = end != NULL ? end + 2 : at + 1;
    }
    return at + (*at == ']');
}

/* How often what stands before it is copied: regcomp makes xx* of x+, and xxx of x{3}. 0: there is
 * no repetition here. */
static unsigned copies_at(const char **at)
{
    const char *p = *at;
    unsigned long most = 1;
    if (*p == '+' || *p == '*' || *p == '?') {
        (*at)++;
        return *p == '+' ? 2 : 1;
    }
    size_t n = *p == '{' ? 1 + strspn(p + 1, "0123456789,") : 0;
    if (n == 0 || p[n] != '}')
        return 0;
    for (const char *digits = p + 1; digits < p + n; digits += strcspn(digits, ",}") + 1)
        most = MAX(most, strtoul(digits, NULL, 10));
    *at = p + n + 1;
    return within(most) + 1;
}

/* Parts of what stands here up to a closing bracket, or the end. */
static unsigned parts_at(const char **at);

static unsigned parts_of_one(const char **at)
{
    char c = *(*at)++;
    unsigned parts = 1;
    if (c == '[')
        *at = behind_bracket(*at);
    if (c == '(') {
        parts = parts_at(at);
        *at += **at == ')';
    }
    if (c == '\\' && **at >= '1' && **at <= '9')
        return TOO_MANY; /* what refers back is tried in every way there is */
    if (c == '\\')
        *at += **at != '\0';
    return parts;
}

static unsigned parts_at(const char **at)
{
    unsigned all = 1;
    while (**at != '\0' && **at != ')') {
        unsigned parts = parts_of_one(at);
        for (unsigned copies; (copies = copies_at(at)) > 0;)
            parts = within((uint64_t)parts * copies);
        all = within((uint64_t)all + parts);
    }
    return all;
}

static bool is_small(const char *text)
{
    unsigned all = 0;
    for (const char *at = text; *at != '\0'; at += *at == ')') /* one too many is a letter */
        all = within((uint64_t)all + parts_at(&at));
    return all <= PARTS_MAX;
}

int pattern_read(const char *text, regex_t *ret, struct err *err)
{
    _cleanup_(freep) char *whole = xasprintf("^(%s)$", text);
    if (!is_small(whole))
        return err_set(err, ERR_INVALID,
                       "the regular expression is too complex; use fewer repetitions and no "
                       "backreferences such as \\1");
    if (regcomp(ret, whole, REG_EXTENDED | REG_NOSUB) != 0)
        return err_set(err, ERR_INVALID, "not a valid regular expression");
    return 0;
}

bool pattern_fits(const regex_t *pattern, const char *text)
{
    return regexec(pattern, text, 0, NULL, 0) == 0;
}
