/* evaluate/objective.c - a policy's objective as the numbers and rules that the search reads. */
#include <stdio.h>

#include "planner/core/constraints/destinations.h"
#include "planner/core/constraints/lower.h"
#include "planner/worker/evaluate/evaluate_priv.h"
#include "planner/worker/evaluate/guard.h"

static void limit_done(struct planner_limit *limit)
{
    free(TAKE_PTR(limit->load));
    free(TAKE_PTR(limit->room));
    free(TAKE_PTR(limit->scale));
}

void evaluation_objective_done(struct evaluation *e)
{
    const struct objective *o = &e->objective;
    void *const owned[] = {e->vm_load,  e->host_room, e->host_relief, e->host_gain, e->vm_cost,
                           e->vm_order, e->vm_tier,   e->host_tier,   e->excluded,  o->awake,
                           o->wake,     o->among,     o->urgent,      o->cpu_cost,  o->memory_cost,
                           o->stop,     o->start,     o->standby,     o->retire};
    for (size_t i = 0; i < ARRAY_SIZE(owned); i++)
        free(owned[i]);
    for (int i = 0; i < e->n_limits; i++)
        limit_done(&e->limits[i]);
    destinations_free(e->destinations);
}

static int64_t *numbers(int n)
{
    return xcalloc((size_t)n, sizeof(int64_t));
}

/* ---- limits */

static int64_t thousandths(int64_t n)
{
    return n == QUANTITY_UNKNOWN ? n : sat_mul(n, 1000);
}

static int64_t load_of(const struct evaluation *e, enum limit_kind of, int v)
{
    const struct model_vm *vm = &e->model->vms[v];
    if (of == LIMIT_CPU)
        return vm->cpu_used_cores;
    if (of == LIMIT_TEMPERATURE)
        return figures_heating_cores(e->model, v, api_heat(e->api, v));
    bool used = of == LIMIT_MEMORY_USED && vm->memory_used_mib != QUANTITY_UNKNOWN;
    return thousandths(used ? vm->memory_used_mib : vm->memory_mib);
}

/* What is left below `percent` of `whole`. */
static int64_t share_left(int64_t whole, milli percent, int64_t used)
{
    if (whole == QUANTITY_UNKNOWN || used == QUANTITY_UNKNOWN)
        return QUANTITY_UNKNOWN;
    return sat_mul(whole, percent) / 100000 - used;
}

/* A saturated host reports less use than its VMs do. */
static milli cores_in_use(const struct model *m, const struct model_host *h)
{
    milli sum = 0;
    for (int i = 0; i < h->n_vms; i++)
        if (vm_takes_resources(&m->vms[h->vms[i]]))
            sum += known_or_zero(m->vms[h->vms[i]].cpu_used_cores);
    return h->used_cores >= h->cores ? MAX(h->used_cores, sum) : h->used_cores;
}

static int64_t room_of(const struct evaluation *e, enum limit_kind of, int host, milli max)
{
    const struct model_host *h = &e->model->hosts[host];
    const struct figures *f = api_figures(e->api, host);
    if (max == QUANTITY_UNKNOWN)
        return QUANTITY_UNKNOWN;
    if (of == LIMIT_CPU)
        return share_left(h->cores, max, cores_in_use(e->model, h));
    if (of == LIMIT_MEMORY)
        return share_left(thousandths(host_memory_for_vms_mib(h)), max, thousandths(f->memory_mib));
    if (of == LIMIT_MEMORY_USED)
        return share_left(thousandths(h->total_mib), max, thousandths(f->memory_needed_mib));
    milli per_core = figures_heat_per_core(h); /* hosts differ, so this room is in cores */
    return per_core == QUANTITY_UNKNOWN ? per_core : sat_mul(max - f->cpu_celsius, 1000) / per_core;
}

static int add_limit(struct evaluation *e, const struct objective_limit *given, const bool *wanted,
                     struct err *err)
{
    static const struct {
        const char *name, *unit;
    } words[] = {[LIMIT_CUSTOM] = {"load", "units"},
                 [LIMIT_CPU] = {"CPU", "cores"},
                 [LIMIT_MEMORY] = {"memory", "MiB"},
                 [LIMIT_MEMORY_USED] = {"memory use", "MiB"},
                 [LIMIT_TEMPERATURE] = {"temperature", "°C"}};

    struct hooks *k = &e->hooks;
    struct planner_limit *limit = &e->limits[e->n_limits++];
    limit->optional = given->optional;
    memcpy(limit->code, given->code, sizeof limit->code);
    memcpy(limit->advice, given->advice, sizeof limit->advice);
    snprintf(limit->name, sizeof limit->name, "%s", words[given->of].name);
    snprintf(limit->unit, sizeof limit->unit, "%s",
             given->unit[0] != '\0' ? given->unit : words[given->of].unit);
    if (given->of == LIMIT_CUSTOM) {
        int rc = hook_call_lua_for_each_host_or_vm(k, given->ref_load, OF_VMS, wanted, &limit->load,
                                                   err);
        return rc < 0 ? rc
                      : hook_call_lua_for_each_host_or_vm(k, given->ref_room, OF_HOSTS, NULL,
                                                          &limit->room, err);
    }
    _cleanup_(freep) int64_t *max = NULL;
    int rc = hook_call_lua_for_each_host_or_vm(k, given->ref_max, OF_HOSTS, NULL, &max, err);
    limit->load = numbers(e->model->n_vms);
    limit->room = numbers(e->model->n_hosts);
    for (int v = 0; v < e->model->n_vms; v++)
        limit->load[v] = load_of(e, given->of, v);
    for (int h = 0; h < e->model->n_hosts; h++)
        limit->room[h] = room_of(e, given->of, h, max != NULL ? max[h] : given->max);
    limit->scale = given->of == LIMIT_TEMPERATURE ? numbers(e->model->n_hosts) : NULL;
    for (int h = 0; limit->scale != NULL && h < e->model->n_hosts; h++)
        limit->scale[h] = figures_heat_per_core(&e->model->hosts[h]);
    return rc;
}

static int add_limits(struct evaluation *e, bool comfort, const bool *wanted, struct err *err)
{
    int rc = 0;
    for (int i = 0; i < e->objective.n_limits && rc == 0; i++)
        if (e->objective.limits[i].comfort == comfort)
            rc = add_limit(e, &e->objective.limits[i], wanted, err);
    return rc;
}

/* ---- the whole */

int evaluation_numbers(struct evaluation *e, const bool *wanted, struct err *err)
{
    const struct objective *o = &e->objective;
    struct hooks *k = &e->hooks;
    int rc;
    if ((rc = hook_call_lua_for_each_host_or_vm(k, o->ref_move_cost, OF_VMS, wanted, &e->vm_cost,
                                                err)) < 0 ||
        (rc = hook_call_lua_for_each_host_or_vm(k, o->ref_order, OF_VMS, wanted, &e->vm_order,
                                                err)) < 0 ||
        (rc = hook_call_lua_for_each_host_or_vm(k, o->ref_tier, OF_VMS, wanted, &e->vm_tier, err)) <
            0 ||
        (rc = hook_call_lua_for_each_host_or_vm(k, o->ref_load, OF_VMS, wanted, &e->vm_load, err)) <
            0 ||
        (rc = hook_call_lua_for_each_host_or_vm(k, o->ref_room, OF_HOSTS, NULL, &e->host_room,
                                                err)) < 0 ||
        (rc = hook_call_lua_for_each_host_or_vm(k, o->ref_relief, OF_HOSTS, e->is_source,
                                                &e->host_relief, err)) < 0 ||
        (rc = hook_call_lua_for_each_host_or_vm(k, o->ref_gain, OF_HOSTS, NULL, &e->host_gain,
                                                err)) < 0 ||
        (rc = hook_call_lua_for_each_host_or_vm(k, o->ref_host_tier, OF_HOSTS, e->is_source,
                                                &e->host_tier, err)) < 0 ||
        (rc = add_limits(e, false, wanted, err)) < 0)
        return rc;
    e->n_firm_limits = e->n_limits;
    if ((rc = add_limits(e, true, wanted, err)) < 0)
        return rc;
    if (o->ref_exclude >= 0) {
        e->excluded = xcalloc((size_t)e->model->n_hosts, sizeof *e->excluded);
        rc = hook_exclude(k, o->ref_exclude, e->excluded, err);
    }
    return rc;
}

bool evaluation_objective_refuses(struct evaluation *e, int vm, int host,
                                  struct planner_verdict *ret)
{
    const bool *urgent = e->objective.urgent;
    int n = urgent != NULL && urgent[e->model->vms[vm].host] ? e->n_firm_limits : e->n_limits;
    if (e->excluded != NULL && e->excluded[host].reject) {
        *ret = e->excluded[host];
        return true;
    }
    for (const struct planner_limit *limit = e->limits; limit < e->limits + n; limit++) {
        struct fit_refusal why;
        int64_t load = limit->load[vm], room = limit->room[host];
        bool unknown = !limit->optional && (load == QUANTITY_UNKNOWN || room == QUANTITY_UNKNOWN);
        if (!unknown && (room == QUANTITY_UNKNOWN || MAX(load, (int64_t)1) <= room))
            continue;
        lower_refuse_limit(e->model, limit, vm, host, unknown ? QUANTITY_UNKNOWN : room, &why);
        *ret = (struct planner_verdict){.reject = true};
        snprintf(ret->code, sizeof ret->code, "%s",
                 unknown ? fit_code_name(why.code) : limit->code);
        snprintf(ret->message, sizeof ret->message, "%s", why.message);
        return true;
    }
    return false;
}

/* Hooks may rely on what trigger and sources have stored, so these are called first. */
int evaluation_prepare_may_move(struct evaluation *e, const bool *wanted, struct err *err)
{
    char why[FIT_TEXT_MAX];
    int rc = hook_trigger(&e->hooks, &e->triggered, why, err);
    if (rc < 0)
        return rc;
    guards_load(e);
    e->is_source = xcalloc((size_t)e->model->n_hosts, sizeof *e->is_source);
    if (e->triggered && e->policy.has[HOOK_SOURCES] &&
        (rc = hook_sources(&e->hooks, e->is_source, err)) < 0)
        return rc;
    e->trigger_reads = api_cluster_reads(e->api);
    /* The objective of a policy that is not triggered may fail. It then sets no limits. */
    if ((rc = hook_objective(&e->hooks, &e->objective, err)) == 0 &&
        e->objective.n_limits + (e->objective.ref_exclude >= 0) > 0)
        rc = evaluation_numbers(e, wanted, err);
    if (rc < 0 && !e->triggered) {
        e->objective.n_limits = 0;
        for (; e->n_limits > 0; e->n_limits--)
            limit_done(&e->limits[e->n_limits - 1]);
        e->n_firm_limits = 0;
        return evaluation_fail_if_spent(e, err);
    }
    return rc;
}

int evaluation_may_move(struct evaluation *e, int vm, int host, struct planner_verdict *ret,
                        struct err *err)
{
    int rc = e->is_source == NULL ? evaluation_prepare_may_move(e, NULL, err) : 0;
    if (rc < 0 || evaluation_objective_refuses(e, vm, host, ret))
        return rc;
    hook_judge(&e->hooks, API_SNAPSHOT, vm, host, JUDGE_FILTER, ret);
    if (!ret->reject)
        guards_refuse(e->guards, API_SNAPSHOT, vm, host, ret);
    return evaluation_fail_if_spent(e, err);
}

/* ---- rules from tags */

struct tagged {
    const char *value;
    int vm;
};

static int by_value(const void *a, const void *b)
{
    const struct tagged *x = a, *y = b;
    return x->value != y->value ? strcmp(x->value, y->value) : x->vm - y->vm; /* interned */
}

/* Has another policy derived the same rules already? */
static bool is_derived(const struct model *m, const struct tag_rule *rule)
{
    size_t n = strlen(rule->tag);
    for (const struct model_rule *r = m->rules; r < m->rules + m->n_rules; r++)
        if (r->n_hosts == 0 && r->type == rule->type && r->scope == rule->scope && !r->must &&
            r->weight >= rule->weight && strncmp(r->name, rule->tag, n) == 0 && r->name[n] == '=')
            return true;
    return false;
}

static void derive(struct model *m, const struct tag_rule *rule)
{
    _cleanup_(freep) struct tagged *list = xcalloc((size_t)m->n_vms + 1, sizeof *list);
    int n = 0;
    for (int v = 0; v < m->n_vms; v++) {
        const char *value = model_tag(&m->vms[v].tags, rule->tag);
        if (value != NULL && value[0] != '\0')
            list[n++] = (struct tagged){value, v};
    }
    qsort(list, (size_t)n, sizeof *list, by_value);
    struct model_rule *rules =
        arena_array(&m->arena, (size_t)m->n_rules + (size_t)n / 2, sizeof *rules);
    for (int i = 0; i < m->n_rules; i++)
        rules[i] = m->rules[i];
    m->rules = rules;
    for (int first = 0, end = 0; first < n; first = end) {
        while (end < n && list[end].value == list[first].value)
            end++;
        if (end - first < 2)
            continue;
        _cleanup_(freep) char *name = xasprintf("%s=%s", rule->tag, list[first].value);
        int *vms = arena_array(&m->arena, (size_t)(end - first), sizeof *vms);
        for (int i = first; i < end; i++)
            vms[i - first] = list[i].vm;
        sandbox_repair_text(name);
        rules[m->n_rules++] = (struct model_rule){.name = arena_copy(&m->arena, name, strlen(name)),
                                                  .type = rule->type,
                                                  .weight = rule->weight,
                                                  .scope = rule->scope,
                                                  .level = QUANTITY_UNKNOWN,
                                                  .vms = vms,
                                                  .n_vms = end - first,
                                                  .minimum = QUANTITY_UNKNOWN,
                                                  .maximum = QUANTITY_UNKNOWN};
    }
}

int evaluation_add_rules(struct evaluation *e, struct hooks *hooks, struct err *err)
{
    struct tag_rule rules[TAG_RULES_MAX];
    int n, rc = hook_rules(hooks, rules, &n, err);
    for (int i = 0; rc == 0 && i < n; i++)
        if (rules[i].tag[0] != '\0' && !is_derived(e->model, &rules[i]))
            derive(e->model, &rules[i]);
    return rc;
}
