#include "agent/core/planning/policy_hooks.h"

#include <stdio.h>

#include "proto/json_read.h"

/* The names come from a worker, which is not trusted. */
#define HOOKS_MAX 32
#define HOOK_NAME_MAX 31

const Skein__PolicyVersion *policy_hooks_find_version(const struct planning *planning,
                                                      const struct evaluator *e,
                                                      const struct state *state)
{
    char digest[HASH_HEX_SIZE];
    size_t len;
    const Skein__PolicyRecord *r = library_find(state_library(state), e->policy);
    if (r == NULL || r->active == NULL || e->in_shadow)
        return NULL;
    planning_get_source(planning, e, state, &len, digest);
    return text_is(r->active->digest, digest) ? r->active : r->previous;
}

static bool is_recorded(const Skein__PolicyVersion *v, const Skein__PolicyHooks *record)
{
    if (v->n_hooks != record->n_hooks || v->guards != record->guards)
        return false;
    for (size_t i = 0; i < v->n_hooks; i++)
        if (!text_is(v->hooks[i], record->hooks[i]))
            return false;
    return true;
}

static void compare_version(struct planning *planning, struct step *s, const struct evaluator *e,
                            const Skein__PolicyVersion *v)
{
    char *hooks[HOOKS_MAX], key[LEADER_KEY_SIZE];
    _cleanup_json_ json_t *health = json_loads(e->q.health, 0, NULL);
    const json_t *declared = json_at(health, "declared");
    /* The answer may be that of the version before. */
    if (!json_path_equals(declared, "digest", v->digest))
        return;
    Skein__PolicyHooks record = SKEIN__POLICY_HOOKS__INIT;
    record.name = e->policy;
    record.digest = v->digest;
    record.hooks = hooks;
    CODEC_SET(&record, guards, json_path_is_true(declared, "guards"));
    JSON_EACH (hook, json_at(declared, "hooks")) {
        const char *name = or_empty(json_string_value(hook));
        if (record.n_hooks < HOOKS_MAX && consists_of(name, LETTERS, HOOK_NAME_MAX))
            hooks[record.n_hooks++] = (char *)name;
    }
    snprintf(key, sizeof key, "hooks %.130s", e->policy);
    if (record.n_hooks > 0 && !is_recorded(v, &record) && !term_is_busy(planning->term, key))
        term_propose(planning->term, s, key, LEADER_ENTRY(POLICY_HOOKS, policy_hooks, &record));
}

void policy_hooks_record(struct planning *planning, struct step *s, const struct state *state)
{
    if (state_cluster_version(state) < CLUSTER_VERSION_0_8)
        return;
    for (size_t i = 0; i < planning->n_evaluators; i++) {
        struct evaluator *e = &planning->evaluators[i];
        if (e->q.health == NULL || e->q.at == e->hooks_compared_at)
            continue;
        e->hooks_compared_at = e->q.at;
        const Skein__PolicyVersion *v = policy_hooks_find_version(planning, e, state);
        if (v != NULL)
            compare_version(planning, s, e, v);
    }
}
