/* Links between hosts of one cluster: frames pass, links break and come back. */
#include "tests/unit/tls/transport_fixture.h"

#include <sys/resource.h>

static bool check_status(void *arg, const struct transport_link *link)
{
    const struct node *peer = arg;
    assert_int_equal(link->state, LINK_UP);
    assert_string_equal(link->peer.host, peer->name);
    assert_string_equal(link->peer.listen, peer->address);
    assert_string_equal(link->peer.version, "test");
    assert_int_equal(strlen(link->key), 64);
    assert_int_equal(link->expires_wall, NOW + 30 * DAY);
    return true;
}

static void two_join_and_talk(void **state)
{
    (void)state;
    struct err err = {0};
    struct node *a = node_new(&world_one, "hv1"), *b = node_new(&world_one, "hv2");
    b->echo = true;
    assert_err(transport_send(a->t, "hv2", "x", 1, &err), &err, ERR_UNAVAILABLE, "hv2");
    dial(a, b);
    run_until(linked(a, b));
    transport_links(a->t, check_status, b);
    transport_links(b->t, check_status, a);
    assert_ok(transport_send(a->t, "hv2", "hello", 5, &err), &err);
    run_until(a->frames == 1);
    assert_int_equal(a->bytes, 5);
    assert_ok(transport_send(a->t, "hv2", "", 0, &err), &err);
    run_until(a->frames == 2);
    msec certificate, crl;
    transport_validity(a->t, &certificate, &crl);
    assert_int_equal(certificate, NOW + 30 * DAY);
    assert_int_equal(crl, NOW + 30 * DAY);
}

static bool is_hv2(void *arg _unused_, const char *host)
{
    return strcmp(host, "hv2") == 0;
}

static void priority_input_overtakes_a_backlog(void **state _unused_)
{
    static const uint8_t report[64 << 10];
    struct err err = {0};
    struct node *leader = node_make(&world_one, "hv1");
    struct transport_conf conf = conf_of(leader);
    conf.has_priority = is_hv2;
    node_start_with(leader, &conf);
    struct node *voter = node_new(&world_one, "hv2"), *other = node_new(&world_one, "hv3");
    dial(voter, leader);
    dial(other, leader);
    run_until(linked(voter, leader) && linked(other, leader));
    assert_ok(transport_send(other->t, "hv1", report, sizeof report, &err), &err);
    transport_pending(other->t);
    usleep(200000);
    transport_process(leader->t, mono(), 1); /* queues the rest of the report */
    assert_ok(transport_send(voter->t, "hv1", "beat", 4, &err), &err);
    transport_pending(voter->t);
    for (int i = 0; i < 6 && leader->frames == 0; i++) { /* the report needs nine steps */
        usleep(100000u << i);
        transport_process(leader->t, mono(), 1);
    }
    assert_int_equal(leader->bytes, 4);
    run_until(leader->bytes == 4 + sizeof report);
}

static void large_frames_pass_up_to_the_limit(void **state)
{
    (void)state;
    struct err err = {0};
    struct node *a = node_new(&world_one, "hv1"), *b = node_new(&world_one, "hv2");
    b->echo = true;
    dial(a, b);
    run_until(linked(a, b));
    size_t max = 1u << 20;
    _cleanup_(freep) uint8_t *frame = xcalloc(1, max + 1);
    assert_ok(transport_send(a->t, "hv2", frame, max, &err), &err);
    assert_err(transport_send(a->t, "hv2", frame, max + 1, &err), &err, ERR_LIMIT, "1048577");
    run_until(a->frames == 1);
    assert_int_equal(a->bytes, max);
}

/* More than the queues hold at a time, both ways: bounded, nothing lost, order kept. */
static void twenty_thousand_frames(void **state)
{
    (void)state;
    struct err err = {0};
    struct node *a = node_new(&world_one, "hv1"), *b = node_new(&world_one, "hv2");
    b->echo = b->in_order = a->in_order = true;
    dial(a, b);
    run_until(linked(a, b));
    uint8_t frame[300] = {0};
    uint32_t sent = 0;
    msec started = mono();
    while (a->frames < 20000 && mono() < started + 60000) {
        for (int i = 0; i < 100 && sent < 20000; i++) {
            memcpy(frame, &sent, sizeof sent);
            if (transport_send(a->t, "hv2", frame, sizeof frame, &err) < 0)
                break;
            sent++;
        }
        turn();
    }
    assert_int_equal(a->frames, 20000);
    print_message("20000 echoes of 300 B in %lld ms\n", (long long)(mono() - started));
}

static bool take_link(void *arg, const struct transport_link *link)
{
    *(struct transport_link *)arg = *link;
    return link->state != LINK_UP;
}

/* What is sent in one turn of the loop to one peer is one record: a record costs both ends more
 * than what stands in it. */
static void frames_of_one_turn_go_together(void **state)
{
    (void)state;
    struct err err = {0};
    struct node *a = node_new(&world_one, "hv1"), *b = node_new(&world_one, "hv2");
    struct transport_link before, after;
    b->in_order = true;
    dial(a, b);
    run_until(linked(a, b));
    run_for(50);
    transport_links(a->t, take_link, &before);
    for (uint32_t i = 0; i < 100; i++)
        assert_ok(transport_send(a->t, "hv2", &i, sizeof i, &err), &err);
    run_until(b->frames == 100);
    transport_links(a->t, take_link, &after);
    assert_int_equal(after.frames_out - before.frames_out, 100);
    assert_in_range(after.bytes_out - before.bytes_out, 100 * 8, 100 * 8 + 100);
}

static void queue_is_bounded(void **state)
{
    (void)state;
    struct err err = {0};
    struct node *a = node_new(&world_one, "hv1"), *b = node_new(&world_one, "hv2");
    dial(a, b);
    run_until(linked(a, b));
    size_t size = 100000;
    _cleanup_(freep) uint8_t *frame = xcalloc(1, size);
    unsigned sent = 0;
    while (transport_send(a->t, "hv2", frame, size, &err) == 0) /* b does not read */
        assert_true(++sent < 1000);
    assert_string_equal(err_name(err.code), "CAPACITY");
    assert_true(sent >= 40);
    run_until(b->frames == sent); /* and all of what was taken arrives */
    assert_ok(transport_send(a->t, "hv2", frame, size, &err), &err);
    run_until(b->frames == sent + 1);
}

static void both_dial_and_one_link_stays(void **state)
{
    (void)state;
    struct node *a = node_new(&world_one, "hv1"), *b = node_new(&world_one, "hv2");
    dial(a, b);
    dial(b, a);
    run_until(linked(a, b));
    run_for(1500);
    assert_true(linked(a, b));
    assert_int_equal(links_of(a), 1);
    assert_int_equal(links_of(b), 1);
    assert_int_equal(a->ups, 1);
    assert_int_equal(b->ups, 1);
    assert_int_equal(a->downs + b->downs, 0);
}

static void peer_dies_and_returns(void **state)
{
    (void)state;
    struct err err = {0};
    struct node *a = node_new(&world_one, "hv1"), *b = node_new(&world_one, "hv2");
    dial(a, b);
    dial(b, a);
    run_until(linked(a, b));
    for (unsigned round = 1; round <= 3; round++) {
        node_stop(b);
        run_until(a->downs == round);
        run_for(100);
        node_start(b);
        if (round == 2)
            dial(b, a);
        run_until(linked(a, b));
        assert_int_equal(a->ups, round + 1);
    }
    b->frames = 0;
    assert_ok(transport_send(a->t, "hv2", "x", 1, &err), &err);
    run_until(b->frames == 1);
}

/* A copy of a host: the newer one keeps its links, the older one is told of it. */
static void an_older_life_hears_of_the_newer(void **state)
{
    (void)state;
    struct node *a = node_new(&world_one, "hv1"), *older = node_new(&world_one, "hv2"),
                *newer = node_new(&world_one, "hv2");
    dial(newer, a);
    run_until(linked(a, newer));
    dial(older, a);
    run_until(older->newer != 0);
    run_for(100);
    assert_true(linked(a, newer));
    assert_int_equal(a->downs + newer->downs, 0);
    assert_int_equal(newer->newer, 0);
    node_stop(newer); /* one that took its place says nothing of the sort */
    run_until(a->downs == 1);
    older->newer = 0;
    run_until(linked(a, older));
    run_for(100);
    assert_int_equal(older->newer, 0);
}

static void four_make_a_mesh(void **state)
{
    (void)state;
    struct node *n[4];
    const char *const names[] = {"hv1", "hv2", "hv3", "hv4"};
    for (size_t i = 0; i < 4; i++)
        n[i] = node_new(&world_one, names[i]);
    for (size_t i = 0; i < 4; i++)
        for (size_t j = 0; j < 4; j++)
            dial(n[i], n[j]); /* itself, too */
    run_until(n[0]->n_up == 3 && n[1]->n_up == 3 && n[2]->n_up == 3 && n[3]->n_up == 3);
    run_for(1300);
    for (size_t i = 0; i < 4; i++) {
        assert_int_equal(links_of(n[i]), 3);
        assert_int_equal(n[i]->downs, 0);
    }
}

/* hv2 knows that the link hv1 dialled is dead, hv1 does not, and would prefer it: hv2's new link
 * must win all the same, and stay. */
static void half_dead_link_gives_way(void **state)
{
    (void)state;
    struct err err = {0};
    char address[TRANSPORT_ADDRESS_SIZE];
    struct node *one = node_new(&world_one, "hv1"), *two = node_new(&world_one, "hv2");
    relay_start(two, address);
    assert_ok(transport_dial(one->t, address, &err), &err);
    run_until(linked(one, two));
    relay.frozen = true;
    close(relay.ends[1]);
    run_until(two->downs == 1);
    dial(two, one);
    run_until(transport_is_up(two->t, "hv1"));
    run_for(2500);
    assert_true(linked(one, two));
    assert_int_equal(two->downs, 1);
    assert_int_equal(one->downs, 0);
    assert_ok(transport_send(one->t, "hv2", "a", 1, &err), &err);
    assert_ok(transport_send(two->t, "hv1", "b", 1, &err), &err);
    run_until(one->frames == 1 && two->frames == 1);
    relay_stop();
}

/* Stopped, not closed: TCP stays open, nobody answers. */
static void silent_peers_are_given_up(void **state)
{
    (void)state;
    struct node *a = node_make(&world_one, "hv1"), *b = node_new(&world_one, "hv2");
    struct transport_conf conf = conf_of(a);
    conf.ping_ms = 50;
    conf.silence_ms = 300;
    node_start_with(a, &conf);
    dial(a, b);
    run_until(linked(a, b));
    run_for(600); /* pings keep it */
    assert_int_equal(a->downs, 0);
    struct transport *held = b->t;
    b->t = NULL;
    run_until(a->downs == 1);
    assert_non_null(strstr(a->down_why, "no response from the peer for"));
    b->t = held;
    run_until(linked(a, b));
}

static void own_slowness_blames_nobody(void **state)
{
    (void)state;
    struct node *a = node_make(&world_one, "hv1"), *b = node_new(&world_one, "hv2");
    struct transport_conf conf = conf_of(a);
    conf.ping_ms = 50;
    conf.silence_ms = 300;
    node_start_with(a, &conf);
    dial(a, b);
    run_until(linked(a, b));
    struct timespec nap = {.tv_nsec = 700000000};
    nanosleep(&nap, NULL);
    transport_tick(a->t, mono()); /* before it has read what came meanwhile */
    run_for(500);
    assert_string_equal(a->down_why, "");
}

static void closing_and_undialling(void **state)
{
    (void)state;
    struct err err = {0};
    struct node *a = node_new(&world_one, "hv1"), *b = node_new(&world_one, "hv2");
    dial(a, b);
    dial(a, b);
    run_until(linked(a, b));
    transport_close(a->t, "hv2", "too many links");
    run_until(a->downs == 1 && b->downs == 1);
    assert_non_null(strstr(b->down_why, "too many links"));
    run_until(linked(a, b)); /* still dialled */
    transport_undial(a->t, b->address);
    transport_close(a->t, "hv2", "enough");
    run_until(a->downs == 2 && b->downs == 2);
    run_for(300);
    assert_false(transport_is_up(a->t, "hv2"));
    assert_err(transport_dial(a->t, "hv2:7440", &err), &err, ERR_INVALID, "not an IP address");
    assert_err(transport_dial(a->t, "127.0.0.1", &err), &err, ERR_INVALID, "IP:PORT");
    assert_err(transport_dial(a->t, "127.0.0.1:0", &err), &err, ERR_INVALID, "port");
    assert_err(transport_dial(a->t, "127.0.0.1:70000", &err), &err, ERR_INVALID, "port");
    assert_err(transport_dial(a->t, "[::1:7440", &err), &err, ERR_INVALID, "IP");
    assert_ok(transport_dial(a->t, "[::1]:7440", &err), &err);
}

/* A link stays though nobody wants it any more, and serves who wants it again: nobody waits for its
 * end, looking fifty times a second. */
static void link_is_wanted_again(void **state)
{
    (void)state;
    struct node *a = node_new(&world_one, "hv1"), *b = node_new(&world_one, "hv2");
    dial(a, b);
    run_until(linked(a, b));
    transport_undial(a->t, b->address);
    dial(a, b);
    run_for(100);
    assert_in_range(transport_tick(a->t, mono()) - mono(), 200, 60000);
    transport_close(a->t, "hv2", "enough");
    run_until(a->downs == 1 && b->downs == 1);
    run_until(linked(a, b)); /* it is dialled */
}

/* A node's certificate anew, below next, with the old root's word for it behind. */
static void renew_below(struct node *n, const struct pki_root *next, gnutls_x509_crt_t word)
{
    struct err err = {0};
    _cleanup_(pki_pair_done) struct pki_pair pair = {0};
    struct pki_request request = {.use = USE_AGENT, .name = n->name, .days = 60};
    assert_ok(pki_issue(next, &n->world->cluster, &request, NOW, &pair, &err), &err);
    _cleanup_(freep) char *crt = pki_crt_pem(pair.crt), *key = NULL;
    _cleanup_(freep) char *behind = word != NULL ? pki_crt_pem(word) : xstrdup("");
    _cleanup_(freep) char *both = xasprintf("%s%s", crt, behind);
    assert_ok(pki_key_pem(pair.key, NULL, &key, &err), &err);
    put(n, "host.pem", both);
    put(n, "host.key", key);
    assert_ok(transport_reload(n->t, &err), &err);
}

static void hold_roots(struct node *n, const char *document, const char *crl)
{
    struct err err = {0};
    put(n, "machines.pem", document);
    put(n, "crl.pem", crl);
    assert_ok(transport_reload(n->t, &err), &err);
}

/* One root takes another's place, host by host, and no link is ever down. */
static void links_outlive_their_root(void **state)
{
    (void)state;
    struct err err = {0};
    _cleanup_(pki_root_done) struct pki_root next = {0};
    _cleanup_(crt_freep) gnutls_x509_crt_t word = NULL;
    struct node *n[] = {node_new(&world_one, "hv1"), node_new(&world_one, "hv2"),
                        node_new(&world_one, "hv3")};
    const struct pki_root *old = &world_one.machines;
    dial(n[0], n[1]);
    dial(n[1], n[2]);
    dial(n[2], n[0]);
    run_until(linked(n[0], n[1]) && linked(n[1], n[2]) && linked(n[0], n[2]));
    assert_ok(pki_root_create(&world_one.cluster, ROOT_MACHINES, 3650, NOW, &next, &err), &err);
    assert_ok(pki_bridge(old, &next, &world_one.cluster, NOW, &word, &err), &err);
    _cleanup_(freep) char *new_pem = pki_crt_pem(next.crt), *old_pem = pki_crt_pem(old->crt),
                          *crl = NULL;
    _cleanup_(freep) char *both = xasprintf("%s%s", new_pem, old_pem);
    assert_ok(pki_crl(&next, NULL, NULL, 30, NOW, &crl, &err), &err);
    renew_below(n[0], &next, word); /* the others do not know that root yet */
    run_for(300);
    for (size_t i = 0; i < 3; i++)
        hold_roots(n[i], both, crl);
    renew_below(n[2], &next, word);
    run_for(1500); /* what was drained has ended */
    renew_below(n[1], &next, word);
    run_for(1500);
    for (size_t i = 0; i < 3; i++) {
        hold_roots(n[i], new_pem, crl);
        run_for(100);
    }
    run_fast(11000); /* none was only spared */
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(n[i]->downs, 0);
        assert_true(linked(n[i], n[(i + 1) % 3]));
    }
}

/* Who did not get a certificate of the new root is out when the old one has gone. */
static void who_stays_below_it_is_cut(void **state)
{
    (void)state;
    struct err err = {0};
    _cleanup_(pki_root_done) struct pki_root next = {0};
    _cleanup_(crt_freep) gnutls_x509_crt_t word = NULL;
    struct node *a = node_new(&world_one, "hv1"), *b = node_new(&world_one, "hv2");
    dial(a, b);
    run_until(linked(a, b));
    assert_ok(pki_root_create(&world_one.cluster, ROOT_MACHINES, 3650, NOW, &next, &err), &err);
    assert_ok(pki_bridge(&world_one.machines, &next, &world_one.cluster, NOW, &word, &err), &err);
    _cleanup_(freep) char *pem = pki_crt_pem(next.crt), *crl = NULL;
    assert_ok(pki_crl(&next, NULL, NULL, 30, NOW, &crl, &err), &err);
    renew_below(a, &next, word);
    hold_roots(a, pem, crl);
    run_fast(12000);
    assert_false(linked(a, b));
    assert_true(a->downs > 0);
}

static bool count_newer(void *arg, const struct transport_link *link)
{
    *(unsigned *)arg += link->expires_wall == NOW + 60 * DAY;
    return true;
}

static bool has_only_newer(const struct node *n)
{
    unsigned newer = 0;
    transport_links(n->t, count_newer, &newer);
    return newer == 1 && links_of(n) == 1;
}

/* A host's certificate is renewed, whichever side dialled: another link takes over, and no frame is
 * lost. */
static void renewal_loses_nothing(void **state)
{
    for (int dialler = 0; dialler < 2; dialler++) {
        struct err err = {0};
        struct node *a = node_new(&world_one, "hv1"), *b = node_new(&world_one, "hv2");
        unsigned sent = 0;
        dial(dialler == 0 ? a : b, dialler == 0 ? b : a);
        run_until(linked(a, b));
        renew_below(b, &world_one.machines, NULL);
        for (msec until = mono() + 15000; !has_only_newer(a) && mono() < until; sent++) {
            assert_ok(transport_send(a->t, "hv2", "x", 1, &err), &err);
            run_for(1);
        }
        assert_true(has_only_newer(a));
        run_until(b->frames == sent);
        assert_int_equal(a->downs + b->downs, 0);
        assert_int_equal(a->ups + b->ups, 2);
        stop_all(state);
    }
}

static void a_large_broadcast_takes_several_calls(void **state _unused_)
{
    struct err err = {0};
    struct rlimit files; /* each transport needs about ten descriptors */
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &files), 0);
    if (files.rlim_max < 2048)
        skip();
    files.rlim_cur = files.rlim_max;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &files), 0);
    struct node *hub = node_new(&world_one, "hub");
    for (unsigned i = 1; i < NODES_MAX; i++) {
        _cleanup_(freep) char *name = xasprintf("hv%u", i);
        struct node *peer = node_new(&world_one, name);
        dial(peer, hub);
        run_until(linked(hub, peer));
    }
    for (size_t i = 1; i < n_nodes; i++)
        assert_ok(transport_send(hub->t, nodes[i].name, "x", 1, &err), &err);
    assert_true(transport_pending(hub->t));
    for (size_t i = 1; i < n_nodes; i++)
        run_until(nodes[i].frames == 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_large_broadcast_takes_several_calls, stop_all),
        cmocka_unit_test_teardown(two_join_and_talk, stop_all),
        cmocka_unit_test_teardown(large_frames_pass_up_to_the_limit, stop_all),
        cmocka_unit_test_teardown(priority_input_overtakes_a_backlog, stop_all),
        cmocka_unit_test_teardown(twenty_thousand_frames, stop_all),
        cmocka_unit_test_teardown(frames_of_one_turn_go_together, stop_all),
        cmocka_unit_test_teardown(queue_is_bounded, stop_all),
        cmocka_unit_test_teardown(both_dial_and_one_link_stays, stop_all),
        cmocka_unit_test_teardown(peer_dies_and_returns, stop_all),
        cmocka_unit_test_teardown(an_older_life_hears_of_the_newer, stop_all),
        cmocka_unit_test_teardown(four_make_a_mesh, stop_all),
        cmocka_unit_test_teardown(silent_peers_are_given_up, stop_all),
        cmocka_unit_test_teardown(half_dead_link_gives_way, stop_all),
        cmocka_unit_test_teardown(own_slowness_blames_nobody, stop_all),
        cmocka_unit_test_teardown(closing_and_undialling, stop_all),
        cmocka_unit_test_teardown(link_is_wanted_again, stop_all),
        cmocka_unit_test_teardown(renewal_loses_nothing, stop_all),
        cmocka_unit_test_teardown(links_outlive_their_root, stop_all),
        cmocka_unit_test_teardown(who_stays_below_it_is_cut, stop_all),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
