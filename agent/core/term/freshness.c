/* freshness.c - whether the hosts' reports are recent and complete enough for a decision. */
#include "agent/core/arbiter/arbiter.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/term/term.h"

bool term_time_known(const struct term *term, const struct step *s)
{
    return !term->conf->simulated || s->now.clock.speed_milli != 0;
}

bool term_data_fresh(const struct term *term, const struct step *s, const struct view *view,
                     const struct state *state, size_t *ret_fresh, size_t *ret_all)
{
    size_t fresh = 0, sleep = 0, absent = 0;
    FOR_EACH_VIEW_HOST (h, view) {
        fresh += h->detail_mono != 0 && h->detail_mono >= term->trusted_since &&
                 view_fresh(h, s->now, term->conf->stale_after);
        bool sleeps = snapshot_sleeps(h, state, s);
        sleep += sleeps;
        /* Known from an earlier life alone: those that stay away must not stop all planning. */
        absent += !sleeps && !h->member && !h->linked && h->summary == NULL;
    }
    *ret_fresh = fresh;
    *ret_all = MAX(view_count(view) - sleep - absent, term->conf->n_voters);
    return 2 * fresh > *ret_all;
}

bool term_is_recent(const struct step *s, msec wall, msec world_time)
{
    msec world = hv_clock_at(&s->now.clock, wall);
    return is_within(moment_world(&s->now), world, world_time) ||
           is_within(s->now.wall, wall, LEADER_SEEN_MS);
}

/* An agent can win an election before gossip has told it which hosts are up. */
static bool may_be_up(const struct view_host *host, const struct step *s)
{
    msec uptime = sat_sub(s->now.wall, sat_signed(s->conf->incarnation));
    return view_reachable(host) || (!host->member && uptime < LEADER_FIRST_REPORTS_MS);
}

bool term_knows_fleet(const struct term *term, const struct step *s, const struct view *view)
{
    if (!term_time_known(term, s))
        return false;
    if (s->now.mono - term->began >= LEADER_FIRST_REPORTS_MS)
        return true;
    FOR_EACH_VIEW_HOST (h, view)
        if (!h->own && may_be_up(h, s) && !term_has_report(term, h))
            return false;
    return true;
}

bool term_has_report(const struct term *term, const struct view_host *host)
{
    return host != NULL && host->detail_mono != 0 && host->detail_mono >= term->trusted_since;
}

bool term_has_just_migrated(const struct step *s, const struct plan_item *item)
{
    return plan_item_state(item) == SKEIN__ACTION_STATE__ACTION_SUCCEEDED &&
           item->move->type == PLAN_MIGRATE &&
           is_within(s->now.wall, (msec)item->report->ended_at_ms, LEADER_SEEN_MS);
}

const struct plan_move *term_find_unreported_migration(const struct step *s,
                                                       const struct view *view,
                                                       const struct state *state)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, state)
        for (size_t k = 0; k < p->body->n_moves; k++) {
            const struct plan_item *item = &p->items[k];
            if (term_has_just_migrated(s, item) && view_vm(view, item->move->uuid, NULL) == NULL)
                return item->move;
        }
    return NULL;
}
