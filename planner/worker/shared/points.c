/* points.c - the points of the hook prefer, for each policy and in sum. */
#include "planner/worker/shared/points.h"

#include "proto/canon.h"

#define SAMPLED_HOSTS 32 /* bounds the work for a policy that fails on every host */

static bool rates(const struct shared *s, const struct shared_policy *p, int vm)
{
    return p->api != NULL && p->policy.has[HOOK_PREFER] &&
           policy_in_scope(&p->policy, &s->conf.model->vms[vm]);
}

/* Returns QUANTITY_UNKNOWN if the hook fails or answers "unknown". */
static milli ask_prefer(struct shared_policy *p, int vm, int host)
{
    milli points;
    int64_t before = sandbox_get_cpu_time_ns(p->sandbox);
    api_lift(p->api, vm);
    int rc = hook_prefer(&p->hooks, vm, host, &points, NULL);
    p->used_ns += sandbox_exclude_cpu_time_from_limit(p->sandbox, before);
    return rc < 0 ? QUANTITY_UNKNOWN : points;
}

static milli find_lowest_points(const struct model *m, struct shared_policy *p, int vm)
{
    milli lowest = INT64_MAX;
    for (int h = 0; h < m->n_hosts; h += 1 + (m->n_hosts - 1) / SAMPLED_HOSTS) {
        milli points = m->hosts[h].state == HOST_UP ? ask_prefer(p, vm, h) : QUANTITY_UNKNOWN;
        if (points != QUANTITY_UNKNOWN)
            lowest = MIN(lowest, points);
    }
    return lowest != INT64_MAX ? lowest : 0;
}

/* A host that a policy cannot rate counts as that policy's worst host. No constant would do,
 * because 0 is the best rating of a policy whose points are negative. */
static milli substitute_points(const struct shared *s, struct shared_policy *p, int vm)
{
    const struct model *m = s->conf.model;
    if (p->lowest_points == NULL) {
        p->lowest_points = xcalloc((size_t)m->n_vms, sizeof *p->lowest_points);
        for (int v = 0; v < m->n_vms; v++)
            p->lowest_points[v] = QUANTITY_UNKNOWN;
    }
    if (p->lowest_points[vm] == QUANTITY_UNKNOWN)
        p->lowest_points[vm] = find_lowest_points(m, p, vm);
    /* A rated host wins a tie, except where that could cut another policy's gain below a point. */
    bool needs_whole_point = s->conf.why == WHY_POLICY || s->conf.why == WHY_RETURN;
    return p->lowest_points[vm] - (needs_whole_point ? 0 : 1);
}

milli shared_preference(struct shared *s, struct shared_policy *only, int vm, int host)
{
    milli sum = 0;
    for (struct shared_policy *p = s->policies; p != NULL; p = p->next) {
        if ((only != NULL && p != only) || !rates(s, p, vm))
            continue;
        if (!shared_count_question(s, p))
            return QUANTITY_UNKNOWN;
        milli points = ask_prefer(p, vm, host);
        if (points == QUANTITY_UNKNOWN && only != NULL)
            return QUANTITY_UNKNOWN;
        sum = sat_add(sum, points != QUANTITY_UNKNOWN ? points : substitute_points(s, p, vm));
    }
    return sum;
}

/* ---- explanations ---- */

static json_t *points_json(milli points)
{
    const milli most = (milli)CANON_NUMBER_MAX * 1000;
    return points != QUANTITY_UNKNOWN ? canon_milli(MIN(MAX(points, -most), most)) : json_null();
}

json_t *points_list_shares(struct shared *s, int vm, int host)
{
    json_t *shares = json_array();
    for (struct shared_policy *p = s->policies; p != NULL; p = p->next) {
        if (!rates(s, p, vm))
            continue;
        milli there = shared_preference(s, p, vm, host);
        milli here = shared_preference(s, p, vm, s->at[vm]);
        json_array_append_new(shares,
                              json_pack("{s:s, s:o, s:o}", "policy", p->name, "host",
                                        points_json(there), "present_host", points_json(here)));
    }
    return shares;
}

static const char *find_loser(struct shared *s, int vm, int from, int host, milli *ret_loss)
{
    const char *name = NULL;
    *ret_loss = 0;
    for (struct shared_policy *p = s->policies; p != NULL; p = p->next) {
        milli there = shared_preference(s, p, vm, host);
        milli here = shared_preference(s, p, vm, from);
        if (here == QUANTITY_UNKNOWN)
            continue;
        if (there == QUANTITY_UNKNOWN)
            there = substitute_points(s, p, vm);
        if (here - there > *ret_loss) {
            *ret_loss = here - there;
            name = p->name;
        }
    }
    return name;
}

const char *points_find_opponent(struct shared *s, int vm, int host, milli *ret_loss)
{
    return find_loser(s, vm, s->at[vm], host, ret_loss);
}

const char *points_find_advocate(struct shared *s, int vm, int host, int other)
{
    milli loss;
    return find_loser(s, vm, host, other, &loss);
}
