/* restart.c - checks whether the VMs of a failed host could restart. Host failures are simulated
 * with the same search that the leader runs after a real failure. */
#include "planner/core/constraints/processor.h"
#include "planner/core/constraints/sleeping_reserve.h"
#include "planner/core/plan/applied.h"
#include "planner/core/recovery.h"
#include "planner/worker/plan/planning_priv.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"

/* If the check only serves a warning, it stops once this many hosts have needed the slow search. */
#define HARD_HOSTS_FOR_WARNING 8
/* Each search reads all VMs, so a preview runs fewer searches in a cluster with more VMs. */
#define SEARCHES_TIMES_VMS 160000
#define SEARCHES_MIN 8
/* A cluster with more hosts is first checked in this many groups. A group's failure then takes
 * about 6 % of the capacity, which most clusters have to spare. */
#define GROUPS 16
#define GROUPS_MAX 64 /* the further ones are for hosts that rules keep out of the others */

struct check {
    struct model *m;
    bool *restarts;                      /* [n_vms] */
    bool *host_cpu;                      /* [n_vms] */
    bool *all;                           /* an all-true array, usable for VMs and for hosts */
    const struct model_vm **definitions; /* [n_vms] NULL: the VM restarts as it runs */
    const json_t *obstacles;
    json_t *shortfalls;
    int hard_hosts;
    const struct model_host *awaited; /* a host in standby that restarts wait for, or NULL */
};

static void check_done(struct check *c)
{
    model_free(c->m);
    free(c->restarts);
    free(c->host_cpu);
    free(c->all);
    free(c->definitions);
    json_decref(c->shortfalls);
}

/* Returns an array that is true for each VM whose UUID is in the list. The caller frees it. */
static bool *mark_listed(const struct model *m, const json_t *uuids)
{
    bool *listed = xcalloc((size_t)m->n_vms + 1, sizeof *listed);
    for (size_t i = 0; i < json_array_size(uuids); i++) {
        int v = model_find_vm(m, json_string_value(json_array_get(uuids, i)));
        if (v >= 0)
            listed[v] = true;
    }
    return listed;
}

/* Treats running migrations as finished and drops reservations, which do not block a restart. */
static struct model *settled(struct model *m)
{
    _cleanup_(freep) int *at = xcalloc((size_t)m->n_vms + 1, sizeof *at);
    for (int v = 0; v < m->n_vms; v++) {
        struct model_vm *vm = &m->vms[v];
        at[v] = vm->in_flight && vm->host != MODEL_NONE ? vm->in_flight_to : MODEL_NONE;
        vm->in_flight = false;
    }
    m->n_reservations = 0;
    return applied_new(m, at);
}

static void check_init(struct check *c, const struct plan_request *request, struct model *m)
{
    size_t n = (size_t)MAX(m->n_vms, m->n_hosts) + 1;
    c->m = settled(m);
    c->restarts = mark_listed(m, request->vms);
    c->host_cpu = mark_listed(m, request->host_cpu);
    c->all = memset(xmalloc(n), true, n);
    c->definitions = xcalloc(n, sizeof(const struct model_vm *));
    for (int i = 0; i < m->n_definitions; i++) {
        int v = model_find_vm(m, m->definitions[i].id);
        if (v >= 0)
            c->definitions[v] = &m->definitions[i];
    }
    c->obstacles = request->obstacles;
    c->shortfalls = json_array();
    for (const struct model_host *h = c->m->hosts; h < c->m->hosts + c->m->n_hosts; h++)
        if (h->voter == TRI_YES && h->state == HOST_STANDBY) /* the quorum needs it */
            c->awaited = h;
    for (int v = 0; v < m->n_vms; v++)
        c->restarts[v] = (c->restarts[v] || request->vms == NULL) && vm_takes_resources(&m->vms[v]);
}

/* ---- one host ---- */

/* Returns a host other than `failed` that only an operator can return to service, or NULL. */
static const struct model_host *find_closed_host(const struct model *m, int failed)
{
    for (int h = 0; h < m->n_hosts; h++) {
        enum host_state state = m->hosts[h].state;
        bool stays_in_standby =
            state == HOST_STANDBY && !sleeping_reserve_host_qualifies(&m->hosts[h]);
        if (h != failed && (stays_in_standby || state == HOST_CORDONED || state == HOST_DRAINING ||
                            state == HOST_MAINTENANCE))
            return &m->hosts[h];
    }
    return NULL;
}

/* Removes the advice that applies only to migrations: a restart cannot copy or accept losses. */
static json_t *advice_for_restart(const char *advice)
{
    static const char copy[] = "use --copy-storage, or ";
    if (strncmp(advice, copy, strlen(copy)) == 0)
        advice += strlen(copy);
    const char *loss = strstr(advice, ", or use --accept-loss");
    _cleanup_(freep) char *text = xstrdup(advice);
    if (loss != NULL)
        text[loss - advice] = '\0';
    return planning_sanitize_text(text);
}

static json_t *remedy_for(const struct model *m, int failed, const struct fit_refusal *why)
{
    const struct model_host *closed = find_closed_host(m, failed);
    bool lacks_capacity = why->code == FIT_MEMORY || why->code == FIT_VCPUS ||
                          why->code == FIT_HOST_STATE || why->code == FIT_NO_HOST;
    if (!lacks_capacity)
        return advice_for_restart(why->relax);
    if (closed == NULL)
        return json_string("add a host, or shut down or shrink other VMs");
    if (closed->state == HOST_STANDBY && closed->can_wake == TRI_YES)
        return json_sprintf("add a host, or wake %s, which is no reserve because %s", closed->name,
                            closed->reserve_obstacle);
    if (closed->state == HOST_STANDBY)
        return json_sprintf("add a host, or wake %s yourself, because no restart would wake it",
                            closed->name);
    if (closed->state == HOST_CORDONED)
        return json_sprintf("add a host, or run: %s",
                            SHELL("skein host uncordon %s", closed->name));
    return json_sprintf("add a host, or return %s to service: %s", closed->name,
                        SHELL("skein restore %s", closed->name));
}

/* Returns why the VM cannot restart, as a new {"code", "reason", "remedy"}, or NULL if it can. */
static json_t *explain(const struct check *c, const struct recovery *r, int v)
{
    const struct model_vm *vm = &c->m->vms[v];
    const json_t *obstacle = json_object_get(c->obstacles, vm->id);
    struct fit_refusal why;
    if (c->definitions[v] != NULL && r->to[v] != MODEL_NONE)
        return NULL; /* the search has checked all needs of the definition */
    if (json_is_object(obstacle))
        return json_deep_copy(obstacle);
    if (r->to[v] != MODEL_NONE)
        return NULL;
    recovery_explain_why_vm_stays_down(r, v, &why);
    return json_pack("{s:s, s:o, s:o}", "code", fit_code_name(why.code), "reason",
                     planning_sanitize_text(why.message), "remedy",
                     remedy_for(c->m, vm->host, &why));
}

static void add_shortfall(struct check *c, const struct recovery *r, int v)
{
    const struct model_vm *vm = &c->m->vms[v];
    json_t *shortfall = explain(c, r, v);
    if (shortfall == NULL)
        return;
    json_object_update_new(shortfall,
                           json_pack("{s:s, s:s, s:s?}", "host", c->m->hosts[vm->host].name, "vm",
                                     vm_label(vm), "uuid", vm->uuid));
    json_array_append_new(c->shortfalls, shortfall);
}

static void take_needs(struct model_vm *vm, const struct model_vm *definition)
{
    vm->vcpus = definition->vcpus;
    vm->memory_mib = definition->memory_mib;
    vm->hugepages_kib = definition->hugepages_kib;
    vm->machine = definition->machine;
    vm->cpu_model = definition->cpu_model;
    vm->cpu_features = definition->cpu_features;
    vm->cpu_without = definition->cpu_without;
    vm->storage = definition->storage;
    vm->networks = definition->networks;
    vm->needs = definition->needs;
    vm->n_needs = definition->n_needs;
    vm->devices = definition->devices;
    vm->n_devices = definition->n_devices;
}

/* Models the VM as down, in the same way as the leader (agent/core/restart/restart_snapshot.c). */
static void assume_down(const struct check *c, int v)
{
    struct model_vm *vm = &c->m->vms[v];
    if (!c->restarts[v])
        vm->state = VM_STOPPED;
    if (c->definitions[v] != NULL)
        take_needs(vm, c->definitions[v]);
    /* The leader appends a need for each host with an old definition, which a restart replaces. */
    while (vm->n_needs > 0 && starts_with(vm->needs[vm->n_needs - 1].kind, "stale/"))
        vm->n_needs--;
    vm->memory_used_mib = vm->memory_mib;
    vm->dirty_mib_s = QUANTITY_UNKNOWN;
    vm->max_downtime_ms = QUANTITY_UNKNOWN;
    if (c->host_cpu[v] || processor_is_hosts(vm->cpu_model)) {
        vm->cpu_model = NULL;
        vm->cpu_features = vm->cpu_without = (struct model_strings){0};
    }
}

/* A forecast wakes all hosts at once, so only a second search shows whether it needs them. */
static int find_awaited_host(struct check *c, struct recovery_problem problem,
                             const struct recovery *with_wakes, struct err *err)
{
    _cleanup_(recovery_done) struct recovery without = {0};
    const struct model_host *slowest = NULL;
    for (int h = 0; h < c->m->n_hosts; h++) {
        const struct model_host *host = &c->m->hosts[h];
        if (with_wakes->wake[h] && (slowest == NULL || host->wake_seconds > slowest->wake_seconds))
            slowest = host;
    }
    if (slowest == NULL)
        return 0;
    problem.may_wake = problem.may_migrate = NULL;
    if (recovery_plan_restarts(&problem, &without, err) < 0)
        return -(int)err->code;
    if (without.n_missing > with_wakes->n_missing)
        c->awaited = slowest;
    return 0;
}

static int check_host(struct check *c, int host, struct err *err)
{
    struct model_host *h = &c->m->hosts[host];
    _cleanup_(recovery_done) struct recovery r = {0};
    _cleanup_(freep) struct model_vm *saved = xcalloc((size_t)h->n_vms + 1, sizeof *saved);
    const struct recovery_problem problem = {.model = c->m,
                                             .sources = &host,
                                             .n_sources = 1,
                                             .may_wake = c->all,
                                             .may_migrate = c->all,
                                             .is_forecast = true};
    for (int k = 0; k < h->n_vms; k++) {
        saved[k] = c->m->vms[h->vms[k]];
        assume_down(c, h->vms[k]);
    }
    const char *qemu = TAKE_PTR(h->qemu); /* only a migration depends on the source's version */
    int rc = recovery_plan_restarts(&problem, &r, err);
    if (rc == 0 && c->awaited == NULL)
        rc = find_awaited_host(c, problem, &r, err);
    h->qemu = qemu;
    c->hard_hosts += r.n_missing > 0 || r.room != NULL;
    for (int k = 0; k < h->n_vms; k++) {
        int v = h->vms[k];
        c->m->vms[v] = saved[k];
        if (rc == 0 && c->restarts[v])
            add_shortfall(c, &r, v);
    }
    return rc;
}

/* ---- groups of hosts ---- */

struct load {
    int host;
    int64_t mib;
    int group;       /* GROUPS_MAX: none */
    bool is_checked; /* in its group */
};

/* Returns true if a restart's host can depend on where the VMs of another failed host are. A
 * failed host takes no VMs, so a rule that only keeps VMs off one host does not. */
static bool links_hosts(const struct model_rule *rule)
{
    if (!rule->must || rule->type == RULE_RUN_ON || rule->type == RULE_NOT_ON ||
        rule->type == RULE_KEEP)
        return false;
    bool keeps_apart = rule->type == RULE_ANTI_AFFINITY || rule->type == RULE_SEPARATE ||
                       rule->type == RULE_EXCLUSIVE;
    return !keeps_apart || rule->scope != SCOPE_HOST;
}

static bool has_vm_on(const struct model *m, const struct model_rule *rule, int host)
{
    for (int i = 0; i < rule->n_vms; i++)
        if (m->vms[rule->vms[i]].host == host)
            return true;
    return false;
}

/* Deals the hosts out to the groups, so that no rule links two hosts of one group. */
static void assign_groups(const struct model *m, struct load *loads, int n)
{
    /* For each rule, the groups that have one of its VMs. */
    _cleanup_(freep) uint64_t *used = xcalloc((size_t)m->n_rules + 1, sizeof *used);
    _cleanup_(freep) int *own = xcalloc((size_t)m->n_rules + 1, sizeof *own);
    for (int i = 0; i < n; i++) {
        uint64_t closed = 0;
        int n_own = 0, group = GROUPS_MAX;
        for (int r = 0; r < m->n_rules; r++) {
            if (links_hosts(&m->rules[r]) && has_vm_on(m, &m->rules[r], loads[i].host)) {
                own[n_own++] = r;
                closed |= used[r];
            }
        }
        for (int k = 0; k < GROUPS_MAX && group == GROUPS_MAX; k++) {
            int candidate = k < GROUPS ? (i + k) % GROUPS : k;
            if ((closed >> candidate & 1) == 0)
                group = candidate;
        }
        loads[i].group = group;
        for (int k = 0; k < n_own && group < GROUPS_MAX; k++)
            used[own[k]] |= UINT64_C(1) << group;
    }
}

static bool restarts_all_vms(const struct check *c, const struct recovery *r, int host)
{
    const struct model_host *h = &c->m->hosts[host];
    for (int k = 0; k < h->n_vms; k++)
        if (c->restarts[h->vms[k]] && r->to[h->vms[k]] == MODEL_NONE)
            return false;
    return true;
}

/* Fails all hosts of the group at once. If a host's VMs restart then, they restart on the same
 * hosts if it fails alone. The opposite does not hold, so the other hosts stay unchecked. */
static int check_group(struct check *c, struct load *loads, int n, int group, struct err *err)
{
    _cleanup_(freep) int *sources = xcalloc((size_t)n, sizeof *sources);
    _cleanup_(recovery_done) struct recovery r = {0};
    struct recovery_problem problem = {.sources = sources, .is_forecast = true, .is_greedy = true};
    for (int i = 0; i < n; i++)
        if (loads[i].group == group)
            sources[problem.n_sources++] = loads[i].host;
    if (problem.n_sources == 0)
        return 0;

    struct check failed = *c;
    _cleanup_(model_freep) struct model *m = failed.m = applied_new(c->m, NULL);
    for (int i = 0; i < problem.n_sources; i++) {
        struct model_host *h = &m->hosts[sources[i]];
        h->qemu = NULL;
        for (int k = 0; k < h->n_vms; k++)
            assume_down(&failed, h->vms[k]);
    }
    problem.model = m;
    if (recovery_plan_restarts(&problem, &r, err) < 0)
        return -(int)err->code;

    for (int i = 0; i < n; i++) {
        const struct model_host *h = &c->m->hosts[loads[i].host];
        if (loads[i].group != group || !restarts_all_vms(c, &r, loads[i].host))
            continue;
        loads[i].is_checked = true;
        for (int k = 0; k < h->n_vms; k++)
            if (c->restarts[h->vms[k]]) /* it can still have an obstacle */
                add_shortfall(c, &r, h->vms[k]);
    }
    return 0;
}

/* ---- all hosts ---- */

static int by_load(const void *a, const void *b)
{
    const struct load *x = a, *y = b;
    if (x->mib != y->mib)
        return x->mib > y->mib ? -1 : 1;
    return x->host - y->host;
}

/* Checks the fullest hosts first, within a limit on the effort. Returns how many it has checked. */
static int check_hosts(struct check *c, const struct plan_request *request, struct load *loads,
                       int n, struct err *err)
{
    int checked = 0, searches = n;
    if (!request->every_host)
        searches = MAX(SEARCHES_TIMES_VMS / MAX(c->m->n_vms, 1), SEARCHES_MIN);
    if (!request->every_host && n > 2 * GROUPS) {
        assign_groups(c->m, loads, n);
        for (int group = 0; group < GROUPS_MAX; group++)
            if (check_group(c, loads, n, group, err) < 0)
                return -(int)err->code;
    }
    bool only_warns = request->kind == PLAN_KIND_DRAIN && request->restored == NULL;
    for (int i = 0; i < n; i++) {
        if (only_warns && c->hard_hosts == HARD_HOSTS_FOR_WARNING)
            searches = 0;
        if (!loads[i].is_checked && searches > 0) {
            if (check_host(c, loads[i].host, err) < 0)
                return -(int)err->code;
            loads[i].is_checked = true;
            searches--;
        }
        checked += loads[i].is_checked;
    }
    return checked;
}

int planning_simulate_ha_restarts(const struct plan_request *request, struct model *m,
                                  const json_t *hosts, json_t **ret, struct err *err)
{
    _cleanup_(check_done) struct check c = {0};
    _cleanup_(freep) struct load *loads = xcalloc((size_t)m->n_hosts + 1, sizeof *loads);
    int n = 0;
    check_init(&c, request, m);
    for (int h = 0; h < m->n_hosts; h++) {
        const struct model_host *host = &c.m->hosts[h];
        if (hosts != NULL && !json_list_contains(hosts, host->name))
            continue;
        loads[n] = (struct load){.host = h};
        for (int k = 0; k < host->n_vms; k++)
            if (c.restarts[host->vms[k]])
                loads[n].mib += MAX(m->vms[host->vms[k]].memory_mib, (int64_t)1);
        n += loads[n].mib > 0;
    }
    qsort(loads, (size_t)n, sizeof *loads, by_load);
    int checked = check_hosts(&c, request, loads, n, err);
    if (checked < 0)
        return checked;
    *ret = json_pack("{s:b, s:i, s:i, s:O}", "sufficient",
                     checked == n && json_array_size(c.shortfalls) == 0, "hosts", n,
                     "hosts_checked", checked, "shortfalls", c.shortfalls);
    if (checked < n)
        json_object_set_new(*ret, "hosts_unchecked", json_integer(n - checked));
    if (c.awaited != NULL)
        json_object_set_new(*ret, "waits_for",
                            json_pack("{s:s, s:I}", "host", c.awaited->name, "wake_seconds",
                                      (json_int_t)MAX(c.awaited->wake_seconds, (int64_t)0)));
    return 0;
}

int planning_handle_ha_simulation_request(const struct planning *p, json_t **ret, struct err *err)
{
    _cleanup_(model_freep) struct model *m = planning_copy_model(p->model);
    json_t *outcome = NULL;
    if (planning_simulate_ha_restarts(p->request, m, p->request->hosts, &outcome, err) < 0)
        return -(int)err->code;
    *ret = planning_make_result_from_outcome(outcome);
    return 0;
}
