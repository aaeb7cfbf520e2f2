#include "planner/core/model/policy_text.h"

#include <string.h>

#include "planner/core/model/shipped.h"

static bool mentions(const char *source, size_t len, const char *word)
{
    return memmem(source, len, word, strlen(word)) != NULL;
}

/* Advances *at past white space and the expected character. */
static bool skip_to(const char **at, const char *end, char expected)
{
    while (*at < end && (**at == ' ' || **at == '\t' || **at == '\r' || **at == '\n'))
        (*at)++;
    if (*at == end || **at != expected)
        return false;
    (*at)++;
    return true;
}

bool policy_text_has_api_2(const char *source, size_t len)
{
    const char *at = source, *end = source + len;
    while ((at = memmem(at, (size_t)(end - at), "api", strlen("api"))) != NULL) {
        at += strlen("api");
        if (skip_to(&at, end, '=') && skip_to(&at, end, '2'))
            return true;
    }
    return false;
}

bool policy_text_reads_day(const char *name, const char *source, size_t len)
{
    /* No window of a shipped policy exceeds an hour. */
    if (!policy_text_has_api_2(source, len) || shipped_is_unchanged(name, source, len))
        return false;
    return mentions(source, len, "history") || mentions(source, len, "settled");
}
