#include "tests/bench/thorough/shelf.h"

#include <string.h>

#include "proto/base/util.h"

int shelf_place(const struct shelf *f, int rank)
{
    int first = 0;
    for (int n = f->n; n > 0; n /= 2)
        first += f->ranks[first + (n - 1) / 2] < rank ? (n + 1) / 2 : 0;
    return first;
}

void shelf_add(struct shelf *f, int vm, int rank)
{
    size_t cap = f->cap;
    ARRAY_RESERVE(f->vms, cap, (size_t)f->n + 1);
    ARRAY_RESERVE(f->ranks, f->cap, (size_t)f->n + 1);
    int at = shelf_place(f, rank);
    size_t behind = (size_t)(f->n++ - at) * sizeof(int);
    memmove(&f->vms[at + 1], &f->vms[at], behind);
    memmove(&f->ranks[at + 1], &f->ranks[at], behind);
    f->vms[at] = vm;
    f->ranks[at] = rank;
}

void shelf_remove(struct shelf *f, int rank)
{
    int at = shelf_place(f, rank);
    size_t behind = (size_t)(--f->n - at) * sizeof(int);
    memmove(&f->vms[at], &f->vms[at + 1], behind);
    memmove(&f->ranks[at], &f->ranks[at + 1], behind);
}

void shelf_done(struct shelf *f)
{
    free(f->vms);
    free(f->ranks);
}
