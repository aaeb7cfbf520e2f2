#include "agent/io/managers/kubevirt/cluster.h"

#include "agent/io/managers/facts.h"
#include "agent/io/managers/kubevirt/instance.h"
#include "agent/io/managers/kubevirt/placement.h"
#include "agent/io/managers/kubevirt/vmim.h"
#include "proto/base/hash.h"
#include "proto/json_write.h"

/* The JSON objects serve as tables. */
struct kube_cluster {
    Skein__ManagerFacts *facts;
    json_t *nodes;  /* name: what placement.h reads of it */
    json_t *open;   /* the same, of those that are not closed */
    json_t *queued; /* "namespace/name" of instances with a migration that has not ended */
    json_t *uuids;  /* that were added */
    json_t *kinds;  /* demands, and the node that is spared: the numbers of the rules that follow */
    json_t *rules;  /* what a rule says: its number */
};

struct kube_cluster *kube_cluster_new(void)
{
    struct kube_cluster *c = xmalloc(sizeof *c);
    *c = (struct kube_cluster){facts_new(),   json_object(), json_object(), json_object(),
                               json_object(), json_object(), json_object()};
    return c;
}

void kube_cluster_free(struct kube_cluster *c)
{
    json_t *tables[] = {c->nodes, c->open, c->queued, c->uuids, c->kinds, c->rules};
    for (size_t i = 0; i < ARRAY_SIZE(tables); i++)
        json_decref(tables[i]);
    skein__manager_facts__free_unpacked(c->facts, NULL);
    free(c);
}

Skein__ManagerFacts *kube_cluster_take_facts(struct kube_cluster *c)
{
    return TAKE_PTR(c->facts);
}

void kube_cluster_add_node(void *cluster, const json_t *node)
{
    struct kube_cluster *c = cluster;
    const char *name = text_of(node, "metadata.name"), *closed = placement_closed(node);
    if (!kube_is_name(name) || json_object_get(c->nodes, name) != NULL)
        return;
    json_t *slim = json_pack("{s:{s:s, s:O*}, s:O*, s:{s:O*}}", "metadata", "name", name, "labels",
                             json_at(node, "metadata.labels"), "spec", json_at(node, "spec"),
                             "status", "allocatable", json_at(node, "status.allocatable"));
    facts_add_host(c->facts, name)->closed = closed != NULL ? xstrdup(closed) : NULL;
    json_object_set_new(c->nodes, name, slim);
    if (closed == NULL)
        json_object_set(c->open, name, slim);
}

void kube_cluster_add_migration(void *cluster, const json_t *migration)
{
    struct kube_cluster *c = cluster;
    const char *vmi = kube_label(migration, VMIM_VMI_LABEL);
    if (vmi == NULL || !vmim_is_open(migration))
        return;
    _cleanup_(freep) char *name = xasprintf("%s/%s", text_of(migration, "metadata.namespace"), vmi);
    json_object_set_new(c->queued, name, json_true());
}

/* The number of the rule that is called so and says this (hosts, or what else tells it from its
 * namesakes); made where there is none. Its name depends on nothing else: the planner joins by name
 * what hosts have from different looks. */
static json_t *rule_number(struct kube_cluster *c, const char *name, const char *type, json_t *says)
{
    _cleanup_(freep) char *text = json_dumps(says, JSON_COMPACT | JSON_SORT_KEYS);
    _cleanup_(freep) char *key = xasprintf("%s %s", name, text);
    char hex[HASH_HEX_SIZE];
    if (json_object_get(c->rules, key) != NULL)
        return json_object_get(c->rules, key);
    hash_sha256_hex(key, strlen(key), hex);
    _cleanup_(freep) char *unique = xasprintf("%.200s (%.8s)", name, hex);
    json_put_integer(c->rules, key, c->facts->n_rules);
    Skein__ManagerRule *rule = facts_add_rule(c->facts, unique, type, true);
    JSON_EACH (say, says)
        facts_add_text(&rule->hosts, &rule->n_hosts, "%s", json_string_value(say));
    return json_object_get(c->rules, key);
}

static void rule_join(struct kube_cluster *c, const json_t *number, const char *uuid)
{
    Skein__ManagerRule *rule = c->facts->rules[json_integer_value(number)];
    if (rule->n_vms == 0 || strcmp(rule->vms[rule->n_vms - 1], uuid) != 0)
        facts_add_text(&rule->vms, &rule->n_vms, "%s", uuid);
}

/* A rule for each demand that some nodes do not meet. Kubernetes holds a pod to its demands only
 * when it is scheduled: where the VM is, it may stay. */
static json_t *rules_for(struct kube_cluster *c, const json_t *demands, const char *spared)
{
    json_t *numbers = json_array();
    json_auto_t *unmet = json_object();
    JSON_EACH_MEMBER (name, item, c->open) {
        _cleanup_(freep) char *why =
            strcmp(name, spared) != 0 ? placement_unmet(demands, item) : NULL;
        if (why == NULL)
            continue;
        json_array_append_new(json_put_array(unmet, why), json_string(name));
    }
    JSON_EACH_MEMBER (name, item, unmet)
        json_array_append(numbers, rule_number(c, name, "not-on", item));
    return numbers;
}

static void add_node_rules(struct kube_cluster *c, const json_t *vmi, const Skein__ManagerVm *vm)
{
    const json_t *home = json_object_get(c->nodes, vm->host);
    json_auto_t *demands = placement_demands(vmi, home);
    _cleanup_(freep) char *unmet = placement_unmet(demands, home);
    const char *spared = unmet != NULL ? vm->host : ""; /* most share their rules with all nodes */
    _cleanup_(freep) char *text = json_dumps(demands, JSON_COMPACT | JSON_SORT_KEYS);
    _cleanup_(freep) char *kind = xasprintf("%s %s", spared, text);
    if (json_object_get(c->kinds, kind) == NULL)
        json_object_set_new(c->kinds, kind, rules_for(c, demands, spared));
    const json_t *numbers = json_object_get(c->kinds, kind);
    JSON_EACH (number, numbers)
        rule_join(c, number, vm->vm->uuid);
}

/* VMs of a namespace that each want a node without their like. Other forms of pod affinity are left
 * to the scheduler. */
static void add_apart_rules(struct kube_cluster *c, const json_t *vmi, const Skein__VmDetail *vm)
{
    const json_t *terms = json_at(
        vmi, "spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution");
    JSON_EACH (term, terms) {
        const json_t *spaces = json_at(term, "namespaces");
        if (!json_path_equals(term, "topologyKey", KUBE_HOSTNAME) ||
            !placement_selects(json_at(term, "labelSelector"), vmi) ||
            (json_array_size(spaces) > 0 && !json_list_contains(spaces, vm->owner)))
            continue;
        _cleanup_(freep) char *name = xasprintf("pod anti-affinity in %s", vm->owner);
        rule_join(c, rule_number(c, name, "anti-affinity", term), vm->uuid);
    }
}

void kube_cluster_add_instance(void *cluster, const json_t *vmi)
{
    struct kube_cluster *c = cluster;
    const char *uuid = instance_uuid(vmi), *node = text_of(vmi, "status.nodeName");
    _cleanup_(freep) char *name = instance_name(vmi);
    if (uuid == NULL || name == NULL || !kube_is_name(node) ||
        json_path_equals(vmi, "status.phase", "Succeeded") ||
        json_path_equals(vmi, "status.phase", "Failed") || json_object_get(c->uuids, uuid) != NULL)
        return;
    json_object_set_new(c->uuids, uuid, json_true());
    Skein__ManagerVm *vm = facts_add_vm(c->facts, uuid, node);
    instance_describe(vmi, json_object_get(c->queued, name) != NULL, vm);
    add_node_rules(c, vmi, vm);
    add_apart_rules(c, vmi, vm->vm);
}
