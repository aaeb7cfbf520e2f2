/* shelf.h - some VMs in the order of their ranks, so that those of like size stand together. */
#ifndef SKEIN_TESTS_BENCH_THOROUGH_SHELF_H
#define SKEIN_TESTS_BENCH_THOROUGH_SHELF_H

#include <stddef.h>

/* All zero: empty. No two VMs have the same rank. */
struct shelf {
    int *vms, *ranks;
    int n;
    size_t cap;
};

/* Where one of this rank stands, or would. */
int shelf_place(const struct shelf *f, int rank);

void shelf_add(struct shelf *f, int vm, int rank);
void shelf_remove(struct shelf *f, int rank);
void shelf_done(struct shelf *f);

#endif
