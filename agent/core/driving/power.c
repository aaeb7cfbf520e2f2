/* driving/power.c - standby and wake, where the planner treats them differently from moves: who
 * acts, what is seen of it. A host that sleeps says nothing: that it told so before, and is silent
 * since, is all there is to see. */

#include "agent/core/driving/driver.h"
#include "agent/core/driving/wake_proof.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/planning/departure.h"
#include "agent/core/planning/needed.h"

#define SUCCEEDED SKEIN__ACTION_STATE__ACTION_SUCCEEDED
#define FAILED SKEIN__ACTION_STATE__ACTION_FAILED

const char *driver_actor(const struct plan_item *i)
{
    if (i->move->type != PLAN_WAKE)
        return i->move->from;
    return i->permit != NULL ? i->permit->source : NULL;
}

const Skein__HostCapability *driver_sleeper(const struct drive *v)
{
    return departure_find_capability(v->view, v->state, v->i->move->to);
}

static bool can_wake(const struct drive *v, const char *host)
{
    const struct view_host *h = view_find(v->view, host);
    const Skein__HostCapability *c = h != NULL ? h->capability : NULL, *to = driver_sleeper(v);
    bool here = view_reachable(h) && reports_are_recent(h, v->s) &&
                h->summary->state != SKEIN__HOST_STATE__HOST_STANDBY;
    if (!here || c == NULL || c->power == NULL || strcmp(host, v->i->move->to) == 0)
        return false;
    return departure_can_wake(c, v->i->move->to, to);
}

/* Returns the first host after this one, in cyclic order, that can send the wake command. */
static const char *find_next_waker(const struct drive *v, const char *after)
{
    const char *first = NULL;
    FOR_EACH_VIEW_HOST (host, v->view) {
        if (!can_wake(v, host->name))
            continue;
        if (strcmp(host->name, after) > 0)
            return host->name;
        if (first == NULL)
            first = host->name;
    }
    return first;
}

const char *driver_waker(const struct drive *v)
{
    const char *before = driver_actor(v->i);
    /* The attempt may have failed only because that host cannot reach the BMC. */
    if (before != NULL && plan_item_returned(v->i))
        return find_next_waker(v, before);
    if (before != NULL && can_wake(v, before))
        return before;
    if (can_wake(v, v->driver->term->conf->host))
        return v->driver->term->conf->host;
    return find_next_waker(v, "");
}

static bool is_agent_up(const struct drive *v)
{
    const struct view_host *h = view_find(v->view, v->i->move->to);
    return reports_are_recent(h, v->s) && h->summary->state != SKEIN__HOST_STATE__HOST_STANDBY;
}

static bool has_woken(const struct drive *v, msec since)
{
    return reports_is_awake(view_find(v->view, v->i->move->to), v->s, since);
}

bool driver_power_is_due(const struct drive *v, const char **ret_why)
{
    if (v->i->move->type == PLAN_STANDBY) {
        *ret_why = "the host is already in standby";
        return !planning_host_is_in_standby(v->s, v->view, v->state, v->i->move->to);
    }
    /* The host may have failed since a report that is older than the plan's last change. */
    bool is_confirmed = has_woken(v, reports_since_wall(v->s, v->p->changed_at));
    *ret_why = is_confirmed ? "the host is already awake" : NULL;
    return !has_woken(v, REPORTS_ANY_TIME);
}

int driver_power_agreement(const struct drive *v)
{
    bool standby = v->i->move->type == PLAN_STANDBY;
    const struct view_host *h = view_find(v->view, v->i->move->to);
    /* A leader that started after the announcement has only the host's record. */
    bool has_left = view_contact(h) == CONTACT_LOST || view_contact(h) == CONTACT_NONE;
    bool silent = v->s->now.mono - v->run->answered >= LEADER_RESEND_MS * 2;
    if (standby && silent && has_left &&
        planning_host_is_in_standby(v->s, v->view, v->state, v->i->move->to))
        return (int)SUCCEEDED;
    if (!standby && has_woken(v, v->run->permit_since))
        return (int)SUCCEEDED;
    /* The waker has no record of the action, so only another attempt can wake the host. */
    bool has_expired =
        v->s->now.mono - v->run->permit_since >= v->driver->term->conf->permit_lifetime;
    if (!standby && v->run->lost && has_expired)
        return (int)FAILED;
    return standby && v->run->lost && is_agent_up(v) ? (int)FAILED : LEADER_UNDECIDED;
}
