#include "agent/core/base/disk_key.h"

#include "proto/base/hash.h"
#include "proto/base/sorted.h"
#include "proto/codec.h"

#define WORLD_BIT UINT64_C(1)

uint64_t disk_key_make(enum disk_scope scope, const char *name)
{
    uint8_t hash[HASH_SIZE];
    uint64_t key = 0;
    hash_domain("skein.disk/1", name, strlen(name), hash);
    for (size_t i = 0; i < sizeof key; i++)
        key = key << 8 | hash[i];
    return scope == DISK_SCOPE_WORLD ? key | WORLD_BIT : key & ~WORLD_BIT;
}

bool disk_key_spans(uint64_t key, const char *site, const char *other_site)
{
    bool are_known_apart = site != NULL && other_site != NULL && strcmp(site, other_site) != 0;
    return !are_known_apart || (key & WORLD_BIT) != 0;
}

/* buf_addf() is too slow for the list of all protected disks. */
void disk_key_append(struct buf *text, uint64_t key, char separator)
{
    char word[DISK_KEY_TEXT_LEN];
    for (size_t i = sizeof word - 1; i-- > 0; key >>= 4)
        word[i] = "0123456789abcdef"[key & 15];
    word[sizeof word - 1] = separator;
    buf_add(text, word, sizeof word);
}

bool disk_keys_contain(const uint64_t *sorted, size_t n, uint64_t key)
{
    size_t at = LOWER_BOUND(i, n, sorted[i] < key);
    return at < n && sorted[at] == key;
}

void disk_keys_add(struct disk_keys *keys, uint64_t key)
{
    size_t at = LOWER_BOUND(i, keys->n, keys->items[i] < key);
    if (at < keys->n && keys->items[at] == key)
        return;
    keys->items = xrealloc(keys->items, keys->n + 1, sizeof key);
    memmove(&keys->items[at + 1], &keys->items[at], (keys->n - at) * sizeof key);
    keys->items[at] = key;
    keys->n = MIN(keys->n + 1, (size_t)DISK_KEYS_MAX);
}

void disk_keys_add_vm(struct disk_keys *keys, const Skein__VmDetail *vm)
{
    for (size_t i = 0; i < vm->n_disks; i++)
        for (size_t k = 0; k < vm->disks[i]->n_keys; k++)
            disk_keys_add(keys, vm->disks[i]->keys[k]);
}

void disk_keys_add_text(struct disk_keys *keys, const char *text)
{
    for (;;) {
        char *end;
        uint64_t key = strtoull(text, &end, 16);
        if (end == text)
            return;
        disk_keys_add(keys, key);
        text = end;
    }
}

void disk_keys_done(struct disk_keys *keys)
{
    free(keys->items);
    *keys = (struct disk_keys){0};
}

bool written_disks_equal(const Skein__WrittenDisks *a, const Skein__WrittenDisks *b)
{
    bool a_is_empty = a == NULL || a->n_keys == 0;
    bool b_is_empty = b == NULL || b->n_keys == 0;
    if (a_is_empty || b_is_empty)
        return a_is_empty && b_is_empty;
    return codec_equal(&a->base, &b->base);
}
