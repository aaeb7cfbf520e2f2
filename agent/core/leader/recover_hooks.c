/* leader/recover_hooks.c - asks the hooks allow, prefer and limits where VMs should restart.
 *
 * The leader asks as soon as a host falls silent, so the verdicts are ready before the host is
 * proven to be off. A VM without a verdict restarts where the planner alone would put it. */
#include "agent/core/leader/recover_priv.h"
#include "planner/core/model/policy_text.h"

#define LOOK_MS 1000     /* between two searches for VMs that may be down */
#define REFRESH_MS 15000 /* verdicts of this age are renewed */

/* Returns an active policy that may have such hooks, or NULL. */
static const Skein__PolicyRecord *find_policy_with_hooks(const struct state *state)
{
    FOR_EACH_OF (Skein__PolicyRecord, r, library_records, state_library(state))
        if (r->active != NULL && r->switched_to == NULL &&
            policy_text_has_api_2((const char *)r->active->source.data, r->active->source.len))
            return r;
    return NULL;
}

uint64_t recovery_ask_hooks(struct leader *d, struct step *s, const struct state *state,
                            struct question *q, const struct restart_vm *vms, size_t n)
{
    const Skein__PolicyRecord *policy = find_policy_with_hooks(state);
    if (policy == NULL)
        return 0;
    json_t *uuids = json_array();
    _cleanup_json_ json_t *request = json_pack("{s:o}", "restarts", uuids);
    for (size_t i = 0; i < n; i++)
        if (vms[i].expected || vms[i].chosen)
            json_array_append_new(uuids, json_string(vms[i].record->uuid));
    /* A request must name one policy, but the worker asks all policies in the snapshot. */
    _cleanup_(freep) char *text = json_dumps(request, JSON_COMPACT);
    const ProtobufCBinaryData *source = &policy->active->source;
    d->recovery.hooks.token =
        recovery_ask_policy(s, q, policy->name, (const char *)source->data, source->len, text);
    return d->recovery.hooks.token;
}

void recovery_store_verdicts(struct leader *d, const struct evaluated *answer)
{
    struct restart_hooks *hooks = &d->recovery.hooks;
    hooks->token = 0;
    if (answer == NULL || answer->refusals == NULL)
        return;
    _cleanup_json_ json_t *list = json_loads(answer->refusals, 0, NULL);
    json_decref(hooks->verdicts);
    hooks->verdicts = json_object();
    JSON_EACH (verdict, list)
        json_object_set(hooks->verdicts, text_of(verdict, "uuid"), verdict);
}

static int take_snapshot(struct recovery_round *r, const void *input _unused_, struct err *err)
{
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = recovery_take_snapshot(r, err);
    return fleet != NULL ? 0 : -(int)err->code;
}

static void on_snapshot_taken(struct recovery_round *r, const struct err *failure)
{
    if (failure->code == ERR_OK)
        recovery_ask_hooks(r->d, r->s, r->state, &r->question, r->vms, r->n_vms);
}

/* Records the VMs of the round as asked about. Returns true if one of them is new. */
static bool note_asked(struct restart_hooks *hooks, const struct recovery_round *r)
{
    _cleanup_json_ json_t *before = hooks->asked;
    bool has_news = false;
    hooks->asked = json_object();
    for (size_t i = 0; i < r->n_vms; i++) {
        has_news = has_news || json_object_get(before, r->vms[i].record->uuid) == NULL;
        json_object_set_new(hooks->asked, r->vms[i].record->uuid, json_true());
    }
    return has_news;
}

void recovery_ask_hooks_ahead(struct leader *d, struct step *s, const struct view *view,
                              const struct state *state)
{
    struct restart_hooks *hooks = &d->recovery.hooks;
    if (s->now.mono < hooks->next_look || d->recovery.is_planning || d->recovery.vetoes != NULL ||
        d->recovery.has_task_failed)
        return;
    hooks->next_look = s->now.mono + LOOK_MS;
    _cleanup_(recovery_release_roundp) struct recovery_round *r =
        recovery_new_round(d, s, view, state);
    if (ha_consent(state_ha(state)) != NULL && find_policy_with_hooks(state) != NULL &&
        leader_knows_fleet(d, s, view)) {
        recovery_collect_restart_attempts(r);
        recovery_add_vms_that_may_restart(r);
    }
    bool is_due = note_asked(hooks, r) || s->now.mono >= hooks->next_refresh;
    if (r->n_vms == 0)
        json_decref(TAKE_PTR(hooks->verdicts));
    if (r->n_vms == 0 || !is_due)
        return;
    hooks->next_refresh = s->now.mono + REFRESH_MS;
    recovery_account_for_starting_vms(r);
    recovery_run_task(r, take_snapshot, NULL, on_snapshot_taken);
}
