#include "agent/core/base/baseline.h"

#include <stdio.h>

#include "proto/codec.h"

void baseline_add(struct baseline *b, const char *kind, const char *subject, const char *value)
{
    char line[CODEC_NAME_MAX + 1];
    snprintf(line, sizeof line, "%s %s=%s", kind, subject, value);
    if (b->n == BASELINE_LINES_MAX || !codec_text_ok(line, CODEC_NAME_MAX))
        return;
    ARRAY_PUSH(b->lines, b->n, xstrdup(line));
}

void baseline_done(struct baseline *b)
{
    texts_free(b->lines, b->n);
    *b = (struct baseline){0};
}

void baseline_answers(char *const *before, size_t n_before, char *ret, size_t size)
{
    static const char begin[] = "set " BASELINE_ANSWER;
    size_t used = 0;
    ret[0] = '\0';
    for (size_t i = 0; i < n_before; i++) {
        if (strncmp(before[i], begin, sizeof begin - 1) != 0)
            continue;
        const char *address = before[i] + sizeof begin - 1;
        size_t len = strcspn(address, "= ");
        if (used + len + 2 <= size)
            used += (size_t)snprintf(ret + used, size - used, "%s%.*s", used > 0 ? " " : "",
                                     (int)len, address);
    }
}

/* The value of what line is about; NULL: it is not there. Two cards of a failover pair have one
 * address, so the same line comes before another value. */
static const char *find(const struct baseline *b, const char *line, size_t key)
{
    for (size_t i = 0; i < b->n && line[key] == '='; i++)
        if (strcmp(b->lines[i], line) == 0)
            return b->lines[i] + key + 1;
    for (size_t i = 0; i < b->n; i++)
        if (strncmp(b->lines[i], line, key) == 0 && b->lines[i][key] == '=')
            return b->lines[i] + key + 1;
    return NULL;
}

static void add_difference(struct buf *b, const char *line, size_t key, const char *now)
{
    const char *subject = memchr(line, ' ', key);
    subject = subject != NULL ? subject + 1 : line;
    buf_addf(b, "%s%.*s was %s, ", b->len > 0 ? "; " : "", (int)(key - (size_t)(subject - line)),
             subject, line[key] != '\0' ? line + key + 1 : "");
    if (now != NULL)
        buf_addf(b, "is %s", now);
    else
        buf_adds(b, "is gone");
}

void baseline_compare(char *const *before, size_t n_before, const struct baseline *after,
                      struct buf *changed, struct buf *wrong)
{
    for (size_t i = 0; i < n_before && after->n > 0; i++) {
        const char *line = before[i];
        size_t key = strcspn(line, "=");
        const char *now = find(after, line, key);
        bool same = line[key] == '=' && now != NULL && strcmp(now, line + key + 1) == 0;
        if (same || (now == NULL && starts_with(line, "run ")))
            continue;
        add_difference(starts_with(line, "def ") ? wrong : changed, line, key, now);
    }
}
