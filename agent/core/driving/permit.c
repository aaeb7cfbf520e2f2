/* driving/permit.c - actions that wait: whether one may begin, within the limits, people's orders
 * and the gate rules, and the permit that lets it. */
#include <stdio.h>

#include "agent/core/driving/drive_pass.h"
#include "agent/core/driving/driver.h"
#include "agent/core/driving/facts.h"
#include "agent/core/driving/slots.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/ha/desired.h"
#include "agent/core/ha/restart.h"
#include "agent/core/model/concurrency.h"
#include "agent/core/model/connectivity.h"
#include "agent/core/planning/needed.h"
#include "agent/core/planning/power_log.h"
#include "planner/core/model/manager.h"

#define PERMITTED SKEIN__ACTION_STATE__ACTION_PERMITTED
#define FAILED SKEIN__ACTION_STATE__ACTION_FAILED
#define SKIPPED SKEIN__ACTION_STATE__ACTION_SKIPPED
#define CANCELLED SKEIN__ACTION_STATE__ACTION_CANCELLED

/* An agent restarts within this time. After it, work that does not need the host goes on. */
#define SHORT_PATIENCE_MS 45000
/* After a failed attempt, the manager has this time to finish with the VM or correct its records.
 */
#define MANAGER_CLEANUP_MS 60000
#define SHUTDOWN_HOST_WAIT_MS 30000 /* outlasts a restart of the agent or of libvirt */

enum vm_place driver_find_vm(const struct drive *v, const char **ret_host)
{
    const struct plan_move *m = v->i->move;
    const struct view_host *host = NULL, *from = view_find(v->view, m->from);
    const Skein__VmDetail *vm = view_vm(v->view, m->uuid, &host);
    *ret_host = vm != NULL ? host->name : "";
    if (vm != NULL && strcmp(host->name, m->from) == 0)
        return PLACE_SOURCE;
    if (reports_has_active_vm(from, v->s, m->uuid, REPORTS_ANY_TIME) == TRI_UNKNOWN)
        return PLACE_UNSURE;
    if (vm == NULL)
        return PLACE_GONE;
    return strcmp(host->name, m->to) == 0 ? PLACE_DESTINATION : PLACE_ELSEWHERE;
}

/* The inventory decides about a restart. An action that cannot start ends at once, so that the next
 * recovery plan can choose another host. */
static bool restart_is_due(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    const Skein__VmRecord *vm = ha_vm(state_ha(v->state), m->uuid);
    const struct view_host *to = view_find(v->view, m->to);
    struct err err;
    if (ha_check_start(state_ha(v->state), m->uuid, m->to, m->definition_digest, &err) < 0) {
        bool runs = vm != NULL && vm->state == HA_RECORD(RUNNING);
        driver_found(v, runs ? SKIPPED : CANCELLED, runs ? ERR_OK : err.code, err.msg, "");
        return false;
    }
    /* A leader that has started since the host failed has never had contact with it. */
    bool has_stayed_away = view_contact(to) == CONTACT_NONE && !reports_are_recent(to, v->s) &&
                           term_knows_fleet(v->driver->term, v->s, v->view);
    if (view_contact(to) != CONTACT_LOST && !has_stayed_away)
        return true;
    err_set(&err, ERR_UNAVAILABLE, "%s is unreachable", m->to);
    driver_found(v, CANCELLED, err.code, err.msg, "");
    return false;
}

/* A VM is not started while a reachable host runs it, or holds it and cannot list its VMs. */
static bool start_is_due(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    if (m->definition_digest != NULL)
        return restart_is_due(v);
    const Skein__VmRecord *record = ha_vm(state_ha(v->state), m->uuid);
    FOR_EACH_VIEW_HOST (h, v->view) {
        enum tri is_active = reports_has_active_vm(h, v->s, m->uuid, REPORTS_ANY_TIME);
        bool there = strcmp(h->name, m->to) == 0;
        bool is_other_holder = !there && record != NULL && ha_holder(record, h->name) != NULL;
        struct err why;
        if (is_active == TRI_YES)
            err_set(&why, ERR_CONFLICT, "VM %s is already active on %s", m->vm, h->name);
        else if (is_active == TRI_UNKNOWN && is_other_holder && reports_are_recent(h, v->s))
            err_set(&why, ERR_CONFLICT, "VM %s may be running on %s", m->vm, h->name);
        else
            continue;
        driver_found(v, there ? SKIPPED : CANCELLED, there ? ERR_OK : ERR_CONFLICT, why.msg, "");
        return false;
    }
    return true;
}

/* Still where the plan has it? What the view says otherwise must last before the action is
 * skipped: details arrive late. */
static bool is_in_place(const struct drive *v)
{
    const char *host;
    if (plan_move_is_power(v->i->move)) {
        bool due = driver_power_is_due(v, &host);
        if (!due && host != NULL)
            driver_found(v, SKIPPED, ERR_OK, host, "");
        return due;
    }
    if (v->i->move->type == PLAN_START)
        return start_is_due(v);
    enum vm_place place = driver_find_vm(v, &host);
    if (place == PLACE_SOURCE) {
        v->run->astray_since = 0;
        return true;
    }
    if (v->run->astray_since == 0 || v->run->astray != (int)place) {
        v->run->astray = (int)place;
        v->run->astray_since = v->s->now.mono;
    }
    bool has_lasted = v->s->now.mono - v->run->astray_since >= LEADER_PROOF_MS;
    /* A plan that has moved the VM may also have put the source into standby. */
    if (facts_vm_was_taken_to(v, host, v->p->made_at))
        place = strcmp(host, v->i->move->to) == 0 ? PLACE_DESTINATION : PLACE_ELSEWHERE;
    else if (place == PLACE_UNSURE || !has_lasted)
        return false;
    char text[HV_NAME_MAX + 64];
    if (place == PLACE_GONE)
        snprintf(text, sizeof text, "the VM is not on %s any more", v->i->move->from);
    else
        snprintf(text, sizeof text, "the VM is on %s already", host);
    /* Only a user's request depends on the destination. Other plans relieve the source. */
    bool missed = place != PLACE_DESTINATION && work_kind_of(v->p->body) == WORK_USER &&
                  v->i->move->type != PLAN_PREPARE_COPY;
    driver_found(v, missed ? FAILED : SKIPPED, place == PLACE_DESTINATION ? ERR_OK : ERR_CONFLICT,
                 text, "");
    return false;
}

/* Those who have a part in it. */
static bool hosts_reachable(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    return m->type == PLAN_WAKE
               ? driver_waker(v) != NULL
               : facts_host_is_reachable(v, m->from) && facts_host_is_reachable(v, m->to);
}

static void propose_permit(const struct drive *v)
{
    if (driver_action_busy(v))
        return;
    struct err silent;
    if (connectivity_check_destination(v->p, v->i->move, &silent) < 0) {
        driver_found(v, CANCELLED, silent.code, silent.msg, "");
        return;
    }
    const struct plan_move *m = v->i->move;
    const char *source = m->type == PLAN_WAKE ? driver_waker(v) : m->from;
    if (source == NULL)
        return;
    Skein__Permit t = SKEIN__PERMIT__INIT;
    char id[33], key[LEADER_KEY_SIZE];
    step_random_hex(v->s, id, 32);
    t.id = id;
    t.plan = v->p->body->id;
    t.digest = v->p->body->digest;
    t.action = m->id;
    t.has_term = t.has_issued_at_ms = t.has_expires_at_ms = t.has_attempt = 1;
    t.term = v->driver->term->number;
    t.issued_at_ms = (uint64_t)v->s->now.wall;
    t.expires_at_ms = (uint64_t)(v->s->now.wall + MIN(v->driver->term->conf->permit_lifetime,
                                                      (msec)STATE_PERMIT_MAX_MS));
    t.source = (char *)source;
    t.destination = m->to;
    t.attempt = (v->i->permit != NULL ? v->i->permit->attempt : 0) + 1;
    term_action_key(key, v->p->body->id, m->id);
    struct proposal *p = term_propose(v->driver->term, v->s, key, LEADER_ENTRY(PERMIT, permit, &t));
    p->permit = true;
    if (!plan_move_is_in_place(m))
        driver_validation_note_permit(v);
    /* A further permit of a live one keeps its place. */
    if (!plan_item_live(v->i) && m->type == PLAN_START)
        snprintf(p->starts_on, sizeof p->starts_on, "%s", m->to);
    if (!plan_item_live(v->i) && m->type == PLAN_MIGRATE) {
        snprintf(p->out, sizeof p->out, "%s", m->from);
        snprintf(p->in, sizeof p->in, "%s", m->to);
    }
}

/* How long one of the two hosts has been out of reach; 0: both are there. */
static msec away_for(const struct drive *v)
{
    msec now = MAX(v->s->now.mono, (msec)1);
    if (hosts_reachable(v)) {
        v->run->blocked_since = 0;
        return 0;
    }
    if (v->run->blocked_since == 0)
        v->run->blocked_since = now;
    return MAX(now - v->run->blocked_since, (msec)1);
}

/* An attempt failed in a way that may be gone by now: its time has come again. */
static bool retry_due(const struct drive *v)
{
    if (!plan_item_returned(v->i))
        return true;
    msec pause = LEADER_RETRY_MS << MIN(v->i->permit->attempt - 1, 4u);
    return !is_within(v->s->now.wall, (msec)v->i->report->ended_at_ms, pause);
}

/* A host is also gone while its hypervisor does not respond. */
static bool long_gone(const struct drive *v, const char *host, msec patience)
{
    const struct view_host *h = view_find(v->view, host);
    if (facts_hypervisor_is_down(v, host))
        return reports_get_outage_duration(h, v->s->now) >= timer_timeout(&v->s->now, patience);
    return !facts_host_is_reachable(v, host) && h != NULL &&
           view_silence(h, v->s->now) >= timer_timeout(&v->s->now, patience);
}

/* A plan waits for an unreachable host once, not once for each of its steps. */
static bool has_plan_waited(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    msec patience = timer_timeout(&v->s->now, LEADER_UNKNOWN_MS);
    return !plan_move_is_power(m) && sat_sub(v->s->now.wall, v->p->changed_at) >= patience &&
           (long_gone(v, m->from, LEADER_UNKNOWN_MS) || long_gone(v, m->to, LEADER_UNKNOWN_MS));
}

static void wait_for_hosts(const struct drive *v)
{
    if (v->run->blocked_since == 0)
        v->run->blocked_since = v->s->now.mono;
    msec waited = v->s->now.mono - v->run->blocked_since;
    if (plan_item_returned(v->i) && waited >= LEADER_RETURN_MS) {
        driver_keep_last_failure(v);
        return;
    }
    if (waited < timer_timeout(&v->s->now, LEADER_UNKNOWN_MS) && !has_plan_waited(v) &&
        (plan_move_is_power(v->i->move) || !driver_holds_up_others(v)))
        return;
    char text[2 * HV_NAME_MAX + 64];
    snprintf(text, sizeof text, "%s or %s could not be reached for too long", v->i->move->from,
             v->i->move->to);
    driver_found(v, CANCELLED, ERR_UNAVAILABLE, text, "");
}

static const char *domain_of(const struct drive *v, const char *host)
{
    const struct view_host *h = view_find(v->view, host);
    const char *domain = h != NULL ? view_get_failure_domain(h) : NULL;
    return is_nonempty(domain) ? domain : host;
}

/* Returns true if an action may depend on one of an earlier step. A VM that stays occupies its
 * host. It also counts for the rules of that host's failure domain, which the validation checks
 * if that host's last list has the VM. */
static bool may_rest_on(const struct drive *v, const struct plan_move *m,
                        const struct plan_move *earlier)
{
    if (plan_move_same_subject(earlier, m))
        return true;
    if (plan_move_is_in_place(m) || plan_move_is_in_place(earlier))
        return false;
    const Skein__VmDetail *vm;
    if (earlier->type == PLAN_MIGRATE && facts_find_vm(v->view, v->s, earlier, &vm) == TRI_NO)
        return false;
    if (strcmp(earlier->from, m->to) == 0)
        return true;
    if (strcmp(domain_of(v, earlier->from), domain_of(v, m->to)) != 0)
        return false;
    return reports_recall_vm(view_find(v->view, earlier->from), earlier->uuid, &vm) != TRI_YES;
}

/* The move of an earlier step that did not come about and that this one may rest on, or NULL. */
static const struct plan_item *rests_on(const struct drive *v)
{
    for (size_t i = 0; i < v->pass->n_failed; i++)
        if (may_rest_on(v, v->i->move, v->pass->failed[i]->move))
            return v->pass->failed[i];
    return NULL;
}

/* An open plan occupies the scope of its policy, and its permits occupy migration slots. */
static bool delays_other_work(const struct drive *v)
{
    if (work_of(v->p->body)->scope == SCOPE_HOSTS || work_of(v->p->body)->scope == SCOPE_DRAIN)
        return true;
    FOR_EACH_PLAN (other, v->state)
        if (other != v->p && other->state == SKEIN__PLAN_STATE__PLAN_ONGOING &&
            plan_item_live(v->i))
            return true;
    const struct saturation *saturation = &v->driver->planning->saturation;
    for (size_t i = 0; v->p->body->policy[0] != '\0' && i < saturation->n_hosts; i++)
        if (facts_host_is_reachable(v, saturation->hosts[i].name))
            return true;
    return false;
}

/* The policy's next plan can choose another destination. */
static bool can_be_replanned(const struct plan *p, const struct plan_item *item)
{
    bool is_necessary = p->body->policy[0] != '\0' && !work_of(p->body)->is_preference;
    return is_necessary && item->move->type == PLAN_MIGRATE && !plan_item_live(item);
}

static bool delays_later_step(const struct drive *v)
{
    const struct plan *p = v->p;
    const struct plan_move *m = v->i->move;
    for (size_t i = 0; p->state == SKEIN__PLAN_STATE__PLAN_ONGOING && i < p->body->n_moves; i++) {
        const struct plan_move *later = p->items[i].move;
        if (later->step <= m->step || plan_action_ended(plan_item_state(&p->items[i])))
            continue;
        if (!facts_host_is_reachable(v, later->from) || facts_hypervisor_is_down(v, later->from))
            continue;
        if (facts_host_is_reachable(v, later->to) && !may_rest_on(v, later, m))
            return true;
        /* Its VM can go elsewhere, but only after this action has ended. A pending action gives up
         * a lost destination by itself (wait_for_hosts()). */
        if (plan_item_live(v->i) && long_gone(v, later->to, SHORT_PATIENCE_MS) &&
            can_be_replanned(p, &p->items[i]))
            return true;
    }
    return false;
}

static bool is_total_limit_reached(const struct drive *v, const struct plan_move *waiting)
{
    const struct node_conf *conf = v->driver->term->conf;
    unsigned n = 0;
    for (struct running_cursor at = {0}; state_next_running_item(v->state, &at);)
        n += slots_is_held_by(v->driver, at.plan, at.item);
    return n >= concurrency_effective_limit(conf, conf->limit_total, &waiting->how);
}

/* Returns true if another migration between working hosts may need this one's slot. */
static bool occupies_needed_slot(const struct drive *v)
{
    const struct plan_move *own = v->i->move;
    if (!slots_is_held_by(v->driver, v->p, v->i))
        return false;
    for (struct running_cursor at = {0}; state_next_running_item(v->state, &at);) {
        const struct plan_move *m = at.item->move;
        bool waits = at.plan->state == SKEIN__PLAN_STATE__PLAN_ONGOING && m->type == PLAN_MIGRATE &&
                     plan_item_state(at.item) == SKEIN__ACTION_STATE__ACTION_PENDING;
        bool shares_host = strcmp(m->from, own->from) == 0 || strcmp(m->to, own->to) == 0;
        bool may_share_link = m->how.link_mbps > 0 && own->how.link_mbps > 0;
        if (!waits || plan_move_same_subject(m, own))
            continue;
        if (!shares_host && !may_share_link && !is_total_limit_reached(v, m))
            continue;
        if (facts_hypervisor_works(v, m->from) && facts_hypervisor_works(v, m->to))
            return true;
    }
    return false;
}

bool driver_outcome_holds_up_plan(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    /* Two working hosts settle the outcome soon, unless a user has deleted the VM. */
    const struct run *r = v->run;
    bool is_on_neither = r->from.known && !r->from.present && r->to.known && !r->to.present;
    if (facts_hypervisor_works(v, m->from) && facts_hypervisor_works(v, m->to) && !is_on_neither)
        return false;
    /* QEMU continues without the source's agent, and still uses the link. */
    if (facts_hypervisor_works(v, m->to) && v->run->to.known && v->run->to.job)
        return false;
    bool is_recent =
        is_within(v->s->now.wall, (msec)v->i->report->ended_at_ms, SHORT_PATIENCE_MS) ||
        v->s->now.mono - v->run->progress_at < SHORT_PATIENCE_MS;
    if (is_recent)
        return false;
    return delays_later_step(v) || occupies_needed_slot(v);
}

bool driver_holds_up_others(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    if (!long_gone(v, m->from, SHORT_PATIENCE_MS) && !long_gone(v, m->to, SHORT_PATIENCE_MS))
        return false;
    if (delays_later_step(v))
        return true;
    msec patience = can_be_replanned(v->p, v->i) ? SHORT_PATIENCE_MS : LEADER_HELD_UP_MS;
    if (!long_gone(v, m->from, LEADER_HELD_UP_MS) && !long_gone(v, m->to, patience))
        return false;
    return v->p->state == SKEIN__PLAN_STATE__PLAN_CANCELLING || delays_other_work(v);
}

/* By the hooks that gate rules name. */
static bool hooks_allow(const struct drive *v)
{
    struct err err;
    int rc = driver_hooks_allow(v->driver, v->s, v->view, v->state, v->p, v->i, &err);
    if (rc == -ERR_DENIED)
        driver_found(v, CANCELLED, ERR_DENIED, err.msg, "");
    return rc == 0;
}

/* What its manager is doing with the VM, and a manager that is away, are waited for; in the end
 * the manager says no by itself. */
static bool waits_for_manager(const struct drive *v)
{
    const Skein__VmDetail *vm;
    if (facts_find_vm(v->view, v->s, v->i->move, &vm) != TRI_YES)
        return false; /* the validation waits for a missing report */
    const char *last = vm->carried && vm->n_blockers > 0 ? vm->blockers[vm->n_blockers - 1] : "";
    bool is_busy = starts_with(last, MANAGER_BUSY_BLOCKER);
    msec now = v->s->now.mono;
    if (!is_busy || v->run->cleanup_by == 0)
        v->run->cleanup_by = is_busy ? now + MANAGER_CLEANUP_MS : 0;
    if (!is_busy && !starts_with(last, MANAGER_SILENT_BLOCKER))
        return false;
    if (v->run->manager_since == 0)
        v->run->manager_since = MAX(now, (msec)1);
    bool gives_up = is_busy && plan_item_returned(v->i) && now >= v->run->cleanup_by;
    if (gives_up)
        driver_keep_last_failure(v);
    return gives_up || now - v->run->manager_since < v->driver->term->conf->action_timeout;
}

/* A backup can take hours, and the policy can choose another VM only after this plan. */
static int check_relief_can_wait(const struct drive *v, struct err *err)
{
    const struct plan_move *m = v->i->move;
    if (v->run->invalid.code == ERR_OK || m->type != PLAN_MIGRATE ||
        !work_of(v->p->body)->is_preference)
        return 0;
    const Skein__VmDetail *vm;
    bool is_blocked = facts_find_vm(v->view, v->s, m, &vm) == TRI_YES && vm->n_blockers > 0;
    if (is_blocked &&
        saturation_is_confirmed(saturation_find(&v->driver->planning->saturation, m->from), v->s))
        return err_set(err, ERR_CANCELLED, "the relief of %s cannot wait: %s", m->from,
                       v->run->invalid.msg);
    return 0;
}

/* A migration waits as long for either hypervisor as for an unreachable host. */
static int check_hypervisor_can_be_awaited(const struct drive *v, struct err *err)
{
    const struct plan_move *m = v->i->move;
    if (m->type != PLAN_MIGRATE)
        return 0;
    const char *host = facts_hypervisor_is_down(v, m->from) ? m->from : m->to;
    if (!facts_hypervisor_is_down(v, host))
        return 0;
    if (!driver_holds_up_others(v) && !long_gone(v, host, LEADER_UNKNOWN_MS))
        return 0;
    return err_set(err, ERR_UNAVAILABLE, "the hypervisor of %s has not responded for too long",
                   host);
}

/* A policy makes no new plan while its plan runs. That plan therefore neither repeats another
 * plan's failed wake-up, nor waits for one that is overdue. */
static int check_wake_can_be_awaited(const struct drive *v, struct err *err)
{
    const char *host = v->i->move->to;
    if (v->i->move->type != PLAN_WAKE || v->p->body->policy[0] == '\0')
        return 0;
    if (!planning_host_is_in_standby(v->s, v->view, v->state, host))
        return 0;
    _cleanup_(power_log_done) struct power_log log;
    power_log_init(&log, v->s, v->state);
    const struct power_log_entry *entry = power_log_get(&log, host);
    /* With ERR_UNAVAILABLE, the cancellation would count as a further failure of the host. */
    if (power_log_wake_backs_off(entry, v->s))
        return err_set(err, ERR_CONFLICT, "the last wake-up of %s has failed", host);
    bool is_queued = planning_check_wake_conflict(v->state, v->p, host, &(struct err){0}) < 0;
    if (is_queued && entry->progress == WAKE_OVERDUE)
        return err_set(err, ERR_CONFLICT, "another plan has tried to wake %s for too long", host);
    return 0;
}

static int check_earlier_steps(const struct drive *v, struct err *err)
{
    const struct plan_item *earlier = rests_on(v);
    if (earlier == NULL || v->p->state == SKEIN__PLAN_STATE__PLAN_CANCELLING)
        return 0;
    if (plan_move_is_power(earlier->move))
        return err_set(err, ERR_CONFLICT, "host %s did not %s", earlier->move->vm,
                       earlier->move->type == PLAN_WAKE ? "wake" : "go to sleep");
    return err_set(err, ERR_CONFLICT, "VM %s stayed on %s", earlier->move->vm, earlier->move->from);
}

static int check_shutdown_is_current(const struct drive *v, struct err *err)
{
    const struct plan_move *m = v->i->move;
    if (!plan_move_stops(m) || !plan_move_is_policy_power(v->p->body, m))
        return 0;
    /* The policy stops no other VM while this shutdown waits, so it does not wait for its host. */
    bool has_waited = !is_within(v->s->now.wall, v->p->changed_at, SHUTDOWN_HOST_WAIT_MS);
    if (has_waited && !v->p->body->emergency && !facts_hypervisor_works(v, m->from) &&
        term_knows_fleet(v->driver->term, v->s, v->view))
        return err_set(err, ERR_CONFLICT, "%s does not respond, so the policy decides again",
                       m->from);
    const Skein__VmRecord *vm = ha_vm(state_ha(v->state), m->uuid);
    if (vm == NULL)
        return 0;
    /* The permit would replace the desired state that the cluster start needs. */
    Skein__DesiredState desired = desired_of(vm);
    if (desired.source != DECIDED_BY(CLUSTER) || (msec)desired.changed_ms <= v->p->made_at)
        return 0;
    return err_set(err, ERR_CONFLICT,
                   "VM %s has stopped with the cluster since, so the policy decides again", m->vm);
}

static void permit_if_valid(const struct drive *v)
{
    if (!hooks_allow(v))
        return;
    if (driver_validate(v)) {
        propose_permit(v);
        return;
    }
    /* Less urgent work must not take the free slot while a worker validates this migration. */
    if (v->i->move->type == PLAN_MIGRATE && v->run->invalid.code == ERR_OK)
        v->driver->slot_priority = MIN(v->driver->slot_priority, v->pass->priority);
}

void driver_drive_pending(const struct drive *v)
{
    struct admission admission;
    struct err err;
    v->run->limit = NULL;
    v->run->is_ready = false;
    if (driver_action_busy(v) || facts_cancel_if_host_is_gone(v))
        return;
    if (check_earlier_steps(v, &err) < 0 || check_relief_can_wait(v, &err) < 0 ||
        check_shutdown_is_current(v, &err) < 0) {
        driver_found(v, CANCELLED, err.code, err.msg, "");
        return;
    }
    admission_decide_action(&v->pass->arbiter, v->p, &v->pass->admission, v->i, &admission);
    if (admission.verdict == ADMISSION_CANCEL) {
        driver_found(v, CANCELLED, admission.why.code, admission.why.msg, "");
        return;
    }
    if (admission.verdict == ADMISSION_WAIT) {
        if (v->i->move->type == PLAN_MIGRATE)
            (void)is_in_place(v); /* skips the action if other work has moved the VM */
        return;
    }
    if (check_hypervisor_can_be_awaited(v, &err) < 0 || check_wake_can_be_awaited(v, &err) < 0) {
        driver_found(v, CANCELLED, err.code, err.msg, "");
        return;
    }
    if (!retry_due(v))
        return;
    if (!is_in_place(v) || !hosts_reachable(v)) {
        wait_for_hosts(v);
        return;
    }
    v->run->blocked_since = 0;
    if (waits_for_manager(v))
        return;
    v->run->limit = slots_find_limit(v);
    slots_claim_next(v, v->run->limit);
    v->run->is_ready = v->run->limit == NULL;
    if (v->run->is_ready)
        permit_if_valid(v);
    else if (v->run->invalid.code != ERR_OK) /* its cancellation must not wait for a slot */
        (void)driver_validate(v);
}

/* It did not start and cannot any more: try again, or give it up. */
void driver_retry(const struct drive *v)
{
    struct run *r = v->run;
    const struct err *why = &r->err;
    enum err_code code = why->code != ERR_OK ? why->code : ERR_TIMEOUT;
    struct err silent;
    err_set(&silent, ERR_TIMEOUT,
            "the source did not start the action; for the cause, run skein audit list on %s",
            v->i->permit != NULL ? v->i->permit->source : v->i->move->from);
    const char *text = why->code != ERR_OK ? why->msg : silent.msg;
    if (v->p->state == SKEIN__PLAN_STATE__PLAN_CANCELLING) {
        driver_found(v, CANCELLED, ERR_CANCELLED, "the plan was cancelled", "");
        return;
    }
    bool again =
        plan_item_state(v->i) == PERMITTED && !r->stop &&
        v->i->permit->attempt < (code == ERR_EXPIRED ? LEADER_ATTEMPTS_LATE : LEADER_ATTEMPTS);
    msec away = away_for(v);
    if (again && away > 0 && away < LEADER_RETURN_MS)
        return;
    if (!again || away > 0) {
        driver_found_cause(v, FAILED, code, why->cause, text,
                           "the source never started the action");
        return;
    }
    struct err outage;
    if (check_hypervisor_can_be_awaited(v, &outage) < 0) {
        driver_found(v, CANCELLED, outage.code, outage.msg, "the source never started the action");
        return;
    }
    struct admission admission;
    admission_decide_action(&v->pass->arbiter, v->p, &v->pass->admission, v->i, &admission);
    if (admission.verdict == ADMISSION_GO) {
        if (v->i->move->type != PLAN_START || start_is_due(v))
            permit_if_valid(v);
        return;
    }
    /* An action that has to wait gives its migration slot and its VM back. */
    bool waits = admission.verdict == ADMISSION_WAIT;
    driver_found(v, waits ? SKEIN__ACTION_STATE__ACTION_PENDING : CANCELLED, admission.why.code,
                 admission.why.msg, "the source never started the action");
}
