/* settings_index.h - finds the values of the cluster settings by key. Pure; internal to settings.c.
 *
 * Keys are hashed into sorted buckets by their text up to the first slash. All tags of one host or
 * VM are therefore adjacent, and a listing can go through the store one bucket at a time. */
#ifndef SKEIN_AGENT_CORE_ORDERS_SETTINGS_INDEX_H
#define SKEIN_AGENT_CORE_ORDERS_SETTINGS_INDEX_H

#include "agent/core/orders/settings.h"

struct settings_bucket {
    struct settings_entry *entries; /* sorted by key */
    size_t n, cap;
};

struct settings_index {
    struct settings_bucket buckets[SETTINGS_BUCKETS];
};

void settings_index_done(struct settings_index *index);
/* The key must not be in the index yet. The index borrows the entry's messages. */
void settings_index_add(struct settings_index *index, struct settings_entry entry);
/* The key must be in the index. */
void settings_index_remove(struct settings_index *index, const char *key);
/* Returns NULL if the key is not set. */
const struct settings_entry *settings_index_find(const struct settings_index *index,
                                                 const char *key);
/* Lists the keys that start with the prefix, which must contain a slash. */
size_t settings_index_range(const struct settings_index *index, const char *prefix,
                            const struct settings_entry **ret);

#endif
