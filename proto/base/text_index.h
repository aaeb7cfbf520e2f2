/* text_index.h - a hash table from strings to positions in an array. Pure.
 *
 * It offers no iteration, so no result can depend on the order of hashes. */
#ifndef SKEIN_PROTO_BASE_TEXT_INDEX_H
#define SKEIN_PROTO_BASE_TEXT_INDEX_H

#define TEXT_INDEX_NONE (-1)

/* A zeroed index is empty. */
struct text_index {
    struct text_index_entry *entries;
};

/* Sets the key's position, and returns the previous one or TEXT_INDEX_NONE. The key is copied. */
int text_index_put(struct text_index *index, const char *key, int position);

/* Returns TEXT_INDEX_NONE if the key is absent or NULL. */
int text_index_get(const struct text_index *index, const char *key);

void text_index_done(struct text_index *index);

#endif
