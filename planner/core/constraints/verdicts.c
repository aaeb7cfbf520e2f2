#include "planner/core/constraints/verdicts.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/util.h"

void verdicts_init(struct verdicts *v, const struct planner_problem *p)
{
    *v = (struct verdicts){.judge = p->judge,
                           .state = p->judge_state,
                           .ctx = p->judge_ctx,
                           .holding_host = MODEL_NONE,
                           .n_hosts = (uint64_t)p->model->n_hosts};
}

void verdicts_done(struct verdicts *v)
{
    free(v->slots);
    arena_done(&v->arena);
}

static struct verdict_slot *find(struct verdicts *v, uint64_t key)
{
    size_t at = (key * 0x9E3779B97F4A7C15U >> 20) & (v->n_slots - 1);
    while (v->slots[at].key != 0 && v->slots[at].key != key)
        at = (at + 1) & (v->n_slots - 1);
    return &v->slots[at];
}

static void grow(struct verdicts *v)
{
    struct verdict_slot *old = v->slots;
    size_t n = v->n_slots;
    v->n_slots = n == 0 ? 256 : 2 * n;
    v->slots = xcalloc(v->n_slots, sizeof *v->slots);
    for (size_t i = 0; i < n; i++)
        if (old[i].key != 0)
            *find(v, old[i].key) = old[i];
    free(old);
}

/* Equal answers in a row are kept once: they are large, and of millions of pairs most are refused
 * alike. */
static const struct planner_verdict *ask(struct verdicts *v, int vm, int host)
{
    struct planner_verdict answer;
    memset(&answer, 0, sizeof answer);
    v->judge(v->ctx, vm, host, &answer);
    if (v->last == NULL || memcmp(v->last, &answer, sizeof answer) != 0) {
        struct planner_verdict *kept = arena_alloc(&v->arena, sizeof answer);
        memcpy(kept, &answer, sizeof answer);
        v->last = kept;
    }
    return v->last;
}

/* The pair's, which may be free still. */
static struct verdict_slot *slot_of(struct verdicts *v, int vm, int host, uint64_t *ret_key)
{
    if (2 * (v->n + 1) > v->n_slots)
        grow(v);
    *ret_key = (uint64_t)vm * v->n_hosts + (uint64_t)host + 1;
    return find(v, *ret_key);
}

static void take_slot(struct verdicts *v, struct verdict_slot *slot, uint64_t key)
{
    v->n += slot->key == 0;
    slot->key = key;
}

void verdicts_close(struct verdicts *v, int vm, int host, const struct fit_refusal *why)
{
    uint64_t key;
    struct verdict_slot *slot = slot_of(v, vm, host, &key);
    struct planner_verdict *refusal = arena_alloc(&v->arena, sizeof *refusal);
    refusal->reject = true;
    snprintf(refusal->code, sizeof refusal->code, "%s", fit_code_name(why->code));
    snprintf(refusal->message, sizeof refusal->message, "%s", why->message);
    take_slot(v, slot, key);
    slot->refusal = refusal;
    v->has_refusals = true;
    slot->opened = v->opened;
}

void verdicts_reopen(struct verdicts *v)
{
    v->opened++;
}

const struct planner_verdict *verdicts_known(struct verdicts *v, int vm, int host)
{
    uint64_t key;
    if (v->n == 0)
        return NULL;
    const struct verdict_slot *slot = slot_of(v, vm, host, &key);
    return slot->refusal != NULL && slot->opened == v->opened ? slot->refusal : slot->verdict;
}

void verdicts_follow(struct verdicts *v, const int *at, int n_vms)
{
    if (v->judge == NULL || v->state == NULL || n_vms == 0)
        return;
    v->at = xmemdup(at, (size_t)n_vms * sizeof *at);
    v->changed = xcalloc(v->n_hosts, sizeof *v->changed);
    verdicts_enter(v, v->at);
}

void verdicts_moved(struct verdicts *v, int vm, int host)
{
    if (v->at == NULL)
        return;
    v->changed[v->at[vm]] = v->changed[host] = ++v->moves;
    v->at[vm] = host;
    verdicts_enter(v, v->at);
}

void verdicts_unfollow(struct verdicts *v)
{
    verdicts_enter(v, NULL);
    free(TAKE_PTR(v->at));
    free(TAKE_PTR(v->changed));
}

/* The answer about a VM's present host never changes, because the search's cost includes it. */
static bool is_outdated(const struct verdicts *v, const struct verdict_slot *slot, int vm, int host)
{
    return slot->verdict == NULL ||
           (v->at[vm] != host && slot->asked < MAX(v->changed[host], v->changed[v->at[vm]]));
}

const struct planner_verdict *verdicts_ask(struct verdicts *v, int vm, int host)
{
    uint64_t key;
    if ((v->judge == NULL && v->n == 0) || (v->deferred && !v->has_refusals))
        return NULL;
    struct verdict_slot *slot = slot_of(v, vm, host, &key);
    if (slot->refusal != NULL && slot->opened == v->opened && !v->lenient)
        return slot->refusal;
    if (v->judge == NULL || v->deferred || host == v->holding_host)
        return NULL;
    static const struct planner_verdict not_asked = {
        .reject = true, .code = "NOT_ASKED", .message = "the policy did not evaluate this move"};
    if (slot->verdict == NULL && v->closed)
        return &not_asked;
    if (v->at != NULL && is_outdated(v, slot, vm, host))
        return verdicts_ask_now(v, vm, host);
    if (slot->verdict == NULL) {
        take_slot(v, slot, key);
        verdicts_enter(v, NULL);
        slot->verdict = ask(v, vm, host);
    }
    return slot->verdict;
}

void verdicts_enter(struct verdicts *v, const int *at)
{
    if (v->judge != NULL && v->state != NULL)
        v->state(v->ctx, at);
}

const struct planner_verdict *verdicts_ask_now(struct verdicts *v, int vm, int host)
{
    uint64_t key;
    if (v->judge == NULL || v->state == NULL)
        return verdicts_ask(v, vm, host);
    struct verdict_slot *slot = slot_of(v, vm, host, &key);
    take_slot(v, slot, key);
    const struct planner_verdict *now = ask(v, vm, host);
    slot->asked = v->moves;
    /* Once the policy's budget is used up, its earlier answer is the best that is known. */
    if (slot->verdict == NULL || strcmp(now->code, fit_code_name(FIT_NOT_ASKED)) != 0)
        slot->verdict = now;
    return slot->verdict;
}
