#include "agent/core/state/desired.h"

#include "agent/core/ha/actions.h"
#include "agent/core/state/records_0_7.h"
#include "agent/core/state/state_priv.h"

#define ACTION(state) SKEIN__ACTION_STATE__ACTION_##state
/* The pause after a failed start doubles from the first value to the second. */
#define RETRY_FIRST_MS ((msec)60000)
#define RETRY_LONGEST_MS (60 * RETRY_FIRST_MS)

/* ---- reading ---- */

Skein__DesiredState state_get_desired(const struct state *st, const Skein__VmRecord *vm)
{
    return vm->desired != NULL ? *vm->desired : state_0_7_derive_desired(st, vm);
}

bool state_next_governed_vm(const struct state *st, struct governed_cursor *at)
{
    Skein__VmRecord *const *vms;
    if (st == NULL)
        return false;
    if (st->version < CLUSTER_VERSION_0_8)
        return state_0_7_next_stopped_vm(st, at);
    if (at->next >= ha_list_governed_vms(st->ha, &vms))
        return false;
    at->vm = vms[at->next++];
    at->desired = *at->vm->desired;
    return true;
}

bool state_stop_has_ended(const struct state *st, const Skein__DesiredState *desired)
{
    if (!desired_is_stopped_by_skein(desired) || desired->inherited)
        return false;
    if (desired->source == DECIDED_BY(POLICY))
        return !library_is_on(st->library, desired->by);
    return !admin_drains(st->admin, desired->by) &&
           admin_host_state(st->admin, desired->by) != SKEIN__HOST_STATE__HOST_MAINTENANCE;
}

msec state_get_start_retry_time(const struct state *st, const Skein__DesiredState *desired)
{
    if (desired->failed_starts == 0)
        return 0;
    msec pause = RETRY_FIRST_MS;
    for (uint32_t i = 1; i < desired->failed_starts && pause < RETRY_LONGEST_MS; i++)
        pause *= 2;
    return sat_add((msec)desired->changed_ms, state_timer(st, MIN(pause, RETRY_LONGEST_MS)));
}

const struct plan *state_find_plan_waking_for_starts(const struct state *state)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, state)
        if (!plan_state_ended(p->state) && p->body->has_wake && work_kind_of(p->body) == WORK_START)
            return p;
    return NULL;
}

/* ---- permits ---- */

Skein__DesiredState state_describe_stop(const struct state *st, const struct plan_body *body,
                                        const struct plan_move *move)
{
    if (plan_move_is_policy_power(body, move))
        return desired_make(move->is_final ? DESIRED(OFF) : DESIRED(OFF_UNTIL), DECIDED_BY(POLICY),
                            body->policy);
    const Skein__HostAdmin *drain = admin_host(st->admin, move->from);
    const char *fallback = drain != NULL ? admin_fallback_of(drain, move->uuid) : NULL;
    if (drain != NULL && fallback == NULL)
        fallback = drain->fallback;
    bool restarts = move->type == PLAN_SHUTDOWN && text_is(fallback, DESIRED_RESTART_FALLBACK);
    return desired_make(restarts ? DESIRED(OFF_UNTIL) : DESIRED(OFF), DECIDED_BY(DRAIN),
                        move->from);
}

static Skein__DesiredState describe_users_start(const struct state *st, const struct plan *p)
{
    Skein__DesiredState start = desired_make(DESIRED(RUNNING), DECIDED_BY(USER), p->put->author);
    for (size_t i = 0; i < p->n_votes; i++) {
        if (p->votes[i]->run_for_ms == 0)
            continue;
        msec duration = state_timer(st, (msec)p->votes[i]->run_for_ms);
        CODEC_SET(&start, until_ms, (uint64_t)sat_add(st->last.at, duration));
    }
    return start;
}

static void permit_start(struct state *st, const struct plan *p, const struct plan_move *move)
{
    const Skein__VmRecord *vm = ha_vm(st->ha, move->uuid);
    enum work_kind kind = work_kind_of(p->body);
    /* A restart fulfils a wish that the record already has. */
    if (vm == NULL || kind == WORK_RECOVERY)
        return;
    if (kind == WORK_START && vm->desired->target == DESIRED(RUNNING))
        return;
    Skein__DesiredState start = desired_make(DESIRED(RUNNING), DECIDED_BY(POLICY), p->body->policy);
    if (kind == WORK_USER)
        start = describe_users_start(st, p);
    else if (kind == WORK_START)
        start = desired_make(DESIRED(RUNNING), vm->desired->source, vm->desired->by);
    ha_permit_start(st->ha, move->uuid, start, state_ha_time(st));
}

void state_desired_permitted(struct state *st, const struct plan *p, const struct plan_item *item)
{
    const struct plan_move *move = item->move;
    if (st->version < CLUSTER_VERSION_0_8) {
        state_0_7_note_permit(st, p->body, item);
        return;
    }
    if (plan_move_is_power(move))
        return;
    struct ha_time now = state_ha_time(st);
    if (move->type == PLAN_MIGRATE)
        ha_set_destination(st->ha, move->uuid, move->to, now);
    else if (move->type == PLAN_START)
        permit_start(st, p, move);
    else if (plan_move_stops(move))
        ha_permit_shutdown(st->ha, move->uuid, move->vm, move->from,
                           state_describe_stop(st, p->body, move), now);
}

int state_check_start_plan(const struct state *st, const struct plan_body *body, struct err *err)
{
    for (const struct plan_move *m = body->moves; m < body->moves + body->n_moves; m++) {
        if (m->type == PLAN_WAKE && !body->resumes)
            continue;
        const Skein__VmRecord *vm = m->type != PLAN_WAKE ? ha_vm(st->ha, m->uuid) : NULL;
        if (vm != NULL && desired_awaits_own_host(vm) && m->type == PLAN_START &&
            text_is(m->to, vm->host))
            continue;
        if (body->resumes)
            return err_set(err, ERR_DENIED, "plan %s: %s is not down after a failure on %s",
                           body->id, m->vm, m->to);
        bool has_ended = st->version < CLUSTER_VERSION_0_8
                             ? state_0_7_stop_has_ended(st, m->uuid)
                             : vm != NULL && state_stop_has_ended(st, vm->desired);
        if (!has_ended)
            return err_set(err, ERR_DENIED,
                           "plan %s: Skein has not stopped VM %s, or the cause has not ended",
                           body->id, m->vm);
    }
    return 0;
}

/* ---- results ---- */

static void end_migration(struct state *st, const struct plan_move *move, Skein__ActionState result)
{
    const Skein__VmRecord *vm = ha_vm(st->ha, move->uuid);
    if (result == ACTION(SUCCEEDED)) {
        ha_note_arrival(st->ha, move->uuid, move->to, state_ha_time(st));
        return;
    }
    /* The VM may have moved although an operator has to look. */
    if (result == ACTION(NEEDS_OPERATOR))
        return;
    if (vm != NULL && text_is(vm->destination, move->to))
        ha_set_destination(st->ha, move->uuid, NULL, state_ha_time(st));
}

void state_desired_reported(struct state *st, const struct plan_item *item)
{
    const struct plan_move *move = item->move;
    Skein__ActionState result = plan_item_state(item);
    if (st->version < CLUSTER_VERSION_0_8) {
        state_0_7_note_report(st, item, st->last.at);
        return;
    }
    if (item->permit == NULL || !plan_action_ended(result))
        return;
    struct ha_time now = state_ha_time(st);
    if (move->type == PLAN_MIGRATE)
        end_migration(st, move, result);
    else if (move->type == PLAN_START)
        ha_end_start(st->ha, move->uuid, result, now);
    else if (plan_move_stops(move))
        ha_end_shutdown(st->ha, move->uuid, result, now);

    bool is_relocation = move->type == PLAN_MIGRATE && move->how.mode == MIGRATE_OFFLINE;
    if (result == ACTION(FAILED) && (move->type == PLAN_START || is_relocation))
        ha_count_failed_start(st->ha, move->uuid, item->report->message, now);
}

int state_apply_releases(struct state *st, const Skein__VmReleases *m, struct err *err)
{
    if (state_require_cluster_version(st, CLUSTER_VERSION_0_8, "the release of a VM", err) < 0)
        return -(int)err->code;
    for (size_t i = 0; i < m->n_vms; i++)
        ha_release_vm(st->ha, m->vms[i], state_ha_time(st));
    st->last.kind = STATE_STOPPED_VMS;
    return 0;
}
