#include "agent/core/planning/sleeping_voter.h"

#include "agent/core/execution/voter_wake.h"
#include "agent/core/model/fleet.h"
#include "agent/core/orders/freeze.h"
#include "agent/core/permits/standby_approval.h"
#include "agent/core/planning/needed.h"
#include "agent/core/planning/sleeping_reserve.h"
#include "agent/core/state/hosts.h"
#include "planner/core/constraints/sleeping_reserve.h"
#include "proto/base/texts.h"

const char *sleeping_voter_find(const struct step *s, const struct view *view,
                                const struct state *state)
{
    for (size_t i = 0; i < s->conf->n_voters; i++) {
        const char *name = s->conf->voters[i];
        if (!text_is(name, s->conf->host) && planning_host_is_in_standby(s, view, state, name))
            return name;
    }
    return NULL;
}

static bool has_wake_failed(const struct state *state, const char *host)
{
    const Skein__HostPower *power = state_power(state, host);
    return power != NULL && power->wake_failures != NULL;
}

const char *sleeping_voter_find_expected(const struct step *s, const struct view *view,
                                         const struct state *state)
{
    const char *host = sleeping_voter_find(s, view, state);
    if (host == NULL || has_wake_failed(state, host))
        return NULL;
    const struct plan *wake = state_find_wake_plan(state, host);
    if (wake != NULL && plan_state_running(wake->state))
        return host;
    return state_check_unasked_wake(state, host, &(struct err){0}) == 0 ? host : NULL;
}

/* ---- the conditions ---- */

/* A definite obstacle outranks a check that is still running. */
static int check_all_voters_can_wake(const struct departures *d, const char *host, struct err *err)
{
    const struct node_conf *conf = d->step->conf;
    int result = 0;
    for (size_t i = 0; i < conf->n_voters; i++) {
        if (text_is(conf->voters[i], host))
            continue;
        struct err why;
        int rc = sleeping_reserve_check_waker(d, conf->voters[i], host, &why);
        if (rc < 0) {
            *err = why;
            result = rc;
        }
        if (rc < 0 && rc != -ERR_STALE)
            break;
    }
    return result;
}

static int check_no_planned_work(const struct departures *d, const char *host, struct err *err)
{
    const struct node_conf *conf = d->step->conf;
    if (conf->n_voters % 2 == 0)
        return err_set(err, ERR_UNAVAILABLE, "the voters are changing");
    if (!roll_is_over(state_roll(d->state)))
        return err_set(err, ERR_UNAVAILABLE, "a rolling update is in progress");
    for (size_t i = 0; i < conf->n_voters; i++) {
        const char *name = conf->voters[i];
        if (!text_is(name, host) && admin_drains(state_admin(d->state), name))
            return err_set(err, ERR_UNAVAILABLE, "voter %s is drained or in maintenance", name);
    }
    return 0;
}

/* The plan of a wake test wakes the host although it is drained. */
static int check_wake_is_allowed(const struct departures *d, const char *host,
                                 enum departure_kind kind, struct err *err)
{
    if (kind != DEPARTURE_WAKE_TEST && state_check_unasked_wake(d->state, host, err) < 0)
        return -(int)err->code;
    return standby_approval_check_rules(d->step, err);
}

int sleeping_voter_check_conditions(const struct departures *d, const char *host,
                                    enum departure_kind kind, struct err *err)
{
    if (d->step->conf->n_voters < SLEEPING_RESERVE_VOTERS)
        return err_set(err, ERR_CONFLICT, SLEEPING_RESERVE_FEW_VOTERS);
    if (check_no_planned_work(d, host, err) < 0 || check_wake_is_allowed(d, host, kind, err) < 0)
        return -(int)err->code;
    return check_all_voters_can_wake(d, host, err);
}

int sleeping_voter_check_wake_path(const struct departures *d, const char *host, struct err *err)
{
    if (has_wake_failed(d->state, host))
        return err_set(err, ERR_CONFLICT, "its last wake-up has failed");
    if (voter_wake_check_allowed(d->step, d->state, host, err) < 0 ||
        voter_wake_check_approval_is_stored(d->step, d->view, host, err) < 0)
        return -(int)err->code;
    return check_all_voters_can_wake(d, host, err);
}

int sleeping_voter_check_may_stay(const struct departures *d, const char *host, struct err *err)
{
    if (!fleet_reserve_may_sleep(d->state, d->step->conf))
        return err_set(err, ERR_CONFLICT, "no active policy has reserve=standby");
    if (check_no_planned_work(d, host, err) < 0)
        return -(int)err->code;
    return sleeping_voter_check_wake_path(d, host, err);
}
