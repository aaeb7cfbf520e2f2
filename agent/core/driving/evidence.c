#include "agent/core/driving/evidence.h"

#include "agent/core/base/copy_verdict.h"
#include "agent/core/driving/facts.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/state/disk_moves.h"
#include "agent/core/state/hosts.h"

static enum tri to_tri(bool value)
{
    return value ? TRI_YES : TRI_NO;
}

static enum tri negate(enum tri value)
{
    return value == TRI_UNKNOWN ? TRI_UNKNOWN : to_tri(value == TRI_NO);
}

/* ---- the source's answers ---- */

bool evidence_source_is_silent(const struct drive *v)
{
    return v->s->now.mono - v->run->answered >= LEADER_SILENT_MS;
}

bool evidence_permit_has_expired(const struct drive *v)
{
    const struct node_conf *conf = v->driver->term->conf;
    bool is_postdated = (msec)v->i->permit->issued_at_ms > v->s->now.wall + conf->clock_skew_limit;
    /* A restart, and a permit from a clock that was ahead, are timed with the monotonic clock. */
    if (v->i->move->definition_digest != NULL || is_postdated)
        return v->s->now.mono - v->run->permit_since >= conf->permit_lifetime;
    return v->s->now.wall >= (msec)v->i->permit->expires_at_ms + conf->clock_skew_limit;
}

bool evidence_may_be_progressing(const struct drive *v)
{
    const struct run *r = v->run;
    return v->s->now.mono - r->permit_since < LEADER_HELD_UP_MS ||
           (r->progress != NULL &&
            v->s->now.mono - r->progress_at < timer_timeout(&v->s->now, LEADER_UNKNOWN_MS));
}

/* The source's report includes evidence, unlike that of a leader on the same host. */
static bool was_reported_by_source(const struct plan_item *item)
{
    return text_is(item->report->reporter, item->move->from) && is_nonempty(item->report->evidence);
}

static enum tri shows(const struct side *side, bool value)
{
    return side->known ? to_tri(value) : TRI_UNKNOWN;
}

static enum tri destination_shows_arrival(const struct run *run)
{
    const struct side *to = &run->to;
    bool runs = to->present && to->running && !to->job;
    return shows(to, runs && (to->persistent || run->transient));
}

static enum tri has_reached_power_state(const struct drive *v)
{
    int agreement = driver_power_agreement(v);
    if (agreement == LEADER_UNDECIDED)
        return TRI_UNKNOWN;
    return to_tri(agreement == (int)SKEIN__ACTION_STATE__ACTION_SUCCEEDED);
}

/* ---- the hosts' lists ---- */

/* Returns the host if it has just reported its VMs, and otherwise NULL. */
static const struct view_host *find_fresh_host(const struct drive *v, const char *name)
{
    const struct view_host *host = view_find(v->view, name);
    if (!reports_are_current(host, v->s) || !view_was_heard_within(host, v->s->now, LEADER_SEEN_MS))
        return NULL;
    return host;
}

static enum tri is_on(const struct drive *v, const char *host)
{
    msec since = plan_item_live(v->i) ? v->run->permit_since
                                      : reports_since_wall(v->s, (msec)v->i->report->ended_at_ms);
    return reports_has_vm(view_find(v->view, host), v->s, v->i->move->uuid, since);
}

static enum tri is_active_on(const struct drive *v, const char *host)
{
    return reports_has_active_vm(find_fresh_host(v, host), v->s, v->i->move->uuid,
                                 REPORTS_ANY_TIME);
}

static enum tri is_shut_off_on(const struct drive *v, const char *host)
{
    enum tri has_vm =
        reports_has_vm(find_fresh_host(v, host), v->s, v->i->move->uuid, REPORTS_ANY_TIME);
    return has_vm == TRI_YES ? negate(is_active_on(v, host)) : has_vm;
}

static enum tri runs_on(const struct drive *v, const char *host)
{
    const Skein__VmDetail *vm = NULL;
    enum tri has_vm =
        reports_find_vm(find_fresh_host(v, host), v->s, v->i->move->uuid, REPORTS_ANY_TIME, &vm);
    return has_vm == TRI_YES ? to_tri(driver_vm_is_live(vm)) : has_vm;
}

/* Returns the host that runs the VM if that is neither end of the action, and otherwise NULL. */
static const char *find_third_host(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    const struct view_host *host;
    if (view_vm(v->view, m->uuid, &host) == NULL)
        return NULL;
    if (text_is(host->name, m->from) || text_is(host->name, m->to))
        return NULL;
    return runs_on(v, host->name) == TRI_YES ? host->name : NULL;
}

void evidence_note_arrival(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    const struct view_host *to = view_find(v->view, m->to);
    const Skein__VmDetail *vm = NULL;
    if (m->type != PLAN_MIGRATE ||
        reports_find_vm(to, v->s, m->uuid, v->run->permit_since, &vm) != TRI_YES)
        return;
    if (vm->state == SKEIN__VM_STATE__VM_RUNNING && vm->persistent && !vm->carried)
        v->run->has_arrived = true;
    if (vm->state == SKEIN__VM_STATE__VM_INCOMING)
        v->run->was_incoming = true;
}

bool evidence_has_left_link(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    const Skein__VmDetail *vm = NULL;
    if (m->type != PLAN_MIGRATE || plan_item_state(v->i) != SKEIN__ACTION_STATE__ACTION_UNKNOWN)
        return false;
    if (v->run->has_arrived && !migrate_is_postcopy(m->how.mode))
        return true;
    /* Before the VM is incoming, its absence proves nothing, because its disks may go first. */
    enum tri is_there =
        reports_find_vm(view_find(v->view, m->to), v->s, m->uuid, v->run->permit_since, &vm);
    if (v->run->was_incoming && is_there == TRI_NO)
        return true;
    /* The source has said that it only waits for the outcome, so it starts no further job. */
    if (!was_reported_by_source(v->i))
        return false;
    is_there =
        reports_find_vm(view_find(v->view, m->from), v->s, m->uuid, v->run->permit_since, &vm);
    return is_there == TRI_NO;
}

static bool is_asleep(const struct drive *v, const char *host)
{
    return host_record_phase(state_power(v->state, host)) == HOST_PHASE(STANDBY);
}

static bool is_new_leader(const struct drive *v)
{
    return v->s->now.mono - v->driver->term->began < LEADER_HELD_UP_MS;
}

static enum tri is_clear(const struct drive *v, const char *host)
{
    /* Only an empty host enters standby. */
    if (is_asleep(v, host) || facts_host_is_off(v->view, v->state, host))
        return TRI_YES;
    /* A forgotten host has nothing, but a new leader may not have heard of the host yet. */
    if (view_find(v->view, host) == NULL)
        return is_new_leader(v) ? TRI_UNKNOWN : TRI_YES;
    return negate(
        reports_has_vm(find_fresh_host(v, host), v->s, v->i->move->uuid, REPORTS_ANY_TIME));
}

/* Returns true if the host has no action in progress, and has had time to report those that have
 * ended. That takes both a link and a leader, and the leader's own host has no link. */
static bool is_idle(const struct drive *v, const struct view_host *host)
{
    if (host->summary == NULL || host->summary->in_flight > 0 || is_new_leader(v))
        return false;
    return view_time_since(host, VIEW_LINK_CHANGED, v->s->now) >= LEADER_HELD_UP_MS;
}

static enum tri source_is_idle(const struct drive *v)
{
    const struct view_host *source = find_fresh_host(v, v->i->move->from);
    return source != NULL ? to_tri(is_idle(v, source)) : TRI_UNKNOWN;
}

/* A source has no record of the migration if it was reinstalled or its journal was lost. It is
 * then idle, and has not reported an intact VM on the destination although it has had time to.
 * A source in standby reports nothing either, although its last summary counts that action. */
static bool source_may_report_arrival(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    const struct view_host *source = view_find(v->view, m->from);
    const Skein__VmDetail *vm = NULL;
    if (source == NULL)
        return false;
    if (was_reported_by_source(v->i))
        return true;
    if (reports_find_vm(view_find(v->view, m->to), v->s, m->uuid, REPORTS_ANY_TIME, &vm) != TRI_YES)
        return true;
    bool is_intact =
        vm->state == SKEIN__VM_STATE__VM_RUNNING && vm->persistent && vm->n_lost_items == 0;
    bool is_finished = is_asleep(v, m->from) || is_idle(v, source);
    return !is_intact || !is_finished;
}

/* ---- the replicated state ---- */

static const struct plan *find_recovery_from(const struct drive *v, const char *host)
{
    FOR_EACH_PLAN_NEWEST_FIRST (newer, v->state) {
        if (newer == v->p)
            break;
        if (work_kind_of(newer->body) != WORK_RECOVERY)
            continue;
        FOR_EACH_ITEM_OF_SUBJECT (restart, newer, v->i->move)
            if (text_is(restart->move->previous, host))
                return newer;
    }
    return NULL;
}

static bool was_recovered_since_permit(const struct drive *v, const char *host)
{
    const struct plan *recovery = find_recovery_from(v, host);
    return recovery != NULL && v->i->permit != NULL &&
           recovery->made_at >= (msec)v->i->permit->issued_at_ms;
}

static bool was_restarted_on_third_host(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    const Skein__VmRecord *vm = ha_vm(state_ha(v->state), m->uuid);
    if (vm == NULL || text_is(vm->host, m->from) || text_is(vm->host, m->to))
        return false;
    return was_recovered_since_permit(v, m->from);
}

static bool was_migrated_by_other_plan(const struct drive *v)
{
    return v->i->permit != NULL &&
           facts_vm_was_taken_to(v, v->i->move->to, (msec)v->i->permit->issued_at_ms);
}

/* The name of a disk's copy contains the beginning of the permit's ID. */
static enum tri is_copy_in_use(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    const Skein__VmRecord *record = ha_vm(state_ha(v->state), m->uuid);
    const Skein__VmDetail *vm = NULL;
    if (v->i->permit == NULL)
        return TRI_NO;
    if (disk_move_is_recorded(v->state, v->i))
        return TRI_YES;
    enum tri is_listed =
        reports_find_vm(view_find(v->view, m->from), v->s, m->uuid, REPORTS_ANY_TIME, &vm);
    if (is_listed == TRI_UNKNOWN)
        return TRI_UNKNOWN;
    if (is_listed == TRI_NO) /* a user has migrated or deleted it */
        vm = view_vm(v->view, m->uuid, NULL);
    if (vm == NULL)
        return TRI_NO;
    if (vm->n_disks == 0) /* a simulated host lists none */
        return record != NULL && record->definition != NULL ? TRI_NO : TRI_UNKNOWN;
    _cleanup_(freep) char *name = xasprintf("%.*s", DISK_MOVE_NAME_DIGITS, v->i->permit->id);
    for (size_t i = 0; i < vm->n_disks; i++)
        if (strstr(or_empty(vm->disks[i]->path), name) != NULL)
            return TRI_YES;
    return TRI_NO;
}

/* The end of a disk move would let high availability start the VM from the old image. */
static bool restart_awaits_disk_move(const struct drive *v)
{
    const Skein__VmRecord *vm = ha_vm(state_ha(v->state), v->i->move->uuid);
    bool awaits_restart = vm != NULL && vm->protect && vm->state == HA_RECORD(INTERRUPTED);
    return awaits_restart && disk_move_check_restart(v->state, vm, &(struct err){0}) < 0;
}

static bool was_lost_awake(const struct drive *v, const char *host)
{
    const Skein__HostStatus *status = state_host_status(v->state, host);
    return status != NULL && status->phase == HOST_PHASE(UNKNOWN);
}

/* Returns the user who has cancelled the plan after its end, or NULL. */
static const char *find_late_canceller(const struct plan *p)
{
    if (!plan_state_ended(p->state) || p->n_votes == 0)
        return NULL;
    const Skein__Vote *last = p->votes[p->n_votes - 1];
    bool is_late = (msec)last->at_ms > p->changed_at;
    return is_late && text_is(last->verdict, gate_verb_name(GATE_CANCEL)) ? last->person : NULL;
}

/* ---- the decision ---- */

static enum tri gather(const void *context, enum evidence evidence)
{
    const struct drive *v = context;
    const struct plan_move *m = v->i->move;
    switch (evidence) {
    case EVIDENCE_ON_SOURCE:
        return is_on(v, m->from);
    case EVIDENCE_ON_DESTINATION:
        return is_on(v, m->to);
    case EVIDENCE_SOURCE_IS_CLEAR:
        return is_clear(v, m->from);
    case EVIDENCE_DESTINATION_IS_CLEAR:
        return is_clear(v, m->to);
    case EVIDENCE_ACTIVE_ON_SOURCE:
        return is_active_on(v, m->from);
    case EVIDENCE_SHUT_OFF_ON_SOURCE:
        return is_shut_off_on(v, m->from);
    case EVIDENCE_RUNS_ON_SOURCE:
        return runs_on(v, m->from);
    case EVIDENCE_RUNS_ON_DESTINATION:
        return runs_on(v, m->to);
    case EVIDENCE_SOURCE_IS_IDLE:
        return source_is_idle(v);
    case EVIDENCE_SOURCE_SHOWS_VM:
        return shows(&v->run->from, v->run->from.present);
    case EVIDENCE_SOURCE_SHOWS_RUNNING:
        return shows(&v->run->from, v->run->from.present && v->run->from.running);
    case EVIDENCE_SOURCE_SHOWS_JOB:
        return shows(&v->run->from, v->run->from.job);
    case EVIDENCE_DESTINATION_SHOWS_VM:
        return shows(&v->run->to, v->run->to.present);
    case EVIDENCE_DESTINATION_SHOWS_ARRIVAL:
        return destination_shows_arrival(v->run);
    case EVIDENCE_POWER_STATE_REACHED:
        return has_reached_power_state(v);
    case EVIDENCE_SOURCE_IS_OFF:
        return to_tri(facts_host_is_off(v->view, v->state, m->from));
    case EVIDENCE_DESTINATION_IS_OFF:
        return to_tri(facts_host_is_off(v->view, v->state, m->to));
    case EVIDENCE_DESTINATION_IS_REMOVED:
        return to_tri(state_host_is_removed(v->state, m->to));
    case EVIDENCE_SOURCE_RESPONDS:
        return to_tri(!evidence_source_is_silent(v));
    case EVIDENCE_SOURCE_HAS_REPORTED:
        return to_tri(was_reported_by_source(v->i));
    case EVIDENCE_SOURCE_MAY_REPORT_ARRIVAL:
        return to_tri(source_may_report_arrival(v));
    case EVIDENCE_MAY_BE_PROGRESSING:
        return to_tri(evidence_may_be_progressing(v));
    case EVIDENCE_PERMIT_HAS_EXPIRED:
        return to_tri(evidence_permit_has_expired(v));
    case EVIDENCE_HOLDS_UP_OTHERS:
        return to_tri(driver_holds_up_others(v));
    case EVIDENCE_HAS_ARRIVED:
        return to_tri(v->run->has_arrived);
    case EVIDENCE_LISTED_ANYWHERE:
        return to_tri(view_vm(v->view, m->uuid, NULL) != NULL);
    case EVIDENCE_RUNS_ON_THIRD_HOST:
        return to_tri(find_third_host(v) != NULL);
    case EVIDENCE_LEFT_BOTH_HOSTS:
        return to_tri(driver_runs_elsewhere(v->s, v->view, m) != NULL);
    case EVIDENCE_RECOVERED_FROM_SOURCE:
        return to_tri(find_recovery_from(v, m->from) != NULL);
    case EVIDENCE_RECOVERED_FROM_DESTINATION:
        return to_tri(was_recovered_since_permit(v, m->to));
    case EVIDENCE_RESTARTED_ON_THIRD_HOST:
        return to_tri(was_restarted_on_third_host(v));
    case EVIDENCE_MIGRATED_BY_OTHER_PLAN:
        return to_tri(was_migrated_by_other_plan(v));
    case EVIDENCE_COPY_IS_RECORDED:
        return to_tri(disk_move_is_recorded(v->state, v->i));
    case EVIDENCE_COPY_IS_IN_USE:
        return is_copy_in_use(v);
    case EVIDENCE_RESTART_AWAITS_DISK_MOVE:
        return to_tri(restart_awaits_disk_move(v));
    case EVIDENCE_IMAGE_IS_LOST:
        return to_tri(copy_verdict_is_loss(v->i->report->cause));
    case EVIDENCE_STANDBY_IS_ANNOUNCED:
        return to_tri(host_phase_explains_silence(host_record_phase(state_power(v->state, m->to))));
    case EVIDENCE_HOST_WAS_LOST_AWAKE:
        return to_tri(was_lost_awake(v, m->to));
    case EVIDENCE_USER_HAS_CANCELLED:
        return to_tri(find_late_canceller(v->p) != NULL);
    case EVIDENCE_IS_REQUESTED:
        return to_tri(driver_get_state_for_ended_vm(v->p) == SKEIN__ACTION_STATE__ACTION_CANCELLED);
    case EVIDENCE_IS_OFFLINE:
        return to_tri(m->how.mode == MIGRATE_OFFLINE);
    case EVIDENCE_IS_POSTCOPY:
        return to_tri(migrate_is_postcopy(m->how.mode));
    case EVIDENCE_NONE:
        break;
    }
    return TRI_UNKNOWN;
}

static enum outcome_type get_type(const struct plan_move *m)
{
    if (plan_move_is_power(m))
        return m->type == PLAN_STANDBY ? OUTCOME_STANDBY : OUTCOME_WAKE;
    if (m->type == PLAN_START)
        return m->definition_digest != NULL ? OUTCOME_RESTART : OUTCOME_START;
    if (plan_move_stops(m))
        return OUTCOME_STOP;
    if (m->type == PLAN_PREPARE_COPY)
        return OUTCOME_PREPARATION;
    return m->type == PLAN_COPY_STORAGE ? OUTCOME_DISK_MOVE : OUTCOME_MIGRATION;
}

const struct outcome *evidence_decide(const struct drive *v, enum outcome_stage stage)
{
    return outcome_decide(get_type(v->i->move), stage, gather, v);
}

static const char *get_placeholder_value(const struct drive *v, const char *placeholder)
{
    if (starts_with(placeholder, "{source}"))
        return v->i->move->from;
    if (starts_with(placeholder, "{destination}"))
        return v->i->move->to;
    if (starts_with(placeholder, "{host}"))
        return find_third_host(v);
    REQUIRE(starts_with(placeholder, "{user}"));
    return find_late_canceller(v->p);
}

void evidence_report(const struct drive *v, const struct outcome *outcome)
{
    struct buf text = {0};
    const char *rest = or_empty(outcome->message);
    for (const char *open; (open = strchr(rest, '{')) != NULL; rest = strchr(open, '}') + 1)
        buf_addf(&text, "%.*s%s", (int)(open - rest), rest, get_placeholder_value(v, open));
    buf_adds(&text, rest);
    _cleanup_(freep) char *message = buf_take(&text);
    driver_found_cause(v, outcome->state, outcome->code, or_empty(outcome->cause), message,
                       or_empty(outcome->proof));
}
