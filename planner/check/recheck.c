#include "planner/check/recheck.h"

#include <inttypes.h>
#include <stdio.h>

#include "planner/check/world.h"
#include "proto/base/format.h"
#include "proto/base/tidy.h"
#include "proto/base/util.h"

/* An action with its indexes in the world. */
struct item {
    struct recheck_action *a;
    int vm, from, to; /* vm is -1 unless this is a migration that can be judged */
    bool applied;     /* the world shows the VM on its destination, and the migration is not over */
};

struct recheck {
    struct world w;
    const struct recheck_options *options;
    struct item *items;
    size_t n;
    unsigned step;
    int *to; /* [vm] for world_violations(); -1 between uses */
};

static void judge(struct item *it, enum recheck_verdict verdict, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

static void judge(struct item *it, enum recheck_verdict verdict, const char *fmt, ...)
{
    char text[2 * sizeof it->a->message];
    FORMAT_ARGS(text, sizeof text, fmt);
    text_cut(text, sizeof it->a->message - 1);
    memcpy(it->a->message, text, strlen(text) + 1);
    it->a->verdict = verdict;
}

static void refuse_by_rule(struct item *it, const struct w_rule *r)
{
    judge(it, RECHECK_REFUSED, "moving VM %s to %s would break placement rule %s (%s)", it->a->vm,
          it->a->to, r->name, r->type);
}

static bool is_candidate(const struct recheck *c, const struct item *it)
{
    return it->a->phase == RECHECK_OPEN && it->a->step == c->step &&
           it->a->verdict != RECHECK_REFUSED;
}

static bool is_open_migration(const struct recheck *c, const struct item *it)
{
    return is_candidate(c, it) && it->vm >= 0;
}

static void apply(struct recheck *c, struct item *it, bool applied)
{
    it->applied = applied;
    c->w.vms[it->vm].at = applied ? it->to : it->from;
}

static void take_back_step(struct recheck *c)
{
    for (struct item *it = c->items; it < c->items + c->n; it++)
        if (it->applied && it->a->phase == RECHECK_OPEN)
            apply(c, it, false);
}

/* ---- rules ---- */

/* Any VM can be a stranger on the hosts of an exclusive rule. */
static bool concerns(const struct w_rule *r, int vm)
{
    return r->must && (rule_has_member(r, vm) || rule_is(r, "exclusive"));
}

/* These rules count a migrating VM on both hosts. */
static bool holds_on_both_ends(const struct w_rule *r)
{
    return rule_is(r, "anti-affinity") || rule_is(r, "exclusive") || rule_is(r, "separate");
}

/* These rules hold only after a whole step, because their VMs move one after the other. */
static bool holds_per_step(const struct w_rule *r)
{
    return rule_is(r, "affinity") || rule_is(r, "depends-on") || world_moves_as_one(r);
}

static bool reads_other_hosts(const struct w_rule *r)
{
    if (rule_is(r, "keep") || rule_is(r, "run-on") || rule_is(r, "not-on"))
        return false;
    return !holds_on_both_ends(r) || strcmp(r->scope, "host") != 0;
}

static bool worsens_in_transit(struct recheck *c, const struct w_rule *r, const struct item *it)
{
    int64_t before = world_violations(&c->w, r, c->to);
    c->to[it->vm] = it->to;
    bool worse = world_violations(&c->w, r, c->to) > before && !world_evens_out(&c->w, r, c->to);
    c->to[it->vm] = -1;
    return worse;
}

static bool is_in_group(const struct recheck *c, int vm)
{
    for (const struct w_rule *r = c->w.rules; r < c->w.rules + c->w.n_rules; r++)
        if (holds_per_step(r) && concerns(r, vm))
            return true;
    return false;
}

/* Exchanges the host and the source of each VM that the step moves. A second call undoes this. */
static void swap_step_sources(struct recheck *c)
{
    for (struct item *it = c->items; it < c->items + c->n; it++)
        if (it->vm >= 0 && it->a->step == c->step && !it->a->of_other_plan) {
            int at = c->w.vms[it->vm].at;
            c->w.vms[it->vm].at = it->from;
            it->from = at;
        }
}

static bool breaks_alone(struct recheck *c, const struct w_rule *r, struct item *it)
{
    if (rule_is(r, "keep"))
        return c->w.vms[it->vm].counts;
    if (rule_is(r, "run-on") || rule_is(r, "not-on"))
        return r->hosts[it->to] == rule_is(r, "not-on");
    if (holds_on_both_ends(r))
        return worsens_in_transit(c, r, it);
    if (holds_per_step(r))
        return false;
    int64_t before = world_violations(&c->w, r, NULL);
    /* A broken rule may hold briefly while the VMs of a group move one after the other. */
    if (is_in_group(c, it->vm)) {
        swap_step_sources(c);
        int64_t before_step = world_violations(&c->w, r, NULL);
        swap_step_sources(c);
        before = MAX(before, before_step);
    }
    apply(c, it, true);
    bool worse = world_violations(&c->w, r, NULL) > before;
    apply(c, it, false);
    return worse;
}

/* Shows the other migrations as in transit, or as arrived again. */
static void set_in_transit(struct recheck *c, bool in_transit)
{
    for (const struct item *it = c->items; it < c->items + c->n; it++)
        if (it->applied) {
            c->w.vms[it->vm].at = in_transit ? it->from : it->to;
            c->to[it->vm] = in_transit ? it->to : -1;
        }
}

static void check_rules_alone(struct recheck *c, struct item *it)
{
    for (const struct w_rule *r = c->w.rules; r < c->w.rules + c->w.n_rules; r++) {
        if (!concerns(r, it->vm))
            continue;
        it->a->depends_on_other_hosts |= reads_other_hosts(r);
        if (breaks_alone(c, r, it)) {
            refuse_by_rule(it, r);
            return;
        }
        if (!holds_on_both_ends(r))
            continue;
        set_in_transit(c, true);
        if (worsens_in_transit(c, r, it))
            judge(it, RECHECK_WAIT,
                  "VM %s waits for another migration to finish, because of placement rule %s (%s)",
                  it->a->vm, r->name, r->type);
        set_in_transit(c, false);
    }
}

/* Has a VM that this one must stay with already left in this step? Stopping now would leave the
 * group split, and a must rule outranks a policy's filter. */
static bool follows_its_group(const struct recheck *c, const struct item *it)
{
    for (const struct item *o = c->items; o < c->items + c->n; o++) {
        if (o->vm < 0 || o->a->phase == RECHECK_OPEN || o->a->of_other_plan ||
            o->a->step != c->step)
            continue;
        for (const struct w_rule *r = c->w.rules; r < c->w.rules + c->w.n_rules; r++)
            if (holds_per_step(r) && concerns(r, it->vm) && rule_has_member(r, o->vm) &&
                world_same_domain(&c->w, r, o->to, it->to))
                return true;
    }
    return false;
}

/* With the step applied: refuses the rule's migrations if the step makes the rule worse. */
static bool refuse_split_group(struct recheck *c, const struct w_rule *r)
{
    bool refused = false;
    if (!r->must || !holds_per_step(r) || world_violations(&c->w, r, NULL) <= r->before)
        return false;
    for (struct item *it = c->items; it < c->items + c->n; it++)
        if (is_open_migration(c, it) && rule_has_member(r, it->vm)) {
            refuse_by_rule(it, r);
            refused = true;
        }
    return refused;
}

/* ---- capacity and compatibility ---- */

static void check_fit(struct recheck *c, struct item *it)
{
    const struct world *w = &c->w;
    const struct w_vm *vm = &w->vms[it->vm];
    int64_t memory = w->hosts[it->to].memory, vcpus = w->hosts[it->to].vcpus;
    int64_t physical = w->hosts[it->to].physical;
    const char *problem = world_incompatible(w, it->vm, it->from, it->to, it->a->copies_storage);
    for (const struct w_vm *o = w->vms; o < w->vms + w->n_vms; o++)
        if (o->counts && o->at == it->to) {
            memory -= o->pages > 0 ? 0 : MAX(o->memory, 0);
            vcpus -= MAX(o->vcpus, 0);
            physical -= o->resident;
        }
    if (problem != NULL && !it->a->accepts_losses)
        judge(it, RECHECK_REFUSED, "VM %s cannot move to %s: %s", it->a->vm, it->a->to, problem);
    else if (vm->counts && vm->pages == 0 && vm->memory > memory)
        judge(it, RECHECK_REFUSED,
              "VM %s needs %" PRId64 " MiB of memory, but %s has %" PRId64 " MiB left", it->a->vm,
              vm->memory, it->a->to, MAX(memory, 0));
    else if (vm->counts && w->hosts[it->to].physical >= 0 && vm->resident > MAX(physical, 0))
        judge(it, RECHECK_REFUSED,
              "VM %s uses %" PRId64 " MiB of memory, but %s has %" PRId64
              " MiB of physical memory left",
              it->a->vm, vm->resident, it->a->to, MAX(physical, 0));
    else if (vm->counts && vm->vcpus > vcpus)
        judge(it, RECHECK_REFUSED, "VM %s needs %" PRId64 " vCPUs, but %s has %" PRId64 " left",
              it->a->vm, vm->vcpus, it->a->to, MAX(vcpus, 0));
}

/* ---- N+1 ---- */

static int64_t most_survived(struct recheck *c, int64_t k, bool with_rules)
{
    while (k > 0 && !world_survives(&c->w, k, with_rules))
        k--;
    return k;
}

/* With the step applied: if the reserve is lost, keeps only the migrations that preserve it. */
static bool refuse_beyond_reserve(struct recheck *c, int64_t k)
{
    bool refused = false;
    if (k == 0 || world_survives(&c->w, k, true))
        return false;
    take_back_step(c);
    for (struct item *it = c->items; it < c->items + c->n; it++) {
        if (!is_open_migration(c, it))
            continue;
        apply(c, it, true);
        if (world_survives(&c->w, k, true))
            continue;
        apply(c, it, false);
        judge(it, RECHECK_REFUSED,
              "with VM %s on %s, the cluster would not have its N+%" PRId64 " reserve", it->a->vm,
              it->a->to, k);
        refused = true;
    }
    return refused;
}

static void check_power(struct recheck *c, struct item *it)
{
    const char *before = c->w.hosts[it->to].state;
    if (it->a->type == RECHECK_WAKE) {
        world_set_host_state(&c->w, it->to, "up");
        return;
    }
    int64_t k = c->options->n_plus, by_capacity = most_survived(c, c->options->n_plus_asked, false);
    world_set_host_state(&c->w, it->to, "standby");
    if (by_capacity > k && !world_survives(&c->w, by_capacity, false))
        k = by_capacity;
    else if (k == 0 || world_survives(&c->w, k, true))
        return;
    world_set_host_state(&c->w, it->to, before);
    judge(it, RECHECK_REFUSED,
          "with %s in standby, the cluster would not have its N+%" PRId64 " reserve", it->a->to, k);
}

/* ---- steps ---- */

/* Applies the step's migrations that are allowed one by one. */
static void apply_step(struct recheck *c)
{
    for (struct item *it = c->items; it < c->items + c->n; it++) {
        if (!is_open_migration(c, it))
            continue;
        it->a->verdict = RECHECK_ALLOWED;
        check_rules_alone(c, it);
        if (it->a->verdict != RECHECK_REFUSED && it->a->veto != NULL && !follows_its_group(c, it))
            judge(it, RECHECK_REFUSED, "%s", it->a->veto);
        if (it->a->verdict != RECHECK_REFUSED && c->options->with_fit)
            check_fit(c, it);
        if (it->a->verdict != RECHECK_REFUSED)
            apply(c, it, true);
    }
}

static void check_migrations(struct recheck *c)
{
    bool any = false;
    for (struct item *it = c->items; it < c->items + c->n; it++) {
        if (is_open_migration(c, it) && c->w.vms[it->vm].at != it->from)
            it->vm = -1;
        any = any || is_open_migration(c, it);
    }
    if (!any)
        return;
    int64_t k = c->options->n_plus;
    if (!c->options->needs_full_reserve)
        k = most_survived(c, k, true);
    for (struct w_rule *r = c->w.rules; r < c->w.rules + c->w.n_rules; r++)
        r->before = r->must && holds_per_step(r) ? world_violations(&c->w, r, NULL) : 0;
    for (bool again = true; again;) { /* each further round has refused an action, so this ends */
        take_back_step(c);
        apply_step(c);
        again = false;
        for (int i = 0; i < c->w.n_rules && !again; i++)
            again = refuse_split_group(c, &c->w.rules[i]);
        again = again || refuse_beyond_reserve(c, k);
    }
}

static void check_step(struct recheck *c)
{
    check_migrations(c);
    for (struct item *it = c->items; it < c->items + c->n; it++) {
        if (is_candidate(c, it) && it->a->type != RECHECK_MIGRATE && it->to >= 0)
            check_power(c, it);
        it->applied = false; /* the next step finds these migrations finished */
    }
}

/* Resolves the names, and shows actions that are under way as finished. */
static void take_action(struct recheck *c, struct item *it, struct recheck_action *a)
{
    *it = (struct item){.a = a, .vm = -1, .to = world_host(&c->w, a->to)};
    a->verdict = RECHECK_ALLOWED;
    a->message[0] = '\0';
    a->depends_on_other_hosts = false;
    it->from = world_host(&c->w, a->from);
    if (a->type == RECHECK_MIGRATE && it->from >= 0 && it->to >= 0)
        it->vm = world_vm(&c->w, NULL, a->uuid);
    if (a->phase == RECHECK_UNDER_WAY && it->vm >= 0)
        apply(c, it, true);
    else if (a->phase == RECHECK_UNDER_WAY && a->type == RECHECK_STANDBY && it->to >= 0)
        world_set_host_state(&c->w, it->to, "standby");
}

int plan_recheck(json_t *snapshot, const struct recheck_options *options,
                 struct recheck_action *actions, size_t n, struct err *err)
{
    struct recheck c = {.options = options, .n = n};
    int rc = world_open(snapshot, options->vms, &c.w, err);
    if (rc < 0)
        return rc;
    c.items = xcalloc(n + 1, sizeof *c.items);
    c.to = xcalloc((size_t)c.w.n_vms + 1, sizeof *c.to);
    for (int v = 0; v < c.w.n_vms; v++)
        c.to[v] = -1;
    if (options->skips_tied)
        world_exclude_unmovable_vms_from_n_plus_k(&c.w, MAX(options->n_plus, (int64_t)1));
    for (size_t i = 0; i < n; i++)
        take_action(&c, &c.items[i], &actions[i]);
    bool first = true;
    for (size_t i = 0; i < n; i++)
        if (actions[i].phase == RECHECK_OPEN && (first || actions[i].step != c.step)) {
            first = false;
            c.step = actions[i].step;
            check_step(&c);
        }
    free(c.items);
    free(c.to);
    world_done(&c.w);
    return 0;
}
