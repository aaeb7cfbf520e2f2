#include "agent/core/planning/policy_memory.h"

#include <stdio.h>

#include "proto/canon.h"
#include "proto/json_write.h"

void policy_memory_take(struct evaluator *e, const json_t *memory)
{
    _cleanup_(freep) char *text = NULL;
    size_t len = 0;
    struct err ignored; /* a worker checks the memory itself, unless it is compromised */
    if (json_object_size(memory) > 0)
        canon_dump(memory, &text, &len, &ignored);
    replace_copy(&e->memory, text != NULL && len <= POLICY_MEMORY_MAX ? text : "");
    e->is_memory_stored = false;
}

/* Returns the version that keeps the evaluator's memory, or NULL. */
static const Skein__PolicyVersion *find_version(const struct evaluator *e,
                                                const struct state *state)
{
    if (e->in_shadow || !library_is_on(state_library(state), e->policy))
        return NULL;
    return library_find(state_library(state), e->policy)->active;
}

void policy_memory_store(struct planning *planning, struct step *s, const struct state *state)
{
    char key[LEADER_KEY_SIZE];
    if (state_cluster_version(state) < CLUSTER_VERSION_0_8)
        return;
    for (size_t i = 0; i < planning->n_evaluators; i++) {
        struct evaluator *e = &planning->evaluators[i];
        if (e->memory == NULL || e->is_memory_stored)
            continue;
        const Skein__PolicyVersion *v = find_version(e, state);
        if (v == NULL || !text_is(v->digest, e->digest))
            continue;
        snprintf(key, sizeof key, "memory %.130s", e->policy);
        if (term_is_busy(planning->term, key))
            continue;
        e->is_memory_stored = text_is(or_empty(v->memory), e->memory);
        if (e->is_memory_stored)
            continue;
        Skein__PolicyMemory record = SKEIN__POLICY_MEMORY__INIT;
        record.name = e->policy;
        record.digest = e->digest;
        record.memory = e->memory[0] != '\0' ? e->memory : NULL;
        term_propose(planning->term, s, key, LEADER_ENTRY(POLICY_MEMORY, policy_memory, &record));
    }
}

static void add_memory(json_t *snapshot, const char *digest, const char *text)
{
    if (!is_nonempty(text) || digest[0] == '\0')
        return;
    _cleanup_json_ json_t *memory = json_loads(text, 0, NULL);
    if (json_is_object(memory))
        json_object_set(json_put_object(json_object_get(snapshot, "decision_state"), "memory"),
                        digest, memory);
}

/* A shadow version has its own memory, because the key is the version's digest. */
void planning_add_policy_memory(const struct planning *planning, const struct state *state,
                                json_t *snapshot)
{
    for (size_t i = 0; i < planning->n_evaluators; i++) {
        const struct evaluator *e = &planning->evaluators[i];
        const Skein__PolicyVersion *v = find_version(e, state);
        if (e->memory != NULL)
            add_memory(snapshot, e->digest, e->memory);
        else if (v != NULL)
            add_memory(snapshot, v->digest, v->memory);
    }
}
