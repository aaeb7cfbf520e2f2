/* sorted.h - sorting arrays, and searching sorted arrays. Pure. */
#ifndef SKEIN_PROTO_BASE_SORTED_H
#define SKEIN_PROTO_BASE_SORTED_H

#include "proto/base/util.h"

/* Comparators for qsort() and bsearch() that sort in ascending order. */

static inline int compare_texts(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static inline int compare_int64(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

/* A binary search among n items. is_before is an expression in the index i that must be true for a
 * prefix of the items. The result is the first index for which it is false, or n. This is the
 * position of a key that is present, and the place to insert a key that is not. For example:
 *
 *   size_t at = LOWER_BOUND(i, n_hosts, strcmp(hosts[i].name, name) < 0); */
#define LOWER_BOUND(i, n, is_before)                                                               \
    ({                                                                                             \
        __typeof__((n) + 0) low_ = 0, high_ = (n);                                                 \
        while (low_ < high_) {                                                                     \
            __typeof__(low_) i = low_ + (high_ - low_) / 2;                                        \
            if (is_before)                                                                         \
                low_ = i + 1;                                                                      \
            else                                                                                   \
                high_ = i;                                                                         \
        }                                                                                          \
        low_;                                                                                      \
    })

#endif
