/* freshness.c - whether the hosts' reports are recent and complete enough for a decision. */
#include "agent/core/arbiter/arbiter.h"

#include "agent/core/fleet/reports.h"
#include "agent/core/state/hosts.h"
#include "agent/core/term/term.h"

bool term_time_known(const struct term *term, const struct step *s)
{
    return !term->conf->simulated || s->now.clock.speed_milli != 0;
}

bool term_is_recent(const struct step *s, msec wall, msec world_time)
{
    msec world = hv_clock_at(&s->now.clock, wall);
    return is_within(moment_world(&s->now), world, world_time) ||
           is_within(s->now.wall, wall, LEADER_SEEN_MS);
}

bool term_has_just_acted(const struct step *s, const struct plan_item *item, msec world_time)
{
    return item->permit != NULL && item->report != NULL &&
           term_is_recent(s, (msec)item->report->ended_at_ms, world_time);
}

/* Returns true if a new leader can expect the host's first list of VMs within seconds. */
static bool is_awaited(const struct view_host *host, const struct step *s)
{
    enum host_condition condition = reports_judge(host, NULL, s);
    if (condition == CONDITION_CURRENT || condition == CONDITION_HYPERVISOR_SILENT)
        return false;
    if (view_reachable(host))
        return !reports_has_valid_list(host);

    /* An agent can win an election before gossip has told it which hosts are up. */
    msec uptime = sat_sub(s->now.wall, sat_signed(s->conf->incarnation));
    return view_contact(host) == CONTACT_NONE && uptime < LEADER_FIRST_REPORTS_MS;
}

bool term_knows_fleet(const struct term *term, const struct step *s, const struct view *view)
{
    if (!term_time_known(term, s))
        return false;
    if (s->now.mono - term->began >= LEADER_FIRST_REPORTS_MS)
        return true;
    FOR_EACH_VIEW_HOST (h, view)
        if (is_awaited(h, s))
            return false;
    return true;
}

/* A leader whose agent has just started knows a failed host only from its record. The view gets the
 * host, and the model its VMs, when that record is corrected (leader/host_records.c). */
static const char *find_unseen_host(const struct term *term, const struct step *s,
                                    const struct view *view, const struct state *state)
{
    if (s->now.mono - term->began >= LEADER_UNSEEN_MS + LEADER_SEEN_MS)
        return NULL;
    Skein__HostPower *const *records;
    for (size_t i = 0, n = state_powers(state, &records); i < n; i++)
        if (host_record_phase(records[i]) == HOST_PHASE(ON) &&
            view_find(view, records[i]->host) == NULL)
            return records[i]->host;
    return NULL;
}

int term_check_can_plan(const struct term *term, const struct step *s, const struct view *view,
                        const struct state *state, struct err *err)
{
    if (!term_time_known(term, s))
        return err_set(err, ERR_UNAVAILABLE, "the simulation's clock is not known yet");
    if (!term_knows_fleet(term, s, view))
        return err_set(err, ERR_UNAVAILABLE,
                       "the new leader is waiting for the first reports of the hosts");
    const char *unseen = find_unseen_host(term, s, view, state);
    if (unseen != NULL)
        return err_set(err, ERR_UNAVAILABLE, "the new leader is waiting for the first report of %s",
                       unseen);
    return 0;
}

bool term_has_just_succeeded(const struct step *s, const struct plan_item *item)
{
    return plan_item_state(item) == SKEIN__ACTION_STATE__ACTION_SUCCEEDED &&
           is_within(s->now.wall, (msec)item->report->ended_at_ms, LEADER_SEEN_MS);
}

bool term_has_just_migrated(const struct step *s, const struct plan_item *item)
{
    return item->move->type == PLAN_MIGRATE && term_has_just_succeeded(s, item);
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
