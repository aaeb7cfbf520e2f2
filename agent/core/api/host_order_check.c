#include "agent/core/api/host_order_check.h"

#include "agent/core/fleet/reports.h"
#include "agent/core/planning/sleeping_voter.h"
#include "agent/core/planning/voter_seats.h"
#include "agent/core/state/hosts.h"
#include "agent/core/term/term.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"

/* ---- maintenance, after which a host may be powered off at once ---- */

static int refuse_silent_host(enum err_code code, const char *host, const char *condition,
                              struct err *err)
{
    return err_set(err, code,
                   "%s %s, so VMs may be running on it; start its agent and libvirt, or check that "
                   "it is off or empty, and use --force",
                   host, condition);
}

static int check_host_is_seen(const struct api_context *c, const struct probe_round *answers,
                              const char *host, struct err *err)
{
    const struct view_host *h = view_find(c->view, host);
    enum host_condition condition = reports_judge_by_name(c->view, c->state, c->step, host);
    if (condition == CONDITION_ASLEEP || condition == CONDITION_OFF)
        return 0;
    if (h != NULL && h->summary != NULL && h->summary->witness)
        return 0;
    if (!reports_hypervisor_works(h, c->step))
        return refuse_silent_host(ERR_CONFLICT, host, reports_describe(condition), err);
    if (!probes_confirm(answers, host))
        return refuse_silent_host(ERR_STALE, host, "does not answer", err);
    return 0;
}

/* Nothing powers on a host in maintenance, not even to restore the quorum. */
static int check_sleeper_is_spare(const struct departures *d, const struct seat_change *change,
                                  struct err *err)
{
    const char *sleeper = sleeping_voter_find(d->step, d->view, d->state);
    if (sleeper == NULL || !texts_contain_n(change->leaving, change->n_leaving, sleeper))
        return 0;
    if (quorum_survives_failure(voter_seats_count(d, change)))
        return 0;
    return err_set(err, ERR_CONFLICT,
                   "voter %s is in standby, and maintenance would keep it off when the quorum "
                   "needs it; first run: %s, or use --force",
                   sleeper, SHELL("skein host wake --wait %s", sleeper));
}

/* Returns NULL if the order takes no running voter away. */
static const char *find_running_voter(const struct departures *d, const struct seat_change *change)
{
    for (size_t i = 0; i < change->n_leaving; i++) {
        const char *host = change->leaving[i];
        if (step_votes(d->step->conf, host) &&
            reports_are_recent(view_find(d->view, host), d->step))
            return host;
    }
    return NULL;
}

static int check_quorum_remains(const struct departures *d, struct seat_change change,
                                struct err *err)
{
    const char *voter = find_running_voter(d, &change);
    if (voter == NULL || view_count(d->view) == 1) /* a single host leaves no cluster behind */
        return 0;
    enum quorum_verdict as_now = quorum_judge(voter_seats_count(d, &change));
    if (as_now == QUORUM_KEPT)
        return 0;
    /* The votes do not move while a voter sleeps. */
    if (as_now == QUORUM_AFTER_WAKE)
        return err_set(err, ERR_CONFLICT,
                       "voter %s is in standby, so the quorum needs %s; first run: %s",
                       sleeping_voter_find(d->step, d->view, d->state), voter,
                       SHELL("skein drain --wait %s", voter));

    change.moves_votes = true;
    enum quorum_verdict after_handover = quorum_judge(voter_seats_count(d, &change));
    if (after_handover == QUORUM_KEPT)
        return 0;
    bool may_pass = as_now == QUORUM_UNCONFIRMED || after_handover == QUORUM_UNCONFIRMED;
    _cleanup_(freep) char *absent = voter_seats_describe_absent(d, &change);
    return err_set(
        err, may_pass ? ERR_STALE : ERR_CONFLICT,
        "the quorum needs %s: %s, and no other host can take over the vote; first bring "
        "another host into service (switch it on, wake it or restore it), or use --force "
        "to do without a quorum while %s is off",
        voter, absent, voter);
}

/* A host that is off already takes nothing more away. */
static int check_nothing_depends_on(struct departures *d, const struct seat_change *change,
                                    struct err *err)
{
    struct err why;
    for (size_t i = 0; i < change->n_leaving; i++)
        departures_add(d, change->leaving[i]);
    for (size_t i = 0; i < change->n_leaving; i++) {
        const char *host = change->leaving[i];
        if (reports_are_recent(view_find(d->view, host), d->step) &&
            departure_check(d, host, DEPARTURE_MAINTENANCE, &why) < 0)
            return err_set(err, ERR_CONFLICT, "%s; to go ahead anyway, use --force", why.msg);
    }
    return 0;
}

static int check_maintenance(const struct api_context *c, const struct admin_command *order,
                             msec since, struct err *err)
{
    const struct probe_round answers = {&leader_get_term(c->duty)->probes, c->step, since};
    const char *hosts[ADMIN_COMMAND_HOSTS];
    struct seat_change change = {.leaving = hosts};
    int rc = 0;
    for (size_t i = 0; i < order->n_hosts; i++) {
        const char *host = order->hosts[i];
        /* The voters refuse a repetition, and scripts rely on that error. */
        if (admin_host_state(state_admin(c->state), host) == SKEIN__HOST_STATE__HOST_MAINTENANCE)
            return 0;
        hosts[change.n_leaving++] = host;
    }
    /* All hosts are asked at once, so a missing answer does not end the loop. */
    for (size_t i = 0; i < order->n_hosts && rc != -ERR_CONFLICT; i++)
        if (check_host_is_seen(c, &answers, hosts[i], err) < 0)
            rc = -(int)err->code;
    if (rc < 0)
        return rc;

    _cleanup_(departures_done) struct departures d = departures_open(c->step, c->view, c->state);
    if (check_sleeper_is_spare(&d, &change, err) < 0)
        return -(int)err->code;
    change.answers = &answers;
    if (check_quorum_remains(&d, change, err) < 0)
        return -(int)err->code;
    return check_nothing_depends_on(&d, &change, err);
}

/* ---- the return to service ---- */

bool api_host_update_has_failed(const struct state *state, const char *host)
{
    const Skein__RollHost *h = roll_host(state_roll(state), host);
    const Skein__HostAdmin *order = admin_host(state_admin(state), host);
    if (order != NULL && order->update_has_failed)
        return true;
    if (h != NULL && h->stage == ROLL_STAGE(DRAINS))
        return false;
    if (h != NULL && h->stage == ROLL_STAGE(WORKS))
        return h->failed;
    /* Cluster version 0.7 stores no mark. A rolling update gives every other host back. */
    return order != NULL && text_is(order->vote->verdict, roll_verb_name(ROLL_START));
}

static int check_no_update_is_unfinished(const struct api_context *c,
                                         const struct admin_command *order, struct err *err)
{
    for (size_t i = 0; i < order->n_hosts; i++) {
        const char *host = order->hosts[i];
        bool has_failed = api_host_update_has_failed(c->state, host);
        _cleanup_(freep) char *failure = xasprintf("the update of %s has failed, and ", host);
        /* A host that is off runs no script, but may have been only partly updated. */
        if (state_roll_script_may_run(c->state, host))
            return err_set(
                err, ERR_CONFLICT,
                "%sthe script of a rolling update may still be running on %s, or was interrupted "
                "(see skein roll show); wait for the update, or check the host, and run: %s",
                has_failed ? failure : "", host, SHELL("skein restore --force %s", host));
        if (has_failed)
            return err_set(err, ERR_CONFLICT,
                           "the update of %s has failed (see skein roll show); unless it was "
                           "cancelled, repeat it with skein roll resume, or check that the host is "
                           "fit for VMs, and run: %s",
                           host, SHELL("skein restore --force %s", host));
    }
    return 0;
}

int api_check_host_order(const struct api_context *c, const struct admin_command *order, msec since,
                         struct err *err)
{
    if (order->verb == ADMIN_MAINTENANCE)
        return check_maintenance(c, order, since, err);
    if (order->verb == ADMIN_RESTORE || order->verb == ADMIN_UNCORDON)
        return check_no_update_is_unfinished(c, order, err);
    return 0;
}
