#include "agent/core/api/vm_history.h"

#include "agent/core/state/timeline.h"
#include "proto/canon.h"
#include "proto/codec.h"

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
            consider(h, r);
            skein__timeline_record__free_unpacked(r, NULL);
        }
    }
}

/* The message is "WHAT HOST at TIME: REASON". */
static void add_reason(json_t *reasons, const char *code, const char *what, const char *host,
                       const Skein__TimelineRecord *r)
{
    json_t *message = json_sprintf("%s%s at %.19sZ: %s", what, host, TIME_TEXT((msec)r->at_ms),
                                   or_empty(r->reason));
    json_array_append_new(reasons, json_pack("{s:s, s:o?, s:o, s:s?}", "code", code, "message",
                                             message, "at", canon_time(r->at_ms), "plan", r->plan));
}

int api_show_vm_history(const struct api_context *c, const struct api_request *r, json_t **ret,
                        struct err *err)
{
    _cleanup_(history_done) struct history h = {0};
    const Skein__VmDetail *vm = view_vm(c->view, r->id, NULL);
    if (vm == NULL && ha_vm(state_ha(c->state), r->id) == NULL)
        return err_set(err, ERR_NOT_FOUND, "there is no VM %.60s; try: skein vm list", r->id);
    read_history(c->state, r->id, &h);

    json_t *reasons = json_array();
    bool has_moved_since = is_later(h.migration, h.start);
    /* The leader requests the starts after a failure or a cluster shutdown. */
    if (h.start != NULL && text_is(h.start->person, "planner"))
        add_reason(reasons, "restarted", "Skein restarted it on ", or_empty(h.start->host),
                   h.start);
    else if (h.start != NULL && !has_moved_since)
        add_reason(reasons, "started", "Skein started it on ", or_empty(h.start->host), h.start);
    if (has_moved_since)
        add_reason(reasons, "migrated", "It moved from ",
                   h.migration->host != NULL ? h.migration->host : "another host", h.migration);
    bool is_off = vm != NULL && vm->state == SKEIN__VM_STATE__VM_STOPPED;
    if (is_off && is_later(h.shutdown, h.start))
        add_reason(reasons, "shut-down", "Skein last shut it down", "", h.shutdown);
    *ret = json_pack("{s:o}", "reasons", reasons);
    return 0;
}
