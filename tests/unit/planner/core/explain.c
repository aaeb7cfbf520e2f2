#include "planner/core/planner.h"
#include "tests/lib/test.h"

#include <stdio.h>

#include "planner/core/constraints/places.h"
#include "planner/core/elsewhere.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define HOST(name)                                                                                 \
    "{\"name\":\"" name "\",\"state\":\"up\",\"cpu\":{\"cores\":8},"                               \
    "\"memory\":{\"total_mib\":8192}}"
#define VM(name, host, mib)                                                                        \
    "{\"name\":\"" name "\",\"host\":\"" host "\",\"state\":\"running\",\"vcpus\":1,"              \
    "\"memory_mib\":" mib ",\"cpu_used_cores\":0.5}"
#define SNAP(hosts, vms, rules)                                                                    \
    "{\"schema\":\"skein.snapshot/1\",\"taken_at\":\"2026-11-22T01:30:00Z\",\"hosts\":[" hosts     \
    "],\"vms\":[" vms "],\"rules\":[" rules "]}"

static struct planner_result *run(struct model **ret_m, const char *snapshot,
                                  enum planner_mode mode, int source)
{
    struct model *m = NULL;
    struct planner_result *r = NULL;
    struct err err;
    assert_ok(model_parse(snapshot, strlen(snapshot), &m, &err), &err);
    struct planner_problem p = {.model = m,
                                .mode = mode,
                                .now = m->taken_at,
                                .sources = &source,
                                .n_sources = mode == PLANNER_DRAIN,
                                .n_plus = QUANTITY_UNKNOWN};
    assert_ok(planner_run(&p, &r, &err), &err);
    *ret_m = m;
    return r;
}

static const struct planner_refusal *find(const struct planner_result *r, const char *code)
{
    for (int i = 0; i < r->n_refusals; i++)
        if (strcmp(r->refusals[i].code, code) == 0)
            return &r->refusals[i];
    fail_msg("no refusal %s", code);
    return NULL;
}

static void names_the_missing_amount(void **state)
{
    (void)state;
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_(planner_result_freep) struct planner_result *r =
        run(&m, SNAP(HOST("a") "," HOST("b"), VM("v", "a", "6144") "," VM("w", "b", "4096"), ""),
            PLANNER_DRAIN, 0);
    assert_int_equal(r->n_actions, 0);
    const struct planner_refusal *x = find(r, "MEMORY");
    assert_int_equal(x->why.amount, 2048);
    assert_string_equal(x->why.relax, "free 2048 MiB on b");
    assert_int_equal(find(r, "NO_HOST")->host, MODEL_NONE);
}

static void names_the_smallest_conflict(void **state)
{
    (void)state;
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_(planner_result_freep) struct planner_result *r = run(
        &m,
        SNAP(HOST("a") "," HOST("b") "," HOST("c"), VM("v", "a", "1024") "," VM("w", "b", "512"),
             "{\"name\":\"only-bc\",\"type\":\"run-on\",\"vms\":[\"v\"],\"hosts\":[\"b\",\"c\"]},"
             "{\"name\":\"not-c\",\"type\":\"not-on\",\"vms\":[\"v\"],\"hosts\":[\"c\"]},"
             "{\"name\":\"apart\",\"type\":\"anti-affinity\",\"vms\":[\"v\",\"w\"]},"
             "{\"name\":\"beside-the-point\",\"type\":\"not-on\",\"vms\":[\"w\"],"
             "\"hosts\":[\"c\"]}"),
        PLANNER_DRAIN, 0);
    const struct planner_refusal *x = find(r, "RULES_CONFLICT");
    assert_non_null(strstr(x->why.message, "not-c"));
    assert_non_null(strstr(x->why.message, "apart"));
    assert_null(strstr(x->why.message, "only-bc"));
}

/* The rules alone decide: b is bound to h1 as a is, and they must be apart. */
static void finds_conflicts_through_other_vms(void **state)
{
    (void)state;

    static const struct {
        const char *rules, *wanted[4];
    } cases[] = {
        {"{\"name\":\"apart\",\"type\":\"anti-affinity\",\"vms\":[\"v\",\"w\"]},"
         "{\"name\":\"with\",\"type\":\"affinity\",\"vms\":[\"v\",\"w\"]}",
         {"apart", "with"}},
        {"{\"name\":\"apart\",\"type\":\"anti-affinity\",\"vms\":[\"v\",\"w\"]},"
         "{\"name\":\"on1\",\"type\":\"run-on\",\"vms\":[\"v\"],\"hosts\":[\"a\"]},"
         "{\"name\":\"on2\",\"type\":\"run-on\",\"vms\":[\"w\"],\"hosts\":[\"a\"]},"
         "{\"name\":\"not-c\",\"type\":\"not-on\",\"vms\":[\"w\"],\"hosts\":[\"c\"]}",
         {"apart", "on1", "on2"}},
        {"{\"name\":\"on\",\"type\":\"run-on\",\"vms\":[\"v\"],\"hosts\":[\"b\"]},"
         "{\"name\":\"stay\",\"type\":\"keep\",\"vms\":[\"v\"]}",
         {"on", "stay"}},
        {"{\"name\":\"four\",\"type\":\"spread\",\"vms\":[\"v\",\"w\",\"x\"],\"minimum\":3},"
         "{\"name\":\"not-c\",\"type\":\"not-on\",\"vms\":[\"v\",\"w\",\"x\"],\"hosts\":[\"c\"]}",
         {"four", "not-c"}},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char snapshot[4096];
        snprintf(snapshot, sizeof snapshot,
                 SNAP(HOST("a") "," HOST("b") "," HOST("c"),
                      VM("v", "a", "1024") "," VM("w", "a", "512") "," VM("x", "a", "512"), "%s"),
                 cases[i].rules);
        _cleanup_(model_freep) struct model *m = NULL;
        _cleanup_(planner_result_freep) struct planner_result *r =
            run(&m, snapshot, PLANNER_ENFORCE, 0);
        const struct planner_refusal *x = find(r, "RULES_CONFLICT");
        int n = 0;
        for (; cases[i].wanted[n] != NULL; n++) {
            assert_true(n < x->n_rules);
            assert_string_equal(m->rules[x->rules[n]].name, cases[i].wanted[n]);
        }
        assert_int_equal(x->n_rules, n);
    }
}

static void one_that_cannot_move_does_not_stop_the_rest(void **state)
{
    (void)state;
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_(planner_result_freep) struct planner_result *r =
        run(&m,
            SNAP(HOST("a") "," HOST("b"), VM("v", "a", "1024") "," VM("w", "a", "512"),
                 "{\"name\":\"stay\",\"type\":\"keep\",\"vms\":[\"v\"]}"),
            PLANNER_DRAIN, 0);
    assert_int_equal(r->n_actions, 1);
    assert_string_equal(find(r, "RULE_KEEP")->why.subject, "stay");
}

/* Nobody made that rule, and nobody can remove it. */
static void a_rest_after_failures_is_no_rule_to_remove(void **state)
{
    (void)state;
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_(planner_result_freep) struct planner_result *r =
        run(&m,
            SNAP(HOST("a") "," HOST("b"), VM("v", "a", "1024"),
                 "{\"name\":\"" MODEL_BACK_OFF "v rests\",\"type\":\"keep\",\"vms\":[\"v\"]}"),
            PLANNER_DRAIN, 0);
    assert_string_equal(find(r, "BACK_OFF")->why.message, "v rests");
    assert_null(strstr(find(r, "BACK_OFF")->why.relax, "remove"));
}

static void a_back_off_hides_no_obstacle_of_a_host(void **state _unused_)
{
    static const char snapshot[] =
        SNAP(HOST("a") "," HOST("b") "," HOST("c"), VM("v", "a", "4096") "," VM("w", "b", "6144"),
             "{\"name\":\"" MODEL_BACK_OFF "v rests\",\"type\":\"keep\",\"vms\":[\"v\"]}");
    _cleanup_json_ json_t *doc = NULL;
    struct err err;
    assert_ok(elsewhere_ask(snapshot, strlen(snapshot), "v", &doc, &err), &err);
    const json_t *full = json_array_get(json_at(doc, "places"), 0);
    const json_t *empty = json_array_get(json_at(doc, "places"), 1);
    assert_string_equal(text_of(full, "code"), "MEMORY");
    assert_false(json_path_is_true(full, "possible"));
    assert_string_equal(text_of(empty, "code"), "BACK_OFF");
    assert_true(json_path_is_true(empty, "possible"));
}

static struct planner_result *run_limited(struct model **ret_m, const char *snapshot,
                                          struct planner_problem p)
{
    struct planner_result *r = NULL;
    struct err err;
    assert_ok(model_parse(snapshot, strlen(snapshot), ret_m, &err), &err);
    p.model = *ret_m;
    p.now = p.model->taken_at;
    p.n_plus = QUANTITY_UNKNOWN;
    assert_ok(planner_run(&p, &r, &err), &err);
    return r;
}

#define THREE HOST("a") "," HOST("b") "," HOST("c")
#define SIX                                                                                        \
    VM("a1", "a", "512")                                                                           \
    "," VM("b1", "b", "512") "," VM("b2", "b", "512") "," VM("c1", "c", "512") "," VM(             \
        "c2", "c", "512") "," VM("c3", "c", "512")

/* A host is emptied whole or not at all. */
static void no_mode_makes_more_moves_than_allowed(void **state)
{
    (void)state;
    static const int consolidated[] = {3, 1, 1, 3}; /* without a bound; by at most 1, 2, 3 moves */
    for (int most = 0; most <= 3; most++) {
        _cleanup_(model_freep) struct model *m = NULL;
        _cleanup_(planner_result_freep) struct planner_result *r =
            run_limited(&m, SNAP(THREE, SIX, ""),
                        (struct planner_problem){.mode = PLANNER_CONSOLIDATE, .max_moves = most});
        assert_int_equal(r->n_actions, consolidated[most]);
    }

    static const enum planner_mode modes[] = {PLANNER_DRAIN, PLANNER_ENFORCE, PLANNER_RELIEVE};

    const int source = 2;
    const int64_t load[] = {0, 0, 0, 1000, 3000, 2000}, relief[] = {0, 0, 5500};
    const int64_t room[] = {10000, 10000, 10000};
    for (size_t i = 0; i < ARRAY_SIZE(modes); i++)
        for (int most = 0; most <= 2; most++) {
            _cleanup_(model_freep) struct model *m = NULL;
            bool relieve = modes[i] == PLANNER_RELIEVE;
            _cleanup_(planner_result_freep) struct planner_result *r =
                run_limited(&m,
                            SNAP(THREE, SIX,
                                 "{\"name\":\"not-c\",\"type\":\"not-on\",\"vms\":[\"c1\","
                                 "\"c2\",\"c3\"],\"hosts\":[\"c\"]}"),
                            (struct planner_problem){.mode = modes[i],
                                                     .sources = &source,
                                                     .n_sources = modes[i] != PLANNER_ENFORCE,
                                                     .vm_load = relieve ? load : NULL,
                                                     .host_relief = relieve ? relief : NULL,
                                                     .host_room = relieve ? room : NULL,
                                                     .max_moves = most});
            assert_int_equal(r->n_actions, most == 0 ? 3 : most);
            if (most > 0)
                find(r, "LIMIT");
            if (relieve && most == 1)
                assert_string_equal(vm_label(&m->vms[r->actions[0].vm]), "c2");
        }
}

#define APART "{\"name\":\"apart\",\"type\":\"anti-affinity\",\"vms\":[\"v\",\"x\"]}"

/* Of v: what is in its way, host by host, as the search and the plan's steps would have it. */
static void each_place_has_its_reason(void **state)
{
    (void)state;
    static const char snapshot[] =
        SNAP(HOST("a") "," HOST("b") "," HOST("c") "," HOST("d"),
             VM("v", "a", "2048") "," VM("w", "b", "7500") "," VM("x", "c", "1024"), APART);

    static const enum fit_code expected[] = {FIT_HOST_IS_SOURCE, FIT_MEMORY, FIT_RULE_ANTI_AFFINITY,
                                             FIT_OK};
    _cleanup_(model_freep) struct model *m = NULL;
    struct fit_refusal why;
    struct err err;
    assert_ok(model_parse(snapshot, sizeof snapshot - 1, &m, &err), &err);
    struct planner_problem p = {.model = m, .mode = PLANNER_MOVES, .now = m->taken_at, .n_plus = 1};
    struct places *places = places_new(&p);
    for (int h = 0; h < m->n_hosts; h++)
        assert_int_equal(places_ask(places, 0, h, &why), expected[h]);
    places_free(places);
    m->hosts[0].state = HOST_CORDONED; /* then w has d alone, were b lost */
    places = places_new(&p);
    assert_int_equal(places_ask(places, 0, 3, &why), FIT_N_PLUS);
    places_free(places);
    p.n_plus = 0;
    places = places_new(&p);
    assert_int_equal(places_ask(places, 0, 3, &why), FIT_OK);
    places_free(places);
}

/* c is the emptiest, and the only one that could take w, were b lost: v goes to d. */
static void leaves_room_for_a_lost_host(void **state)
{
    (void)state;
    static const char snapshot[] =
        SNAP(HOST("a") "," HOST("b") "," HOST("c") "," HOST("d"),
             VM("v", "a", "2048") "," VM("w", "b", "7500") "," VM("x", "d", "3000"), "");
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_(planner_result_freep) struct planner_result *r = NULL;
    struct err err;
    int source = 0;
    assert_ok(model_parse(snapshot, sizeof snapshot - 1, &m, &err), &err);
    m->hosts[0].state = HOST_DRAINING;
    struct planner_problem p = {.model = m,
                                .mode = PLANNER_DRAIN,
                                .now = m->taken_at,
                                .sources = &source,
                                .n_sources = 1,
                                .n_plus = 1};
    assert_ok(planner_run(&p, &r, &err), &err);
    assert_int_equal(r->n_actions, 1);
    assert_int_equal(r->actions[0].to, 3);
}

#define LICENCE(vms) "{\"name\":\"licence\",\"type\":\"at-most\",\"maximum\":2,\"vms\":[" vms "]}"

static int hosts_of(const struct model *m, const struct planner_result *r)
{
    bool used[8] = {false};
    int n = 0;
    for (int v = 0; v < m->n_vms; v++) {
        int at = m->vms[v].host;
        for (int i = 0; i < r->n_actions; i++)
            at = r->actions[i].vm == v ? r->actions[i].to : at;
        n += !used[at];
        used[at] = true;
    }
    return n;
}

static void a_licence_holds_for_so_many_hosts(void **state)
{
    (void)state;
    _cleanup_(model_freep) struct model *spread = NULL, *drained = NULL, *full = NULL;
    /* four hosts become two */
    _cleanup_(planner_result_freep) struct planner_result *r =
        run(&spread,
            SNAP(HOST("a") "," HOST("b") "," HOST("c") "," HOST("d"),
                 VM("v", "a", "1024") "," VM("w", "b", "1024") "," VM("x", "c", "1024") "," VM(
                     "y", "d", "1024"),
                 LICENCE("\"v\",\"w\",\"x\",\"y\"")),
            PLANNER_ENFORCE, 0);
    assert_int_equal(r->n_actions, 2);
    assert_int_equal(hosts_of(spread, r), 2);
    assert_int_equal(r->violations_after, 0);
    /* one that is alone on its host may take a new one */
    _cleanup_(planner_result_freep) struct planner_result *one =
        run(&drained,
            SNAP(HOST("a") "," HOST("b") "," HOST("c"),
                 VM("v", "a", "6000") "," VM("w", "b", "6000"), LICENCE("\"v\",\"w\"")),
            PLANNER_DRAIN, 0);
    assert_int_equal(one->n_actions, 1);
    /* two of them would be on three hosts for a while */
    _cleanup_(planner_result_freep) struct planner_result *two =
        run(&full,
            SNAP(HOST("a") "," HOST("b") "," HOST("c"),
                 VM("v", "a", "3000") "," VM("w", "a", "3000") "," VM("x", "b", "6000"),
                 LICENCE("\"v\",\"w\",\"x\"")),
            PLANNER_DRAIN, 0);
    assert_int_equal(two->n_actions, 0);
    find(two, "RULE_AT_MOST");
}

/* Room alone would not do: a rule forbids the host, too. */
static void advice_names_all_that_is_in_the_way(void **state)
{
    (void)state;
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_(planner_result_freep) struct planner_result *r =
        run(&m,
            SNAP(HOST("a") "," HOST("b"), VM("v", "a", "6144") "," VM("w", "b", "4096"),
                 "{\"name\":\"apart\",\"type\":\"anti-affinity\",\"vms\":[\"v\",\"w\"]}"),
            PLANNER_DRAIN, 0);
    assert_string_equal(
        find(r, "MEMORY")->why.relax,
        "free 2048 MiB on b, and relax apart (skein rule set apart --off --for 2h)");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_the_missing_amount),
        cmocka_unit_test(names_the_smallest_conflict),
        cmocka_unit_test(finds_conflicts_through_other_vms),
        cmocka_unit_test(one_that_cannot_move_does_not_stop_the_rest),
        cmocka_unit_test(a_rest_after_failures_is_no_rule_to_remove),
        cmocka_unit_test(a_back_off_hides_no_obstacle_of_a_host),
        cmocka_unit_test(no_mode_makes_more_moves_than_allowed),
        cmocka_unit_test(each_place_has_its_reason),
        cmocka_unit_test(leaves_room_for_a_lost_host),
        cmocka_unit_test(a_licence_holds_for_so_many_hosts),
        cmocka_unit_test(advice_names_all_that_is_in_the_way),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
