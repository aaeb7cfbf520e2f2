/* api/timeline.c - GET /v1/timeline: the timeline and the actions of the retained plans.
 * Normally the archive answers this call, and reaches further back. */
#include "agent/core/api/timeline.h"

#include "agent/core/api/api_priv.h"
#include "agent/core/state/timeline.h"
#include "proto/base/quantity.h"
#include "proto/canon.h"

#define LIMIT_DEFAULT 100

void timeline_filter_done(struct timeline_filter *f)
{
    free(f->vm);
    free(f->host);
    free(f->rule);
    free(f->user);
}

int api_query_number(const char *query, const char *key, int64_t max, int64_t *ret, struct err *err)
{
    _cleanup_(freep) char *text = api_query_text(query, key);
    if (text != NULL && !quantity_parse_count(text, 1, max, ret))
        return err_set(err, ERR_INVALID, "%s: expected a number from 1 to %lld", key,
                       (long long)max);
    return 0;
}

int timeline_filter_read(const char *query, msec now, struct timeline_filter *f, struct err *err)
{
    int64_t seconds = 0, from = 0, until = TIME_MAX / 1000;
    f->vm = api_query_text(query, "vm");
    f->host = api_query_text(query, "host");
    f->rule = api_query_text(query, "rule");
    f->user = api_query_text(query, "user");
    f->limit = LIMIT_DEFAULT;
    if (api_query_number(query, "limit", (int64_t)10 * TIMELINE_MAX, &f->limit, err) < 0 ||
        api_query_number(query, "seconds", INT32_MAX, &seconds, err) < 0 ||
        api_query_number(query, "from", TIME_MAX / 1000, &from, err) < 0 ||
        api_query_number(query, "until", TIME_MAX / 1000, &until, err) < 0)
        return -(int)err->code;
    f->since = seconds > 0 ? now - MIN(seconds * 1000, now) : from * 1000;
    f->until = until * 1000;
    return 0;
}

static bool is_either(const char *wanted, const char *a, const char *b)
{
    return wanted == NULL || text_is(a, wanted) || text_is(b, wanted);
}

/* approvers: "anna, bert (standing order)" */
static bool is_approver(const char *user, const char *approvers)
{
    size_t n = strlen(user);
    for (const char *p = approvers; p != NULL; p = strchr(p, ',')) {
        p += strspn(p, ", ");
        if (strncmp(p, user, n) == 0 && (p[n] == '\0' || p[n] == ',' || p[n] == ' '))
            return true;
    }
    return false;
}

/* The description of a rule's command starts with the rule's name. */
static bool is_about_rule(const char *rule, const Skein__TimelineRecord *r)
{
    const char *text = or_empty(r->reason);
    return starts_with(or_empty(r->event), "rule-") && starts_with(text, rule) &&
           strcspn(text, " :;,") == strlen(rule);
}

static bool matches(const struct timeline_filter *f, const Skein__TimelineRecord *r)
{
    return r->at_ms >= (uint64_t)f->since && r->at_ms < (uint64_t)f->until &&
           is_either(f->vm, r->vm, r->uuid) && is_either(f->host, r->host, r->to) &&
           (f->rule == NULL || is_about_rule(f->rule, r)) &&
           (is_either(f->user, r->person, NULL) || is_approver(f->user, r->approvers));
}

struct match {
    Skein__TimelineRecord *record;
    size_t position;              /* keeps the order of records with the same time */
    const struct plan_item *item; /* if set, the record was made from this action and is owned */
};

static json_t *value_json(bool is_set, ProtobufCBinaryData value)
{
    return is_set ? json_stringn(or_empty((const char *)value.data), value.len) : NULL;
}

static json_t *changes_json(const Skein__TimelineRecord *r)
{
    json_t *list = r->n_changes > 0 ? json_array() : NULL;
    for (size_t i = 0; i < r->n_changes; i++) {
        const Skein__TimelineChange *c = r->changes[i];
        json_array_append_new(list, json_pack("{s:s, s:o?, s:o?}", "key", or_empty(c->key), "old",
                                              value_json(c->has_old_value, c->old_value), "new",
                                              value_json(c->has_new_value, c->new_value)));
    }
    return list;
}

json_t *timeline_record_json(const struct view *view, const Skein__TimelineRecord *r,
                             const struct plan_item *item)
{
    /* A manager migrates with its own settings. */
    bool ran = item != NULL && r->to != NULL && item->report != NULL &&
               item->report->started_at_ms != 0 && item->report->holder == NULL;
    /* Look up the VM's name, because a command that sets tags contains only the UUID. */
    const Skein__VmDetail *vm =
        r->vm == NULL && r->uuid != NULL ? view_vm(view, r->uuid, NULL) : NULL;
    return json_pack(
        "{s:o, s:s?, s:s?, s:s?, s:s?, s:s?, s:s?, s:s?, s:s?, s:s?, s:s?, s:s?, s:s?, "
        "s:s?, s:s?, s:o, s:o*, s:o*, s:o?, s:o*}",
        "at", canon_time(r->at_ms), "event", r->event, "vm", vm != NULL ? vm->name : r->vm, "uuid",
        r->uuid, "host", r->host, "to", r->to, "state", r->state, "person", r->person, "approvers",
        r->approvers, "cause", r->cause, "reason", r->reason, "plan", r->plan, "policy", r->policy,
        "roll", r->roll, "message", r->message, "downtime_ms",
        r->has_downtime_ms ? json_integer(r->downtime_ms) : json_null(), "transferred_mib",
        r->has_transferred_mib ? json_integer(sat_signed(r->transferred_mib)) : NULL, "saved_mib",
        r->has_saved_mib ? json_integer(sat_signed(r->saved_mib)) : NULL, "parameters",
        ran ? migration_request(&item->move->how) : NULL, "changes", changes_json(r));
}

struct matches {
    struct match *items;
    size_t n, cap;
};

static void collect(struct matches *m, const struct timeline_filter *f, Skein__TimelineRecord *r,
                    const struct plan_item *item)
{
    if (r != NULL && matches(f, r)) {
        ARRAY_APPEND(m->items, m->n, m->cap, (struct match){r, m->n, item});
    } else if (r != NULL && item != NULL) {
        skein__timeline_record__free_unpacked(r, NULL);
    }
}

static int by_time(const void *a, const void *b)
{
    const struct match *x = a, *y = b;
    if (x->record->at_ms != y->record->at_ms)
        return x->record->at_ms < y->record->at_ms ? -1 : 1;
    return x->position < y->position ? -1 : 1;
}

int api_show_timeline(const struct api_context *c, const struct api_request *r, json_t **ret,
                      struct err *err)
{
    _cleanup_(timeline_filter_done) struct timeline_filter filter = {0};
    struct matches found = {0};
    if (timeline_filter_read(r->query, c->step->now.wall, &filter, err) < 0)
        return -(int)err->code;
    Skein__TimelineRecord *const *records = NULL;
    size_t n_records = timeline_records(state_timeline(c->state), &records);
    for (size_t i = 0; i < n_records; i++)
        collect(&found, &filter, records[i], NULL);
    FOR_EACH_PLAN (p, c->state)
        for (size_t k = 0; k < p->body->n_moves; k++)
            collect(&found, &filter, timeline_record_of(p, &p->items[k]), &p->items[k]);
    if (found.n > 0)
        qsort(found.items, found.n, sizeof *found.items, by_time);
    json_t *list = json_array();
    for (size_t i = 0; i < found.n; i++) {
        if (found.n - i <= (size_t)filter.limit)
            json_array_append_new(
                list, timeline_record_json(c->view, found.items[i].record, found.items[i].item));
        if (found.items[i].item != NULL)
            skein__timeline_record__free_unpacked(found.items[i].record, NULL);
    }
    free(found.items);
    *ret = json_pack("{s:o, s:I}", "records", list, "total", (json_int_t)found.n);
    return 0;
}

int api_show_archive(const struct api_context *c _unused_, const struct api_request *r _unused_,
                     json_t **ret _unused_, struct err *err)
{
    return err_set(err, ERR_UNAVAILABLE, "the leader has just changed; try again");
}
