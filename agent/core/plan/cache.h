/* cache.h - the large plans that this host has received, so that each is sent and parsed once.
 *
 * A request may omit the body of a large plan. The receiver finds the body by the permit's digest,
 * or replies with PLAN_BODY_NEEDED. The cache grants nothing: it computes each digest itself, and
 * the approvals and the permit are verified for every action. Pure, and not thread-safe. */
#ifndef SKEIN_AGENT_CORE_PLAN_CACHE_H
#define SKEIN_AGENT_CORE_PLAN_CACHE_H

#include "agent/core/plan/plan.h"

#define PLAN_BODY_NEEDED "PLAN_BODY_NEEDED" /* the cause in such a reply */
#define PLAN_CACHE_ENTRIES 16
/* Repeating a smaller body, of about 40 actions, costs less than an additional round trip. */
#define PLAN_LARGE_BYTES (16u << 10)

struct cached_plan {
    ProtobufCBinaryData bytes; /* owned */
    struct plan_body *body;    /* NULL: the entry is free */
    msec used;
};

struct plan_cache {
    struct cached_plan entries[PLAN_CACHE_ENTRIES];
};

void plan_cache_done(struct plan_cache *cache);
/* Frees the plans that have not been used for some minutes. */
void plan_cache_expire(struct plan_cache *cache, msec now);

/* Like plan_body_parse(), but keeps a large plan, and shares it with later callers that pass the
 * same bytes. `cache` may be NULL. */
int plan_cache_parse(struct plan_cache *cache, const ProtobufCBinaryData *bytes, msec now,
                     struct plan_body **ret, struct err *err);
/* Returns the bytes of a plan, or NULL. They are valid until another plan is parsed or expires. */
const ProtobufCBinaryData *plan_cache_find(struct plan_cache *cache, const char *digest, msec now);

#endif
