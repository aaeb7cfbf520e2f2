/* bag.h - some of the numbers below n, to put in, take out and draw from in constant time. */
#ifndef SKEIN_TESTS_BENCH_THOROUGH_BAG_H
#define SKEIN_TESTS_BENCH_THOROUGH_BAG_H

#include "proto/base/util.h"

struct bag {
    int *items, n;
    int *place; /* [number] in items, from 1; 0: it is not in the bag */
};

static inline void bag_init(struct bag *b, int n)
{
    *b = (struct bag){.items = xcalloc((size_t)n + 1, sizeof(int)),
                      .place = xcalloc((size_t)n + 1, sizeof(int))};
}

static inline void bag_done(struct bag *b)
{
    free(b->items);
    free(b->place);
}

static inline void bag_set(struct bag *b, int item, bool inside)
{
    if (inside == (b->place[item] > 0))
        return;
    if (inside) {
        b->items[b->n++] = item;
        b->place[item] = b->n;
        return;
    }
    int last = b->items[--b->n];
    b->items[b->place[item] - 1] = last;
    b->place[last] = b->place[item];
    b->place[item] = 0;
}

#endif
