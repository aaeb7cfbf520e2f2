/* membership.c - the progress of maintenance and of a removal, which add the host's vote and its
 * membership to its drain. */
#include "agent/core/model/fleet.h"
#include "agent/core/planning/voter_seats.h"
#include "agent/core/progress/drains.h"
#include "agent/core/state/hosts.h"

static bool has_quorum_without(const struct progress_context *c, const char *host, bool moves_votes)
{
    _cleanup_(departures_done) struct departures d = departures_open(c->s, c->view, c->state);
    const struct seat_change change = {
        .leaving = &host, .n_leaving = 1, .moves_votes = moves_votes};
    return quorum_judge(voter_seats_count(&d, &change)) == QUORUM_KEPT;
}

/* A single host leaves no cluster behind. */
static bool has_needed_vote(const struct progress_context *c, const char *host)
{
    if (!step_votes(c->s->conf, host) || view_count(c->view) == 1)
        return false;
    return !has_quorum_without(c, host, false);
}

static bool has_successor(const struct progress_context *c, const char *host)
{
    _cleanup_(departures_done) struct departures d = departures_open(c->s, c->view, c->state);
    return voter_seats_has_successor(&d, host);
}

static bool is_in_maintenance(const struct progress_context *c, const char *host)
{
    return admin_host_state(state_admin(c->state), host) == SKEIN__HOST_STATE__HOST_MAINTENANCE;
}

static void describe_handover(const char *host, struct progress *ret)
{
    progress_set(ret, PROGRESS_HANDOVER, host, "another host is taking over the vote of %s", host);
}

/* An empty host stays empty only if its other manager starts no VM there. */
static void describe_emptiness(const struct progress_context *c, const char *host,
                               struct progress *ret)
{
    const struct view_host *h = view_find(c->view, host);
    struct err why;
    progress_of_drain(c, host, ret);
    if (progress_get_state(ret) != PROGRESS_STATE_SUCCEEDED && ret->code != PROGRESS_UNCONFIRMED)
        return;
    if (reports_are_recent(h, c->s) && departure_check_manager(h, &why) < 0)
        progress_set(ret, PROGRESS_MANAGER, host, "%s", why.msg);
}

void progress_of_maintenance(const struct progress_context *c, const char *host,
                             struct progress *ret)
{
    if (!is_in_maintenance(c, host))
        progress_set(ret, PROGRESS_NOT_ORDERED, host, "%s is not in maintenance", host);
    else if (!has_needed_vote(c, host))
        describe_emptiness(c, host, ret);
    else if (has_quorum_without(c, host, true))
        describe_handover(host, ret);
    else
        progress_set(ret, PROGRESS_QUORUM, host, "the quorum needs %s", host);
}

void progress_add_maintenance_warnings(const struct progress_context *c, const char *host,
                                       json_t *list)
{
    progress_add_drain_warnings(c, host, list);
    if (has_needed_vote(c, host) && !has_quorum_without(c, host, true))
        progress_add_warning(list, PROGRESS_WARNING_NO_SUCCESSOR, host,
                             "no other host can take over as the voter, so the cluster has no "
                             "leader while %s is off; VMs keep running",
                             host);
}

void progress_of_removal(const struct progress_context *c, const char *host, struct progress *ret)
{
    const struct view_host *known = view_find(c->view, host);
    bool has_record = state_power(c->state, host) != NULL && !state_host_is_removed(c->state, host);
    bool votes = step_votes(c->s->conf, host);
    if (known == NULL && !has_record && !votes) {
        progress_set(ret, PROGRESS_DONE, host, "%s is not a member of the cluster", host);
        return;
    }
    if (!admin_drains(state_admin(c->state), host) && !state_host_is_removed(c->state, host)) {
        progress_set(ret, PROGRESS_NOT_ORDERED, host, "%s is not being removed", host);
        return;
    }
    /* The user has decided about the VMs of a dead host before its removal began. */
    if (reports_are_recent(known, c->s) && admin_drains(state_admin(c->state), host)) {
        progress_of_drain(c, host, ret);
        if (ret->code == PROGRESS_SKIPPED)
            ret->code = PROGRESS_UNMOVABLE;
        if (progress_get_state(ret) != PROGRESS_STATE_SUCCEEDED)
            return;
    }
    if (votes && is_in_maintenance(c, host) && has_successor(c, host))
        describe_handover(host, ret);
    else if (votes)
        progress_set(ret, PROGRESS_VOTER, host, "%s is still a voter", host);
    else
        progress_set(ret, PROGRESS_MEMBER, host, "%s is still a member of the cluster", host);
}
