#include "planner/core/model/arena.h"

#include <stdalign.h>
#include <string.h>

#include "proto/base/err.h"

#include "proto/base/util.h"

#define BLOCK_SIZE ((size_t)256 << 10)

struct arena_block {
    struct arena_block *next;
    size_t size;
    alignas(max_align_t) char data[];
};

static void add_block(struct arena *a, size_t need)
{
    size_t size = MAX(need, BLOCK_SIZE);
    struct arena_block *b = xmalloc(sizeof *b + size);
    b->next = a->blocks;
    b->size = size;
    a->blocks = b;
    a->used = 0;
}

static inline __attribute__((always_inline)) void *take(struct arena *a, size_t size, size_t align)
{
    size_t start = (a->used + align - 1) & ~(align - 1);
    if (a->blocks == NULL || size > a->blocks->size || start > a->blocks->size - size) {
        add_block(a, size);
        start = 0;
    }
    a->used = start + size;
    return a->blocks->data + start;
}

void *arena_alloc(struct arena *a, size_t size)
{
    return memset(take(a, size, alignof(max_align_t)), 0, size);
}

void *arena_array(struct arena *a, size_t n, size_t size)
{
    size_t bytes;
    REQUIRE(!__builtin_mul_overflow(n, size, &bytes));
    return arena_alloc(a, bytes);
}

void *arena_copy_array(struct arena *a, const void *items, int n, int more, size_t size)
{
    void *copy = arena_array(a, (size_t)n + (size_t)more, size);
    if (n > 0)
        memcpy(copy, items, (size_t)n * size);
    return copy;
}

char *arena_copy(struct arena *a, const char *s, size_t len)
{
    char *p = take(a, len + 1, 1);
    memcpy(p, s, len);
    p[len] = '\0';
    return p;
}

void arena_reset(struct arena *a)
{
    if (a->blocks == NULL)
        return;
    while (a->blocks->next != NULL) {
        struct arena_block *b = a->blocks;
        a->blocks = b->next;
        free(b);
    }
    a->used = 0;
}

void arena_done(struct arena *a)
{
    arena_reset(a);
    free(TAKE_PTR(a->blocks));
}

size_t arena_size(const struct arena *a)
{
    size_t size = 0;
    for (const struct arena_block *b = a->blocks; b != NULL; b = b->next)
        size += b->size;
    return size;
}

struct intern_slot {
    const char *text; /* NULL: free */
    size_t len;
    uint32_t hash;
    int number;
};

/* Eight bytes at a time; inputs that collide on purpose cost time only, and a snapshot is signed by
 * our agents. */
static uint32_t hash_bytes(const char *s, size_t len)
{
    const uint64_t golden = 0x9E3779B97F4A7C15U;
    uint64_t h = len, word, tail = 0;
    size_t i = 0;
    for (; i + sizeof word <= len; i += sizeof word) {
        memcpy(&word, s + i, sizeof word);
        h = (h << 7 | h >> 57) + word * golden;
    }
    for (; i < len; i++)
        tail = tail << 8 | (unsigned char)s[i];
    h = (h << 7 | h >> 57) + tail * golden;
    return (uint32_t)((h ^ h >> 32) * golden >> 32);
}

static void grow(struct intern *t)
{
    size_t n = t->n_slots == 0 ? 1024 : t->n_slots * 2;
    struct intern_slot *slots = xcalloc(n, sizeof *slots);
    for (size_t i = 0; i < t->n_slots; i++) {
        if (t->slots[i].text == NULL)
            continue;
        size_t at = t->slots[i].hash & (n - 1);
        while (slots[at].text != NULL)
            at = (at + 1) & (n - 1);
        slots[at] = t->slots[i];
    }
    free(t->slots);
    t->slots = slots;
    t->n_slots = n;
}

static const struct intern_slot *find_or_add(struct intern *t, const char *s, size_t len)
{
    if (2 * (t->n + 1) > t->n_slots)
        grow(t);
    uint32_t h = hash_bytes(s, len);
    size_t at = h & (t->n_slots - 1);
    while (t->slots[at].text != NULL) {
        const struct intern_slot *have = &t->slots[at];
        if (have->hash == h && have->len == len && memcmp(have->text, s, len) == 0)
            return have;
        at = (at + 1) & (t->n_slots - 1);
    }
    t->slots[at] = (struct intern_slot){arena_copy(t->arena, s, len), len, h, (int)t->n++};
    return &t->slots[at];
}

const char *intern(struct intern *t, const char *s, size_t len)
{
    return find_or_add(t, s, len)->text;
}

int intern_number(struct intern *t, const void *bytes, size_t len)
{
    return find_or_add(t, bytes, len)->number;
}

void intern_done(struct intern *t)
{
    free(t->slots);
    *t = (struct intern){0};
}
