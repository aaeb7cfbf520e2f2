#include "proto/base/text_index.h"

#include "proto/base/util.h"

#define uthash_malloc(size) xmalloc(size)
#include <uthash.h>

struct text_index_entry {
    UT_hash_handle hh;
    int position;
    char key[];
};

static struct text_index_entry *find_entry(const struct text_index *index, const char *key)
{
    struct text_index_entry *entry;
    HASH_FIND_STR(index->entries, key, entry);
    return entry;
}

int text_index_put(struct text_index *index, const char *key, int position)
{
    struct text_index_entry *entry = find_entry(index, key);
    if (entry == NULL) {
        size_t size = strlen(key) + 1;
        entry = xmalloc(sizeof *entry + size);
        entry->position = TEXT_INDEX_NONE;
        memcpy(entry->key, key, size);
        HASH_ADD_STR(index->entries, key, entry);
    }
    int previous = entry->position;
    entry->position = position;
    return previous;
}

int text_index_get(const struct text_index *index, const char *key)
{
    const struct text_index_entry *entry = key != NULL ? find_entry(index, key) : NULL;
    return entry != NULL ? entry->position : TEXT_INDEX_NONE;
}

void text_index_done(struct text_index *index)
{
    struct text_index_entry *entry = index->entries;
    HASH_CLEAR(hh, index->entries);
    while (entry != NULL) {
        struct text_index_entry *next = entry->hh.next;
        free(entry);
        entry = next;
    }
}
