/* planning/policies.c - which versions of which policies run: what the voters hold; until they hold
 * a policy, what stood in the configuration's files when the agent started. A version in shadow is
 * asked what its active one is asked, and never acted on. */
#include <stdio.h>

#include "agent/core/planning/missed_night.h"
#include "agent/core/planning/planning.h"
#include "agent/core/planning/policy_hooks.h"
#include "agent/core/planning/policy_memory.h"
#include "proto/json_read.h"

#define BROKEN_AFTER 3          /* failures in a row of a version that never answered */
#define OMITTED_MS 300000       /* until a policy that has hung is consulted again */
#define SHADOW_RECORD_MS 300000 /* at least between two records of what a shadow would do */
#define SHADOW_RECORD_MOVES 50  /* that are spelt out */

/* ---- the list ---- */

static void evaluator_done(struct evaluator *e)
{
    question_done(&e->q);
    free(e->policy);
    json_decref(e->moves);
    json_decref(e->stops);
    free(e->memory);
    json_decref(e->shadow.recorded);
}

struct evaluator *planning_find_evaluator(const struct planning *planning, const char *policy,
                                          bool in_shadow)
{
    for (size_t i = 0; i < planning->n_evaluators; i++)
        if (planning->evaluators[i].in_shadow == in_shadow &&
            strcmp(planning->evaluators[i].policy, policy) == 0)
            return &planning->evaluators[i];
    return NULL;
}

static void add(struct planning *planning, const char *policy, bool in_shadow, bool implicit)
{
    if (planning_find_evaluator(planning, policy, in_shadow) != NULL)
        return;
    ARRAY_APPEND(planning->evaluators, planning->n_evaluators, planning->cap_evaluators,
                 (struct evaluator){.policy = xstrdup(policy),
                                    .in_shadow = in_shadow,
                                    .implicit = implicit,
                                    .resting = implicit});
}

static bool configured(const struct planning *planning, const char *policy)
{
    return texts_contain_n(planning->term->conf->policies, planning->term->conf->n_policies,
                           policy);
}

/* `skein drain` works whatever is configured, and whatever was reverted. */
static bool is_drain(const char *policy)
{
    return strcmp(policy, ADMIN_DRAIN_POLICY) == 0;
}

void planning_evaluators_new(struct planning *planning)
{
    for (size_t i = 0; i < planning->term->conf->n_policies; i++)
        add(planning, planning->term->conf->policies[i], false, false);
    add(planning, ADMIN_DRAIN_POLICY, false, true);
}

void planning_evaluators_free(struct planning *planning)
{
    for (size_t i = 0; i < planning->n_evaluators; i++)
        evaluator_done(&planning->evaluators[i]);
    free(planning->evaluators);
}

void planning_evaluate_now(struct planning *planning)
{
    for (size_t i = 0; i < planning->n_evaluators; i++)
        planning->evaluators[i].q.next = 0;
}

void planning_evaluate_policy_now(struct planning *planning, const char *policy)
{
    struct evaluator *e = planning_find_evaluator(planning, policy, false);
    if (e != NULL)
        e->q.next = 0;
}

static bool proposes(const Skein__PolicyRecord *r)
{
    return r->active != NULL && r->switched_to == NULL;
}

/* Returns true if the policy's shadow version or its active version runs in shadow mode. */
static bool runs_in_shadow(const Skein__PolicyRecord *r)
{
    if (r->shadow != NULL)
        return !library_policy_is_switched_to(r, "off");
    return r->active != NULL && library_policy_is_switched_to(r, "shadow");
}

static bool wanted(const struct planning *planning, const struct evaluator *e,
                   const struct library *l)
{
    const Skein__PolicyRecord *r = library_find(l, e->policy);
    if (e->in_shadow)
        return r != NULL && runs_in_shadow(r);
    return is_drain(e->policy) || (r != NULL ? proposes(r) : configured(planning, e->policy));
}

/* What was found broken is said of that version alone: not of the one that people put in its
 * place, or went back to. */
static void forget_broken(struct evaluator *e, const struct library *l)
{
    const Skein__PolicyRecord *r = library_find(l, e->policy);
    if (r == NULL || r->active == NULL || strcmp(r->active->digest, e->broken) != 0)
        e->broken[0] = '\0';
}

static void follow(struct planning *planning, const struct library *l)
{
    size_t kept = 0;
    for (size_t i = 0; i < planning->n_evaluators; i++) {
        if (wanted(planning, &planning->evaluators[i], l))
            planning->evaluators[kept++] = planning->evaluators[i];
        else
            evaluator_done(&planning->evaluators[i]);
    }
    planning->n_evaluators = kept;
    for (size_t i = 0; i < kept; i++)
        forget_broken(&planning->evaluators[i], l);
    Skein__PolicyRecord *const *records = NULL;
    size_t n_records = library_records(l, &records);
    for (size_t k = 0; k < n_records; k++) {
        Skein__PolicyRecord *entry = records[k];
        if (proposes(entry))
            add(planning, entry->name, false, is_drain(entry->name));
        if (runs_in_shadow(entry))
            add(planning, entry->name, true, false);
    }
}

/* ---- from the files ---- */

/* One at a time: they are few, and it is done once in a cluster's life. */
static void put_next(struct planning *planning, struct step *s, const struct library *l)
{
    char key[LEADER_KEY_SIZE];
    for (size_t i = 0; i < planning->term->conf->n_sources; i++) {
        const struct node_policy *p = &planning->term->conf->sources[i];
        if (library_find(l, p->name) != NULL)
            continue;
        snprintf(key, sizeof key, "file %.140s", p->name);
        if (term_is_busy(planning->term, key))
            continue;
        Skein__PolicyPut put = SKEIN__POLICY_PUT__INIT;
        put.name = p->name;
        put.has_source = 1;
        put.source = (ProtobufCBinaryData){.len = p->source_len, .data = (uint8_t *)p->source};
        term_propose(planning->term, s, key, LEADER_ENTRY(POLICY, policy, &put));
        return;
    }
}

void planning_update_policies(struct planning *planning, struct step *s, const struct state *state)
{
    const struct library *l = state_library(state);
    put_next(planning, s, l);
    if (planning->library != library_generation(l))
        follow(planning, l);
    planning->library = library_generation(l);
    for (size_t i = 0; i < planning->n_evaluators; i++)
        if (s->now.mono >= planning->evaluators[i].omitted_until)
            planning->evaluators[i].omitted_until = 0;
    policy_hooks_record(planning, s, state);
    policy_memory_store(planning, s, state);
    planning_choose_drain_policy(planning, s, state);
    missed_night_tick(planning, s, state);
}

/* ---- versions ---- */

static const char *from_version(const Skein__PolicyVersion *v, size_t *ret_len,
                                char ret_digest[HASH_HEX_SIZE])
{
    *ret_len = v->source.len;
    snprintf(ret_digest, HASH_HEX_SIZE, "%s", v->digest);
    return (const char *)v->source.data;
}

const char *planning_get_source(const struct planning *planning, const struct evaluator *e,
                                const struct state *state, size_t *ret_len,
                                char ret_digest[HASH_HEX_SIZE])
{
    const Skein__PolicyRecord *r = library_find(state_library(state), e->policy);
    ret_digest[0] = '\0';
    if (r != NULL && e->in_shadow && r->shadow != NULL)
        return from_version(r->shadow, ret_len, ret_digest);
    if (r != NULL && r->active != NULL)
        return from_version(strcmp(r->active->digest, e->broken) == 0 && r->previous != NULL
                                ? r->previous
                                : r->active,
                            ret_len, ret_digest);
    const struct node_policy *p = FIND_BY_TEXT(planning->term->conf->sources,
                                               planning->term->conf->n_sources, name, e->policy);
    if (p == NULL)
        return NULL;
    *ret_len = p->source_len;
    library_digest(p->source, p->source_len, ret_digest);
    return p->source;
}

void planning_add_guards(const struct planning *planning, const struct state *state,
                         json_t *snapshot)
{
    size_t len;
    char digest[HASH_HEX_SIZE];
    JSON_EACH (guard, json_object_get(snapshot, "guards")) {
        const char *name = json_string_value(json_object_get(guard, "name"));
        const struct evaluator *e = planning_find_evaluator(planning, name, false);
        const char *source = e != NULL && e->broken[0] != '\0'
                                 ? planning_get_source(planning, e, state, &len, digest)
                                 : NULL;
        if (source != NULL) {
            json_object_set_new(guard, "source", json_stringn(source, len));
            json_object_del(guard, "hooks"); /* they belong to the broken version */
        }
        /* Lua cannot interrupt such a hook, so it would take the asking worker down with it. */
        if (e != NULL && ((e->q.failures > 0 && e->is_stuck) || e->omitted_until != 0))
            json_object_set_new(guard, "failure", json_string("over the time limit"));
    }
    planning_add_policy_memory(planning, state, snapshot);
}

/* The worker begins such a message with the policy's file, whose extension is optional. */
struct evaluator *planning_find_hung_policy(const struct planning *planning,
                                            const struct err *failure)
{
    if (failure == NULL || failure->code != ERR_POLICY || !text_is(failure->cause, CAUSE_DEADLINE))
        return NULL;
    _cleanup_(freep) char *name = xasprintf("%.*s", (int)strcspn(failure->msg, ":"), failure->msg);
    if (ends_with(name, ".lua"))
        name[strlen(name) - strlen(".lua")] = '\0';
    return planning_find_evaluator(planning, name, false);
}

static bool evaluates_policy(const struct planning *planning, uint64_t token, const char *policy)
{
    for (size_t i = 0; i < planning->n_evaluators; i++) {
        const struct evaluator *e = &planning->evaluators[i];
        if (e->q.token == token || e->trial.token == token || e->hooks_trial.token == token)
            return text_is(e->policy, policy);
    }
    return false;
}

bool planning_note_hung_policy(struct planning *planning, const struct step *s, uint64_t token,
                               const struct err *failure)
{
    struct evaluator *hung = planning_find_hung_policy(planning, failure);
    if (hung == NULL || evaluates_policy(planning, token, hung->policy))
        return false;
    if (hung->omitted_until == 0)
        planning_evaluate_now(planning);
    hung->omitted_until = s->now.mono + timer_period(&s->now, OMITTED_MS);
    err_set(&hung->guard_error, ERR_POLICY, "guard %s hangs: %s", hung->policy, failure->msg);
    hung->guard_failed_at = s->now.mono;
    return true;
}

void planning_policy_failed(struct step *s, struct evaluator *e, const struct state *state,
                            const char *why)
{
    const Skein__PolicyRecord *r = library_find(state_library(state), e->policy);
    if (r == NULL || r->active == NULL || r->previous == NULL || e->in_shadow || e->proven ||
        e->q.failures < BROKEN_AFTER || strcmp(r->active->digest, e->digest) != 0)
        return;
    snprintf(e->broken, sizeof e->broken, "%s", r->active->digest);
    snprintf(e->broken_why, sizeof e->broken_why, "%s", why);
    effect_audit(s, "policy.broken", "{s:s, s:s, s:s, s:s}", "policy", e->policy, "digest",
                 r->active->digest, "runs", r->previous->digest, "reason", why);
    effect_notice(s,
                  "policy %s: version %.12s fails, so the previous version %.12s runs instead: %s",
                  e->policy, r->active->digest, r->previous->digest, why);
}

/* ---- shadows ---- */

static bool same_moves(const json_t *a, const json_t *b)
{
    if (json_array_size(a) != json_array_size(b))
        return false;
    JSON_EACH (m, a)
        if (json_find_object_by_two_members(b, m, "uuid", "to") == NULL)
            return false;
    return true;
}

/* What it would have done enters the audit, with the snapshot from which it can be replayed: once
 * each time that it is something else, but not more often than people would read. */
static void record(struct planning *planning, struct step *s, struct evaluator *e,
                   const char *active)
{
    struct shadow *w = &e->shadow;
    bool known = w->recorded != NULL && same_moves(w->recorded, e->moves);
    bool soon = w->recorded != NULL &&
                s->now.mono - w->recorded_at < timer_period(&s->now, SHADOW_RECORD_MS);
    if (json_array_size(e->moves) == 0 || known || soon)
        return;
    json_decref(w->recorded);
    w->recorded = json_incref(e->moves);
    w->recorded_at = s->now.mono;
    _cleanup_json_ json_t *shown = json_array();
    for (size_t i = 0; i < MIN(json_array_size(e->moves), (size_t)SHADOW_RECORD_MOVES); i++)
        json_array_append(shown, json_array_get(e->moves, i));
    planning_keep_snapshot(planning, s, &e->q);
    effect_audit(s, "policy.would", "{s:s, s:s, s:s, s:i, s:O, s:s}", "policy", e->policy, "digest",
                 e->digest, "snapshot", e->q.snapshot_digest, "actions",
                 (int)json_array_size(e->moves), "moves", shown, "active", active);
}

void planning_shadow_heard(struct planning *planning, struct step *s, struct evaluator *shadow)
{
    struct shadow *w = &shadow->shadow;
    const struct evaluator *active = planning_find_evaluator(planning, shadow->policy, false);
    const char *said = active == NULL ? "none" : "unknown";
    if (shadow->heard[0] == '\0')
        return;
    if (active != NULL && strcmp(active->heard, shadow->heard) == 0) {
        bool same = same_moves(active->moves, shadow->moves);
        said = same ? "agrees" : "differs";
        if (strcmp(w->compared, shadow->heard) != 0) {
            w->agreed += same;
            w->differed += !same;
            memcpy(w->compared, shadow->heard, sizeof w->compared);
        }
    }
    if (shadow->q.token != 0) /* its own answer came, and its question is still at hand */
        record(planning, s, shadow, said);
}
