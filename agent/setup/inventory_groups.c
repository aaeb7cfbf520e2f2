/* inventory_groups.c - which groups hold a host, and which variables it has by them. */

#include "agent/setup/inventory.h"
#include "proto/base/names.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "proto/json_write.h"

#define DEPTH_MAX 32
#define MEMBERSHIPS_MAX 2000000 /* direct and indirect: 10,000 hosts in 200 groups each */
#define NAMES_MAX 200000        /* in all groups: an inventory has many beside its hypervisors */
#define NAME_BYTES_MAX 1024     /* a name can be a libvirt URI */

/* Copies only the variables that take_host() reads, because a fleet can have thousands. */
static void copy_variables(json_t *to, const json_t *from)
{
    for (size_t i = 0; json_object_size(from) > 0 && i < INVENTORY_VARIABLES; i++)
        for (const char *const *name = inventory_variables[i]; *name != NULL; name++)
            if (json_object_get(from, *name) != NULL)
                json_object_set_nocheck(to, *name, json_object_get(from, *name));
}

/* ---- patterns of names ---- */

struct expansion {
    json_t *hosts, *variables; /* borrowed: of the group; of the pattern */
    bool is_plain_list; /* it has no groups, and the same name may appear with several ports */
    size_t names;       /* of all groups so far */
};

/* As in Ansible, the port of "NAME:PORT" is a variable of the host. */
static int add_name(void *arg, const char *entry, struct err *err)
{
    struct expansion *x = arg;
    if (++x->names > NAMES_MAX)
        return err_set(err, ERR_LIMIT, "the inventory has more than %d names", NAMES_MAX);
    const char *colon = strchr(entry, ':');
    bool has_port = !x->is_plain_list && colon != NULL && colon[1] != '\0' &&
                    colon[1 + strspn(colon + 1, "0123456789")] == '\0';
    _cleanup_(freep) char *name =
        strndup(entry, has_port ? (size_t)(colon - entry) : strlen(entry));
    if (json_object_get(x->hosts, name) == NULL)
        json_object_set_new(x->hosts, name,
                            has_port ? json_pack("{s:s}", "ansible_port", colon + 1)
                                     : json_object());
    copy_variables(json_object_get(x->hosts, name), x->variables);
    return 0;
}

static int expand_all(json_t *groups, struct err *err)
{
    struct expansion x = {.is_plain_list = json_object_size(groups) == 1 &&
                                           json_object_get(groups, "ungrouped") != NULL};
    const char *pattern;
    JSON_EACH_MEMBER (name, g, groups) {
        _cleanup_json_ json_t *hosts = x.hosts = json_object();
        json_object_foreach(json_object_get(g, "hosts"), pattern, x.variables)
        {
            if (strlen(pattern) > NAME_BYTES_MAX)
                return err_set(err, ERR_LIMIT, "the host name \"%.20s...\" is longer than %d bytes",
                               pattern, NAME_BYTES_MAX);
            if (names_expand_range_pattern(pattern, add_name, &x, err) < 0)
                return -(int)err->code;
        }
        json_object_set(g, "hosts", hosts);
    }
    return 0;
}

/* ---- groups in groups ---- */

struct group {
    const char *name;
    json_t *members; /* borrowed: "hosts", "children" and "vars" */
    long priority;
    int depth;
    size_t *parents, n_parents, cap_parents; /* indexes */
    size_t waiting;                          /* the number of parents whose depth is unknown */
    size_t visited;                          /* the number of the latest host that it holds */
};

struct tree {
    struct group *groups; /* in the file's order */
    size_t n;
    json_t *index;             /* {NAME: position in groups} */
    struct group **queue;      /* scratch space for n groups */
    size_t hosts, memberships; /* described so far */
};

static void tree_done(struct tree *t)
{
    for (size_t i = 0; i < t->n; i++)
        free(t->groups[i].parents);
    free(t->groups);
    free(t->queue);
    json_decref(t->index);
}

static struct group *find_group(const struct tree *t, const char *name)
{
    const json_t *position = json_object_get(t->index, name);
    return position != NULL ? &t->groups[json_integer_value(position)] : NULL;
}

static long priority_of(const json_t *group)
{
    const char *text = text_at(json_object_get(group, "vars"), "ansible_group_priority");
    return text != NULL ? strtol(text, NULL, 10) : 1;
}

static void tree_init(struct tree *t, json_t *groups)
{
    *t = (struct tree){.groups = xcalloc(json_object_size(groups) + 1, sizeof *t->groups),
                       .queue = xcalloc(json_object_size(groups) + 1, sizeof *t->queue),
                       .index = json_object()};
    JSON_EACH_MEMBER (name, members, groups) {
        json_object_set_new_nocheck(t->index, name, json_integer((json_int_t)t->n));
        t->groups[t->n++] = (struct group){.name = name,
                                           .members = members,
                                           .priority = priority_of(members),
                                           .depth = strcmp(name, "all") != 0};
    }
    for (size_t i = 0; i < t->n; i++)
        JSON_EACH_MEMBER (name, members, json_object_get(t->groups[i].members, "children")) {
            struct group *child = find_group(t, name);
            if (child == NULL)
                continue;
            ARRAY_APPEND(child->parents, child->n_parents, child->cap_parents, i);
            child->waiting++;
        }
}

/* Every waiting group has a waiting parent, so a walk upwards ends in a cycle. */
static const char *group_in_cycle(struct tree *t)
{
    struct group *g = t->groups;
    while (g->waiting == 0)
        g++;
    while (g->visited == 0) {
        const size_t *parent = g->parents;
        while (t->groups[*parent].waiting == 0)
            parent++;
        g->visited = 1;
        g = &t->groups[*parent];
    }
    return g->name;
}

/* Makes each group deeper than its parents, in topological order (Kahn, 1962). */
static int set_depths(struct tree *t, struct err *err)
{
    size_t n = 0;
    for (size_t i = 0; i < t->n; i++)
        if (t->groups[i].waiting == 0)
            t->queue[n++] = &t->groups[i];
    for (size_t i = 0; i < n; i++) {
        const struct group *g = t->queue[i];
        if (g->depth > DEPTH_MAX)
            return err_set(err, ERR_LIMIT, "groups are nested more than %d levels deep", DEPTH_MAX);
        JSON_EACH_MEMBER (name, unused, json_object_get(g->members, "children")) {
            struct group *child = find_group(t, name);
            if (child == NULL)
                continue;
            child->depth = MAX(child->depth, g->depth + 1);
            if (--child->waiting == 0)
                t->queue[n++] = child;
        }
    }
    if (n < t->n)
        return err_set(err, ERR_INVALID,
                       "the inventory's groups contain each other in a cycle, which includes %.60s",
                       group_in_cycle(t));
    return 0;
}

/* Ansible's order of precedence: "all", then by depth, by ansible_group_priority, and by name. */
static int by_depth(const void *a, const void *b)
{
    const struct group *x = *(struct group *const *)a, *y = *(struct group *const *)b;
    int all_first = (strcmp(y->name, "all") == 0) - (strcmp(x->name, "all") == 0);
    if (all_first != 0)
        return all_first;
    if (x->depth != y->depth)
        return x->depth > y->depth ? 1 : -1;
    if (x->priority != y->priority)
        return x->priority > y->priority ? 1 : -1;
    return strcmp(x->name, y->name);
}

static void visit(struct tree *t, struct group *g, size_t *n)
{
    if (g != NULL && g->visited != t->hosts) {
        g->visited = t->hosts;
        t->queue[(*n)++] = g;
    }
}

/* listed is {GROUP: the host's variables in that group}, in the file's order. */
static json_t *describe(struct tree *t, json_t *listed)
{
    json_t *holders = json_pack("{s:b}", "all", 1), *variables = json_object();
    size_t n = 0;
    t->hosts++;
    visit(t, find_group(t, "all"), &n);
    JSON_EACH_MEMBER (name, own, listed)
        visit(t, find_group(t, name), &n);
    for (size_t i = 0; i < n; i++)
        for (size_t k = 0; k < t->queue[i]->n_parents; k++)
            visit(t, &t->groups[t->queue[i]->parents[k]], &n);
    t->memberships += n;
    qsort(t->queue, n, sizeof *t->queue, by_depth);
    for (size_t i = 0; i < n; i++) {
        json_object_set_new(holders, t->queue[i]->name, json_true());
        copy_variables(variables, json_object_get(t->queue[i]->members, "vars"));
    }
    JSON_EACH_MEMBER (name, own, listed)
        json_object_update(variables, own);
    return json_pack("{s:o, s:o}", "groups", holders, "vars", variables);
}

/* Returns {HOST: {GROUP: the host's variables in that group}}. */
static json_t *list_hosts(const struct tree *t)
{
    json_t *hosts = json_object();
    for (size_t i = 0; i < t->n; i++)
        JSON_EACH_MEMBER (name, own, json_object_get(t->groups[i].members, "hosts")) {
            json_object_set_nocheck(json_put_object(hosts, name), t->groups[i].name, own);
        }
    return hosts;
}

int inventory_resolve(json_t *groups, json_t **ret, struct err *err)
{
    _cleanup_(tree_done) struct tree t;
    tree_init(&t, groups);
    if (set_depths(&t, err) < 0 || expand_all(groups, err) < 0)
        return -(int)err->code;
    _cleanup_json_ json_t *hosts = list_hosts(&t);
    for (void *at = json_object_iter(hosts); at != NULL; at = json_object_iter_next(hosts, at)) {
        json_object_iter_set_new(hosts, at, describe(&t, json_object_iter_value(at)));
        if (t.memberships > MEMBERSHIPS_MAX)
            return err_set(err, ERR_LIMIT, "the inventory has more than %d group memberships",
                           MEMBERSHIPS_MAX);
    }
    *ret = TAKE_PTR(hosts);
    return 0;
}
