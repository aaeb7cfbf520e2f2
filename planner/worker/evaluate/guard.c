#include "planner/worker/evaluate/guard.h"

#include "planner/core/model/policy_traits.h"
#include "planner/worker/evaluate/evaluate_priv.h"
#include "proto/base/texts.h"
#include "proto/canon.h"

#define SATURATED_PERCENT 95

struct guard {
    struct guard *next;
    const struct evaluation *asker;
    char *name;     /* as the cluster has it */
    json_t *source; /* kept, because a hook can load a module later */
    struct sandbox *sandbox;
    struct policy policy;
    struct api *api;
    struct hooks hooks;
};

void guards_free(struct guard *list)
{
    while (list != NULL) {
        struct guard *g = list;
        list = g->next;
        policy_api_free(g->api);
        policy_done(&g->policy);
        sandbox_free(g->sandbox);
        free(g->name);
        json_decref(g->source);
        free(g);
    }
}

/* The snapshot's parameters, without those that the request has for the policy itself. */
static json_t *settings_of(const struct evaluation *e)
{
    json_t *list = json_copy(e->settings);
    for (size_t i = json_array_size(list); i-- > 0;)
        if (text_is(text_at(json_array_get(list, i), "name"), POLICY_ANY))
            json_array_remove(list, i);
    return list;
}

static bool is_optimising(const struct evaluation *e)
{
    return strcmp(e->policy.class, "optimise") == 0;
}

/* The guard's time counts as that of an optimising policy, but must not end urgent work. */
static int load(struct evaluation *e, struct guard *g, const char *source, size_t len,
                struct err *err)
{
    _cleanup_json_ json_t *settings = settings_of(e);
    struct sandbox_clock *clock = is_optimising(e) ? e->clock : NULL;
    int rc = evaluation_sandbox(e->req, clock, e->seed, NULL, &g->sandbox, err);
    if (rc == 0)
        rc = policy_load(&g->policy, g->sandbox, source, len, g->name, settings, err);
    if (rc == 0)
        rc = policy_api_new(&g->policy, e->model, e->now, e->seed, 0, &g->api, err);
    if (rc == 0)
        hooks_init(&g->hooks, &g->policy, g->api, e->model);
    return rc;
}

/* Does a text that does not load say "guards = ...", other than false? */
static bool says_it_guards(const char *source)
{
    for (const char *s = source; (s = strstr(s, "guards")) != NULL;) {
        s += strlen("guards");
        s += strspn(s, " \t\r\n");
        if (*s != '=' || s[1] == '=')
            continue;
        s += 1 + strspn(s + 1, " \t\r\n");
        if (strncmp(s, "false", 5) != 0)
            return true;
    }
    return false;
}

void guards_load(struct evaluation *e)
{
    const char *guards = e->model->guards_json;
    _cleanup_json_ json_t *list = guards != NULL ? json_loads(guards, 0, NULL) : NULL;
    struct guard **at = &e->guards;
    bool optimises = is_optimising(e);
    JSON_EACH (o, list) {
        const char *name = json_string_value(json_object_get(o, "name"));
        const json_t *source = json_object_get(o, "source");
        if (name == NULL || !json_is_string(source) || strcmp(name, e->policy.name) == 0)
            continue;
        if (!policy_traits_from_json(o).guards)
            continue;
        if (!optimises && strstr(json_string_value(source), "rules") == NULL)
            continue;
        struct guard *g = xcalloc(1, sizeof *g);
        g->name = xstrdup(name);
        g->asker = e;
        g->source = json_incref(json_unconst(source));
        struct err err;
        const char *text = json_string_value(source);
        const char *failure = json_string_value(json_object_get(o, "failure"));
        int rc = failure != NULL ? err_set(&err, ERR_POLICY, "%s", failure)
                                 : load(e, g, text, json_string_length(source), &err);
        if (rc == 0 && g->policy.shares_rules)
            rc = evaluation_add_rules(e, &g->hooks, &err);
        if (rc == 0 && optimises && g->policy.guards && g->policy.has[HOOK_FILTER]) {
            *at = g;
            at = &g->next;
            continue;
        }
        if (rc < 0 && optimises && e->unguarded[0] == '\0' && says_it_guards(text)) {
            sandbox_text(e->unguarded, sizeof e->unguarded,
                         "the guard policy %s cannot be loaded: %.180s", name, err.msg);
            e->guard_errors = json_pack("{s:o}", name, clean_json(err.msg));
        }
        guards_free(g);
    }
}

/* A policy need not declare its hosts urgent, so the relief of a saturated host also counts. */
static bool needs_urgent_relief(const struct evaluation *e, int vm)
{
    int source = e->model->vms[vm].host;
    if (evaluation_vm_is_urgent(e, vm))
        return true;
    if (source == MODEL_NONE || e->objective.goal != PLANNER_RELIEVE)
        return false;
    const struct model_host *host = &e->model->hosts[source];
    return host->cores > 0 && host->used_cores >= host->cores / 100 * SATURATED_PERCENT;
}

bool guards_refuse(struct guard *list, int view, int vm, int host, struct planner_verdict *ret)
{
    for (struct guard *g = list; g != NULL; g = g->next) {
        struct planner_verdict v;
        if (!policy_in_scope(&g->policy, &g->hooks.model->vms[vm]))
            continue;
        hook_judge(&g->hooks, view, vm, host, JUDGE_FILTER, &v);
        /* A broken guard must not keep VMs on a host that needs urgent relief. */
        if (!v.reject ||
            (text_is(v.code, fit_code_name(FIT_POLICY_ERROR)) && needs_urgent_relief(g->asker, vm)))
            continue;
        *ret = v;
        sandbox_text(ret->message, sizeof ret->message, "%s guards: %.180s", g->name, v.message);
        return true;
    }
    return false;
}

void guards_list_errors(const struct guard *list, json_t *errors)
{
    for (const struct guard *g = list; g != NULL; g = g->next)
        if (g->policy.health[HOOK_FILTER].errors > 0)
            json_object_set_new(errors, g->name,
                                json_string(g->policy.health[HOOK_FILTER].last_error));
}

void guards_place(struct guard *list, int vm, int host)
{
    for (struct guard *g = list; g != NULL; g = g->next)
        api_place(g->api, vm, host);
}

int guards_project(struct guard *list, const struct planner_move *moves, int n, struct err *err)
{
    int rc = 0;
    for (struct guard *g = list; g != NULL && rc == 0; g = g->next)
        rc = api_project(g->api, moves, n, err);
    return rc;
}
