/* The rules mirror the filters and weights of the engine's scheduler (its "policy units"), so that
 * Skein does not plan migrations that the engine refuses. */
#include "agent/io/managers/ovirt/inventory.h"

#include "agent/io/managers/facts.h"
#include "proto/json_write.h"

struct builder {
    const struct ovirt_inventory *in;
    json_t *hosts, *labels; /* by ID */
    json_t *tied;           /* VM ID: the name of a group that binds it to another VM */
    Skein__ManagerFacts *facts;
};

bool ovirt_host_is_ours(const json_t *host)
{
    return (json_path_equals(host, "status", "maintenance") ||
            json_path_equals(host, "status", "preparing_for_maintenance")) &&
           starts_with(text_of(host, "status_detail"), OVIRT_REASON_PREFIX);
}

const char *ovirt_vm_refusal(const json_t *vm)
{
    if (strstr(text_of(vm, "origin"), "hosted_engine") != NULL)
        return "the VM runs the oVirt engine; migrate it in the Administration Portal";
    if (json_path_equals(vm, "origin", "external"))
        return "oVirt lists the VM as external and does not manage it";
    if (json_path_equals(vm, "placement_policy.affinity", "pinned"))
        return "the VM is pinned to its host in oVirt; change its migration mode";
    if (json_path_equals(vm, "placement_policy.affinity", "user_migratable"))
        return "oVirt allows only manual migration of the VM; migrate it in the Administration "
               "Portal, or change its migration mode";
    return NULL;
}

const char *ovirt_vm_busy(const json_t *vm)
{
    const char *status = text_of(vm, "status");
    if (strcmp(status, "up") == 0 || strcmp(status, "paused") == 0)
        return NULL;
    return status[0] != '\0' ? status : "unknown";
}

void ovirt_inventory_add_vms(json_t *vms, const json_t *page)
{
    static const char *const fields[] = {"name", "status", "origin", "host", "placement_policy"};
    JSON_EACH (vm, page) {
        if (!uuid_is_valid(text_of(vm, "id")) || json_path_equals(vm, "host.id", ""))
            continue;
        json_t *kept = json_object();
        JSON_COPY_MEMBERS(kept, vm, fields);
        json_object_set_new(vms, text_of(vm, "id"), kept);
    }
}

static json_t *index_by_id(const json_t *array)
{
    json_t *index = json_object();
    JSON_EACH (item, array)
        if (!json_path_equals(item, "id", "") && !json_path_equals(item, "name", ""))
            json_object_set(index, text_of(item, "id"), item);
    return index;
}

/* ---- rules ---- */

/* Adds the objects of `known` to which a list of links refers. */
static void add_linked(json_t *set, const json_t *links, const json_t *known)
{
    JSON_EACH (item, links) {
        const char *id = text_of(item, "id");
        json_object_set(set, id, json_object_get(known, id));
    }
}

/* A group's VMs or hosts by ID, including those of its labels. */
static json_t *members_of(const struct builder *b, const json_t *group, const char *path,
                          const char *labels_path, const json_t *known)
{
    json_t *set = json_object();
    const json_t *labels = json_at(group, labels_path);
    add_linked(set, json_at(group, path), known);
    JSON_EACH (label, labels) {
        const char *id = text_of(label, "id");
        add_linked(set, json_at(json_object_get(b->labels, id), path), known);
    }
    return set;
}

/* `hosts` is NULL for a rule between VMs. A rule that restricts nothing is omitted. */
static void add_rule(const struct builder *b, const char *name, const char *type, bool must,
                     json_t *vms, json_t *hosts)
{
    if (json_object_size(vms) < (hosts != NULL ? 1u : 2u) ||
        (hosts != NULL && json_object_size(hosts) == 0))
        return;
    Skein__ManagerRule *rule = facts_add_rule(b->facts, name, type, must);
    JSON_EACH_MEMBER (id, member, vms)
        facts_add_text(&rule->vms, &rule->n_vms, "%s", id);
    JSON_EACH_MEMBER (id, member, hosts)
        facts_add_text(&rule->hosts, &rule->n_hosts, "%s", text_of(member, "name"));
}

/* The engine refuses to separate a VM from the other members on its host. It could migrate them
 * all in one request, but a permit covers only one VM. */
static void tie(const struct builder *b, const json_t *group, json_t *vms)
{
    _cleanup_json_ json_t *first_on_host = json_object();
    JSON_EACH_MEMBER (id, vm, vms) {
        const char *host = text_of(vm, "host.id");
        const char *first = json_string_value(json_object_get(first_on_host, host));
        if (first == NULL) {
            json_object_set_new(first_on_host, host, json_string(id));
            continue;
        }
        json_object_set_new(b->tied, id, json_string(text_of(group, "name")));
        json_object_set_new(b->tied, first, json_string(text_of(group, "name")));
    }
}

/* Builds the rule's name. The name of a soft rule includes a warning, because oVirt undoes
 * violations with its own migrations, and a plan that violates the rule shows the name. */
static char *rule_name(const json_t *group, const char *prefix, bool must)
{
    const char *warning = must ? "" : ", which oVirt repairs with its own migrations";
    return xasprintf("%saffinity group %.60s (%.8s)%s", prefix, text_of(group, "name"),
                     text_of(group, "id"), warning);
}

static void add_group(const struct builder *b, const json_t *group)
{
    _cleanup_json_ json_t *vms =
        members_of(b, group, "vms.vm", "vm_labels.affinity_label", b->in->vms);
    _cleanup_json_ json_t *hosts =
        members_of(b, group, "hosts.host", "host_labels.affinity_label", b->hosts);
    if (ovirt_flag(group, "vms_rule.enabled")) {
        bool together = ovirt_flag(group, "vms_rule.positive");
        bool must = ovirt_flag(group, "vms_rule.enforcing");
        _cleanup_(freep) char *name = rule_name(group, "", must);
        add_rule(b, name, together ? "affinity" : "anti-affinity", must, vms, NULL);
        if (together && must)
            tie(b, group, vms);
    }
    if (ovirt_flag(group, "hosts_rule.enabled")) {
        bool must = ovirt_flag(group, "hosts_rule.enforcing");
        _cleanup_(freep) char *name = rule_name(group, "hosts of ", must);
        add_rule(b, name, ovirt_flag(group, "hosts_rule.positive") ? "run-on" : "not-on", must, vms,
                 hosts);
    }
}

/* Up to cluster level 4.3, a label can restrict its VMs to its hosts without a group. */
static void add_label(const struct builder *b, const json_t *label)
{
    if (!ovirt_flag(label, "has_implicit_affinity_group"))
        return;
    _cleanup_json_ json_t *vms = json_object(), *hosts = json_object();
    _cleanup_(freep) char *name = xasprintf("affinity label %.60s", text_of(label, "name"));
    add_linked(vms, json_at(label, "vms.vm"), b->in->vms);
    add_linked(hosts, json_at(label, "hosts.host"), b->hosts);
    add_rule(b, name, "run-on", true, vms, hosts);
}

/* The hosts of a VM's placement policy are mandatory only if the VM is pinned. */
static void add_placement(const struct builder *b, const char *id, json_t *vm)
{
    bool pinned = json_path_equals(vm, "placement_policy.affinity", "pinned");
    _cleanup_json_ json_t *vms = json_pack("{s:O}", id, vm), *hosts = json_object();
    _cleanup_(freep) char *name = xasprintf(
        "%s hosts of VM %.60s (%.8s)", pinned ? "pinned" : "preferred", text_of(vm, "name"), id);
    add_linked(hosts, json_at(vm, "placement_policy.hosts.host"), b->hosts);
    add_rule(b, name, "run-on", pinned, vms, hosts);
}

/* A VM stays in the oVirt cluster of its host. */
static void add_clusters(const struct builder *b)
{
    _cleanup_json_ json_t *hosts = json_object(), *vms = json_object();
    JSON_EACH_MEMBER (id, each, b->hosts)
        json_object_set(json_put_object(hosts, text_of(each, "cluster.id")), id, each);
    if (json_object_size(hosts) < 2)
        return;
    JSON_EACH_MEMBER (id, each, b->in->vms) {
        const json_t *host = json_object_get(b->hosts, text_of(each, "host.id"));
        if (host != NULL)
            json_object_set(json_put_object(vms, text_of(host, "cluster.id")), id, each);
    }
    JSON_EACH_MEMBER (id, each, hosts) {
        _cleanup_(freep) char *name = xasprintf("cluster %.36s", id);
        add_rule(b, name, "run-on", true, json_object_get(vms, id), each);
    }
}

/* ---- hosts and VMs ---- */

static void add_host(const struct builder *b, const json_t *host)
{
    Skein__ManagerHost *entry = facts_add_host(b->facts, text_of(host, "name"));
    const char *detail = text_of(host, "status_detail");
    if (json_path_equals(host, "status", "up"))
        return;
    entry->closed = facts_text("its status in oVirt is %s%s%s", text_of(host, "status"),
                               detail[0] != '\0' ? ": " : "", detail);
    entry->has_ours = entry->ours = ovirt_host_is_ours(host);
}

static void add_vm(const struct builder *b, const char *id, json_t *vm)
{
    const json_t *host = json_object_get(b->hosts, text_of(vm, "host.id"));
    if (host == NULL)
        return;
    Skein__ManagerVm *entry = facts_add_vm(b->facts, id, text_of(host, "name"));
    Skein__VmDetail *detail = entry->vm;
    const char *refusal = ovirt_vm_refusal(vm), *busy = ovirt_vm_busy(vm);
    const char *group = json_string_value(json_object_get(b->tied, id));
    if (!json_path_equals(vm, "name", ""))
        detail->name = facts_text("%s", text_of(vm, "name"));
    if (busy != NULL)
        entry->busy = facts_text("%s", busy);
    if (refusal != NULL)
        facts_add_text(&detail->blockers, &detail->n_blockers, "MANAGER_REFUSES: %s", refusal);
    if (group != NULL)
        facts_add_text(&detail->blockers, &detail->n_blockers,
                       "MANAGER_REFUSES: oVirt migrates the VMs of the enforcing affinity group "
                       "%.60s only together; migrate them in the Administration Portal, or turn "
                       "off enforcing",
                       group);
    add_placement(b, id, vm);
}

Skein__ManagerFacts *ovirt_inventory_facts(const struct ovirt_inventory *in)
{
    _cleanup_json_ json_t *hosts = index_by_id(in->hosts), *labels = index_by_id(in->labels);
    _cleanup_json_ json_t *groups = index_by_id(in->groups), *tied = json_object();
    const struct builder b = {in, hosts, labels, tied, facts_new()};
    JSON_EACH_MEMBER (id, each, hosts)
        add_host(&b, each);
    JSON_EACH_MEMBER (id, each, groups)
        add_group(&b, each);
    JSON_EACH_MEMBER (id, each, labels)
        add_label(&b, each);
    add_clusters(&b);
    JSON_EACH_MEMBER (id, each, in->vms)
        add_vm(&b, id, each);
    return b.facts;
}
