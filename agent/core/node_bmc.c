/* node_bmc.c - the leader gives out the turns to log in to BMCs, and each host passes its turns to
 * the checks (fleet/bmc_turns.h). */
#include "agent/core/fleet/bmc_turns.h"
#include "agent/core/node_priv.h"
#include "proto/codec.h"

#define FIRST_CHECK_EVERY_MS 1000

void node_take_bmc_turns(struct node *node, const struct step *s, const Skein__BmcTurns *turns)
{
    struct node_bmc *b = &node->bmc;
    skein__bmc_turns__free_unpacked(b->turns, NULL);
    b->turns = CODEC_COPY(turns);
    b->received_mono = s->now.mono;
    b->is_used = false;
}

struct recipient {
    struct node *node;
    struct step *step;
};

static void give(void *arg, const char *host, const Skein__BmcTurns *turns)
{
    const struct recipient *r = arg;
    Skein__Frame frame = SKEIN__FRAME__INIT;
    frame.kind_case = SKEIN__FRAME__KIND_BMC_TURNS;
    frame.bmc_turns = (Skein__BmcTurns *)turns;
    if (strcmp(host, r->step->conf->host) == 0)
        node_take_bmc_turns(r->node, r->step, turns);
    else
        effect_send(r->step, host, &frame);
}

void node_give_bmc_turns(struct node *node, struct step *s)
{
    struct node_bmc *b = &node->bmc;
    if (strcmp(node->leader, s->conf->host) != 0 || s->now.mono < b->assign_mono)
        return;
    bool is_new_round = s->now.wall / BMC_ROUND_MS != b->round;
    b->round = s->now.wall / BMC_ROUND_MS;
    b->assign_mono = s->now.mono + FIRST_CHECK_EVERY_MS;
    bmc_turns_assign(node->view, s->now.wall, is_new_round, give, &(struct recipient){node, s});
}

static bool has_turns_newer_than(const struct node *node, const struct step *s, msec age)
{
    return node->bmc.turns != NULL && s->now.mono - node->bmc.received_mono < age;
}

Skein__BmcTurns *node_use_bmc_turns(struct node *node, const struct step *s)
{
    Skein__BmcTurns turns = SKEIN__BMC_TURNS__INIT;
    if (has_turns_newer_than(node, s, BMC_TURNS_VALID_MS))
        turns = *node->bmc.turns;
    /* A late check could overlap with the next host's turn. */
    if (node->bmc.is_used || !has_turns_newer_than(node, s, BMC_ROUND_MS))
        turns.n_checks = turns.n_retries = 0;
    node->bmc.is_used = true;
    return CODEC_COPY(&turns);
}

const Skein__BmcTurns *node_get_current_bmc_turns(const struct node *node, const struct step *s)
{
    static const Skein__BmcTurns none = SKEIN__BMC_TURNS__INIT;
    return has_turns_newer_than(node, s, BMC_ROUND_MS) ? node->bmc.turns : &none;
}
