#include "agent/core/api/vm_history.h"

#include "agent/core/api/reasons.h"
#include "agent/core/state/timeline.h"
#include "proto/canon.h"
#include "proto/codec.h"
#include "proto/json_write.h"

/* The VM's last successful action of each kind; owned, or NULL. */
struct history {
    Skein__TimelineRecord *migration, *start, *shutdown;
};

static void history_done(struct history *h)
{
    skein__timeline_record__free_unpacked(h->migration, NULL);
    skein__timeline_record__free_unpacked(h->start, NULL);
    skein__timeline_record__free_unpacked(h->shutdown, NULL);
}

static bool is_later(const Skein__TimelineRecord *a, const Skein__TimelineRecord *b)
{
    return a != NULL && (b == NULL || a->at_ms > b->at_ms);
}

static void consider(struct history *h, const Skein__TimelineRecord *r)
{
    Skein__TimelineRecord **last = NULL;
    if (r == NULL || !text_is(r->state, "SUCCEEDED"))
        return;
    if (text_is(r->event, "migrate"))
        last = &h->migration;
    else if (text_is(r->event, "start"))
        last = &h->start;
    else if (text_is(r->event, "shutdown"))
        last = &h->shutdown;
    if (last == NULL || !is_later(r, *last))
        return;
    skein__timeline_record__free_unpacked(*last, NULL);
    *last = CODEC_COPY(r);
}

/* The reason of a policy's plan for several VMs names only the first of them. */
static void use_own_reason(Skein__TimelineRecord *r, const struct plan *p,
                           const struct plan_move *m)
{
    if (!plan_move_is_policy_power(p->body, m) || !is_nonempty(m->reason))
        return;
    free(r->reason);
    r->reason = xasprintf("policy %s: %s", p->body->policy, m->reason);
}

static void read_history(const struct state *state, const char *uuid, struct history *h)
{
    Skein__TimelineRecord *const *records;
    for (size_t i = 0, n = timeline_records(state_timeline(state), &records); i < n; i++)
        if (text_is(records[i]->uuid, uuid))
            consider(h, records[i]);
    FOR_EACH_PLAN (p, state) {
        for (size_t k = 0; k < p->body->n_moves; k++) {
            if (!text_is(p->body->moves[k].uuid, uuid))
                continue;
            Skein__TimelineRecord *r = timeline_record_of(p, &p->items[k]);
            if (r != NULL)
                use_own_reason(r, p, &p->body->moves[k]);
            consider(h, r);
            skein__timeline_record__free_unpacked(r, NULL);
        }
    }
}

/* The message is "WHAT HOST at TIME: REASON". */
static void add_reason(json_t *answer, const char *code, const char *what, const char *host,
                       const Skein__TimelineRecord *r)
{
    json_t *reason = reasons_add(answer, code, NULL, "%s%s at %.19sZ: %s", what, host,
                                 TIME_TEXT((msec)r->at_ms), or_empty(r->reason));
    json_object_set_new(reason, "at", canon_time(r->at_ms));
    json_put_text(reason, "plan", r->plan);
}

void vm_history_add_reasons(const struct api_context *c, const char *uuid, json_t *answer)
{
    _cleanup_(history_done) struct history h = {0};
    const Skein__VmDetail *vm = view_vm(c->view, uuid, NULL);
    read_history(c->state, uuid, &h);

    bool has_moved_since = is_later(h.migration, h.start);
    /* The leader requests the starts after a failure or a cluster shutdown. */
    if (h.start != NULL && text_is(h.start->person, "planner"))
        add_reason(answer, "restarted", "Skein restarted it on ", or_empty(h.start->host), h.start);
    else if (h.start != NULL && !has_moved_since)
        add_reason(answer, "started", "Skein started it on ", or_empty(h.start->host), h.start);
    if (has_moved_since)
        add_reason(answer, "migrated", "It moved from ",
                   h.migration->host != NULL ? h.migration->host : "another host", h.migration);
    bool is_off = vm != NULL && vm->state == SKEIN__VM_STATE__VM_STOPPED;
    if (is_off && is_later(h.shutdown, h.start))
        add_reason(answer, "shut-down", "Skein last shut it down", "", h.shutdown);
}
