#include "agent/ctl/completion/values.h"

#include <ctype.h>

#include "agent/ctl/common/context.h"
#include "planner/core/model/rule_types.h"
#include "planner/core/model/shipped.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"

enum kind {
    KIND_UNKNOWN,
    KIND_VM,
    KIND_HOST,
    KIND_PLAN,
    KIND_POLICY,      /* in the cluster, or shipped */
    KIND_POLICY_FILE, /* a file, or a shipped policy */
    KIND_RULE,
    KIND_RULE_TYPE,
    KIND_SETTING,
    KIND_ORDER,
    KIND_FINDING,
    KIND_CONTEXT,
    KIND_FILE,
};

/* What each placeholder stands for. The first matching row applies, and NULL matches anything. */
static const struct meaning {
    const char *path_prefix, *option, *name;
    enum kind kind;
} meanings[] = {
    /* These commands name something that does not exist yet. */
    {"host add", "", NULL, KIND_UNKNOWN},
    {"policy new", "", NULL, KIND_UNKNOWN},
    {"rule add", "", NULL, KIND_UNKNOWN},
    {"context add", "", NULL, KIND_UNKNOWN},
    /* These placeholders depend on the command or the option. */
    {"policy", "", "NAME", KIND_POLICY},
    {"policy diff", "", NULL, KIND_POLICY_FILE},
    {"plan verify", "", "PLAN", KIND_FILE},
    {"why", "", "POLICY", KIND_POLICY},
    {"rule", "", "NAME", KIND_RULE},
    {"rule", "--type", NULL, KIND_RULE_TYPE},
    {"config", "", "KEY", KIND_SETTING},
    {"context", "", "NAME", KIND_CONTEXT},
    {"alarm", "", "CODE", KIND_FINDING},
    {NULL, "--context", NULL, KIND_CONTEXT},
    {NULL, "--policy", NULL, KIND_POLICY_FILE},
    {NULL, "--vms", "LIST", KIND_VM},
    {NULL, "--hosts", "LIST", KIND_HOST},
    /* These have the same meaning everywhere. */
    {NULL, NULL, "VM", KIND_VM},
    {NULL, NULL, "HOST", KIND_HOST},
    {NULL, NULL, "FENCER", KIND_HOST},
    {NULL, NULL, "PLAN", KIND_PLAN},
    {NULL, NULL, "POLICY", KIND_POLICY_FILE},
    {NULL, NULL, "RULE", KIND_RULE},
    {NULL, "", "ORDER", KIND_ORDER},
    {NULL, NULL, "HEALTH-CODE", KIND_FINDING},
    {NULL, NULL, "FILE", KIND_FILE},
    {NULL, NULL, "DIR", KIND_FILE},
    {NULL, NULL, "DIRECTORY", KIND_FILE},
    {NULL, NULL, "PATH", KIND_FILE},
    {NULL, NULL, "OUT", KIND_FILE},
    {NULL, NULL, "CONFIG", KIND_FILE},
};

/* Where the API lists each kind: the route, its array, and the members of an element. */
static const struct source {
    enum kind kind;
    const char *route, *list, *value, *description;
} sources[] = {
    {KIND_VM, "/v1/vms", "vms", "name", "host"},
    {KIND_HOST, "/v1/hosts", "hosts", "name", "state"},
    {KIND_PLAN, "/v1/plans", "plans", "id", "state"},
    {KIND_POLICY, "/v1/policies", "policies", "name", "mode"},
    {KIND_RULE, "/v1/rules", "rules", "name", "type"},
    {KIND_SETTING, "/v1/config", "settings", "key", "value"},
    {KIND_ORDER, "/v1/orders", "orders", "id", "policy"},
    {KIND_FINDING, "/v1/status", "health", "code", "message"},
};

static bool matches(const struct meaning *m, const struct placeholder *p)
{
    if (m->path_prefix != NULL && !starts_with(p->path, m->path_prefix))
        return false;
    if (m->option != NULL && strcmp(p->option, m->option) != 0)
        return false;
    if (m->name == NULL)
        return true;
    size_t n = strcspn(p->name, ".,"); /* as in "FILE.lua" and "HOST,..." */
    return n == strlen(m->name) && starts_with(p->name, m->name);
}

static enum kind kind_of(const struct placeholder *p)
{
    for (size_t i = 0; i < ARRAY_SIZE(meanings); i++)
        if (matches(&meanings[i], p))
            return meanings[i].kind;
    return KIND_UNKNOWN;
}

bool values_include_files(const struct placeholder *p)
{
    return kind_of(p) == KIND_FILE || kind_of(p) == KIND_POLICY_FILE;
}

static bool is_literal(const char *name)
{
    for (const char *c = name; *c != '\0'; c++)
        if (isupper((unsigned char)*c))
            return false;
    return name[0] != '\0';
}

void values_add_local(const struct placeholder *p, json_t *values)
{
    enum kind kind = kind_of(p);
    if (is_literal(p->name))
        json_object_set_new(values, p->name, json_string(""));
    if (kind == KIND_POLICY || kind == KIND_POLICY_FILE)
        for (size_t i = 0; shipped_name(i) != NULL; i++)
            json_object_set_new(values, shipped_name(i), json_string("shipped"));
    if (kind == KIND_RULE_TYPE) {
#define X(name, text, ...) json_object_set_new(values, text, json_string(""));
        RULE_TYPES(X)
#undef X
    }
    if (kind == KIND_CONTEXT) {
        _cleanup_json_ json_t *names = context_names();
        JSON_EACH (name, names)
            json_object_set_new(values, json_string_value(name), json_string(""));
    }
}

void values_add_from_cluster(const struct cli *cli, const struct placeholder *p, json_t *values)
{
    for (const struct source *s = sources; s < sources + ARRAY_SIZE(sources); s++) {
        _cleanup_json_ json_t *doc = NULL;
        if (s->kind != kind_of(p) || cli_get(cli, s->route, &doc, &(struct err){0}) < 0)
            continue;
        JSON_EACH (row, json_object_get(doc, s->list))
            json_object_set_new(values, text_of(row, s->value),
                                json_string(text_of(row, s->description)));
    }
}
