/* The leader hands over to another voter before its host is emptied or stops. A leader that is
 * missed costs an election's timeouts, and one that hands over a few milliseconds. */
#include <limits.h>

#include "agent/core/fleet/reports.h"
#include "agent/core/leader/leader_priv.h"
#include "agent/core/planning/voter_safety.h"
#include "agent/core/sites/sites.h"
#include "agent/core/voters/voters.h"

/* One that did not take it (it lacked entries, or was cut off) is not asked all the time. */
#define LEADER_YIELD_MS 10000
#define LEADER_YIELD_LOOK_MS 500

/* Why a voter should not lead. A reason with a higher bit outweighs all lower ones. */
enum reason {
    REASON_CLOCK = 1 << 0,   /* its clock differs from those of most voters */
    REASON_SITE = 1 << 1,    /* its site has been emptied */
    REASON_COOLING = 1 << 2, /* its cooling is failing */
    REASON_STANDBY = 1 << 3, /* it is about to enter standby */
    REASON_DRAIN = 1 << 4,   /* it is drained or in maintenance */
};

struct handover {
    const struct leader *d;
    const struct step *s;
    const struct view *view;
    const struct state *state;
    json_t *site_drains; /* owned */
    unsigned own;        /* the reasons of this host */
};

/* ---- the reasons ---- */

/* Gets the offset of a host's clock from this host's clock. Returns false if it is not known. */
static bool offset_of(const struct handover *x, const char *name, msec *ret)
{
    if (text_is(name, x->d->conf->host)) {
        *ret = 0;
        return true;
    }
    const struct view_host *h = view_find(x->view, name);
    if (!reports_are_recent(h, x->s) || !h->summary->has_clock_offset_ms ||
        h->summary->planner == NULL || strcmp(h->summary->planner, x->d->conf->host) != 0)
        return false;
    *ret = h->summary->clock_offset_ms;
    return true;
}

static bool do_clocks_agree(const struct handover *x, msec a, msec b)
{
    return a - b <= x->d->conf->clock_skew_limit && b - a <= x->d->conf->clock_skew_limit;
}

static bool is_majority_clock(const struct handover *x, msec offset)
{
    const struct node_conf *conf = x->d->conf;
    size_t n = 0;
    for (size_t i = 0; i < conf->n_voters; i++) {
        msec other;
        n += offset_of(x, conf->voters[i], &other) && do_clocks_agree(x, offset, other);
    }
    return n > conf->n_voters / 2;
}

/* Returns true if most voters agree with the clock of `other`, and the clock of `name` does not. */
static bool has_better_clock(const struct handover *x, const char *other, const char *name)
{
    msec own, offset;
    if (!offset_of(x, name, &own) || !offset_of(x, other, &offset))
        return false;
    return !do_clocks_agree(x, own, offset) && is_majority_clock(x, offset);
}

static bool has_wrong_clock(const struct handover *x, const char *name)
{
    for (size_t i = 0; i < x->d->conf->n_voters; i++)
        if (has_better_clock(x, x->d->conf->voters[i], name))
            return true;
    return false;
}

static bool is_standby_due(const struct state *state, const char *name)
{
    FOR_EACH_PLAN (p, state) {
        if (!p->body->has_standby || p->state != SKEIN__PLAN_STATE__PLAN_ONGOING)
            continue;
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++) {
            if (i->move->type != PLAN_STANDBY || strcmp(i->move->to, name) != 0)
                continue;
            if (i->move->step == plan_step(p) && !plan_action_ended(plan_item_state(i)))
                return true;
        }
    }
    return false;
}

static unsigned list_reasons(const struct handover *x, const char *name)
{
    unsigned reasons = 0;
    if (has_wrong_clock(x, name))
        reasons |= REASON_CLOCK;
    if (needs_site_is_vacated(x->d->needs, x->s, x->view, x->state, x->site_drains, name))
        reasons |= REASON_SITE;
    if (voter_safety_loses_cooling(view_find(x->view, name)))
        reasons |= REASON_COOLING;
    if (is_standby_due(x->state, name))
        reasons |= REASON_STANDBY;
    if (admin_drains(state_admin(x->state), name))
        reasons |= REASON_DRAIN;
    return reasons;
}

static struct handover handover_open(const struct leader *d, const struct step *s,
                                     const struct view *view, const struct state *state)
{
    struct handover x = {d, s, view, state, sites_drains(state, s->now.wall), 0};
    x.own = list_reasons(&x, d->conf->host);
    return x;
}

static void handover_done(struct handover *x)
{
    json_decref(x->site_drains);
}

/* ---- the successor ---- */

/* A successor must be free of the reason for the handover, and better placed to lead on the whole.
 * Two voters with different reasons would otherwise hand over to each other forever. */
static bool may_succeed(const struct handover *x, const char *name, unsigned reason)
{
    if (text_is(name, x->d->conf->host) || !view_linked(view_find(x->view, name)))
        return false;
    unsigned reasons = list_reasons(x, name);
    return (reasons & reason) == 0 && reasons < x->own;
}

/* Prefers a voter that is up to a cordoned one, and then goes by name. Returns NULL if none may. */
static const char *find_successor(const struct handover *x, unsigned reason)
{
    const char *found = NULL;
    Skein__HostState best = SKEIN__HOST_STATE__HOST_MAINTENANCE;
    for (size_t i = 0; i < x->d->conf->n_voters; i++) {
        const char *name = x->d->conf->voters[i];
        Skein__HostState is = admin_host_state(state_admin(x->state), name);
        if (!may_succeed(x, name, reason) || (found != NULL && is >= best))
            continue;
        found = name;
        best = is;
    }
    return found;
}

/* The clocks of all other hosts are compared with the leader's. */
static const char *find_better_clock(const struct handover *x)
{
    const struct node_conf *conf = x->d->conf;
    for (size_t i = 0; i < conf->n_voters; i++)
        if (has_better_clock(x, conf->voters[i], conf->host) &&
            may_succeed(x, conf->voters[i], REASON_CLOCK))
            return conf->voters[i];
    return NULL;
}

/* The leader cannot replace itself as a voter, so it hands over when its site has been emptied. */
static const char *find_voter_elsewhere(const struct handover *x)
{
    const struct node_conf *conf = x->d->conf;
    for (size_t i = 0; i < conf->n_voters; i++)
        if (sites_drain_of(x->site_drains, conf->voters[i]) == NULL &&
            may_succeed(x, conf->voters[i], REASON_SITE))
            return conf->voters[i];
    return NULL;
}

/* For the same reason, it hands over when its cooling fails. */
static const char *find_cool_voter(const struct handover *x)
{
    const struct node_conf *conf = x->d->conf;
    /* A successor that is too busy to lead hands back two terms later. The next one then tries. */
    size_t first = (size_t)(x->d->term->number / 2);
    for (size_t i = 0; i < conf->n_voters; i++) {
        const char *name = conf->voters[(first + i) % conf->n_voters];
        if (may_succeed(x, name, REASON_COOLING | REASON_DRAIN) &&
            !voter_safety_is_in_hot_air(view_find(x->view, name)))
            return name;
    }
    return NULL;
}

static const char *find_successor_for(const struct handover *x, enum reason reason)
{
    switch (reason) {
    case REASON_CLOCK:
        return find_better_clock(x);
    case REASON_SITE:
        return find_voter_elsewhere(x);
    case REASON_COOLING:
        return find_cool_voter(x);
    case REASON_STANDBY:
    case REASON_DRAIN:
        return find_successor(x, reason | REASON_DRAIN);
    }
    return NULL;
}

/* ---- the handover ---- */

static void yield_to(struct step *s, const char *host, const char *reason)
{
    effect_audit(s, "planner.yielded", "{s:s, s:s}", "to", host, "reason", reason);
    effect_yield(s, host);
}

void leader_yield(struct leader *d, struct step *s, const struct view *view,
                  const struct state *state)
{
    /* Cooling comes first, because it is the most particular about the successor. */
    static const struct {
        enum reason reason;
        const char *text;
    } reasons[] = {
        {REASON_COOLING, "the cooling of this host is failing"},
        {REASON_STANDBY, "this host is about to enter standby"},
        {REASON_DRAIN, "this host is being drained"},
        {REASON_CLOCK, "this host's clock differs from those of most voters"},
        {REASON_SITE, "this host is being drained"},
    };

    if (s->now.mono < d->yield_at)
        return;
    d->yield_at = s->now.mono + LEADER_YIELD_LOOK_MS;
    _cleanup_(handover_done) struct handover x = handover_open(d, s, view, state);
    for (size_t i = 0; i < ARRAY_SIZE(reasons); i++) {
        const char *to =
            x.own & reasons[i].reason ? find_successor_for(&x, reasons[i].reason) : NULL;
        if (to == NULL)
            continue;
        d->yield_at = s->now.mono + LEADER_YIELD_MS;
        yield_to(s, to, reasons[i].text);
        return;
    }
}

void leader_mark_unfit_leaders(const struct leader *d, const struct step *s,
                               const struct view *view, const struct state *state,
                               struct voters_host *hosts, size_t n)
{
    _cleanup_(handover_done) struct handover x = handover_open(d, s, view, state);
    for (struct voters_host *h = hosts; h < hosts + n; h++)
        h->should_not_lead = h->votes && list_reasons(&x, h->name) != 0;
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
    if (!d->term->leads)
        return;
    _cleanup_(handover_done) struct handover x = handover_open(d, s, view, state);
    x.own = UINT_MAX; /* any successor is better than none */
    const char *to = find_successor(&x, REASON_DRAIN);
    if (to == NULL)
        to = find_successor(&x, 0);
    if (to != NULL)
        yield_to(s, to, "this host steps down as the leader because its agent is stopping");
}
