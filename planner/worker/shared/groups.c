#include "planner/worker/shared/groups.h"

#include "planner/core/constraints/lower.h"

/* More related VMs than this are a wish to pack, and would rarely fit on one other host. */
#define GROUP_MAX 16

/* The hooks are opaque, so relations are found by experiment: a host's VMs are shown on another
 * host, and come back one at a time. */
struct experiment {
    struct shared *s;
    int host, elsewhere;
    int *vms, n;
    milli *alone; /* [n] the VM's points without the others; unknown if it does not miss them */
    int *parent;  /* [n] a union-find forest */
};

static void place_all(struct experiment *x, int host)
{
    for (int i = 0; i < x->n; i++)
        shared_place(x->s, x->vms[i], host);
}

static milli points_at_home(struct experiment *x, int i)
{
    return shared_preference(x->s, NULL, x->vms[i], x->host);
}

static bool is_gain(milli before, milli after)
{
    return before != QUANTITY_UNKNOWN && after != QUANTITY_UNKNOWN && after > before;
}

static void join_related_vms(struct experiment *x)
{
    _cleanup_(freep) milli *together = xcalloc((size_t)x->n, sizeof *together);
    bool any_is_related = false;
    for (int i = 0; i < x->n; i++)
        together[i] = points_at_home(x, i);
    place_all(x, x->elsewhere);
    for (int i = 0; i < x->n; i++) {
        x->parent[i] = i;
        x->alone[i] = points_at_home(x, i);
        if (is_gain(x->alone[i], together[i]) && together[i] - x->alone[i] >= SHARED_POINT)
            any_is_related = true;
        else
            x->alone[i] = QUANTITY_UNKNOWN;
    }
    for (int back = 0; any_is_related && back < x->n; back++) {
        shared_place(x->s, x->vms[back], x->host);
        for (int i = 0; i < x->n; i++) {
            int a = union_find_root(x->parent, i), b = union_find_root(x->parent, back);
            bool is_open = a != b && x->alone[i] != QUANTITY_UNKNOWN;
            if (is_open && is_gain(x->alone[i], points_at_home(x, i)))
                x->parent[a] = b;
        }
        shared_place(x->s, x->vms[back], x->elsewhere);
    }
    place_all(x, x->host);
}

static void add_group(struct groups *g, struct experiment *x, int root)
{
    struct model *m = &g->model;
    int members[GROUP_MAX + 1], n = 0;
    for (int i = 0; i < x->n && n <= GROUP_MAX; i++)
        if (union_find_root(x->parent, i) == root)
            members[n++] = x->vms[i];
    if (n < 2 || n > GROUP_MAX)
        return;
    for (int i = 0; i < n; i++)
        g->rule_of[members[i]] = m->n_rules;
    m->rules[m->n_rules++] =
        (struct model_rule){.name = "related VMs",
                            .type = RULE_AFFINITY,
                            .must = true,
                            .scope = SCOPE_HOST,
                            .level = QUANTITY_UNKNOWN,
                            .vms = arena_copy_array(&m->arena, members, n, 0, sizeof *members),
                            .n_vms = n,
                            .minimum = QUANTITY_UNKNOWN,
                            .maximum = QUANTITY_UNKNOWN};
}

/* A VM that cannot move is in no group, because it would keep the others on the host. */
static bool can_move(const struct planner_problem *p, int vm)
{
    return (p->candidate == NULL || p->candidate[vm]) &&
           fit_movable(p->model, vm, p->now, lower_cooldown(p, vm), p->override_holds, NULL) ==
               FIT_OK;
}

/* Returns the next host that is up, or else `host` itself. */
static int next_running_host(const struct model *m, int host)
{
    for (int i = 1; i < m->n_hosts; i++) {
        int next = (host + i) % m->n_hosts;
        if (m->hosts[next].state == HOST_UP)
            return next;
    }
    return host;
}

static void examine_host(struct groups *g, struct shared *s, const struct planner_problem *p,
                         int host)
{
    const struct model *m = p->model;
    const struct model_host *h = &m->hosts[host];
    _cleanup_(freep) int *vms = xcalloc((size_t)h->n_vms + 1, sizeof *vms);
    _cleanup_(freep) int *parent = xcalloc((size_t)h->n_vms + 1, sizeof *parent);
    _cleanup_(freep) milli *alone = xcalloc((size_t)h->n_vms + 1, sizeof *alone);
    struct experiment x = {.s = s,
                           .host = host,
                           .elsewhere = (host + 1) % m->n_hosts,
                           .vms = vms,
                           .alone = alone,
                           .parent = parent};
    for (int i = 0; i < h->n_vms; i++)
        if (can_move(p, h->vms[i]))
            vms[x.n++] = h->vms[i];
    if (x.n < 2)
        return;
    if (s->conf.why == WHY_RESTART) { /* a failed host shows no VMs */
        x.host = next_running_host(m, host);
        x.elsewhere = host;
        place_all(&x, x.host);
    }
    join_related_vms(&x);
    place_all(&x, host);
    for (int i = 0; i < x.n; i++)
        if (parent[i] == i)
            add_group(g, &x, i);
}

struct groups *groups_find(struct shared *s, const struct planner_problem *p)
{
    const struct model *m = p->model;
    _cleanup_(groups_freep) struct groups *g = xcalloc(1, sizeof *g);
    struct arena *arena = &g->model.arena;
    g->model = *m;
    *arena = (struct arena){0};
    g->model.rules = arena_copy_array(arena, m->rules, m->n_rules, m->n_vms / 2, sizeof *m->rules);
    g->rule_of = arena_array(arena, (size_t)m->n_vms, sizeof *g->rule_of);
    for (int v = 0; v < m->n_vms; v++)
        g->rule_of[v] = MODEL_NONE;
    shared_show(s, m, NULL);
    s->n_questions = 0;
    for (int h = 0; h < m->n_hosts && !s->is_exhausted; h++)
        if (p->n_sources == 0 || ARRAY_CONTAINS(p->sources, p->n_sources, h))
            examine_host(g, s, p, h);
    return g->model.n_rules > m->n_rules ? TAKE_PTR(g) : NULL;
}

void groups_free(struct groups *g)
{
    if (g == NULL)
        return;
    arena_done(&g->model.arena);
    free(g);
}

bool groups_are_split(const struct groups *g, const struct planner_result *r)
{
    const struct model *m = &g->model;
    _cleanup_(freep) int *at = xcalloc((size_t)m->n_vms, sizeof *at);
    for (int v = 0; v < m->n_vms; v++)
        at[v] = m->vms[v].host;
    for (int i = 0; i < r->n_actions; i++)
        if (r->actions[i].vm != MODEL_NONE)
            at[r->actions[i].vm] = r->actions[i].to;
    for (int v = 0; v < m->n_vms; v++)
        if (g->rule_of[v] != MODEL_NONE && at[v] != at[m->rules[g->rule_of[v]].vms[0]])
            return true;
    return false;
}

milli groups_preference(const struct groups *g, struct shared *s, int vm, int host)
{
    if (g == NULL || g->rule_of[vm] == MODEL_NONE)
        return shared_preference(s, NULL, vm, host);
    const struct model_rule *group = &g->model.rules[g->rule_of[vm]];
    int before[GROUP_MAX], n = group->n_vms;
    for (int i = 0; i < n; i++) {
        before[i] = s->at[group->vms[i]];
        if (group->vms[i] != vm)
            shared_place(s, group->vms[i], host);
    }
    milli points = shared_preference(s, NULL, vm, host);
    for (int i = 0; i < n; i++)
        shared_place(s, group->vms[i], before[i]);
    return points;
}
