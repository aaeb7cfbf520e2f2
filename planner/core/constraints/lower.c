#include "planner/core/constraints/lower.h"

#include <string.h>

#include "planner/core/constraints/destinations.h"
#include "planner/core/constraints/drawbacks.h"
#include "planner/core/constraints/kept_room.h"
#include "planner/core/constraints/lower_classes.h"
#include "planner/core/constraints/lower_pools.h"
#include "planner/core/constraints/physical_memory.h"
#include "planner/core/model/prefetch.h"
#include "planner/core/search/kinds.h"
#include "proto/base/util.h"

/* With this factor a should rule outweighs the whole range of a score ten times. */
#define LAST_RESORT 50

/* ---- resources ---- */

static int page_resource(struct lower *l, int64_t kib)
{
    struct instance *in = &l->in;
    for (int r = LOWER_PAGES; r < in->n_resources; r++)
        if (l->page_kib[r] == kib)
            return r;
    if (in->n_resources + l->p->n_limits == INSTANCE_RESOURCES_MAX)
        return -1;
    l->page_kib[in->n_resources] = kib;
    return in->n_resources++;
}

/* What is not known counts as all that it may take: a bound for soft terms only, hard ones refuse.
 */
static int64_t used_cores(const struct model_vm *vm)
{
    if (vm->cpu_used_cores != QUANTITY_UNKNOWN)
        return vm->cpu_used_cores;
    return vm->vcpus == QUANTITY_UNKNOWN ? 0 : sat_mul(vm->vcpus, 1000);
}

/* Only notes a page size, which widen_demands() then adds. */
static void set_demand(struct lower *l, int v)
{
    const struct model_vm *vm = &l->m->vms[v];
    int64_t *d = &l->in.demand[(size_t)v * LOWER_PAGES];
    if (fit_hugepages(vm) > 0)
        page_resource(l, vm->hugepages_kib);
    else if (vm->memory_mib != QUANTITY_UNKNOWN)
        d[LOWER_MEMORY] = vm->memory_mib;
    d[LOWER_VCPUS] = MAX(vm->vcpus, 0);
    d[LOWER_CPU] = used_cores(vm);
    if (l->p->vm_load != NULL && l->p->vm_load[v] != QUANTITY_UNKNOWN)
        d[LOWER_LOAD] = l->p->vm_load[v];
    if (vm->local_disk_mib != QUANTITY_UNKNOWN)
        d[LOWER_DISK] = vm->local_disk_mib;
}

static int64_t free_pages(const struct model_host *h, int64_t kib)
{
    for (int i = 0; i < h->n_hugepages; i++)
        if (h->hugepages[i].size_kib == kib)
            return known_or_zero(h->hugepages[i].free);
    return 0;
}

static bool same_storage(const struct model *m, const struct model_vm *a, const struct model_vm *b)
{
    if (a->n_files != b->n_files)
        return false;
    for (int i = 0; i < a->n_files; i++)
        if (a->files[i].directory != b->files[i].directory || a->files[i].pool != b->files[i].pool)
            return false;
    if (m->hosts[a->host].site != m->hosts[b->host].site || a->storage.n != b->storage.n)
        return false;
    if (a->storage.n == 0) /* the lists may then be NULL */
        return true;
    return memcmp(a->storage.items, b->storage.items,
                  (size_t)a->storage.n * sizeof *a->storage.items) == 0;
}

/* Records the VM in l->disk_kinds unless a VM with the same storages and disk directories is
 * already listed. Such VMs have the same possible destinations for a disk copy. */
static void add_disk_kind(struct lower *l, int v)
{
    const struct model *m = l->m;
    bool is_new =
        m->vms[v].local_disk_mib > 0 && fit_has_local_disk(&m->vms[v], &m->hosts[m->vms[v].host]);
    for (int k = 0; is_new && k < l->n_disk_kinds; k++)
        is_new = !same_storage(m, &m->vms[v], &m->vms[l->disk_kinds[k]]);
    if (is_new)
        l->disk_kinds[l->n_disk_kinds++] = v;
}

/* What ran on a lost host is nowhere. */
static bool is_lost(const struct planner_problem *p, int vm)
{
    return p->mode == PLANNER_RESTART &&
           ARRAY_CONTAINS(p->sources, p->n_sources, p->model->vms[vm].host);
}

/* LOWER_RESIDENT counts what VMs occupy now, but they take more on arrival (arrival_memory.h).
 * This resource sums that over a plan. A VM that grows frees less than its demand when it leaves,
 * so departures then make no room. */
static void add_arrival_resource(struct lower *l)
{
    struct instance *in = &l->in;
    int64_t most_growth_mib = -1;
    for (int v = 0; v < in->n_vms; v++)
        if (l->runs[v])
            most_growth_mib = MAX(most_growth_mib, l->m->vms[v].memory_growth_mib);
    if (most_growth_mib < 0 || in->n_resources + l->p->n_limits == INSTANCE_RESOURCES_MAX)
        return;
    l->arrival_resource = in->n_resources++;
    in->resource[l->arrival_resource].transient = most_growth_mib > 0;
}

/* Only the VMs that earlier rounds of the plan have moved to the host have grown. */
static int64_t get_arrival_capacity(const struct lower *l, int host)
{
    const struct model_host *h = &l->m->hosts[host];
    int64_t capacity = inst_capacity(&l->in, host)[LOWER_RESIDENT];
    for (int i = 0; i < h->n_vms; i++) {
        const int64_t *demand = inst_demand(&l->in, h->vms[i]);
        if (l->m->vms[h->vms[i]].home == host)
            capacity += demand[l->arrival_resource] - demand[LOWER_RESIDENT];
    }
    return capacity;
}

/* Extends the demand array to all resources, and sets the demands for huge pages and pools. */
static void widen_demands(struct lower *l)
{
    struct instance *in = &l->in;
    const int64_t *narrow = in->demand;
    size_t n = (size_t)in->n_resources;
    in->demand = arena_array(&l->arena, (size_t)in->n_vms * n, sizeof *in->demand);
    for (int v = 0; v < in->n_vms; v++) {
        const struct model_vm *vm = &l->m->vms[v];
        int64_t *d = &in->demand[(size_t)v * n];
        memcpy(d, &narrow[(size_t)v * LOWER_PAGES], LOWER_PAGES * sizeof *d);
        lower_set_vm_storage_pool_demand(l, vm, d);
        if (l->runs[v] && l->arrival_resource >= 0)
            d[l->arrival_resource] = physical_memory_get_vm_arrival_mib(vm);
        if (!l->runs[v] || d[LOWER_MEMORY] != 0 || fit_hugepages(vm) <= 0)
            continue;
        int pages = page_resource(l, vm->hugepages_kib);
        if (pages >= 0)
            d[pages] = fit_hugepages(vm);
    }
}

/* Reads each VM only once, because a large cluster's VMs do not fit into the CPU's cache. */
static void survey_vms(struct lower *l)
{
    const struct model *m = l->m;
    struct instance *in = &l->in;
    size_t n = (size_t)m->n_vms;
    struct class_table classes;
    bool overcommits = physical_least_available_mib(m) != INT64_MAX;
    in->n_resources = LOWER_PAGES;
    in->demand = arena_array(&l->arena, n * LOWER_PAGES, sizeof *in->demand);
    in->initial = arena_array(&l->arena, n, sizeof *in->initial);
    l->runs = arena_array(&l->arena, n, sizeof *l->runs);
    l->arrives = arena_array(&l->arena, n, sizeof *l->arrives);
    l->disk_kinds = arena_array(&l->arena, n, sizeof *l->disk_kinds);
    l->numa_vms = arena_array(&l->arena, n, sizeof *l->numa_vms);
    l->resident_at_home = arena_array(&l->arena, (size_t)m->n_hosts + 1, sizeof(int64_t));
    l->has_drawbacks = drawbacks_are_possible(m);
    lower_classes_begin(l, &classes);
    for (int v = 0; v < m->n_vms; v++) {
        const struct model_vm *vm = &m->vms[v];
        prefetch_vm(m, v);
        l->runs[v] = vm->host != MODEL_NONE && vm_takes_resources(vm);
        in->initial[v] = l->runs[v] && !is_lost(l->p, v) ? vm->host : -1;
        if (!l->runs[v])
            continue;
        l->arrives[v] =
            vm->in_flight && vm->in_flight_to != MODEL_NONE && vm->in_flight_to != vm->host;
        set_demand(l, v);
        if (overcommits) {
            in->demand[(size_t)v * LOWER_PAGES + LOWER_RESIDENT] =
                physical_memory_get_vm_resident_mib(vm);
            l->resident_at_home[vm->home] += physical_memory_get_vm_resident_mib(vm);
        }
        l->has_drawbacks |= vm->dedicated_cpus != NULL || vm->n_files > 0;
        add_disk_kind(l, v);
        lower_classes_add(l, &classes, v);
        if (vm->numa_nodes > 0)
            l->numa_vms[l->n_numa_vms++] = v;
    }
    lower_classes_end(l, &classes);
    l->arrival_resource = -1;
    if (overcommits && l->p->mode != PLANNER_RESTART)
        add_arrival_resource(l);
    lower_add_storage_pool_resources(l);
    l->first_limit = in->n_resources;
    in->n_resources += l->p->n_limits;
    if (in->n_resources > LOWER_PAGES)
        widen_demands(l);
}

/* The least of the storages that disks would be copied to: enough for whichever it is. */
static int64_t free_disk(const struct lower *l, const struct model_host *h)
{
    int64_t least = INT64_MAX;
    for (int k = 0; k < l->n_disk_kinds; k++) {
        const struct model_storage *s = fit_copy_target(l->m, &l->m->vms[l->disk_kinds[k]], h);
        if (s != NULL)
            least = MIN(least, lower_get_usable_space_mib(l, s, LOWER_DISK));
    }
    return least == INT64_MAX ? 0 : least;
}

/* The load that fits besides what is there, in the VMs' own measure. */
static int64_t load_room(const struct planner_problem *p, int host)
{
    if (p->vm_load == NULL || p->host_room == NULL)
        return LOWER_PLENTY;
    int64_t room = p->host_room[host];
    if (room == QUANTITY_UNKNOWN || room < 0)
        return 0;
    if (p->host_gain == NULL)
        return room;
    int64_t gain = p->host_gain[host];
    return gain == QUANTITY_UNKNOWN || gain <= 0 ? 0 : sat_mul(room, 1000) / gain;
}

static void set_capacity(struct lower *l, int host)
{
    const struct model_host *h = &l->m->hosts[host];
    struct instance *in = &l->in;
    int64_t *c = &in->capacity[(size_t)host * (size_t)in->n_resources];
    int64_t there[INSTANCE_RESOURCES_MAX] = {0};
    for (int i = 0; i < h->n_vms; i++)
        for (int r = 0; r < in->n_resources; r++)
            there[r] += inst_demand(in, h->vms[i])[r];
    c[LOWER_MEMORY] = known_or_zero(host_memory_for_vms_mib(h));
    c[LOWER_RESIDENT] =
        MIN(physical_memory_get_host_capacity_mib(h, l->resident_at_home[host]), LOWER_PLENTY);
    c[LOWER_VCPUS] = known_or_zero(host_vcpus(h));
    c[LOWER_CPU] = l->p->mode == PLANNER_CONSOLIDATE
                       ? known_or_zero(h->cores) * lower_safety_pct(l->p) / 100
                       : LOWER_PLENTY;
    c[LOWER_LOAD] = sat_add(load_room(l->p, host), there[LOWER_LOAD]);
    c[LOWER_DISK] = sat_add(free_disk(l, h), there[LOWER_DISK]);
    for (int r = LOWER_PAGES; r < l->first_pool; r++)
        c[r] = free_pages(h, l->page_kib[r]) + there[r];
    if (l->arrival_resource >= 0)
        c[l->arrival_resource] = get_arrival_capacity(l, host);
    for (int r = l->first_pool; r < l->first_limit; r++)
        c[r] = sat_add(lower_get_storage_pool_free_mib(l, h, r), there[r]);
}

static void promise(struct lower *l, int host, size_t r, int64_t amount)
{
    size_t at = (size_t)host * (size_t)l->in.n_resources + r;
    l->in.capacity[at] -= amount;
    l->promised[at] += amount;
}

/* What is promised to arrivals already under way takes room as if it were there. */
static void subtract_promises(struct lower *l)
{
    const struct model *m = l->m;
    size_t n = (size_t)l->in.n_resources;
    for (int v = 0; v < m->n_vms; v++) {
        for (size_t r = 0; l->arrives[v] && r < n; r++)
            if (r != LOWER_CPU)
                promise(l, m->vms[v].in_flight_to, r, l->in.demand[(size_t)v * n + r]);
    }
    for (int i = 0; i < m->n_reservations; i++) {
        const struct model_reservation *x = &m->reservations[i];
        if (x->vm != MODEL_NONE && m->vms[x->vm].in_flight && m->vms[x->vm].in_flight_to == x->host)
            continue;
        promise(l, x->host, LOWER_MEMORY, known_or_zero(x->memory_mib));
        promise(l, x->host, LOWER_VCPUS, known_or_zero(x->vcpus));
    }
}

static void subtract_kept_room(struct lower *l)
{
    const struct model *m = l->m;
    if (!kept_room_binds(l->p))
        return;
    for (int v = 0; v < m->n_vms; v++) {
        if (!kept_room_is_for(m, v))
            continue;
        promise(l, m->vms[v].host, LOWER_MEMORY, known_or_zero(m->vms[v].memory_mib));
        promise(l, m->vms[v].host, LOWER_VCPUS, known_or_zero(m->vms[v].vcpus));
    }
}

static void set_safety(struct lower *l, const struct planner_weights *w)
{
    struct instance *in = &l->in;
    int64_t pct = lower_safety_pct(l->p);
    for (int h = 0; h < in->n_hosts; h++) {
        size_t base = (size_t)h * (size_t)in->n_resources;
        for (int r = 0; r < in->n_resources; r++)
            in->safety[base + (size_t)r] = LOWER_PLENTY;
        int64_t cores = known_or_zero(l->m->hosts[h].cores);
        in->safety[base + LOWER_CPU] = cores * pct / 100;
        in->safety[base + LOWER_MEMORY] = in->capacity[base + LOWER_MEMORY] * pct / 100;
    }
    in->resource[LOWER_CPU].load_weight = w->overload;
    in->resource[LOWER_MEMORY].load_weight = w->overload;
    in->resource[LOWER_DISK].transient = true;
    for (int r = l->first_pool; r < l->first_limit; r++)
        in->resource[r].transient = true;
}

/* ---- domains and rules ---- */

static size_t path_prefix(const char *path, int64_t level)
{
    size_t n = strlen(path);
    if (level == QUANTITY_UNKNOWN)
        return n;
    for (size_t i = 0; i < n; i++)
        if (path[i] == '/' && --level == 0)
            return i;
    return n;
}

/* Domains at a level; hosts without one are their own. */
static int add_scope(struct lower *l, int64_t level)
{
    struct instance *in = &l->in;
    struct arena names = {0};
    struct intern table = {.arena = &names};
    int *domain = arena_array(&l->arena, (size_t)in->n_hosts, sizeof *domain);
    for (int h = 0; h < in->n_hosts; h++) {
        const char *path = l->m->hosts[h].failure_domain;
        if (path != NULL)
            domain[h] = intern_number(&table, path, path_prefix(path, level));
        else /* the index contains a zero byte, so it differs from every path */
            domain[h] = intern_number(&table, &h, sizeof h);
    }
    in->domain[in->n_scopes] = domain;
    in->n_domains[in->n_scopes] = (int)table.n;
    intern_done(&table);
    arena_done(&names);
    return in->n_scopes++;
}

#define SCOPES_MAX 16

/* Finds or adds the rule's scope. levels[scope] is its failure domain level; scope 0 is hosts. */
static int find_scope(struct lower *l, int64_t *levels, const struct model_rule *r)
{
    if (r->scope == SCOPE_HOST)
        return 0;
    for (int scope = 1; scope < l->in.n_scopes; scope++)
        if (levels[scope] == r->level)
            return scope;
    if (l->in.n_scopes == SCOPES_MAX) /* deeper than any real tree: all levels */
        return 1;
    levels[l->in.n_scopes] = r->level;
    return add_scope(l, r->level);
}

static int add_set(struct lower *l, const int *vms, int n, int scope)
{
    struct instance *in = &l->in;
    int *members = arena_array(&l->arena, (size_t)n, sizeof *members);
    int count = 0;
    for (int i = 0; i < n; i++)
        if (l->runs[vms[i]])
            members[count++] = vms[i];
    in->sets[in->n_sets] = (struct inst_set){.members = members, .n = count, .scope = scope};
    return in->n_sets++;
}

static void add_rule(struct lower *l, int origin, enum inst_kind kind, int set, int other,
                     int64_t soft_weight)
{
    const struct model_rule *r = &l->m->rules[origin];
    struct instance *in = &l->in;
    bool bounded = rule_type_info(r->type)->needs == NEEDS_MAXIMUM;
    in->rules[in->n_rules++] = (struct inst_rule){
        .kind = kind,
        .hard = r->must || (l->p->should == PLANNER_SHOULD_KEEP && lower_rule_is_firm(r)),
        .set = set,
        .other = other,
        .minimum = MIN(known_or_zero(r->minimum), in->sets[set].n),
        .maximum = bounded ? r->maximum : 1,
        .weight = sat_mul(soft_weight, r->weight) / 1000,
        .origin = origin,
    };
}

static const enum inst_kind kind_of_type[] = {

#define X(name, text, kind, scope, needs) [RULE_##name] = INST_##kind,
    RULE_TYPES(X)
#undef X
};

static void lower_rule(struct lower *l, int i, int64_t *levels, int64_t soft_weight)
{
    const struct model_rule *r = &l->m->rules[i];
    const struct inst_rule shape = {.kind = kind_of_type[r->type]};
    if (shape.kind == INST_PLACE)
        return;
    bool of_hosts = kind_of(&shape)->of_hosts, two_sets = kind_of(&shape)->two_sets;
    int scope = of_hosts ? 0 : find_scope(l, levels, r);
    if (r->n_vms < (of_hosts ? 1 : 2))
        return;
    int n_first = r->type == RULE_SEPARATE ? r->n_first : 1;
    int set = add_set(l, r->vms, two_sets ? n_first : r->n_vms, scope);
    if (l->in.sets[set].n == 0) {
        l->in.n_sets--;
        return;
    }
    int other = two_sets ? add_set(l, r->vms + n_first, r->n_vms - n_first, scope) : -1;
    add_rule(l, i, shape.kind, set, other, soft_weight);
}

static void lower_rules(struct lower *l, int64_t soft_weight)
{
    struct instance *in = &l->in;
    size_t n = (size_t)l->m->n_rules;
    in->domain = arena_array(&l->arena, SCOPES_MAX + 1, sizeof *in->domain);
    in->n_domains = arena_array(&l->arena, SCOPES_MAX + 1, sizeof *in->n_domains);
    in->domain[0] = arena_array(&l->arena, (size_t)in->n_hosts, sizeof(int));
    for (int h = 0; h < in->n_hosts; h++)
        in->domain[0][h] = h;
    in->n_domains[0] = in->n_hosts;
    in->n_scopes = 1;
    in->sets = arena_array(&l->arena, 2 * n, sizeof *in->sets);
    in->rules = arena_array(&l->arena, n, sizeof *in->rules);
    int64_t levels[SCOPES_MAX] = {0};
    for (int i = 0; i < l->m->n_rules; i++)
        lower_rule(l, i, levels, soft_weight);
}

/* ---- rules of placement: a VM and hosts, no other VM ---- */

/* A wish to stay is one about hosts too. */
static bool is_indexed(const struct model_rule *r, bool must)
{
    return r->must == must &&
           (rule_type_info(r->type)->needs == NEEDS_HOSTS || (!must && r->type == RULE_KEEP));
}

static void index_place_rules(struct lower *l, bool must, int **ret_first, int **ret_rules)
{
    const struct model *m = l->m;
    int *first = arena_array(&l->arena, (size_t)m->n_vms + 2, sizeof *first);
    for (int i = 0; i < m->n_rules; i++)
        if (is_indexed(&m->rules[i], must))
            for (int k = 0; k < m->rules[i].n_vms; k++)
                first[m->rules[i].vms[k] + 1]++;
    for (int v = 0; v < m->n_vms; v++)
        first[v + 1] += first[v];
    int *list = arena_array(&l->arena, (size_t)first[m->n_vms], sizeof *list);
    _cleanup_(freep) int *fill = xmemdup(first, ((size_t)m->n_vms + 1) * sizeof *first);
    for (int i = 0; i < m->n_rules; i++)
        if (is_indexed(&m->rules[i], must))
            for (int k = 0; k < m->rules[i].n_vms; k++)
                list[fill[m->rules[i].vms[k]]++] = i;
    *ret_first = first;
    *ret_rules = list;
}

static void mark_rule_hosts(struct lower *l)
{
    const struct model *m = l->m;
    l->rule_host = arena_array(&l->arena, (size_t)m->n_rules, sizeof *l->rule_host);
    for (int i = 0; i < m->n_rules; i++) {
        if (m->rules[i].n_hosts > 0)
            l->rule_host[i] = arena_array(&l->arena, (size_t)m->n_hosts, 1);
        for (int k = 0; k < m->rules[i].n_hosts; k++)
            l->rule_host[i][m->rules[i].hosts[k]] = 1;
    }
}

bool lower_rule_forbids(const struct lower *l, int rule, int host)
{
    bool named = l->rule_host[rule] != NULL && l->rule_host[rule][host] != 0;
    return l->m->rules[rule].type == RULE_RUN_ON ? !named : named;
}

int lower_place_rule(const struct lower *l, int vm, int host)
{
    for (int i = l->place_rule_first[vm]; i < l->place_rule_first[vm + 1]; i++)
        if (lower_rule_forbids(l, l->place_rule[i], host))
            return l->place_rule[i];
    return MODEL_NONE;
}

/* ---- is the pair allowed, and what does it cost? ---- */

static bool load_is_known(const struct lower *l, int vm, int host)
{
    const struct planner_problem *p = l->p;
    if (p->vm_load == NULL || p->host_room == NULL)
        return true;
    return p->vm_load[vm] != QUANTITY_UNKNOWN && p->host_room[host] != QUANTITY_UNKNOWN;
}

static bool allowed(void *ctx, int vm, int host)
{
    struct lower *l = ctx;
    if (l->movable[vm] != FIT_OK || !load_is_known(l, vm, host) ||
        !lower_class_allows(l, vm, host) || lower_unknown_limit(l->p, vm, host) != NULL ||
        lower_kept_wish(l, vm, host) != MODEL_NONE || lower_is_return(l, vm, host))
        return false;
    if (l->p->trades_calm_vms != NULL && destinations_source_refuses(l, vm, host))
        return false;
    if (l->has_drawbacks && lower_drawback_forbids(l, vm, host))
        return false;
    if (l->n_disk_kinds > 0 && lower_check_writes(l, vm, host, NULL) != FIT_OK)
        return false;
    const struct planner_verdict *v = verdicts_ask(l->verdicts, vm, host);
    return v == NULL || !v->reject;
}

/* ---- who may move, and with whom ---- */

static void find_movable(struct lower *l)
{
    const struct planner_problem *p = l->p;
    l->movable = arena_array(&l->arena, (size_t)l->m->n_vms, sizeof *l->movable);
    for (int v = 0; v < l->m->n_vms; v++) {
        bool exchanged =
            p->exchange && l->m->vms[v].host != l->m->vms[v].home; /* in an earlier round */
        if ((p->candidate != NULL && !p->candidate[v]) || exchanged)
            l->movable[v] = FIT_NOT_CANDIDATE;
        else
            l->movable[v] =
                fit_movable(l->m, v, p->now, lower_cooldown(p, v), p->override_holds, NULL);
        l->in.fixed[v] = l->movable[v] != FIT_OK;
    }
}

/* Returns the only VM that the first VM of a depends-on rule depends on, if the two share a host
 * and can both move. Otherwise returns MODEL_NONE, because a choice of VMs is left to the search.
 */
static int find_companion(const struct instance *in, const struct inst_rule *r)
{
    if (r->kind != INST_BESIDE || !r->hard || in->sets[r->set].n != 1 || in->sets[r->other].n != 1)
        return MODEL_NONE;
    if (in->sets[r->set].scope != 0) /* the two may be on different hosts of one domain */
        return MODEL_NONE;
    int dependent = in->sets[r->set].members[0], other = in->sets[r->other].members[0];
    if (in->initial[dependent] < 0 || in->initial[dependent] != in->initial[other])
        return MODEL_NONE;
    return in->fixed[dependent] || in->fixed[other] ? MODEL_NONE : other;
}

/* A block counts as one migration. If the limits allow two, the search moves a dependent pair in
 * one step without a block, and finds better placements. */
static bool may_two_move_at_once(const struct model *m)
{
    return m->limits.inflow_per_host > 1 && m->limits.outflow_per_host > 1 && m->limits.total > 1;
}

/* Must-affinity on a host that holds now: its VMs move in one step, as one. */
static void find_blocks(struct lower *l)
{
    struct instance *in = &l->in;
    size_t n = (size_t)in->n_vms;
    l->block = arena_array(&l->arena, n, sizeof *l->block);
    for (int v = 0; v < in->n_vms; v++)
        l->block[v] = v;
    for (int i = 0; i < in->n_rules; i++) {
        const struct inst_rule *r = &in->rules[i];
        const struct inst_set *set = &in->sets[r->set];
        bool together = l->m->rules[r->origin].must && kind_moves_as_one(in, r) &&
                        lower_vm_set_is_on_one_host(set, in->initial);
        for (int k = 1; together && k < set->n; k++)
            l->block[union_find_root(l->block, set->members[k])] =
                union_find_root(l->block, set->members[0]);
        bool needs_block = l->m->rules[r->origin].must && !may_two_move_at_once(l->m);
        int companion = needs_block ? find_companion(in, r) : MODEL_NONE;
        if (companion != MODEL_NONE)
            l->block[union_find_root(l->block, companion)] =
                union_find_root(l->block, set->members[0]);
    }
    l->block_first = arena_array(&l->arena, n + 2, sizeof(int));
    l->block_vms = arena_array(&l->arena, n + 1, sizeof(int));
    for (int v = 0; v < in->n_vms; v++) {
        l->block[v] = union_find_root(l->block, v);
        l->block_first[l->block[v] + 1]++;
    }
    for (int v = 0; v < in->n_vms; v++)
        l->block_first[v + 1] += l->block_first[v];
    _cleanup_(freep) int *fill = xmemdup(l->block_first, (n + 1) * sizeof(int));
    for (int v = 0; v < in->n_vms; v++)
        l->block_vms[fill[l->block[v]]++] = v;
    for (int v = 0; v < in->n_vms; v++)
        in->joined[v] = l->block_first[l->block[v] + 1] - l->block_first[l->block[v]] > 1;
}

static void close_hosts(struct lower *l)
{
    const struct planner_problem *p = l->p;
    for (int h = 0; h < l->m->n_hosts; h++)
        l->in.closed[h] = (p->destination != NULL && !p->destination[h]) ||
                          (p->excluded != NULL && p->excluded[h].reject) ||
                          !lower_host_is_usable(&l->m->hosts[h]);
    bool leaves = p->mode == PLANNER_RELIEVE || (p->mode == PLANNER_DRAIN && !p->exchange) ||
                  p->mode == PLANNER_RESTART;
    for (int i = 0; leaves && i < p->n_sources; i++)
        if (p->trades_calm_vms == NULL || !p->trades_calm_vms[p->sources[i]])
            l->in.closed[p->sources[i]] = true;
}

static void allocate(struct lower *l)
{
    struct instance *in = &l->in;
    size_t hosts = (size_t)l->m->n_hosts, vms = (size_t)l->m->n_vms;
    in->n_hosts = l->m->n_hosts;
    in->n_vms = l->m->n_vms;
    survey_vms(l);
    size_t n = (size_t)in->n_resources;
    in->capacity = arena_array(&l->arena, hosts * n, sizeof(int64_t));
    l->promised = arena_array(&l->arena, hosts * n, sizeof(int64_t));
    in->safety = arena_array(&l->arena, hosts * n, sizeof(int64_t));
    in->fixed = arena_array(&l->arena, vms, sizeof(bool));
    in->joined = arena_array(&l->arena, vms, sizeof(bool));
    in->closed = arena_array(&l->arena, hosts, sizeof(bool));
    in->move_cost = arena_array(&l->arena, vms, sizeof(int64_t));
}

struct lower *lower_new(const struct planner_problem *p, struct verdicts *verdicts)
{
    struct lower *l = xcalloc(1, sizeof *l);
    l->p = p;
    l->no_verdicts.n_hosts = (uint64_t)p->model->n_hosts;
    l->verdicts = verdicts != NULL ? verdicts : &l->no_verdicts;
    l->m = p->model;
    index_place_rules(l, true, &l->place_rule_first, &l->place_rule);
    index_place_rules(l, false, &l->wish_rule_first, &l->wish_rule);
    allocate(l);
    struct instance *in = &l->in;
    struct planner_weights w = lower_weights(p);
    /* A restart has a single search, in which a should rule must outweigh a host's comfort. */
    bool weighs_comfort = p->mode == PLANNER_RESTART && p->fitness_costs != NULL;
    if (p->should == PLANNER_SHOULD_LAST_RESORT || weighs_comfort)
        w.soft_rule = lower_default_weights(p->mode).soft_rule * LAST_RESORT;
    for (int h = 0; h < in->n_hosts; h++)
        set_capacity(l, h);
    lower_limits(l);
    subtract_promises(l);
    subtract_kept_room(l);
    set_safety(l, &w);
    lower_rules(l, w.soft_rule);
    mark_rule_hosts(l);
    find_movable(l);
    find_blocks(l);
    lower_groups(l);
    close_hosts(l);
    in->evens_out = p->mode == PLANNER_ENFORCE;
    in->allowed = allowed;
    in->allowed_ctx = l;
    lower_terms(l, &w);
    return l;
}

void lower_update_rules(struct lower *l)
{
    l->in.n_sets = l->in.n_rules = 0;
    lower_rules(l, l->weights.soft_rule);
    mark_rule_hosts(l);
}

void lower_free(struct lower *l)
{
    if (l == NULL)
        return;
    verdicts_done(&l->no_verdicts);
    arena_done(&l->arena);
    free(l);
}
