#include "agent/core/orders/freeze.h"

#include "agent/core/orders/admin_priv.h"
#include "proto/codec.h"

#define SHUTDOWN_FREEZE_MS ((msec)100 * 365 * 86400 * 1000) /* 100 years: never expires */

const Skein__Freeze *admin_find_freeze_blocking_ha(const struct admin *a, msec wall)
{
    for (size_t i = 0; i < a->n_freezes; i++)
        if ((msec)a->freezes[i]->until_ms > wall && !a->freezes[i]->keeps_ha)
            return a->freezes[i];
    return NULL;
}

const Skein__Freeze *admin_find_freeze_blocking_plan(const struct admin *a,
                                                     const struct plan_body *body, msec wall)
{
    if (work_of(body)->passes_ha_freeze || body->resumes)
        return admin_find_freeze_blocking_ha(a, wall);
    return admin_freeze(a, wall);
}

/* Puts the shutdown freeze first in the list, so that messages name it rather than another freeze.
 * The shutdown freeze may exceed the limit ADMIN_FREEZES_MAX. */
void admin_set_cluster_shutdown_freeze(struct admin *a, const Skein__Vote *vote)
{
    if (a->n_freezes > 0 && a->freezes[0]->shutdown)
        messages_remove(a->freezes, &a->n_freezes, 0);
    if (vote == NULL)
        return;
    Skein__Freeze f = SKEIN__FREEZE__INIT;
    f.id = (char *)"shutdown";
    f.vote = (Skein__Vote *)vote;
    f.has_since_ms = f.has_until_ms = f.has_shutdown = f.shutdown = 1;
    f.since_ms = vote->at_ms;
    f.until_ms = vote->at_ms + SHUTDOWN_FREEZE_MS;
    ARRAY_INSERT(a->freezes, a->n_freezes, a->cap_freezes, 0, CODEC_COPY(&f));
}
