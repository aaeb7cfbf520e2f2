/* pool_fault.h - a host's statement that one of its storage pools takes no disks. Pure, inline.
 *
 * It is an offer of the form "fault:POOL/PROBLEM; REMEDY", because a pool's name has no slash. A
 * pool that has stopped or is gone has only this offer, and is not among the host's storage. */
#ifndef SKEIN_PLANNER_CORE_MODEL_POOL_FAULT_H
#define SKEIN_PLANNER_CORE_MODEL_POOL_FAULT_H

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#define POOL_FAULT_PREFIX "fault:"

struct pool_fault {
    char pool[256];
    const char *text; /* "PROBLEM; REMEDY"; points into the offer */
};

/* Returns false for an offer of another kind. */
static inline bool pool_fault_parse(const char *offer, struct pool_fault *ret)
{
    if (strncmp(offer, POOL_FAULT_PREFIX, strlen(POOL_FAULT_PREFIX)) != 0)
        return false;
    const char *name = offer + strlen(POOL_FAULT_PREFIX);
    int length = (int)strcspn(name, "/");
    snprintf(ret->pool, sizeof ret->pool, "%.*s", length, name);
    ret->text = name + length + (name[length] == '/');
    return true;
}

/* Returns the text of the pool's fault, or NULL. */
static inline const char *pool_fault_find(char *const *offers, size_t n, const char *pool)
{
    struct pool_fault fault;
    for (size_t i = 0; i < n; i++)
        if (pool_fault_parse(offers[i], &fault) && strcmp(fault.pool, pool) == 0)
            return fault.text;
    return NULL;
}

#endif
