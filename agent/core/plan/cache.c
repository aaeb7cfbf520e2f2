#include "agent/core/plan/cache.h"

#include "proto/base/texts.h"

#define UNUSED_MS ((msec)5 * 60000)

static void clear_entry(struct cached_plan *entry)
{
    plan_body_free(entry->body);
    free(entry->bytes.data);
    *entry = (struct cached_plan){0};
}

void plan_cache_done(struct plan_cache *cache)
{
    for (size_t i = 0; i < PLAN_CACHE_ENTRIES; i++)
        clear_entry(&cache->entries[i]);
}

void plan_cache_expire(struct plan_cache *cache, msec now)
{
    for (size_t i = 0; i < PLAN_CACHE_ENTRIES; i++)
        if (now - cache->entries[i].used >= UNUSED_MS)
            clear_entry(&cache->entries[i]);
}

int plan_cache_parse(struct plan_cache *cache, const ProtobufCBinaryData *bytes, msec now,
                     struct plan_body **ret, struct err *err)
{
    if (cache == NULL || bytes->len < PLAN_LARGE_BYTES)
        return plan_body_parse(bytes->data, bytes->len, ret, err);
    struct cached_plan *oldest = &cache->entries[0];
    for (size_t i = 0; i < PLAN_CACHE_ENTRIES; i++) {
        struct cached_plan *entry = &cache->entries[i];
        if (entry->bytes.len == bytes->len &&
            memcmp(entry->bytes.data, bytes->data, bytes->len) == 0) {
            entry->used = now;
            *ret = plan_body_share(entry->body);
            return 0;
        }
        if (entry->used < oldest->used)
            oldest = entry;
    }
    int rc = plan_body_parse(bytes->data, bytes->len, ret, err);
    if (rc < 0)
        return rc;
    clear_entry(oldest);
    *oldest = (struct cached_plan){.bytes = {bytes->len, xmemdup(bytes->data, bytes->len)},
                                   .body = plan_body_share(*ret),
                                   .used = now};
    return 0;
}

const ProtobufCBinaryData *plan_cache_find(struct plan_cache *cache, const char *digest, msec now)
{
    for (size_t i = 0; i < PLAN_CACHE_ENTRIES; i++) {
        struct cached_plan *entry = &cache->entries[i];
        if (entry->body != NULL && text_is(digest, entry->body->digest)) {
            entry->used = now;
            return &entry->bytes;
        }
    }
    return NULL;
}
