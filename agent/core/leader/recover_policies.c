/* leader/recover_policies.c - asks the active policies which hosts they refuse for the VMs that are
 * about to restart, and which rules they derive from tags. A policy that fails or is late has no
 * say. */
#include "agent/core/leader/recover_priv.h"
#include "planner/core/model/policy_text.h"

#define ANSWER_MS 500  /* the longest delay that policies can add to a restart */
#define PAIRS_MAX 5000 /* the VMs with the highest priority come first */
#define TAG_RULES_MAX 2000

static bool is_candidate(const struct view_host *h)
{
    return !h->gone && h->summary != NULL && h->summary->state == SKEIN__HOST_STATE__HOST_UP;
}

/* Returns the (VM, host) pairs for the policies to judge (planner/worker/evaluate/handlers.h), or
 * NULL if there is no choice to make. Each action's ID is "UUID HOST". */
static char *pairs_text(const struct view *view, const struct restart_vm *vms, size_t n,
                        size_t *ret_hosts)
{
    _cleanup_json_ json_t *list = json_pack("[{s:b}]", "tag_rules", true);
    *ret_hosts = 0;
    FOR_EACH_VIEW_HOST (host, view)
        *ret_hosts += is_candidate(host);
    for (size_t i = 0; i<n && * ret_hosts> 1 && json_array_size(list) < PAIRS_MAX; i++)
        for (size_t k = 0; vms[i].chosen && k < view_count(view); k++) {
            const char *uuid = vms[i].record->uuid, *host = view_at(view, k)->name;
            if (is_candidate(view_at(view, k)))
                json_array_append_new(
                    list, json_pack("{s:s, s:s, s:o, s:b}", "vm", uuid, "to", host, "action",
                                    json_sprintf("%s %s", uuid, host), "alone", true));
        }
    return json_array_size(list) > 1 ? json_dumps(list, JSON_COMPACT) : NULL;
}

uint64_t recovery_ask_policy(struct step *s, struct question *q, const char *policy,
                             const char *source, size_t len, const char *request)
{
    struct evaluation *e = xcalloc(1, sizeof *e);
    *e = (struct evaluation){.snapshot = q->snapshot,
                             .snapshot_holders = snapshot_share(&q->snapshot_holders),
                             .snapshot_len = q->snapshot_len,
                             .policy = xstrdup(policy),
                             .source = xmemdup(source, len),
                             .source_len = len,
                             .validate = xstrdup(request),
                             .class = "user",
                             .at = moment_world(&s->now),
                             .seed = q->seed};
    memcpy(e->snapshot_digest, q->snapshot_digest, sizeof e->snapshot_digest);
    return effect_evaluate(s, OWNER_LEADER, e);
}

static bool has_only_shared_hooks(const char *source, size_t len)
{
    return policy_text_has_api_2(source, len) &&
           memmem(source, len, "trigger", strlen("trigger")) == NULL;
}

/* Returns true if the hooks were not asked in advance about a VM, as after a change of leader. */
static bool has_unforeseen_vm(const struct leader_recovery *r, const struct restart_vm *vms,
                              size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (vms[i].chosen && json_object_get(r->hooks.asked, vms[i].record->uuid) == NULL)
            return true;
    return false;
}

bool leader_recovery_ask(struct leader *d, struct step *s, const struct view *view,
                         const struct state *state, struct question *q,
                         const struct restart_vm *vms, size_t n)
{
    struct leader_recovery *r = &d->recovery;
    _cleanup_(freep) char *pairs = pairs_text(view, vms, n, &r->n_hosts);
    r->n_asked = 0;
    if (pairs != NULL && has_unforeseen_vm(r, vms, n)) {
        r->asked[0] = recovery_ask_hooks(d, s, state, q, vms, n);
        r->n_asked = r->asked[0] != 0;
    }
    for (size_t i = 0; pairs != NULL && i < d->n_evaluators && r->n_asked < ARRAY_SIZE(r->asked);
         i++) {
        const struct evaluator *policy = &d->evaluators[i];
        char digest[HASH_HEX_SIZE];
        size_t len;
        const char *source = leader_source(d, policy, state, &len, digest);
        if (source == NULL || policy->in_shadow || policy->implicit || policy->q.failures > 0)
            continue;
        if (!has_only_shared_hooks(source, len))
            r->asked[r->n_asked++] = recovery_ask_policy(s, q, policy->policy, source, len, pairs);
    }
    if (r->n_asked == 0)
        return false;
    r->vetoes = json_pack("{s:[]}", RESTART_TAG_RULES);
    r->next = s->now.mono + ANSWER_MS;
    return true;
}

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

bool leader_recovery_heard(struct leader *d, uint64_t token, const struct evaluated *answer)
{
    struct leader_recovery *r = &d->recovery;
    bool is_from_hooks = token != 0 && token == r->hooks.token;
    if (is_from_hooks)
        recovery_store_verdicts(d, answer);
    size_t i = 0;
    while (i < r->n_asked && r->asked[i] != token)
        i++;
    if (i == r->n_asked || r->vetoes == NULL)
        return is_from_hooks;
    r->asked[i] = r->asked[--r->n_asked];
    if (r->n_asked == 0)
        r->next = 0;
    _cleanup_json_ json_t *refusals =
        answer != NULL && answer->refusals != NULL ? json_loads(answer->refusals, 0, NULL) : NULL;
    _cleanup_json_ json_t *vetoes = json_object();
    JSON_EACH (refusal, refusals) {
        add_veto(vetoes, refusal);
        add_tag_rule(json_object_get(r->vetoes, RESTART_TAG_RULES), refusal);
    }
    const char *uuid;
    json_t *hosts;
    void *next;
    json_object_foreach_safe(vetoes, next, uuid, hosts)
    {
        if (json_object_size(hosts) >= r->n_hosts) /* it must not outweigh the other policies */
            json_object_del(vetoes, uuid);
    }
    json_object_update_recursive(r->vetoes, vetoes);
    return true;
}
