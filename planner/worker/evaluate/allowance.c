#include "planner/worker/evaluate/allowance.h"

#include <stdlib.h>

#include "planner/core/constraints/fit.h"
#include "proto/base/sorted.h"
#include "proto/base/time_of_day.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define HOUR ((msec)3600000)

/* Moves that count against one bound. */
struct tally {
    msec *at; /* owned: wall */
    int64_t most, n;
};

/* The bound is left for another move once the oldest ones that are too many are an hour old. */
static struct allowance allowance_by(struct tally *t, bool own)
{
    struct allowance a = {
        .left = MAX(t->most - t->n, (int64_t)0), .most = t->most, .made = t->n, .own = own};
    if (a.left == 0 && t->most > 0) {
        qsort(t->at, (size_t)t->n, sizeof *t->at, compare_int64);
        a.again = sat_add(t->at[t->n - t->most], HOUR);
    }
    return a;
}

static int64_t usual(const struct model *m)
{
    int64_t running = 0;
    for (int v = 0; v < m->n_vms; v++)
        running += m->vms[v].state == VM_RUNNING;
    return MAX(running, (int64_t)MODEL_MOVES_LEAST);
}

/* Of the last hour; *ret_at: when. */
static bool is_recent(const json_t *move, msec now, msec *ret_at)
{
    const char *at = json_string_value(json_object_get(move, "at"));
    *ret_at = now;
    return at == NULL || (time_parse_spaced(at, ret_at, NULL) == 0 && *ret_at > now - HOUR);
}

struct allowance allowance_of(const struct policy *p, const struct model *m, msec now)
{
    if (policy_overrides_holds(p))
        return (struct allowance){.left = INT64_MAX};
    const char *text = m->decision_state_json;
    _cleanup_json_ json_t *doc = text != NULL ? json_loads(text, 0, NULL) : NULL;
    const json_t *moves = json_object_get(doc, "moves");
    size_t n = json_array_size(moves) + 1;
    bool optimises = strcmp(p->class, "optimise") == 0;
    _cleanup_(freep) msec *of_all = xcalloc(n, sizeof *of_all),
                          *of_own = xcalloc(n, sizeof *of_own);
    struct tally all = {.at = of_all, .most = m->limits.moves_per_hour},
                 own = {.at = of_own, .most = p->moves_per_hour};
    if (all.most == QUANTITY_UNKNOWN)
        all.most = usual(m);
    JSON_EACH (move, moves) {
        msec at;
        if (!is_recent(move, now, &at))
            continue;
        if (optimises || json_path_equals(move, "class", p->class))
            all.at[all.n++] = at;
        if (json_path_equals(move, "policy", p->name))
            own.at[own.n++] = at;
    }
    struct allowance a = allowance_by(&all, false), b = allowance_by(&own, true);
    return own.most > 0 && b.left <= a.left ? b : a;
}

void allowance_say(const struct allowance *a, const struct policy *p, struct fit_refusal *ret)
{
    enum fit_code c = fit_refuse(
        ret, FIT_MOVES_PER_HOUR, "%s may move %lld VMs an hour%s; %lld moved in the last hour, %s",
        a->own ? p->name : "the cluster", (long long)a->most, a->own ? " under its own limit" : "",
        (long long)a->made,
        a->left > 0 ? "and the plan needs more migrations than the limit still allows"
                    : "so no further migration can start now");
    const char *limit = a->own ? "moves_per_hour" : "limits.moves_per_hour";
    if (a->left > 0 || a->again == 0) {
        fit_relax(ret, c, "moves_per_hour", a->most + 1, NULL, "raise %s", limit);
        return;
    }
    fit_relax(ret, c, "moves_per_hour", a->most + 1, NULL, "wait until %s, or raise %s",
              TIME_TEXT(a->again), limit);
}
