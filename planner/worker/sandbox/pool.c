#include "planner/worker/sandbox/pool.h"

#include <stdalign.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/util.h"

#define SLAB_BYTES ((size_t)128 << 10)

struct pool_free {
    struct pool_free *next;
};

struct pool_slab {
    struct pool_slab *next;
    char pad[POOL_LINE - sizeof(struct pool_slab *)];
    char data[];
};

/* Precedes an allocation that is too large for a slab. */
struct pool_block {
    alignas(max_align_t) struct pool_block *next;
    struct pool_block **link; /* the pointer that leads to this block; NULL: an image owns it */
    size_t size;
};

struct pool_image {
    struct pool pool;

    struct saved_range {
        void *at, *contents;
        size_t size;
    } * ranges;

    size_t n_ranges, cap_ranges;
};

void pool_done(struct pool *p)
{
    while (p->slabs != NULL) {
        struct pool_slab *next = p->slabs->next;
        free(p->slabs);
        p->slabs = next;
    }
    while (p->blocks != NULL) {
        struct pool_block *next = p->blocks->next;
        free(p->blocks);
        p->blocks = next;
    }
    *p = (struct pool){0};
}

static void save_range(struct pool_image *image, void *at, size_t size)
{
    ARRAY_APPEND(image->ranges, image->n_ranges, image->cap_ranges,
                 (struct saved_range){at, xmemdup(at, size), size});
}

struct pool_image *pool_save(struct pool *p)
{
    struct pool_image *image = xcalloc(1, sizeof *image);
    for (struct pool_slab *slab = TAKE_PTR(p->slabs); slab != NULL; slab = slab->next) {
        char *end = (char *)slab + SLAB_BYTES, *used_end = end;
        for (size_t i = 0; i < ARRAY_SIZE(p->end); i++)
            if (p->end[i] == end)
                used_end = p->at[i];
        save_range(image, slab, (size_t)(used_end - (char *)slab));
    }
    for (struct pool_block *block = TAKE_PTR(p->blocks); block != NULL; block = block->next) {
        block->link = NULL;
        save_range(image, block, sizeof *block + block->size);
    }
    image->pool = *p;
    return image;
}

void pool_restore(struct pool *p, const struct pool_image *image)
{
    pool_done(p);
    *p = image->pool;
    for (size_t i = 0; i < image->n_ranges; i++)
        memcpy(image->ranges[i].at, image->ranges[i].contents, image->ranges[i].size);
}

static bool is_saved_block(const void *data)
{
    return ((const struct pool_block *)data - 1)->link == NULL;
}

static void link_block(struct pool *p, struct pool_block *block)
{
    block->next = p->blocks;
    block->link = &p->blocks;
    if (block->next != NULL)
        block->next->link = &block->next;
    p->blocks = block;
}

static struct pool_block *unlink_block(void *data)
{
    struct pool_block *block = (struct pool_block *)data - 1;
    *block->link = block->next;
    if (block->next != NULL)
        block->next->link = block->link;
    return block;
}

static void *resize_block(struct pool *p, void *old, size_t size)
{
    if (size > SIZE_MAX - sizeof(struct pool_block))
        return NULL;
    struct pool_block *block = old != NULL ? unlink_block(old) : NULL;
    struct pool_block *resized = realloc(block, sizeof *block + size);
    if (resized != NULL) {
        resized->size = size;
        link_block(p, resized);
        return resized + 1;
    }
    if (block != NULL)
        link_block(p, block);
    return NULL;
}

/* `size` is a result of pool_size(). */
static inline __attribute__((always_inline)) size_t class_of(size_t size)
{
    return size < POOL_LINE ? size / POOL_FINE - 1 : POOL_LINE / POOL_FINE - 2 + size / POOL_LINE;
}

static void *take(struct pool *p, size_t size)
{
    size = pool_size(size);
    struct pool_free **list = &p->free[class_of(size)], *found = *list;
    if (found != NULL) {
        *list = found->next;
        return found;
    }
    bool small = size < POOL_LINE;
    if ((size_t)(p->end[small] - p->at[small]) < size) {
        struct pool_slab *slab = aligned_alloc(POOL_LINE, SLAB_BYTES);
        if (slab == NULL)
            return NULL;
        slab->next = p->slabs;
        p->slabs = slab;
        p->at[small] = slab->data;
        p->end[small] = (char *)slab + SLAB_BYTES;
    }
    void *got = p->at[small];
    p->at[small] += size;
    return got;
}

void pool_free(struct pool *p, void *old, size_t old_size)
{
    if (old == NULL)
        return;
    if (old_size > POOLED_MAX) {
        if (!is_saved_block(old))
            free(unlink_block(old));
        return;
    }
    struct pool_free *f = old, **list = &p->free[class_of(pool_size(old_size))];
    f->next = *list;
    *list = f;
}

void *pool_realloc(struct pool *p, void *old, size_t old_size, size_t size)
{
    bool was = old != NULL && old_size <= POOLED_MAX, is = size <= POOLED_MAX;
    if (!is && !was && (old == NULL || !is_saved_block(old)))
        return resize_block(p, old, size);
    if (was && is && pool_size(old_size) == pool_size(size))
        return old;
    void *got = is ? take(p, size) : resize_block(p, NULL, size);
    if (got == NULL && old != NULL && size <= old_size)
        return old; /* Lua does not expect that less is not to be had */
    if (got != NULL && old != NULL) {
        memcpy(got, old, MIN(old_size, size));
        pool_free(p, old, old_size);
    }
    return got;
}
