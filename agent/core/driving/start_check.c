/* start_check.c - checks before the permit of a start that the host can still take the VM. */
#include "agent/core/base/task.h"
#include "agent/core/driving/driver.h"
#include "agent/core/ha/signed.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/planning/placement.h"
#include "agent/core/restart/restart_plan.h"
#include "proto/codec.h"

#define VERDICT_MS 1000 /* the next tick uses the result of a check */

struct start_check {
    struct driver *driver;
    char plan[PLAN_ID_SIZE], action[PLAN_ACTION_ID_MAX];
};

static int check_start(void *input, struct buf *result _unused_, struct err *err)
{
    const struct drive *v = input;
    const struct plan_move *move = v->i->move;
    _cleanup_json_ json_t *vm = NULL, *wake = NULL;
    _cleanup_json_ json_t *body =
        json_loadb((const char *)v->p->put->body.data, v->p->put->body.len, 0, NULL);
    const json_t *step = json_array_get(json_object_get(body, "steps"), move->step);
    const json_t *action = json_array_get(json_object_get(step, "actions"), 0);
    int rc = planning_placement_ready(v->driver->planning, v->s, v->view, v->state, err);
    if (rc < 0)
        return rc;
    _cleanup_(fleet_model_freep) struct fleet_model *fleet =
        planning_placement_fleet(v->driver->planning, v->s, v->view, v->state);
    _cleanup_json_ json_t *placement = json_incref(json_object_get(action, "placement"));
    /* A VM that Skein has stopped only takes its capacity back, so it may use the N+1 reserve. */
    if (placement == NULL && work_kind_of(v->p->body) != WORK_USER)
        placement = json_pack("{s:s, s:i}", "vm", move->uuid, "n_plus", 0);
    rc = planning_check_start_host(v->driver->planning, v->s, v->view, fleet, placement, move->uuid,
                                   move->to, &vm, &wake, err);
    if (rc == 0 && wake != NULL)
        return err_set(err, ERR_CAPACITY, "%s is in standby",
                       json_string_value(json_array_get(wake, 0)));
    return rc;
}

/* ---- restarts ---- */

struct restarts {
    struct restart_vm *vms;
    size_t n, cap;
    struct host_signed_reader reader;
};

static void restarts_done(struct restarts *list)
{
    for (size_t i = 0; i < list->n; i++) {
        ProtobufCMessage *definition = &list->vms[i].definition->base;
        decoded_freep(&definition);
        free(list->vms[i].host);
    }
    free(list->vms);
    host_signed_reader_done(&list->reader);
}

/* Returns NULL if the VM has no usable definition. */
static struct restart_vm *add_restart(struct restarts *list, const struct state *state,
                                      const struct plan_move *move)
{
    const Skein__VmRecord *record = ha_vm(state_ha(state), move->uuid);
    _cleanup_(decoded_freep) ProtobufCMessage *m = NULL;
    struct err ignored;
    if (record == NULL || record->definition == NULL ||
        host_signed_reader_peek(&list->reader, record->definition,
                                &skein__vm_definition__descriptor, &m, &ignored) < 0 ||
        ((Skein__VmDefinition *)m)->vm == NULL)
        return NULL;
    const struct restart_vm vm = {.record = record,
                                  .definition = (Skein__VmDefinition *)TAKE_PTR(m),
                                  .host = xstrdup(move->to)};
    return ARRAY_APPEND(list->vms, list->n, list->cap, vm);
}

/* As in the planning of restarts, the VMs of the other open restarts count on their new hosts. */
static void add_other_restarts(struct restarts *list, const struct drive *v)
{
    FOR_EACH_PLAN (p, v->state) {
        if (work_kind_of(p->body) != WORK_RECOVERY || plan_state_ended(p->state))
            continue;
        for (const struct plan_item *o = p->items; o < p->items + p->body->n_moves; o++) {
            Skein__ActionState state = plan_item_state(o);
            bool has_failed =
                plan_action_ended(state) && state != SKEIN__ACTION_STATE__ACTION_SUCCEEDED;
            if (o->move->type != PLAN_START || has_failed ||
                text_is(o->move->uuid, v->i->move->uuid))
                continue;
            struct restart_vm *vm = add_restart(list, v->state, o->move);
            if (vm != NULL)
                vm->planned = true;
        }
    }
}

static int check_restart(void *input, struct buf *result _unused_, struct err *err)
{
    const struct drive *v = input;
    _cleanup_(restarts_done) struct restarts list = {0};
    add_other_restarts(&list, v);
    struct restart_vm *vm = add_restart(&list, v->state, v->i->move);
    if (vm == NULL)
        return err_set(err, ERR_NOT_FOUND, "VM %s has no stored definition", v->i->move->vm);
    vm->chosen = vm->must_fit = true;

    _cleanup_(fleet_model_freep) struct fleet_model *fleet =
        fleet_build(v->view, v->state, v->s, 0);
    planning_drop_back_off(fleet->terms);
    restart_plan_prepare(fleet, state_settings(v->state), list.vms, list.n);
    _cleanup_(freep) char *snapshot = NULL;
    size_t len;
    char digest[HASH_HEX_SIZE];
    if (snapshot_text(fleet, v->view, v->s->now, &snapshot, &len, err) < 0)
        return -(int)err->code;
    hash_domain_hex(SNAPSHOT_SCHEMA, snapshot, len, digest);
    restart_plan_check(snapshot, len, digest, list.vms, list.n);
    *err = vm->why;
    return -(int)err->code;
}

static bool is_subject_to_approval_rule(const struct drive *v)
{
    const struct gate_rules *rules = state_gates(v->state);
    const struct gate_facts facts = state_gate_facts(v->state, v->p);
    for (size_t i = 0; rules != NULL && i < rules->n; i++)
        if (gate_rule_concerns(&rules->rules[i], v->p->body, &facts))
            return true;
    return false;
}

static bool has_newer_placement_rule(const struct drive *v)
{
    Skein__Rule *const *rules = NULL;
    for (size_t i = rulebook_rules(state_rulebook(v->state), &rules); i-- > 0;)
        if ((msec)rules[i]->vote->at_ms > v->p->made_at)
            return true;
    return false;
}

bool driver_restart_may_be_outdated(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    if (work_kind_of(v->p->body) != WORK_RECOVERY || m->type != PLAN_START ||
        plan_move_restarts_in_place(m) || v->i->permit != NULL)
        return false;
    return is_subject_to_approval_rule(v) || has_newer_placement_rule(v);
}

/* ---- the task ---- */

static void take_verdict(void *context, struct step *s, const struct err *err,
                         struct buf *result _unused_)
{
    const struct start_check *check = context;
    struct run *run = driver_find_run(check->driver, check->plan, check->action);
    if (run == NULL || task_was_lost(err))
        return;
    run->start_verdict = *err;
    run->start_verdict_until = s->now.mono + VERDICT_MS;
}

bool driver_start_check(const struct drive *v, struct err *ret)
{
    struct run *run = v->run;
    struct jobs *jobs = &v->driver->term->jobs;
    if (v->s->now.mono >= run->start_verdict_until && !jobs_is_open(jobs, v->driver->start_check)) {
        size_t n_vms = view_count_vms(v->view);
        struct start_check *check = xmalloc(sizeof *check);
        *check = (struct start_check){.driver = v->driver};
        memcpy(check->plan, run->plan, sizeof check->plan);
        memcpy(check->action, run->action, sizeof check->action);
        bool is_restart = work_kind_of(v->p->body) == WORK_RECOVERY;
        v->driver->start_check = jobs_run_task(jobs, v->s, TASK_PERISHABLE, n_vms,
                                               is_restart ? check_restart : check_start, (void *)v,
                                               &(struct task){take_verdict, free, check});
    }
    if (v->s->now.mono >= run->start_verdict_until)
        return false;
    run->start_verdict_until = 0;
    *ret = run->start_verdict;
    return true;
}
