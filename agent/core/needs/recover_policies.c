/* needs/recover_policies.c - asks the active policies in advance where VMs should restart.
 *
 * The leader asks as soon as a host is suspected, so the answers are ready before the host is
 * proven to be off. A restart uses the answers that have arrived, and never waits for one. */
#include "agent/core/needs/recover_priv.h"
#include "agent/core/planning/policy_hooks.h"
#include "agent/core/state/cluster.h"
#include "proto/json_write.h"

#define PAIRS_MAX 5000 /* the VMs with the highest priority come first */
#define TAG_RULES_MAX 2000
#define QUESTIONS_MAX 17 /* one about the hooks of all policies, and one for each other policy */
#define HOOKS_QUESTION 0
#define REFRESH_MS 15000 /* answers of this age are renewed */
/* The pause as a multiple of the time that the answers took, because urgent plans use the same
 * worker. */
#define REFRESH_FACTOR 10
#define GIVE_UP_MS 120000 /* for answers that never arrive */

/* A change of these values outdates the answers. */
struct advice_basis {
    uint64_t policy_generation;
    size_t n_evaluators, n_hosts;
    bool knows_fleet; /* a new leader asks before that, because restarts begin at that moment */
};

/* The JSON members are owned, or NULL. An answer stays in use until a later one replaces it. */
struct restart_advice {
    json_t *vms; /* {UUID: true}: the subjects of the last questions */
    struct advice_basis basis;
    bool is_taking_snapshot;
    msec asked_at, refresh_at;      /* mono */
    uint64_t tokens[QUESTIONS_MAX]; /* 0: no answer is due */
    json_t *answers[QUESTIONS_MAX]; /* as recovery_round.verdicts for HOOKS_QUESTION, else as its
                                       vetoes */
};

void needs_forget_restart_advice(struct needs *needs)
{
    struct restart_advice *a = TAKE_PTR(needs->recovery.advice);
    if (a == NULL)
        return;
    for (size_t i = 0; i < QUESTIONS_MAX; i++)
        json_decref(a->answers[i]);
    json_decref(a->vms);
    free(a);
}

/* ---- questions ---- */

static job_handler take_reply;

/* Returns an active policy that may have the hooks allow, prefer or limits, or NULL. */
static const Skein__PolicyRecord *find_policy_with_hooks(const struct state *state)
{
    Skein__PolicyRecord *const *records = NULL;
    size_t n_records = library_records(state_library(state), &records);
    for (size_t i = 0; i < n_records; i++) {
        Skein__PolicyRecord *r = records[i];
        if (r->active != NULL && r->switched_to == NULL &&
            library_get_traits(r->active).has_shared_hooks)
            return r;
    }
    return NULL;
}

static bool is_candidate(const struct view_host *h)
{
    return view_reachable(h) && h->summary != NULL &&
           h->summary->state == SKEIN__HOST_STATE__HOST_UP;
}

/* The text is written directly, because thousands of JSON values would delay the main loop. */
static void append_pair(struct buf *list, const char *uuid, const char *host)
{
    _cleanup_(freep) char *action = xasprintf("%s %s", uuid, host);
    buf_adds(list, ",{\"alone\":true,\"vm\":");
    json_quote(uuid, strlen(uuid), list);
    buf_adds(list, ",\"to\":");
    json_quote(host, strlen(host), list);
    buf_adds(list, ",\"action\":");
    json_quote(action, strlen(action), list);
    buf_adds(list, "}");
}

/* Returns the (VM, host) pairs for the policies to judge (planner/worker/evaluate/handlers.h).
 * Each action's ID is "UUID HOST". */
static char *pairs_text(const struct recovery_round *r)
{
    struct buf text = {0};
    size_t n_pairs = 0;
    buf_adds(&text, "[{\"tag_rules\":true}");
    for (size_t i = 0; i < json_array_size(r->subjects) && n_pairs < PAIRS_MAX; i++) {
        FOR_EACH_VIEW_HOST (host, r->view) {
            if (!is_candidate(host))
                continue;
            append_pair(&text, json_string_value(json_array_get(r->subjects, i)), host->name);
            n_pairs++;
        }
    }
    buf_adds(&text, "]");
    return buf_take(&text);
}

static uint64_t ask_policy(struct recovery_round *r, const char *policy, const char *source,
                           size_t len, const char *request)
{
    struct question *q = &r->question;
    struct evaluation *e = xcalloc(1, sizeof *e);
    *e = (struct evaluation){.snapshot = q->snapshot,
                             .snapshot_holders = snapshot_share(&q->snapshot_holders),
                             .snapshot_len = q->snapshot_len,
                             .policy = xstrdup(policy),
                             .source = xmemdup(source, len),
                             .source_len = len,
                             .validate = xstrdup(request),
                             .class = "user",
                             .at = moment_world(&r->s->now),
                             .seed = q->seed};
    memcpy(e->snapshot_digest, q->snapshot_digest, sizeof e->snapshot_digest);
    return jobs_ask_worker(&r->needs->term->jobs, r->s, e, GIVE_UP_MS,
                           (struct job_recipient){take_reply, r->needs});
}

/* A policy without a trigger has only the hooks that ask_hooks() covers. */
static bool has_trigger(const struct recovery_round *r, const struct evaluator *policy)
{
    const Skein__PolicyVersion *v = policy_hooks_find_version(r->needs->planning, policy, r->state);
    return v == NULL || library_get_traits(v).has_trigger;
}

static void ask_hooks(struct recovery_round *r, struct restart_advice *a)
{
    const Skein__PolicyRecord *policy = find_policy_with_hooks(r->state);
    if (policy == NULL)
        return;
    _cleanup_json_ json_t *request = json_pack("{s:O}", "restarts", r->subjects);
    /* A request must name one policy, but the worker asks all policies in the snapshot. */
    _cleanup_(freep) char *text = json_dumps(request, JSON_COMPACT);
    const ProtobufCBinaryData *source = &policy->active->source;
    a->tokens[HOOKS_QUESTION] =
        ask_policy(r, policy->name, (const char *)source->data, source->len, text);
}

static void ask_filters(struct recovery_round *r, struct restart_advice *a)
{
    _cleanup_(freep) char *pairs = pairs_text(r);
    size_t n = HOOKS_QUESTION + 1;
    for (size_t i = 0;
         a->basis.n_hosts > 1 && i < r->needs->planning->n_evaluators && n < QUESTIONS_MAX; i++) {
        const struct evaluator *policy = &r->needs->planning->evaluators[i];
        char digest[HASH_HEX_SIZE];
        size_t len = 0;
        const char *source =
            planning_get_source(r->needs->planning, policy, r->state, &len, digest);
        if (source == NULL || policy->in_shadow || policy->implicit || policy->q.failures > 0 ||
            !has_trigger(r, policy))
            continue;
        a->tokens[n++] = ask_policy(r, policy->policy, source, len, pairs);
    }
    for (; n < QUESTIONS_MAX; n++)
        json_decref(TAKE_PTR(a->answers[n]));
}

static int take_snapshot(struct recovery_round *r, const void *vms_at_risk, struct err *err)
{
    _cleanup_(recovery_release_roundp) struct recovery_round *all = recovery_new_scratch_round(r);
    recovery_account_for_starting_vms(all); /* they are judged too, because a start can fail */
    recovery_add_vms_at_risk(all, vms_at_risk);
    recovery_sort_vms_by_priority(all);
    r->subjects = json_array();
    for (size_t i = 0; i < all->n_vms; i++)
        json_array_append_new(r->subjects, json_string(all->vms[i].record->uuid));
    _cleanup_(fleet_model_freep) struct fleet_model *fleet =
        recovery_take_snapshot(all, &r->question, err);
    return fleet != NULL ? 0 : -(int)err->code;
}

/* A freeze fails the round, but the answers are needed as soon as the freeze ends. */
static void on_snapshot_taken(struct recovery_round *r, const struct err *failure _unused_)
{
    struct restart_advice *a = r->needs->recovery.advice;
    if (a == NULL)
        return;
    a->is_taking_snapshot = false;
    memset(a->tokens, 0, sizeof a->tokens);
    if (r->question.snapshot == NULL)
        return;
    ask_hooks(r, a);
    ask_filters(r, a);
}

/* ---- when to ask ---- */

static bool awaits_answers(const struct restart_advice *a)
{
    bool awaits = a->is_taking_snapshot;
    for (size_t i = 0; i < QUESTIONS_MAX; i++)
        awaits = awaits || a->tokens[i] != 0;
    return awaits;
}

static bool is_outdated(const struct restart_advice *a, const json_t *vms,
                        struct advice_basis basis, msec now)
{
    JSON_EACH_MEMBER (uuid, unused, vms)
        if (json_object_get(a->vms, uuid) == NULL)
            return true;
    return now >= a->refresh_at || basis.policy_generation != a->basis.policy_generation ||
           basis.n_evaluators != a->basis.n_evaluators || basis.n_hosts != a->basis.n_hosts ||
           basis.knows_fleet != a->basis.knows_fleet;
}

void recovery_ask_policies_ahead(struct needs *needs, struct step *s, const struct view *view,
                                 const struct state *state)
{
    _cleanup_json_ json_t *vms = NULL;
    if (ha_consent(state_ha(state)) != NULL && !state_cluster_is_shut_down(state))
        vms = recovery_list_vms_at_risk(needs, view, state);
    if (json_object_size(vms) == 0) {
        needs_forget_restart_advice(needs);
        return;
    }
    if (needs->recovery.advice == NULL)
        needs->recovery.advice = xcalloc(1, sizeof *needs->recovery.advice);
    struct restart_advice *a = needs->recovery.advice;
    msec now = s->now.mono;
    if (awaits_answers(a)) {
        a->refresh_at = MAX(a->refresh_at, now + REFRESH_FACTOR * (now - a->asked_at));
        return;
    }
    struct advice_basis basis = {library_generation(state_library(state)),
                                 needs->planning->n_evaluators, 0,
                                 term_knows_fleet(needs->term, s, view)};
    FOR_EACH_VIEW_HOST (host, view)
        basis.n_hosts += is_candidate(host);
    if (needs->recovery.is_planning || !is_outdated(a, vms, basis, now) ||
        !term_time_known(needs->term, s))
        return;
    json_decref(a->vms);
    a->vms = TAKE_PTR(vms);
    a->basis = basis;
    a->asked_at = now;
    a->refresh_at = now + REFRESH_MS;
    a->is_taking_snapshot = true;

    _cleanup_(recovery_release_roundp) struct recovery_round *r =
        recovery_new_round(needs, s, view, state);
    r->is_ahead = true;
    recovery_run_task(r, take_snapshot, a->vms, on_snapshot_taken);
}

/* ---- answers ---- */

static void add_veto(json_t *vetoes, const json_t *refusal)
{
    const char *action = json_string_value(json_object_get(refusal, "action"));
    if (action == NULL || strlen(action) <= UUID_SIZE)
        return;
    json_t *hosts = json_object_getn(vetoes, action, UUID_SIZE - 1);
    if (hosts == NULL &&
        json_object_setn_new(vetoes, action, UUID_SIZE - 1, hosts = json_object()) < 0)
        return;
    json_object_set_new(hosts, action + UUID_SIZE, json_string("a policy refuses this host"));
}

/* Several policies usually derive the same rule. */
static void add_tag_rule(json_t *rules, json_t *item)
{
    if (json_object_get(item, "rule") == NULL || json_array_size(rules) >= TAG_RULES_MAX)
        return;
    JSON_EACH (rule, rules)
        if (json_equal(rule, item))
            return;
    json_array_append(rules, item);
}

static json_t *read_vetoes(const json_t *refusals, size_t n_hosts)
{
    _cleanup_json_ json_t *all = json_object();
    json_t *rules = json_array(), *vetoes = json_pack("{s:o}", RESTART_TAG_RULES, rules);
    JSON_EACH (refusal, refusals) {
        add_veto(all, refusal);
        add_tag_rule(rules, refusal);
    }
    /* A policy that refuses every host must not outweigh the other policies. */
    JSON_EACH_MEMBER (uuid, hosts, all)
        if (json_object_size(hosts) < n_hosts)
            json_object_set(vetoes, uuid, hosts);
    return vetoes;
}

static json_t *read_verdicts(const json_t *list)
{
    json_t *verdicts = json_object();
    JSON_EACH (verdict, list)
        json_object_set(verdicts, text_of(verdict, "uuid"), verdict);
    return verdicts;
}

static void take_reply(void *owner, const struct job_reply *reply)
{
    const struct needs *needs = owner;
    const struct evaluated *answer = reply->answer;
    struct restart_advice *a = needs->recovery.advice;
    for (size_t i = 0; a != NULL && i < QUESTIONS_MAX; i++) {
        if (a->tokens[i] != reply->token)
            continue;
        a->tokens[i] = 0;
        if (answer == NULL || answer->refusals == NULL)
            return;
        _cleanup_json_ json_t *list = json_loads(answer->refusals, 0, NULL);
        json_decref(a->answers[i]);
        a->answers[i] =
            i == HOOKS_QUESTION ? read_verdicts(list) : read_vetoes(list, a->basis.n_hosts);
        return;
    }
}

void recovery_take_advice(struct recovery_round *r)
{
    const struct restart_advice *a = r->needs->recovery.advice;
    json_t *rules = json_array();
    r->vetoes = json_object();
    for (size_t i = HOOKS_QUESTION + 1; a != NULL && i < QUESTIONS_MAX; i++) {
        _cleanup_json_ json_t *copy = json_deep_copy(a->answers[i]);
        JSON_EACH (rule, json_object_get(copy, RESTART_TAG_RULES))
            add_tag_rule(rules, rule);
        json_object_update_recursive(r->vetoes, copy);
    }
    json_object_set_new(r->vetoes, RESTART_TAG_RULES, rules);

    if (find_policy_with_hooks(r->state) == NULL)
        return;
    if (a == NULL || a->answers[HOOKS_QUESTION] == NULL)
        r->verdicts = json_object();
    else if (json_object_size(a->answers[HOOKS_QUESTION]) > 0) /* otherwise no hook applies */
        r->verdicts = json_incref(a->answers[HOOKS_QUESTION]);
}
