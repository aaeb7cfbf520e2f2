/* What planner and checker call survivable is the same, of small clusters of every kind and of
 * large ones. The loss of two of so many hosts that not every pair is looked at: what they show of
 * all pairs at once holds for those that are tried, however their VMs are packed. */
#include "tests/lib/test.h"

#include <stdio.h>

#include "planner/check/world.h"
#include "planner/core/constraints/survive.h"
#include "planner/core/plan/rule_changes.h"
#include "planner/core/planner.h"
#include "proto/base/util.h"
#include "tests/lib/clusters.h"
#include "tests/lib/rng.h"

#define HOSTS 110 /* 5995 pairs: more than are looked at one by one */
#define FLEETS ((int)by_form(20, 60, 60))
#define CLUSTERS by_form(500, 2000, 2000)
#define CLUSTERS_MILD ((int)by_form(50, 150, 150))
#define TRIALS 60 /* pairs of a fleet */
#define VMS_MAX 24

struct fleet {
    int64_t memory[HOSTS], vcpus[HOSTS]; /* left */
    bool special[HOSTS];                 /* it has the network that some VMs want */

    struct vm {
        int host;
        int64_t memory, vcpus;
        bool wants;
    } vms[HOSTS * VMS_MAX];

    int n_vms;
};

static void add_vm(struct fleet *f, struct rng *r, int host, int64_t largest)
{
    struct vm v = {.host = host,
                   .memory = rng_between(r, 1, largest) * 256,
                   .vcpus = rng_between(r, 1, 8),
                   .wants = f->special[host] && rng_chance(r, 50000)};
    if (v.memory > f->memory[host] || v.vcpus > f->vcpus[host])
        return;
    f->memory[host] -= v.memory;
    f->vcpus[host] -= v.vcpus;
    f->vms[f->n_vms++] = v;
}

static struct fleet *draw(struct rng *r)
{
    struct fleet *f = xcalloc(1, sizeof *f);
    int64_t tries = rng_between(r, 4, VMS_MAX), largest = rng_between(r, 4, 64);
    unsigned special = (unsigned)rng_between(r, 0, 100000);
    for (int h = 0; h < HOSTS; h++) {
        f->memory[h] = 65536;
        f->vcpus[h] = 64;
        f->special[h] = rng_chance(r, special);
        for (int64_t i = 0; i < tries; i++)
            add_vm(f, r, h, largest);
    }
    return f;
}

static void write_snapshot(const struct fleet *f, int64_t n_plus, struct buf *b)
{
    buf_addf(b,
             "{\"schema\":\"skein.snapshot/1\",\"cluster\":\"t\",\"taken_at\":\"2026-11-22T01:30:"
             "00Z\",\"seed\":1,\"limits\":{\"n_plus\":%d},\"hosts\":[",
             (int)n_plus);
    for (int h = 0; h < HOSTS; h++)
        buf_addf(b,
                 "%s{\"name\":\"h%d\",\"state\":\"up\",\"cpu\":{\"cores\":64},\"memory\":{"
                 "\"total_mib\":65536},\"networks\":[%s]}",
                 h > 0 ? "," : "", h, f->special[h] ? "\"a\"" : "");
    buf_addf(b, "],\"vms\":[");
    for (int v = 0; v < f->n_vms; v++)
        buf_addf(b,
                 "%s{\"name\":\"v%d\",\"host\":\"h%d\",\"state\":\"running\",\"vcpus\":%d,"
                 "\"memory_mib\":%d,\"networks\":[%s]}",
                 v > 0 ? "," : "", v, f->vms[v].host, (int)f->vms[v].vcpus, (int)f->vms[v].memory,
                 f->vms[v].wants ? "\"a\"" : "");
    buf_addf(b, "]}");
}

/* Runs the planner, and brings the fleet to where its plan does: the number of hosts whose loss it
 * kept survivable. */
static int64_t consolidate(struct fleet *f, const struct buf *snapshot, int *ret_moves)
{
    struct model *m;
    struct planner_result *r;
    struct err err;
    assert_ok(model_parse(snapshot->data, snapshot->len, &m, &err), &err);
    struct planner_problem p = {.model = m,
                                .mode = PLANNER_CONSOLIDATE,
                                .now = m->taken_at,
                                .n_plus = QUANTITY_UNKNOWN,
                                .max_moves = 40};
    assert_ok(planner_run(&p, &r, &err), &err);
    for (int i = 0; i < r->n_actions; i++)
        f->vms[atoi(m->vms[r->actions[i].vm].name + 1)].host =
            atoi(m->hosts[r->actions[i].to].name + 1);
    int64_t kept = r->n_plus_kept;
    *ret_moves += r->n_actions;
    planner_result_free(r);
    model_free(m);
    return kept;
}

static bool planner_says(const struct buf *snapshot)
{
    struct model *m;
    struct planner_result *r;
    struct err err;
    assert_ok(model_parse(snapshot->data, snapshot->len, &m, &err), &err);
    struct planner_problem p = {/* no moves: the verdict is about the snapshot */
                                .model = m,
                                .mode = PLANNER_MOVES,
                                .now = m->taken_at,
                                .n_plus = QUANTITY_UNKNOWN};
    assert_ok(planner_run(&p, &r, &err), &err);
    bool skips_tied;
    bool holds = rule_changes_n_plus(m, r, &skips_tied) == r->n_plus && !skips_tied;
    planner_result_free(r);
    model_free(m);
    return holds;
}

static bool checker_says(const struct buf *snapshot)
{
    struct world w;
    struct err err;
    assert_ok(world_read(snapshot->data, snapshot->len, &w, &err), &err);
    bool holds = world_survives(&w, w.n_plus, true);
    world_done(&w);
    return holds;
}

static int by_size(const void *a, const void *b)
{
    const struct vm *p = a, *q = b;
    return (p->memory < q->memory) - (p->memory > q->memory);
}

/* The largest first, each to any host that can take it: does every one find a host? */
static bool packs(const struct fleet *f, struct rng *r, int lost, int too)
{
    struct fleet left = *f;
    for (int v = 0; v < f->n_vms; v++) {
        const struct vm *vm = &f->vms[v];
        int from = (int)rng_below(r, HOSTS), host = -1;
        for (int i = 0; i < HOSTS && host < 0; i++) {
            int h = (from + i) % HOSTS;
            if (h != lost && h != too && left.memory[h] >= vm->memory &&
                left.vcpus[h] >= vm->vcpus && (!vm->wants || f->special[h]))
                host = h;
        }
        if (vm->host != lost && vm->host != too)
            continue;
        if (host < 0)
            return false;
        left.memory[host] -= vm->memory;
        left.vcpus[host] -= vm->vcpus;
    }
    return true;
}

static void what_is_shown_of_all_pairs_holds_for_each(void **state)
{
    (void)state;
    int shown = 0;
    for (uint64_t seed = 1; seed <= (uint64_t)FLEETS; seed++) {
        struct rng r = {seed};
        struct fleet *f = draw(&r);
        _cleanup_(buf_done) struct buf snapshot = {0};
        write_snapshot(f, 2, &snapshot);
        bool holds = planner_says(&snapshot);
        if (holds != checker_says(&snapshot))
            fail_msg("seed %d: the planner says %d, the checker not", (int)seed, holds);
        shown += holds;
        qsort(f->vms, (size_t)f->n_vms, sizeof *f->vms, by_size);
        for (int i = 0; i < TRIALS && holds; i++) {
            int lost = (int)rng_below(&r, HOSTS), too = (int)rng_below(&r, HOSTS);
            if (!packs(f, &r, lost, too))
                fail_msg("seed %d: the loss of h%d and h%d is too much", (int)seed, lost, too);
        }
        free(f);
    }
    printf("%d of %d fleets survive any two hosts' loss\n", shown, FLEETS);
    assert_true(shown > FLEETS / 4 && shown < FLEETS);
}

/* Also where fewer than asked for are. */
static void what_is_survivable_stays_so(void **state)
{
    (void)state;
    int fewer = 0, moves = 0;
    for (uint64_t seed = 1; seed <= (uint64_t)FLEETS / 2; seed++) {
        struct rng r = {seed};
        struct fleet *f = draw(&r);
        _cleanup_(buf_done) struct buf before = {0}, after = {0};
        write_snapshot(f, 3, &before);
        int64_t kept = consolidate(f, &before, &moves);
        write_snapshot(f, kept, &after);
        if (kept > 0 && !checker_says(&after))
            fail_msg("seed %d: the loss of %d hosts is too much now", (int)seed, (int)kept);
        fewer += kept > 0 && kept < 3;
        free(f);
    }
    printf("%d moves; fewer hosts than asked for were kept to in %d fleets\n", moves, fewer);
    assert_true(fewer > 0 && moves > 0);
}

/* The checker reads the lists in another order than the planner. */
static void both_say_the_same(void **state)
{
    (void)state;
    int held = 0;
    for (uint64_t seed = CLUSTERS + 1; seed <= 2 * CLUSTERS; seed++) {
        struct dice d = {.state = seed * 2654435761U + 1}, order = {.state = seed};
        struct cluster c;
        cluster_make(&d, &c);
        json_object_set_new(c.limits, "n_plus", json_integer(between(&d, 1, 3)));
        struct buf one = {.data = cluster_snapshot(&c, NULL)};
        struct buf other = {.data = cluster_snapshot(&c, &order)};
        one.len = strlen(one.data);
        other.len = strlen(other.data);
        bool holds = planner_says(&one);
        if (holds != checker_says(&other))
            fail_msg("seed %d: the planner says %d, the checker not", (int)seed, holds);
        held += holds;
        buf_done(&one);
        buf_done(&other);
        cluster_done(&c);
    }
    printf("%d of %d clusters survive what they are asked to\n", held, (int)CLUSTERS);
    assert_true(held > (int)CLUSTERS / 10 && held < (int)CLUSTERS);
}

/* ---- must rules ---- */

/* h1 runs a and b, h2 runs c, and h3 and h4 are empty. Each host has room for all three VMs. */
static void expect_survives(bool expected, const char *h3_state, const char *h4_state,
                            const char *rule)
{
    _cleanup_(buf_done) struct buf b = {0};
    const char *const states[] = {"up", "up", h3_state, h4_state};
    buf_adds(&b, "{'schema':'skein.snapshot/"
                 "1','taken_at':'2026-11-22T01:30:00Z','limits':{'n_plus':1},'hosts':[");
    for (int h = 0; h < 4; h++)
        buf_addf(&b, "%s{'name':'h%d','state':'%s','cpu':{'cores':8},'memory':{'total_mib':8192}}",
                 h > 0 ? "," : "", h + 1, states[h]);
    buf_adds(&b, "],'vms':[");
    for (int v = 0; v < 3; v++)
        buf_addf(&b, "%s{'name':'%c','host':'h%d','state':'running','vcpus':1,'memory_mib':1024}",
                 v > 0 ? "," : "", 'a' + v, 1 + v / 2);
    buf_addf(&b, "],'rules':[{'name':'r',%s}]}", rule);
    for (char *quote; (quote = strchr(b.data, '\'')) != NULL;)
        *quote = '"';
    if (planner_says(&b) != expected || checker_says(&b) != expected)
        fail_msg("%s with h3 %s: expected %d, planner %d, checker %d", rule, h3_state, expected,
                 planner_says(&b), checker_says(&b));
}

static void must_rules_restrict_restarts(void **state)
{
    (void)state;
    const char *licence = "'type':'run-on','vms':['a'],'hosts':['h1','h3']";
    const char *apart = "'type':'anti-affinity','vms':['a','c']";
    const char *alone = "'type':'exclusive','vms':['c']";
    expect_survives(true, "up", "up", licence);
    expect_survives(false, "standby", "up", licence);
    expect_survives(true, "up", "standby", apart);
    expect_survives(false, "standby", "standby", apart);
    expect_survives(true, "up", "standby", alone);
    expect_survives(false, "standby", "standby", alone);
    expect_survives(true, "standby", "up",
                    "'type':'run-on','enforcement':'should','vms':['a'],'hosts':['h1','h3']");
    /* No placement could keep these after a loss, so they do not count. */
    expect_survives(true, "up", "up", "'type':'run-on','vms':['a'],'hosts':['h1']");
    expect_survives(true, "draining", "up", licence);
    expect_survives(true, "maintenance", "maintenance", apart);
}

/* Random moves, with the margins kept from step to step. */
static void margins_follow_the_moves(void **state)
{
    (void)state;
    int lost = 0, held = 0;
    for (uint64_t seed = 1; seed <= (uint64_t)CLUSTERS; seed++) {
        struct dice d = {.state = seed * 2654435761U + 1};
        struct cluster c;
        struct model *m;
        struct verdicts none;
        struct err err;
        cluster_make(&d, &c);
        _cleanup_(freep) char *text = cluster_snapshot(&c, NULL);
        assert_ok(model_parse(text, strlen(text), &m, &err), &err);
        struct planner_problem p = {.model = m, .mode = PLANNER_MOVES, .now = m->taken_at};
        verdicts_init(&none, &p);
        struct lower *l = lower_new(&p, &none);
        struct state *s = search_state_new(&l->in);
        struct survive *x = survive_look(l, s, 1);
        for (int i = 0; i < 10 && m->n_vms > 0; i++) {
            int vm = (int)roll(&d, (uint64_t)m->n_vms), host = (int)roll(&d, (uint64_t)m->n_hosts);
            if (s->at[vm] >= 0 && s->at[vm] != host)
                state_move(s, vm, host);
            bool holds = survive_step(x);
            if (holds != (survive_most_with_rules(l, s, 1) == 1))
                fail_msg("seed %d, move %d: a fresh look disagrees", (int)seed, i);
            held += holds;
            lost += !holds;
        }
        survive_free(x);
        search_state_free(s);
        lower_free(l);
        verdicts_done(&none);
        model_free(m);
        cluster_done(&c);
    }
    assert_true(held > 0 && lost > 0);
}

/* ---- room for a lost host is made where there is none ---- */

/* Runs the planner and carries its plan out; how many moves it made. */
static int carry_out(struct cluster *c, enum planner_mode mode, const struct planner_move *move)
{
    struct model *m;
    struct planner_result *r;
    struct err err;
    _cleanup_(freep) char *text = cluster_snapshot(c, NULL);
    assert_ok(model_parse(text, strlen(text), &m, &err), &err);
    struct planner_problem p = {.model = m,
                                .mode = mode,
                                .now = m->taken_at,
                                .moves = move,
                                .n_moves = move != NULL,
                                .n_plus = QUANTITY_UNKNOWN};
    assert_ok(planner_run(&p, &r, &err), &err);
    for (int i = 0; i < r->n_actions; i++)
        cluster_move(c, vm_label(&m->vms[r->actions[i].vm]), m->hosts[r->actions[i].from].name,
                     m->hosts[r->actions[i].to].name);
    int n = r->n_actions;
    planner_result_free(r);
    model_free(m);
    return n;
}

static bool is_survivable(const struct cluster *c)
{
    struct buf text = {.data = cluster_snapshot(c, NULL)};
    text.len = strlen(text.data);
    bool yes = checker_says(&text);
    buf_done(&text);
    return yes;
}

/* Hosts of 8 GiB that are half full of large VMs: room for one more is a matter of where the others
 * are. False: too much else is odd in it. */
static bool draw_cluster(uint64_t seed, struct cluster *c)
{
    int used[8] = {0};
    struct dice d = {.state = seed * 2654435761U + 1};
    cluster_make(&d, c);
    json_object_set_new(c->limits, "n_plus", json_integer(1));
    for (int h = 0; h < c->n_hosts; h++) {
        json_t *host = json_array_get(c->hosts, (size_t)h);
        json_object_set_new(host, "memory", json_pack("{s:i}", "total_mib", 8192));
        json_object_set_new(host, "cpu", json_pack("{s:i}", "cores", 64));
    }
    for (int v = c->n_vms - 1; v >= 0; v--) {
        json_t *vm = json_array_get(c->vms, (size_t)v);
        int h = (int)roll(&d, (uint64_t)c->n_hosts), mib = 512 * between(&d, 1, 11);
        json_object_set_new(vm, "host", json_sprintf("h%d", h));
        json_object_set_new(vm, "memory_mib", json_integer(mib));
        if (used[h] + mib <= 6144)
            used[h] += mib;
        else
            json_array_remove(c->vms, (size_t)v);
    }
    json_array_clear(c->in_flight);
    json_array_clear(c->reservations);
    c->n_vms = (int)json_array_size(c->vms);
    return d.harsh == 0;
}

/* Is there one move after which it is? */
static bool one_move_would_do(uint64_t seed, const struct cluster *c)
{
    for (int i = 0; i < c->n_vms * c->n_hosts; i++) {
        struct cluster other;
        struct planner_move move = {i / c->n_hosts, i % c->n_hosts};
        draw_cluster(seed, &other);
        bool yes = carry_out(&other, PLANNER_MOVES, &move) == 1 && is_survivable(&other);
        cluster_done(&other);
        if (yes)
            return true;
    }
    return false;
}

static void room_is_made(void **state)
{
    (void)state;
    int lacking = 0, made = 0, moves = 0;
    for (uint64_t seed = 1; lacking < CLUSTERS_MILD; seed++) {
        struct cluster c;
        if (draw_cluster(seed, &c) && !is_survivable(&c)) {
            int n = carry_out(&c, PLANNER_SECURE, NULL);
            lacking++;
            made += n > 0;
            moves += n;
            if (n > 0 ? !is_survivable(&c) : one_move_would_do(seed, &c))
                fail_msg("seed %d: %d moves do not make room", (int)seed, n);
        }
        cluster_done(&c);
    }
    printf("room for a lost host is made in %d of %d clusters, by %d moves\n", made, lacking,
           moves);
    assert_true(made > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(both_say_the_same),
        cmocka_unit_test(what_is_shown_of_all_pairs_holds_for_each),
        cmocka_unit_test(what_is_survivable_stays_so),
        cmocka_unit_test(must_rules_restrict_restarts),
        cmocka_unit_test(margins_follow_the_moves),
        cmocka_unit_test(room_is_made),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
