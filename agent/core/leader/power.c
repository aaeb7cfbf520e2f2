/* leader/power.c - standby and wake, where the planner treats them differently from moves: who
 * acts, what is seen of it. A host that sleeps says nothing: that it told so before, and is silent
 * since, is all there is to see. */

#include "agent/core/leader/leader_priv.h"
#include "agent/core/leader/needed.h"

#define SUCCEEDED SKEIN__ACTION_STATE__ACTION_SUCCEEDED
#define FAILED SKEIN__ACTION_STATE__ACTION_FAILED

const char *leader_actor(const struct plan_item *i)
{
    if (i->move->type != PLAN_WAKE)
        return i->move->from;
    return i->permit != NULL ? i->permit->source : NULL;
}

const Skein__HostCapability *leader_sleeper(const struct drive *v)
{
    const struct view_host *h = view_find(v->view, v->i->move->to);
    const Skein__HostPower *p = state_power(v->state, v->i->move->to);
    if (h != NULL && h->capability != NULL)
        return h->capability;
    return p != NULL && p->detail != NULL ? p->detail->capability : NULL;
}

/* By its means: a command reaches any host, a packet those of its own segment whose card is known.
 */
static bool can_wake(const struct drive *v, const char *host)
{
    const struct view_host *h = view_find(v->view, host);
    const Skein__HostCapability *c = h != NULL ? h->capability : NULL, *to = leader_sleeper(v);
    bool here = h != NULL && (strcmp(host, v->d->conf->host) == 0 || view_reachable(h)) &&
                view_fresh(h, v->s->now, v->d->conf->stale_after) && h->summary != NULL &&
                h->summary->state != SKEIN__HOST_STATE__HOST_STANDBY;
    if (!here || c == NULL || c->power == NULL || strcmp(host, v->i->move->to) == 0)
        return false;
    if (strcmp(c->power, "command") == 0)
        return true;
    return strcmp(c->power, "suspend") == 0 && to != NULL && to->wake_mac != NULL &&
           is_nonempty(c->segment) && text_is(c->segment, to->segment);
}

const char *leader_waker(const struct drive *v)
{
    const char *before = leader_actor(v->i);
    if (before != NULL && can_wake(v, before))
        return before;
    if (can_wake(v, v->d->conf->host))
        return v->d->conf->host;
    FOR_EACH_VIEW_HOST (host, v->view)
        if (can_wake(v, host->name))
            return host->name;
    return NULL;
}

static bool is_awake(const struct drive *v)
{
    const struct view_host *h = view_find(v->view, v->i->move->to);
    return h != NULL && h->summary != NULL && !h->gone &&
           view_fresh(h, v->s->now, v->d->conf->stale_after) &&
           h->summary->state != SKEIN__HOST_STATE__HOST_STANDBY;
}

bool leader_power_is_due(const struct drive *v, const char **ret_why)
{
    bool standby = v->i->move->type == PLAN_STANDBY;
    *ret_why = standby ? "the host is already in standby" : "the host is already awake";
    return standby ? !leader_host_is_in_standby(v->s, v->view, v->state, v->i->move->to)
                   : !is_awake(v);
}

int leader_power_agreement(const struct drive *v)
{
    bool standby = v->i->move->type == PLAN_STANDBY;
    const struct view_host *h = view_find(v->view, v->i->move->to);
    bool told =
        h != NULL && h->summary != NULL && h->summary->state == SKEIN__HOST_STATE__HOST_STANDBY;
    bool silent = v->s->now.mono - v->run->answered >= LEADER_RESEND_MS * 2;
    if (standby && told && silent && h->gone)
        return (int)SUCCEEDED;
    if (!standby && is_awake(v))
        return (int)SUCCEEDED;
    return standby && v->run->lost && is_awake(v) ? (int)FAILED : LEADER_UNDECIDED;
}
