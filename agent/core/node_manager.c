/* node_manager.c - what flows between this host and another manager that owns its VMs. */
#include "agent/core/node_priv.h"

#define CAUGHT_UP_MS 5000 /* with a planner, a voter has applied what was agreed on by then */
#define NEWS_DELAY_MS 200 /* the hypervisor is told first */

void node_manager_asked(struct node *node, struct step *s, const char *from,
                        const Skein__Request *request)
{
    struct err err;
    if (node->holder == NULL) {
        err_set(&err, ERR_UNSUPPORTED,
                "%s has no credentials for a VM manager: see manager.holders in its configuration",
                s->conf->host);
        effect_reply(s, from, request->id, NULL, &err);
    } else if (request->kind_case == SKEIN__REQUEST__KIND_CARRY) {
        holder_carry(node->holder, s, from, request->id, request->carry);
    } else {
        holder_asked(node->holder, s, from, request->id, request->manager);
    }
}

void node_manager_reply(struct node *node, struct step *s, const char *from,
                        const Skein__Reply *reply)
{
    if (node->holder != NULL)
        holder_reply(node->holder, s, from, reply);
    if (node->member == NULL)
        return;
    if (member_reply(node->member, s, from, reply))
        node->observe_at = MIN(node->observe_at, s->now.mono + NEWS_DELAY_MS);
    exec_holder(node->exec, member_holder(node->member));
}

char *node_manager_problem(const struct node *node, msec mono)
{
    return node->member != NULL ? member_problem(node->member, &node->conf->manager, mono) : NULL;
}

/* An agent that has just begun knows of no order: that must not open a host that is drained. */
static bool knows_orders(struct node *node, const struct step *s)
{
    static const uint8_t none[HASH_SIZE];
    if (!step_votes(s->conf, s->conf->host))
        return memcmp(node->bulletin, none, sizeof none) != 0;
    if (node->led_since == 0 && node->leader[0] != '\0' && state_term(node->state) == node->term)
        node->led_since = MAX(s->now.mono, (msec)1);
    return node->led_since != 0 && s->now.mono - node->led_since >= CAUGHT_UP_MS;
}

void node_manager_tick(struct node *node, struct step *s)
{
    if (node->holder != NULL)
        holder_tick(node->holder, s);
    if (node->member == NULL)
        return;
    const struct member_host host = {
        .orders = knows_orders(node, s) ? state_admin(node->state) : NULL,
        .busy = exec_active(node->exec) + reserve_count(node->reserve) > 0,
        .sleeps = exec_is_closed(node->exec)};
    member_tick(node->member, s, &host);
}

msec node_manager_deadline(const struct node *node)
{
    msec due = node->member != NULL ? member_deadline(node->member) : INT64_MAX;
    return node->holder != NULL ? MIN(due, holder_deadline(node->holder)) : due;
}
