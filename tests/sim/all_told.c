/* all_told.c - checks T16 and T17: "succeeded" implies the effect on the machines, and work that
 * waits for a minute names a true cause.
 *
 * The leader is asked directly in every step. That takes no simulated time, so the answer and the
 * machines are compared at one instant, and the checks do not change the course of a seed. */
#include "tests/sim/all_told.h"

#include "agent/core/leader/leader_progress.h"
#include "agent/core/node_priv.h"
#include "agent/core/progress/drains.h"
#include "agent/core/state/timeline.h"
#include "proto/json_write.h"

struct judgement {
    struct sim *s;
    struct progress_context c;
    const struct leader *leader;
    json_t *before, *now; /* what is remembered of each piece of work, by its name */
};

/* Returns the simulated time of an event in the replicated state. */
static msec to_sim_time(const struct sim *s, uint64_t wall)
{
    return (msec)wall - SIM_WALL - s->skipped;
}

static bool has_run_since(const struct sim *s, int vm, int host, msec since)
{
    for (int i = 0; i < s->n_hosts; i++)
        if ((host < 0 || i == host) &&
            (ha_running_on(s, vm) == i || s->all->vms[vm].ran_at[i] >= since))
            return true;
    return false;
}

/* skein ha acknowledge --host deletes the VM's record (docs/how-to/drain-host.md). */
static bool is_gone(const struct sim *s, int vm)
{
    const struct all_vm *v = &s->all->vms[vm];
    return v->is_deleted || (v->is_given_up && ha_vm(state_ha(s->witness), s->uuids[vm]) == NULL);
}

/* Returns a number that changes whenever the work completes a step. */
static json_int_t count_steps(const struct sim *s, const struct told_work *work)
{
    const Skein__Roll *roll = state_roll(s->witness);
    json_int_t n = 0;
    if (work->plan != NULL) {
        n = work->plan->made_at;
        for (size_t i = 0; i < work->plan->body->n_moves; i++)
            n += plan_action_ended(plan_item_state(&work->plan->items[i]));
    } else if (work->host >= 0) {
        n = all_count_vms(s, work->host);
    } else if (text_is(work->kind, "roll")) {
        for (size_t i = 0; i < roll->n_hosts; i++)
            n += roll->hosts[i]->stage;
    }
    return n;
}

/* Checks the cause, and returns the memory of the work for this step. */
static json_t *watch(struct judgement *j, const char *kind, const char *name, int host,
                     const struct progress *progress)
{
    struct sim *s = j->s;
    _cleanup_(freep) char *key = xasprintf("%s %s", kind, name);
    _cleanup_json_ json_t *told = progress_to_json(progress);
    const json_t *before = json_object_get(j->before, key);
    json_t *memory = json_put_object(j->now, key);
    json_object_set(memory, "before", json_object_get(before, "noted"));
    json_object_set(memory, "code", json_at(told, "code"));
    if (!json_equal(json_at(before, "code"), json_at(told, "code")))
        SIM_TRACE(s, "progress of %s: %s: %s", key, text_of(told, "code"), progress->message);

    enum progress_state state = progress_get_state(progress);
    if (state == PROGRESS_STATE_SUCCEEDED || state == PROGRESS_STATE_FAILED)
        return memory;
    const struct told_work work = {
        kind, host, progress->plan[0] != '\0' ? state_plan(s->witness, progress->plan) : NULL};
    bool names_unknown_plan = progress->plan[0] != '\0' && work.plan == NULL;
    bool is_false =
        all_has_stable_leader(s) && (names_unknown_plan || !all_is_true_cause(s, &work, progress));
    /* Work that makes progress passes through many short waits. */
    json_int_t n_steps = count_steps(s, &work);
    msec false_ms = 0;
    if (json_integer_at_path(before, "steps") == n_steps)
        false_ms = json_integer_at_path(before, "false_ms");
    bool has_lasted = all_watch(&false_ms, is_false, ALL_STEP_MS, ALL_MINUTE_MS);
    json_put_integer(memory, "false_ms", false_ms);
    json_put_integer(memory, "steps", n_steps);
    json_put_string(memory, "message", progress->message);
    all_require(s, T_CAUSE, !has_lasted, "the %s has named no true cause for a minute: %s: %s", key,
                text_of(told, "code"), progress->message);
    return memory;
}

/* ---- drains ---- */

/* No leader can know of a VM that has started since the host's last report. */
static bool could_be_known(const struct sim *s, int vm, int host, const Skein__HostAdmin *order,
                           const struct progress *progress)
{
    msec started_at = s->all->vms[vm].ran_at[host];
    if (s->all->hosts[host].well_at - started_at >= ALL_NOTICED_MS)
        return true;
    /* Only "assumed" may rest on a report from before the order. */
    return progress->code != PROGRESS_ASSUMED &&
           started_at < to_sim_time(s, order->since_ms) - ALL_STEP_MS;
}

static void check_voters_are_awake(struct judgement *j, int host)
{
    struct sim *s = j->s;
    _cleanup_json_ json_t *warnings = json_array();
    progress_add_drain_warnings(&j->c, s->hosts[host].name, warnings);
    if (!all_is_voter(s, host) || json_find_object_by_string(warnings, "code", "voter-asleep"))
        return;
    int sleeper = s->all->sleeping_voter;
    if (sleeper < 0 || sleeper == host || !all_is_voter(s, sleeper) || !all_has_stable_leader(s))
        return;
    bool has_slept_long = s->now - s->all->hosts[sleeper].well_at > ALL_NOTICED_MS;
    all_require(s, T_SUCCESS, !s->hosts[sleeper].asleep || !has_slept_long,
                "the drain of the voter %s has succeeded while the voter %s is in standby",
                s->hosts[host].name, s->hosts[sleeper].name);
}

/* A user who powers off all drained hosts must have been warned if that ends the quorum. */
static void check_quorum_remains(struct judgement *j, int host)
{
    struct sim *s = j->s;
    int n_voters = 0, n_remaining = 0;
    for (int i = 0; i < s->n_hosts; i++) {
        bool is_drained = admin_drains(state_admin(j->c.state), s->hosts[i].name);
        bool votes = step_votes(j->c.s->conf, s->hosts[i].name);
        n_voters += votes;
        n_remaining += votes && !is_drained;
    }
    if (n_voters < 3 || !step_votes(j->c.s->conf, s->hosts[host].name) ||
        !all_is_powered(s, host) || n_remaining > n_voters / 2)
        return;
    _cleanup_json_ json_t *warnings = json_array();
    progress_add_drain_warnings(&j->c, s->hosts[host].name, warnings);
    all_require(s, T_SUCCESS, json_find_object_by_string(warnings, "code", "quorum") != NULL,
                "%s is drained without a warning, although the quorum needs it",
                s->hosts[host].name);
}

/* A user who skips the host or cancels the stopped update has decided about its program. */
static void check_update_has_ended(struct sim *s, int host, const struct progress *progress)
{
    const Skein__Roll *roll = state_roll(s->witness);
    const struct all_host *h = &s->all->hosts[host];
    if (roll == NULL || !text_is(h->updated, roll->id) || !all_is_powered(s, host) ||
        roll_host(roll, s->hosts[host].name)->stage == ROLL_STAGE(LEFT))
        return;
    all_require(s, T_SUCCESS, s->now >= h->update_ends_at, "%s while its update program runs",
                progress->message);
}

static void check_drain(struct judgement *j, int host, const Skein__HostAdmin *order)
{
    struct sim *s = j->s;
    struct progress progress;
    progress_of_drain(&j->c, order->host, &progress);
    watch(j, "drain", order->host, host, &progress);
    if (progress_get_state(&progress) != PROGRESS_STATE_SUCCEEDED)
        return;
    for (int vm = 0; vm < s->n_vms; vm++) {
        const struct migration *m = &s->migrations[vm];
        /* The leader learns of a virsh migration from the destination's report. */
        bool is_unreported = m->by_hand && s->now - m->began < ALL_NOTICED_MS;
        bool arrives = m->active && !m->aborted && !is_unreported && m->to == host;
        all_require(s, T_SUCCESS, !arrives, "%s while %s migrates to it", progress.message,
                    s->vm_names[vm]);
        if (ha_running_on(s, vm) != host || !could_be_known(s, vm, host, order, &progress))
            continue;
        /* docs/how-to/drain-host.md: a user has declared that the VM is down. */
        if (s->all->vms[vm].is_given_up && !all_is_well(s, host))
            continue;
        const char *own = admin_fallback_of(order, s->uuids[vm]);
        bool is_skipped = progress.code == PROGRESS_SKIPPED &&
                          text_is(own != NULL ? own : order->fallback, "skip");
        all_require(s, T_SUCCESS, is_skipped, "%s while %s runs on it", progress.message,
                    s->vm_names[vm]);
    }
    check_voters_are_awake(j, host);
    check_quorum_remains(j, host);
    check_update_has_ended(s, host, &progress);
}

/* ---- restores ---- */

/* Returns {"since", "returns": [VM], "starts": [VM]} for the VMs that a restore still owes. */
static json_t *list_owed_vms(const struct sim *s, int host, const Skein__HostAdmin *order)
{
    json_t *returns = json_array(), *starts = json_array();
    for (int vm = 0; vm < s->n_vms; vm++) {
        if (order != NULL &&
            FIND_POINTER_BY_TEXT(order->departures, order->n_departures, uuid, s->uuids[vm]))
            json_array_append_new(returns, json_integer(vm));
        if (s->all->vms[vm].drain_stop == DRAIN_STOP_DONE && s->all->vms[vm].drained_host == host)
            json_array_append_new(starts, json_integer(vm));
    }
    return json_pack("{s:I, s:o, s:o}", "since", (json_int_t)s->now, "returns", returns, "starts",
                     starts);
}

/* A shut-off VM returns in an offline migration. */
static bool is_shut_off_on(const struct sim *s, int vm, int host)
{
    const Skein__VmRecord *record = ha_vm(state_ha(s->witness), s->uuids[vm]);
    if (ha_running_on(s, vm) >= 0 || !s->doms[host][vm].present)
        return false;
    for (int i = 0; i < s->n_hosts; i++)
        if (i != host && s->doms[i][vm].present) /* one of the two is a leftover */
            return record != NULL && text_is(record->host, s->hosts[host].name);
    return true;
}

static void check_holds(struct sim *s, const Skein__HostAdmin *order,
                        const struct progress *progress)
{
    bool has_hold = false;
    for (size_t i = 0; i < order->n_departures; i++)
        has_hold = has_hold || all_may_be_held(s, sim_vm_index(s, order->departures[i]->uuid));
    all_require(s, T_SUCCESS, has_hold, "%s, but no such VM is held", progress->message);
}

static bool was_reopened_since(const struct sim *s, int host, msec since)
{
    Skein__TimelineRecord *const *records;
    for (size_t i = timeline_records(state_timeline(s->witness), &records); i-- > 0;)
        if (text_is(records[i]->host, s->hosts[host].name) &&
            list_has_word("restore uncordon", ' ', records[i]->event))
            return to_sim_time(s, records[i]->at_ms) >= since;
    return false;
}

static void check_restore(struct judgement *j, int host, const Skein__HostAdmin *order)
{
    struct sim *s = j->s;
    struct progress progress;
    progress_of_restore(&j->c, s->hosts[host].name, &progress);
    json_t *memory = watch(j, "restore", s->hosts[host].name, host, &progress);
    if (progress.code == PROGRESS_HELD && all_has_stable_leader(s))
        check_holds(s, order, &progress);
    if (progress.code != PROGRESS_DONE) {
        json_object_set_new(memory, "noted", list_owed_vms(s, host, order));
        return;
    }
    const json_t *owed = json_at(memory, "before");
    msec since = json_integer_at_path(owed, "since");
    if (owed == NULL)
        return;
    /* docs/how-to/drain-host.md: --no-return and an uncordon leave the VMs on their new hosts. */
    if (was_reopened_since(s, host, since - ALL_STEP_MS))
        return;
    since = MIN(since, s->all->hosts[host].well_at) - ALL_NOTICED_MS; /* a result can be late */
    JSON_EACH (item, json_at(owed, "returns")) {
        int vm = (int)json_integer_value(item);
        bool is_back = has_run_since(s, vm, host, since) || is_shut_off_on(s, vm, host);
        all_require(s, T_SUCCESS, is_back || is_gone(s, vm), "%s, but %s has not returned",
                    progress.message, s->vm_names[vm]);
    }
    JSON_EACH (item, json_at(owed, "starts")) {
        int vm = (int)json_integer_value(item);
        bool has_started = has_run_since(s, vm, -1, s->now - ALL_NOTICED_MS);
        all_require(s, T_SUCCESS, has_started || is_gone(s, vm), "%s, but %s has not started",
                    progress.message, s->vm_names[vm]);
    }
}

/* ---- wake-ups and removals ---- */

static void check_host(struct judgement *j, int host)
{
    struct sim *s = j->s;
    const char *name = s->hosts[host].name;
    const struct all_host *h = &s->all->hosts[host];
    const Skein__HostAdmin *order = admin_host(state_admin(j->c.state), name);
    struct progress progress;
    if (admin_drains(state_admin(j->c.state), name))
        check_drain(j, host, order);
    else if (order == NULL || order->state == SKEIN__HOST_STATE__HOST_UP)
        check_restore(j, host, order);

    /* A host that has just failed is still reported as awake. */
    progress_of_wake(&j->c, name, &progress);
    if (progress.code == PROGRESS_DONE && s->hosts[host].libvirt_down_until > s->now)
        all_require(s, T_SUCCESS, s->now - h->ready_at <= ALL_NOTICED_MS,
                    "%s, but its hypervisor does not work", progress.message);

    progress_of_removal(&j->c, name, &progress);
    if (progress.code == PROGRESS_DONE && all_has_stable_leader(s) && all_is_well(s, host))
        all_require(s, T_SUCCESS, all_is_removed(s, host), "%s, but it has not been removed",
                    progress.message);
}

/* ---- plans ---- */

static void check_plan(struct judgement *j, const struct plan *p)
{
    struct sim *s = j->s;
    struct progress progress;
    if (plan_state_ended(p->state) && all_wall(s) - p->changed_at > ALL_NOTICED_MS)
        return;
    progress_of_plan(&j->c, p, &progress);
    watch(j, "plan", p->body->id, -1, &progress);
    if (progress.code != PROGRESS_DONE)
        return;
    msec since = to_sim_time(s, (uint64_t)p->made_at) - ALL_NOTICED_MS;
    for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++) {
        const struct plan_move *m = i->move;
        if (m->type != PLAN_MIGRATE || plan_item_state(i) == ALL_ACTION(SKIPPED))
            continue;
        int vm = sim_vm_index(s, m->uuid), host = sim_host_index(s, m->to);
        bool is_defined = m->how.mode == MIGRATE_OFFLINE && s->doms[host][vm].present;
        bool is_there = is_defined || has_run_since(s, vm, host, since);
        all_require(s, T_SUCCESS, is_there, "%s, but %s has not run on %s", progress.message, m->vm,
                    m->to);
    }
}

/* ---- the whole cluster ---- */

/* The cause of a stop can end while the update stays stopped, so it is judged when it is new. */
static void check_roll_stop(struct judgement *j, const Skein__Roll *roll,
                            const struct progress *progress)
{
    struct sim *s = j->s;
    msec hindered_at = json_integer_at_path(j->before, "hindered_at");
    if (progress->code != PROGRESS_ROLL_STOPPED && !roll_is_over(roll) && all_roll_is_hindered(s))
        hindered_at = s->now;
    json_put_integer(j->now, "hindered_at", hindered_at);
    if (progress->code != PROGRESS_ROLL_STOPPED || state_roll(s->witness)->state != roll->state)
        return;
    /* A cancellation changes the time of a stopped update again. */
    json_put_flag(j->now, "is_stop_judged", true);
    if (json_path_is_true(j->before, "is_stop_judged"))
        return;
    if (s->now - to_sim_time(s, roll->changed_ms) <= 2 * ALL_STEP_MS)
        all_require(s, T_CAUSE, all_is_true_roll_stop(s, hindered_at), "%s, which is not true",
                    progress->message);
}

static void check_roll(struct judgement *j)
{
    struct sim *s = j->s;
    const Skein__Roll *roll = state_roll(j->c.state);
    struct progress progress;
    leader_get_roll_progress(j->leader, &j->c, &progress);
    json_t *memory = watch(j, "roll", roll != NULL ? roll->id : "", -1, &progress);
    json_put_flag(memory, "noted", progress.code == PROGRESS_DONE);
    check_roll_stop(j, roll, &progress);
    if (roll == NULL || progress.code != PROGRESS_DONE || !json_is_false(json_at(memory, "before")))
        return;
    for (size_t i = 0; i < roll->n_hosts; i++) {
        const char *name = roll->hosts[i]->host;
        bool is_updated = text_is(s->all->hosts[sim_host_index(s, name)].updated, roll->id);
        all_require(s, T_SUCCESS, is_updated || roll->hosts[i]->stage == ROLL_STAGE(SKIPPED),
                    "%s, but %s has not run its program", progress.message, name);
    }
}

static void check_shutdown(struct judgement *j)
{
    struct sim *s = j->s;
    const Skein__ClusterPower *power = state_get_cluster_shutdown_or_start(j->c.state);
    struct progress progress;
    leader_get_shutdown_progress(j->leader, &j->c, &progress);
    json_t *memory = watch(j, "shutdown", "of the cluster", -1, &progress);
    json_put_flag(memory, "noted", progress.code == PROGRESS_DONE);
    if (progress.code != PROGRESS_DONE || !json_is_false(json_at(memory, "before")))
        return;
    for (int vm = 0; vm < s->n_vms; vm++) {
        int host = ha_running_on(s, vm);
        /* A user or a host's boot may start a VM again. */
        bool has_kept_running =
            host >= 0 && s->all->vms[vm].ran_at[host] < to_sim_time(s, power->vote->at_ms);
        all_require(s, T_SUCCESS, !has_kept_running, "%s, but %s runs", progress.message,
                    s->vm_names[vm]);
    }
}

static void check_no_vm_is_paused(struct sim *s, const struct progress *progress)
{
    for (int vm = 0; vm < s->n_vms; vm++)
        for (int host = 0; host < s->n_hosts; host++) {
            const struct dom *dom = &s->doms[host][vm];
            msec paused_at = s->all->vms[vm].ran_at[host];
            if (!dom->present || dom->state != SKEIN__VM_STATE__VM_PAUSED ||
                ha_running_on(s, vm) >= 0 || !all_is_well(s, host))
                continue;
            all_require(s, T_SUCCESS, paused_at == 0 || s->now - paused_at < ALL_NOTICED_MS,
                        "%s, but %s is paused", progress->message, s->vm_names[vm]);
        }
}

static void check_start(struct judgement *j)
{
    struct sim *s = j->s;
    struct progress progress;
    leader_get_start_progress(j->leader, &j->c, &progress);
    bool has_started = state_get_cluster_shutdown_or_start(j->c.state) == NULL;
    if (has_started && json_object_get(j->before, "start of the cluster") == NULL)
        return; /* no user waits for it */
    if (progress.code == PROGRESS_INCOMPLETE)
        return;
    if (progress.code == PROGRESS_DONE) {
        check_no_vm_is_paused(s, &progress);
        const json_t *noted = json_at(json_object_get(j->before, "start of the cluster"), "noted");
        JSON_EACH (item, json_at(noted, "vms")) {
            int vm = (int)json_integer_value(item);
            const struct all_vm *v = &s->all->vms[vm];
            bool is_excused = v->is_deleted || v->is_given_up || s->ha->vms[vm].shut_down;
            all_require(s, T_SUCCESS,
                        is_excused ||
                            has_run_since(s, vm, -1, json_integer_at_path(noted, "since")),
                        "%s, but %s has not run again", progress.message, s->vm_names[vm]);
        }
        return;
    }
    json_t *memory = watch(j, "start", "of the cluster", -1, &progress);
    if (!state_cluster_is_shut_down(j->c.state)) {
        json_object_set(memory, "noted", json_at(memory, "before"));
        return;
    }
    json_t *parked = json_array();
    for (int vm = 0; vm < s->n_vms; vm++)
        if (s->all->vms[vm].is_parked)
            json_array_append_new(parked, json_integer(vm));
    json_object_set_new(memory, "noted",
                        json_pack("{s:I, s:o}", "since", (json_int_t)s->now, "vms", parked));
}

void all_check_told(struct sim *s)
{
    if (s->agreement.leader < 0 || s->hosts[s->agreement.leader].node == NULL)
        return;
    struct sim_host *host = &s->hosts[s->agreement.leader];
    const struct node *node = host->node;
    if (!leader_leads(node->duty) || !agent_reachable(s, host->index, host->index))
        return;
    const struct step step = {.now = agent_time(s, host), .conf = node->conf};
    struct judgement j = {s,
                          leader_get_progress_context(node->duty, &step, node->view, node->state),
                          node->duty, s->all->told, json_object()};
    for (int i = 0; i < s->n_hosts; i++)
        check_host(&j, i);
    FOR_EACH_PLAN (p, node->state)
        check_plan(&j, p);
    check_roll(&j);
    check_shutdown(&j);
    check_start(&j);
    json_decref(j.before);
    s->all->told = j.now;
}
