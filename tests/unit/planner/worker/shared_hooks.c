/* With random allow and limits policies, every kind of request obeys them or names the override. */
#include "tests/lib/test.h"

#include "planner/core/constraints/problem.h"
#include "planner/core/model/shipped.h"
#include "planner/worker/evaluate/task.h"
#include "proto/canon.h"
#include "tests/lib/clusters.h"

#define SEEDS 40
#define HOSTS 6
#define VMS 14
#define NEW_VMS 3
#define KINDS 3

struct trial {
    uint64_t seed;
    struct dice dice;
    int at[VMS + NEW_VMS], kind[VMS + NEW_VMS];
    bool is_refused[KINDS][HOSTS];
    bool keeps_apart; /* allow also keeps kind 0 away from kind 1 */
    bool has_limit, is_per_rack, is_per_kind;
    int max; /* of the limit, where a VM's load is its kind */
    char *source;
    json_t *snapshot;
};

static int n_moves, n_overrides;

/* The same policy in C. */
static bool objects(const struct trial *t, int vm, int host)
{
    int size = t->is_per_rack ? 2 : 1, sum = t->kind[vm];
    for (int v = 0; v < VMS + NEW_VMS; v++) {
        if (v == vm || t->at[v] < 0)
            continue;
        if (t->keeps_apart && t->at[v] == host && t->kind[v] + t->kind[vm] == 1)
            return true;
        if (t->at[v] / size == host / size && (!t->is_per_kind || t->kind[v] == t->kind[vm]))
            sum += t->kind[v];
    }
    bool adds = t->kind[vm] > 0 && (t->at[vm] < 0 || t->at[vm] / size != host / size);
    return t->is_refused[t->kind[vm]][host] || (t->has_limit && adds && sum > t->max);
}

static void draw_policy(struct trial *t)
{
    struct dice *d = &t->dice;
    struct buf text = {0};
    buf_adds(&text,
             "local P = policy { name = 'drawn', api = 2 }\nfunction P.allow(c, vm, host)\n");
    for (int k = 0; k < KINDS; k++)
        for (int h = 0, percent = between(d, 0, 90); h < HOSTS; h++) {
            t->is_refused[k][h] = chance(d, (unsigned)percent);
            if (t->is_refused[k][h])
                buf_addf(&text,
                         "if vm.tags.kind == '%d' and host.name == 'h%d' then return false end\n",
                         k, h);
        }
    t->keeps_apart = chance(d, 30);
    if (t->keeps_apart)
        buf_adds(&text, "return not host.vms:any{ tags = { kind = 1 - vm.tags.kind } }\n");
    buf_adds(&text, "end\n");
    t->has_limit = chance(d, 65);
    t->is_per_rack = chance(d, 50);
    t->is_per_kind = chance(d, 40);
    t->max = between(d, 2, 7);
    if (t->has_limit)
        buf_addf(&text,
                 "function P.limits() return { load = 'tags.kind', max = %d, per = '%s', each = %s "
                 "} end\n",
                 t->max, t->is_per_rack ? "failure_domain" : "host",
                 t->is_per_kind ? "'tags.kind'" : "nil");
    if (chance(d, 30))
        buf_adds(&text,
                 "function P.prefer(c, vm, host) return vm.tags.kind == '2' and #host.vms end\n");
    t->source = buf_take(&text);
}

/* Capacity is never short, so only the policy keeps a VM from a host. h0 has the most VMs. */
static void trial_begin(struct trial *t, uint64_t seed)
{
    *t = (struct trial){.seed = seed, .dice = {.state = seed}};
    draw_policy(t);
    json_t *hosts = json_array(), *vms = json_array();
    int used[HOSTS] = {0};
    for (int v = 0; v < VMS + NEW_VMS; v++) {
        t->kind[v] = v <= VMS ? between(&t->dice, 0, KINDS - 1) : t->kind[VMS];
        t->at[v] = -1;
        if (v >= VMS)
            continue;
        t->at[v] = v < 4 ? 0 : between(&t->dice, 1, HOSTS - 1);
        used[t->at[v]] += 2;
        json_array_append_new(
            vms, json_pack("{s:o, s:o, s:s, s:i, s:i, s:i, s:i, s:{s:o}}", "name",
                           json_sprintf("v%d", v), "host", json_sprintf("h%d", t->at[v]), "state",
                           "running", "vcpus", 2, "cpu_used_cores", 2, "memory_mib", 2048,
                           "dirty_mib_s", 1, "tags", "kind", json_sprintf("%d", t->kind[v])));
    }
    for (int h = 0; h < HOSTS; h++)
        json_array_append_new(hosts, json_pack("{s:o, s:s, s:o, s:{s:i, s:i}, s:{s:i}, s:i}",
                                               "name", json_sprintf("h%d", h), "state", "up",
                                               "failure_domain", json_sprintf("r%d", h / 2), "cpu",
                                               "cores", 40, "used_cores", used[h], "memory",
                                               "total_mib", 65536, "migration_mbps", 10000));
    t->snapshot = json_pack("{s:s, s:s, s:o, s:o, s:[{s:s, s:s}]}", "schema", "skein.snapshot/1",
                            "taken_at", "2026-11-24T23:00:00Z", "hosts", hosts, "vms", vms,
                            "guards", "name", "drawn", "source", t->source);
}

static void trial_done(struct trial *t)
{
    free(t->source);
    json_decref(t->snapshot);
}

/* policy NULL means the shipped drain policy. Takes request, which may be NULL. */
static json_t *ask(const struct trial *t, enum worker_task task, const char *policy,
                   json_t *request)
{
    _cleanup_(freep) char *snapshot = json_dumps(t->snapshot, 0), *text = json_dumps(request, 0);
    struct worker_request req = {.task = task,
                                 .snapshot = snapshot,
                                 .snapshot_len = strlen(snapshot),
                                 .policy = policy,
                                 .policy_len = strlen(or_empty(policy)),
                                 .policy_name = "p.lua",
                                 .moves = text,
                                 .effort = 3000,
                                 .limits = {.lua_ms = 60000, .run_ms = 600000}};
    size_t len;
    if (policy == NULL)
        req.policy = shipped_policy("maintenance_drain", &req.policy_len);
    worker_limits_default(&req.limits);
    _cleanup_(freep) char *reply = worker_answer(&req, NULL, &len);
    json_t *answer = json_loadb(reply, len, 0, NULL);
    if (json_at(answer, "error") != NULL || json_at(answer, "health.guard_errors") != NULL)
        fail_msg("seed %d: %s", (int)t->seed, reply);
    json_decref(request);
    return answer;
}

static int number_in(const char *name)
{
    return (int)strtol(name + 1, NULL, 10);
}

static void check_move(struct trial *t, int vm, int host, bool is_named)
{
    if (objects(t, vm, host) != is_named)
        fail_msg("seed %d: v%d to h%d: named %d\n%s", (int)t->seed, vm, host, is_named, t->source);
    t->at[vm] = host;
    n_moves++;
    n_overrides += is_named;
}

static void check_moves(struct trial *t, const json_t *moves, const json_t *cautions)
{
    JSON_EACH (move, moves) {
        bool is_named = false;
        JSON_EACH (caution, cautions)
            is_named =
                is_named || (json_list_contains(json_at(caution, "vms"), text_of(move, "vm")) &&
                             strstr(text_of(caution, "text"), "overrides policy drawn") != NULL);
        check_move(t, number_in(text_of(move, "vm")), number_in(text_of(move, "to")), is_named);
    }
}

/* Takes answer. */
static void check_plan(struct trial *t, json_t *answer)
{
    JSON_EACH (step, json_at(answer, "body.steps"))
        check_moves(t, json_at(step, "actions"), json_at(answer, "body.cautions"));
    check_moves(t, json_at(answer, "notes.moves"), json_at(answer, "notes.cautions"));
    json_decref(answer);
}

/* h0 is empty. If the VMs do not affect each other, only those without any host have overridden. */
static void assert_evacuated(const struct trial *t)
{
    for (int v = 0; v < 4; v++) {
        assert_int_not_equal(t->at[v], 0);
        for (int h = 1; h < HOSTS && !t->has_limit && !t->keeps_apart; h++)
            assert_true(!objects(t, v, t->at[v]) || objects(t, v, h));
    }
}

static void set_host(struct trial *t, size_t host, const char *key, const char *value)
{
    json_object_set_new(json_array_get(json_at(t->snapshot, "hosts"), host), key,
                        json_string(value));
}

/* ---- the kinds of request ---- */

#define POLICY(fields)                                                                             \
    "local P = policy { name = 'p', api = 1, " fields " } function P.trigger() return true end "

static void own_plan(struct trial *t)
{
    json_t *answer = ask(t, WORKER_PLAN, t->source, NULL);
    bool has_moves = json_array_size(json_at(answer, "body.steps")) > 0;
    bool is_reported = text_at(answer, "health.stranded") != NULL, is_stranded = false;
    check_plan(t, answer);
    for (int v = 0; v < VMS; v++)
        is_stranded = is_stranded || t->is_refused[t->kind[v]][t->at[v]];
    /* A VM that stays on a refused host is reported, also if other VMs move. */
    if (has_moves && is_stranded)
        assert_true(is_reported);
    else if (!t->has_limit && !t->keeps_apart)
        assert_false(is_reported);
}

static void balance(struct trial *t)
{
    check_plan(t, ask(t, WORKER_PLAN, POLICY("goal = 'balance'"), NULL));
}

static void consolidation(struct trial *t)
{
    check_plan(t, ask(t, WORKER_PLAN, POLICY("goal = 'consolidate'"), NULL));
}

static void emergency(struct trial *t)
{
    check_plan(
        t,
        ask(t, WORKER_PLAN,
            POLICY(
                "goal = 'relieve', class = 'thermal'") "function P.sources(c) return c:host('h0') "
                                                       "end function P.objective() return { "
                                                       "resource = "
                                                       "{ load = function() return 1 end, relief = "
                                                       "function() return 4 end } } end",
            NULL));
    assert_evacuated(t);
}

static void drain(struct trial *t)
{
    set_host(t, 0, "state", "draining");
    check_plan(t, ask(t, WORKER_PLAN, NULL, NULL));
    assert_evacuated(t);
}

static void rolling_update(struct trial *t)
{
    check_plan(t, ask(t, WORKER_REQUEST, NULL,
                      json_pack("{s:s, s:[s], s:[s, s, s], s:b}", "kind", "drain", "hosts", "h0",
                                "waiting", "h0", "h1", "h2", "preview", 1)));
    assert_evacuated(t);
}

static json_t *drain_site(struct trial *t, bool previews_shut_off)
{
    for (size_t h = 0; h < HOSTS; h++)
        set_host(t, h, "site", h == 0 ? "a" : "b");
    json_object_set_new(t->snapshot, "site_links",
                        json_pack("[{s:s, s:s, s:i}]", "a", "a", "b", "b", "mbps", 10000));
    return ask(t, WORKER_REQUEST, "",
               json_pack("{s:s, s:{s:s, s:s, s:[s], s:[s, s, s, s, s]}, s:b, s:b}", "kind", "wave",
                         "order", "site", "a", "to_site", "b", "hosts", "h0", "to_hosts", "h1",
                         "h2", "h3", "h4", "h5", "preview", previews_shut_off, "shut_off",
                         previews_shut_off));
}

static void site_drain(struct trial *t)
{
    check_plan(t, drain_site(t, false));
    assert_evacuated(t);
}

static void move_to_h3(struct trial *t, const char *class)
{
    json_t *moves = json_array();
    for (int v = 0; v < 4; v++)
        json_array_append_new(moves,
                              json_pack("{s:o, s:s}", "vm", json_sprintf("v%d", v), "to", "h3"));
    check_plan(t,
               ask(t, WORKER_REQUEST, "",
                   json_pack("{s:s, s:s, s:o}", "kind", "moves", "class", class, "moves", moves)));
}

static void user_request(struct trial *t)
{
    move_to_h3(t, "user");
    assert_int_equal(t->at[0], 3);
}

static void restore(struct trial *t)
{
    move_to_h3(t, "restore");
}

static void placement(struct trial *t)
{
    _cleanup_json_ json_t *answer =
        ask(t, WORKER_PLACE, "",
            json_pack("{s:{s:i, s:i, s:i, s:{s:o}}, s:O}", "request", "vcpus", 1, "memory_mib",
                      1024, "count", NEW_VMS, "tags", "kind", json_sprintf("%d", t->kind[VMS]),
                      "policies", json_at(t->snapshot, "guards")));
    JSON_EACH_AT (i, host, json_at(answer, "notes.answer.hosts"))
        check_move(t, VMS + (int)i, number_in(json_string_value(host)), false);
}

static void restart(struct trial *t)
{
    set_host(t, 0, "state", "maintenance");
    _cleanup_json_ json_t *answer = ask(
        t, WORKER_VALIDATE, "", json_pack("{s:[s, s, s, s]}", "restarts", "v0", "v1", "v2", "v3"));
    JSON_EACH (verdict, json_at(answer, "pairs")) {
        const char *host = text_of(verdict, "wanted");
        check_move(t, number_in(text_of(verdict, "uuid")), number_in(host),
                   json_object_get(json_at(verdict, "unwanted"), host) != NULL);
    }
    assert_evacuated(t);
}

static void set_vm(struct trial *t, size_t vm, const char *key, json_t *value)
{
    json_object_set_new(json_array_get(json_at(t->snapshot, "vms"), vm), key, value);
}

/* v0 needs a host of its own. Only the migrations are checked, which come first. */
static void make_room(struct trial *t)
{
    set_host(t, 0, "state", "maintenance");
    set_vm(t, 0, "vcpus", json_integer(40));
    _cleanup_json_ json_t *answer = ask(
        t, WORKER_VALIDATE, "", json_pack("{s:[s, s, s, s]}", "restarts", "v0", "v1", "v2", "v3"));
    JSON_EACH (verdict, json_at(answer, "pairs")) {
        const char *host = text_at(verdict, "wanted");
        int vm = number_in(text_of(verdict, "uuid"));
        if (vm >= 4 && host != NULL)
            check_move(t, vm, number_in(host),
                       json_object_get(json_at(verdict, "unwanted"), host) != NULL);
    }
}

/* The VMs of h0 then count towards no limit, and are in no list. */
static void shut_off_h0(struct trial *t)
{
    for (size_t v = 0; v < 4; v++) {
        set_vm(t, v, "state", json_string("stopped"));
        t->at[v] = -1;
    }
    t->has_limit = false;
}

/* Takes answer. A VM stays only if every host is refused. */
static void check_shut_off(struct trial *t, json_t *answer)
{
    JSON_EACH (item, json_at(answer, "notes.shut_off")) {
        int vm = number_in(text_of(item, "vm"));
        if (text_at(item, "to") != NULL)
            check_move(t, vm, number_in(text_at(item, "to")), false);
        for (int h = 1; h < HOSTS && t->at[vm] < 0; h++)
            assert_true(objects(t, vm, h));
        t->at[vm] = -1;
    }
    json_decref(answer);
}

static void shut_off_drain(struct trial *t)
{
    shut_off_h0(t);
    check_shut_off(
        t, ask(t, WORKER_REQUEST, NULL,
               json_pack("{s:s, s:[s], s:b}", "kind", "drain", "hosts", "h0", "shut_off", 1)));
}

static void shut_off_site(struct trial *t)
{
    shut_off_h0(t);
    check_shut_off(t, drain_site(t, true));
}

static void offline_request(struct trial *t)
{
    shut_off_h0(t);
    for (int v = 0; v < 2; v++) {
        check_plan(
            t,
            ask(t, WORKER_REQUEST, "",
                json_pack("{s:s, s:[{s:o, s:s}], s:o}", "kind", "moves", "moves", "vm",
                          json_sprintf("v%d", v), "to", "h3", "parameters",
                          migration_request(&(struct migration_choice){.mode = MIGRATE_OFFLINE}))));
        t->at[v] = -1;
    }
}

static void what_if_drain(struct trial *t)
{
    set_host(t, 0, "state", "draining");
    check_plan(t, ask(t, WORKER_REQUEST, "",
                      json_pack("{s:i, s:[s]}", "goal", PLANNER_DRAIN, "hosts", "h0")));
    assert_evacuated(t);
}

static void the_forecast_of_a_rolling_update_names_overrides(void **state _unused_)
{
    struct trial t;
    trial_begin(&t, 1);
    json_object_set_new(
        t.snapshot, "guards",
        json_pack("[{s:s, s:s}]", "name", "licences", "source",
                  "local P = policy { name = 'licences', api = 2 }\n"
                  "function P.allow(c, vm, host) return vm.name ~= 'v0' or host.name == 'h0' end"));
    _cleanup_json_ json_t *vms = json_pack("[s]", "v0");
    _cleanup_json_ json_t *answer =
        ask(&t, WORKER_REQUEST, NULL,
            json_pack("{s:s, s:[s, s], s:b}", "kind", "roll", "waiting", "h0", "h1", "preview", 1));
    const json_t *cautions = json_at(answer, "notes.cautions");
    assert_int_equal(json_array_size(cautions), 1);
    assert_true(json_equal(json_at(json_array_get(cautions, 0), "vms"), vms));
    assert_non_null(
        strstr(text_of(json_array_get(cautions, 0), "text"), "overrides policy licences"));
    trial_done(&t);
}

struct kind {
    void (*run)(struct trial *t);
    bool may_override;
};

static void obeys_or_names(void **state)
{
    const struct kind *kind = *state;
    n_moves = n_overrides = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        _cleanup_(trial_done) struct trial t;
        trial_begin(&t, seed);
        kind->run(&t);
    }
    assert_true(n_moves - n_overrides > SEEDS / 2);
    assert_int_equal(n_overrides > 0, kind->may_override);
}

#define KIND(run, may_override)                                                                    \
    {                                                                                              \
#run, obeys_or_names, NULL, NULL, &(struct kind)                                           \
        {                                                                                          \
            run, may_override                                                                      \
        }                                                                                          \
    }

int main(void)
{
    const struct CMUnitTest tests[] = {
        KIND(own_plan, false),
        KIND(balance, false),
        KIND(consolidation, false),
        KIND(restore, false),
        KIND(placement, false),
        KIND(emergency, true),
        KIND(drain, true),
        KIND(rolling_update, true),
        KIND(site_drain, true),
        KIND(user_request, true),
        KIND(restart, true),
        KIND(make_room, false),
        KIND(shut_off_drain, false),
        KIND(shut_off_site, false),
        KIND(offline_request, true),
        KIND(what_if_drain, true),
        cmocka_unit_test(the_forecast_of_a_rolling_update_names_overrides),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
