/* voters.h - which hosts should vote. Pure, and nothing of it is remembered: what is asked for
 * follows from what is known of the hosts now and since when, so that a new planner goes on where
 * the one before it stopped.
 *
 * Voters change rarely. One is replaced when it has been away for a while, or is being emptied, or
 * when all hosts are well and another set stands in more failure domains, stores more BMCs or
 * costs less power; one at a time; and only where a majority of the voters before and of those
 * after it is there to agree. */
#ifndef SKEIN_AGENT_CORE_VOTERS_VOTERS_H
#define SKEIN_AGENT_CORE_VOTERS_VOTERS_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/base/units.h"

#define VOTERS_MAX 7
#define VOTERS_WHY_SIZE 160

/* One host, as the planner sees it. */
struct voters_host {
    const char *name;
    const char *site;   /* NULL: none */
    const char *domain; /* of failure; NULL: not known, which is one of its own */
    bool votes;
    bool self;            /* the planner: never replaced before it has handed over */
    bool there;           /* it is heard of now */
    msec away;            /* for so long it is not; 0 where it is there */
    bool leaves;          /* people empty it, or it goes to sleep */
    bool loses_cooling;   /* it leaves because its room is failing */
    bool should_not_lead; /* as the leader it would hand over, for example because it is drained */
    bool fit;       /* may become a voter: takes guests, is not suspected, can follow a change */
    bool witness;   /* it runs no VMs */
    bool may_sleep; /* it could enter standby if it were not a voter */
    bool is_wake_tested; /* policies put only such hosts into standby */
    bool lacks_bmcs;     /* it cannot wake some host, because it has no record of that BMC */
    double awake_cost; /* of keeping it up, relative to the other hosts; the cheapest hosts vote */
    msec settled;      /* for so long the mesh knows it, in its present life */
};

struct voters_conf {
    unsigned
        wanted;    /* 1 to VOTERS_MAX; 0: one, of three hosts and more three, of five and more five
                    */
    msec patience; /* a voter that is away for so long is replaced; what moves only for the spread
                    * must have been known for as long */
};

struct voters_change {
    const char *add, *remove; /* of hosts' names; one may be NULL */
    char why[VOTERS_WHY_SIZE];
};

/* How many should vote, of the hosts that are not away for good; three that vote never become one
 * because hosts went away. */
unsigned voters_wanted(const struct voters_conf *conf, const struct voters_host *hosts, size_t n);

/* The next change, if there should be one. hosts: all that are known, and all voters. */
bool voters_choose(const struct voters_conf *conf, const struct voters_host *hosts, size_t n,
                   struct voters_change *ret);

/* Returns true if host a clearly costs less power as a voter than host b. */
bool voters_is_cheaper(const struct voters_host *a, const struct voters_host *b);

/* The leader cannot replace itself. Returns the voter that it should hand over to, so that a
 * cheaper host can take its vote, or NULL. */
const char *voters_find_next_leader(const struct voters_conf *conf, const struct voters_host *hosts,
                                    size_t n);

#endif
