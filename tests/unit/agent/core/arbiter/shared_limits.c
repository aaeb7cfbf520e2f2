/* Each row of plan/shared_limits.c is filled with routine work. More routine work must then be
 * refused, and urgent work must pass. The rows of the API are tested in api/api_reserves.c
 * and api/alerts.c. */
#include "agent/core/arbiter/scopes.h"
#include "tests/unit/agent/core/arbiter/arbiter_fixture.h"

#include "agent/core/plan/shared_limits.h"

static const struct err *last_error(struct world *w)
{
    return &state_last(leaders_state(w))->err;
}

static enum err_code sign(struct world *w, bool with_reserves, json_t *command)
{
    Skein__Entry *entry = test_said(
        wall(w), test_envelope("ada", TRUST_ADMIN, ++w->nonce, wall(w) + 20 * MINUTE, command));
    for (int v = 0; v < VOTERS; v++) /* the entry has no marks */
        test_set_cluster_version(w->voters[v].st,
                                 with_reserves ? CLUSTER_VERSION_0_8 : CLUSTER_VERSION_0_7);
    return apply_entry(w, entry);
}

/* ---- open plans ---- */

static size_t count_open_plans(struct world *w)
{
    size_t n = 0;
    FOR_EACH_PLAN (p, leaders_state(w))
        n += !plan_state_ended(p->state);
    return n;
}

/* Returns the reason why the request got no plan, or NULL if it got one. */
static const char *request_migration(struct world *w)
{
    assert_int_equal(sign(w, true, test_request(0, "hv3")), ERR_OK);
    Skein__RequestRecord *const *requests;
    size_t n = state_requests(leaders_state(w), &requests);
    const Skein__RequestRecord *request = requests[n - 1];
    RUN_UNTIL(w, 10000, !state_request_open(request));
    assert_false(state_request_open(request));
    return request->message;
}

static void fill_with_requests(struct world *w, size_t expected)
{
    for (size_t i = 0; i < expected; i++)
        assert_null(request_migration(w));
    assert_non_null(strstr(or_empty(request_migration(w)), "open plans has been reached"));
    assert_int_equal(count_open_plans(w), expected);
}

static void requests_leave_room_for_a_policy(size_t n_requests)
{
    WITH_WORLD(1);
    fill_with_requests(&w, n_requests);
    want(&w, 1, &(struct test_move){0, 1, "hv2", "hv4"}, 1);
    RUN_UNTIL(&w, 10000, count_open_plans(&w) > n_requests);
    assert_int_equal(work_kind_of(newest(&w)->body), WORK_SAFETY);
}

static void every_kind_keeps_its_reserve(void)
{
    struct open_plans open = {0};
    /* The least urgent kind takes all that it can get, and then the next one. */
    for (unsigned kind = WORK_KINDS; kind-- > 0;) {
        while (open_plans_have_room(&open, kind))
            open.of_kind[kind]++;
        assert_true(open.of_kind[kind] >= work_get(kind)->reserved_plans);
        assert_true(!work_is_urgent(kind) || open.of_kind[kind] > 0);
    }
    size_t total = 0;
    for (unsigned kind = 0; kind < WORK_KINDS; kind++)
        total += open.of_kind[kind];
    assert_int_equal(total, 96);
}

/* The reserve of its kind is in use, and requests fill the routine room. */
static void urgent_work_replaces_a_waiting_request(void)
{
    WITH_WORLD(2);
    fill_with_requests(&w, ROUTINE_PLANS_MAX);
    const struct plan *last_request = newest(&w);
    size_t reserve = work_get(WORK_SAFETY)->reserved_plans;
    for (size_t i = 0; i < reserve; i++) {
        const struct plan *p =
            add_approved_plan(&w, "other", WORK_SAFETY, &(struct test_move){0, 2, "hv1", "hv3"}, 1);
        start_plan(&w, p);
        command_plan(&w, "pause", p);
    }
    want(&w, 1, &(struct test_move){0, 1, "hv2", "hv4"}, 1);
    RUN_UNTIL(&w, 30000, text_is(newest(&w)->body->policy, "alpha"));
    assert_string_equal(newest(&w)->body->policy, "alpha");
    assert_int_equal(last_request->state, S(SUPERSEDED));
    assert_non_null(strstr(last_request->reason, "is more urgent"));
    assert_int_equal(count_open_plans(&w), ROUTINE_PLANS_MAX + reserve);
}

static void test_plans(void)
{
    requests_leave_room_for_a_policy(64);
    every_kind_keeps_its_reserve();
    urgent_work_replaces_a_waiting_request();
}

/* ---- the tables that signed commands fill ---- */

static json_t *host_command(const char *type, const char *host)
{
    return json_pack("{s:s, s:[s]}", "type", type, "hosts", host);
}

static void test_requests(void)
{
    WITH_WORLD(3);
    for (size_t i = 0; i < shared_limit_max(SHARED_REQUESTS, false); i++)
        assert_int_equal(sign(&w, true, test_request(0, "hv3")), ERR_OK);
    assert_int_equal(sign(&w, true, test_request(0, "hv3")), ERR_LIMIT);
    assert_int_equal(sign(&w, true, host_command("drain", "hv2")), ERR_OK);
    want(&w, 1, &(struct test_move){0, 1, "hv2", "hv4"}, 1);
    RUN_UNTIL(&w, 10000, scopes_find_waiting_plan(leaders_state(&w), "alpha") != NULL);
    assert_non_null(scopes_find_waiting_plan(leaders_state(&w), "alpha"));
}

static json_t *standing_order(const char *class)
{
    return json_pack("{s:s, s:s, s:s, s:s, s:i, s:[s]}", "type", "order", "name", "n", "policy",
                     "p", "policy_digest", TEST_POLICY_DIGEST, "moves_per_hour", 3, "classes",
                     class);
}

static json_t *rolling_update(void)
{
    return json_pack("{s:s, s:s, s:[s]}", "type", "roll", "program", "patch", "hosts", "hv1");
}

static void test_orders(void)
{
    WITH_WORLD(4);
    for (size_t i = 0; i < shared_limit_max(SHARED_ORDERS, false); i++)
        assert_int_equal(sign(&w, true, standing_order("optimise")), ERR_OK);
    assert_int_equal(sign(&w, true, standing_order("optimise")), ERR_LIMIT);
    assert_non_null(strstr(last_error(&w)->msg, "64 standing orders"));
    assert_int_equal(sign(&w, false, rolling_update()), ERR_LIMIT); /* as an older voter does */
    assert_int_equal(sign(&w, true, rolling_update()), ERR_OK);
    assert_int_equal(sign(&w, true, standing_order(PLAN_CLASS_EMERGENCY)), ERR_OK);
}

static void cordon_hosts(struct world *w, bool with_reserves, size_t first, size_t end)
{
    for (size_t i = first; i < end; i += 32) {
        json_t *command = json_pack("{s:s, s:[]}", "type", "cordon", "hosts");
        for (size_t k = i; k < MIN(i + 32, end); k++)
            json_array_append_new(json_object_get(command, "hosts"), json_sprintf("h%zu", k));
        assert_int_equal(sign(w, with_reserves, command), ERR_OK);
    }
}

static void test_cordons(void)
{
    WITH_WORLD(5);
    size_t limit = shared_limit_max(SHARED_CORDONS, false);
    cordon_hosts(&w, true, 0, limit);
    assert_int_equal(sign(&w, true, host_command("cordon", "hv1")), ERR_LIMIT);
    assert_int_equal(sign(&w, true, host_command("drain", "hv1")), ERR_OK);

    /* Older voters let cordons fill the table, and then refuse even the commands that empty it. */
    cordon_hosts(&w, false, limit + 1, ADMIN_HOSTS_MAX);
    assert_int_equal(sign(&w, false, host_command("uncordon", "h0")), ERR_LIMIT);
    assert_int_equal(sign(&w, true, host_command("uncordon", "h0")), ERR_OK);
}

static void test_commands(void)
{
    WITH_WORLD(6);
    struct err err;
    assert_int_equal(sign(&w, true, host_command("cordon", "hv3")), ERR_OK);
    for (int v = 0; v < VOTERS; v++) {
        catch_up(&w, v);
        Skein__StateImage *image = state_image(w.voters[v].st);
        size_t n = shared_limit_max(SHARED_COMMANDS, false);
        image->used = xrealloc(image->used, n, sizeof(Skein__UsedCommand *));
        for (; image->n_used < n; image->n_used++)
            image->used[image->n_used] = CODEC_COPY(image->used[0]);
        assert_ok(state_restore(w.voters[v].st, image, &err), &err);
        skein__state_image__free_unpacked(image, NULL);
    }
    assert_int_equal(sign(&w, true, host_command("cordon", "hv1")), ERR_LIMIT);
    assert_int_equal(sign(&w, false, host_command("drain", "hv1")), ERR_LIMIT);
    assert_int_equal(sign(&w, true, host_command("drain", "hv1")), ERR_OK);
}

/* ---- the log ---- */

static void test_proposals(void)
{
    WITH_WORLD(7);
    struct term *term = leader_get_term(w.voters[w.leader].d);
    for (size_t i = 0; i < shared_limit_max(SHARED_PROPOSALS, false); i++)
        ARRAY_APPEND(term->proposals, term->n_proposals, term->cap_proposals,
                     (struct proposal){.token = UINT64_MAX, .until = w.now + MINUTE});
    const struct plan *routine =
        add_approved_plan(&w, "beta", WORK_OPTIMISE, &(struct test_move){0, 0, "hv1", "hv3"}, 1);
    add_approved_plan(&w, "alpha", WORK_EMERGENCY, &(struct test_move){0, 1, "hv2", "hv4"}, 1);
    run_until(&w, S(SUCCEEDED), 30000);
    assert_null(routine->items[0].permit);
    RUN_UNTIL(&w, 2 * MINUTE, plan_state_ended(routine->state));
    assert_int_equal(routine->state, S(SUCCEEDED));
}

static void routine_work_never_blocks_urgent_work(void **state _unused_)
{
    for (enum shared_limit limit = 0; limit < SHARED_LIMITS; limit++) {
        print_message("%s\n", shared_limit_get(limit)->content);
        switch (limit) {
        case SHARED_PLANS:
            test_plans();
            break;
        case SHARED_REQUESTS:
            test_requests();
            break;
        case SHARED_ORDERS:
            test_orders();
            break;
        case SHARED_CORDONS:
            test_cordons();
            break;
        case SHARED_COMMANDS:
            test_commands();
            break;
        case SHARED_PROPOSALS:
            test_proposals();
            break;
        case SHARED_CALLS:
        case SHARED_PREVIEWS:
        case SHARED_NOTICES:
        case SHARED_ALERTS:
            break; /* these need the fixture of the API */
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(routine_work_never_blocks_urgent_work)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
