#include "planner/trace/labels.h"

#include "planner/trace/replay_parts.h"
#include "proto/canon.h"
#include "proto/json_write.h"

struct change {
    int sample;
    json_t *parts; /* {"hosts": {NAME: labels}, "vms": {ID: labels}, "rules": [rule]}; owned */
};

struct labels {
    struct buf last; /* describes the labels of the newest sample */
    struct change *changes;
    size_t n_changes;
    json_t *known; /* the "parts" of all hosts and VMs, as of the newest change; owned, or NULL */
};

void labels_free(struct labels *labels)
{
    if (labels == NULL)
        return;
    for (size_t i = 0; i < labels->n_changes; i++)
        json_decref(labels->changes[i].parts);
    free(labels->changes);
    json_decref(labels->known);
    buf_done(&labels->last);
    free(labels);
}

/* ---- recording ---- */

static void add_text(struct buf *out, const char *text)
{
    buf_add(out, or_empty(text), strlen(or_empty(text)) + 1);
}

static void add_tags(struct buf *out, const char *owner, const struct model_tags *tags)
{
    add_text(out, owner);
    for (int i = 0; i < tags->n; i++) {
        add_text(out, tags->items[i].key);
        add_text(out, tags->items[i].value);
    }
}

/* The leader derives these rules from the recorded plans, which a replay does not repeat. */
static bool follows_plans(const char *rule)
{
    return starts_with(rule, MODEL_BACK_OFF) || starts_with(rule, MODEL_CLAIM);
}

static void add_rule(struct buf *out, const struct model_rule *rule)
{
    const int64_t numbers[] = {rule->type,  rule->must,    rule->weight, rule->scope,
                               rule->level, rule->minimum, rule->maximum};
    add_text(out, rule->name);
    buf_add(out, numbers, sizeof numbers);
    if (rule->n_vms > 0)
        buf_add(out, rule->vms, (size_t)rule->n_vms * sizeof *rule->vms);
    if (rule->n_hosts > 0)
        buf_add(out, rule->hosts, (size_t)rule->n_hosts * sizeof *rule->hosts);
}

/* Labels rarely change, and comparing this description is much faster than a JSON tree. */
static void describe(const struct model *m, struct buf *out)
{
    add_text(out, m->cluster);
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++)
        add_tags(out, h->name, &h->tags);
    for (const struct model_vm *vm = m->vms; vm < m->vms + m->n_vms; vm++) {
        add_tags(out, vm->id, &vm->tags);
        add_text(out, vm->owner);
        buf_add(out, &vm->priority, sizeof vm->priority);
    }
    for (const struct model_rule *rule = m->rules; rule < m->rules + m->n_rules; rule++)
        if (!follows_plans(rule->name))
            add_rule(out, rule);
}

static const char *const label_keys[] = {"tags", "owner", "priority"};

/* Adds the labels of the hosts or VMs that differ from the known ones. */
static void compare_items(const json_t *items, json_t *known, json_t *changed)
{
    JSON_EACH (item, items) {
        const char *id = text_or(item, "uuid", text_of(item, "name"));
        _cleanup_json_ json_t *labels = json_object();
        JSON_COPY_MEMBERS(labels, item, label_keys);
        if (json_equal(labels, json_object_get(known, id)))
            continue;
        json_object_set(known, id, labels);
        json_object_set(changed, id, labels);
    }
}

/* A host that joins during the recording is not part of the replay. */
static bool names_only_known_hosts(const json_t *rule, const json_t *hosts)
{
    JSON_EACH (name, json_at(rule, "hosts"))
        if (json_find_object_by_string(hosts, "name", json_string_value(name)) == NULL)
            return false;
    return true;
}

static json_t *find_changes(const struct trace *t, const json_t *snapshot)
{
    static const char *const kinds[] = {"hosts", "vms"};
    json_t *parts = json_object(), *rules = json_put_array(parts, "rules");
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
        compare_items(json_at(snapshot, kinds[i]), json_put_object(t->labels->known, kinds[i]),
                      json_put_object(parts, kinds[i]));
    JSON_EACH (rule, json_at(snapshot, "rules"))
        if (!follows_plans(text_of(rule, "name")) &&
            names_only_known_hosts(rule, json_at(t->base, "hosts")))
            json_array_append(rules, rule);
    return parts;
}

void labels_add_sample(struct trace *t, const struct model *m, const char *text, size_t len)
{
    _cleanup_(buf_done) struct buf now = {0};
    describe(m, &now);
    if (t->labels == NULL) {
        t->labels = xcalloc(1, sizeof *t->labels);
        buf_add(&t->labels->last, now.data, now.len);
    }
    struct labels *labels = t->labels;
    if (now.len == labels->last.len && memcmp(now.data, labels->last.data, now.len) == 0)
        return;
    labels->last.len = 0;
    buf_add(&labels->last, now.data, now.len);
    if (labels->known == NULL)
        labels->known = json_object();
    _cleanup_json_ json_t *snapshot = json_loadb(text, len, 0, NULL);
    const struct change change = {t->n_samples - 1, find_changes(t, snapshot)};
    ARRAY_PUSH(labels->changes, labels->n_changes, change);
}

/* ---- replaying ---- */

static void put_labels(json_t *doc, const json_t *labels)
{
    for (size_t i = 0; i < ARRAY_SIZE(label_keys); i++)
        json_object_del(doc, label_keys[i]);
    JSON_COPY_MEMBERS(doc, labels, label_keys);
}

void labels_apply(struct replay *r)
{
    const struct labels *labels = r->t->labels;
    const struct change *change =
        labels != NULL ? FIND_BY_VALUE(labels->changes, labels->n_changes, sample, r->sample)
                       : NULL;
    if (change == NULL)
        return;
    JSON_EACH_MEMBER (name, of_host, json_at(change->parts, "hosts")) {
        int host = fleet_host_named(r, name);
        if (host >= 0)
            put_labels(r->hosts[host].doc, of_host);
    }
    JSON_EACH_MEMBER (id, of_vm, json_at(change->parts, "vms")) {
        int vm = fleet_vm_named(r, id, NULL);
        if (vm >= 0)
            put_labels(fleet_edit_vm(&r->vms[vm]), of_vm);
    }
    json_object_set(r->doc, "rules", json_at(change->parts, "rules"));
}
