/* model_resolve.c - what was read of a snapshot put in order, and names into indices. */
#include "planner/core/model/model_parser.h"

#include "planner/core/model/name_table.h"
#include "planner/core/model/prefetch.h"
#include "planner/core/model/rule_groups.h"
#include <strings.h>

#include "planner/core/model/thermal_model.h"
#include "proto/base/order.h"
#include "proto/base/sorted.h"
#include "proto/base/texts.h"

DEFINE_TEXT_ORDER(hosts_by_name, struct raw_host, .host.name)

DEFINE_TEXT_ORDER(vms_by_id, struct raw_vm, .vm.id)

DEFINE_TEXT_ORDER(rules_by_name, struct raw_rule, .rule.name)

static bool vms_are_sorted(const struct parser *p)
{
    for (size_t i = 1; i < p->n_vms; i++)
        if (vms_by_id(&p->vms[i - 1], &p->vms[i]) > 0)
            return false;
    return true;
}

int model_refuse_duplicate_vm(const struct parser *p, int index, const char *id)
{
    return err_set(p->c.err, ERR_INVALID, "snapshot: vms[%d]: \"%s\" identifies more than one VM",
                   index, id);
}

static int sort_and_copy(struct parser *p)
{
    struct model *m = p->m;
    ARRAY_SORT(p->hosts, p->n_hosts, hosts_by_name);
    if (!vms_are_sorted(p))
        qsort(p->vms, p->n_vms, sizeof *p->vms, vms_by_id);
    ARRAY_SORT(p->rules, p->n_rules, rules_by_name);
    for (size_t i = 1; i < p->n_hosts; i++)
        if (p->hosts[i - 1].host.name == p->hosts[i].host.name)
            return err_set(p->c.err, ERR_INVALID,
                           "snapshot: hosts[%d]: the name \"%s\" is used by more than one host",
                           MAX(p->hosts[i - 1].index, p->hosts[i].index), p->hosts[i].host.name);
    for (size_t i = 1; i < p->n_vms; i++)
        if (p->vms[i - 1].vm.id == p->vms[i].vm.id)
            return model_refuse_duplicate_vm(p, MAX(p->vms[i - 1].index, p->vms[i].index),
                                             p->vms[i].vm.id);
    for (size_t i = 1; i < p->n_rules; i++)
        if (p->rules[i - 1].rule.name == p->rules[i].rule.name)
            return err_set(p->c.err, ERR_INVALID,
                           "snapshot: rules[%d]: the name \"%s\" is used by more than one rule",
                           MAX(p->rules[i - 1].index, p->rules[i].index), p->rules[i].rule.name);
    m->n_hosts = (int)p->n_hosts;
    m->hosts = arena_array(p->c.arena, p->n_hosts, sizeof *m->hosts);
    for (size_t i = 0; i < p->n_hosts; i++)
        m->hosts[i] = p->hosts[i].host;
    return 0;
}

static bool same_processor(const struct model_host *a, const struct model_host *b)
{
    return a->cpu_model == b->cpu_model && a->cpu_features.n == b->cpu_features.n &&
           (a->cpu_features.n == 0 ||
            memcmp(a->cpu_sorted, b->cpu_sorted,
                   (size_t)a->cpu_features.n * sizeof *a->cpu_sorted) == 0);
}

static bool same_feature_list(const struct model_host *a, const struct model_host *b)
{
    return a->cpu_features.n == b->cpu_features.n &&
           memcmp(a->cpu_features.items, b->cpu_features.items,
                  (size_t)a->cpu_features.n * sizeof *a->cpu_features.items) == 0;
}

/* Hosts whose processors are the same, as far as is stated, are of one class. */
static void find_processors(struct parser *p)
{
    struct model *m = p->m;
    _cleanup_(freep) int *first = xcalloc((size_t)m->n_hosts + 1, sizeof *first);
    int n = 0;
    for (int i = 0; i < m->n_hosts; i++) {
        struct model_host *h = &m->hosts[i];
        if (h->cores != QUANTITY_UNKNOWN && (m->fewest_cores == 0 || h->cores < m->fewest_cores))
            m->fewest_cores = h->cores;
        size_t features = (size_t)h->cpu_features.n;
        bool repeats = features > 0 && i > 0 && same_feature_list(h, h - 1);
        h->cpu_sorted =
            repeats ? h[-1].cpu_sorted : arena_array(p->c.arena, features, sizeof *h->cpu_sorted);
        if (features > 0 && !repeats) {
            memcpy(h->cpu_sorted, h->cpu_features.items, features * sizeof *h->cpu_sorted);
            qsort(h->cpu_sorted, features, sizeof *h->cpu_sorted, compare_texts);
        }
        if (h->cpu_model == NULL || !h->cpu_features.known)
            continue;
        int k = 0;
        while (k < n && !same_processor(&m->hosts[first[k]], h))
            k++;
        if (k == n)
            first[n++] = i;
        h->cpu_class = k;
    }
}

static int resolve_vm_hosts(struct parser *p)
{
    struct model *m = p->m;
    _cleanup_(name_table_done) struct name_table hosts = name_table_make((size_t)m->n_hosts);
    for (int h = 0; h < m->n_hosts; h++)
        name_table_put(&hosts, m->hosts[h].name, h);
    for (size_t i = 0; i < p->n_vms; i++) {
        const char *name = p->vms[i].vm.home_name;
        if (name == NULL)
            continue;
        struct model_vm *vm = &p->vms[i].vm;
        vm->host = vm->home = name_table_get(&hosts, name);
        if (vm->host == MODEL_NONE)
            return err_set(p->c.err, ERR_INVALID, "snapshot: vms[%d].host: there is no host \"%s\"",
                           p->vms[i].index, name);
    }
    return 0;
}

static int copy_vms(struct parser *p)
{
    struct model *m = p->m;
    if (p->shared != NULL && p->shared->is_base)
        return model_merge_vms(p);
    m->n_vms = (int)p->n_vms;
    m->vms = arena_array(p->c.arena, p->n_vms, sizeof *m->vms);
    for (size_t i = 0; i < p->n_vms; i++)
        m->vms[i] = p->vms[i].vm;
    return 0;
}

void model_list_vms_by_host(struct model *m)
{
    _cleanup_(freep) int *host = xcalloc((size_t)m->n_vms + 1, sizeof *host);
    for (int v = 0; v < m->n_vms; v++) {
        PREFETCH_FIELD(m, v, host);
        host[v] = m->vms[v].host;
        if (host[v] != MODEL_NONE)
            m->hosts[host[v]].n_vms++;
    }
    for (int h = 0; h < m->n_hosts; h++) {
        m->hosts[h].vms = arena_array(&m->arena, (size_t)m->hosts[h].n_vms, sizeof(int));
        m->hosts[h].n_vms = 0;
    }
    for (int v = 0; v < m->n_vms; v++)
        if (host[v] != MODEL_NONE) {
            struct model_host *h = &m->hosts[host[v]];
            h->vms[h->n_vms++] = v;
        }
}

/* For references to VMs by name. */
struct name_index {
    const struct model *m;
    struct name_table first; /* the first VM of each name */
};

/* Also lists the VMs that share a name. */
static void index_names(struct parser *p, struct name_index *ret)
{
    struct model *m = p->m;
    _cleanup_(freep) int *next = xcalloc((size_t)m->n_vms + 1, sizeof *next);
    *ret = (struct name_index){m, name_table_make((size_t)m->n_vms)};
    for (int v = m->n_vms; v-- > 0;)
        next[v] =
            m->vms[v].name != NULL ? name_table_put(&ret->first, m->vms[v].name, v) : MODEL_NONE;
    for (int v = 0; v < m->n_vms; v++) {
        if (next[v] == MODEL_NONE || m->vms[v].n_namesakes > 0)
            continue;
        int n = 0;
        for (int k = v; k != MODEL_NONE; k = next[k])
            n++;
        int *all = arena_array(p->c.arena, (size_t)n, sizeof *all);
        for (int k = v, i = 0; k != MODEL_NONE; k = next[k]) {
            all[i++] = k;
            m->vms[k].namesakes = all;
            m->vms[k].n_namesakes = n;
        }
    }
}

int model_find_vm_by_id(const struct model *m, const char *id)
{
    int at = LOWER_BOUND(i, m->n_vms, strcmp(m->vms[i].id, id) < 0);
    return at < m->n_vms && strcmp(m->vms[at].id, id) == 0 ? at : MODEL_NONE;
}

#define VM_AMBIGUOUS (-2)

static int find_named(const struct name_index *names, const char *name)
{
    int v = model_find_vm_by_id(names->m, name);
    if (v != MODEL_NONE)
        return v;
    v = name_table_get(&names->first, name);
    return v != MODEL_NONE && names->m->vms[v].n_namesakes > 0 ? VM_AMBIGUOUS : v;
}

DEFINE_NUMBER_ORDER(int_order, int, )

static bool tags_match(const struct model_tags *have, const struct model_tags *want)
{
    for (int i = 0; i < want->n; i++)
        if (!text_is(model_tag(have, want->items[i].key), want->items[i].value))
            return false;
    return true;
}

static bool is_selected(const struct model_tags *have, const struct model_tags *want,
                        const struct model_strings *without)
{
    for (int i = 0; i < without->n; i++)
        if (model_tag(have, without->items[i]) != NULL)
            return false;
    return tags_match(have, want);
}

/* Sorted, each once; the first of depends-on stays in front. */
static void tidy_vms(struct model_rule *r)
{
    int from = r->type == RULE_DEPENDS_ON && r->n_vms > 0 ? 1 : 0;
    if (r->n_vms == 0)
        return;
    qsort(r->vms + from, (size_t)(r->n_vms - from), sizeof *r->vms, int_order);
    int n = from;
    for (int i = from; i < r->n_vms; i++)
        if ((n == from || r->vms[n - 1] != r->vms[i]) && (from == 0 || r->vms[i] != r->vms[0]))
            r->vms[n++] = r->vms[i];
    r->n_vms = n;
}

static int resolve_named_vms(struct parser *p, const struct name_index *names,
                             const struct raw_rule *raw, struct model_rule *r)
{
    r->vms = arena_array(p->c.arena, (size_t)raw->vm_names.n, sizeof *r->vms);
    for (int i = 0; i < raw->vm_names.n; i++) {
        int v = find_named(names, raw->vm_names.items[i]);
        if (v == VM_AMBIGUOUS)
            return fields_bad(&p->c, RULE_PLACE(raw),
                              "more than one VM is called \"%s\"; specify the VM by UUID",
                              raw->vm_names.items[i]);
        if (v == MODEL_NONE) {
            fields_warn(&p->c, RULE_PLACE(raw),
                        "rule %s refers to VM \"%s\", which is not in the snapshot", r->name,
                        raw->vm_names.items[i]);
            if (i == 0 && r->type == RULE_DEPENDS_ON)
                return 0; /* nothing depends on anything */
            continue;
        }
        r->vms[r->n_vms++] = v;
    }
    tidy_vms(r);
    return 0;
}

/* The VMs that have a tag with a given value, as lists that end with MODEL_NONE. */
struct tag_index {
    struct name_table first;

    struct tag_use {
        int vm, next;
    } * uses; /* NULL: the index has not been built */
};

static void tag_index_done(struct tag_index *index)
{
    name_table_done(&index->first);
    free(index->uses);
}

static int first_use(const struct model *m, struct tag_index *index, const char *value)
{
    if (index->uses != NULL)
        return name_table_get(&index->first, value);
    size_t all = 0;
    for (int v = 0; v < m->n_vms; v++)
        all += (size_t)m->vms[v].tags.n;
    *index = (struct tag_index){name_table_make(all + 1), xcalloc(all + 1, sizeof *index->uses)};
    for (int v = m->n_vms, n = 0; v-- > 0;)
        for (int i = 0; i < m->vms[v].tags.n; i++, n++)
            index->uses[n] = (struct tag_use){
                v, name_table_put(&index->first, m->vms[v].tags.items[i].value, n)};
    return name_table_get(&index->first, value);
}

/* `found` has room for all VMs. */
static int find_selected(const struct model *m, struct tag_index *index, const struct raw_rule *raw,
                         int *found)
{
    int n = 0;
    if (raw->select.n == 0) {
        for (int v = 0; v < m->n_vms; v++)
            if (is_selected(&m->vms[v].tags, &raw->select, &raw->without_tags))
                found[n++] = v;
        return n;
    }
    for (int i = first_use(m, index, raw->select.items[0].value); i != MODEL_NONE;
         i = index->uses[i].next) {
        int v = index->uses[i].vm;
        if ((n == 0 || found[n - 1] != v) &&
            is_selected(&m->vms[v].tags, &raw->select, &raw->without_tags))
            found[n++] = v;
    }
    return n;
}

static void select_vms(struct parser *p, struct tag_index *index, const struct raw_rule *raw,
                       struct model_rule *r)
{
    _cleanup_(freep) int *found = xrealloc(NULL, (size_t)p->m->n_vms + 1, sizeof *found);
    int n = r->n_vms = find_selected(p->m, index, raw, found);
    r->vms = arena_array(p->c.arena, (size_t)n, sizeof *r->vms);
    memcpy(r->vms, found, (size_t)n * sizeof *found);
    if (n == 0)
        fields_warn(&p->c, RULE_PLACE(raw), "rule %s selects no VM", r->name);
}

/* Appends the second group of a separate rule. A VM that matches both groups is in the first. */
static void add_second_group(struct parser *p, const struct raw_rule *raw, struct model_rule *r)
{
    const struct model *m = p->m;
    const int *first = r->vms;
    r->n_first = r->n_vms;
    r->vms = arena_array(p->c.arena, (size_t)m->n_vms, sizeof *r->vms);
    for (int v = 0, k = 0; v < m->n_vms; v++)
        if (k < r->n_first && first[k] == v)
            r->vms[k++] = v;
        else if (tags_match(&m->vms[v].tags, &raw->apart_from))
            r->vms[r->n_vms++] = v;
    if (r->n_vms == r->n_first)
        fields_warn(&p->c, RULE_PLACE(raw), "rule %s selects no VM for its second group", r->name);
}

static void select_hosts(struct parser *p, const struct raw_rule *raw, struct model_rule *r)
{
    const struct model *m = p->m;
    r->hosts = arena_array(p->c.arena, (size_t)m->n_hosts, sizeof *r->hosts);
    for (int h = 0; h < m->n_hosts; h++)
        if (is_selected(&m->hosts[h].tags, &raw->select_hosts, &raw->hosts_without_tags))
            r->hosts[r->n_hosts++] = h;
    if (r->n_hosts == 0)
        fields_warn(&p->c, RULE_PLACE(raw), "rule %s selects no host", r->name);
}

static void resolve_rule_hosts(struct parser *p, const struct raw_rule *raw, struct model_rule *r)
{
    r->hosts = arena_array(p->c.arena, (size_t)raw->host_names.n, sizeof *r->hosts);
    for (int i = 0; i < raw->host_names.n; i++) {
        int h = model_find_host(p->m, raw->host_names.items[i]);
        if (h == MODEL_NONE)
            fields_warn(&p->c, RULE_PLACE(raw),
                        "rule %s refers to host \"%s\", which is not in the snapshot", r->name,
                        raw->host_names.items[i]);
        else if (!ARRAY_CONTAINS(r->hosts, r->n_hosts, h))
            r->hosts[r->n_hosts++] = h;
    }
}

static int resolve_rules(struct parser *p, const struct name_index *names)
{
    struct model *m = p->m;
    _cleanup_(tag_index_done) struct tag_index tags = {0};
    m->n_rules = (int)p->n_rules;
    m->rules = arena_array(p->c.arena, p->n_rules, sizeof *m->rules);
    for (size_t i = 0; i < p->n_rules; i++) {
        const struct raw_rule *raw = &p->rules[i];
        struct model_rule *r = &m->rules[i];
        *r = raw->rule;
        if (raw->has_select)
            select_vms(p, &tags, raw, r);
        else if (resolve_named_vms(p, names, raw, r) < 0)
            return -ERR_INVALID;
        if (r->type == RULE_SEPARATE)
            add_second_group(p, raw, r);
        if (raw->has_select_hosts)
            select_hosts(p, raw, r);
        else
            resolve_rule_hosts(p, raw, r);
    }
    rule_groups_expand(p);
    for (int i = 0; i < m->n_rules; i++) {
        const struct model_rule *r = &m->rules[i];
        /* Another plan's claim also forbids a shutdown, so no other rule may hide it. */
        bool is_claim = starts_with(r->name, MODEL_CLAIM);
        for (int k = 0; r->must && r->type == RULE_KEEP && k < r->n_vms; k++)
            if (is_claim || m->vms[r->vms[k]].keep_rule == MODEL_NONE)
                m->vms[r->vms[k]].keep_rule = i;
    }
    return 0;
}

/* A VM or host that a flight or reservation names must exist; a stale one would hide a mistake. */
static int refuse_name(struct parser *p, const char *member, int index, const char *what,
                       const char *name)
{
    return err_set(p->c.err, ERR_INVALID, "snapshot: %s[%d].%s: \"%s\" is not in the snapshot",
                   member, index, what, name);
}

static int resolve_flights(struct parser *p, const struct name_index *names)
{
    struct model *m = p->m;
    for (size_t i = 0; i < p->n_flights; i++) {
        const struct raw_hold *raw = &p->flights[i];
        int v = raw->vm_name == NULL ? MODEL_NONE : find_named(names, raw->vm_name);
        int to = raw->to_name == NULL ? MODEL_NONE : model_find_host(m, raw->to_name);
        if (raw->vm_name != NULL && v < 0)
            return refuse_name(p, "in_flight", raw->index, "vm", raw->vm_name);
        if (raw->to_name != NULL && to < 0)
            return refuse_name(p, "in_flight", raw->index, "to", raw->to_name);
        if (v >= 0) {
            m->vms[v].in_flight = true;
            m->vms[v].in_flight_to = to;
        }
    }
    return 0;
}

static int resolve_reservations(struct parser *p, const struct name_index *names)
{
    struct model *m = p->m;
    m->reservations = arena_array(p->c.arena, p->n_reservations, sizeof *m->reservations);
    for (size_t i = 0; i < p->n_reservations; i++) {
        const struct raw_hold *raw = &p->reservations[i];
        int v = raw->vm_name == NULL ? MODEL_NONE : find_named(names, raw->vm_name);
        int h = raw->host_name == NULL ? MODEL_NONE : model_find_host(m, raw->host_name);
        if (raw->host_name != NULL && h < 0)
            return refuse_name(p, "reservations", raw->index, "host", raw->host_name);
        if (h == MODEL_NONE)
            return err_set(p->c.err, ERR_INVALID, "snapshot: reservations[%d]: host is missing",
                           raw->index);
        m->reservations[m->n_reservations++] =
            (struct model_reservation){.host = h,
                                       .vm = MAX(v, MODEL_NONE),
                                       .memory_mib = raw->memory_mib,
                                       .vcpus = raw->vcpus};
    }
    return 0;
}

static int compare_ignoring_case(const void *a, const void *b)
{
    const char *x = *(const char *const *)a, *y = *(const char *const *)b;
    int order = strcasecmp(x, y);
    return order != 0 ? order : strcmp(x, y);
}

/* Warns of domains that differ only in case: rules treat "rack1" and "Rack1" as two racks. */
static void warn_of_similar_domains(struct parser *p)
{
    _cleanup_(freep) const char **domains = xcalloc((size_t)p->m->n_hosts + 1, sizeof *domains);
    size_t n = 0;
    for (int h = 0; h < p->m->n_hosts; h++)
        if (p->m->hosts[h].failure_domain != NULL)
            domains[n++] = p->m->hosts[h].failure_domain;
    qsort(domains, n, sizeof *domains, compare_ignoring_case);
    for (size_t i = 1; i < n; i++)
        if (domains[i] != domains[i - 1] &&
            strcasecmp(domains[i], domains[i - 1]) == 0) /* interned */
            fields_warn(
                &p->c, &(struct where){.key = "hosts"},
                "the failure domains \"%s\" and \"%s\" differ only in case, but count as two",
                domains[i - 1], domains[i]);
}

/* The planner and the policies compare the values of the tag "standby" in lower case. */
static void normalise_standby_tag(struct model_tags *tags)
{
    static const char *const values[] = {"never", "keep", "prefer"};
    for (int i = 0; i < tags->n; i++)
        for (size_t k = 0; k < ARRAY_SIZE(values) && text_is(tags->items[i].key, "standby"); k++)
            if (strcasecmp(tags->items[i].value, values[k]) == 0)
                tags->items[i].value = values[k];
}

int model_resolve(struct parser *p)
{
    int rc = sort_and_copy(p);
    if (rc == 0)
        rc = resolve_vm_hosts(p);
    if (rc == 0)
        rc = copy_vms(p);
    if (rc < 0)
        return rc;
    model_list_vms_by_host(p->m);
    find_processors(p);
    if (!p->c.drops_warnings)
        warn_of_similar_domains(p);
    struct name_index names = {0};
    index_names(p, &names);
    rc = resolve_rules(p, &names);
    if (rc == 0)
        rc = resolve_flights(p, &names);
    if (rc == 0)
        rc = resolve_reservations(p, &names);
    name_table_done(&names.first);
    for (int h = 0; h < p->m->n_hosts; h++) /* after the rules have matched the tags as written */
        normalise_standby_tag(&p->m->hosts[h].tags);
    /* Later versions of a shared model keep these hosts, and thus need their reasons. */
    thermal_assess_model(p->m, p->shared != NULL && p->shared->is_base ? p->shared->strings.arena
                                                                       : p->c.arena);
    return rc;
}
