/* inventory_groups.c - which groups hold a host, and which variables it has by them. */
#include <ctype.h>
#include <stdio.h>

#include "agent/setup/inventory.h"
#include "proto/base/util.h"
#include "proto/canon.h"

#define DEPTH_MAX 32
#define NAMES_MAX 200000 /* in all groups: an inventory has many beside its hypervisors */

/* ---- patterns of names ---- */

struct range {
    long first, last, step;
    int width;    /* of numbers: web[01:12] */
    bool letters; /* db[a:f] */
};

static bool read_range(const char *text, size_t len, struct range *ret)
{
    char a[16], b[16];
    int used = 0;
    _cleanup_(freep) char *inner = strndup(text, len);
    *ret = (struct range){.step = 1};
    int n = sscanf(inner, "%15[0-9a-zA-Z]:%15[0-9a-zA-Z]%n", a, b, &used);
    if (n == 2 && inner[used] != '\0')
        ret->step = inner[used] == ':' ? strtol(inner + used + 1, NULL, 10) : 0;
    if (n != 2 || ret->step < 1)
        return false;
    ret->letters = isalpha((unsigned char)a[0]) && a[1] == '\0' && b[1] == '\0';
    if (!ret->letters && (a[strspn(a, "0123456789")] != '\0' || b[strspn(b, "0123456789")] != '\0'))
        return false;
    ret->first = ret->letters ? a[0] : strtol(a, NULL, 10);
    ret->last = ret->letters ? b[0] : strtol(b, NULL, 10);
    ret->width = a[0] == '0' ? (int)strlen(a) : 1;
    return ret->last >= ret->first && ret->step < NAMES_MAX;
}

struct expansion {
    json_t *hosts, *variables; /* borrowed: of the group; of the pattern */
    bool is_plain_list; /* it has no groups, and the same name may appear with several ports */
    size_t names;       /* of all groups so far */
};

/* As in Ansible, the port of "NAME:PORT" is a variable of the host. */
static int add_name(struct expansion *x, const char *entry, struct err *err)
{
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
    json_object_update(json_object_get(x->hosts, name), x->variables);
    return 0;
}

/* Each name that the pattern stands for; one without a range stands for itself. */
static int expand(const char *pattern, unsigned depth, struct expansion *x, struct err *err)
{
    struct range r;
    const char *open = pattern;
    while ((open = strchr(open, '[')) != NULL) {
        const char *close = strchr(open, ']');
        if (close != NULL && read_range(open + 1, (size_t)(close - open) - 1, &r))
            break;
        open++;
    }
    if (open == NULL || depth > 3)
        return add_name(x, pattern, err);
    const char *behind = strchr(open, ']') + 1;
    for (long i = r.first; i <= r.last; i += r.step) {
        _cleanup_(freep) char *name =
            r.letters
                ? xasprintf("%.*s%c%s", (int)(open - pattern), pattern, (int)i, behind)
                : xasprintf("%.*s%0*ld%s", (int)(open - pattern), pattern, r.width, i, behind);
        if (expand(name, depth + 1, x, err) < 0)
            return -(int)err->code;
    }
    return 0;
}

static int expand_all(json_t *groups, struct err *err)
{
    struct expansion x = {.is_plain_list = json_object_size(groups) == 1 &&
                                           json_object_get(groups, "ungrouped") != NULL};
    const char *name, *pattern;
    json_t *g;
    json_object_foreach(groups, name, g)
    {
        _cleanup_json_ json_t *hosts = x.hosts = json_object();
        json_object_foreach(json_object_get(g, "hosts"), pattern, x.variables)
        {
            if (expand(pattern, 0, &x, err) < 0)
                return -(int)err->code;
        }
        json_object_set(g, "hosts", hosts);
    }
    return 0;
}

/* ---- groups in groups ---- */

static json_int_t depth_of(const json_t *group)
{
    return json_integer_value(json_object_get(group, "depth"));
}

/* Each group gets deeper than those that hold it. The name of one that has; NULL: all were. */
static const char *deepen(json_t *groups)
{
    const char *name, *child, *moved = NULL;
    json_t *g, *unused;
    json_object_foreach(groups, name, g)
    {
        json_object_foreach(json_object_get(g, "children"), child, unused)
        {
            json_t *below = json_object_get(groups, child);
            if (below != NULL && depth_of(below) <= depth_of(g)) {
                json_object_set_new(below, "depth", json_integer(depth_of(g) + 1));
                moved = child;
            }
        }
    }
    return moved;
}

struct place {
    const char *name;
    json_t *group;
};

static long priority_of(const json_t *group)
{
    const char *text = json_string_value(
        json_object_get(json_object_get(group, "vars"), "ansible_group_priority"));
    return text != NULL ? strtol(text, NULL, 10) : 1;
}

/* Ansible's order of precedence: "all", then by depth, by ansible_group_priority, and by name. */
static int by_depth(const void *a, const void *b)
{
    const struct place *x = a, *y = b;
    int all_first = (strcmp(y->name, "all") == 0) - (strcmp(x->name, "all") == 0);
    if (all_first != 0)
        return all_first;
    if (depth_of(x->group) != depth_of(y->group))
        return depth_of(x->group) > depth_of(y->group) ? 1 : -1;
    if (priority_of(x->group) != priority_of(y->group))
        return priority_of(x->group) > priority_of(y->group) ? 1 : -1;
    return strcmp(x->name, y->name);
}

static bool holds(const json_t *group, const char *host, const json_t *holders)
{
    const char *child;
    json_t *unused;
    json_object_foreach(json_object_get(group, "children"), child, unused)
    {
        if (json_object_get(holders, child) != NULL)
            return true;
    }
    return json_object_get(json_object_get(group, "hosts"), host) != NULL;
}

static json_t *describe(json_t *groups, const struct place *places, size_t n, const char *host)
{
    json_t *holders = json_pack("{s:b}", "all", 1), *variables = json_object();
    for (size_t i = n; i-- > 0;)
        if (holds(places[i].group, host, holders))
            json_object_set_new(holders, places[i].name, json_true());
    for (size_t i = 0; i < n; i++)
        if (json_object_get(holders, places[i].name) != NULL)
            json_object_update(variables, json_object_get(places[i].group, "vars"));
    const char *name;
    json_t *group;
    json_object_foreach(groups, name, group) /* a host's own variables apply in the file's order */
    {
        json_object_update(variables, json_object_get(json_object_get(group, "hosts"), host));
    }
    return json_pack("{s:o, s:o}", "groups", holders, "vars", variables);
}

int inventory_resolve(json_t *groups, json_t **ret, struct err *err)
{
    _cleanup_(freep) struct place *places = xcalloc(json_object_size(groups) + 1, sizeof *places);
    const char *name, *host;
    json_t *g, *unused;
    size_t n = 0;
    json_object_foreach(groups, name, g) /* every group is a child of "all" */
    {
        json_object_set_new(g, "depth", json_integer(strcmp(name, "all") != 0));
    }
    for (int round = 0; (name = deepen(groups)) != NULL; round++)
        if (round > DEPTH_MAX)
            return err_set(
                err, ERR_INVALID,
                "the inventory's groups contain each other in a cycle, which includes %.60s", name);
    if (expand_all(groups, err) < 0)
        return -(int)err->code;
    json_object_foreach(groups, name, g)
    {
        places[n++] = (struct place){name, g};
    }
    qsort(places, n, sizeof *places, by_depth);
    *ret = json_object();
    json_object_foreach(groups, name, g)
    {
        json_object_foreach(json_object_get(g, "hosts"), host, unused)
        {
            if (json_object_get(*ret, host) == NULL)
                json_object_set_new(*ret, host, describe(groups, places, n, host));
        }
    }
    return 0;
}
