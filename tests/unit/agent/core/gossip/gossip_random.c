/* The agents' gossip under random troubles, with virtual time: after crashes, lost power,
 * standstills, partitions (also in one direction), goodbyes and lost packets all must agree on who
 * lives; what is a nuisance alone (short pauses, lost packets, links that are cut between hosts
 * that others see) kills nobody; and hosts that were cut off bury nobody when they return. A host
 * that refutes its verdict in time stays alive.
 *
 *   test_agent_core_gossip_random SEED [SEEDS]   that seed alone, or so many from it on
 *
 * SKEIN_TEST_FORM=nightly: the long form */
#include "tests/unit/agent/core/gossip/gossip_fixture.h"

/* ---- everything at once ---- */

static void trouble(struct net *net)
{
    uint32_t who = (uint32_t)(net_random(net) % net->n);
    struct net_node *node = &net->nodes[who];
    switch (net_random(net) % 8) {
    case 0:
        if (node->gossip != NULL)
            net_kill(net, who);
        break;
    case 1:
        if (node->gossip != NULL)
            net_vanish(net, who);
        break;
    case 2:
        if (node->gossip == NULL)
            net_start(net, who, who == 0 ? 1 : 0);
        break;
    case 3:
        net_pause(net, who, (usec)(net_random(net) % (20 * SECOND)));
        break;
    case 4:
        for (uint32_t i = 0; i < net->n; i++)
            net->nodes[i].group = net_random(net) % 3 == 0;
        break;
    case 5:
        for (uint32_t i = 0; i < net->n; i++)
            net->nodes[i].group = 0;
        net_mend(net);
        break;
    case 6:
        if (node->gossip != NULL && node->paused_until <= net->now)
            net_leave(net, who);
        break;
    case 7: /* it hears, and is not heard; or the other way round */
        for (uint32_t i = 0, mute = (uint32_t)(net_random(net) % 2); i < net->n; i++)
            net_cut(net, mute ? who : i, mute ? i : who);
        break;
    default:
        break;
    }
}

/* Faults stop; all that run must find together again. */
static void settle(struct net *net)
{
    net->loss = 0;
    net_mend(net);
    for (uint32_t i = 0; i < net->n; i++) {
        net->nodes[i].group = 0;
        net->nodes[i].vanished = false;
        if (net->nodes[i].gossip == NULL && (i == 0 || i % 3 != 0)) /* 0 is everybody's seed */
            net_start(net, i, i == 0 ? 1 : 0);
    }
    usec limit = net->now + 300 * (usec)SECOND;
    do
        net_run(net, net->now + 10 * SECOND);
    while (!all_agree(net) && net->now < limit);
}

static const char *history(uint64_t seed)
{
    struct net net;
    struct watch w;
    uint32_t n = 2 + (uint32_t)(seed * 2654435761u % 29);
    const char *wrong = NULL;
    start_all(&net, &w, n, (unsigned)(seed % 5), seed);
    net.on_change = NULL;
    net.loss = seed % 3 == 0 ? 0.05 : 0;
    for (int i = 0; i < 25; i++) {
        trouble(&net);
        net_run(&net, net.now + (usec)(net_random(&net) % (6 * SECOND)));
    }
    settle(&net);
    if (!all_agree(&net))
        wrong = "they do not agree on who lives";
    net_run(&net, net.now + 20 * SECOND); /* links that were cut are given up after ten */
    net.arg = &w;
    w = (struct watch){0};
    net.on_change = watch_deaths;
    net_run(&net, net.now + 40 * SECOND);
    if (wrong == NULL && w.false_deaths > 0)
        wrong = "a death in quiet times";
    for (uint32_t i = 0; i < net.n && wrong == NULL; i++) {
        struct gossip_stats s;
        if (net.nodes[i].gossip == NULL)
            continue;
        gossip_stats(net.nodes[i].gossip, &s);
        if (s.mesh_links > 14)
            wrong = "too many links";
        if (s.orphan && s.alive > 1)
            wrong = "somebody stands outside of the tree";
    }
    net_done(&net);
    return wrong;
}

/* ---- what must kill nobody ---- */

enum fault { PAUSES, LOSS, LINKS, DOMAIN, FAULTS };

/* Some neighbours do not hear each other, or one of them does not; all others hear both. */
static void cut_links(struct net *net)
{
    for (uint32_t i = 0, some = 1 + net->n / 24; i < some; i++) {
        uint32_t who = (uint32_t)(net_random(net) % net->n);
        const struct net_node *node = &net->nodes[who];
        if (node->n_links == 0)
            continue;
        uint32_t peer = node->links[net_random(net) % node->n_links].peer;
        net_cut(net, who, peer);
        if (net_random(net) % 2 == 0)
            net_cut(net, peer, who);
    }
}

/* More than half of who watches the host are in this failure domain, and not all. */
static bool is_watched_from(const struct net *net, uint32_t host, const char *domain)
{
    const struct net_node *node = &net->nodes[host];
    size_t there = 0;
    for (size_t i = 0; i < node->n_links; i++)
        there += strcmp(net->nodes[node->links[i].peer].domain, domain) == 0;
    return strcmp(node->domain, domain) != 0 && 2 * there > node->n_links && there < node->n_links;
}

/* A whole failure domain loses sight of one host, which the others see. */
static void cut_domain(struct net *net)
{
    uint32_t from = (uint32_t)(net_random(net) % net->n);
    for (uint32_t i = 0; i < net->n * net->n; i++) {
        uint32_t host = (from + i) % net->n;
        const char *domain = net->nodes[i / net->n].domain;
        if (!is_watched_from(net, host, domain))
            continue;
        for (uint32_t k = 0; k < net->n; k++)
            if (strcmp(net->nodes[k].domain, domain) == 0) {
                net_cut(net, k, host);
                net_cut(net, host, k);
            }
        return;
    }
}

static void disturb(struct net *net, enum fault fault, int second)
{
    if (fault == PAUSES)
        for (uint32_t i = 0; i < MAX(net->n / 15, 1u); i++)
            net_pause(net, (uint32_t)(net_random(net) % net->n),
                      500000 + (usec)(net_random(net) % 2000000));
    if (second % 20 == 10)
        net_mend(net); /* who was out of sight watches again before the next is */
    if (second % 20 != 0)
        return;
    if (fault == LINKS)
        cut_links(net);
    if (fault == DOMAIN && second == 0) /* later, links are not all those of who watches */
        cut_domain(net);
}

static const char *nuisance(uint64_t seed, bool *accused)
{
    static const char *const names[FAULTS] = {"a death by pauses", "a death by lost packets",
                                              "a death by links that are cut",
                                              "a death by the word of one failure domain"};
    enum fault fault = (enum fault)(seed % FAULTS);
    struct net net;
    struct watch w;
    const char *wrong = NULL;
    start_all(&net, &w, 12 + (uint32_t)(seed * 2654435761u % 29), 2 + (unsigned)(seed / FAULTS % 4),
              seed);
    net.on_sentence = watch_sentences;
    net_run(&net, net.now + 10 * SECOND);
    net.loss = fault == LOSS ? 0.05 : 0;
    for (int second = 0; second < 60; second++) {
        disturb(&net, fault, second);
        net_run(&net, net.now + SECOND);
    }
    if (w.false_deaths > 0)
        wrong = names[fault];
    net_mend(&net);
    net.loss = 0;
    net.on_sentence = NULL;
    for (int i = 0; i < 12 && !all_agree(&net); i++)
        net_run(&net, net.now + 10 * SECOND);
    if (wrong == NULL && !all_agree(&net))
        wrong = "they do not agree on who lives after a nuisance";
    *accused |= w.accused;
    net_done(&net);
    return wrong;
}

/* ---- who was cut off and returns ---- */

enum absence { ALONE, SOME, HALF, DEAF, MUTE, ABSENCES };

/* The watch's exempt hosts are those who were away. */
static void cut_off(struct net *net, struct watch *w, enum absence how)
{
    uint32_t count = how == SOME   ? 2 + (uint32_t)(net_random(net) % 2)
                     : how == HALF ? net->n / 2
                                   : 1;
    uint32_t first = (uint32_t)(net_random(net) % net->n);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t who = w->exempt[w->n_exempt++] = (first + i) % net->n;
        net->nodes[who].group = how == DEAF || how == MUTE ? 0 : 1;
        for (uint32_t k = 0; k < net->n && (how == DEAF || how == MUTE); k++)
            net_cut(net, how == DEAF ? k : who, how == DEAF ? who : k);
    }
}

/* The cut ends; a host that was away alone hears half of the others a moment before the rest. */
static void let_return(struct net *net, enum absence how, uint32_t who)
{
    net_mend(net);
    for (uint32_t i = 0; i < net->n; i++) {
        net->nodes[i].group = 0;
        if (how != ALONE || i == who || net_random(net) % 2 == 0)
            continue;
        net_cut(net, i, who);
        net_cut(net, who, i);
    }
    net_run(net, net->now + (usec)(net_random(net) % (2 * SECOND)));
    net_mend(net);
}

static bool was_away(const struct watch *w, uint32_t node)
{
    for (size_t i = 0; i < w->n_exempt; i++)
        if (w->exempt[i] == node)
            return true;
    return false;
}

static void watch_those_who_stayed(struct net *net, uint32_t node, const struct gossip_effect *e)
{
    if (!was_away(net->arg, node))
        watch_deaths(net, node, e);
}

/* Hosts that are away and those who stay may take each other for dead, until the links between them
 * stand again; those who stay, nobody of themselves. Who was away alone has judged nobody, and when
 * all are linked nobody is said to have died any more. */
static const char *absence(uint64_t seed, bool *accused)
{
    enum absence how = (enum absence)(seed % ABSENCES);
    struct net net;
    struct watch w;
    start_all(&net, &w, 8 + (uint32_t)(seed * 2654435761u % 33),
              2 + (unsigned)(seed / ABSENCES % 4), seed);
    net_run(&net, net.now + 10 * SECOND);
    cut_off(&net, &w, how);
    if (w.n_exempt > 1)
        net.on_change = how == HALF ? NULL : watch_those_who_stayed;
    else
        net.on_sentence = watch_sentences;
    net_run(&net, net.now + 2 * SECOND + (usec)(net_random(&net) % (28 * SECOND)));
    let_return(&net, how, w.exempt[0]);
    net_run(&net, net.now + 5 * SECOND); /* what was cut is given up after ten in all */
    for (int i = 0; i < 20 && w.n_exempt > 1 && !all_agree(&net); i++)
        net_run(&net, net.now + SECOND); /* both sides call each other ever more seldom */
    w.n_exempt = 0;
    net.on_change = watch_deaths;
    net_run(&net, net.now + 55 * SECOND);
    const char *wrong = NULL;
    if (w.false_deaths > 0)
        wrong = "a death told by or of who was cut off";
    else if (!all_agree(&net))
        wrong = "they do not agree on who lives after somebody was cut off";
    *accused |= w.accused;
    net_done(&net);
    return wrong;
}

/* A host that was cut off alone accuses a living host in one of several hundred returns. After such
 * an accusation, further returns show whether it was that rare case. */
#define LONE_RETURNS 100
#define LONE_ACCUSATIONS_MAX 2

static const char *check_lone_returns(uint64_t seed)
{
    unsigned n_accusing = 0;
    for (uint64_t i = 1; i <= LONE_RETURNS; i++) {
        bool accused = false;
        const char *wrong = absence((seed * LONE_RETURNS + i) * ABSENCES + ALONE, &accused);
        if (wrong != NULL)
            return wrong;
        n_accusing += accused;
    }
    return n_accusing > LONE_ACCUSATIONS_MAX ? "a host that was cut off accuses the others" : NULL;
}

/* ---- a host that answers after its verdict ---- */

/* The pause of 2.6 s that must kill nobody, and 0.2 s more until a busy host has answered. */
#define LATE_ANSWER_US 2800000
#define LATE_ANSWER_TRIES 200 /* about one pause in six leads to a verdict */

/* Only the last call saves such a host. The pauses of nuisance() end before any verdict. */
static const char *late_answer(uint64_t seed)
{
    struct net net;
    struct watch w;
    start_all(&net, &w, 3 + (uint32_t)(seed % 10), 3, seed);
    net.on_sentence = watch_sentences;
    for (int i = 0; i < LATE_ANSWER_TRIES && !w.accused; i++) {
        net_run(&net, net.now + (usec)(net_random(&net) % SECOND)); /* any phase of a round */
        net_pause(&net, (uint32_t)(net_random(&net) % net.n), LATE_ANSWER_US);
        net_run(&net, net.now + 10 * SECOND);
    }
    net_done(&net);
    if (!w.accused)
        return "no pause leads to a verdict, so the last call is not tested";
    return w.false_deaths > 0 ? "a death although the host refuted its verdict in time" : NULL;
}

/* ---- seeds ---- */

/* Ten that fail tell enough; and one history in a hundred in which somebody who lives is said to be
 * dead, though he contradicts in time. */
static unsigned histories(uint64_t first, uint64_t n)
{
    unsigned bad = 0, accusing = 0;
    for (uint64_t seed = first; seed < first + n && bad < 10; seed++) {
        bool accused = false;
        const char *wrong = history(seed);
        if (wrong == NULL)
            wrong = nuisance(seed, &accused);
        if (wrong == NULL)
            wrong = absence(seed, &accused);
        if (wrong == NULL && accused && seed % ABSENCES == ALONE)
            wrong = check_lone_returns(seed);
        if (wrong == NULL)
            wrong = late_answer(seed);
        accusing += accused;
        if (wrong == NULL && accusing > MAX(n / 100, (uint64_t)1)) {
            wrong = "who lives is said to be dead too often";
            bad = 10;
        }
        if (wrong == NULL)
            continue;
        print_error("seed %llu: %s\n", (unsigned long long)seed, wrong);
        bad++;
    }
    return bad;
}

static void test_random_histories(void **state)
{
    (void)state;
    assert_int_equal(histories(1, by_form(50, 200, 10000)), 0);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_random_histories)};
    if (argc > 1)
        return histories(strtoull(argv[1], NULL, 10), argc > 2 ? strtoull(argv[2], NULL, 10) : 1) >
               0;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
