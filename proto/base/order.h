/* order.h - comparison functions for qsort(). Pure. */
#ifndef SKEIN_PROTO_BASE_ORDER_H
#define SKEIN_PROTO_BASE_ORDER_H

#include <string.h>

/* Defines a qsort() comparator that orders items by a string member. `access` is .member for an
 * array of structs, and ->member for an array of pointers. */
#define DEFINE_TEXT_ORDER(name, type, access)                                                      \
    static int name(const void *a, const void *b)                                                  \
    {                                                                                              \
        __typeof__(type) const *x = a, *y = b;                                                     \
        return strcmp((*x)access, (*y)access);                                                     \
    }

/* Like DEFINE_TEXT_ORDER(), but sorts by a numeric member in ascending or descending order. */
#define DEFINE_NUMBER_ORDER(name, type, access) DEFINE_SIGNED_ORDER(name, type, access, 1)
#define DEFINE_DESCENDING_ORDER(name, type, access) DEFINE_SIGNED_ORDER(name, type, access, -1)
#define DEFINE_SIGNED_ORDER(name, type, access, sign)                                              \
    static int name(const void *a, const void *b)                                                  \
    {                                                                                              \
        __typeof__(type) const *x = a, *y = b;                                                     \
        return (sign) * (((*x)access > (*y)access) - ((*x)access < (*y)access));                   \
    }

#endif
