#include "planner/core/model/rule_groups.h"

#include "planner/core/model/name_table.h"
#include "planner/core/model/prefetch.h"
#include "proto/base/order.h"

struct group_member {
    const char *value; /* interned */
    int vm;
    int next; /* the next member with this value, or MODEL_NONE */
};

struct rule_list {
    struct model_rule *items;
    size_t n, cap;
};

DEFINE_TEXT_ORDER(by_name, struct model_rule, .name)

/* A VM without the owner or the tag is in no group. */
static void expand(struct parser *p, const struct raw_rule *raw, const struct model_rule *rule,
                   struct rule_list *list)
{
    const char *tag = strcmp(raw->each, "owner") == 0 ? NULL : raw->each + strlen("tag:");
    _cleanup_(freep) struct group_member *members =
        xcalloc((size_t)rule->n_vms + 1, sizeof *members);
    int n = 0;
    for (int i = 0; i < rule->n_vms; i++) {
        const struct model_vm *vm = &p->m->vms[rule->vms[i]];
        prefetch_tags(p->m, rule->vms[i]);
        const char *value = tag != NULL ? model_tag(&vm->tags, tag) : vm->owner;
        if (value != NULL)
            members[n++] = (struct group_member){value, rule->vms[i], MODEL_NONE};
    }
    _cleanup_(name_table_done) struct name_table firsts = name_table_make((size_t)n + 1);
    for (int i = n; i-- > 0;)
        members[i].next = name_table_put(&firsts, members[i].value, i);
    if (n == 0 && rule->n_vms > 0)
        fields_warn(&p->c, RULE_PLACE(raw),
                    "rule %s selects no VM, because no VM has a value for %s", rule->name,
                    raw->each);
    _cleanup_(buf_done) struct buf name = {0};
    buf_addf(&name, "%s (%s=", rule->name, tag != NULL ? tag : "owner");
    size_t prefix = name.len;
    for (int first = 0; first < n; first++) {
        if (name_table_get(&firsts, members[first].value) != first)
            continue;
        name.len = prefix;
        buf_adds(&name, members[first].value);
        buf_adds(&name, ")");
        struct model_rule group = *rule;
        group.name = arena_copy(p->c.arena, name.data, name.len);
        group.is_group = true;
        group.n_vms = 0;
        for (int i = first; i != MODEL_NONE; i = members[i].next)
            group.n_vms++;
        group.vms = arena_array(p->c.arena, (size_t)group.n_vms, sizeof *group.vms);
        for (int i = first, k = 0; i != MODEL_NONE; i = members[i].next)
            group.vms[k++] = members[i].vm;
        ARRAY_APPEND(list->items, list->n, list->cap, group);
    }
}

void rule_groups_expand(struct parser *p)
{
    struct model *m = p->m;
    struct rule_list list = {0};
    bool has_groups = false;
    for (size_t i = 0; i < p->n_rules; i++)
        has_groups = has_groups || p->rules[i].each != NULL;
    if (!has_groups)
        return;
    for (size_t i = 0; i < p->n_rules; i++)
        if (p->rules[i].each != NULL)
            expand(p, &p->rules[i], &m->rules[i], &list);
        else
            ARRAY_APPEND(list.items, list.n, list.cap, m->rules[i]);
    m->n_rules = (int)list.n;
    m->rules = arena_array(p->c.arena, list.n, sizeof *m->rules);
    for (size_t i = 0; i < list.n; i++)
        m->rules[i] = list.items[i];
    ARRAY_SORT(m->rules, list.n, by_name);
    free(list.items);
}
