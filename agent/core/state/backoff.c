#include "agent/core/state/backoff.h"

#include "agent/core/state/hosts.h"
#include "proto/base/cause.h"
#include "proto/base/quantity.h"
#include "proto/base/shell.h"
#include "proto/base/sorted.h"
#include "proto/base/texts.h"
#include "proto/json_write.h"
#include "proto/refusals.h"

#define FAILED SKEIN__ACTION_STATE__ACTION_FAILED
#define SUCCEEDED SKEIN__ACTION_STATE__ACTION_SUCCEEDED
#define NEEDS_OPERATOR SKEIN__ACTION_STATE__ACTION_NEEDS_OPERATOR

#define CLOCK_AHEAD_MS 60000 /* more than the clocks of a working cluster differ */

/* A result from a clock that was ahead must not count for as long as the correct clock lags it. */
static bool is_postdated(const Skein__ActionReport *report, msec wall)
{
    return sat_sub(sat_signed(report->ended_at_ms), wall) > CLOCK_AHEAD_MS;
}

/* ---- back-off ---- */

struct ending {
    const struct plan_move *move;
    const Skein__ActionReport *report;
};

static int by_vm_and_time(const void *a, const void *b)
{
    const struct ending *x = a, *y = b;
    int order = strcmp(x->move->uuid, y->move->uuid);
    if (order != 0)
        return order;
    return (x->report->ended_at_ms > y->report->ended_at_ms) -
           (x->report->ended_at_ms < y->report->ended_at_ms);
}

/* Moves that ended well or not, of the last day. */
static size_t collect(const struct state *st, msec wall, struct ending **ret)
{
    size_t n = 0, cap = 0;
    *ret = NULL;
    FOR_EACH_PLAN (p, st)
        for (size_t k = 0; k < p->body->n_moves; k++) {
            const Skein__ActionReport *r = p->items[k].report;
            if (r == NULL || (r->state != FAILED && r->state != SUCCEEDED) ||
                plan_move_is_power(p->items[k].move) || p->items[k].move->type == PLAN_START ||
                sat_sub(wall, (msec)r->ended_at_ms) >= state_timer(st, BACKOFF_MEMORY_MS))
                continue;
            if (is_postdated(r, wall))
                continue;
            if (p->items[k].move->type == PLAN_PREPARE_COPY)
                continue; /* it must never delay a migration */
            if (text_is(r->cause, CAUSE_HOST_AWAY))
                continue; /* the failure of a host says nothing about the VM */
            /* Only that policy pauses (arbiter/shutdowns.h), and the VM may still migrate. */
            if (p->body->vm_power && text_is(r->cause, CAUSE_SHUTDOWN_IGNORED))
                continue;
            ARRAY_APPEND(*ret, n, cap, (struct ending){p->items[k].move, r});
        }
    return n;
}

static msec rest_time(unsigned failures)
{
    msec rest = BACKOFF_FIRST_MS;
    for (unsigned i = 1; i < failures && rest < BACKOFF_LONGEST_MS; i++)
        rest *= 2;
    return MIN(rest, (msec)BACKOFF_LONGEST_MS);
}

static bool has_hot_air(const struct state *st, const char *host)
{
    const Skein__HostStatus *status = state_host_status(st, host);
    return status != NULL && status->has_baseline_millicelsius;
}

static void note(const struct state *st, struct backoff *s, const struct ending *e)
{
    if (e->report->state == SUCCEEDED) {
        s->failures = 0;
        return;
    }
    s->failures++;
    s->vm = e->move->vm;
    s->to = e->move->to;
    s->failed_at = (msec)e->report->ended_at_ms;
    /* A room without cooling does not last as long as the longer back-offs. */
    msec rest = has_hot_air(st, e->move->from) ? BACKOFF_FIRST_MS : rest_time(s->failures);
    s->until = sat_add(s->failed_at, state_timer(st, rest));
}

size_t setbacks(const struct state *st, msec wall, struct backoff **ret)
{
    struct ending *endings;
    size_t n = collect(st, wall, &endings), kept = 0;
    ARRAY_SORT(endings, n, by_vm_and_time);
    *ret = xcalloc(n, sizeof **ret);
    for (size_t i = 0, end; i < n; i = end) {
        struct backoff s = {.uuid = endings[i].move->uuid};
        for (end = i; end < n && strcmp(endings[end].move->uuid, s.uuid) == 0; end++)
            note(st, &s, &endings[end]);
        const Skein__Hold *release = admin_find_last_hold_release(state_admin(st), s.uuid, wall);
        if (release != NULL && (msec)release->since_ms >= s.failed_at)
            continue;
        if (s.failures > 0 && s.until > wall)
            (*ret)[kept++] = s;
    }
    free(endings);
    return kept;
}

/* ---- destinations ---- */

static int by_end(const void *a, const void *b)
{
    const struct ending *x = a, *y = b;
    return (x->report->ended_at_ms > y->report->ended_at_ms) -
           (x->report->ended_at_ms < y->report->ended_at_ms);
}

static bool may_be_due_to_destination(const Skein__ActionReport *report)
{
    if (text_is(report->cause, CAUSE_NO_LONGER_VALID)) /* it was never tried */
        return false;
    enum fit_code code = fit_code_from_name(or_empty(report->cause));
    if (code == FIT_COUNT)
        return true;
    /* The source refuses a VM with a snapshot or a backup job, whatever its destination. */
    const struct refusal_info *refusal = refusal_get(code);
    return refusal->of != OF_VM || (refusal->by & BY_DESTINATION) != 0;
}

json_t *backoff_count_failed_arrivals(const struct state *st, msec wall)
{
    /* A failure must still count when the longest back-off of its VM has ended. */
    msec since = sat_sub(wall, state_timer(st, 2 * (msec)BACKOFF_LONGEST_MS));
    _cleanup_(freep) struct ending *endings = NULL;
    size_t n = collect(st, wall, &endings);
    json_t *counts = json_object();
    ARRAY_SORT(endings, n, by_end);
    for (size_t i = 0; i < n; i++) {
        const struct ending *e = &endings[i];
        if (e->move->type != PLAN_MIGRATE || (msec)e->report->ended_at_ms < since)
            continue;
        if (e->report->state == SUCCEEDED)
            json_object_del(counts, e->move->to);
        else if (may_be_due_to_destination(e->report))
            json_count_up(counts, e->move->to);
    }
    return counts;
}

/* ---- the breaker ---- */

static bool had_begun(const Skein__ActionReport *r)
{
    return r->has_started_at_ms && r->started_at_ms != 0;
}

static bool uses_host(const struct plan_move *m, const char *host)
{
    return strcmp(m->from, host) == 0 || strcmp(m->to, host) == 0;
}

/* Returns true if the migration was running on one of the same hosts when an earlier one failed. */
static bool is_same_event(const struct ending *failure, const struct ending *events, size_t n)
{
    for (size_t i = n; i-- > 0 && events[i].report->ended_at_ms > failure->report->started_at_ms;)
        if (uses_host(events[i].move, failure->move->from) ||
            uses_host(events[i].move, failure->move->to))
            return true;
    return false;
}

/* Keeps the first failure of each event, oldest first, and returns their number. */
static unsigned merge_events(struct ending *failures, size_t n)
{
    unsigned n_events = 0;
    ARRAY_SORT(failures, n, by_end);
    for (size_t i = 0; i < n; i++)
        if (!is_same_event(&failures[i], failures, n_events))
            failures[n_events++] = failures[i];
    return n_events;
}

int breaker_validate_setting(const char *key, const char *text, struct err *err)
{
    msec at;
    if (quantity_parse_time(text, (struct time_rules){0}, &at, err) < 0)
        return err_wrap(err, "%s", key);
    return 0;
}

/* Returns the time up to which a user has dismissed the failures, or 0. The setting never reaches
 * beyond its own command, so it cannot turn the breaker off. */
static msec get_reset_time(const struct state *st)
{
    const char *text = st != NULL ? settings_get(state_settings(st), BREAKER_RESET_KEY) : NULL;
    msec at;
    if (text == NULL ||
        quantity_parse_time(text, (struct time_rules){0}, &at, &(struct err){0}) < 0)
        return 0;
    return MIN(at, (msec)settings_vote(state_settings(st), BREAKER_RESET_KEY)->at_ms);
}

/* Returns true if users order this kind of work. A policy begins all other work by itself. */
static bool is_ordered_by_users(enum work_kind kind)
{
    return kind == WORK_DRAIN || kind == WORK_RESTORE ||
           work_get(kind)->approval == APPROVAL_REQUEST;
}

/* A policy may keep choosing VMs that cannot migrate, which says little about a user's drain. */
static bool failures_count_against(const struct state *st, const struct plan *p,
                                   enum work_kind kind)
{
    if (state_cluster_version(st) < CLUSTER_VERSION_0_8 || !is_ordered_by_users(kind))
        return true;
    return is_ordered_by_users(work_kind_of(p->body));
}

static void read_for_work(const struct state *st, enum work_kind kind, msec wall,
                          struct breaker *ret)
{
    size_t n_failures = 0, cap = 0;
    _cleanup_(freep) struct ending *failures = NULL;
    msec since = MAX(sat_sub(wall, state_timer(st, BREAKER_WINDOW_MS)), get_reset_time(st));
    *ret = (struct breaker){0};
    FOR_EACH_PLAN (p, st)
        for (size_t k = 0; k < p->body->n_moves; k++) {
            const Skein__ActionReport *r = p->items[k].report;
            bool ended = r != NULL && p->items[k].move->type != PLAN_START && had_begun(r) &&
                         plan_action_ended(r->state) && (msec)r->ended_at_ms > since;
            /* A broken BMC must not stop the migrations that relieve the other hosts. */
            if (!ended || is_postdated(r, wall) || plan_move_is_power(p->items[k].move))
                continue;
            /* Neither must guests that ignore a shutdown, or copies in the background. */
            if (text_is(r->cause, CAUSE_SHUTDOWN_IGNORED) ||
                p->items[k].move->type == PLAN_PREPARE_COPY)
                continue;
            if (r->state != FAILED && r->state != NEEDS_OPERATOR) {
                ret->ended++;
                continue;
            }
            if (!failures_count_against(st, p, kind))
                continue;
            ARRAY_APPEND(failures, n_failures, cap, (struct ending){p->items[k].move, r});
            ret->last_failure = MAX(ret->last_failure, (msec)r->ended_at_ms);
        }
    ret->failed = merge_events(failures, n_failures);
    ret->ended += ret->failed;
    ret->open =
        ret->failed >= BREAKER_FAILURES && ret->failed * 100 >= ret->ended * BREAKER_PERCENT;
    /* The breaker closes when fewer than BREAKER_FAILURES remain in the window. */
    if (ret->open)
        ret->until = sat_add((msec)failures[ret->failed - BREAKER_FAILURES].report->ended_at_ms,
                             state_timer(st, BREAKER_WINDOW_MS));
}

void breaker_read(const struct state *st, msec wall, struct breaker *ret)
{
    read_for_work(st, WORK_OPTIMISE, wall, ret);
}

int breaker_check(const struct state *st, enum work_kind kind, msec wall, struct err *err)
{
    struct breaker b;
    if (work_get(kind)->passes_breaker)
        return 0;
    read_for_work(st, kind, wall, &b);
    if (!b.open)
        return 0;
    return err_set(err, ERR_UNAVAILABLE,
                   "the circuit breaker is open: %u of %u migrations failed within %d minutes; the "
                   "breaker closes at %s unless more migrations fail; to close it now, run: %s",
                   b.failed, b.ended, BREAKER_WINDOW_MS / 60000, TIME_TEXT(b.until),
                   SHELL("skein config set " BREAKER_RESET_KEY " %s",
                         TIME_TEXT(sat_add(b.last_failure, 1000))));
}
