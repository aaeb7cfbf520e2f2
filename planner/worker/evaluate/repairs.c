/* repairs.c - finds the VMs that a policy's own allow, limits and prefer want elsewhere. */
#include "planner/core/constraints/copy_rule.h"
#include "planner/core/model/traits.h"
#include "planner/core/wake.h"
#include "planner/worker/evaluate/unmet.h"
#include "planner/worker/evaluate/wishes.h"
#include "planner/worker/shared/shared.h"
#include "proto/base/clock.h"
#include "proto/canon.h"

/* The budget may not suffice for all VMs of a large cluster. Each scan therefore starts at another
 * VM after this time, which is long enough for a plan to stay the same while it is reviewed. */
#define ROTATION_MS 600000
#define ROTATION_VMS_MIN 500
#define CLASSES_MAX 2048
#define SUMS_STUCK_MAX 100 /* bounds the work if a limit is too low for the whole cluster */

/* Returns the i-th VM of a scan, or MODEL_NONE if the scan skips it. */
static int scanned_vm(const struct wishes *w, int i)
{
    const struct evaluation *e = w->e;
    uint64_t first =
        e->model->n_vms < ROTATION_VMS_MIN ? 0 : (uint64_t)(e->now / ROTATION_MS) * 2654435761U;
    int v = (int)((first + (uint64_t)i) % (uint64_t)e->model->n_vms);
    const struct model_vm *vm = &e->model->vms[v];
    bool is_open = w->n_moves < WISHES_MOVES_MAX && w->of[v] == NULL && vm->host != MODEL_NONE &&
                   vm_takes_resources(vm) && !vm->in_flight && policy_in_scope(&e->policy, vm);
    return is_open && !e->shared->is_exhausted ? v : MODEL_NONE;
}

static int add_repair(struct wishes *w, int vm, const bool *hosts, enum wish_strength strength,
                      const char *why)
{
    int to = wishes_add(w, vm, hosts, strength, why);
    if (w->of[vm] != NULL)
        w->of[vm]->is_repair = true;
    return to;
}

int wishes_find_stranded_vm(const struct wishes *w)
{
    const struct planner_result *r = w->e->result;
    for (int v = 0; r != NULL && v < w->e->model->n_vms; v++) {
        bool lacks_host = w->of[v] != NULL && w->of[v]->is_repair && w->of[v]->to == MODEL_NONE;
        if (lacks_host && FIND_BY_VALUE(r->actions, r->n_actions, vm, v) == NULL)
            return v;
    }
    return MODEL_NONE;
}

/* ---- allow ---- */

/* Returns the number of VMs that found no destination. */
static int add_evictions(struct wishes *w, enum wish_strength strength)
{
    int n_left = 0;
    for (int i = 0; i < w->e->model->n_vms; i++) {
        char why[FIT_TEXT_MAX];
        int vm = scanned_vm(w, i);
        if (vm == MODEL_NONE || !shared_own_evicts(w->e->shared, vm, why))
            continue;
        w->has_misplaced_vms = true;
        n_left += add_repair(w, vm, NULL, strength, why) == MODEL_NONE;
        if (strength == WISH_MUST && n_left == WISHES_STUCK_MAX)
            break;
    }
    return n_left;
}

/* Returns a host in standby that could take the VM after a wake-up, or MODEL_NONE. */
static int find_sleeping_destination(struct wishes *w, int vm)
{
    struct evaluation *e = w->e;
    struct shared_objections objections;
    if (!e->req->power || fit_movable(e->model, vm, e->now, e->policy.cooldown_ms,
                                      policy_overrides_holds(&e->policy), NULL) != FIT_OK)
        return MODEL_NONE;
    bool copies = copy_rule_allows_disk_copy(&w->problem, vm);
    for (int h = 0; h < e->model->n_hosts; h++) {
        if (!wake_host_may_be_woken(e->model, h))
            continue;
        enum fit_code code =
            fit_next(e->model, vm, e->model->vms[vm].host, h, copies, &(struct fit_at){0}, NULL);
        if (code == FIT_OK && !shared_objects(e->shared, vm, h, &objections))
            return h;
    }
    return MODEL_NONE;
}

/* The planner wakes a host only if that helps the VMs that it was given. Under a ceiling, every VM
 * of a host is refused, but a few departures suffice. Each VM for which a host could wake is
 * therefore shown on that host before the next VM is judged. */
static void add_remaining_evictions(struct wishes *w)
{
    const struct model *m = w->e->model;
    struct shared *s = w->e->shared;
    bool may_wake = wake_any_host_may_be_woken(m);
    for (int i = 0; may_wake && i < m->n_vms && w->n_stuck < WISHES_STUCK_MAX; i++) {
        char why[FIT_TEXT_MAX];
        int vm = scanned_vm(w, i);
        if (vm == MODEL_NONE || !shared_own_evicts(s, vm, why))
            continue;
        int sleeper = find_sleeping_destination(w, vm);
        if (sleeper != MODEL_NONE && add_repair(w, vm, NULL, WISH_MUST, why) == MODEL_NONE)
            shared_place(s, vm, sleeper);
    }
    add_evictions(w, WISH_MUST);
    for (int v = 0; may_wake && v < m->n_vms; v++)
        if (w->of[v] != NULL && w->of[v]->to == MODEL_NONE)
            shared_place(s, v, m->vms[v].host);
}

/* ---- limits ---- */

/* A VM that is part of a sum above its limit. */
struct contributor {
    int vm;
    int64_t sum; /* identifies the sum */
    milli load;
    int64_t memory_mib;
    bool is_tried;
};

static int compare_contributors(const void *a, const void *b)
{
    const struct contributor *x = a, *y = b;
    if (x->sum != y->sum)
        return x->sum < y->sum ? -1 : 1;
    if (x->load != y->load)
        return x->load < y->load ? -1 : 1;
    if (x->memory_mib != y->memory_mib)
        return x->memory_mib < y->memory_mib ? -1 : 1;
    return x->vm - y->vm;
}

/* Returns the smallest VM whose departure suffices, or else the VM with the largest load. */
static struct contributor *next_to_leave(struct tally *t, struct contributor *list, int n)
{
    struct contributor *largest = NULL;
    for (struct contributor *c = list; c < list + n; c++) {
        milli excess = c->is_tried ? 0 : tally_excess(t, c->vm);
        if (excess > 0 && c->load >= excess)
            return c;
        if (excess > 0 && (largest == NULL || c->load > largest->load))
            largest = c;
    }
    return largest;
}

static void relieve_sum(struct wishes *w, struct tally *t, struct contributor *list, int n)
{
    const struct model *m = w->e->model;
    _cleanup_(freep) bool *outside = xcalloc((size_t)m->n_hosts, sizeof *outside);
    char why[FIT_TEXT_MAX];
    int stuck = MODEL_NONE;
    if (tally_excess(t, list->vm) == 0) /* a VM has left together with one of another sum */
        return;
    for (int h = 0; h < m->n_hosts; h++)
        outside[h] = t->hosts[h].group != t->hosts[t->at[list->vm]].group;
    tally_describe_excess(t, list->vm, why);
    if (!ARRAY_CONTAINS(outside, m->n_hosts, true)) {
        sandbox_text(w->remark, sizeof w->remark, "%s; no migration can change that", why);
        unmet_add(w->e, t->limit.name, "%s", w->remark);
        return;
    }
    w->has_misplaced_vms = true;
    for (struct contributor *c; (c = next_to_leave(t, list, n)) != NULL; c->is_tried = true)
        if (add_repair(w, c->vm, outside, WISH_TRY, why) == MODEL_NONE && stuck == MODEL_NONE)
            stuck = c->vm;
    if (stuck != MODEL_NONE && tally_excess(t, stuck) > 0)
        add_repair(w, stuck, outside, WISH_MUST, why);
}

static void relieve_limit(struct wishes *w, struct tally *t)
{
    const struct model *m = w->e->model;
    _cleanup_(freep) struct contributor *list = xcalloc((size_t)m->n_vms + 1, sizeof *list);
    int n = 0;
    for (int group = 0; group < (int)json_object_size(t->vm_groups); group++)
        for (int v = t->first_vm[group]; v != MODEL_NONE; v = t->next_vm[v])
            if (tally_excess(t, v) > 0)
                list[n++] = (struct contributor){.vm = v,
                                                 .sum = (int64_t)group * m->n_hosts +
                                                        t->hosts[t->at[v]].group,
                                                 .load = t->vms[v].amount,
                                                 .memory_mib = m->vms[v].memory_mib};
    qsort(list, (size_t)n, sizeof *list, compare_contributors);
    for (int first = 0, end = 0; first < n && w->n_stuck < SUMS_STUCK_MAX; first = end) {
        while (end < n && list[end].sum == list[first].sum)
            end++;
        relieve_sum(w, t, list + first, end - first);
    }
}

/* ---- prefer ---- */

/* How a class of VMs rates the hosts. */
struct ratings {
    uint64_t vm_class;
    milli *points; /* [n_hosts] */
    milli best;    /* of all hosts but `home` */
    int home;      /* was rated without the examined VM, so other VMs may rate it differently */
    int n_moves;   /* of the wishes, when the hosts were rated */
};

/* Saves asking each VM about every host. This works only as long as the policy has read nothing but
 * traits of VMs, and no host but the rated one. */
struct known_ratings {
    json_t *host_reads, *vm_reads;
    bool reads_state; /* a move can change the ratings of its source and destination */
    int *changed_at;  /* [n_hosts] the wishes' n_moves after the last move from or to the host */
    struct ratings items[CLASSES_MAX];
    int n;
    char sleeper[FIT_TEXT_MAX]; /* describes a preference for a host in standby */
};

static void forget_ratings(struct known_ratings *known)
{
    while (known->n > 0)
        free(known->items[--known->n].points);
}

/* Returns the VM's class under all that the policy has read so far, or 0. */
static uint64_t classify(const struct wishes *w, struct known_ratings *known, int vm)
{
    const struct model *m = w->e->model;
    size_t before = json_object_size(known->vm_reads);
    api_add_reads(w->e->shared->own->api, known->host_reads, known->vm_reads);
    if (json_object_size(known->vm_reads) != before)
        forget_ratings(known);
    known->reads_state = traits_host_class(&m->hosts[0], known->host_reads) == 0;
    if (known->reads_state && !api_reads_one_host(w->e->shared->own->api))
        return 0;
    return traits_vm_class(&m->vms[vm], known->vm_reads);
}

static milli rate_if_up(struct shared *s, int vm, int host)
{
    bool is_up = s->conf.model->hosts[host].state == HOST_UP;
    return is_up ? shared_preference(s, s->own, vm, host) : QUANTITY_UNKNOWN;
}

/* A preference wakes no host, because it would undo every consolidation. */
static void find_preferred_sleeper(const struct evaluation *e, int vm, milli best_awake,
                                   char ret[FIT_TEXT_MAX])
{
    struct shared *s = e->shared;
    const struct model *m = s->conf.model;
    /* A host in standby has no measurements, so an error is not the policy's fault. */
    const struct hook_health health = s->own->policy.health[HOOK_PREFER];
    for (int h = 0; h < m->n_hosts && ret[0] == '\0'; h++) {
        bool is_woken_by_plan = e->objective.wake != NULL && e->objective.wake[h];
        if (m->hosts[h].state != HOST_STANDBY || is_woken_by_plan)
            continue;
        if (shared_preference(s, s->own, vm, h) >= best_awake + SHARED_POINT)
            sandbox_text(ret, FIT_TEXT_MAX,
                         "%s prefers %s, which is in standby; a preference wakes no host, but the "
                         "hook plan can call c:wake",
                         vm_label(&m->vms[vm]), m->hosts[h].name);
    }
    s->own->policy.health[HOOK_PREFER] = health;
}

/* Asks only about the hosts whose rating in `old` may be out of date. `old` may be NULL. */
static struct ratings rate_hosts(const struct wishes *w, const struct known_ratings *known,
                                 const struct ratings *old, int vm)
{
    struct shared *s = w->e->shared;
    struct ratings r = {.points = xcalloc((size_t)w->e->model->n_hosts, sizeof *r.points),
                        .best = QUANTITY_UNKNOWN,
                        .home = s->at[vm],
                        .n_moves = w->n_moves};
    for (int h = 0; h < w->e->model->n_hosts; h++) {
        bool is_current = old != NULL && h != old->home && known->changed_at[h] <= old->n_moves;
        if (h == r.home)
            r.points[h] = QUANTITY_UNKNOWN;
        else
            r.points[h] = is_current ? old->points[h] : rate_if_up(s, vm, h);
        r.best = MAX(r.best, r.points[h]);
    }
    return r;
}

/* Takes ownership of r.points. */
static void remember_ratings(struct known_ratings *known, struct ratings r)
{
    struct ratings *old = FIND_BY_VALUE(known->items, known->n, vm_class, r.vm_class);
    if (old != NULL) {
        free(old->points);
        *old = r;
    } else if (r.vm_class != 0 && known->n < CLASSES_MAX) {
        known->items[known->n++] = r;
    } else {
        free(r.points);
    }
}

static void add_preference(struct wishes *w, struct known_ratings *known, int vm, bool *better)
{
    struct shared *s = w->e->shared;
    const struct model *m = w->e->model;
    milli here = shared_preference(s, s->own, vm, s->at[vm]);
    uint64_t class = classify(w, known, vm);
    const struct ratings *same = FIND_BY_VALUE(known->items, known->n, vm_class, class);
    if (here == QUANTITY_UNKNOWN)
        return;
    bool is_current = same != NULL && (!known->reads_state || same->n_moves == w->n_moves);
    if (is_current && same->best <= here && rate_if_up(s, vm, same->home) <= here)
        return;
    struct ratings ratings = rate_hosts(w, known, same, vm);
    milli best = ratings.best;
    find_preferred_sleeper(w->e, vm, MAX(here, best), known->sleeper);
    for (int h = 0; h < m->n_hosts; h++)
        better[h] = ratings.points[h] >= here + SHARED_POINT;
    ratings.vm_class = classify(w, known, vm); /* the policy may have read further fields */
    remember_ratings(known, ratings);

    char why[FIT_TEXT_MAX];
    if (best >= here + SHARED_POINT) {
        sandbox_text(why, sizeof why, "%s prefers another host to %s", vm_label(&m->vms[vm]),
                     m->hosts[s->at[vm]].name);
        w->best_own_points = best;
        int to = wishes_add(w, vm, better, WISH_PREFER, why);
        if (to != MODEL_NONE)
            known->changed_at[ratings.home] = known->changed_at[to] = w->n_moves;
    } else if (best > here && w->remark[0] == '\0') {
        w->has_too_small_gain = true;
        sandbox_text(w->remark, sizeof w->remark,
                     "%s would gain only %.3f points on another host, and a move needs 1 point",
                     vm_label(&m->vms[vm]), (double)(best - here) / 1000);
    }
}

static void add_preferences(struct wishes *w)
{
    _cleanup_json_ json_t *host_reads = json_object(), *vm_reads = json_object();
    _cleanup_(freep) bool *better = xcalloc((size_t)w->e->model->n_hosts + 1, sizeof *better);
    _cleanup_(freep) int *changed_at = xcalloc((size_t)w->e->model->n_hosts + 1, sizeof(int));
    struct known_ratings known = {
        .host_reads = host_reads, .vm_reads = vm_reads, .changed_at = changed_at};
    /* On a busy machine, half of the remaining time is kept for planning the moves so far. */
    msec start = clock_mono(), deadline = start + (w->e->search_until - start) / 2;
    for (int i = 0; i < w->e->model->n_vms && !w->is_out_of_time; i++) {
        int vm = scanned_vm(w, i);
        if (vm == MODEL_NONE)
            continue;
        add_preference(w, &known, vm, better);
        w->is_out_of_time = clock_mono() >= deadline;
    }
    forget_ratings(&known);
    if (known.sleeper[0] == '\0')
        return;
    unmet_add(w->e, "prefer", "%s", known.sleeper);
    sandbox_text(w->remark, sizeof w->remark, "%s%s%s", known.sleeper,
                 w->remark[0] != '\0' ? "; " : "", w->remark);
}

void wishes_add_repairs(struct wishes *w)
{
    struct shared *s = w->e->shared;
    /* A VM that cannot leave may be allowed to stay once another VM has left. */
    if (s->own->policy.has[HOOK_ALLOW] && add_evictions(w, WISH_TRY) > 0)
        add_remaining_evictions(w);
    for (int i = 0; i < s->own->n_tallies; i++)
        relieve_limit(w, &s->own->tallies[i]);
    if (s->own->policy.has[HOOK_PREFER])
        add_preferences(w);
    if ((s->is_exhausted || w->is_out_of_time) && w->remark[0] == '\0')
        sandbox_text(w->remark, sizeof w->remark,
                     "the limit of hook calls was reached before a VM "
                     "could move; later evaluations examine other VMs");
}
