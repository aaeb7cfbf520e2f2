/* cooling.c - forecasts the evacuation of a rack or a room that loses its cooling. */
#include "planner/core/model/thermal_model.h"
#include "planner/core/planner.h"
#include "planner/worker/plan/planning_priv.h"
#include "proto/base/failure_domain.h"
#include "proto/canon.h"
#include "proto/json_write.h"

static json_t *describe_zone(const struct model *m, const char *zone, const bool *inside)
{
    enum thermal_state worst = THERMAL_OK;
    milli inlet = QUANTITY_UNKNOWN;
    int n_hosts = 0, n_voters = 0, n_voters_inside = 0;
    for (int i = 0; i < m->n_hosts; i++) {
        const struct model_host *h = &m->hosts[i];
        n_voters += h->voter == TRI_YES;
        if (!inside[i])
            continue;
        n_hosts++;
        n_voters_inside += h->voter == TRI_YES;
        worst = MAX(worst, h->thermal.state);
        if (h->state != HOST_STANDBY && h->state != HOST_OFFLINE)
            inlet = MAX(inlet, h->inlet_celsius);
    }
    return json_pack("{s:s, s:i, s:s, s:o, s:b}", "zone", zone, "hosts", n_hosts, "state",
                     thermal_state_names[worst], "inlet_celsius", json_milli(inlet), "has_quorum",
                     2 * n_voters_inside > n_voters);
}

static json_t *describe_stay(const struct model *m, const struct planner_result *r, int vm)
{
    const struct planner_refusal *refusal = FIND_BY_VALUE(r->refusals, r->n_refusals, vm, vm);
    const char *code = refusal != NULL ? refusal->code : "NO_HOST";
    const char *message = refusal != NULL ? refusal->why.message : "no other host can take the VM";
    if (refusal != NULL && refusal->why.code == FIT_NOT_DESTINATION)
        message = "no host in cool air can take the VM";
    return json_pack("{s:s, s:s, s:o?}", "vm", vm_label(&m->vms[vm]), "code", code, "message",
                     json_string(message));
}

static void put_outcome(json_t *o, const struct model *m, const bool *inside,
                        const struct planner_result *r)
{
    _cleanup_(freep) bool *moves = xcalloc((size_t)m->n_vms + 1, sizeof *moves);
    int n_vms = 0, n_wakes = 0;
    for (const struct planner_action *a = r->actions; a != NULL && a < r->actions + r->n_actions;
         a++) {
        n_wakes += a->type == PLAN_WAKE;
        if (a->type == PLAN_MIGRATE)
            moves[a->vm] = true;
    }
    json_t *stays = json_put_array(o, "stays");
    for (int v = 0; v < m->n_vms; v++) {
        const struct model_vm *vm = &m->vms[v];
        if (vm->host == MODEL_NONE || !inside[vm->host] || !vm_takes_resources(vm))
            continue;
        n_vms++;
        if (!moves[v] && !vm->in_flight)
            json_array_append_new(stays, describe_stay(m, r, v));
    }
    json_put_integer(o, "vms", n_vms);
    json_put_integer(o, "wakes", n_wakes);
    json_put_integer(o, "seconds", sat_add(r->makespan_ms, 999) / 1000);
    json_put_flag(o, "fits", json_array_size(stays) == 0);
}

int planning_handle_cooling_request(const struct planning *p, json_t **ret, struct err *err)
{
    _cleanup_(model_freep) struct model *m = planning_copy_model(p->model);
    evaluation_drop_holds_after_moves(m);
    const char *zone = p->request->zone;
    size_t size = (size_t)m->n_hosts + 1;
    _cleanup_(freep) bool *inside = xcalloc(size, sizeof *inside);
    _cleanup_(freep) bool *is_cool = xcalloc(size, sizeof *is_cool);
    _cleanup_(freep) bool *leaves = xcalloc((size_t)m->n_vms + 1, sizeof *leaves);
    _cleanup_(freep) int *sources = xcalloc(size, sizeof *sources);
    int n_sources = 0;
    for (int h = 0; h < m->n_hosts; h++) {
        inside[h] = failure_domain_is_within(host_cooling_zone(&m->hosts[h]), zone);
        is_cool[h] = !inside[h] && m->hosts[h].thermal.air != THERMAL_AIR_HOT;
        if (inside[h])
            sources[n_sources++] = h;
        for (int i = 0; i < m->hosts[h].n_vms; i++)
            leaves[m->hosts[h].vms[i]] = inside[h];
    }
    if (n_sources == 0)
        return err_set(err, ERR_NOT_FOUND,
                       "no host is in the zone \"%.64s\"; to list the zones, run: skein cooling",
                       zone);
    /* The terms of an evacuation by thermal_relief: holds apply, but cooldowns and N+1 do not. */
    const struct planner_problem problem = {.model = m,
                                            .mode = PLANNER_DRAIN,
                                            .now = planning_get_time(p),
                                            .job_class = "thermal",
                                            .fitness.need = NEED_EMERGENCY,
                                            .power = true,
                                            .sources = sources,
                                            .n_sources = n_sources,
                                            .candidate = leaves,
                                            .destination = is_cool,
                                            .urgent = inside,
                                            .n_plus = 0,
                                            .seed = PLAN_REQUEST_SEED};
    _cleanup_(planner_result_freep) struct planner_result *result = NULL;
    if (planner_run(&problem, &result, err) < 0)
        return -(int)err->code;
    json_t *outcome = describe_zone(m, zone, inside);
    put_outcome(outcome, m, inside, result);
    *ret = planning_make_result_from_outcome(outcome);
    return 0;
}
