/* returns.c - states the need to migrate drained VMs back to each restored host. */
#include "agent/core/needs/returns.h"

#include "agent/core/fleet/reports.h"
#include "agent/core/model/held_vms.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define PRODUCER "return"

static bool touches(const struct plan *p, const char *host)
{
    for (size_t i = 0; i < p->body->n_moves; i++)
        if (strcmp(p->body->moves[i].from, host) == 0 || strcmp(p->body->moves[i].to, host) == 0)
            return true;
    return false;
}

const struct plan *needs_find_plan_delaying_return(const struct state *state, const char *host)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, state)
        if (!plan_state_ended(p->state) && work_kind_of(p->body) == WORK_RESTORE &&
            touches(p, host))
            return p;
    return NULL;
}

/* A return that has ended is not repeated at once, as it may have left VMs that cannot return. */
static bool is_settled(const struct view *view, const struct plan *p)
{
    if (p->state != SKEIN__PLAN_STATE__PLAN_SUCCEEDED || work_kind_of(p->body) == WORK_RESTORE)
        return false;
    for (const struct plan_move *m = p->body->moves; m < p->body->moves + p->body->n_moves; m++) {
        const struct view_host *host;
        if (m->type != PLAN_MIGRATE || view_vm(view, m->uuid, &host) == NULL)
            return false;
        if (!text_is(host->name, m->to))
            return false;
    }
    return true;
}

/* Is there a plan already that brings VMs home to this host? Or did one that touches it end just
 * now, so that hosts have yet to tell where their VMs are? */
static bool returning(const struct step *s, const struct view *view, const struct state *state,
                      const char *host)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, state)
        if (plan_state_ended(p->state) && is_within(s->now.wall, p->changed_at, LEADER_SEEN_MS) &&
            touches(p, host) && !is_settled(view, p))
            return true;
    return needs_find_plan_delaying_return(state, host) != NULL;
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

/* The result of the previous attempt stays until this one has its own. */
static void note_attempt(struct needs_pass *pass, const Skein__HostAdmin *order)
{
    struct needs *needs = pass->needs;
    if (needs->returns == NULL)
        needs->returns = json_object();
    if (needs_find_failed_return(needs, order) == NULL)
        json_object_del(needs->returns, order->host);
    /* The planner refuses a host that does not report, which says nothing about the VMs. */
    if (!reports_are_current(view_find(pass->view, order->host), pass->s)) {
        json_object_del(needs->returns, order->host);
        return;
    }
    json_t *attempt = json_put_object(needs->returns, order->host);
    json_put_integer(attempt, "order", order->since_ms);
    json_object_set_new(attempt, "held",
                        fleet_list_held_departures(pass->view, pass->state, &pass->s->now, order));
}

void needs_note_return_obstacle(struct needs *needs, const char *obstacle, bool is_refusal)
{
    if (!starts_with(needs->requests.scope, PRODUCER " "))
        return;
    const char *host = needs->requests.scope + strlen(PRODUCER " ");
    json_t *attempt = json_object_get(needs->returns, host);
    if (attempt == NULL)
        return;
    if (obstacle == NULL) {
        json_object_del(needs->returns, host);
        return;
    }
    json_put_string(attempt, "reason", obstacle);
    json_put_flag(attempt, "is_refusal", is_refusal);
}

const json_t *needs_find_failed_return(const struct needs *needs, const Skein__HostAdmin *order)
{
    const json_t *attempt = json_object_get(needs->returns, order->host);
    if (json_integer_value(json_object_get(attempt, "order")) != (json_int_t)order->since_ms)
        return NULL;
    return text_at(attempt, "reason") != NULL ? attempt : NULL;
}

static msec plan_return(struct needs_pass *pass, const struct need *need)
{
    const Skein__HostAdmin *host = need->subject;
    if (!needs_can_plan_request(pass) || returning(pass->s, pass->view, pass->state, host->host))
        return NEED_KEEPS_TURN;
    note_attempt(pass, host);
    needs_plan_request(pass, need, host->vote->person, return_request(pass->s, host));
    /* Each attempt reads the whole fleet, so the pause grows with the number of hosts. */
    return LEADER_HOME_MS * (msec)pass->n_returns;
}

void needs_state_returns(struct needs_pass *pass)
{
    static const struct producer producer = {PRODUCER, plan_return};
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
