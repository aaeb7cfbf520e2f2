/* Planning handed to another voter before this host is emptied or stops: a planner that is missed
 * costs an election's timeouts, one that hands over a few milliseconds. */
#include "agent/core/fleet/reports.h"
#include "agent/core/leader/leader_priv.h"
#include "agent/core/planning/voter_safety.h"
#include "agent/core/sites/sites.h"

/* One that did not take it (it lacked entries, or was cut off) is not asked all the time. */
#define LEADER_YIELD_MS 10000
#define LEADER_YIELD_LOOK_MS 500

/* The voter that shall plan next: one that is linked, rather up than cordoned, by name. Those
 * that are emptied themselves only when any is better than none. NULL: nobody. */
static const char *find_successor(const struct leader *d, const struct view *view,
                                  const struct admin *admin, bool any)
{
    const char *found = NULL;
    Skein__HostState best = SKEIN__HOST_STATE__HOST_MAINTENANCE;
    for (size_t i = 0; i < d->conf->n_voters; i++) {
        const char *name = d->conf->voters[i];
        const struct view_host *h = view_find(view, name);
        Skein__HostState is = admin_host_state(admin, name);
        if (strcmp(name, d->conf->host) == 0 || !view_linked(h) ||
            (!any && admin_drains(admin, name)) || (found != NULL && is >= best))
            continue;
        found = name;
        best = is;
    }
    return found;
}

static void yield_to(struct step *s, const char *host, const char *reason)
{
    effect_audit(s, "planner.yielded", "{s:s, s:s}", "to", host, "reason", reason);
    effect_yield(s, host);
}

/* How far its clock is off this host's, by what it last told this planner; false: not known. */
static bool offset_of(const struct leader *d, const struct step *s, const struct view_host *h,
                      msec *ret)
{
    if (!reports_are_recent(h, s) || !h->summary->has_clock_offset_ms ||
        h->summary->planner == NULL || strcmp(h->summary->planner, d->conf->host) != 0)
        return false;
    *ret = h->summary->clock_offset_ms;
    return true;
}

/* A planner's clock is what all others' are held against: where it is off that of most voters,
 * which agree with each other, one of them shall plan. NULL: it is not. */
static const char *find_better_clock(const struct leader *d, const struct step *s,
                                     const struct view *view, const struct admin *admin)
{
    const struct node_conf *conf = d->conf;
    msec limit = conf->clock_skew_limit, off, other;
    for (size_t i = 0; i < conf->n_voters; i++) {
        const struct view_host *h = view_find(view, conf->voters[i]);
        size_t agree = 0;
        if (!offset_of(d, s, h, &off) || (off <= limit && off >= -limit) || !view_linked(h) ||
            admin_drains(admin, h->name))
            continue;
        for (size_t k = 0; k < conf->n_voters; k++)
            agree += offset_of(d, s, view_find(view, conf->voters[k]), &other) &&
                     other - off <= limit && off - other <= limit;
        if (agree > conf->n_voters / 2)
            return h->name;
    }
    return NULL;
}

/* The leader cannot replace itself as a voter, so it hands over when its site has been emptied. */
static const char *find_voter_elsewhere(const struct leader *d, const struct step *s,
                                        const struct view *view, const struct state *state)
{
    _cleanup_json_ json_t *drains = sites_drains(state, s->now.wall);
    if (!needs_site_is_vacated(d->needs, s, view, state, drains, d->conf->host))
        return NULL;
    for (size_t i = 0; i < d->conf->n_voters; i++) {
        const struct view_host *h = view_find(view, d->conf->voters[i]);
        if (view_linked(h) && sites_drain_of(drains, h->name) == NULL &&
            !admin_drains(state_admin(state), h->name))
            return h->name;
    }
    return NULL;
}

/* For the same reason, it hands over when its cooling fails. */
static const char *find_cool_voter(const struct leader *d, const struct view *view,
                                   const struct admin *admin)
{
    if (!voter_safety_loses_cooling(view_find(view, d->conf->host)))
        return NULL;
    /* A successor that is too busy to lead hands back two terms later. The next one then tries. */
    size_t first = (size_t)(d->term->number / 2);
    for (size_t i = 0; i < d->conf->n_voters; i++) {
        const struct view_host *h =
            view_find(view, d->conf->voters[(first + i) % d->conf->n_voters]);
        if (view_linked(h) && !voter_safety_is_in_hot_air(h) && !admin_drains(admin, h->name))
            return h->name;
    }
    return NULL;
}

static bool is_standby_due(const struct leader *d, const struct state *state)
{
    FOR_EACH_PLAN (p, state) {
        if (!p->body->has_standby || p->state != SKEIN__PLAN_STATE__PLAN_ONGOING)
            continue;
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++) {
            if (i->move->type != PLAN_STANDBY || strcmp(i->move->to, d->conf->host) != 0)
                continue;
            if (i->move->step == plan_step(p) && !plan_action_ended(plan_item_state(i)))
                return true;
        }
    }
    return false;
}

void leader_yield(struct leader *d, struct step *s, const struct view *view,
                  const struct state *state)
{
    const struct admin *admin = state_admin(state);
    if (s->now.mono < d->yield_at)
        return;
    const char *cool = find_cool_voter(d, view, admin);
    if (cool != NULL) {
        d->yield_at = s->now.mono + LEADER_YIELD_MS;
        yield_to(s, cool, "the cooling of this host is failing");
        return;
    }
    const char *successor = is_standby_due(d, state) ? find_successor(d, view, admin, false) : NULL;
    if (successor != NULL) {
        d->yield_at = s->now.mono + LEADER_YIELD_MS;
        yield_to(s, successor, "this host is about to enter standby");
        return;
    }
    bool drains = admin_drains(admin, d->conf->host);
    const char *to =
        drains ? find_successor(d, view, admin, false) : find_better_clock(d, s, view, admin);
    if (to == NULL && (to = find_voter_elsewhere(d, s, view, state)) != NULL)
        drains = true;
    d->yield_at = s->now.mono + (to != NULL ? LEADER_YIELD_MS : LEADER_YIELD_LOOK_MS);
    if (to != NULL)
        yield_to(s, to,
                 drains ? "this host is being drained"
                        : "this host's clock differs from those of most voters");
}

void leader_yield_vote(struct leader *d, struct step *s, const char *to)
{
    if (to == NULL || s->now.mono < d->yield_vote_at)
        return;
    d->yield_vote_at = s->now.mono + LEADER_YIELD_MS;
    yield_to(s, to, "another host takes over this host's vote, to save power");
}

void leader_resign(struct leader *d, struct step *s, const struct view *view,
                   const struct state *state)
{
    const struct admin *admin = state_admin(state);
    if (!d->term->leads)
        return;
    const char *to = find_successor(d, view, admin, false);
    if (to == NULL)
        to = find_successor(d, view, admin, true);
    if (to != NULL)
        yield_to(s, to, "this host steps down as the leader because its agent is stopping");
}
