/* query_origins.c - the placement in the baseline of the saving (agent/core/archive/saving.h).
 *
 * Power saving began with the first migration of a policy that went on to put a host into standby.
 * The migrations of all policies since then are undone, newest first. Undoing only those of that
 * policy would collect all VMs on the hosts that it empties, if another policy refills them daily.
 * The result depends only on the archived events, so a new leader finds the same baseline. */
#include "agent/io/archive/queries.h"
#include "proto/canon.h"
#include "proto/json_write.h"

/* A longer time without a new standby ends power saving. The leader wakes each host after a week,
 * and a policy for weekends can take another week to put it into standby again. */
#define PAUSE_MAX_MS ((msec)15 * 86400000)

struct search {
    msec standby_at;         /* the oldest standby so far */
    json_t *saving_policies; /* a set of names */
    json_t *placed_by_user;  /* a set of UUIDs, whose older migrations do not matter */
    json_t *unconfirmed;     /* origins from migrations that may be older than power saving */
    json_t *origins;
};

static bool undo_action(void *arg, const struct archive_action *action)
{
    struct search *s = arg;
    if (action->at < sat_sub(s->standby_at, PAUSE_MAX_MS))
        return false;
    if (!text_is(action->cause, "policy")) {
        /* Drains and rolling updates return their VMs, so they change no origin. */
        if (text_is(action->cause, "request") || text_is(action->cause, "manual"))
            json_object_set_new(s->placed_by_user, action->uuid, json_true());
        return true;
    }
    if (action->kind == ARCHIVED_STANDBY) {
        json_object_set_new(s->saving_policies, action->policy, json_true());
        s->standby_at = MIN(s->standby_at, action->at);
        return true;
    }
    if (json_object_get(s->placed_by_user, action->uuid) == NULL)
        json_put_string(s->unconfirmed, action->uuid, action->host);
    if (json_object_get(s->saving_policies, action->policy) != NULL) {
        json_object_update(s->origins, s->unconfirmed);
        json_decref(s->unconfirmed);
        s->unconfirmed = json_object();
    }
    return true;
}

int archive_query_origins(struct archive *archive, const struct archive_request *request,
                          json_t **ret, struct err *err _unused_)
{
    struct search s = {request->wall, json_object(), json_object(), json_object(), json_object()};
    archive_db_visit_actions(archive->db, undo_action, &s);
    json_decref(s.saving_policies);
    json_decref(s.placed_by_user);
    json_decref(s.unconfirmed);
    *ret = s.origins;
    return 0;
}
