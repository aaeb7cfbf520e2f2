#include "agent/core/leader/protection.h"

#include "agent/core/base/task.h"
#include "agent/core/leader/leader_priv.h"
#include "planner/core/plan_request.h"
#include "proto/json_read.h"

/* The check also runs periodically, because network and file changes create no log entry. */
#define REPEAT_MS 20000
#define PAUSE_MS 2000        /* minimum pause between two checks */
#define PAUSE_MS_PER_HOST 50 /* extra pause per host, as a check reads the whole fleet */
#define PAUSE_FACTOR 5       /* pause as a multiple of the last check's duration; limits CPU use */
#define TIMEOUT_MS (3 * (msec)PLAN_REQUEST_LONG_MS) /* a check can be queued behind a forecast */
#define SLOW_MS 2000
#define FAILURES_REPORTED 3

struct leader_protection {
    struct protection last;
    uint64_t token;       /* identifies the running check; 0: none */
    bool is_listing;      /* a task is listing the protected VMs for the next check */
    json_t *asked;        /* [UUID] of the VMs in the running check; owned */
    msec began;           /* mono */
    msec pause_until;     /* mono */
    uint64_t fingerprint; /* hash of the cluster state when the last check began */
    unsigned failures;    /* in a row */
};

void leader_free_ha_restart_forecast(struct leader *d)
{
    struct leader_protection *p = TAKE_PTR(d->protection);
    if (p == NULL)
        return;
    json_decref(p->last.outcome);
    json_decref(p->last.vms);
    json_decref(p->last.checked);
    json_decref(p->last.orders);
    json_decref(p->asked);
    free(p);
}

const struct protection *leader_get_ha_restart_forecast(const struct leader *d,
                                                        const struct state *state)
{
    static const struct protection unchecked;
    if (d == NULL || !d->term->leads || ha_consent(state_ha(state)) == NULL)
        return NULL;
    return d->protection != NULL ? &d->protection->last : &unchecked;
}

void leader_filter_preexisting_ha_risks(const struct leader *d, const json_t *request,
                                        json_t *outcome)
{
    json_t *shortfalls = json_object_get(outcome, "shortfalls");
    bool assumes_change = json_object_get(request, "placed") != NULL ||
                          json_object_get(request, "rule") != NULL ||
                          json_path_equals(request, "kind", "drain");
    if (d == NULL || d->protection == NULL || !assumes_change)
        return;
    for (size_t i = json_array_size(shortfalls); i-- > 0;) {
        const char *uuid = text_of(json_array_get(shortfalls, i), "uuid");
        if (json_is_object(json_object_get(d->protection->last.vms, uuid)))
            json_array_remove(shortfalls, i);
    }
}

/* ---- the periodic check ---- */

/* Returns a hash of the log index and of each host's reachability and number of VMs. */
static uint64_t fingerprint_of(const struct view *view, const struct state *state)
{
    uint64_t sum = state_index(state);
    FOR_EACH_VIEW_HOST (h, view)
        sum = sum * 31 + (view_reachable(h) ? 1 + h->n_vms : 0);
    return sum;
}

static void note_failure(struct leader_protection *p, const struct err *err)
{
    p->fingerprint = 0;
    if (++p->failures >= FAILURES_REPORTED)
        p->last.failure = *err;
}

static void take_outcome(struct leader_protection *p, const struct step *s, json_t *outcome)
{
    const json_t *shortfalls = json_object_get(outcome, "shortfalls");
    json_t *vms = json_object();
    JSON_EACH (shortfall, shortfalls)
        json_object_set(vms, text_of(shortfall, "uuid"), shortfall);
    json_decref(p->last.outcome);
    json_decref(p->last.vms);
    p->last.outcome = json_incref(outcome);
    p->last.vms = vms;
    json_decref(p->last.checked);
    p->last.checked = TAKE_PTR(p->asked);
    p->last.at = s->now.wall;
    p->last.failure = (struct err){0};
    p->failures = 0;
}

static void take_reply(void *owner, const struct job_reply *reply)
{
    const struct leader *d = owner;
    const struct step *s = reply->s;
    struct leader_protection *p = d->protection;
    if (p == NULL || p->token != reply->token) /* high availability was disabled meanwhile */
        return;
    msec took = s->now.mono - p->began;
    p->token = 0;
    p->pause_until = MAX(p->pause_until, p->began + MIN(PAUSE_FACTOR * took, took + 5 * REPEAT_MS));
    p->last.is_slow = took >= SLOW_MS;
    _cleanup_json_ json_t *outcome = job_reply_parse_outcome(reply);
    if (json_is_array(json_object_get(outcome, "shortfalls")))
        take_outcome(p, s, outcome);
    else if (reply->err->code != ERR_OK)
        note_failure(p, reply->err);
    else
        note_failure(p,
                     &(struct err){.code = ERR_INTERNAL, .msg = "the worker returned no result"});
}

struct listing {
    struct leader *d;
    const struct view *view;
    const struct state *state;
};

/* The result begins with the NUL-terminated UUIDs, which are too many to parse as JSON. */
static int list_protected_vms(void *input, struct buf *result, struct err *err _unused_)
{
    const struct listing *l = input;
    _cleanup_json_ json_t *orders = json_object();
    _cleanup_json_ json_t *request =
        json_pack("{s:s, s:b, s:b}", "kind", "restart", "preview", true, "every_host", true);
    planning_list_protected_vms(l->state, request, l->d->planning->start_order, orders);
    JSON_EACH (uuid, json_object_get(request, "vms"))
        buf_add(result, json_string_value(uuid), json_string_length(uuid) + 1);
    json_array_clear(json_object_get(request, "vms"));
    task_push_json(result, request);
    task_push_json(result, orders);
    return 0;
}

static void begin_check(void *context, struct step *s, const struct err *failure,
                        struct buf *result)
{
    const struct listing *l = context;
    struct leader_protection *p = l->d->protection;
    struct evaluation *e;
    struct err err;
    if (p == NULL || !p->is_listing)
        return;
    p->is_listing = false;
    if (failure->code != ERR_OK) {
        note_failure(p, failure);
        return;
    }
    json_decref(p->last.orders);
    p->last.orders = task_pop_json(result);
    _cleanup_json_ json_t *request = task_pop_json(result);
    json_decref(p->asked);
    p->asked = json_incref(json_object_get(request, "vms"));
    for (size_t at = 0; at < result->len; at += strlen(result->data + at) + 1)
        json_array_append_new(p->asked, json_string_nocheck(result->data + at));
    if (planning_build_job(l->d->planning, s, l->view, l->state, request, &e, &err) < 0)
        note_failure(p, &err);
    else
        p->token = jobs_ask_worker(&l->d->term->jobs, s, e, TIMEOUT_MS,
                                   (struct job_recipient){take_reply, l->d});
}

void leader_update_ha_restart_forecast(struct leader *d, struct step *s, const struct view *view,
                                       const struct state *state)
{
    msec now = s->now.mono;
    if (ha_consent(state_ha(state)) == NULL) {
        leader_free_ha_restart_forecast(d);
        return;
    }
    if (d->protection == NULL)
        d->protection = xcalloc(1, sizeof *d->protection);
    struct leader_protection *p = d->protection;
    if (p->token != 0 || p->is_listing || now < p->pause_until ||
        !term_knows_fleet(d->term, s, view))
        return;
    uint64_t fingerprint = fingerprint_of(view, state);
    if (fingerprint == p->fingerprint && now - p->began < REPEAT_MS)
        return;
    p->fingerprint = fingerprint;
    p->began = now;
    p->pause_until = now + PAUSE_MS + (msec)view_count(view) * PAUSE_MS_PER_HOST;
    p->is_listing = true;
    struct listing *l = xmemdup(&(struct listing){d, view, state}, sizeof *l);
    /* A new leader has the whole inventory before any host has reported to it. */
    jobs_run_task(&d->term->jobs, s, TASK_ORDINARY, ha_count_vms(state_ha(state)),
                  list_protected_vms, l, &(struct task){begin_check, free, l});
}
