/* The agents' gossip on a simulated network: joining, leaving, deaths, pauses, partitions, clones,
 * lies. (All of them at random: tests/unit/agent/core/gossip/gossip_random.c.) */
#include "tests/unit/agent/core/gossip/gossip_fixture.h"

static void test_join(void **state)
{
    (void)state;
    struct net net;
    struct watch w = {0};
    net_init(&net, 60, 5, 7);
    net.arg = &w;
    net.on_change = watch_deaths;
    for (uint32_t i = 0; i < net.n; i++)
        net_start(&net, i, i == 0 ? UINT32_MAX : 0);
    net_run(&net, 15 * SECOND);
    assert_true(all_agree(&net));
    net_run(&net, 60 * SECOND);
    for (uint32_t i = 0; i < net.n; i++) {
        struct gossip_stats s;
        gossip_stats(net.nodes[i].gossip, &s);
        assert_in_range(s.mesh_links, 2, 14);
        assert_in_range(s.links, 2, 16); /* the seed has let go of those who only joined by it */
    }
    assert_int_equal(w.false_deaths, 0);
    net_done(&net);
}

static void test_everybody_hears_everybody(void **state)
{
    (void)state;
    struct net net;
    struct watch w;
    start_all(&net, &w, 200, 8, 3);
    for (int t = 0; t < 20; t++) {
        net_run(&net, net.now + SECOND);
        for (uint32_t i = 0; i < net.n; i++)
            for (size_t k = 0; t > 5 && k < net.nodes[i].gossip->n_members; k++) {
                struct gossip_member m;
                gossip_at(net.nodes[i].gossip, k, &m);
                assert_non_null(m.summary);
                assert_in_range(net_ms(&net) - m.born, 0, 10000);
            }
    }
    net_done(&net);
}

/* One message from each neighbour a round, whatever the size, and nothing older than two rounds. */
static void on_age(struct net *net, uint32_t node, const struct gossip_effect *e)
{
    struct watch *w = net->arg;
    (void)node;
    w->oldest = MAX(w->oldest, net_ms(net) - e->born);
}

static void test_rounds_are_few_and_quick(void **state)
{
    (void)state;
    for (uint32_t n = 100; n <= 800; n *= 8) {
        struct net net;
        struct watch w;
        uint64_t before = 0, after = 0;
        start_all(&net, &w, n, 8, n);
        net_run(&net, net.now + 15 * SECOND);
        for (uint32_t i = 0; i < n; i++)
            before += net.nodes[i].messages_in;
        net.on_news = on_age;
        net_run(&net, net.now + 30 * (usec)SECOND);
        for (uint32_t i = 0; i < n; i++)
            after += net.nodes[i].messages_in;
        assert_in_range((after - before) / n, 160, 210); /* 30 s, six neighbours, 1 s */
        assert_in_range(w.oldest, 1000, 2200);
        net_done(&net);
    }
}

static usec time_of_death(struct net *net, uint32_t victim, usec limit)
{
    usec began = net->now;
    while (net->now - began < limit && net_count(net, victim, GOSSIP_GONE_DEAD) + 1 < net->n)
        net_run(net, net->now + 20000);
    return net->now - began;
}

static void test_deaths_are_known_in_time(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct net net;
        struct watch w;
        uint32_t victim = (uint32_t)seed * 7;
        start_all(&net, &w, 100, seed % 2 == 0 ? 1 : 6, seed);
        w.exempt[w.n_exempt++] = victim;
        net_kill(&net, victim);
        assert_in_range(time_of_death(&net, victim, 10 * SECOND), 1, 3 * SECOND);
        net_start(&net, victim, 1);
        net_run(&net, net.now + 10 * SECOND);
        assert_true(all_agree(&net));
        net_pause(&net, victim, 600 * (usec)SECOND);
        assert_in_range(time_of_death(&net, victim, 10 * SECOND), 1, 4150000);
        assert_int_equal(w.false_deaths, 0);
        net_done(&net);
    }
}

/* Otherwise a restarted agent would pass the last summary of a dead host on as a recent one. */
static void test_restart_keeps_the_age_of_summaries(void **state)
{
    (void)state;

    enum { SURVIVOR, RESTARTED, DEAD, N_HOSTS };
    struct net net;
    struct watch w;
    struct gossip_member dead;
    start_all(&net, &w, N_HOSTS, 1, 1);
    net_kill(&net, DEAD);
    msec died_at = net_ms(&net);
    net_run(&net, net.now + 60 * (usec)SECOND);
    net_kill(&net, RESTARTED);
    net_start(&net, RESTARTED, SURVIVOR);
    net_run(&net, net.now + 10 * SECOND);

    assert_true(
        gossip_find(net.nodes[RESTARTED].gossip, gossip_id_of(net.nodes[DEAD].name), &dead));
    assert_non_null(dead.summary);
    assert_true(dead.born <= died_at + 1000); /* an age does not include the time on the wire */
    net_done(&net);
}

static void test_vanished_hosts_and_two_of_two(void **state)
{
    (void)state;
    for (uint32_t n = 2; n < 8; n++) {
        struct net net;
        struct watch w;
        start_all(&net, &w, n, n, n);
        w.exempt[w.n_exempt++] = 1;
        net_vanish(&net, 1);
        assert_in_range(time_of_death(&net, 1, 20 * SECOND), 1, 6 * SECOND);
        assert_int_equal(w.false_deaths, 0);
        net_done(&net);
    }
}

static void test_pauses_kill_nobody(void **state)
{
    (void)state;
    struct net net;
    struct watch w;
    start_all(&net, &w, 150, 6, 11);
    for (int t = 0; t < 120; t++) {
        for (uint32_t i = 0; i < net.n / 15; i++)
            net_pause(&net, (uint32_t)(net_random(&net) % net.n),
                      500000 + (usec)(net_random(&net) % 2000000));
        net_run(&net, net.now + SECOND);
    }
    if (w.false_deaths > 0)
        fail_msg("%u deaths: %s", w.false_deaths, w.first);
    net_done(&net);
}

/* Whoever runs for a moment between two pauses speaks, and its silence counts from there. */
static void test_pauses_in_a_row_kill_nobody(void **state)
{
    (void)state;
    struct net net;
    struct watch w;
    start_all(&net, &w, 100, 6, 13);
    for (int t = 0; t < 40; t++) {
        for (uint32_t i = 0; i < 10; i++)
            net_pause(&net, 7 * i + (uint32_t)t / 10, 2500000);
        net_run(&net, net.now + 2501000);
    }
    if (w.false_deaths > 0)
        fail_msg("%u deaths: %s", w.false_deaths, w.first);
    net_done(&net);
}

static void test_loss_kills_nobody(void **state)
{
    (void)state;
    struct net net;
    struct watch w;
    start_all(&net, &w, 100, 6, 12);
    net.loss = 0.05;
    net_run(&net, net.now + 120 * (usec)SECOND);
    if (w.false_deaths > 0)
        fail_msg("%u deaths: %s", w.false_deaths, w.first);
    net_done(&net);
}

static void test_goodbye_is_no_death(void **state)
{
    (void)state;
    struct net net;
    struct watch w;
    start_all(&net, &w, 50, 5, 13);
    net_leave(&net, 17);
    net_run(&net, net.now + SECOND);
    assert_int_equal(net_count(&net, 17, GOSSIP_GONE_LEFT), 49);
    net_run(&net, net.now + 20 * SECOND);
    assert_int_equal(net_count(&net, 17, GOSSIP_GONE_LEFT), 49);
    assert_int_equal(w.false_deaths, 0);
    net_start(&net, 17, 3);
    net_run(&net, net.now + 10 * SECOND);
    assert_true(all_agree(&net));
    net_done(&net);
}

static void test_mass_restart_leaves_no_stale_deaths(void **state)
{
    (void)state;
    struct net net;
    struct watch w;
    start_all(&net, &w, 80, 4, 14);
    for (uint32_t i = 0; i < net.n; i++)
        if (i != 5)
            net_kill(&net, i);
    net_run(&net, net.now + 30 * SECOND); /* one is left to bury them all */
    for (uint32_t i = 0; i < net.n; i++)
        if (i != 5)
            net_start(&net, i, i % 7);
    net_run(&net, net.now + 40 * SECOND);
    assert_true(all_agree(&net));
    net_done(&net);
}

static void test_partition_heals(void **state)
{
    (void)state;
    struct net net;
    struct watch w;
    start_all(&net, &w, 60, 6, 15);
    for (uint32_t i = 0; i < net.n; i += 3)
        net.nodes[i].group = 1;
    net_run(&net, net.now + 90 * (usec)SECOND);
    assert_in_range(net_count(&net, 0, GOSSIP_GONE_DEAD), 30, 40); /* one side buries the other */
    for (uint32_t i = 0; i < net.n; i++)
        net.nodes[i].group = 0;
    net_run(&net, net.now + 120 * (usec)SECOND);
    assert_true(all_agree(&net));
    net_done(&net);
}

/* A host whose clock was set back, restarted: its new life has the smaller number. */
static void test_clock_set_back(void **state)
{
    (void)state;
    struct net net;
    struct watch w;
    struct gossip_member m;
    start_all(&net, &w, 20, 2, 16);
    w.exempt[w.n_exempt++] = 4;
    net_kill(&net, 4);
    net_run(&net, net.now + 5 * SECOND);
    net_start(&net, 4, 0);
    gossip_free(net.nodes[4].gossip);
    net.nodes[4].conf.incarnation = 1000;
    net.nodes[4].gossip = gossip_new(&net.nodes[4].conf, net_ms(&net));
    net_run(&net, net.now + 10 * SECOND);
    assert_true(all_agree(&net));
    assert_true(gossip_find(net.nodes[9].gossip, gossip_id_of(net.nodes[4].name), &m));
    assert_false(m.cloned);
    net_done(&net);
}

static unsigned clones_seen(const struct net *net, const char *name)
{
    struct gossip_member m;
    unsigned seen = 0;
    for (uint32_t i = 0; i < net->n; i++)
        seen += gossip_find(net->nodes[i].gossip, gossip_id_of(name), &m) && m.cloned;
    return seen;
}

/* Two hosts with one name, both alive: each raises its number above the other's, which takes ten
 * seconds to a minute, as links happen to break. */
static void test_clone_is_seen(void **state)
{
    (void)state;
    for (uint64_t seed = 17; seed < 23; seed++) {
        struct net net;
        struct watch w;
        start_all(&net, &w, 20, 2, seed);
        snprintf(net.nodes[4].name, sizeof net.nodes[4].name, "%s", net.nodes[5].name);
        w.exempt[w.n_exempt++] = 5;
        net_kill(&net, 4);
        net_run(&net, net.now + 5 * SECOND);
        net_start(&net, 4, 0);
        for (int s = 0; s < 90 && clones_seen(&net, net.nodes[5].name) < 18; s++)
            net_run(&net, net.now + SECOND);
        assert_in_range(clones_seen(&net, net.nodes[5].name), 18, 20);
        net_done(&net);
    }
}

/* ---- lies ---- */

enum lie { LIE_SUMMARY, LIE_FUTURE_SUMMARY, LIE_DEATH, LIE_GOODBYE, LIE_SUSPICION, LIE_LIFE, LIES };

static struct gossip_item *lie_of(const struct net *net, enum lie lie, uint32_t victim)
{
    const struct gossip_item *own = gossip_own(net->nodes[victim].gossip);
    enum gossip_kind kind = lie == LIE_DEATH       ? GOSSIP_DEAD
                            : lie == LIE_GOODBYE   ? GOSSIP_LEFT
                            : lie == LIE_SUSPICION ? GOSSIP_SUSPECT
                            : lie == LIE_LIFE      ? GOSSIP_MEMBER
                                                   : GOSSIP_SUMMARY;
    struct gossip_item *item = gossip_item_new(kind, own->host, own->host);
    item->urgent = true;
    item->incarnation =
        own->incarnation + (lie == LIE_FUTURE_SUMMARY || lie == LIE_LIFE ? 1000000 : 0);
    item->epoch = GOSSIP_EPOCH_MAX;
    item->sequence = UINT64_MAX;
    if (lie == LIE_LIFE) {
        item->name = xstrdup(own->name);
        item->address = xstrdup("@999");
        item->domain = xstrdup(own->domain);
        item->domain_hash = own->domain_hash;
    }
    return item;
}

/* A member says it of another to a neighbour, as if it had heard it. */
static void tell_lie(struct net *net, uint32_t liar, struct gossip_item *item)
{
    struct gossip_message *m = gossip_message_new();
    m->mesh = true;
    ARRAY_RESERVE(m->items, m->cap_items, 1);
    m->items[m->n_items++] = (struct gossip_carried){item, 0};
    net_step(net, net->nodes[liar].links[0].peer,
             &(struct gossip_event){.kind = GOSSIP_MESSAGE,
                                    .host = gossip_id_of(net->nodes[liar].name),
                                    .message = m});
    gossip_message_free(m);
}

/* What a member says of another is believed no longer than until that one is heard. */
static void test_lies_do_not_last(void **state)
{
    (void)state;
    for (int lie = 0; lie < LIES; lie++) {
        struct net net;
        struct watch w;
        const uint32_t liar = 3, victim = 9;
        start_all(&net, &w, 20, 4, 50 + (uint64_t)lie);
        net_run(&net, net.now + 20 * SECOND);
        for (int again = 0; again < 2; again++) {
            tell_lie(&net, liar, lie_of(&net, (enum lie)lie, victim));
            net_run(&net, net.now + 20 * SECOND);
        }
        assert_int_equal(net_count(&net, victim, GOSSIP_ALIVE), 19);
        for (uint32_t i = 0; i < net.n; i++) {
            struct gossip_member m;
            assert_true(gossip_find(net.nodes[i].gossip, gossip_id_of(net.nodes[victim].name), &m));
            if (i != victim && net_ms(&net) - m.born > 10000)
                fail_msg("lie %d: %s has heard nothing of %s for %lld ms", lie, net.nodes[i].name,
                         net.nodes[victim].name, (long long)(net_ms(&net) - m.born));
        }
        net_run(&net, net.now + 130 * (usec)SECOND);
        assert_int_equal(clones_seen(&net, net.nodes[victim].name), 0);
        net_done(&net);
    }
}

/* Hosts that there are not, perhaps with what they are said to use. */
static struct gossip_message *ghosts(const struct net *net, size_t n, bool speak)
{
    struct gossip_message *m = gossip_message_new();
    m->mesh = true;
    ARRAY_RESERVE(m->items, m->cap_items, 2 * n);
    for (size_t i = 0; i < n; i++) {
        _cleanup_(freep) char *name = xasprintf("ghost%zu", i);
        struct gossip_item *item =
            gossip_item_new(GOSSIP_MEMBER, gossip_id_of(name), gossip_id_of(name));
        item->urgent = true;
        item->incarnation = 1700000000000u + (uint64_t)net_ms(net);
        item->name = TAKE_PTR(name);
        item->address = xstrdup("@999");
        item->domain = xstrdup("");
        item->domain_hash = item->host;
        m->items[m->n_items++] = (struct gossip_carried){item, 0};
        if (!speak)
            continue;
        struct gossip_item *summary = gossip_item_new(GOSSIP_SUMMARY, item->host, item->host);
        summary->urgent = true;
        summary->incarnation = item->incarnation;
        summary->sequence = 1;
        m->items[m->n_items++] = (struct gossip_carried){summary, 0};
    }
    return m;
}

static msec oldest_news(const struct net *net)
{
    msec oldest = 0;
    for (uint32_t i = 0; i < net->n; i++)
        for (uint32_t k = 0; k < net->n; k++) {
            struct gossip_member m;
            assert_true(gossip_find(net->nodes[i].gossip, gossip_id_of(net->nodes[k].name), &m));
            oldest = MAX(oldest, i != k ? net_ms(net) - m.born : 0);
        }
    return oldest;
}

/* One message full of invented hosts: the true ones stay linked with each other; where load was
 * invented with them, too, they are again as soon as that is old. */
static void test_invented_hosts_cut_nobody_off(void **state)
{
    (void)state;
    for (unsigned speak = 0; speak < 2; speak++) {
        struct net net;
        struct watch w;
        struct gossip_stats s;
        start_all(&net, &w, 20, 4, 70);
        net_run(&net, net.now + 20 * SECOND);
        struct gossip_message *m = ghosts(&net, 3000, speak != 0);
        net_step(&net, net.nodes[3].links[0].peer,
                 &(struct gossip_event){.kind = GOSSIP_MESSAGE,
                                        .host = gossip_id_of(net.nodes[3].name),
                                        .message = m});
        gossip_message_free(m);
        if (speak != 0)
            net_run(&net, net.now + 120 * (usec)SECOND);
        for (int i = 0; i < 100; i++) {
            net_run(&net, net.now + SECOND);
            assert_in_range(oldest_news(&net), 0, 11000);
        }
        for (uint32_t i = 0; i < net.n; i++) {
            gossip_stats(net.nodes[i].gossip, &s);
            assert_int_equal(s.alive, net.n);
        }
        assert_true(all_agree(&net));
        net_done(&net);
    }
}

/* The same asked for again and again in one message is said once. */
static void test_answers_are_bounded(void **state)
{
    (void)state;
    struct net net;
    struct watch w;
    struct gossip_out out = {0};
    start_all(&net, &w, 10, 2, 60);
    net_run(&net, net.now + 10 * SECOND);
    uint32_t peer = net.nodes[0].links[0].peer;
    struct gossip_message *m = gossip_message_new();
    size_t n = 30000, items = 0;
    ARRAY_RESERVE(m->want, m->cap_want, n);
    ARRAY_RESERVE(m->pull, m->cap_pull, n);
    ARRAY_RESERVE(m->pull_sequence, m->cap_pull_sequence, n);
    ARRAY_RESERVE(m->list, m->cap_list, n);
    m->n_want = m->n_pull = m->n_list = n;
    for (size_t i = 0; i < n; i++) {
        m->want[i] = m->pull[i] = m->list[i].id = gossip_id_of(net.nodes[7].name);
        m->pull_sequence[i] = m->list[i].version = 0;
    }
    gossip_step(net.nodes[peer].gossip,
                &(struct gossip_event){
                    .kind = GOSSIP_MESSAGE, .host = gossip_id_of(net.nodes[0].name), .message = m},
                net_ms(&net), &out);
    for (size_t i = 0; i < out.n; i++)
        items += out.items[i].message != NULL ? out.items[i].message->n_items : 0;
    assert_in_range(items, 1, 50);
    gossip_out_done(&out);
    gossip_message_free(m);
    net_done(&net);
}

static struct gossip_item *member_at(const char *name, const char *address)
{
    gossip_id id = gossip_id_of(name);
    struct gossip_item *item = gossip_item_new(GOSSIP_MEMBER, id, id);
    item->incarnation = 1;
    item->name = xstrdup(name);
    item->address = xstrdup(address);
    item->domain = xstrdup("");
    item->domain_hash = id;
    return item;
}

/* A host that was given another name still hears of the old one. */
static void test_nobody_calls_itself(void **state _unused_)
{
    const struct gossip_conf conf = {.host = "new", .address = "ip1:7440", .incarnation = 2};
    struct gossip_item *members[] = {member_at("old", "ip1:7440"), member_at("hv2", "ip2:7440")};
    struct gossip *g = gossip_new(&conf, 1000);
    struct gossip_out out = {0};
    size_t dials = 0;
    gossip_acquaint(g, members, ARRAY_SIZE(members));
    for (msec now = 1000; now < 3000; now += 100)
        gossip_step(g, &(struct gossip_event){.kind = GOSSIP_TICK}, now, &out);
    gossip_step(g, &(struct gossip_event){.kind = GOSSIP_DEMAND, .host = members[0]->host}, 3000,
                &out);
    for (size_t i = 0; i < out.n; i++) {
        if (out.items[i].kind != GOSSIP_DIAL)
            continue;
        assert_string_equal(out.items[i].address, "ip2:7440");
        dials++;
    }
    assert_int_equal(dials, 1);
    gossip_out_done(&out);
    gossip_free(g);
    gossip_item_unref(members[0]);
    gossip_item_unref(members[1]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_join),
        cmocka_unit_test(test_nobody_calls_itself),
        cmocka_unit_test(test_everybody_hears_everybody),
        cmocka_unit_test(test_rounds_are_few_and_quick),
        cmocka_unit_test(test_deaths_are_known_in_time),
        cmocka_unit_test(test_restart_keeps_the_age_of_summaries),
        cmocka_unit_test(test_vanished_hosts_and_two_of_two),
        cmocka_unit_test(test_pauses_kill_nobody),
        cmocka_unit_test(test_pauses_in_a_row_kill_nobody),
        cmocka_unit_test(test_loss_kills_nobody),
        cmocka_unit_test(test_goodbye_is_no_death),
        cmocka_unit_test(test_mass_restart_leaves_no_stale_deaths),
        cmocka_unit_test(test_partition_heals),
        cmocka_unit_test(test_clock_set_back),
        cmocka_unit_test(test_clone_is_seen),
        cmocka_unit_test(test_lies_do_not_last),
        cmocka_unit_test(test_invented_hosts_cut_nobody_off),
        cmocka_unit_test(test_answers_are_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
