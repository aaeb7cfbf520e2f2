#include "planner/core/model/cpu_list.h"

#include <stdlib.h>

#include "proto/base/util.h"

struct range {
    long first, last;
    const char *rest;
};

/* Returns false at the end of the list, or if the rest is malformed. */
static bool read_next(struct range *range)
{
    char *end;
    if (range->rest == NULL || *range->rest < '0' || *range->rest > '9')
        return false;
    range->first = range->last = strtol(range->rest, &end, 10);
    if (*end == '-')
        range->last = strtol(end + 1, &end, 10);
    range->rest = *end == ',' ? end + 1 : NULL;
    return true;
}

long cpu_list_find_common(const char *a, const char *b)
{
    struct range x = {.rest = a}, y = {.rest = b};
    bool has_more = read_next(&x) && read_next(&y);
    while (has_more) {
        if (x.first <= y.last && y.first <= x.last)
            return MAX(x.first, y.first);
        has_more = read_next(x.last < y.last ? &x : &y);
    }
    return -1;
}
