#include "agent/core/planning/placement.h"

#include "agent/core/model/fleet.h"
#include "agent/core/planning/needed.h"
#include "agent/core/planning/planning.h"
#include "agent/core/planning/policy_hooks.h"
#include "agent/core/planning/power_pause.h"
#include "planner/core/model/shipped.h"
#include "planner/core/place.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

struct reservations *planning_reservations(const struct planning *planning)
{
    return planning->reservations;
}

/* Renews the reservations of pending migration requests, and of unfinished start plans and user
 * plans. Releases the reservations of a plan that has ended without any successful action. */
static void hold_reservations(struct reservations *r, const struct state *state, msec now)
{
    if (reservations_count(r) == 0)
        return;
    FOR_EACH_PLAN_NEWEST_FIRST (p, state)
        if (plan_state_ended(p->state) && plan_count(p, SKEIN__ACTION_STATE__ACTION_SUCCEEDED) == 0)
            reservations_release_for_plan(r, p->body->id);
    reservations_unhold(r);
    Skein__RequestRecord *const *requests = NULL;
    for (size_t i = state_requests(state, &requests); i-- > 0;) {
        Skein__RequestRecord *q = requests[i];
        if (state_request_open(q) && q->uuid != NULL && q->to != NULL)
            reservations_hold(r, q->uuid, q->to, "", now + RESERVATION_HOLD_MS);
    }
    FOR_EACH_PLAN_NEWEST_FIRST (p, state) {
        const struct plan_body *body = p->body;
        bool by_user = work_kind_of(body) == WORK_USER;
        for (size_t k = 0; !plan_state_ended(p->state) && k < body->n_moves; k++) {
            const struct plan_move *m = &body->moves[k];
            if (m->type == PLAN_START || (m->type == PLAN_MIGRATE && by_user))
                reservations_hold(r, m->uuid, m->to, body->id, now + RESERVATION_HOLD_MS);
        }
    }
}

void planning_load_reservations(const struct planning *planning, const struct step *s,
                                const struct state *state)
{
    Skein__Reservation *const *stored;
    size_t n = state_reservations(state, &stored);
    reservations_load(planning->reservations, planning->term->number, stored, n, s->now);
    hold_reservations(planning->reservations, state, s->now.mono);
}

uint64_t planning_replicate_reservations(const struct planning *planning, struct step *s,
                                         const struct view *view, enum owner owner)
{
    Skein__Reservations *changes = reservations_take_changes(planning->reservations, view, s->now);
    if (changes == NULL)
        return 0;
    uint64_t token = effect_propose(s, owner, LEADER_ENTRY(RESERVATIONS, reservations, changes));
    skein__reservations__free_unpacked(changes, NULL);
    return token;
}

void planning_tend_reservations(const struct planning *planning, struct step *s,
                                const struct view *view, const struct state *state)
{
    planning_load_reservations(planning, s, state);
    planning_reserve_capacity_for_plans(planning, view, state);
    planning_replicate_reservations(planning, s, view, OWNER_LEADER);
}

int planning_placement_ready(const struct planning *planning, const struct step *s,
                             const struct view *view, const struct state *state, struct err *err)
{
    struct err why;
    if (term_check_can_plan(planning->term, s, view, state, &why) < 0)
        return err_set(err, why.code, "%s; try again", why.msg);
    return 0;
}

struct fleet_model *planning_placement_fleet(const struct planning *planning, const struct step *s,
                                             const struct view *view, const struct state *state)
{
    struct fleet_model *fleet = fleet_build(view, state, s, 0);
    json_object_del(fleet->terms, "guards"); /* all active policies are consulted anyway */
    planning_add_policy_memory(planning, state, fleet->terms);
    planning_drop_back_off(fleet->terms);
    fleet_add_alerts(fleet, state, NULL, &s->now);
    planning_mark_unknown_hosts(s, view, NULL, fleet);
    planning_add_host_power_info(planning, s, state, fleet);
    power_pause_mark_fleet(state, s->now.wall, fleet);
    return fleet;
}

json_t *planning_placement_policies(const struct planning *planning, const struct state *state)
{
    json_t *list = json_array();
    for (const struct evaluator *e = planning->evaluators;
         e < planning->evaluators + planning->n_evaluators; e++) {
        char digest[HASH_HEX_SIZE];
        size_t len, shipped_len;
        const char *source = e->in_shadow || e->implicit
                                 ? NULL
                                 : planning_get_source(planning, e, state, &len, digest);
        if (source == NULL)
            continue;
        const char *shipped = shipped_policy(e->policy, &shipped_len);
        const Skein__PolicyVersion *stored = policy_hooks_find_version(planning, e, state);
        if (shipped != NULL && len == shipped_len && memcmp(source, shipped, len) == 0)
            json_array_append_new(list, json_pack("{s:s}", "name", e->policy));
        else if (stored != NULL)
            json_array_append_new(list, fleet_describe_policy(e->policy, stored));
        else
            json_array_append_new(
                list, json_pack("{s:s, s:s%}", "name", e->policy, "source", source, len));
    }
    return list;
}

int planning_check_start_host(const struct planning *planning, const struct step *s,
                              const struct view *view, const struct fleet_model *fleet,
                              const json_t *placement, const char *uuid, const char *host,
                              json_t **ret, json_t **ret_wake, struct err *err)
{
    _cleanup_json_ json_t *request =
        placement != NULL ? json_deep_copy(placement) : json_pack("{s:s}", "vm", uuid);
    _cleanup_json_ json_t *reserved =
        reservations_current(planning->reservations, view, s->now.mono);
    _cleanup_(model_base_freep) struct model_base *base = NULL;
    _cleanup_(place_job_done) struct place_job job = {0};
    int rc;
    json_put_string(request, "host", host);
    json_object_del(request, "count");
    if ((rc = model_base_from_fleet(fleet, &base, err)) < 0 ||
        (rc = place_job_init(base, request, reserved, &job, err)) < 0)
        return rc;
    if (job.kind == PLACE_EXISTS || job.kind == PLACE_MIGRATE) {
        const struct model_vm *vm = &job.base->vms[job.existing];
        return err_set(err, ERR_EXISTS, "VM %s already %s on %s", vm_label(vm),
                       job.kind == PLACE_EXISTS ? "exists" : "runs",
                       job.base->hosts[vm->host].name);
    }
    _cleanup_json_ json_t *answer = place_run(&job, &(struct place_policies){0});
    const json_t *why = json_array_get(json_object_get(answer, "rejected"), 0);
    *ret_wake = json_incref(json_at(answer, "wake.hosts"));
    if (why != NULL && *ret_wake == NULL)
        return err_set(err, ERR_CAPACITY, "%s: %s", text_at(why, "code"), text_at(why, "message"));
    *ret = json_incref(json_array_get(job.vms, 0));
    return 0;
}
