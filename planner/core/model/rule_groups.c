#include "planner/core/model/rule_groups.h"

struct group_member {
    const char *value; /* interned */
    int vm;
};

struct rule_list {
    struct model_rule *items;
    size_t n, cap;
};

static void append(struct rule_list *list, const struct model_rule *rule)
{
    ARRAY_RESERVE(list->items, list->cap, list->n + 1);
    list->items[list->n++] = *rule;
}

static int by_value(const void *a, const void *b)
{
    const struct group_member *x = a, *y = b;
    int order = strcmp(x->value, y->value);
    return order != 0 ? order : x->vm - y->vm;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct model_rule *)a)->name, ((const struct model_rule *)b)->name);
}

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
        const char *value = tag != NULL ? model_tag(&vm->tags, tag) : vm->owner;
        if (value != NULL)
            members[n++] = (struct group_member){value, rule->vms[i]};
    }
    qsort(members, (size_t)n, sizeof *members, by_value);
    if (n == 0 && rule->n_vms > 0) {
        struct where top = {.key = "rules"}, at = {.up = &top, .index = raw->index};
        fields_warn(&p->c, &at, "rule %s selects no VM, because no VM has a value for %s",
                    rule->name, raw->each);
    }
    for (int first = 0, end = 0; first < n; first = end) {
        while (end < n && members[end].value == members[first].value)
            end++;
        _cleanup_(freep) char *name =
            xasprintf("%s (%s=%s)", rule->name, tag != NULL ? tag : "owner", members[first].value);
        struct model_rule group = *rule;
        group.name = arena_copy(p->c.arena, name, strlen(name));
        group.is_group = true;
        group.n_vms = end - first;
        group.vms = arena_array(p->c.arena, (size_t)group.n_vms, sizeof *group.vms);
        for (int i = 0; i < group.n_vms; i++)
            group.vms[i] = members[first + i].vm;
        append(list, &group);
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
            append(&list, &m->rules[i]);
    m->n_rules = (int)list.n;
    m->rules = arena_array(p->c.arena, list.n, sizeof *m->rules);
    for (size_t i = 0; i < list.n; i++)
        m->rules[i] = list.items[i];
    if (list.n > 1)
        qsort(m->rules, list.n, sizeof *m->rules, by_name);
    free(list.items);
}
