/* driving/validate.c - validation of an action immediately before its permit, and of waiting plans
 * for their approvers (docs/concepts/validation.md). */

#include "agent/core/driving/drive_pass.h"
#include "agent/core/driving/driver.h"
#include "agent/core/driving/facts.h"
#include "agent/core/driving/verdicts.h"
#include "agent/core/findings/defined_twice.h"
#include "agent/core/findings/duplicate_vm.h"
#include "agent/core/findings/idle_guards.h"
#include "agent/core/fleet/second_copy.h"
#include "agent/core/fleet/woken_host.h"
#include "agent/core/model/fleet.h"
#include "agent/core/model/judge.h"
#include "agent/core/planning/departure.h"
#include "agent/core/planning/needed.h"
#include "agent/core/planning/power_pause.h"
#include "agent/core/planning/voter_safety.h"
#include "agent/core/sites/sites.h"
#include "agent/core/state/cluster.h"
#include "agent/core/storage/disk_check.h"
#include "agent/core/storage/shared_files.h"
#include "planner/core/model/blocker.h"
#include "planner/core/model/fitness.h"
#include "proto/json_read.h"
#include "proto/plan_classes.h"
#include "proto/refusals.h"

#define TAGS_WAIT_MS 30000  /* the leader repeats a lost transfer of the settings after 15 s */
#define RETRY_MS 1000       /* between two validations of an action that must wait */
#define NEXT_ACTION_MS 5000 /* from the end of one step to the validation of the next */
#define DECISION_MS 35000   /* outlasts the default time between two evaluations of a policy */

/* ---- before a permit ---- */

/* A migration loads both hosts, so their measurements may recover when it has ended. */
static bool destination_is_migrating(const struct drive *v)
{
    for (size_t i = 0; i < v->pass->n_live; i++) {
        const struct plan_item *o = v->pass->live[i].item;
        if (o->move->type == PLAN_MIGRATE &&
            plan_item_state(o) == SKEIN__ACTION_STATE__ACTION_RUNNING &&
            (strcmp(o->move->to, v->i->move->to) == 0 ||
             strcmp(o->move->from, v->i->move->to) == 0))
            return true;
    }
    return false;
}

/* Returns true if the plan has only just given up another migration to this destination. A policy
 * plans again after that, so its remaining migrations need not repeat the wait one by one. */
static bool follows_cancellation(const struct drive *v)
{
    if (v->i->move->type != PLAN_MIGRATE || !is_nonempty(v->p->body->policy))
        return false;
    for (const struct plan_item *o = v->p->items; o < v->i; o++) {
        if (plan_item_state(o) != SKEIN__ACTION_STATE__ACTION_CANCELLED)
            continue;
        if (!text_is(o->report->cause, CAUSE_NO_LONGER_VALID) ||
            !text_is(o->move->to, v->i->move->to))
            continue;
        if (is_within(v->s->now.wall, (msec)o->report->ended_at_ms, NEXT_ACTION_MS))
            return true;
    }
    return false;
}

/* The action waits. It is cancelled when it has been refused for LEADER_INVALID_MS. Always
 * returns false, as the result of driver_validate(). */
static bool hold_back(const struct drive *v, enum recheck_verdict verdict, const char *why)
{
    struct run *r = v->run;
    msec now = MAX(v->s->now.mono, (msec)1);
    if (r->invalid.code == ERR_OK)
        effect_audit(v->s, "action.held", "{s:s, s:s, s:s}", "plan", r->plan, "action", r->action,
                     "reason", why);
    err_set(&r->invalid, ERR_CONFLICT, "%s", why);
    r->next_validation = now + RETRY_MS;
    bool must_wait = verdict == RECHECK_WAIT || destination_is_migrating(v);
    bool has_waited = r->invalid_since == 0 && !must_wait && follows_cancellation(v);
    if (r->invalid_since == 0 || must_wait)
        r->invalid_since = now;
    if (has_waited || now - r->invalid_since >= LEADER_INVALID_MS)
        driver_found_cause(v, SKEIN__ACTION_STATE__ACTION_CANCELLED, ERR_CONFLICT,
                           CAUSE_NO_LONGER_VALID, r->invalid.msg, "");
    else if (plan_item_live(v->i)) /* its permit expired unused: free its place in the limits */
        driver_found(v, SKEIN__ACTION_STATE__ACTION_PENDING, ERR_UNAVAILABLE, r->invalid.msg, "");
    return false;
}

/* The checks below return ERR_UNAVAILABLE for an obstacle that ends by itself. */
static bool hold_back_after_check(const struct drive *v, const struct err *why)
{
    return hold_back(v, why->code == ERR_UNAVAILABLE ? RECHECK_WAIT : RECHECK_REFUSED, why->msg);
}

/* Nothing is known about the VM's jobs and disks. A migration waits for a silent hypervisor within
 * the limits of permit.c, and any other wait ends like a refusal. */
static bool await_source_report(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    struct err why;
    if (v->s->now.mono < v->run->next_validation || driver_action_busy(v) ||
        !term_knows_fleet(v->driver->term, v->s, v->view))
        return false;
    if (!facts_hypervisor_is_down(v, m->from)) {
        err_set(&why, ERR_STALE, "%s has not reported its VMs", m->from);
        return hold_back(v, RECHECK_REFUSED, why.msg);
    }
    err_set(&why, ERR_UNAVAILABLE, "the hypervisor of %s is not responding", m->from);
    return hold_back(v, m->type == PLAN_MIGRATE ? RECHECK_WAIT : RECHECK_REFUSED, why.msg);
}

/* A plan that wakes its destination was made before the host's state could be known. */
static int check_woken_destination(const struct drive *v, struct err *err)
{
    if (woken_host_check(view_find(v->view, v->i->move->to), v->state, v->s, err) < 0)
        return err_wrap(err, "no VM can migrate to %s", v->i->move->to);
    return 0;
}

/* In the checks below, `vm` is NULL if the source has reported that it lacks the VM, which may only
 * just have arrived. The source then checks for itself. */

/* A backup or another job on the VM ends by itself. The action waits for as long as its approvals
 * are valid, and uses up no attempts. */
static int check_jobs(const struct drive *v, const Skein__VmDetail *vm, struct err *err)
{
    static const char *const temporary[] = {"BACKUP",      "BLOCK_JOB",    "JOB_RUNS",
                                            "STALE_STATE", "STORAGE_HUNG", "UNKNOWN_VM_STATE"};
    const struct plan_move *m = v->i->move;
    for (size_t i = 0; vm != NULL && i < vm->n_blockers; i++) {
        struct blocker b;
        blocker_read_vm(vm->blockers[i], m->vm, m->uuid, &b);
        if (texts_contain_n(temporary, ARRAY_SIZE(temporary), b.code))
            return err_set(err, ERR_UNAVAILABLE, "VM %s on %s cannot be %s yet: %s (%s)", m->vm,
                           m->from, plan_move_stops(m) ? "stopped" : "migrated", b.said, b.code);
    }
    return 0;
}

/* Either copy may be the outdated one, so the action waits until a user has destroyed one. */
static int check_second_copy(const struct drive *v, struct err *err)
{
    const struct plan_move *m = v->i->move;
    const struct view_host *other = second_copy_find_host(view_find(v->view, m->from), m->uuid);
    if (other == NULL)
        return 0;
    return err_set(err, ERR_UNAVAILABLE,
                   "VM %s is active on both %s and %s; destroy the unwanted copy (virsh destroy)",
                   m->vm, m->from, other->name);
}

/* What the destination last reported about the paths that the VM's disks are copied to. */
static int check_disks(const struct view *view, const struct plan_move *m,
                       const Skein__VmDetail *vm, struct err *err)
{
    const struct view_host *to = view_find(view, m->to);
    const struct disk_move move = {vm, &m->how, m->to, m->map};
    if (to == NULL || move.vm == NULL || (m->type != PLAN_MIGRATE && m->type != PLAN_COPY_STORAGE))
        return 0;
    if (shared_files_check_return(view, &move, err) < 0)
        return -(int)err->code;
    return disk_check_move(&move, to->capability, to->vms, to->n_vms, err);
}

static int check_approved_files(const struct plan_move *m, const Skein__VmDetail *vm,
                                struct err *err)
{
    const struct disk_move move = {vm, &m->how, m->to, m->map};
    if (m->type != PLAN_MIGRATE && m->type != PLAN_COPY_STORAGE)
        return 0;
    /* The source checks a VM whose disks are not known yet, and a manager copies disks itself. */
    if (move.vm == NULL || move.vm->pending || move.vm->carried)
        return 0;
    return disk_check_approved(&move, m->files, err);
}

static void note_temporary(void *arg, const char *code, const char *message,
                           const char *remedy _unused_)
{
    enum fit_code c = fit_code_from_name(code);
    if (c == FIT_STORAGE_HUNG || c == FIT_CHECKSUM_PENDING)
        err_set(arg, ERR_UNAVAILABLE, "%s", message);
}

/* A mount that hangs or a checksum that is being computed. The hosts refuse for any other reason
 * themselves, from newer facts. */
static int check_storage(const struct drive *v, const Skein__VmDetail *vm, struct err *err)
{
    const struct plan_move *m = v->i->move;
    const struct view_host *to = view_find(v->view, m->to);
    const struct view_host *from = view_find(v->view, m->from);
    *err = (struct err){0};
    if (to == NULL || vm == NULL || to->capability == NULL || vm->carried)
        return 0;
    const struct judge_pair pair = {.vm = vm,
                                    .from = from->capability,
                                    .to = to->capability,
                                    .to_name = m->to,
                                    .copy_storage = m->how.storage != MIGRATE_STORAGE_NONE,
                                    .offline = m->how.mode == MIGRATE_OFFLINE,
                                    .map = m->map};
    struct err disks, ignored;
    judge_pair(&pair, note_temporary, err, &ignored);
    if (err->code == ERR_OK && v->i->permit == NULL && check_disks(v->view, m, vm, &disks) < 0)
        note_temporary(err, disks.cause, disks.msg, "");
    if (err->code == ERR_OK)
        disk_check_saving(&(struct disk_move){vm, &m->how, m->to, m->map}, to->capability, err);
    return -(int)err->code;
}

/* The destination cannot see the VMs of other hosts that use its files. */
static int check_replaced_disks(const struct drive *v, const Skein__VmDetail *vm, struct err *err)
{
    const struct plan_move *m = v->i->move;
    const struct disk_move move = {vm, &m->how, m->to, m->map};
    return shared_files_check_return(v->view, &move, err);
}

/* Returns true if the action would stop the VM or move its disks while a backup is running. */
static bool disturbs_backup(const struct drive *v, const Skein__VmDetail *vm)
{
    const struct plan_move *m = v->i->move;
    if (vm == NULL || (m->type != PLAN_COPY_STORAGE && !plan_move_stops(m)))
        return false;
    for (size_t i = 0; i < vm->n_blockers; i++)
        if (fit_blocker_code(vm->blockers[i]) == FIT_BACKUP)
            return true;
    return false;
}

/* Refuses to start a stale copy or a second writer, unless the action brings its own definition. */
static int check_definitions(const struct drive *v, struct err *err)
{
    const struct plan_move *m = v->i->move;
    const char *only;
    if (m->definition_digest != NULL)
        return 0;
    _cleanup_json_ json_t *sites = sites_read(state_settings(v->state));
    if (duplicate_vm_check_start(v->view, sites, m->uuid, err) < 0)
        return -(int)err->code;
    return duplicate_vm_find_allowed_start_host(v->view, state_ha(v->state), m->uuid, m->to, &only,
                                                err);
}

/* Refuses a start on a host that the VM has left since the plan was made. */
static int check_vm_is_defined(const struct drive *v, struct err *err)
{
    const struct plan_move *m = v->i->move;
    if (m->definition != NULL || m->definition_digest != NULL)
        return 0;
    /* The host may not have reported a VM that this plan has just brought to it. */
    FOR_EACH_ITEM_OF_SUBJECT (earlier, v->p, m)
        if (earlier != v->i && term_has_just_acted(v->s, earlier, 0))
            return 0;
    if (reports_has_vm(view_find(v->view, m->to), v->s, m->uuid, REPORTS_ANY_TIME) != TRI_NO)
        return 0;
    return err_set(err, ERR_CONFLICT, "VM %s is no longer defined on %s", m->vm, m->to);
}

/* Delays or refuses a power action that conflicts with another plan. */
static int check_other_plans(const struct drive *v, struct err *err)
{
    const struct plan_move *m = v->i->move;
    /* No plan can move a VM to a drained host, and the host is back after its wake test. */
    if (m->type == PLAN_STANDBY && work_kind_of(v->p->body) == WORK_DRILL &&
        admin_drains(state_admin(v->state), m->to) && roll_is_over(state_roll(v->state)))
        return 0;
    if (m->type == PLAN_STANDBY)
        return planning_check_standby_conflict(v->s, v->state, v->p, m->to, err);
    if (m->type == PLAN_WAKE && !plan_item_live(v->i))
        return planning_check_wake_conflict(v->state, v->p, m->to, err);
    return 0;
}

/* A wake-up without migrations is a policy's explicit request, for example to measure the air. */
static bool wakes_hot_destination(const struct drive *v)
{
    const struct plan_body *body = v->p->body;
    const char *host = v->i->move->to;
    if (v->i->move->type != PLAN_WAKE || !verdicts_avoid_hot_air(body) ||
        !voter_safety_is_in_hot_air(view_find(v->view, host)))
        return false;
    for (const struct plan_move *m = body->moves; m < body->moves + body->n_moves; m++)
        if (m->type == PLAN_MIGRATE && text_is(m->to, host))
            return true;
    return false;
}

/* The host would only heat its zone, because the migrations to it would be refused. */
static bool hot_air_allows_wake(const struct drive *v)
{
    if (v->s->now.mono < v->run->next_validation)
        return false;
    _cleanup_(fleet_model_freep) struct fleet_model *fleet =
        fleet_build(v->view, v->state, v->s, 0);
    return !fitness_has_cool_host(fleet->hosts, fleet->n_hosts) ||
           hold_back(v, RECHECK_REFUSED, "the host to wake is losing its cooling (HOT_INLET)");
}

static int check_departure(const struct drive *v, struct err *err)
{
    _cleanup_(departures_done) struct departures departures =
        departures_open(v->s, v->view, v->state);
    const char *host = v->i->move->to;
    if (work_kind_of(v->p->body) == WORK_DRILL)
        return departure_check(&departures, host, DEPARTURE_WAKE_TEST, err);
    if (work_kind_of(v->p->body) != WORK_EMERGENCY &&
        power_pause_check(v->state, v->s->now.wall, err) < 0)
        return err_wrap(err, "%s must stay up", host);
    if (departure_check(&departures, host, DEPARTURE_STANDBY, err) < 0)
        return -(int)err->code;
    /* A user may have a reason to accept an overload, such as a failure of the cooling. */
    if (work_kind_of(v->p->body) == WORK_USER)
        return 0;
    return departure_check_load(&departures, host, DEPARTURE_STANDBY, err);
}

static bool policy_and_rules_allow(const struct drive *v)
{
    enum recheck_verdict verdict;
    struct err why;
    if (!verdicts_get(v, &verdict, &why))
        return false;
    return verdict == RECHECK_ALLOWED || hold_back(v, verdict, why.msg);
}

/* A destination may have appeared while the plan waited for its approval or its migrations. */
static bool is_fallback_still_needed(const struct drive *v)
{
    struct err why;
    if (v->s->now.mono < v->run->next_validation || driver_action_busy(v) ||
        !term_knows_fleet(v->driver->term, v->s, v->view) || !verdicts_check_fallback(v, &why))
        return false;
    if (why.code != ERR_OK)
        return hold_back(v, RECHECK_REFUSED, why.msg);
    v->run->invalid_since = 0;
    return true;
}

/* The host checks the VM's tag power_policy itself, and a signed tag reaches it a moment later than
 * the leader. The wait is limited, because a host may refuse the settings for another reason. */
static bool awaits_signed_tags(const struct drive *v)
{
    const struct view_host *host = view_find(v->view, v->i->move->from);
    if (!plan_move_is_policy_power(v->p->body, v->i->move) || v->p->body->emergency)
        return false;
    if (host == NULL || host->capability == NULL || host->capability->checks == NULL)
        return false;
    if ((msec)host->capability->checks->settings_ms >=
        settings_changed_at(state_settings(v->state)))
        return false;
    msec age = v->s->now.wall - v->p->made_at;
    return age >= 0 && age < TAGS_WAIT_MS;
}

/* The VM's host may already be starting it, so its shutdown has to follow that start. */
static bool awaits_cluster_start(const struct drive *v)
{
    const Skein__VmRecord *vm = ha_vm(state_ha(v->state), v->i->move->uuid);
    return vm != NULL && state_vm_starts_with_cluster(v->state, vm);
}

static bool is_policy_shutdown(const struct drive *v)
{
    /* The admission checks whether an emergency is over. */
    return v->i->move->type == PLAN_SHUTDOWN && !v->p->body->emergency &&
           plan_move_is_policy_power(v->p->body, v->i->move);
}

static void drop_unwanted_shutdown(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    const Skein__VmDetail *vm;
    if (facts_find_vm(v->view, v->s, m, &vm) == TRI_YES &&
        vm->state == SKEIN__VM_STATE__VM_STOPPED) {
        driver_found(v, SKEIN__ACTION_STATE__ACTION_SKIPPED, ERR_OK, "the VM is already off", "");
        return;
    }
    _cleanup_(freep) char *why =
        xasprintf("policy %s no longer asks for the shutdown of %s", v->p->body->policy, m->vm);
    driver_found_cause(v, SKEIN__ACTION_STATE__ACTION_CANCELLED, ERR_CONFLICT,
                       CAUSE_NO_LONGER_VALID, why, "");
}

/* Whatever has delayed the plan, only a recent decision of its policy stops a VM. */
static bool is_shutdown_still_wanted(const struct drive *v)
{
    const char *policy = v->p->body->policy;
    const struct evaluator *e = planning_find_evaluator(v->driver->planning, policy, false);
    bool has_answered =
        e != NULL && e->answered_at != 0 && v->s->now.mono - e->answered_at < DECISION_MS;
    if (has_answered && !json_list_contains(e->stops, v->i->move->uuid)) {
        drop_unwanted_shutdown(v);
        return false;
    }
    if (has_answered || is_within(v->s->now.wall, v->p->made_at, DECISION_MS)) {
        v->run->invalid_since = 0;
        return true;
    }
    if (v->s->now.mono < v->run->next_validation || driver_action_busy(v) ||
        !term_knows_fleet(v->driver->term, v->s, v->view))
        return false;
    /* A policy that keeps failing costs the shutdown, but a slow evaluation does not. */
    bool is_evaluating = e != NULL && e->q.token != 0;
    if (!is_evaluating)
        planning_evaluate_policy_now(v->driver->planning, policy);
    _cleanup_(freep) char *why =
        xasprintf("policy %s has not confirmed the shutdown of %s", policy, v->i->move->vm);
    return hold_back(v, is_evaluating && e->q.failures == 0 ? RECHECK_WAIT : RECHECK_REFUSED, why);
}

bool driver_validate(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    struct err why;
    if (!work_of(v->p->body)->never_waits &&
        misspelt_gate_rule(state_gates(v->state), v->view, v->p->body, m, &why) < 0)
        return hold_back(v, RECHECK_WAIT, why.msg);
    if (plan_move_stops(m) && awaits_cluster_start(v))
        return hold_back(v, RECHECK_WAIT, "the cluster start is still waiting for the VM");
    if (awaits_signed_tags(v))
        return false;
    bool is_chosen_start = m->type == PLAN_START && work_kind_of(v->p->body) != WORK_RECOVERY;
    if (is_chosen_start || driver_restart_may_be_outdated(v)) {
        if (v->s->now.mono < v->run->next_validation || driver_action_busy(v))
            return false;
        if (check_vm_is_defined(v, &why) < 0 || check_definitions(v, &why) < 0)
            return hold_back_after_check(v, &why);
        if (!driver_start_check(v, &why))
            return false;
        if (why.code != ERR_OK)
            return hold_back_after_check(v, &why);
    }
    const Skein__VmDetail *vm;
    if (facts_find_vm(v->view, v->s, m, &vm) == TRI_UNKNOWN && m->type != PLAN_START)
        return await_source_report(v);
    if ((disturbs_backup(v, vm) || plan_move_is_power(m)) && driver_action_busy(v))
        return false;
    if ((disturbs_backup(v, vm) && check_jobs(v, vm, &why) < 0) || check_other_plans(v, &why) < 0)
        return hold_back_after_check(v, &why);
    if (wakes_hot_destination(v) && !hot_air_allows_wake(v))
        return false;
    if (verdicts_is_fallback(v->p->body, m) && !is_fallback_still_needed(v))
        return false;
    if (is_policy_shutdown(v) && !is_shutdown_still_wanted(v))
        return false;
    /* Waiting would not help, and a policy can plan again at once. */
    if (!plan_item_live(v->i) && !driver_action_busy(v) && check_approved_files(m, vm, &why) < 0) {
        driver_found_cause(v, SKEIN__ACTION_STATE__ACTION_CANCELLED, why.code, why.cause, why.msg,
                           "");
        return false;
    }
    if (m->type != PLAN_MIGRATE && m->type != PLAN_STANDBY) {
        v->run->invalid.code = ERR_OK;
        return true;
    }
    if (v->s->now.mono < v->run->next_validation || driver_action_busy(v) ||
        !term_knows_fleet(v->driver->term, v->s, v->view) || verdicts_are_awaited(v))
        return false;
    if (m->type == PLAN_MIGRATE &&
        (check_jobs(v, vm, &why) < 0 || check_second_copy(v, &why) < 0 ||
         check_storage(v, vm, &why) < 0 || check_replaced_disks(v, vm, &why) < 0 ||
         driver_check_link(v, vm, &why) < 0))
        return hold_back_after_check(v, &why);
    if (m->type == PLAN_MIGRATE && check_woken_destination(v, &why) < 0)
        return hold_back_after_check(v, &why);
    /* The plan must not wait for the load to fall, because it would block the relief. */
    if (m->type == PLAN_STANDBY && check_departure(v, &why) < 0)
        return hold_back(v, why.code == ERR_STALE ? RECHECK_WAIT : RECHECK_REFUSED, why.msg);
    if (m->type == PLAN_STANDBY && text_is(m->to, v->s->conf->host))
        return hold_back(v, RECHECK_WAIT, "the host is the leader, and hands over first");
    if (!policy_and_rules_allow(v))
        return false;
    v->run->invalid.code = ERR_OK;
    v->run->invalid_since = 0;
    return true;
}

int driver_validation_holds(const struct driver *driver, const struct plan *p, struct err *err)
{
    const struct plan_runs *runs = driver_find_plan_runs(driver, p->body->id);
    for (size_t i = 0; runs != NULL && i < runs->body->n_moves; i++)
        if (runs->of_action[i] != NULL && runs->of_action[i]->invalid.code != ERR_OK)
            return err_set(err, ERR_CONFLICT, "%s", runs->of_action[i]->invalid.msg);
    return 0;
}

/* ---- for the approver ---- */

json_t *driver_objections(const struct driver *driver, const struct step *s,
                          const struct view *view, const struct state *state, const struct plan *p)
{
    json_t *list = json_array();
    if (!driver->term->leads)
        return list;
    _cleanup_(freep) struct recheck_action *verdicts = verdicts_compute(driver, s, view, state, p);
    for (size_t i = 0; i < p->body->n_moves; i++) {
        struct err disks;
        const Skein__VmDetail *vm;
        facts_find_vm(view, s, &p->body->moves[i], &vm);
        if (verdicts[i].verdict == RECHECK_REFUSED)
            json_array_append_new(list, json_string(verdicts[i].message));
        else if (check_disks(view, &p->body->moves[i], vm, &disks) < 0 ||
                 check_approved_files(&p->body->moves[i], vm, &disks) < 0)
            json_array_append_new(list, json_string(disks.msg));
    }
    return list;
}
