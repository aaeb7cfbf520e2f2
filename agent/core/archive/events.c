#include "agent/core/archive/events.h"

#include "agent/core/api/timeline.h"
#include "agent/core/base/health.h"
#include "agent/core/state/timeline.h"
#include "proto/canon.h"
#include "proto/json_write.h"

#define EVENTS_PER_CALL 1000 /* about 10 ms of the main loop */

/* A version is the time of the last log entry, plus these. A result therefore replaces an
 * intermediate state even if the clock of a new leader is behind. */
#define VERSION_ACTION_ENDED ((int64_t)1 << 50)
#define VERSION_PLAN_ENDED ((int64_t)1 << 51)

struct collection {
    const struct state *state;
    const struct view *view;
    const struct hv_clock *clock;
    struct archive_events *events;
};

void archive_events_done(struct archive_events *events)
{
    for (size_t i = 0; i < events->n; i++)
        json_decref(events->items[i].document);
    free(events->items);
    *events = (struct archive_events){0};
}

void archive_collector_reset(struct archive_collector *collector)
{
    json_decref(collector->plans);
    *collector = (struct archive_collector){0};
}

static uint64_t hash_text(uint64_t hash, const char *text)
{
    return hash_fnv(hash, or_empty(text), strlen(or_empty(text)) + 1);
}

static int64_t record_id(const Skein__TimelineRecord *r)
{
    const char *const texts[] = {r->event, r->plan, r->uuid, r->host, r->to, r->policy, r->reason};
    uint64_t hash = HASH_FNV_START;
    for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
        hash = hash_text(hash, texts[i]);
    /* The time of a plan's action changes as the action proceeds. */
    if (r->plan == NULL || r->state == NULL)
        hash = hash_text(hash, TIME_TEXT((msec)MIN(r->at_ms, (uint64_t)TIME_MAX)));
    return (int64_t)hash;
}

static enum archive_event_kind record_kind(const Skein__TimelineRecord *r)
{
    if (text_is(r->event, "standby") && text_is(r->state, "SUCCEEDED"))
        return ARCHIVED_STANDBY;
    if (r->to == NULL || text_is(r->event, "prepare-copy"))
        return ARCHIVED_RECORD;
    if (text_is(r->state, "SUCCEEDED"))
        return ARCHIVED_MIGRATION;
    if (text_is(r->state, "FAILED") || text_is(r->state, "NEEDS_OPERATOR"))
        return ARCHIVED_FAILED_MIGRATION;
    return ARCHIVED_RECORD;
}

static void add_event(const struct collection *c, struct archive_event event)
{
    event.world = hv_clock_at(c->clock, event.at);
    if (event.document != NULL)
        ARRAY_APPEND(c->events->items, c->events->n, c->events->cap, event);
}

static void add_record(const struct collection *c, const Skein__TimelineRecord *r,
                       const struct plan_item *item, int64_t version)
{
    json_t *document = timeline_record_json(c->view, r, item);
    /* Prefer the copy of a voter that knows the VM's name or the changed values. */
    version += (text_at(document, "vm") != NULL) + (r->n_changes > 0);
    add_event(c, (struct archive_event){.id = record_id(r),
                                        .version = version,
                                        .kind = record_kind(r),
                                        .at = sat_signed(r->at_ms),
                                        .document = document});
}

static void collect_timeline(const struct collection *c, struct archive_collector *collector)
{
    Skein__TimelineRecord *const *records;
    size_t n = timeline_records(state_timeline(c->state), &records), next = n;
    while (next > 0 && record_id(records[next - 1]) != collector->last_record)
        next--;
    for (; next < n && c->events->n < EVENTS_PER_CALL; next++) {
        add_record(c, records[next], NULL, VERSION_PLAN_ENDED);
        collector->last_record = record_id(records[next]);
    }
}

/* Returns one letter for the plan's state, and one for the state of each action. To be freed. */
static char *encode_states(const struct plan *p)
{
    char *states = xcalloc(p->body->n_moves + 2, 1);
    states[0] = (char)('A' + p->state);
    for (size_t i = 0; i < p->body->n_moves; i++) {
        int first = p->items[i].permit != NULL ? 'a' : 'A';
        states[i + 1] = (char)(first + (int)plan_item_state(&p->items[i]));
    }
    return states;
}

static void add_report(const struct collection *c, const struct plan *p, int64_t version)
{
    json_t *report = plan_report(p, c->clock);
    JSON_EACH (move, json_object_get(report, "moves"))
        json_object_del(move, "virsh");
    add_event(c, (struct archive_event){.id = (int64_t)hash_text(HASH_FNV_START, p->body->id),
                                        .version = version,
                                        .kind = ARCHIVED_REPORT,
                                        .at = p->made_at,
                                        .document = report});
}

static void collect_plan(const struct collection *c, const struct plan *p, const char *before,
                         const char *states)
{
    bool plan_changed = strlen(before) != strlen(states) || before[0] != states[0];
    size_t n_before = c->events->n;
    int64_t version = MAX(p->changed_at, state_last(c->state)->at) % VERSION_ACTION_ENDED;
    if (plan_state_ended(p->state))
        version += VERSION_PLAN_ENDED;
    for (size_t i = 0; i < p->body->n_moves; i++) {
        if (!plan_changed && before[i + 1] == states[i + 1])
            continue;
        Skein__TimelineRecord *r = timeline_record_of(p, &p->items[i]);
        if (r == NULL)
            continue;
        bool has_ended = plan_action_ended(plan_item_state(&p->items[i]));
        add_record(c, r, &p->items[i], version + (has_ended ? VERSION_ACTION_ENDED : 0));
        skein__timeline_record__free_unpacked(r, NULL);
    }
    /* A policy can supersede its unapproved plan thousands of times a day. Those are not kept. */
    if (plan_state_ended(p->state) && c->events->n > n_before)
        add_report(c, p, version);
}

bool archive_collect_events(struct archive_collector *collector, const struct state *state,
                            const struct view *view, const struct hv_clock *clock,
                            struct archive_events *events)
{
    const struct collection c = {state, view, clock, events};
    json_t *plans = json_object();
    collect_timeline(&c, collector);
    FOR_EACH_PLAN (p, state) {
        const char *before = json_string_by_key(collector->plans, p->body->id);
        _cleanup_(freep) char *states = encode_states(p);
        bool collects = events->n < EVENTS_PER_CALL && strcmp(before, states) != 0;
        if (collects)
            collect_plan(&c, p, before, states);
        json_put_string(plans, p->body->id, collects ? states : before);
    }
    json_decref(collector->plans);
    collector->plans = plans;
    return events->n < EVENTS_PER_CALL;
}

json_t *archive_select_alarms(const json_t *health, const struct view *view)
{
    json_t *alarms = json_object();
    JSON_EACH (finding, health) {
        if (json_path_equals(finding, "severity", "info"))
            continue;
        const char *about = text_of(finding, "about"), *code = text_of(finding, "code");
        const Skein__VmDetail *vm = uuid_is_valid(about) ? view_vm(view, about, NULL) : NULL;
        _cleanup_(freep) char *key = xasprintf("%s %s", code, about);
        json_t *alarm =
            json_pack("{s:s, s:s, s:s, s:s}", "code", code, "about", about, "severity",
                      text_of(finding, "severity"), "reason", text_of(finding, "message"));
        /* The morning summary quotes this alarm, possibly after the finding has ended. */
        if (strcmp(code, health_check(CHECK_NOTHING_SAVED)->code) == 0)
            json_object_set_new(
                alarm, "reason",
                json_sprintf("%s; %s", text_of(finding, "message"), text_of(finding, "remedy")));
        if (view_find(view, about) != NULL)
            json_put_text(alarm, "host", about);
        if (vm != NULL) {
            json_put_text(alarm, "vm", vm->name);
            json_put_text(alarm, "uuid", about);
        }
        if (json_at(finding, "returned") != NULL) /* a copy, because another thread reads it */
            json_object_set_new(alarm, "returned", json_deep_copy(json_at(finding, "returned")));
        json_object_set_new(alarms, key, alarm);
    }
    return alarms;
}
