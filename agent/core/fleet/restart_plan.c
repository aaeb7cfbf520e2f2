#include "agent/core/fleet/restart_plan.h"

#include <stdio.h>

#include "agent/core/fleet/snapshot_priv.h"
#include "planner/core/constraints/processor.h"
#include "planner/core/planner.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* The planner restarts the VMs of whole hosts, and allows none to return to its host. A VM
 * therefore waits on a stand-in for its last host, which has this suffix. */
#define FAILED_SUFFIX " (failed)"
#define TAG_WEIGHT_MAX ((milli)1000000000)

/* ---- the snapshot ---- */

/* A new leader may know nothing about the failed host. It is then taken to have had the storage of
 * the other hosts. */
static json_t *stand_in_for(const json_t *hosts, const char *name)
{
    const json_t *known = json_find(hosts, "name", name);
    json_t *host = known != NULL ? json_deep_copy(known) : json_object();
    for (size_t i = 0; i < json_array_size(hosts) && json_object_get(host, "storage") == NULL; i++)
        json_object_set(host, "storage", json_object_get(json_array_get(hosts, i), "storage"));
    json_object_set_new(host, "state", json_string("maintenance"));
    json_object_del(host, "voter");
    return host;
}

static json_t *waiting_place(json_t *hosts, const char *last_host)
{
    json_t *name = json_sprintf("%.200s" FAILED_SUFFIX, last_host);
    if (json_find(hosts, "name", json_string_value(name)) == NULL) {
        json_t *host = stand_in_for(hosts, last_host);
        json_object_set(host, "name", name);
        json_array_append_new(hosts, host);
    }
    return name;
}

/* Such a VM boots with the CPU of whichever host starts it. */
static bool takes_host_cpu(const Skein__VmDefinition *d)
{
    static const char mode[] = "<cpu mode='host-";
    return processor_is_hosts(d->vm->cpu_model) ||
           (d->xml.len > 0 && memmem(d->xml.data, d->xml.len, mode, strlen(mode)) != NULL);
}

/* Obstacles to a migration do not prevent a start, so the VM's blockers are left out. */
static json_t *vm_object(json_t *hosts, const struct restart_vm *r)
{
    const Skein__VmDetail *vm = r->definition->vm;
    json_t *o = json_object();
    put_text(o, "name", r->record->name);
    put_text(o, "uuid", r->record->uuid);
    json_object_set_new(
        o, "host", r->host != NULL ? json_string(r->host) : waiting_place(hosts, r->record->host));
    put_text(o, "state", r->planned ? "running" : "crashed");
    put_text(o, "owner", vm->owner);
    put_number(o, "priority", vm->has_priority, vm->priority);
    put_tags(o, vm->tags, vm->n_tags);
    put_number(o, "vcpus", true, vm->vcpus);
    put_number(o, "memory_mib", true, vm->memory_mib);
    put_number(o, "memory_used_mib", true, vm->memory_mib);
    put_milli(o, "cpu_used_cores", true, vm->cpu_used_millicores);
    snapshot_put_needs(o, vm, NULL);
    json_object_del(o, "managed_save");
    if (takes_host_cpu(r->definition)) {
        json_object_del(o, "cpu_model");
        json_object_del(o, "cpu_features");
        json_object_del(o, "cpu_without");
    }
    return o;
}

static void drop_listed(json_t *list, const char *key, const json_t *uuids)
{
    for (size_t i = json_array_size(list); i-- > 0;)
        if (json_object_get(uuids, text_of(json_array_get(list, i), key)) != NULL)
            json_array_remove(list, i);
}

void restart_plan_prepare(json_t *snapshot, const struct restart_vm *vms, size_t n)
{
    json_t *hosts = json_object_get(snapshot, "hosts"), *list = json_object_get(snapshot, "vms");
    _cleanup_json_ json_t *uuids = json_object();
    for (size_t i = 0; i < n; i++)
        json_object_set_new(uuids, vms[i].record->uuid, json_true());
    drop_listed(list, "uuid", uuids);
    drop_listed(json_object_get(snapshot, "in_flight"), "vm", uuids);
    for (size_t i = 0; i < n; i++)
        json_array_append_new(list, vm_object(hosts, &vms[i]));
}

/* ---- the search ---- */

struct search {
    struct model *m;
    struct restart_vm **of; /* [n_vms] NULL: the VM is not interrupted */
    bool *overruled;        /* [n_vms] the policies left it without a host */
    int *sources;           /* the stand-ins */
    int n_sources;
    bool asks_policies;
};

static void search_done(struct search *x)
{
    model_free(x->m);
    free(x->of);
    free(x->overruled);
    free(x->sources);
}

static void add_source(struct search *x, int host)
{
    for (int i = 0; i < x->n_sources; i++)
        if (x->sources[i] == host)
            return;
    x->sources[x->n_sources++] = host;
}

static int search_init(struct search *x, const char *snapshot, size_t len, struct restart_vm *vms,
                       size_t n, struct err *err)
{
    if (model_parse(snapshot, len, &x->m, err) < 0)
        return -(int)err->code;
    x->of = xcalloc((size_t)x->m->n_vms + 1, sizeof(struct restart_vm *));
    x->overruled = xcalloc((size_t)x->m->n_vms + 1, sizeof *x->overruled);
    x->sources = xcalloc((size_t)x->m->n_hosts + 1, sizeof *x->sources);
    for (size_t i = 0; i < n; i++) {
        int v = model_find_vm(x->m, vms[i].record->uuid);
        if (v == MODEL_NONE)
            continue;
        x->of[v] = &vms[i];
        x->m->vms[v].state = VM_RUNNING;
        x->m->vms[v].keep_rule = MODEL_NONE; /* it forbids migrations only */
        x->m->vms[v].reach = REACH_FAILOVER_SITE;
        if (vms[i].host == NULL)
            add_source(x, x->m->vms[v].host);
    }
    return 0;
}

/* The rules come from a policy worker, so no value is trusted. */
static void add_tag_rules(struct model *m, const json_t *list)
{
    struct model_rule *rules =
        arena_array(&m->arena, (size_t)m->n_rules + json_array_size(list) + 1, sizeof *rules);
    _cleanup_(freep) size_t *listed_in = xcalloc((size_t)m->n_vms + 1, sizeof *listed_in);
    for (int i = 0; i < m->n_rules; i++)
        rules[i] = m->rules[i];
    m->rules = rules;
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *o = json_array_get(list, i), *uuids = json_object_get(o, "vms");
        const char *name = text_of(o, "rule");
        struct model_rule rule = {
            .name = arena_copy(&m->arena, name, strlen(name)),
            .type = json_is_true(json_object_get(o, "apart")) ? RULE_ANTI_AFFINITY : RULE_AFFINITY,
            .weight = MIN((milli)json_integer_value(json_object_get(o, "weight")), TAG_WEIGHT_MAX),
            .scope = json_is_true(json_object_get(o, "by_domain")) ? SCOPE_DOMAIN : SCOPE_HOST,
            .level = QUANTITY_UNKNOWN,
            .vms = arena_array(&m->arena, json_array_size(uuids) + 1, sizeof(int)),
            .minimum = QUANTITY_UNKNOWN,
            .maximum = QUANTITY_UNKNOWN};
        for (size_t k = 0; k < json_array_size(uuids); k++) {
            const char *uuid = json_string_value(json_array_get(uuids, k));
            int vm = uuid != NULL ? model_find_vm(m, uuid) : MODEL_NONE;
            if (vm < 0 || listed_in[vm] == i + 1)
                continue;
            listed_in[vm] = i + 1;
            rule.vms[rule.n_vms++] = vm;
        }
        if (rule.n_vms >= 2 && rule.weight > 0)
            rules[m->n_rules++] = rule;
    }
}

/* Returns "" if the host has no reason. A host name can contain dots, so it is not a path. */
static const char *reason_for(const json_t *reasons, const char *host)
{
    const char *reason = json_string_value(json_object_get(reasons, host));
    return reason != NULL ? reason : "";
}

static void judge(void *ctx, int vm, int host, struct planner_verdict *ret)
{
    const struct search *x = ctx;
    const struct restart_vm *r = x->of[vm];
    const char *why = r != NULL ? reason_for(r->excluded, x->m->hosts[host].name) : "";
    if (why[0] == '\0' && r != NULL && x->asks_policies && !x->overruled[vm])
        why = reason_for(r->unwanted, x->m->hosts[host].name);
    *ret = (struct planner_verdict){.reject = why[0] != '\0'};
    if (!ret->reject)
        return;
    snprintf(ret->code, sizeof ret->code, "POLICY");
    snprintf(ret->message, sizeof ret->message, "%s", why);
}

static int search_run(struct search *x, struct planner_result **ret, struct err *err)
{
    const struct planner_problem problem = {.model = x->m,
                                            .mode = PLANNER_RESTART,
                                            .now = x->m->taken_at,
                                            .override_holds = true,
                                            .sources = x->sources,
                                            .n_sources = x->n_sources,
                                            .judge = judge,
                                            .judge_only_filters = true,
                                            .judge_ctx = x,
                                            .seed = x->m->seed};
    return planner_run(&problem, ret, err);
}

/* Marks the VMs that plain starts and other does not. Returns true if there are any. */
static bool overrule_for_missing(struct search *x, const struct planner_result *plain,
                                 const struct planner_result *other)
{
    _cleanup_(freep) bool *starts = xcalloc((size_t)x->m->n_vms + 1, sizeof *starts);
    bool any = false;
    for (int i = 0; i < other->n_actions; i++)
        starts[other->actions[i].vm] = true;
    for (int i = 0; i < plain->n_actions; i++)
        if (!starts[plain->actions[i].vm])
            x->overruled[plain->actions[i].vm] = any = true;
    return any;
}

/* Replaces *r with a result that follows the policies, if that result starts the same VMs. */
static void follow_policies(struct search *x, struct planner_result **r)
{
    struct err err;
    for (int v = 0; v < x->m->n_vms; v++)
        x->asks_policies = x->asks_policies || (x->of[v] != NULL && x->of[v]->unwanted != NULL);
    for (int attempt = 0; attempt < 2 && x->asks_policies; attempt++) {
        _cleanup_(planner_result_freep) struct planner_result *other = NULL;
        if (search_run(x, &other, &err) < 0 || overrule_for_missing(x, *r, other))
            continue;
        planner_result_free(*r);
        *r = TAKE_PTR(other);
        break;
    }
    x->asks_policies = false;
}

/* Returns the number of VMs that have no host. */
static size_t take_result(const struct search *x, const struct planner_result *r)
{
    size_t left = 0;
    for (int i = 0; i < r->n_actions; i++) {
        x->of[r->actions[i].vm]->host = xstrdup(x->m->hosts[r->actions[i].to].name);
        x->of[r->actions[i].vm]->chosen = true;
    }
    for (int i = r->n_refusals; i-- > 0;) {
        const struct planner_refusal *refusal = &r->refusals[i];
        if (refusal->vm != MODEL_NONE && x->of[refusal->vm] != NULL)
            err_set(&x->of[refusal->vm]->why, ERR_CAPACITY, "%s", refusal->why.message);
    }
    for (int v = 0; v < x->m->n_vms; v++) {
        struct restart_vm *vm = x->of[v];
        if (vm == NULL || vm->host != NULL)
            continue;
        if (vm->why.code == ERR_OK)
            err_set(&vm->why, ERR_CAPACITY, "no host can take the VM");
        left++;
    }
    return left;
}

/* Wakes one host after the other, for as long as each lets more VMs restart. */
static int find_hosts_to_wake(struct search *x, int placed, int wanted, const json_t *unwakeable,
                              json_t *wake, struct err *err)
{
    for (int h = 0; h < x->m->n_hosts && placed < wanted; h++) {
        struct model_host *host = &x->m->hosts[h];
        _cleanup_(planner_result_freep) struct planner_result *r = NULL;
        if (host->state != HOST_STANDBY || json_object_get(unwakeable, host->name) != NULL)
            continue;
        host->state = HOST_UP;
        if (search_run(x, &r, err) < 0)
            return -(int)err->code;
        if (r->n_actions > placed)
            json_array_append_new(wake, json_string(host->name));
        else
            host->state = HOST_STANDBY;
        placed = MAX(placed, r->n_actions);
    }
    return 0;
}

int restart_plan_place(const char *snapshot, size_t len, struct restart_vm *vms, size_t n,
                       const json_t *tag_rules, const json_t *unwakeable, json_t *wake,
                       struct err *err)
{
    _cleanup_(search_done) struct search x = {0};
    _cleanup_(planner_result_freep) struct planner_result *r = NULL;
    if (search_init(&x, snapshot, len, vms, n, err) < 0)
        return -(int)err->code;
    if (x.n_sources == 0)
        return 0;
    add_tag_rules(x.m, tag_rules);
    if (search_run(&x, &r, err) < 0)
        return -(int)err->code;
    follow_policies(&x, &r);
    int left = (int)take_result(&x, r);
    return find_hosts_to_wake(&x, r->n_actions, r->n_actions + left, unwakeable, wake, err);
}
