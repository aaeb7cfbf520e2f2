/* leases.c - a fencer proves that single VMs of a lost host have stopped, by acquiring their
 * sanlock leases. The start gate keeps the lost host from starting such a VM again, and libvirt
 * does not resume a paused VM whose lease another host has acquired in the meantime. */
#include "agent/core/fence/fence_priv.h"

#define TRY_EVERY_MS 1000

static bool has_leases(const Skein__FenceAnswer *a, const void *arg _unused_)
{
    return a->open && a->n_leases > 0;
}

static bool is_done(const Skein__FenceAnswer *a, const void *uuid)
{
    for (size_t i = 0; i < a->n_leases; i++)
        if (text_is(a->leases[i]->uuid, uuid))
            return false;
    return true;
}

bool fence_leases_exist(const struct fence_poll *poll, const struct step *s)
{
    return fence_poll_find(poll, s, has_leases, NULL) != NULL;
}

void fence_leases_hv(struct fence_leases *l, const struct step *s, const struct hv_result *result)
{
    if (result->job != l->job)
        return;
    l->job = 0;
    l->acquired = result->err.code == ERR_OK;
    l->error[0] = '\0';
    if (!l->acquired && result->err.code != ERR_CONFLICT)
        fence_text(l->error, "%s", result->err.msg);
    l->next += !l->acquired;
    l->act_at = l->acquired ? 0 : s->now.mono + TRY_EVERY_MS;
}

static void prove(const struct fence_leases *l, const struct fence_context *c,
                  const struct fence_poll *poll)
{
    Skein__FenceLease lease = SKEIN__FENCE_LEASE__INIT;
    Skein__FenceChange change = SKEIN__FENCE_CHANGE__INIT;
    Skein__FenceNote note = SKEIN__FENCE_NOTE__INIT;
    char message[FENCE_MESSAGE_SIZE];
    fence_text(message, "the sanlock lease of VM %s has expired", l->uuid);
    lease.uuid = (char *)l->uuid;
    lease.lease = (char *)l->lease;
    change.verb = FENCE_VERB(PROVE_LEASE);
    change.lease = &lease;
    change.message = message;
    note.about = poll->about;
    fence_note_change(c, &note, &change);
}

/* The leases of one host expire together, so one at a time is enough. */
void fence_leases_step(struct fence_leases *l, const struct fence_context *c,
                       const struct fence_poll *poll)
{
    struct step *s = c->step;
    const struct fence_vote *vote = fence_poll_find(poll, s, has_leases, NULL);
    if (l->acquired && fence_poll_majority(poll, s, is_done, l->uuid)) {
        l->acquired = false;
        l->act_at = 0;
    }
    if (vote == NULL || l->job != 0 || s->now.mono < l->act_at)
        return;
    l->act_at = s->now.mono + TRY_EVERY_MS;
    if (l->acquired) {
        prove(l, c, poll);
        return;
    }
    const Skein__FenceLease *lease = vote->answer->leases[l->next % vote->answer->n_leases];
    struct fence_call call = {.op = FENCE_OP_LEASE};
    if (lease->uuid == NULL || lease->lease == NULL)
        return;
    snprintf(l->uuid, sizeof l->uuid, "%s", lease->uuid);
    snprintf(l->lease, sizeof l->lease, "%s", lease->lease);
    memcpy(call.lease, l->lease, sizeof call.lease);
    l->job = fence_job(s, poll->about->host, &call);
}
