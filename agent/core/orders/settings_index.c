#include "agent/core/orders/settings_index.h"

#include "proto/base/sorted.h"
#include "proto/base/texts.h"

static size_t bucket_of(const char *key)
{
    uint32_t hash = 2166136261U; /* FNV-1a */
    for (; *key != '\0' && *key != '/'; key++)
        hash = (hash ^ (uint8_t)*key) * 16777619U;
    return hash % SETTINGS_BUCKETS;
}

static size_t position_of(const struct settings_bucket *b, const char *key)
{
    return LOWER_BOUND(i, b->n, strcmp(b->entries[i].value->key, key) < 0);
}

void settings_index_done(struct settings_index *index)
{
    for (size_t i = 0; i < SETTINGS_BUCKETS; i++)
        free(index->buckets[i].entries);
}

void settings_index_add(struct settings_index *index, struct settings_entry entry)
{
    struct settings_bucket *b = &index->buckets[bucket_of(entry.value->key)];
    size_t at = position_of(b, entry.value->key);
    ARRAY_INSERT(b->entries, b->n, b->cap, at, entry);
}

void settings_index_remove(struct settings_index *index, const char *key)
{
    struct settings_bucket *b = &index->buckets[bucket_of(key)];
    size_t at = position_of(b, key);
    REQUIRE(at < b->n);
    b->n--;
    memmove(&b->entries[at], &b->entries[at + 1], (b->n - at) * sizeof *b->entries);
}

const struct settings_entry *settings_index_find(const struct settings_index *index,
                                                 const char *key)
{
    const struct settings_bucket *b = &index->buckets[bucket_of(key)];
    size_t at = position_of(b, key);
    return at < b->n && strcmp(b->entries[at].value->key, key) == 0 ? &b->entries[at] : NULL;
}

size_t settings_index_range(const struct settings_index *index, const char *prefix,
                            const struct settings_entry **ret)
{
    const struct settings_bucket *b = &index->buckets[bucket_of(prefix)];
    size_t first = position_of(b, prefix), end = first;
    while (end < b->n && starts_with(b->entries[end].value->key, prefix))
        end++;
    *ret = end > first ? &b->entries[first] : NULL;
    return end - first;
}
