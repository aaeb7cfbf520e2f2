#include "agent/core/orders/settings_log.h"

#include "proto/base/util.h"

/* About 1.5 MiB. A full log forgets its older half. */
#define LOGGED_KEYS_MAX 16384

struct settings_change {
    msec version; /* of the store before the change */
    char *key;    /* owned; NULL marks the start of an update */
};

void settings_log_done(struct settings_log *log)
{
    for (size_t i = 0; i < log->n; i++)
        free(log->changes[i].key);
    free(log->changes);
}

/* The changes after one version must stay complete, so they are forgotten together. */
static void forget_older_half(struct settings_log *log)
{
    size_t end = log->n / 2;
    while (end < log->n && log->changes[end].version == log->changes[end - 1].version)
        end++;
    for (size_t i = 0; i < end; i++)
        free(log->changes[i].key);
    log->n -= end;
    memmove(log->changes, log->changes + end, log->n * sizeof *log->changes);
}

void settings_log_begin(struct settings_log *log, msec version)
{
    if (log->n >= LOGGED_KEYS_MAX)
        forget_older_half(log);
    ARRAY_APPEND(log->changes, log->n, log->cap, (struct settings_change){version, NULL});
}

void settings_log_add(struct settings_log *log, const char *key)
{
    struct settings_change change = {log->changes[log->n - 1].version, xstrdup(key)};
    ARRAY_APPEND(log->changes, log->n, log->cap, change);
}

json_t *settings_log_keys_since(const struct settings_log *log, msec version)
{
    const struct settings_change *c = FIND_BY_VALUE(log->changes, log->n, version, version);
    if (c == NULL)
        return NULL;
    json_t *keys = json_object();
    for (; c < log->changes + log->n; c++) {
        if (c->key == NULL)
            continue;
        json_object_del(keys, c->key); /* moves the key to the end */
        json_object_set_new(keys, c->key, json_true());
    }
    return keys;
}
