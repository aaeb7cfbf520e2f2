/* repairs.c - finds the VMs that a policy's own allow, limits and prefer want elsewhere. */
#include "planner/core/model/traits.h"
#include "planner/worker/evaluate/wishes.h"
#include "planner/worker/shared/shared.h"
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
        n_left += wishes_add(w, vm, NULL, strength, why) == MODEL_NONE;
        if (strength == WISH_MUST && n_left == WISHES_STUCK_MAX)
            break;
    }
    return n_left;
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
        return;
    }
    w->has_misplaced_vms = true;
    for (struct contributor *c; (c = next_to_leave(t, list, n)) != NULL; c->is_tried = true)
        if (wishes_add(w, c->vm, outside, WISH_TRY, why) == MODEL_NONE && stuck == MODEL_NONE)
            stuck = c->vm;
    if (stuck != MODEL_NONE && tally_excess(t, stuck) > 0)
        wishes_add(w, stuck, outside, WISH_MUST, why);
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

/* The highest preference of each class of VMs, so that a VM that has it is not asked about every
 * host. This works only as long as the policy has read nothing but traits of VMs. If it has read
 * more than traits of the rated host, the entries hold only until a VM moves. */
struct best_preferences {
    json_t *host_reads, *vm_reads;

    struct best_preference {
        uint64_t vm_class;
        milli best; /* of all hosts but `home` */
        int home;   /* was rated without the examined VM, so other VMs may rate it differently */
    } items[CLASSES_MAX];

    int n;
    int n_moves;                /* of the wishes, when the entries were last known to hold */
    char sleeper[FIT_TEXT_MAX]; /* describes a preference for a host in standby */
};

/* Returns the VM's class under all that the policy has read so far, or 0. */
static uint64_t classify(const struct wishes *w, struct best_preferences *known, int vm)
{
    const struct model *m = w->e->model;
    size_t before = json_object_size(known->vm_reads);
    api_add_reads(w->e->shared->own->api, known->host_reads, known->vm_reads);
    if (json_object_size(known->vm_reads) != before)
        known->n = 0;
    bool reads_state = traits_host_class(&m->hosts[0], known->host_reads) == 0;
    if (reads_state && !api_reads_one_host(w->e->shared->own->api))
        return 0;
    if (reads_state && known->n_moves != w->n_moves)
        known->n = 0;
    known->n_moves = w->n_moves;
    return traits_vm_class(&m->vms[vm], known->vm_reads);
}

static milli rate_if_up(struct shared *s, int vm, int host)
{
    bool is_up = s->conf.model->hosts[host].state == HOST_UP;
    return is_up ? shared_preference(s, s->own, vm, host) : QUANTITY_UNKNOWN;
}

/* A preference wakes no host, because it would undo every consolidation. */
static void find_preferred_sleeper(struct shared *s, int vm, milli here, char ret[FIT_TEXT_MAX])
{
    const struct model *m = s->conf.model;
    /* A host in standby has no measurements, so an error is not the policy's fault. */
    const struct hook_health health = s->own->policy.health[HOOK_PREFER];
    for (int h = 0; h < m->n_hosts && ret[0] == '\0'; h++) {
        if (m->hosts[h].state != HOST_STANDBY)
            continue;
        if (shared_preference(s, s->own, vm, h) >= here + SHARED_POINT)
            sandbox_text(ret, FIT_TEXT_MAX,
                         "%s prefers %s, which is in standby; a preference wakes no host, but the "
                         "hook plan can call c:wake",
                         vm_label(&m->vms[vm]), m->hosts[h].name);
    }
    s->own->policy.health[HOOK_PREFER] = health;
}

static void add_preference(struct wishes *w, struct best_preferences *known, int vm, bool *better)
{
    struct shared *s = w->e->shared;
    const struct model *m = w->e->model;
    milli here = shared_preference(s, s->own, vm, s->at[vm]), best = QUANTITY_UNKNOWN;
    uint64_t class = classify(w, known, vm);
    const struct best_preference *same = FIND_BY_VALUE(known->items, known->n, vm_class, class);
    if (here == QUANTITY_UNKNOWN)
        return;
    if (same != NULL && same->best <= here && rate_if_up(s, vm, same->home) <= here)
        return;
    find_preferred_sleeper(s, vm, here, known->sleeper);
    for (int h = 0; h < m->n_hosts; h++) {
        milli there = h != s->at[vm] ? rate_if_up(s, vm, h) : QUANTITY_UNKNOWN;
        better[h] = there >= here + SHARED_POINT;
        best = MAX(best, there);
    }
    class = classify(w, known, vm);
    if (class != 0 && same == NULL && known->n < CLASSES_MAX)
        known->items[known->n++] = (struct best_preference){class, best, s->at[vm]};

    char why[FIT_TEXT_MAX];
    if (best >= here + SHARED_POINT) {
        sandbox_text(why, sizeof why, "%s prefers another host to %s", vm_label(&m->vms[vm]),
                     m->hosts[s->at[vm]].name);
        wishes_add(w, vm, better, WISH_PREFER, why);
    } else if (best > here && w->remark[0] == '\0') {
        sandbox_text(w->remark, sizeof w->remark,
                     "%s would gain only %.3f points on another host, and a move needs 1 point",
                     vm_label(&m->vms[vm]), (double)(best - here) / 1000);
    }
}

static void add_preferences(struct wishes *w)
{
    _cleanup_json_ json_t *host_reads = json_object(), *vm_reads = json_object();
    _cleanup_(freep) bool *better = xcalloc((size_t)w->e->model->n_hosts + 1, sizeof *better);
    struct best_preferences known = {.host_reads = host_reads, .vm_reads = vm_reads};
    for (int i = 0; i < w->e->model->n_vms; i++) {
        int vm = scanned_vm(w, i);
        if (vm != MODEL_NONE)
            add_preference(w, &known, vm, better);
    }
    if (known.sleeper[0] != '\0')
        sandbox_text(w->remark, sizeof w->remark, "%s%s%s", known.sleeper,
                     w->remark[0] != '\0' ? "; " : "", w->remark);
}

void wishes_add_repairs(struct wishes *w)
{
    struct shared *s = w->e->shared;
    /* A VM that cannot leave may be allowed to stay once another VM has left. */
    if (s->own->policy.has[HOOK_ALLOW] && add_evictions(w, WISH_TRY) > 0)
        add_evictions(w, WISH_MUST);
    for (int i = 0; i < s->own->n_tallies; i++)
        relieve_limit(w, &s->own->tallies[i]);
    if (s->own->policy.has[HOOK_PREFER])
        add_preferences(w);
    if (s->is_exhausted && w->remark[0] == '\0')
        sandbox_text(w->remark, sizeof w->remark,
                     "the limit of hook calls was reached before a VM "
                     "could move; later evaluations examine other VMs");
}
