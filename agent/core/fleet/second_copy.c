#include "agent/core/fleet/second_copy.h"

#include "agent/core/fleet/view_priv.h"

/* Returns 0 if the copy does not count. */
static msec get_active_since(const struct vm_copy *copy)
{
    if (view_contact(copy->host) == CONTACT_LOST)
        return 0;
    return copy->host->evidence->active_since[copy->position];
}

static bool are_active_together(const struct vm_copy *a, const struct vm_copy *b)
{
    msec a_since = get_active_since(a), b_since = get_active_since(b);
    msec until = MIN(a->host->evidence->detail_mono, b->host->evidence->detail_mono);
    return a_since != 0 && b_since != 0 && until - MAX(a_since, b_since) >= SECOND_COPY_MS;
}

const struct view_host *second_copy_find_host(const struct view_host *host, const char *uuid)
{
    const struct view *view = evidence_of(host)->view;
    const struct vm_copy *first = view != NULL ? vm_index_find(&view->index, uuid) : NULL;
    const struct vm_copy *own = first;
    while (own != NULL && own->host != host)
        own = own->next;
    for (const struct vm_copy *c = first; own != NULL && c != NULL; c = c->next)
        if (c->host != host && are_active_together(own, c))
            return c->host;
    return NULL;
}
