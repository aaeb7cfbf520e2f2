/* Voters replaced: who is away for long, being emptied or has lost its store makes way for another,
 * by an entry that names the next group (group.h). What is asked for follows from voters.h. */
#include "agent/core/voters/voters.h"
#include "agent/core/ha/failures.h"
#include "agent/core/leader/leader_priv.h"
#include "agent/core/planning/departure.h"
#include "agent/core/planning/sleeping_voter.h"
#include "agent/core/planning/voter_safety.h"
#include "agent/core/planning/voter_seats.h"
#include "agent/core/sites/sites.h"
#include "agent/core/state/capacity.h"
#include "agent/core/state/hosts.h"
#include "planner/core/model/tag_values.h"
#include "planner/core/quorum.h"

#define LOOK_MS 1000
#define ANSWERS_MS 100 /* between two looks for the answers to probes */
#define AGAIN_MS 5000  /* after a change was proposed: the group may end with it */
#define HOLD_MS 50000  /* a permit delays a change for at most 45 s */
#define HOLD_AGAIN_MS 300000

/* It is heard of, knows the present group, and is the voter that it was if it is one. */
static bool is_there(const struct node_conf *conf, const struct view_host *h)
{
    if (h == NULL || h->summary == NULL || !view_reachable(h) ||
        h->summary->voters != conf->group.number)
        return false;
    const struct group_voter *v = group_find(&conf->group, h->name);
    return v == NULL || !view_lost_store(h, v);
}

/* Since when this planner knows it to be away; 0: it is there. What it heard last before tells more
 * than when this planner began. */
static msec away_since(struct leader *d, const struct step *s, const struct view_host *h,
                       const char *host)
{
    struct leader_absence *a = FIND_BY_TEXT(d->term->absences, d->term->n_absences, host, host);
    if (is_there(d->conf, h) || text_is(d->sleeping_voter, host)) {
        if (a != NULL)
            *a = d->term->absences[--d->term->n_absences];
        return 0;
    }
    if (a != NULL || d->term->n_absences == ARRAY_SIZE(d->term->absences))
        return a != NULL ? a->since : s->now.mono;
    a = &d->term->absences[d->term->n_absences++];
    bool heard = h != NULL && h->summary != NULL && !view_reachable(h);
    a->since = s->now.mono - (heard ? view_silence(h, s->now) : 0);
    snprintf(a->host, sizeof a->host, "%s", host);
    return a->since;
}

static struct voters_host describe(struct leader *d, const struct step *s, const struct view *view,
                                   const struct state *state, const struct view_host *h,
                                   const char *name)
{
    bool votes = group_find(&d->conf->group, name) != NULL;
    bool self = strcmp(name, d->conf->host) == 0;
    msec since = votes && !self ? away_since(d, s, h, name) : 0;
    struct voters_host v = {.name = name,
                            .votes = votes,
                            .self = self,
                            .there = self || is_there(d->conf, h),
                            .awake_cost = 1,
                            .away = since != 0 ? s->now.mono - since : 0};
    v.leaves = admin_host_state(state_admin(state), name) == SKEIN__HOST_STATE__HOST_MAINTENANCE;
    v.leaves = v.leaves || voter_seats_update_needs_handover(s, state, name);
    bool sleeps = text_is(d->sleeping_voter, name);
    v.there = v.there || sleeps; /* it is woken before any change */
    if (h == NULL)
        return v;
    v.domain = voter_safety_get_domain(h);
    v.loses_cooling = voter_safety_loses_cooling(h);
    v.leaves = v.leaves || v.loses_cooling;
    v.witness = h->summary != NULL && h->summary->witness;
    v.may_sleep = sleeps || !departure_host_stays_awake(state, h);
    v.awake_cost = departure_host_has_tag(state, name, departure_find_capability(view, state, name),
                                          TAG_VOTER, TAG_VOTER_PREFERRED)
                       ? 0
                       : 1;
    const Skein__HostPower *power = state_power(state, name);
    v.is_wake_tested = power != NULL && power->proof_ms != 0;
    v.fit = v.there && !sleeps && view_is_undisputed_member(h) && view_store(h) != 0 &&
            h->summary->state == SKEIN__HOST_STATE__HOST_UP && !voter_safety_is_in_hot_air(h);
    if (h->summary != NULL && h->summary->has_incarnation)
        v.settled = MAX(s->now.wall - (msec)h->summary->incarnation, (msec)0);
    return v;
}

/* Only hosts that have been in standby count, so BMCs that serve only fencing move no vote. */
static void mark_missing_bmcs(const struct view *view, const struct state *state,
                              struct voters_host *hosts, size_t n)
{
    Skein__HostPower *const *powers;
    for (size_t i = 0, n_powers = state_powers(state, &powers); i < n_powers; i++) {
        const Skein__HostPower *power = powers[i];
        const Skein__HostCapability *sleeper = departure_find_capability(view, state, power->host);
        if (power->detail == NULL || sleeper == NULL || !text_is(sleeper->power, "bmc"))
            continue;
        for (struct voters_host *h = hosts; h < hosts + n; h++) {
            if (h->lacks_bmcs)
                continue;
            const Skein__HostCapability *waker = departure_find_capability(view, state, h->name);
            h->lacks_bmcs = waker != NULL && !departure_can_wake(waker, power->host, sleeper);
        }
    }
}

static void propose_group(struct leader *d, struct step *s, const struct voter_group *next)
{
    Skein__VoterGroup *group = group_message(next);
    term_propose(d->term, s, "voters", LEADER_ENTRY(VOTERS, voters, group));
    skein__voter_group__free_unpacked(group, NULL);
    d->voters_at = s->now.mono + AGAIN_MS;
}

static bool answers(const struct leader *d, const struct view *view,
                    const struct probe_round *round, const char *host)
{
    if (text_is(host, d->conf->host))
        return true;
    return is_there(d->conf, view_find(view, host)) && probes_confirm(round, host);
}

static bool has_quorum(const struct leader *d, const struct view *view,
                       const struct probe_round *round, const struct voter_group *group,
                       const char *newcomer)
{
    struct quorum_seats seats = {0};
    for (size_t i = 0; i < group->n; i++) {
        const char *host = group->voters[i].host;
        bool is_up =
            text_is(host, newcomer) ? probes_confirm(round, host) : answers(d, view, round, host);
        seats.n[is_up ? SEAT_UP : SEAT_AWAY]++;
    }
    return quorum_judge(seats) == QUORUM_KEPT;
}

/* The new voter and a quorum of both groups must have answered since the change became due. */
static bool is_confirmed(struct leader *d, struct step *s, const struct view *view,
                         const struct voter_group *next, const char *add)
{
    const struct probe_round round =
        probes_continue_round(&d->term->probes, s, &d->voters_probed_since);
    bool is_new_voter_up = add == NULL || probes_confirm(&round, add);
    bool has_quorum_now = has_quorum(d, view, &round, &d->conf->group, NULL);
    bool has_quorum_next = has_quorum(d, view, &round, next, add);
    return is_new_voter_up && has_quorum_now && has_quorum_next;
}

static void propose(struct leader *d, struct step *s, const struct view *view, const char *add,
                    const char *remove, const char *why)
{
    struct voter_group next;
    struct err err;
    uint64_t store = add != NULL ? view_store(view_find(view, add)) : 0;
    if (group_next(&d->conf->group, add, store, remove, why, &next, &err) < 0) {
        effect_trace(s, "duty: cannot change the voter set: %s", err.msg);
        return;
    }
    if (!is_confirmed(d, s, view, &next, add)) {
        bool has_just_asked = s->now.mono - d->voters_probed_since < LOOK_MS;
        d->voters_at = s->now.mono + (has_just_asked ? ANSWERS_MS : LOOK_MS);
        return;
    }
    d->voters_probed_since = 0;
    effect_trace(s, "duty: voters: %s%s%s%s: %s", remove != NULL ? "-" : "", or_empty(remove),
                 add != NULL ? "+" : "", or_empty(add), why);
    propose_group(d, s, &next);
}

/* Seats whose store is not known (voters that were fixed, or that recovered): all at once, as soon
 * as all say theirs, and not later than when who is away would be replaced. */
static bool fill_seats(struct leader *d, struct step *s, const struct view *view)
{
    const struct voter_group *g = &d->conf->group;
    uint64_t stores[GROUP_VOTERS_MAX] = {0};
    struct voter_group next;
    struct err err;
    bool waits = false;
    for (size_t i = 0; i < g->n; i++) {
        const struct view_host *h = view_find(view, g->voters[i].host);
        bool self = strcmp(g->voters[i].host, d->conf->host) == 0;
        msec since = self ? 0 : away_since(d, s, h, g->voters[i].host);
        stores[i] = self ? d->conf->store : since == 0 ? view_store(h) : 0;
        waits = waits || (stores[i] == 0 && g->voters[i].store == 0 &&
                          (since == 0 || s->now.mono - since < d->conf->voters_patience));
    }
    if (group_fill(g, stores, &next, &err) < 0)
        return false; /* all are known */
    if (!waits)
        propose_group(d, s, &next);
    return true;
}

/* First who is there with a new store: it takes its own place. */
static bool take_back(struct leader *d, struct step *s, const struct view *view)
{
    const struct voter_group *g = &d->conf->group;
    for (size_t i = 0; i < g->n; i++) {
        const struct view_host *h = view_find(view, g->voters[i].host);
        if (strcmp(g->voters[i].host, d->conf->host) == 0 || !view_lost_store(h, &g->voters[i]))
            continue;
        propose(d, s, view, g->voters[i].host, g->voters[i].host, "it has lost its state");
        return true;
    }
    return false;
}

/* The voters cannot change while a permit is valid, which is always the case during a long drain.
 */
static void hold_permits(struct leader *d, const struct step *s)
{
    struct term *term = d->term;
    bool is_new = term->permits_held_for_group != d->conf->group.number;
    if (is_new || s->now.mono >= term->permits_held_until + HOLD_AGAIN_MS) {
        term->permits_held_for_group = d->conf->group.number;
        term->permits_held_until = s->now.mono + HOLD_MS;
    }
    if (s->now.mono < term->permits_held_until)
        d->voters_at = s->now.mono + LOOK_MS;
}

static bool protects_quorum(const struct voters_host *hosts, size_t n,
                            const struct voters_change *change)
{
    const struct voters_host *going =
        change->remove != NULL ? FIND_BY_TEXT(hosts, n, name, change->remove) : NULL;
    return going != NULL && (!going->there || going->loses_cooling);
}

static bool has_live_action(const struct state *state)
{
    for (struct running_cursor at = {0}; state_next_running_item(state, &at);)
        if (plan_item_live(at.item))
            return true;
    return false;
}

void leader_voters(struct leader *d, struct step *s, const struct view *view,
                   const struct state *state)
{
    const struct voters_conf conf = {.wanted = d->conf->voters_wanted,
                                     .patience = d->conf->voters_patience};
    const struct voter_group *g = &d->conf->group;
    struct voters_change change;
    if (g->number == 0 || s->now.mono < d->voters_at || term_is_busy(d->term, "voters"))
        return;
    d->voters_at = s->now.mono + LOOK_MS;
    const char *sleeper = sleeping_voter_find_expected(s, view, state);
    snprintf(d->sleeping_voter, sizeof d->sleeping_voter, "%s", or_empty(sleeper));
    if (fill_seats(d, s, view) || take_back(d, s, view))
        return;
    struct voters_host *hosts = xcalloc(view_count(view) + g->n, sizeof *hosts);
    size_t n = 0;
    FOR_EACH_VIEW_HOST (h, view)
        if (view_is_member(h) || group_find(g, h->name) != NULL)
            hosts[n++] = describe(d, s, view, state, h, h->name);
    for (size_t i = 0; i < g->n; i++)
        if (view_find(view, g->voters[i].host) == NULL)
            hosts[n++] = describe(d, s, view, state, NULL, g->voters[i].host);
    mark_missing_bmcs(view, state, hosts, n);
    leader_mark_unfit_leaders(d, s, view, state, hosts, n);
    _cleanup_json_ json_t *sites = sites_read(state_settings(state));
    for (size_t i = 0; i < n; i++)
        hosts[i].site = sites_find(sites, hosts[i].name, hosts[i].domain);
    _cleanup_json_ json_t *drains = sites_drains(state, s->now.wall);
    for (size_t i = 0; i < n; i++) /* the voters follow the last VM of a drained site */
        hosts[i].leaves = hosts[i].leaves ||
                          needs_site_is_vacated(d->needs, s, view, state, drains, hosts[i].name);
    bool is_changing = voters_choose(&conf, hosts, n, &change);
    const char *next_leader = is_changing ? NULL : voters_find_next_leader(&conf, hosts, n);
    d->term->voter_change_waits = sleeper != NULL && (is_changing || next_leader != NULL);
    if (sleeper == NULL && is_changing) {
        propose(d, s, view, change.add, change.remove, change.why);
        if (protects_quorum(hosts, n, &change) && has_live_action(state))
            hold_permits(d, s);
    } else if (sleeper == NULL && !has_live_action(state)) {
        leader_yield_vote(d, s, next_leader);
    }
    free(hosts);
}
