/* pool.h - memory for Lua: many small objects that are looked at in no order.
 * What holds a table begins with a cache line, so that looking at it takes one and not two, and
 * what is made together lies together. Bytes given back are used again for the same size only. */
#ifndef SKEIN_PLANNER_WORKER_SANDBOX_POOL_H
#define SKEIN_PLANNER_WORKER_SANDBOX_POOL_H

#include <stddef.h>

#define POOL_LINE 64  /* bytes of a cache line */
#define POOL_FINE 16  /* sizes up to POOL_LINE - POOL_FINE are multiples of it */
#define POOL_MAX 1024 /* larger ones are malloc's */
#define POOL_CLASSES (POOL_LINE / POOL_FINE - 1 + POOL_MAX / POOL_LINE)

struct pool_image;

struct pool {
    struct pool_free *free[POOL_CLASSES];
    struct pool_slab *slabs;
    struct pool_block *blocks; /* malloc's */
    char *at[2], *end[2];      /* what is left of the newest slab: of small sizes, of others */
};

/* Zeros are an empty pool. Everything of it ends with it. */
void pool_done(struct pool *p);

/* Copies the pool's contents. The image takes over the memory that is in use now, which therefore
 * keeps its addresses and outlasts pool_done(). An image is never freed. */
struct pool_image *pool_save(struct pool *p);
/* Frees what was allocated since, and gives the image's memory its contents back. */
void pool_restore(struct pool *p, const struct pool_image *image);

/* A sanitizer watches malloc's memory only. */
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define POOLED_MAX 0
#else
#define POOLED_MAX POOL_MAX
#endif

/* What size bytes take of the memory, at least size; 0 of 0. Each allocation asks this twice. */
static inline __attribute__((always_inline)) size_t pool_size(size_t size)
{
    if (size > POOLED_MAX)
        return size;
    size_t unit = size <= POOL_LINE - POOL_FINE ? POOL_FINE : POOL_LINE;
    return (size + unit - 1) & ~(unit - 1);
}

/* As realloc(), with the size that it had; NULL where there is no memory. */
void *pool_realloc(struct pool *p, void *old, size_t old_size, size_t size);
void pool_free(struct pool *p, void *old, size_t old_size);

#endif
