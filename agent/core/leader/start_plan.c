#include "agent/core/leader/start_plan.h"

#include <inttypes.h>
#include <stdio.h>

#include "agent/core/leader/placement.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/orders/start_request.h"
#include "planner/core/model/fleet_json.h"
#include "planner/core/place.h"
#include "planner/core/plan/plan_doc.h"
#include "planner/core/wake.h"
#include "proto/base/shell.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

/* Checks that the host can start the VM. `placement` describes a new VM (NULL: a defined VM).
 * Returns new references to the VM's snapshot entry and to the hosts to wake first (or NULL). */
static int check_host(const struct leader *d, const struct step *s, const struct view *view,
                      const struct fleet_model *fleet, const json_t *placement, const char *uuid,
                      const char *host, json_t **ret, json_t **ret_wake, struct err *err)
{
    _cleanup_json_ json_t *request =
        placement != NULL ? json_deep_copy(placement) : json_pack("{s:s}", "vm", uuid);
    _cleanup_json_ json_t *reserved = reservations_current(d->reservations, view, s->now.mono);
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

static void add_wakes(const struct model *m, const json_t *names, const struct model_vm *vm,
                      struct planner_action *ret)
{
    JSON_EACH_AT (i, name, names) {
        int host = model_find_host(m, json_string_value(name));
        ret[i] = wake_make_action(m, host);
        snprintf(ret[i].reason, sizeof ret[i].reason,
                 "%s is in standby, and the start of %s needs it", m->hosts[host].name,
                 vm_label(vm));
    }
}

static int make_body(const struct model *m, const Skein__RequestRecord *request, const char *reason,
                     const json_t *command, const json_t *wake, struct evaluated *ret,
                     struct err *err)
{
    int vm = model_find_vm(m, request->uuid), to = model_find_host(m, request->to);
    if (vm == MODEL_NONE || to == MODEL_NONE)
        return err_set(err, ERR_NOT_FOUND, "VM %s or host %s is not known", request->uuid,
                       request->to);
    const struct model_vm *v = &m->vms[vm];
    json_t *source = json_object_get(command, "source");
    int n = (int)json_array_size(wake), steps = n > 0;
    _cleanup_(freep) struct planner_action *actions = xcalloc((size_t)n + 2, sizeof *actions);
    add_wakes(m, wake, v, actions);
    if (v->host != to)
        actions[n++] = (struct planner_action){
            .type = PLAN_MIGRATE,
            .vm = vm,
            .from = v->host,
            .to = to,
            .step = steps++,
            .how.mode = MIGRATE_OFFLINE,
            .reason = "the definition moves to the host on which the VM starts"};
    actions[n] = (struct planner_action){
        .type = PLAN_START, .vm = vm, .from = to, .to = to, .step = steps++};
    snprintf(actions[n].reason, sizeof actions[n].reason,
             "%s with %" PRId64 " vCPU%s and %" PRId64 " MiB%s",
             source != NULL ? "define and start a new VM" : "start the VM", v->vcpus,
             v->vcpus == 1 ? "" : "s", v->memory_mib,
             json_path_is_true(command, "privileged")
                 ? "; PRIVILEGED: its definition gives access to the host"
                 : "");
    _cleanup_(freep) struct planner_forecast *none = xcalloc((size_t)m->n_hosts + 1, sizeof *none);
    const struct planner_result result = {.actions = actions,
                                          .n_actions = n + 1,
                                          .n_steps = steps,
                                          .stopped_by = "",
                                          .before = none,
                                          .after = none};
    const struct plan_origin origin = {.class = "user", .reason = reason, .seed = m->seed};
    _cleanup_json_ json_t *body = NULL;
    int rc = plan_body_new(m, &result, &origin, &body, err);
    if (rc < 0)
        return rc;
    json_t *step = json_array_get(json_object_get(body, "steps"), (size_t)steps - 1);
    json_t *start = json_array_get(json_object_get(step, "actions"), 0);
    if (source != NULL) {
        json_object_set(start, "definition", source);
        json_object_set(start, "placement", json_object_get(command, "placement"));
    }
    return canon_dump(body, &ret->body, &ret->body_len, err);
}

/* name is NULL for a defined VM. Each request for a new VM may have generated another UUID. */
static int check_not_pending(const struct state *state, const char *uuid, const char *name,
                             struct err *err)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, state) {
        const struct plan_body *body = p->body;
        for (size_t k = 0; !plan_state_ended(p->state) && k < body->n_moves; k++) {
            const struct plan_move *m = &body->moves[k];
            if (m->type == PLAN_START &&
                (strcmp(m->uuid, uuid) == 0 || (name != NULL && strcmp(m->vm, name) == 0)))
                return err_set(
                    err, ERR_EXISTS,
                    "plan %s already starts VM %s on %s; approve or cancel that plan; try: %s",
                    body->id, m->vm, m->to, SHELL("skein plan show %s", body->id));
        }
    }
    return 0;
}

int leader_start_plan(struct leader *d, struct step *s, const struct view *view,
                      const struct state *state, const Skein__RequestRecord *request,
                      const char *reason, struct question *q, struct evaluated *ret,
                      struct err *err)
{
    _cleanup_(trust_command_done) struct trust_command signed_request = {0};
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_json_ json_t *vm = NULL, *wake = NULL;
    int rc = command_open(d->conf->trust, d->conf->cluster_uuid, request->vote->envelope.data,
                          request->vote->envelope.len, s->now.wall, &signed_request, err);
    if (rc < 0)
        return rc;
    const json_t *placement = json_object_get(signed_request.command, "placement");
    const char *name = text_at(placement, "name");
    if ((rc = check_not_pending(state, request->uuid, name, err)) < 0)
        return rc;
    const struct purpose purpose = {.asked = true};
    _cleanup_(fleet_model_freep) struct fleet_model *fleet =
        leader_build_fleet(d, s, view, state, &purpose, step_random(s) % INT32_MAX, err);
    if (fleet == NULL)
        return -(int)err->code;
    /* check_host() counts the reservations, without the VM's own. */
    json_object_del(fleet->terms, "reservations");
    if ((rc = check_host(d, s, view, fleet, placement, request->uuid, request->to, &vm, &wake,
                         err)) < 0)
        return rc;
    if (wake != NULL && (rc = view_check_min_protocol_version(
                             view, d->conf, VIEW_SPEAKS_POWER_REQUESTS, "waking a host for a start",
                             "wake the host with skein drill", err)) < 0)
        return rc;
    /* The plan treats a new VM as shut off on its host. */
    if (placement != NULL && (rc = fleet_assume_vm(fleet, vm, request->to, VM_STOPPED, err)) < 0)
        return rc;
    if ((rc = snapshot_text(fleet, view, s->now, &q->snapshot, &q->snapshot_len, err)) < 0 ||
        (rc = model_from_fleet(fleet, &m, err)) < 0)
        return rc;
    hash_domain_hex(SNAPSHOT_SCHEMA, q->snapshot, q->snapshot_len, m->digest);
    if ((rc = make_body(m, request, reason, signed_request.command, wake, ret, err)) < 0)
        return rc;
    JSON_EACH (item, wake) /* the start plan wakes these hosts itself */
        reservations_block_host_standby(d->reservations, json_string_value(item), 0);
    q->seed = m->seed;
    memcpy(q->snapshot_digest, m->digest, sizeof q->snapshot_digest);
    struct reservation_terms terms = {.id = (uint32_t)step_random(s)};
    reservations_find(d->reservations, vm, s->now.mono, &terms);
    terms.until = s->now.mono + RESERVATION_HOLD_MS;
    reservations_add(d->reservations, view, request->to, vm, terms);
    return 0;
}

int leader_start_check(const struct drive *v, struct err *err)
{
    const struct plan_move *move = v->i->move;
    _cleanup_json_ json_t *vm = NULL, *wake = NULL;
    _cleanup_json_ json_t *body =
        json_loadb((const char *)v->p->put->body.data, v->p->put->body.len, 0, NULL);
    const json_t *step = json_array_get(json_object_get(body, "steps"), move->step);
    const json_t *action = json_array_get(json_object_get(step, "actions"), 0);
    int rc = leader_placement_ready(v->d, v->s, v->view, v->state, err);
    if (rc < 0)
        return rc;
    _cleanup_(fleet_model_freep) struct fleet_model *fleet =
        leader_placement_fleet(v->d, v->s, v->view, v->state);
    rc = check_host(v->d, v->s, v->view, fleet, json_object_get(action, "placement"), move->uuid,
                    move->to, &vm, &wake, err);
    if (rc == 0 && wake != NULL)
        return err_set(err, ERR_CAPACITY, "%s is in standby",
                       json_string_value(json_array_get(wake, 0)));
    return rc;
}
