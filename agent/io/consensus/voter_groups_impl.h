/* voter_groups_impl.h - what consensus/voter_groups.c (from one group to the next) and
 * consensus/voter_groups_open.c (the beginning, and what is on the disk) share. */
#ifndef SKEIN_AGENT_IO_CONSENSUS_VOTER_GROUPS_IMPL_H
#define SKEIN_AGENT_IO_CONSENSUS_VOTER_GROUPS_IMPL_H

#include "agent/io/consensus/voter_groups_seams.h"
#include "proto/base/util.h"

struct voter_groups {
    struct voter_groups_conf conf; /* but its names: */
    char *cluster, *self;
    struct voter_groups_callbacks cb;
    struct voter_groups_seams seams;
    struct store *store; /* with a loop; NULL: over the seams alone */
    uv_loop_t *loop;

    struct voter_group configured; /* the first, as the configuration has it: without stores */
    struct voter_group group;      /* who votes */
    Skein__VoterGroups *lineage;   /* owned; how it came to that */
    bool named; /* the lineage's newest is not that group: it waits for those who vouch for it */
    uint64_t store_id;
    bool is_new;          /* voter_groups_is_new */
    bool voucher_renewed; /* this host has signed the current group a second time */
    bool reconfigured;    /* it voted when it stopped, and has other voters configured: take_root */
    bool seated;          /* this host votes in group */

    struct consensus *consensus;
    uint64_t applied, term; /* of the state machine; newest told */
    bool leads;             /* as told last: it will lead the next group too */

    struct voter_group next;
    bool reached;   /* the state is that of the group's last entry, which names next */
    bool switching; /* to next, which is vouched for: nothing of group counts any more */
    bool opening;   /* entries may be applied before there is a consensus */
    bool busy;      /* between two groups: a close waits */
    uint64_t said_at;

    bool closing;
    void (*closed)(void *arg);
    void *closed_arg;
};

void voter_groups_free(struct voter_groups *c); /* the memory alone */
DEFINE_CLEANUP(struct voter_groups, voter_groups_free)

/* This host vouches for the lineage's newest group, if it did not yet: it knows it to be agreed on.
 * Those who voted before do so that others follow, its own voters for hosts that have nothing but
 * their configuration. */
void voter_groups_vouch(struct voter_groups *c);
/* The consensus of the group that is known, where this host votes in it. */
int voter_groups_open_group(struct voter_groups *c, struct err *err);

/* ---- consensus/voter_groups_open.c ---- */

/* The lineage and whether this host is seated, and with b (which may be NULL) what is in it. */
int voter_groups_keep(struct voter_groups *c, struct store_batch *b, struct err *err);
/* This store is given another number: what was said under the old one is nobody's word. */
int voter_groups_renumber(struct voter_groups *c, struct err *err);

#endif
