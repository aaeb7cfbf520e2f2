/* returns.c - states the need to migrate drained VMs back to each restored host. */
#include "agent/core/needs/needs.h"

static bool touches(const struct plan *p, const char *host)
{
    for (size_t i = 0; i < p->body->n_moves; i++)
        if (strcmp(p->body->moves[i].from, host) == 0 || strcmp(p->body->moves[i].to, host) == 0)
            return true;
    return false;
}

/* Is there a plan already that brings VMs home to this host? Or did one that touches it end just
 * now, so that hosts have yet to tell where their VMs are? */
static bool returning(const struct step *s, const struct state *state, const char *host)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, state) {
        bool ended = plan_state_ended(p->state);
        bool lately = ended && is_within(s->now.wall, p->changed_at, LEADER_SEEN_MS);
        bool waits = !ended && work_kind_of(p->body) == WORK_RESTORE;
        if ((lately || waits) && touches(p, host))
            return true;
    }
    return false;
}

/* Builds the request that migrates the drained VMs back to this host. If they need several plans,
 * the list begins at a random VM, so that VMs that cannot return do not block the others. */
static json_t *return_request(struct step *s, const Skein__HostAdmin *home)
{
    json_t *moves = json_array();
    size_t n = home->n_departures, first = n > PLAN_RETURN_MOVES_MAX ? step_random(s) % n : 0;
    for (size_t i = 0; i < n && i < PLAN_RETURN_MOVES_MAX; i++)
        json_array_append_new(moves,
                              json_pack("{s:s, s:s}", "vm", home->departures[(first + i) % n]->uuid,
                                        "to", home->host));
    return json_pack("{s:s, s:s, s:o, s:o*}", "kind", "moves", "class", "restore", "moves", moves,
                     "reason",
                     json_sprintf("%s was restored by %s, so the drained VMs migrate back",
                                  home->host, home->vote->person));
}

static msec plan_return(struct needs_pass *pass, const struct need *need)
{
    const Skein__HostAdmin *host = need->subject;
    if (!needs_can_plan_request(pass) || returning(pass->s, pass->state, host->host))
        return NEED_KEEPS_TURN;
    needs_plan_request(pass, need, host->vote->person, return_request(pass->s, host));
    /* Each attempt reads the whole fleet, so the pause grows with the number of hosts. */
    return LEADER_HOME_MS * (msec)pass->n_returns;
}

void needs_state_returns(struct needs_pass *pass)
{
    static const struct producer producer = {"return", plan_return};
    Skein__HostAdmin *const *hosts = NULL;
    size_t n_hosts = admin_hosts(state_admin(pass->state), &hosts);
    for (size_t i = 0; i < n_hosts; i++) {
        const Skein__HostAdmin *host = hosts[i];
        if (host->state != SKEIN__HOST_STATE__HOST_UP || host->n_departures == 0)
            continue;
        need_queue_state(&pass->needs->queue, &producer, WORK_RESTORE, host->host, host);
        pass->n_returns++;
    }
}
