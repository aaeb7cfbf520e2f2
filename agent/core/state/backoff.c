#include "agent/core/state/backoff.h"

#include "proto/base/sorted.h"

#define FAILED SKEIN__ACTION_STATE__ACTION_FAILED
#define SUCCEEDED SKEIN__ACTION_STATE__ACTION_SUCCEEDED
#define NEEDS_OPERATOR SKEIN__ACTION_STATE__ACTION_NEEDS_OPERATOR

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
            ARRAY_APPEND(*ret, n, cap, (struct ending){p->items[k].move, r});
        }
    ARRAY_SORT(*ret, n, by_vm_and_time);
    return n;
}

static msec rest_time(unsigned failures)
{
    msec rest = BACKOFF_FIRST_MS;
    for (unsigned i = 1; i < failures && rest < BACKOFF_LONGEST_MS; i++)
        rest *= 2;
    return MIN(rest, (msec)BACKOFF_LONGEST_MS);
}

static void note(const struct state *st, struct backoff *s, const struct ending *e)
{
    if (e->report->state == SUCCEEDED) {
        s->failures = 0;
        return;
    }
    s->failures++;
    s->vm = e->move->vm;
    s->failed_at = (msec)e->report->ended_at_ms;
    s->until = sat_add(s->failed_at, state_timer(st, rest_time(s->failures)));
}

size_t setbacks(const struct state *st, msec wall, struct backoff **ret)
{
    struct ending *endings;
    size_t n = collect(st, wall, &endings), kept = 0;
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

/* ---- the breaker ---- */

static bool had_begun(const Skein__ActionReport *r)
{
    return r->has_started_at_ms && r->started_at_ms != 0;
}

/* It closes when so many failures have left the window that too few are in it. */
static msec closes_at(const struct state *st, msec *failed, unsigned n)
{
    qsort(failed, n, sizeof *failed, compare_int64);
    return sat_add(failed[n - BREAKER_FAILURES], state_timer(st, BREAKER_WINDOW_MS));
}

void breaker_read(const struct state *st, msec wall, struct breaker *ret)
{
    size_t cap = 0;
    _cleanup_(freep) msec *failed = NULL;
    *ret = (struct breaker){0};
    FOR_EACH_PLAN (p, st)
        for (size_t k = 0; k < p->body->n_moves; k++) {
            const Skein__ActionReport *r = p->items[k].report;
            bool ended = r != NULL && p->items[k].move->type != PLAN_START && had_begun(r) &&
                         plan_action_ended(r->state) &&
                         sat_sub(wall, (msec)r->ended_at_ms) < state_timer(st, BREAKER_WINDOW_MS);
            /* A broken BMC must not stop the migrations that relieve the other hosts. */
            if (!ended || plan_move_is_power(p->items[k].move))
                continue;
            ret->ended++;
            if (r->state != FAILED && r->state != NEEDS_OPERATOR)
                continue;
            ARRAY_APPEND(failed, ret->failed, cap, (msec)r->ended_at_ms);
        }
    ret->open =
        ret->failed >= BREAKER_FAILURES && ret->failed * 100 >= ret->ended * BREAKER_PERCENT;
    if (ret->open)
        ret->until = closes_at(st, failed, ret->failed);
}

int breaker_check(const struct state *st, enum work_kind kind, msec wall, struct err *err)
{
    struct breaker b;
    if (work_get(kind)->passes_breaker)
        return 0;
    breaker_read(st, wall, &b);
    if (!b.open)
        return 0;
    return err_set(err, ERR_UNAVAILABLE,
                   "the circuit breaker is open: %u of %u migrations failed within %d minutes; the "
                   "breaker closes at %s unless more migrations fail",
                   b.failed, b.ended, BREAKER_WINDOW_MS / 60000, TIME_TEXT(b.until));
}
