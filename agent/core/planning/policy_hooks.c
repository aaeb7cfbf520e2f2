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

/* `declared` has the members "digest", "hooks" and "guards" of a manifest. */
static void propose_hooks(struct planning *planning, struct step *s, const struct state *state,
                          const struct evaluator *e, const json_t *declared)
{
    char *hooks[HOOKS_MAX], key[LEADER_KEY_SIZE];
    const Skein__PolicyVersion *v = policy_hooks_find_version(planning, e, state);
    /* The answer may be that of the version before. */
    if (v == NULL || !json_path_equals(declared, "digest", v->digest))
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

static void take_manifest(void *owner, const struct job_reply *reply)
{
    struct planning *planning = owner;
    struct evaluator *e = FIND_BY_VALUE(planning->evaluators, planning->n_evaluators,
                                        hooks_trial.token, reply->token);
    if (e == NULL || task_was_lost(reply->err)) /* try_version() repeats a lost trial */
        return;
    _cleanup_json_ json_t *manifest = job_reply_parse_outcome(reply);
    e->hooks_trial.token = 0;
    propose_hooks(planning, reply->s, reply->state, e, manifest);
}

/* The first evaluation may be far off, for example while the policies are paused. */
static void try_version(struct planning *planning, struct step *s, const struct state *state,
                        struct evaluator *e)
{
    struct hooks_trial *trial = &e->hooks_trial;
    const Skein__PolicyVersion *v = policy_hooks_find_version(planning, e, state);
    if (v == NULL || v->n_hooks > 0)
        return;
    bool is_lost = trial->token != 0 && !jobs_is_open(&planning->term->jobs, trial->token);
    if (text_is(v->digest, trial->digest) && !is_lost)
        return;
    snprintf(trial->digest, sizeof trial->digest, "%s", v->digest);
    struct evaluation *question = xcalloc(1, sizeof *question);
    *question = (struct evaluation){.policy = xstrdup(e->policy),
                                    .source = xmemdup(v->source.data, v->source.len),
                                    .source_len = v->source.len,
                                    .class = "optimise",
                                    .is_trial = true};
    trial->token = jobs_ask_worker(&planning->term->jobs, s, question, LEADER_EVALUATION_MS,
                                   (struct job_recipient){take_manifest, planning});
}

void policy_hooks_record(struct planning *planning, struct step *s, const struct state *state)
{
    if (state_cluster_version(state) < CLUSTER_VERSION_0_8)
        return;
    for (size_t i = 0; i < planning->n_evaluators; i++) {
        struct evaluator *e = &planning->evaluators[i];
        try_version(planning, s, state, e);
        /* Each answer repeats the hooks, which corrects a trial that has failed. */
        if (e->q.health == NULL || e->q.at == e->hooks_compared_at)
            continue;
        e->hooks_compared_at = e->q.at;
        propose_hooks(planning, s, state, e, json_at(e->q.health, "declared"));
    }
}
