/* with_shared.c - connects an evaluation with the hooks of all active policies. */
#include "planner/worker/evaluate/effects.h"
#include "planner/worker/evaluate/evaluate_priv.h"
#include "planner/worker/evaluate/guard.h"
#include "planner/worker/evaluate/overruling_settings.h"
#include "planner/worker/evaluate/unmet.h"
#include "planner/worker/evaluate/vm_power.h"
#include "planner/worker/evaluate/wishes.h"
#include "proto/canon.h"
#include "proto/json_write.h"

#define PRINTED_KEPT 20 /* lines of output that the leader keeps */

struct shared_conf evaluation_shared_conf(const struct worker_request *req, const struct model *m,
                                          enum shared_why why)
{
    return (struct shared_conf){.model = m,
                                .why = why,
                                .now = req->has_at ? req->at : m->taken_at,
                                .sandbox = {.memory_max = req->limits.lua_mib << 20,
                                            .lua_ms = req->limits.lua_ms,
                                            .seed = req->has_seed ? req->seed : m->seed},
                                .questions_max = req->limits.pairs};
}

/* Guards do not bind drains and emergencies, but such a plan names the guards that it overrides. */
static void add_active_policies(struct shared *s, const char *except)
{
    const char *text = s->conf.model->guards_json;
    _cleanup_json_ json_t *list = text != NULL ? json_loads(text, 0, NULL) : NULL;
    shared_add_list(s, list, except, s->conf.why == WHY_DRAIN || s->conf.why == WHY_EMERGENCY);
}

struct shared *evaluation_new_shared_from(const struct shared_conf *conf)
{
    struct shared *s = shared_new(conf);
    add_active_policies(s, NULL);
    return s;
}

struct shared *evaluation_new_shared(const struct worker_request *req, const struct model *m,
                                     enum shared_why why)
{
    const struct shared_conf conf = evaluation_shared_conf(req, m, why);
    return evaluation_new_shared_from(&conf);
}

static enum shared_why why_of(const struct policy *p)
{
    if (strcmp(p->class, "optimise") == 0)
        return WHY_POLICY;
    if (strcmp(p->class, "user") == 0)
        return WHY_REQUEST;
    return strcmp(p->class, "drain") == 0 ? WHY_DRAIN : WHY_EMERGENCY;
}

/* Returns c.goal. A basic policy has one only while it empties hosts for c:standby(). */
static const char *goal_of(const struct evaluation *e)
{
    if (why_of(&e->policy) != WHY_POLICY)
        return NULL;
    if (!e->policy.has[HOOK_TRIGGER] && e->objective.goal != PLANNER_CONSOLIDATE)
        return NULL;
    return planner_mode_name(e->triggered ? e->objective.goal : e->policy.goal);
}

void evaluation_load_shared(struct evaluation *e)
{
    if (e->shared != NULL)
        return;
    struct shared_conf conf = evaluation_shared_conf(e->req, e->model, why_of(&e->policy));
    conf.goal = goal_of(e);
    conf.sandbox.clock = e->clock;
    conf.sandbox.coverage = e->coverage;
    e->shared = shared_new(&conf);
    shared_add_own(e->shared, &e->policy, e->req->policy, e->req->policy_len);
    add_active_policies(e->shared, e->policy.name);
}

struct shared_terms evaluation_shared_terms(const struct evaluation *e)
{
    const struct objective *o = &e->objective;
    /* Comfort limits and no_return give way before any policy does (worth.c). */
    bool can_give_way = o->urgent != NULL && !e->emergency &&
                        (e->n_firm_limits < e->n_limits || o->no_return_s > 0);
    bool may_override = why_of(&e->policy) != WHY_POLICY && !can_give_way;
    return (struct shared_terms){.authority = may_override ? SHARED_LAST_RESORT : SHARED_OBEY,
                                 .is_optional =
                                     o->goal == PLANNER_BALANCE || o->goal == PLANNER_CONSOLIDATE};
}

/* The policy's allow, prefer and limits have run in a second instance. */
static void merge_own_instance(struct evaluation *e)
{
    static const enum policy_hook hooks[] = {HOOK_ALLOW, HOOK_PREFER, HOOK_LIMITS};
    const struct shared_policy *own = e->shared->own;
    for (size_t i = 0; i < ARRAY_SIZE(hooks); i++)
        e->policy.health[hooks[i]] = own->policy.health[hooks[i]];
    JSON_EACH (line, own->policy.log)
        if (json_array_size(e->policy.log) < POLICY_LOG_MAX &&
            !json_list_contains(e->policy.log, json_string_value(line)))
            json_array_append(e->policy.log, line);
    if (own->api != NULL)
        JSON_EACH_MEMBER (key, value, api_notes(own->api))
            api_note(e->api, key, json_incref(value));
}

static void put_unless_empty(json_t *health, const char *key, json_t *value)
{
    if (json_array_size(value) + json_object_size(value) > 0)
        json_object_set(health, key, value);
}

/* A plan that moves other VMs must not hide a VM that cannot leave. An empty plan says so itself.
 */
static void put_stranded_vm(json_t *health, const struct evaluation *e)
{
    int v = e->wishes != NULL ? wishes_find_stranded_vm(e->wishes) : MODEL_NONE;
    if (v == MODEL_NONE || e->result->n_actions == 0)
        return;
    const struct model_vm *vm = &e->model->vms[v];
    json_object_set_new(health, "stranded",
                        json_sprintf("VM %s cannot leave %s (%s)", vm_label(vm),
                                     e->model->hosts[vm->host].name, e->wishes->of[v]->why));
}

static void add_effects(json_t *effects, const struct policy *p)
{
    static const char *const names[] = {
#define X(name, text) text,
        POLICY_EFFECTS(X)
#undef X
    };
    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        if (p->has_had_effect[i])
            json_put_flag(json_put_object(effects, p->name), names[i], true);
}

/* Returns a new object {policy: {effect: true}} with what each policy has done. */
static json_t *list_effects(struct evaluation *e)
{
    json_t *effects = json_object();
    e->policy.has_had_effect[POLICY_EFFECT_TRIGGER] = e->triggered && e->policy.has[HOOK_TRIGGER];
    add_effects(effects, &e->policy);
    for (const struct shared_policy *p = e->shared != NULL ? e->shared->policies : NULL; p != NULL;
         p = p->next)
        add_effects(effects, &p->policy);
    JSON_EACH_MEMBER (host, wish, e->kept_awake)
        json_put_flag(json_put_object(effects, text_of(wish, "policy")), "c:wake", true);
    return effects;
}

json_t *evaluation_health(struct evaluation *e)
{
    _cleanup_json_ json_t *errors = json_object(), *printed = json_array(), *hints = json_array();
    if (e->shared != NULL && e->shared->own != NULL)
        merge_own_instance(e);
    json_object_update(errors, e->guard_errors);
    guards_list_errors(e->guards, errors);
    if (e->shared != NULL)
        shared_list_errors(e->shared, errors);
    JSON_EACH_AT (i, line, e->policy.log)
        if (i < PRINTED_KEPT)
            json_array_append(printed, line);
    effects_find_unmatched(e, hints);
    settings_find_overruled(e, hints);

    json_t *health = policy_health(&e->policy);
    put_unless_empty(health, "guard_errors", errors);
    put_unless_empty(health, "printed", printed);
    put_unless_empty(health, "hints", hints);
    put_unless_empty(health, "memory", e->memory);
    put_unless_empty(health, "kept_awake", e->kept_awake);
    _cleanup_json_ json_t *effects = list_effects(e);
    put_unless_empty(health, "effects", effects);
    if (e->wishes != NULL && e->wishes->has_misplaced_vms)
        json_object_set_new(health, "misplaced", json_true());
    put_stranded_vm(health, e);
    if (e->not_stopped[0] != '\0')
        json_object_set_new(health, "stranded", clean_json(e->not_stopped));
    _cleanup_json_ json_t *stops = vm_power_list_stops(e);
    put_unless_empty(health, "stops", stops);
    if (e->wishes != NULL) {
        put_unless_empty(health, "next_stops", e->wishes->next_stops);
        put_unless_empty(health, "next_starts", e->wishes->next_starts);
    }
    _cleanup_json_ json_t *releases = vm_power_list_releases(e);
    put_unless_empty(health, "releases", releases);
    unmet_complete(e);
    put_unless_empty(health, "unmet", e->unmet);
    json_t *not_started = vm_power_describe_unstarted(e);
    if (not_started != NULL)
        json_object_set_new(health, "not_started", not_started);
    return health;
}
