#include "agent/core/voters/voters.h"

#include <stdio.h>
#include <string.h>

#include "planner/core/quorum.h"
#include "proto/base/format.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

#define LEVELS_MAX 8u    /* of a failure domain; deeper levels are ignored */
#define LEVEL_BITS 6u    /* enough to count all pairs of voters */
#define SIMILAR_COST 0.9 /* a smaller difference is not worth a change of voters */

/* What is chosen from. The new set is the voters without one of them, with another host. */
struct choice {
    const struct voters_conf *conf;
    const struct voters_host *hosts;
    const struct voters_host **seats; /* the voters among them */
    size_t n, voters;
    unsigned wanted;
};

static bool is_lost(const struct choice *c, const struct voters_host *h)
{
    return !h->there && h->away >= c->conf->patience;
}

static bool is_well(const struct voters_host *h)
{
    return h->there && !h->leaves;
}

unsigned voters_wanted(const struct voters_conf *conf, const struct voters_host *hosts, size_t n)
{
    const struct choice c = {.conf = conf};
    unsigned count = 0, voters = 0;
    for (size_t i = 0; i < n; i++) {
        count += hosts[i].votes ? !is_lost(&c, &hosts[i]) : hosts[i].there;
        voters += hosts[i].votes;
    }
    unsigned wanted = conf->wanted != 0 ? MIN(conf->wanted, VOTERS_MAX) : 5;
    unsigned least = voters < 3 ? 1 : 3; /* copies of the state that there are stay */
    while (wanted > count && wanted > least)
        wanted -= wanted % 2 == 0 ? 1 : 2; /* an even one more bears no more losses */
    return MAX(wanted, least);
}

/* ---- the set after a change ---- */

static enum quorum_seat get_seat(const struct voters_host *h)
{
    return h->there ? SEAT_UP : SEAT_AWAY;
}

/* Can these agree: before the change, and after it? */
static bool majorities_hold(const struct choice *c, const struct voters_host *add,
                            const struct voters_host *remove)
{
    struct quorum_seats seats = {0};
    for (size_t i = 0; i < c->voters; i++)
        seats.n[get_seat(c->seats[i])]++;
    if (quorum_judge(seats) != QUORUM_KEPT)
        return false;
    if (add != NULL)
        seats.n[get_seat(add)]++;
    if (remove != NULL)
        seats.n[get_seat(remove)]--;
    return quorum_judge(seats) == QUORUM_KEPT;
}

/* Returns how many leading parts of their failure domains two hosts share. */
static unsigned count_shared_levels(const char *a, const char *b)
{
    unsigned n = 0;
    while (a != NULL && b != NULL && *a != '\0') {
        size_t len = strcspn(a, "/");
        if (len != strcspn(b, "/") || strncmp(a, b, len) != 0)
            break;
        n++;
        a += len + (a[len] == '/');
        b += len + (b[len] == '/');
    }
    return n;
}

/* Returns the cost of two voters that one failure can take. Each level is one digit, so a shared
 * site outweighs all shared rooms, and a shared room all shared racks. */
static uint64_t pair_cost(const struct voters_host *a, const struct voters_host *b)
{
    if (strcmp(or_empty(a->site), or_empty(b->site)) != 0)
        return 0;
    unsigned shared = MIN(count_shared_levels(a->domain, b->domain), LEVELS_MAX);
    uint64_t cost = 0;
    for (unsigned level = 0; level <= shared; level++)
        cost += (uint64_t)1 << (LEVEL_BITS * (LEVELS_MAX - level));
    return cost;
}

/* The lower the result, the better the voters are spread after the change. */
static uint64_t crowding(const struct choice *c, const struct voters_host *add,
                         const struct voters_host *remove)
{
    uint64_t cost = 0;
    for (size_t i = 0; i < c->voters; i++) {
        if (c->seats[i] == remove)
            continue;
        if (add != NULL)
            cost += pair_cost(c->seats[i], add);
        for (size_t k = 0; k < i; k++)
            if (c->seats[k] != remove)
                cost += pair_cost(c->seats[i], c->seats[k]);
    }
    return cost;
}

/* ---- who comes, who goes ---- */

static bool costs_less_awake(const struct voters_host *a, const struct voters_host *b)
{
    return a->awake_cost < SIMILAR_COST * b->awake_cost;
}

bool voters_is_cheaper(const struct voters_host *a, const struct voters_host *b)
{
    /* A vote costs no power on a host that stays awake anyway. */
    if (!a->may_sleep || !b->may_sleep)
        return b->may_sleep;
    return costs_less_awake(a, b);
}

/* The voters wake the other hosts, so they need their BMCs. Then power counts, and then age. */
static bool is_better_voter(const struct voters_host *a, const struct voters_host *b)
{
    if (a->lacks_bmcs != b->lacks_bmcs)
        return b->lacks_bmcs;
    if (voters_is_cheaper(a, b) || voters_is_cheaper(b, a))
        return voters_is_cheaper(a, b);
    /* A user's preference also decides between two hosts that stay awake anyway. */
    if (costs_less_awake(a, b) || costs_less_awake(b, a))
        return costs_less_awake(a, b);
    return a->settled != b->settled ? a->settled > b->settled : strcmp(a->name, b->name) < 0;
}

/* The host that spreads the voters best, rather one that was long there. NULL: none. */
static const struct voters_host *find_new(const struct choice *c, const struct voters_host *remove)
{
    const struct voters_host *best = NULL;
    uint64_t best_crowd = 0;
    for (size_t i = 0; i < c->n; i++) {
        const struct voters_host *h = &c->hosts[i];
        if (h->votes || !h->fit || !is_well(h) || !majorities_hold(c, h, remove))
            continue;
        uint64_t crowd = crowding(c, h, remove);
        if (best == NULL || crowd < best_crowd ||
            (crowd == best_crowd && is_better_voter(h, best))) {
            best = h;
            best_crowd = crowd;
        }
    }
    return best;
}

static size_t count_new(const struct choice *c)
{
    size_t n = 0;
    for (size_t i = 0; i < c->n; i++)
        n += !c->hosts[i].votes && c->hosts[i].fit && is_well(&c->hosts[i]);
    return n;
}

/* The voter that is lost, longest first; else one that is being emptied. */
static const struct voters_host *find_going(const struct choice *c)
{
    const struct voters_host *going = NULL;
    for (size_t i = 0; i < c->n; i++) {
        const struct voters_host *h = &c->hosts[i];
        bool goes = h->votes && !h->self && (is_lost(c, h) || h->leaves);
        if (goes && (going == NULL || h->away > going->away))
            going = h;
    }
    return going;
}

/* The voter that would be missed least. */
static const struct voters_host *find_spare(const struct choice *c)
{
    const struct voters_host *spare = NULL;
    uint64_t best = 0;
    for (size_t i = 0; i < c->n; i++) {
        const struct voters_host *h = &c->hosts[i];
        if (!h->votes || h->self || !majorities_hold(c, NULL, h))
            continue;
        uint64_t crowd = crowding(c, NULL, h);
        if (spare == NULL || crowd < best || (crowd == best && is_better_voter(spare, h))) {
            spare = h;
            best = crowd;
        }
    }
    return spare;
}

__attribute__((format(printf, 4, 5))) static bool change(struct voters_change *ret,
                                                         const struct voters_host *add,
                                                         const struct voters_host *remove,
                                                         const char *fmt, ...)
{
    *ret = (struct voters_change){.add = add != NULL ? add->name : NULL,
                                  .remove = remove != NULL ? remove->name : NULL};
    FORMAT_ARGS(ret->why, sizeof ret->why, fmt);
    return true;
}

/* ---- the reasons for a change, the first that there is ---- */

static bool replace_going(const struct choice *c, struct voters_change *ret)
{
    const struct voters_host *going = find_going(c);
    const struct voters_host *add =
        going != NULL && c->voters <= c->wanted ? find_new(c, going) : NULL;
    if (going == NULL)
        return false;
    bool fewer = c->voters > c->wanted && majorities_hold(c, NULL, going);
    if (add == NULL && !fewer)
        return false; /* nobody takes its place: it stays, a voter more or less is not worth less */
    if (going->there && going->loses_cooling)
        return change(ret, add, going, "the cooling of %.60s is failing", going->name);
    if (going->there)
        return change(ret, add, going, "%.60s is being drained or put into standby", going->name);
    return change(ret, add, going, "%.60s has been unreachable for %lld s", going->name,
                  (long long)(going->away / 1000));
}

/* The only voter cannot be replaced in one step. It adds a second voter and hands the leadership
 * over (leader/yield.c), and the new leader then removes it. */
static bool add_successor(const struct choice *c, const struct voters_host *leader,
                          struct voters_change *ret)
{
    const struct voters_host *add = c->voters == 1 ? find_new(c, NULL) : NULL;
    return add != NULL &&
           change(ret, add, NULL, "the only voter, %.60s, is about to go down", leader->name);
}

/* From three to five two must come: four bear no more losses than three. */
static bool grow(const struct choice *c, struct voters_change *ret)
{
    if (c->voters >= c->wanted || count_new(c) < (c->voters % 2 == 0 ? 1u : 2u))
        return false;
    const struct voters_host *add = find_new(c, NULL);
    return add != NULL && change(ret, add, NULL, "the cluster should have %u voters, but has %zu",
                                 c->wanted, c->voters);
}

static bool shrink(const struct choice *c, struct voters_change *ret)
{
    const struct voters_host *spare = c->voters > c->wanted ? find_spare(c) : NULL;
    return spare != NULL &&
           change(ret, NULL, spare, "the cluster should have %u voters, but has %zu", c->wanted,
                  c->voters);
}

static bool are_all_voters_well(const struct choice *c)
{
    for (size_t i = 0; i < c->n; i++)
        if (c->hosts[i].votes && !is_well(&c->hosts[i]))
            return false;
    return true;
}

/* Only among hosts that are well, and known for long: it is not urgent. */
static bool spread(const struct choice *c, struct voters_change *ret)
{
    uint64_t best = crowding(c, NULL, NULL);
    const struct voters_host *add = NULL, *remove = NULL;
    if (!are_all_voters_well(c))
        return false;
    for (size_t i = 0; i < c->n && best > 0; i++) {
        const struct voters_host *old = &c->hosts[i];
        const struct voters_host *h = old->votes && !old->self ? find_new(c, old) : NULL;
        if (h == NULL || (h->domain == NULL && h->site == NULL) || h->settled < c->conf->patience)
            continue;
        /* If the spread is the same, the vote leaves the host that can then enter standby. */
        bool saves_more = remove != NULL && old->is_wake_tested && !remove->is_wake_tested;
        uint64_t crowd = crowding(c, h, old);
        if (crowd > best || (crowd == best && !saves_more))
            continue;
        best = crowd;
        add = h;
        remove = old;
    }
    return add != NULL &&
           change(ret, add, remove,
                  "making %.40s a voter spreads the voters over more failure domains", add->name);
}

/* A witness without a vote takes over from a host that can then enter standby. */
static bool seat_witness(const struct choice *c, struct voters_change *ret)
{
    const struct voters_host *witness = NULL;
    for (const struct voters_host *h = c->hosts; h < c->hosts + c->n; h++) {
        if (h->votes && !is_well(h))
            return false;
        if (h->witness && !h->votes && h->fit && is_well(h) && !h->may_sleep)
            witness = h;
    }
    const struct voters_host *spare = witness != NULL ? find_spare(c) : NULL;
    return spare != NULL && spare->may_sleep &&
           crowding(c, witness, spare) <= crowding(c, NULL, NULL) &&
           change(ret, witness, spare, "the witness votes, so that %.60s can enter standby",
                  spare->name);
}

/* Credentials never travel through the cluster, so a vote that has gone to a host without the BMCs
 * returns to a host that stores them. A witness keeps its vote, as seat_witness() requires. */
static bool seat_bmc_holder(const struct choice *c, struct voters_change *ret)
{
    if (!are_all_voters_well(c))
        return false;
    for (const struct voters_host *old = c->hosts; old < c->hosts + c->n; old++) {
        if (!old->votes || !old->lacks_bmcs || old->self || old->witness)
            continue;
        const struct voters_host *h = find_new(c, old);
        if (h != NULL && !h->lacks_bmcs && h->settled >= c->conf->patience &&
            crowding(c, h, old) <= crowding(c, NULL, NULL))
            return change(ret, h, old, "%.60s stores the BMCs that wake the other hosts", h->name);
    }
    return false;
}

/* Returns the host that would cost less power in the place of this voter, or NULL. */
static const struct voters_host *find_cheaper(const struct choice *c, const struct voters_host *old)
{
    const struct voters_host *h = old->may_sleep ? find_new(c, old) : NULL;
    if (h == NULL || h->lacks_bmcs || !voters_is_cheaper(h, old))
        return NULL;
    /* A user's preference applies at once. */
    if (h->settled < c->conf->patience && h->awake_cost >= old->awake_cost)
        return NULL;
    return crowding(c, h, old) <= crowding(c, NULL, NULL) ? h : NULL;
}

/* The most expensive voter goes first, so that no vote moves twice. */
static bool seat_cheaper_host(const struct choice *c, struct voters_change *ret)
{
    const struct voters_host *add = NULL, *remove = NULL;
    if (c->voters < 3 || !are_all_voters_well(c)) /* a smaller group cannot exchange a voter */
        return false;
    for (size_t i = 0; i < c->voters; i++) {
        const struct voters_host *old = c->seats[i];
        const struct voters_host *h = !old->self ? find_cheaper(c, old) : NULL;
        if (h == NULL || (remove != NULL && !voters_is_cheaper(remove, old)))
            continue;
        add = h;
        remove = old;
    }
    return add != NULL &&
           change(ret, add, remove, "%.50s stays awake anyway, so %.50s can enter standby",
                  add->name, remove->name);
}

static struct choice choice_open(const struct voters_conf *conf, const struct voters_host *hosts,
                                 size_t n)
{
    struct choice c = {.conf = conf,
                       .hosts = hosts,
                       .seats = xcalloc(n + 1, sizeof(struct voters_host *)),
                       .n = n,
                       .wanted = voters_wanted(conf, hosts, n)};
    for (size_t i = 0; i < n; i++)
        if (hosts[i].votes)
            c.seats[c.voters++] = &hosts[i];
    return c;
}

static void choice_done(struct choice *c)
{
    free(c->seats);
}

bool voters_choose(const struct voters_conf *conf, const struct voters_host *hosts, size_t n,
                   struct voters_change *ret)
{
    _cleanup_(choice_done) struct choice c = choice_open(conf, hosts, n);
    const struct voters_host *leader = FIND_BY_VALUE(hosts, n, self, true);
    if (leader != NULL && leader->leaves && c.voters <= 2)
        return replace_going(&c, ret) || grow(&c, ret) || add_successor(&c, leader, ret);
    return replace_going(&c, ret) || grow(&c, ret) || shrink(&c, ret) || spread(&c, ret) ||
           seat_witness(&c, ret) || seat_bmc_holder(&c, ret) || seat_cheaper_host(&c, ret);
}

const char *voters_find_next_leader(const struct voters_conf *conf, const struct voters_host *hosts,
                                    size_t n)
{
    _cleanup_(choice_done) struct choice c = choice_open(conf, hosts, n);
    const struct voters_host *leader = FIND_BY_VALUE(hosts, n, self, true);
    if (leader == NULL || c.voters < 3 || !are_all_voters_well(&c))
        return NULL;
    if (find_cheaper(&c, leader) == NULL)
        return NULL;
    /* The next leader must keep its vote and its role, or it would hand over again. */
    for (size_t i = 0; i < c.voters; i++) {
        const struct voters_host *next = c.seats[i];
        if (next != leader && !next->should_not_lead && find_cheaper(&c, next) == NULL)
            return next->name;
    }
    return NULL;
}
