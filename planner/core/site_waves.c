#include "planner/core/site_waves.h"

#include <stdio.h>

#include "planner/core/constraints/lower.h"
#include "planner/core/model/blocker.h"
#include "planner/core/model/sites.h"
#include "planner/core/plan/applied.h"
#include "planner/core/plan/predict.h"
#include "planner/core/planner.h"
#include "proto/base/texts.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

/* The leader plans in its main loop, so one call must be short. The cost of an attempt grows with
 * the number of VMs. */
#define ATTEMPTS_MIN 8
#define ATTEMPTS_TIMES_VMS 50000
/* Evaluations of the search: enough to place each VM, with little left for refinement. */
#define EFFORT_MIN 5000
#define EFFORT_PER_PAIR 4

struct group {
    int host;        /* of one of the VMs */
    int *vms, n_vms; /* on the drained hosts; borrowed from site_waves.members */
    bool is_split;   /* other members are already at the new site */
    int64_t priority, memory_mib;

    enum { GROUP_WAITING, GROUP_CHOSEN, GROUP_MOVED, GROUP_BLOCKED } state;
};

struct site_waves {
    const struct model *base;
    struct model *applied; /* after the waves so far; owned; NULL before the first wave */
    int *at;               /* [n_vms] */
    int *sources, n_sources;
    bool *is_source, *is_destination; /* [n_hosts] */
    int wave_size;
    const json_t *refusals;    /* of the hosts; may be NULL */
    site_waves_search *search; /* or NULL */
    void *search_ctx;
    struct site_windows windows;
    bool has_budget; /* of the link */
    int *members;
    struct group *groups; /* in the order in which they move */
    int n_groups;
    struct fit_refusal **obstacles; /* [n_vms] owned, or NULL */
};

static const struct model *current_model(const struct site_waves *w)
{
    return w->applied != NULL ? w->applied : w->base;
}

static struct fit_refusal *new_obstacle(struct site_waves *w, int vm)
{
    if (w->obstacles[vm] == NULL)
        w->obstacles[vm] = xcalloc(1, sizeof(struct fit_refusal));
    return w->obstacles[vm];
}

const struct fit_refusal *site_waves_obstacle(const struct site_waves *w, int vm)
{
    return w->obstacles[vm];
}

char *site_waves_explain(const struct site_waves *w, msec now, msec retry_at)
{
    const struct fit_refusal *why = NULL;
    if (retry_at != QUANTITY_UNKNOWN && retry_at > now)
        return xasprintf(
            "the link's first time window that is long enough for the next VM or group "
            "opens at %.16s UTC",
            TIME_TEXT(retry_at));
    for (const struct group *g = w->groups; g < w->groups + w->n_groups; g++)
        for (int i = 0; i < g->n_vms && (why == NULL || why->code == FIT_GROUP_STAYS); i++)
            why = w->obstacles[g->vms[i]];
    return xasprintf("no VM of the drained site can move now%s%s", why != NULL ? ": " : "",
                     why != NULL ? why->message : "");
}

/* ---- the hosts' refusals ---- */

static bool host_accepts(const struct site_waves *w, int vm, int host, struct fit_refusal *why)
{
    struct blocker b;
    const char *uuid = w->base->vms[vm].uuid;
    const json_t *by_host = uuid != NULL ? json_object_get(w->refusals, uuid) : NULL;
    const char *text = json_string_value(json_object_get(by_host, w->base->hosts[host].name));
    if (text == NULL)
        return true;
    blocker_read_vm(text, vm_label(&w->base->vms[vm]), w->base->vms[vm].id, &b);
    enum fit_code code = fit_code_from_name(b.code);
    fit_relax(why, fit_refuse(why, code != FIT_COUNT ? code : FIT_STORAGE, "%s", b.said), NULL,
              QUANTITY_UNKNOWN, NULL, "%s", b.remedy);
    return false;
}

static void judge_pair(void *ctx, int vm, int host, struct planner_verdict *ret)
{
    struct fit_refusal why;
    *ret = (struct planner_verdict){.reject = !host_accepts(ctx, vm, host, &why)};
    if (!ret->reject)
        return;
    snprintf(ret->code, sizeof ret->code, "%s", fit_code_name(why.code));
    snprintf(ret->message, sizeof ret->message, "%s", why.message);
}

/* ---- groups ---- */

static void join(int *parent, int a, int b)
{
    int x = union_find_root(parent, a), y = union_find_root(parent, b);
    parent[MAX(x, y)] = MIN(x, y);
}

/* Joins the VMs of each affinity or depends-on rule, and those with the same value of the tag. */
static int *find_parents(const struct model *m, const char *tag)
{
    int *parent = xcalloc((size_t)m->n_vms + 1, sizeof *parent);
    json_t *first_with_value = json_object();
    for (int v = 0; v < m->n_vms; v++)
        parent[v] = v;
    for (int i = 0; i < m->n_rules; i++) {
        const struct model_rule *r = &m->rules[i];
        for (int k = 1; k < r->n_vms; k++)
            if (r->type == RULE_AFFINITY || r->type == RULE_DEPENDS_ON)
                join(parent, r->vms[0], r->vms[k]);
    }
    for (int v = 0; tag != NULL && v < m->n_vms; v++) {
        const char *value = model_tag(&m->vms[v].tags, tag);
        const json_t *first = value != NULL ? json_object_get(first_with_value, value) : NULL;
        if (first != NULL)
            join(parent, (int)json_integer_value(first), v);
        else if (value != NULL)
            json_object_set_new(first_with_value, value, json_integer(v));
    }
    json_decref(first_with_value);
    return parent;
}

/* A split group is reunited first. Unimportant VMs then go first, because the first waves are the
 * most likely to reveal a problem. Large groups go before small ones, which fill the gaps. */
static int by_turn(const void *a, const void *b)
{
    const struct group *x = a, *y = b;
    if (x->is_split != y->is_split)
        return x->is_split ? -1 : 1;
    if (x->priority != y->priority)
        return x->priority < y->priority ? -1 : 1;
    if (x->memory_mib != y->memory_mib)
        return x->memory_mib > y->memory_mib ? -1 : 1;
    if (x->host != y->host) /* the migrations of one host can overlap */
        return x->host - y->host;
    return x->vms[0] - y->vms[0];
}

static bool has_to_move(const struct site_waves *w, const struct model_vm *vm)
{
    return vm->host != MODEL_NONE && w->is_source[vm->host] && vm_takes_resources(vm);
}

static void find_groups(struct site_waves *w, const char *tag)
{
    const struct model *m = w->base;
    _cleanup_(freep) int *parent = find_parents(m, tag);
    struct group *groups = xcalloc((size_t)m->n_vms + 1, sizeof *groups);
    w->members = xcalloc((size_t)m->n_vms + 1, sizeof *w->members);
    for (int v = 0; v < m->n_vms; v++)
        groups[union_find_root(parent, v)].n_vms += has_to_move(w, &m->vms[v]);
    for (int v = 0, used = 0; v < m->n_vms; v++) {
        groups[v].vms = w->members + used;
        used += groups[v].n_vms;
        groups[v].n_vms = 0;
    }
    for (int v = 0; v < m->n_vms; v++) {
        const struct model_vm *vm = &m->vms[v];
        struct group *g = &groups[union_find_root(parent, v)];
        g->is_split = g->is_split || (vm->host != MODEL_NONE && w->is_destination[vm->host]);
        if (!has_to_move(w, vm))
            continue;
        g->vms[g->n_vms++] = v;
        g->host = vm->host;
        g->priority = MAX(g->priority, vm->priority);
        g->memory_mib = sat_add(g->memory_mib, MAX(vm->memory_mib, (int64_t)0));
    }
    for (int v = 0; v < m->n_vms; v++)
        if (groups[v].n_vms > 0)
            groups[w->n_groups++] = groups[v];
    qsort(groups, (size_t)w->n_groups, sizeof *groups, by_turn);
    w->groups = groups;
}

/* The members without an obstacle of their own stay because of the culprit. */
static void block_group(struct site_waves *w, struct group *g, int culprit)
{
    const struct model_vm *vms = w->base->vms;
    g->state = GROUP_BLOCKED;
    for (int i = 0; i < g->n_vms; i++)
        if (w->obstacles[g->vms[i]] == NULL)
            fit_refuse(new_obstacle(w, g->vms[i]), FIT_GROUP_STAYS,
                       "%s belongs together with %s, which cannot move", vm_label(&vms[g->vms[i]]),
                       vm_label(&vms[culprit]));
}

/* ---- the order ---- */

/* Marks the listed hosts that are still in the site, and returns the model's string for it. */
static const char *mark_hosts(const struct model *m, const json_t *names, const char *site,
                              bool *marks)
{
    const char *found = NULL;
    JSON_EACH (name, names) {
        int h = json_is_string(name) ? model_find_host(m, json_string_value(name)) : MODEL_NONE;
        if (h == MODEL_NONE || !text_is(m->hosts[h].site, site))
            continue;
        marks[h] = true;
        found = m->hosts[h].site;
    }
    return found;
}

static void mark_vms(struct site_waves *w, struct model *m)
{
    for (int v = 0; v < m->n_vms; v++) {
        struct model_vm *vm = &m->vms[v];
        w->at[v] = vm->host;
        if (has_to_move(w, vm))
            vm->reach = REACH_ANY_SITE;
        else if (vm->host != MODEL_NONE && w->is_source[vm->host])
            fit_relax(new_obstacle(w, v),
                      fit_refuse(new_obstacle(w, v), FIT_VM_NOT_RUNNING, "%s is %s", vm_label(vm),
                                 vm_state_name(vm->state)),
                      NULL, QUANTITY_UNKNOWN, NULL,
                      fit_has_local_disk(vm, &m->hosts[vm->host])
                          ? "start the VM (virsh start --paused is enough)"
                          : "use --include-shut-off and approve the VM's plan, or start the VM");
    }
}

struct site_waves *site_waves_new(struct model *m, const json_t *command)
{
    struct site_waves *w = xcalloc(1, sizeof *w);
    size_t n_hosts = (size_t)m->n_hosts + 1, n_vms = (size_t)m->n_vms + 1;
    json_int_t size = json_integer_value(json_object_get(command, "wave_size"));
    struct err ignored; /* the parser of the snapshot has checked the windows */
    *w = (struct site_waves){.base = m,
                             .at = xcalloc(n_vms, sizeof(int)),
                             .sources = xcalloc(n_hosts, sizeof(int)),
                             .is_source = xcalloc(n_hosts, sizeof(bool)),
                             .is_destination = xcalloc(n_hosts, sizeof(bool)),
                             .obstacles = xcalloc(n_vms, sizeof(struct fit_refusal *)),
                             .refusals = json_object_get(command, "refusals"),
                             .wave_size = size > 0 ? (int)size : SITE_WAVE_SIZE};
    const char *from =
        mark_hosts(m, json_object_get(command, "hosts"), text_at(command, "site"), w->is_source);
    const char *to = mark_hosts(m, json_object_get(command, "to_hosts"),
                                text_at(command, "to_site"), w->is_destination);
    const struct model_link *link = site_link(m, from, to);
    w->has_budget = link != NULL && link->mbps != QUANTITY_UNKNOWN;
    site_windows_parse(link != NULL ? link->windows : NULL, &w->windows, &ignored);
    for (int h = 0; h < m->n_hosts; h++) {
        w->is_destination[h] = w->is_destination[h] && m->hosts[h].drain_to_site == NULL;
        if (w->is_source[h])
            w->sources[w->n_sources++] = h;
    }
    mark_vms(w, m);
    find_groups(w, json_string_value(json_object_get(command, "together")));
    return w;
}

void site_waves_free(struct site_waves *w)
{
    if (w == NULL)
        return;
    for (int v = 0; v < w->base->n_vms; v++)
        free(w->obstacles[v]);
    model_free(w->applied);
    void *const owned[] = {w->at,      w->sources, w->is_source, w->is_destination,
                           w->members, w->groups,  w->obstacles};
    for (size_t i = 0; i < ARRAY_SIZE(owned); i++)
        free(owned[i]);
    free(w);
}

/* ---- choosing the groups of a wave ---- */

static int64_t free_memory_mib(const struct model *m, int host)
{
    const struct model_host *h = &m->hosts[host];
    int64_t mib = host_memory_for_vms_mib(h);
    for (int i = 0; i < h->n_vms; i++) {
        const struct model_vm *vm = &m->vms[h->vms[i]];
        if (vm_takes_resources(vm) && fit_hugepages(vm) == 0)
            mib -= MAX(vm->memory_mib, (int64_t)0);
    }
    return mib;
}

/* A quick test, which saves a search for most VMs that cannot move. Returns a host that could take
 * the VM alone, or MODEL_NONE. A temporary obstacle on any host is reported first. */
static int find_destination(const struct site_waves *w, int v, struct fit_refusal *why)
{
    const struct model *m = current_model(w);
    const struct model_vm *vm = &m->vms[v];
    if (fit_movable(m, v, m->taken_at, 0, true, why) != FIT_OK)
        return MODEL_NONE;
    if (vm->manager != NULL) {
        fit_refuse(why, FIT_MANAGED,
                   "%s is managed by %s, which would not keep to the budget of the link",
                   vm_label(vm), vm->manager);
        return MODEL_NONE;
    }
    fit_refuse(why, FIT_NO_HOST, "the new site has no host for %s", vm_label(vm));
    for (int h = 0; h < m->n_hosts; h++) {
        struct fit_refusal here;
        if (!w->is_destination[h])
            continue;
        if (fit_compatible(m, v, h, true, &here) == FIT_OK && host_accepts(w, v, h, &here)) {
            if (fit_hugepages(vm) > 0 || vm->memory_mib <= free_memory_mib(m, h))
                return h;
            fit_refuse(&here, FIT_MEMORY, "%s does not have enough free memory for %s",
                       m->hosts[h].name, vm_label(vm));
        }
        if (refusal_get(why->code)->lasts == FINAL)
            *why = here;
    }
    return MODEL_NONE;
}

/* The predicted duration of the group's migrations; QUANTITY_UNKNOWN if the group is blocked. */
static msec examine_group(struct site_waves *w, struct group *g, msec now)
{
    const struct model *m = current_model(w);
    int culprit = MODEL_NONE;
    msec duration = 0;
    for (int i = 0; i < g->n_vms; i++) {
        struct fit_refusal why;
        struct migration_choice how;
        struct planner_estimate estimate;
        int v = g->vms[i], from = m->vms[v].host, to = find_destination(w, v, &why);
        if (to == MODEL_NONE) {
            *new_obstacle(w, v) = why;
            culprit = v;
            continue;
        }
        predict_move(m, v, from, to, fit_has_local_disk(&m->vms[v], &m->hosts[from]), 1, 1, &how,
                     &estimate);
        duration = sat_add(duration, estimate.ms);
    }
    if (culprit == MODEL_NONE && site_windows_next(&w->windows, now, duration) != QUANTITY_UNKNOWN)
        return duration;
    for (int i = 0; culprit == MODEL_NONE && i < g->n_vms; i++)
        fit_refuse(new_obstacle(w, g->vms[i]), FIT_DEADLINE,
                   "moving %s%s takes about %lld min, which is longer than every time window of "
                   "the link",
                   vm_label(&m->vms[g->vms[i]]), g->n_vms > 1 ? " and its group" : "",
                   (long long)(duration / 60000) + 1);
    block_group(w, g, culprit);
    return QUANTITY_UNKNOWN;
}

/* A link with a budget idles once for each source host in each wave. A host's VMs are therefore not
 * divided between this wave and the last one if they all fit into the last one. */
static bool should_end_wave(const struct site_waves *w, const struct group *next, int room)
{
    int waiting = 0, of_host = 0;
    for (const struct group *g = w->groups; g < w->groups + w->n_groups; g++) {
        if (g->state == GROUP_CHOSEN && g->host == next->host)
            return false;
        if (g->state != GROUP_WAITING)
            continue;
        waiting += g->n_vms;
        of_host += g->host == next->host ? g->n_vms : 0;
    }
    return of_host > room && waiting <= w->wave_size;
}

/* Returns the number of chosen VMs. *retry_at: when the next group fits into a time window. */
static int choose_groups(struct site_waves *w, msec now, int size, bool *candidate, msec *retry_at)
{
    msec left = site_windows_left(&w->windows, now);
    int n = 0;
    memset(candidate, 0, (size_t)w->base->n_vms * sizeof *candidate);
    for (struct group *g = w->groups; g < w->groups + w->n_groups && n < size; g++) {
        if (g->state != GROUP_WAITING || (n > 0 && n + g->n_vms > size))
            continue;
        msec duration = examine_group(w, g, now);
        if (duration == QUANTITY_UNKNOWN)
            continue;
        if (n > 0 && w->has_budget && should_end_wave(w, g, size - n))
            break;
        if (duration > left || left == 0) { /* later groups do not overtake this one */
            *retry_at = site_windows_next(&w->windows, now, duration);
            break;
        }
        left -= duration;
        n += g->n_vms;
        g->state = GROUP_CHOSEN;
        for (int i = 0; i < g->n_vms; i++)
            candidate[g->vms[i]] = true;
    }
    return n;
}

/* ---- planning a wave ---- */

static int destination_in(const struct planner_result *r, int vm)
{
    for (int i = r->n_actions; i-- > 0;)
        if (r->actions[i].vm == vm)
            return r->actions[i].to;
    return MODEL_NONE;
}

static int count_placed(const struct planner_result *r, const struct group *g)
{
    int n = 0;
    for (int i = 0; i < g->n_vms; i++)
        n += destination_in(r, g->vms[i]) != MODEL_NONE;
    return n;
}

static void block_unplaced(struct site_waves *w, const struct planner_result *r, struct group *g)
{
    int culprit = g->vms[0];
    for (int i = 0; i < g->n_vms; i++) {
        int v = g->vms[i];
        if (destination_in(r, v) != MODEL_NONE)
            continue;
        culprit = v;
        struct fit_refusal *why = new_obstacle(w, v);
        fit_refuse(why, FIT_NO_HOST, "the new site has no host for %s", vm_label(&w->base->vms[v]));
        for (int k = 0; k < r->n_refusals; k++) { /* prefer a specific reason to a summary */
            const struct planner_refusal *f = &r->refusals[k];
            if (f->vm == v && why->code == FIT_NO_HOST &&
                (f->host == MODEL_NONE || w->is_destination[f->host]))
                *why = f->why;
        }
    }
    block_group(w, g, culprit);
}

/* Returns true if every chosen group is placed completely. A partly placed group may have taken
 * the capacity of the others, so those get another attempt. */
static bool accept_wave(struct site_waves *w, const struct planner_result *r)
{
    bool complete = true, has_partial = false;
    for (const struct group *g = w->groups; g < w->groups + w->n_groups; g++) {
        int placed = g->state == GROUP_CHOSEN ? count_placed(r, g) : g->n_vms;
        complete = complete && placed == g->n_vms;
        has_partial = has_partial || (placed > 0 && placed < g->n_vms);
    }
    for (struct group *g = w->groups; g < w->groups + w->n_groups; g++) {
        if (g->state != GROUP_CHOSEN)
            continue;
        int placed = count_placed(r, g);
        if (placed < g->n_vms && (placed > 0 || !has_partial))
            block_unplaced(w, r, g);
        else
            g->state = complete ? GROUP_MOVED : GROUP_WAITING;
    }
    return complete;
}

static void apply_wave(struct site_waves *w, const struct planner_result *r)
{
    for (int i = 0; i < r->n_actions; i++)
        w->at[r->actions[i].vm] = r->actions[i].to;
    model_free(w->applied);
    w->applied = applied_new(w->base, w->at);
}

void site_waves_set_search(struct site_waves *w, site_waves_search *search, void *ctx)
{
    w->search = search;
    w->search_ctx = ctx;
}

int site_waves_next(struct site_waves *w, msec now, struct planner_result **ret, msec *ret_retry_at,
                    struct err *err)
{
    _cleanup_(freep) bool *candidate = xcalloc((size_t)w->base->n_vms + 1, sizeof *candidate);
    struct planner_problem problem = {.model = current_model(w),
                                      .mode = PLANNER_DRAIN,
                                      .now = w->base->taken_at,
                                      .override_holds = true,
                                      .copy_storage = true,
                                      .sources = w->sources,
                                      .n_sources = w->n_sources,
                                      .candidate = candidate,
                                      .fitness.need = NEED_NECESSARY,
                                      .destination = w->is_destination,
                                      .judge =
                                          json_object_size(w->refusals) > 0 ? judge_pair : NULL,
                                      .judge_only_filters = true,
                                      .judge_ctx = w,
                                      .seed = w->base->seed};
    *ret = NULL;
    int attempts = MAX(ATTEMPTS_MIN, ATTEMPTS_TIMES_VMS / MAX(w->base->n_vms, 1));
    for (int attempt = 0, size = w->wave_size; attempt < attempts; attempt++) {
        _cleanup_(planner_result_freep) struct planner_result *r = NULL;
        *ret_retry_at = QUANTITY_UNKNOWN;
        int n_chosen = choose_groups(w, now, size, candidate, ret_retry_at);
        if (n_chosen == 0)
            return 0;
        problem.effort = EFFORT_MIN + (int64_t)EFFORT_PER_PAIR * n_chosen * w->base->n_hosts;
        int rc = w->search != NULL ? w->search(w->search_ctx, &problem, &r, err)
                                   : planner_run(&problem, &r, err);
        if (rc < 0)
            return -(int)err->code;
        if (!accept_wave(w, r)) { /* in the end, a smaller wave is better than none */
            size = attempt >= attempts / 2 && r->n_actions > 0 ? r->n_actions : w->wave_size;
            continue;
        }
        apply_wave(w, r);
        r->n_refusals = 0; /* they concern the VMs of other waves */
        *ret = TAKE_PTR(r);
        return 0;
    }
    *ret_retry_at = now;
    return 0;
}

json_t *site_wave_totals(int64_t mib, int64_t ms, int64_t downtime_ms)
{
    return json_pack("{s:o, s:o, s:o}", "mib", json_quantity(mib), "ms", json_quantity(ms),
                     "downtime_ms", json_quantity(downtime_ms));
}
