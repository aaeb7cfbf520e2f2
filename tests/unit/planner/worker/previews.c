/* On random clusters with random drain policies, each preview equals the plan that follows it. */
#include "tests/lib/test.h"

#include "planner/core/model/fleet_json.h"
#include "planner/core/model/shipped.h"
#include "planner/core/round.h"
#include "planner/worker/evaluate/fallback_verdicts.h"
#include "planner/worker/plan/planning.h"
#include "planner/worker/request.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "tests/lib/clusters.h"

#define SNAPSHOTS 500

struct trial {
    uint64_t seed;
    struct dice dice;
    struct cluster cluster;
    json_t *snapshot;
    char *policy, *params;
    int64_t pairs; /* 0: the default limit */
};

/* A drain policy with a random choice of the hooks that can change a plan. */
static char *own_policy(struct dice *d)
{
    struct buf text = {0};
    buf_adds(&text,
             "local P = policy { name = 'own', api = 1, goal = 'drain', class = 'drain' }\n"
             "function P.sources(c) return c.hosts:where(function(h) return h.state == 'draining' "
             "end) end\nfunction P.trigger(c) return #P.sources(c) > 0 end\n");
    if (chance(d, 50))
        buf_addf(&text,
                 "function P.filter(c, vm, host) if host.name == 'h%d' and vm.tags.tier == 'gold' "
                 "then return reject('NOT_GOLD', 'no') end end\n",
                 between(d, 0, 4));
    if (chance(d, 50))
        buf_addf(&text, "function P.score(c, vm, host) return #host.vms * %d %% 100 end\n",
                 between(d, 1, 60));
    if (chance(d, 30))
        buf_addf(&text,
                 "function P.permit(c, move) if move.vm.name == 'v%d' then return deny('NO', 'no') "
                 "end return allow() end\n",
                 between(d, 0, 6));
    if (chance(d, 50))
        buf_addf(&text, "function P.objective(c) return { make_room = true, max_moves = %d } end\n",
                 between(d, 2, 20));
    buf_adds(&text, "return P\n");
    return buf_take(&text);
}

static void trial_begin(struct trial *t, uint64_t seed)
{
    size_t len;
    *t = (struct trial){.seed = seed, .dice = {.state = seed}};
    cluster_make(&t->dice, &t->cluster);
    _cleanup_(freep) char *text = cluster_snapshot(&t->cluster, NULL);
    t->snapshot = json_loads(text, 0, NULL);
    if (chance(&t->dice, 50)) {
        t->policy = own_policy(&t->dice);
        return;
    }
    const char *shipped = shipped_policy("maintenance_drain", &len);
    t->policy = xasprintf("%.*s", (int)len, shipped);
    t->params = xasprintf("{\"cpu_limit\":%d,\"replica_tag\":\"%s\"}", between(&t->dice, 20, 100),
                          PICK(&t->dice, "", "tier"));
}

static void trial_done(struct trial *t)
{
    cluster_done(&t->cluster);
    json_decref(t->snapshot);
    free(t->policy);
    free(t->params);
}

/* The answer to a request on the trial's current snapshot. Takes doc. */
static json_t *answer(const struct trial *t, json_t *doc)
{
    struct worker_request task = {.policy = t->policy,
                                  .policy_len = strlen(t->policy),
                                  .policy_name = "drain.lua",
                                  .params = t->params,
                                  .power = true,
                                  .effort = 3000, /* keeps the test quick */
                                  .limits = {.lua_ms = 60000, .pairs = t->pairs}};
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_(freep) char *text = json_dumps(t->snapshot, JSON_REAL_PRECISION(12));
    struct plan_request request;
    struct err err = {0};
    json_t *ret = NULL;
    worker_limits_default(&task.limits);
    if (model_parse(text, strlen(text), &m, &err) < 0 ||
        plan_request_parse(doc, &request, &err) < 0 ||
        planning_handle_request(&(struct planning){&request, &task, m, NULL}, &ret, &err) < 0)
        fail_msg("seed %llu: %s", (unsigned long long)t->seed, err.msg);
    json_decref(doc);
    return ret;
}

static json_t *outcome(const json_t *answer, const char *key)
{
    return json_object_get(json_object_get(answer, "notes"), key);
}

/* [[vm, from, to]] of a list of moves, or of the migrations among actions. */
static void add_routes(json_t *routes, const json_t *moves)
{
    for (size_t i = 0; i < json_array_size(moves); i++) {
        const json_t *m = json_array_get(moves, i);
        const char *type = json_string_value(json_object_get(m, "type"));
        if (type == NULL || strcmp(type, "migrate") == 0)
            json_array_append_new(routes,
                                  json_pack("[O, O, O]", json_object_get(m, "vm"),
                                            json_object_get(m, "from"), json_object_get(m, "to")));
    }
}

static json_t *planned_routes(const json_t *plan)
{
    const json_t *steps = json_object_get(json_object_get(plan, "body"), "steps");
    json_t *routes = json_array();
    for (size_t i = 0; i < json_array_size(steps); i++)
        add_routes(routes, json_object_get(json_array_get(steps, i), "actions"));
    return routes;
}

/* Returns the number of migrations. */
static size_t assert_same_moves(const struct trial *t, const json_t *previewed, const json_t *plan)
{
    _cleanup_json_ json_t *promised = json_array(), *planned = planned_routes(plan);
    add_routes(promised, previewed);
    if (!json_equal(promised, planned))
        fail_msg("seed %llu: the preview has %s, but the plan has %s", (unsigned long long)t->seed,
                 json_dumps(promised, 0), json_dumps(planned, 0));
    return json_array_size(planned);
}

/* Changes the snapshot as a signed drain does. A host whose VMs are unknown stays unknown. */
static void start_drain(struct trial *t, const json_t *hosts, const char *fallback)
{
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        json_t *host = cluster_find(json_object_get(t->snapshot, "hosts"),
                                    json_string_value(json_array_get(hosts, i)));
        const char *state = json_string_value(json_object_get(host, "state"));
        if (state != NULL && strstr("offline standby quarantine unknown", state) == NULL)
            json_object_set_new(host, "state", json_string("draining"));
        json_object_set_new(host, "drain_fallback", json_string(fallback));
    }
}

static json_t *policy_plan(const struct trial *t)
{
    return answer(t, json_pack("{s:s}", "kind", "policy"));
}

static void a_drain_does_what_its_preview_shows(void **state _unused_)
{
    size_t moves = 0, blocked = 0;
    for (uint64_t seed = 1; seed <= SNAPSHOTS; seed++) {
        _cleanup_(trial_done) struct trial t;
        trial_begin(&t, seed);
        _cleanup_json_ json_t *hosts = cluster_names(&t.dice, "h", 1, 2, t.cluster.n_hosts);
        const char *fallback = PICK(&t.dice, "wait", "skip", "shutdown");
        _cleanup_json_ json_t *preview =
            answer(&t, json_pack("{s:s, s:O, s:s, s:i}", "kind", "drain", "hosts", hosts,
                                 "fallback", fallback, "concurrency", 1));
        start_drain(&t, hosts, fallback);
        json_object_set_new(json_object_get(t.snapshot, "limits"), "total", json_integer(1));
        _cleanup_json_ json_t *plan = policy_plan(&t);
        moves += assert_same_moves(&t, outcome(preview, "moves"), plan);
        blocked += json_array_size(outcome(preview, "blocked"));
    }
    assert_true(moves > SNAPSHOTS && blocked > SNAPSHOTS);
}

static bool may_stop(const struct trial *t, const char *vm, int64_t effort)
{
    _cleanup_(freep) char *text = json_dumps(t->snapshot, JSON_REAL_PRECISION(12));
    struct worker_request task = {.snapshot = text,
                                  .snapshot_len = strlen(text),
                                  .policy = t->policy,
                                  .policy_len = strlen(t->policy),
                                  .policy_name = "drain.lua",
                                  .params = t->params,
                                  .power = true,
                                  .effort = effort,
                                  .limits = {.lua_ms = 60000}};
    _cleanup_json_ json_t *stops = json_pack("[{s:s, s:s}]", "vm", vm, "action", "a1");
    _cleanup_json_ json_t *verdicts = NULL;
    struct err err = {0};
    worker_limits_default(&task.limits);
    assert_ok(fallback_verdicts_run(&task, NULL, stops, &verdicts, &err), &err);
    return json_array_size(json_at(verdicts, "pairs")) == 0;
}

static void a_short_search_stops_no_vm_that_can_migrate(void **state _unused_)
{
    size_t n_judged = 0;
    for (uint64_t seed = 1; seed <= 60; seed++) {
        _cleanup_(trial_done) struct trial t;
        trial_begin(&t, seed);
        _cleanup_json_ json_t *hosts = json_pack("[s, s]", "h0", "h1");
        start_drain(&t, hosts, "shutdown");
        _cleanup_json_ json_t *plan = policy_plan(&t);
        _cleanup_json_ json_t *routes = planned_routes(plan);
        JSON_EACH (route, routes) {
            const char *vm = json_string_value(json_array_get(route, 0));
            if (!json_list_contains(hosts, json_string_value(json_array_get(route, 1))))
                continue; /* it only makes room */
            if (may_stop(&t, vm, 1))
                fail_msg("seed %llu: %s is stopped", (unsigned long long)seed, vm);
            n_judged++;
        }
    }
    assert_true(n_judged > 20);
}

static void a_waiting_plan_hides_no_obstacle(void **state _unused_)
{
    size_t blocked = 0;
    for (uint64_t seed = 1; seed <= 100; seed++) {
        _cleanup_(trial_done) struct trial t;
        trial_begin(&t, seed);
        _cleanup_json_ json_t *request = json_pack("{s:s, s:[s]}", "kind", "drain", "hosts", "h0");
        _cleanup_json_ json_t *first = answer(&t, json_incref(request));
        if (json_array_size(outcome(first, "moves")) == 0)
            continue;
        json_object_set_new(t.snapshot, "decision_state",
                            json_pack("{s:[{s:O, s:O}]}", "waiting", "policy",
                                      outcome(first, "policy"), "moves", outcome(first, "moves")));
        _cleanup_json_ json_t *second = answer(&t, json_incref(request));
        assert_true(json_equal(outcome(first, "blocked"), outcome(second, "blocked")));
        blocked += json_array_size(outcome(second, "blocked"));
    }
    assert_true(blocked > 10);
}

static void a_waiting_plan_for_another_host_is_not_kept(void **state _unused_)
{
    size_t moves = 0;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        _cleanup_(trial_done) struct trial t;
        trial_begin(&t, seed);
        _cleanup_json_ json_t *request = json_pack("{s:s, s:[s]}", "kind", "drain", "hosts", "h0");
        _cleanup_json_ json_t *first = answer(&t, json_incref(request));
        _cleanup_json_ json_t *other =
            answer(&t, json_pack("{s:s, s:[s, s]}", "kind", "drain", "hosts", "h0", "h1"));
        json_object_set_new(t.snapshot, "decision_state",
                            json_pack("{s:[{s:O, s:O}]}", "waiting", "policy",
                                      outcome(other, "policy"), "moves", outcome(other, "moves")));
        _cleanup_json_ json_t *second = answer(&t, json_incref(request));
        size_t n = json_array_size(outcome(first, "moves"));
        assert_int_equal(json_array_size(outcome(second, "moves")), n);
        moves += n;
    }
    assert_true(moves > 10);
}

/* A rolling update asks for its first wave only after its hosts have woken. */
static void wake_hosts(struct trial *t, const json_t *names)
{
    for (size_t i = 0; i < json_array_size(names); i++) {
        json_t *host = json_find_object_by_string(json_at(t->snapshot, "hosts"), "name",
                                                  json_string_value(json_array_get(names, i)));
        if (json_path_equals(host, "state", "standby"))
            json_object_set_new(host, "state", json_string("up"));
    }
}

static void a_rolling_update_begins_as_forecast(void **state _unused_)
{
    size_t moves = 0;
    for (uint64_t seed = 1; seed <= SNAPSHOTS; seed++) {
        _cleanup_(trial_done) struct trial t;
        trial_begin(&t, seed);
        _cleanup_json_ json_t *waiting = json_pack("[s, s]", "h0", "h1");
        unsigned n_plus = chance(&t.dice, 20);
        json_t *request = json_pack("{s:s, s:O, s:i, s:i}", "kind", "roll", "waiting", waiting,
                                    "parallel", between(&t.dice, 1, 2), "n_plus", (int)n_plus);
        json_t *preview = json_copy(request);
        json_object_set_new(preview, "preview", json_true());
        _cleanup_json_ json_t *forecast = answer(&t, preview);
        wake_hosts(&t, waiting);
        _cleanup_json_ json_t *next = answer(&t, request);
        const json_t *first = json_array_get(outcome(forecast, "waves"), 0);
        if (first == NULL) {
            assert_int_equal(json_array_size(outcome(next, "hosts")), 0);
            continue;
        }
        assert_true(json_equal(json_object_get(first, "hosts"), outcome(next, "hosts")));
        start_drain(&t, outcome(next, "hosts"), "wait");
        _cleanup_(fleet_model_freep) struct fleet_model *fleet = fleet_model_new();
        assert_int_equal(fleet_read_json(fleet, t.snapshot, &(struct err){0}), 0);
        round_prefer(fleet, waiting, n_plus);
        json_object_update(t.snapshot, fleet->terms);
        _cleanup_json_ json_t *plan = policy_plan(&t), *routes = planned_routes(plan);
        const json_t *predicted = json_object_get(json_object_get(plan, "body"), "predicted");
        if ((size_t)cluster_number(first, "moves") != json_array_size(routes) ||
            cluster_number(first, "ms") != cluster_number(predicted, "makespan_ms"))
            fail_msg("seed %llu: the forecast has %s, but the plan has %s",
                     (unsigned long long)seed, json_dumps(first, 0), json_dumps(routes, 0));
        moves += json_array_size(routes);
    }
    assert_true(moves > SNAPSHOTS / 2);
}

/* Puts the hosts into two sites by turns, and returns the order that drains one of them. */
static json_t *site_order(struct trial *t)
{
    json_t *hosts = json_object_get(t->snapshot, "hosts"), *sites[] = {json_array(), json_array()};
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        json_object_set_new(json_array_get(hosts, i), "site", json_string(i % 2 == 0 ? "a" : "b"));
        json_array_append(sites[i % 2], json_object_get(json_array_get(hosts, i), "name"));
    }
    json_object_set_new(t->snapshot, "site_links",
                        json_pack("[{s:s, s:s, s:i}]", "a", "a", "b", "b", "mbps", 1000));
    return json_pack("{s:s, s:s, s:o, s:o, s:i}", "site", "a", "to_site", "b", "hosts", sites[0],
                     "to_hosts", sites[1], "wave_size", between(&t->dice, 1, 6));
}

static void a_site_drain_begins_as_forecast(void **state _unused_)
{
    size_t moves = 0;
    for (uint64_t seed = 1; seed <= SNAPSHOTS; seed++) {
        _cleanup_(trial_done) struct trial t;
        trial_begin(&t, seed);
        json_t *request = json_pack("{s:s, s:o}", "kind", "wave", "order", site_order(&t));
        _cleanup_json_ json_t *plan = answer(&t, json_copy(request));
        json_object_set_new(request, "preview", json_true());
        _cleanup_json_ json_t *forecast = answer(&t, request);
        const json_t *first = json_array_get(outcome(forecast, "waves"), 0);
        moves += assert_same_moves(&t, json_object_get(first, "moves"), plan);
    }
    assert_true(moves > SNAPSHOTS / 2);
}

static void a_site_forecast_advises_to_map_a_missing_pool(void **state _unused_)
{
    size_t refusals = 0;
    for (uint64_t seed = 1; seed <= 50; seed++) {
        _cleanup_(trial_done) struct trial t;
        trial_begin(&t, seed);
        json_t *request =
            json_pack("{s:s, s:o, s:b}", "kind", "wave", "order", site_order(&t), "preview", 1);
        json_t *hosts = json_object_get(t.snapshot, "hosts");
        for (size_t i = 1; i < json_array_size(hosts); i += 2)
            json_object_set_new(json_array_get(hosts, i), "storage",
                                json_pack("[{s:s, s:b}]", "name", "remote", "shared", 1));
        _cleanup_json_ json_t *forecast = answer(&t, request);
        const json_t *refusal =
            json_find_object_by_string(outcome(forecast, "blocked"), "code", "STORAGE");
        if (refusal == NULL)
            continue;
        refusals++;
        assert_non_null(strstr(text_of(refusal, "remedy"), "skein config set links.a.b.pools"));
    }
    assert_true(refusals > 0);
}

static void a_migration_does_what_its_preview_shows(void **state _unused_)
{
    size_t moves = 0;
    for (uint64_t seed = 1; seed <= SNAPSHOTS; seed++) {
        _cleanup_(trial_done) struct trial t;
        trial_begin(&t, seed);
        json_t *request =
            json_pack("{s:s, s:[{s:s, s:o}]}", "kind", "moves", "moves", "vm", "v0", "to",
                      json_sprintf("h%d", between(&t.dice, 0, t.cluster.n_hosts - 1)));
        _cleanup_json_ json_t *plan = answer(&t, json_copy(request));
        json_object_set_new(request, "preview", json_true());
        _cleanup_json_ json_t *preview = answer(&t, request);
        assert_null(json_object_get(preview, "body"));
        moves += assert_same_moves(&t, outcome(preview, "moves"), plan);
    }
    assert_true(moves > SNAPSHOTS / 10);
}

/* The two VMs of h0 must move together, which the search cannot find with one answer. */
static void a_plan_names_the_limit_that_cut_it_short(void **state _unused_)
{
    _cleanup_(trial_done) struct trial t = {
        .pairs = 1,
        .policy = xstrdup("local P = policy { name = 'own', api = 1, goal = 'drain' }\n"
                          "function P.sources(c) return { c:host('h0') } end\n"
                          "function P.trigger(c) return true end\n"
                          "function P.filter(c, vm, host) return true end\nreturn P\n"),
        .snapshot =
            json_pack("{s:s, s:s, s:[], s:[], s:[{s:s, s:s, s:[s, s]}]}", "schema",
                      "skein.snapshot/1", "taken_at", "2026-11-22T01:30:00Z", "hosts", "vms",
                      "rules", "name", "pair", "type", "affinity", "vms", "v0", "v1")};
    for (int i = 0; i < 2; i++) {
        json_array_append_new(json_object_get(t.snapshot, "hosts"),
                              json_pack("{s:o, s:s, s:{s:i}, s:{s:i}}", "name",
                                        json_sprintf("h%d", i), "state", "up", "cpu", "cores", 8,
                                        "memory", "total_mib", 8192));
        json_array_append_new(json_object_get(t.snapshot, "vms"),
                              json_pack("{s:o, s:s, s:s, s:i, s:i}", "name", json_sprintf("v%d", i),
                                        "host", "h0", "state", "running", "vcpus", 1, "memory_mib",
                                        512));
    }
    _cleanup_json_ json_t *cut = policy_plan(&t);
    assert_string_equal(text_at(cut, "body.stopped_by"), "pairs");
    assert_non_null(strstr(text_at(cut, "body.reason"), "the limit of calls to filter and score"));
    t.pairs = 0;
    _cleanup_json_ json_t *whole = policy_plan(&t), *routes = planned_routes(whole);
    assert_string_equal(text_at(whole, "body.stopped_by"), "done");
    assert_int_equal(json_array_size(routes), 2);
}

static void a_malformed_request_names_its_fault(void **state _unused_)
{
    static const char *const cases[][2] = {
        {"[]", "\"kind\" must be one of policy, drain"},
        {"{\"kind\":\"drain\"}", "\"hosts\" is missing"},
        {"{\"kind\":\"drain\",\"hosts\":[1]}", "\"hosts\" must be a list of strings"},
        {"{\"kind\":\"drain\",\"hosts\":[],\"order\":{}}", "has no member \"order\""},
        {"{\"kind\":\"moves\",\"moves\":[{\"vm\":\"a\"}]}", "the strings \"vm\" and \"to\""},
        {"{\"kind\":\"roll\",\"waiting\":[],\"parallel\":-1}", "\"parallel\" must be a whole"}};
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_json_ json_t *doc = json_loads(cases[i][0], 0, NULL);
        struct plan_request request;
        struct err err = {0};
        assert_int_equal(plan_request_parse(doc, &request, &err), -ERR_INVALID);
        assert_non_null(strstr(err.msg, cases[i][1]));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_drain_does_what_its_preview_shows),
        cmocka_unit_test(a_short_search_stops_no_vm_that_can_migrate),
        cmocka_unit_test(a_waiting_plan_hides_no_obstacle),
        cmocka_unit_test(a_waiting_plan_for_another_host_is_not_kept),
        cmocka_unit_test(a_rolling_update_begins_as_forecast),
        cmocka_unit_test(a_site_drain_begins_as_forecast),
        cmocka_unit_test(a_site_forecast_advises_to_map_a_missing_pool),
        cmocka_unit_test(a_migration_does_what_its_preview_shows),
        cmocka_unit_test(a_plan_names_the_limit_that_cut_it_short),
        cmocka_unit_test(a_malformed_request_names_its_fault),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
