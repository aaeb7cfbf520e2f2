/* api/timeline.c - GET /v1/timeline: the timeline and the actions of the retained plans. */
#include "agent/core/state/timeline.h"
#include "agent/core/api/api_priv.h"
#include "proto/base/quantity.h"
#include "proto/canon.h"

#define LIMIT_DEFAULT 100

/* The members are owned; NULL matches every record. */
struct filter {
    char *vm, *host, *user;
    uint64_t since_ms;
    int64_t limit;
};

static void filter_done(struct filter *f)
{
    free(f->vm);
    free(f->host);
    free(f->user);
}

static int read_number(const char *query, const char *key, int64_t max, int64_t *ret,
                       struct err *err)
{
    _cleanup_(freep) char *text = api_query_text(query, key);
    if (text != NULL && !quantity_parse_count(text, 1, max, ret))
        return err_set(err, ERR_INVALID, "%s: expected a number from 1 to %lld", key,
                       (long long)max);
    return 0;
}

/* A query carries only printable ASCII, so KEY_hex gives any other name in hexadecimal. */
static char *read_name(const char *query, const char *key)
{
    _cleanup_(freep) char *hex_key = xasprintf("%s_hex", key);
    char *text = api_query_text(query, hex_key);
    if (text == NULL)
        return api_query_text(query, key);
    size_t n = strlen(text) / 2;
    for (size_t i = 0; i < n; i++) {
        const char digits[] = {text[2 * i], text[2 * i + 1], '\0'};
        text[i] = (char)strtoul(digits, NULL, 16);
    }
    text[n] = '\0';
    return text;
}

static int read_filter(const struct api_context *c, const char *query, struct filter *f,
                       struct err *err)
{
    int64_t seconds = 0, now = c->step->now.wall;
    f->vm = read_name(query, "vm");
    f->host = read_name(query, "host");
    f->user = read_name(query, "user");
    f->limit = LIMIT_DEFAULT;
    if (read_number(query, "limit", (int64_t)10 * TIMELINE_MAX, &f->limit, err) < 0 ||
        read_number(query, "seconds", INT32_MAX, &seconds, err) < 0)
        return -(int)err->code;
    f->since_ms = seconds > 0 ? (uint64_t)(now - MIN(seconds * 1000, now)) : 0;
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

static bool matches(const struct filter *f, const Skein__TimelineRecord *r)
{
    return r->at_ms >= f->since_ms && is_either(f->vm, r->vm, r->uuid) &&
           is_either(f->host, r->host, r->to) &&
           (is_either(f->user, r->person, NULL) || is_approver(f->user, r->approvers));
}

struct match {
    Skein__TimelineRecord *record;
    size_t position;              /* keeps the order of records with the same time */
    const struct plan_item *item; /* if set, the record was made from this action and is owned */
};

static json_t *record_json(const struct view *view, const struct match *match)
{
    const Skein__TimelineRecord *r = match->record;
    const struct plan_item *i = match->item;
    /* A manager migrates with its own settings. */
    bool ran = i != NULL && r->to != NULL && i->report != NULL && i->report->started_at_ms != 0 &&
               i->report->holder == NULL;
    /* Look up the VM's name, because a command that sets tags contains only the UUID. */
    const Skein__VmDetail *vm =
        r->vm == NULL && r->uuid != NULL ? view_vm(view, r->uuid, NULL) : NULL;
    return json_pack(
        "{s:o, s:s?, s:s?, s:s?, s:s?, s:s?, s:s?, s:s?, s:s?, s:s?, s:s?, s:s?, s:s?, "
        "s:s?, s:s?, s:o, s:o?}",
        "at", canon_time(r->at_ms), "event", r->event, "vm", vm != NULL ? vm->name : r->vm, "uuid",
        r->uuid, "host", r->host, "to", r->to, "state", r->state, "person", r->person, "approvers",
        r->approvers, "cause", r->cause, "reason", r->reason, "plan", r->plan, "policy", r->policy,
        "roll", r->roll, "message", r->message, "downtime_ms",
        r->has_downtime_ms ? json_integer(r->downtime_ms) : json_null(), "parameters",
        ran ? migration_request(&i->move->how) : NULL);
}

struct matches {
    struct match *items;
    size_t n, cap;
};

static void collect(struct matches *m, const struct filter *f, Skein__TimelineRecord *r,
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
    _cleanup_(filter_done) struct filter filter = {0};
    struct matches found = {0};
    if (read_filter(c, r->query, &filter, err) < 0)
        return -(int)err->code;
    FOR_EACH_OF (Skein__TimelineRecord, record, timeline_records, state_timeline(c->state))
        collect(&found, &filter, record, NULL);
    FOR_EACH_PLAN (p, c->state)
        for (size_t k = 0; k < p->body->n_moves; k++)
            collect(&found, &filter, timeline_record_of(p, &p->items[k]), &p->items[k]);
    if (found.n > 0)
        qsort(found.items, found.n, sizeof *found.items, by_time);
    json_t *list = json_array();
    for (size_t i = 0; i < found.n; i++) {
        if (found.n - i <= (size_t)filter.limit)
            json_array_append_new(list, record_json(c->view, &found.items[i]));
        if (found.items[i].item != NULL)
            skein__timeline_record__free_unpacked(found.items[i].record, NULL);
    }
    free(found.items);
    *ret = json_pack("{s:o, s:I}", "records", list, "total", (json_int_t)found.n);
    return 0;
}
