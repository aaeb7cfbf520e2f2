#include "planner/core/model/model_extend.h"

#include "planner/core/model/model_parser.h"
#include "proto/canon.h"

struct model_base {
    struct model *model;
    struct model_shared shared;
    struct arena strings;
};

void model_share(struct parser *p)
{
    struct model_shared *shared = p->shared;
    if (shared->previous != NULL)
        model_keep_hosts(p);
    shared->strings = p->c.strings;
    p->c.strings = (struct intern){0};
    if (shared->rules == NULL) {
        shared->rules = xcalloc(p->n_rules + 1, sizeof *shared->rules);
        for (; shared->n_rules < p->n_rules; shared->n_rules++)
            shared->rules[shared->n_rules] = p->rules[shared->n_rules];
        return;
    }
    ARRAY_RESERVE(p->rules, p->cap_rules, p->n_rules + shared->n_rules);
    for (size_t i = 0; i < shared->n_rules; i++)
        p->rules[p->n_rules++] = shared->rules[i];
}

static int update_base(struct model_base *b, const struct model_source *source, struct err *err)
{
    _cleanup_(model_freep) struct model *previous = TAKE_PTR(b->model);
    free(TAKE_PTR(b->shared.rules));
    b->shared.n_rules = 0;
    b->shared.is_base = true;
    b->shared.previous = previous;
    int rc = model_parse_shared(source, &b->shared, &b->model, err);
    b->shared.is_base = false;
    b->shared.previous = NULL;
    return rc;
}

static int new_base(const struct model_source *source, struct model_base **ret, struct err *err)
{
    struct model_base *b = xcalloc(1, sizeof *b);
    b->shared.strings.arena = &b->strings;
    int rc = update_base(b, source, err);
    if (rc < 0)
        model_base_free(b);
    else
        *ret = b;
    return rc;
}

int model_base_parse(const char *text, size_t len, struct model_base **ret, struct err *err)
{
    return new_base(&(struct model_source){.text = text, .len = len}, ret, err);
}

int model_base_from_fleet(const struct fleet_model *fleet, struct model_base **ret, struct err *err)
{
    return new_base(&(struct model_source){.fleet = fleet}, ret, err);
}

int model_base_update(struct model_base *b, const struct fleet_model *fleet, struct err *err)
{
    return update_base(b, &(struct model_source){.fleet = fleet}, err);
}

size_t model_base_size(const struct model_base *b)
{
    return arena_size(&b->strings);
}

void model_base_free(struct model_base *b)
{
    if (b == NULL)
        return;
    model_free(b->model);
    free(b->shared.rules);
    free(b->shared.vms);
    intern_done(&b->shared.strings);
    arena_done(&b->strings);
    free(b);
}

struct model *model_base_model(const struct model_base *b)
{
    return b->model;
}

/* Appends the VM as a running VM of the staging host. The parser sorts VMs by UUID, so `priority`
 * carries the VM's position in the list through the parser. A request may stage thousands of
 * reserved VMs, so the members are added to the text instead of to a copy of the object. */
static int stage_vm(json_t *vm, size_t position, struct buf *out, struct err *err)
{
    static const char *const replaced[] = {"host", "state", "priority"};
    _cleanup_json_ json_t *copy = NULL;
    for (size_t i = 0; i < ARRAY_SIZE(replaced); i++)
        if (json_object_get(vm, replaced[i]) != NULL) {
            vm = copy = copy != NULL ? copy : json_copy(vm);
            json_object_del(copy, replaced[i]);
        }
    int rc = canon_append(vm, out, err);
    if (rc < 0)
        return rc;
    out->len--; /* the closing brace */
    buf_adds(out, json_object_size(vm) > 0 ? "," : "");
    buf_adds(out, "\"host\":\"" MODEL_STAGING_HOST "\",\"state\":\"running\",");
    if (json_object_get(vm, "uuid") == NULL)
        buf_addf(out, "\"uuid\":\"~%zu\",\"priority\":%zu}", position, position);
    else
        buf_addf(out, "\"priority\":%zu}", position);
    return 0;
}

/* A snapshot that has only the added VMs. */
static int staging_snapshot(const json_t *vms, struct buf *out, struct err *err)
{
    int rc = 0;
    buf_adds(out, "{\"schema\":\"skein.snapshot/1\",\"hosts\":[{\"name\":\"" MODEL_STAGING_HOST
                  "\",\"state\":\"maintenance\"}],\"vms\":[");
    for (size_t i = 0; rc == 0 && i < json_array_size(vms); i++) {
        buf_adds(out, i > 0 ? "," : "");
        rc = stage_vm(json_array_get(vms, i), i, out, err);
    }
    buf_adds(out, "]}");
    return rc;
}

/* The members of a depends-on rule are ordered, and the rule is empty without the first member.
 * The rule is therefore resolved again as a whole. */
static void resolve_dependency(struct model *m, const struct model *added, const int *position,
                               const struct model_base *b, struct model_rule *r)
{
    const struct raw_rule *raw =
        FIND_BY_VALUE(b->shared.rules, b->shared.n_rules, rule.name, r->name);
    bool affected = false;
    for (int i = 0; raw != NULL && i < raw->vm_names.n; i++)
        affected = affected || model_find_vm(added, raw->vm_names.items[i]) != MODEL_NONE;
    if (!affected)
        return;
    r->vms = arena_array(&m->arena, (size_t)raw->vm_names.n, sizeof *r->vms);
    r->n_vms = 0;
    for (int i = 0; i < raw->vm_names.n && (i == 0 || r->n_vms > 0); i++) {
        int v = model_find_vm(added, raw->vm_names.items[i]);
        v = v != MODEL_NONE ? position[v] : model_find_vm(b->model, raw->vm_names.items[i]);
        if (v != MODEL_NONE)
            r->vms[r->n_vms++] = v;
    }
}

/* The added VMs of a separate rule's first group go to the end of that group. */
static void add_members(struct model *m, const struct model_rule *more, const int *position,
                        struct model_rule *r)
{
    r->vms = arena_copy_array(&m->arena, r->vms, r->n_vms, more->n_vms, sizeof *r->vms);
    memmove(r->vms + r->n_first + more->n_first, r->vms + r->n_first,
            (size_t)(r->n_vms - r->n_first) * sizeof *r->vms);
    for (int j = 0; j < more->n_vms; j++)
        r->vms[(j < more->n_first ? r->n_first : r->n_vms) + j] = position[more->vms[j]];
    r->n_first += more->n_first;
    r->n_vms += more->n_vms;
}

/* Both lists are sorted by name. A new owner or tag value adds a rule at the end. */
static void join_rules(struct model *m, const struct model *added, const int *position,
                       const struct model_base *b)
{
    int n_rules = m->n_rules;
    for (int i = 0, k = 0; k < added->n_rules; k++) {
        const struct model_rule *more = &added->rules[k];
        while (i < n_rules && strcmp(m->rules[i].name, more->name) < 0)
            i++;
        struct model_rule *r = &m->rules[i];
        if (i == n_rules || strcmp(r->name, more->name) != 0) {
            if (!more->is_group)
                continue;
            r = &m->rules[m->n_rules++];
            *r = *more;
            r->n_vms = 0;
        }
        if (r->type == RULE_DEPENDS_ON)
            resolve_dependency(m, added, position, b, r);
        else if (more->n_vms > 0)
            add_members(m, more, position, r);
    }
}

static void append_vms(struct model *m, const struct model *added, const json_t *vms, int *position)
{
    int first = m->n_vms, staging = m->n_hosts - 1;
    m->n_vms += added->n_vms;
    for (int v = 0; v < added->n_vms; v++) {
        int i = (int)added->vms[v].priority;
        const json_t *priority = json_object_get(json_array_get(vms, (size_t)i), "priority");
        struct model_vm *vm = &m->vms[position[v] = first + i];
        *vm = added->vms[v];
        vm->host = vm->home = staging;
        vm->priority = json_is_integer(priority) ? json_integer_value(priority) : 50;
        vm->keep_rule = MODEL_NONE;
        vm->n_namesakes = 0;
        m->hosts[staging].vms[i] = first + i;
    }
}

int model_extend(struct model_base *b, const json_t *vms, struct model **ret, struct err *err)
{
    _cleanup_(buf_done) struct buf text = {0};
    _cleanup_(model_freep) struct model *added = NULL;
    int rc = staging_snapshot(vms, &text, err);
    if (rc == 0)
        rc = model_parse_shared(&(struct model_source){.text = text.data, .len = text.len},
                                &b->shared, &added, err);
    if (rc < 0)
        return rc;
    _cleanup_(freep) int *position = xcalloc((size_t)added->n_vms + 1, sizeof *position);
    b->model->vms = model_reserve_vms(&b->shared, (size_t)b->model->n_vms + (size_t)added->n_vms);
    struct model *m = xmemdup(b->model, sizeof *m);
    m->arena = added->arena;
    added->arena = (struct arena){0};
    m->hosts = arena_copy_array(&m->arena, m->hosts, m->n_hosts, 1, sizeof *m->hosts);
    m->hosts[m->n_hosts++] = added->hosts[0];
    m->rules = arena_copy_array(&m->arena, m->rules, m->n_rules, added->n_rules, sizeof *m->rules);
    append_vms(m, added, vms, position);
    join_rules(m, added, position, b);
    *ret = m;
    return 0;
}
