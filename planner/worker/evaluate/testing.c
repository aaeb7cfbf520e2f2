/* testing.c - a policy's own tests (NAME_test.lua), run beside it in the worker. */
#include "planner/worker/evaluate/handlers.h"

#include <lauxlib.h>
#include <math.h>
#include <stdio.h>

#include "planner/check/check.h"
#include "planner/core/model/settings.h"
#include "planner/core/model/shipped.h"
#include "planner/core/plan/plan_doc.h"
#include "planner/worker/api/fields.h"
#include "planner/worker/api/hooks_internal.h"
#include "planner/worker/evaluate/evaluate.h"
#include "planner/worker/evaluate/restart_verdicts.h"
#include "planner/worker/evaluate/testkit_lua.h" /* generated from testkit.lua */
#include "planner/worker/evaluate/variations.h"
#include "proto/canon.h"

#define POLICY_MS 2000 /* of one run: counting lines costs more than running them */
#define DEPTH_MAX 32
#define TESTS_MAX 1000
#define FAILURES_MAX 200

struct testing {
    const struct worker_request *req;
    struct sandbox *sandbox;              /* the tests' own */
    json_t *fixtures, *snapshot, *answer; /* of the last run */
    char *params;                         /* of the last run, JSON or NULL */
    struct worker_request run;            /* a copy of `req` with the options of the last run */
    json_t *other; /* {name, source} of the policy that runs instead of the tested one, or NULL */
    char *own_source;                /* of the tested policy, with the parameters of a run */
    json_t *tests, *failures;        /* what came of them */
    json_t *printed;                 /* [line] of the test that runs */
    char name[SANDBOX_TEXT_MAX + 1]; /* of the test that runs */
    int64_t runs, checks;
    struct sandbox_coverage coverage;
    int ref_tests, ref_begin, ref_array;
};

static struct testing *testing_of(lua_State *L)
{
    return lua_touserdata(L, lua_upvalueindex(1));
}

static void testing_done(struct testing *t)
{
    sandbox_free(t->sandbox);
    json_decref(t->fixtures);
    json_decref(t->snapshot);
    json_decref(t->answer);
    json_decref(t->tests);
    json_decref(t->failures);
    json_decref(t->printed);
    free(t->params);
    free(t->coverage.lines);
    free(t->own_source);
    json_decref(t->other);
}

/* ---- JSON and Lua */

/* May raise a memory error; v must be owned by the testing. */
static void l_push_json(lua_State *L, const struct testing *t, const json_t *v)
{
    luaL_checkstack(L, 6, NULL);
    if (json_is_object(v)) {
        lua_createtable(L, 0, (int)json_object_size(v));
        JSON_EACH_MEMBER (key, item, v) {
            l_push_json(L, t, item);
            lua_setfield(L, -2, key);
        }
    } else if (json_is_array(v)) {
        lua_createtable(L, (int)json_array_size(v), 0);
        JSON_EACH_AT (i, item, v) {
            if (json_is_null(item)) /* such as a gap in a history; nil would end the list */
                lua_pushnumber(L, NAN);
            else
                l_push_json(L, t, item);
            lua_rawseti(L, -2, (lua_Integer)i + 1);
        }
        lua_rawgeti(L, LUA_REGISTRYINDEX, t->ref_array);
        lua_setmetatable(L, -2);
    } else {
        l_push_json_scalar(L, v);
    }
}

static json_t *table_to_json(lua_State *L, const struct testing *t, int idx, int depth);

/* A new reference, or NULL for what has no JSON. Raises nothing. */
static json_t *to_json(lua_State *L, const struct testing *t, int idx, int depth)
{
    size_t len;
    const char *s;
    switch (lua_type(L, idx)) {
    case LUA_TBOOLEAN:
        return json_boolean(lua_toboolean(L, idx));
    case LUA_TNUMBER:
        if (lua_isinteger(L, idx))
            return json_integer(lua_tointeger(L, idx));
        return json_real(lua_tonumber(L, idx)); /* NULL where not finite */
    case LUA_TSTRING:
        s = lua_tolstring(L, idx, &len);
        return json_stringn(s, len); /* NULL where not UTF-8 */
    case LUA_TTABLE:
        return depth < DEPTH_MAX && lua_checkstack(L, 6) ? table_to_json(L, t, idx, depth) : NULL;
    default:
        return NULL;
    }
}

static json_t *table_to_json(lua_State *L, const struct testing *t, int idx, int depth)
{
    idx = lua_absindex(L, idx);
    bool is_list = lua_rawlen(L, idx) > 0 || hooks_has_class(L, idx, t->ref_array);
    _cleanup_json_ json_t *out = is_list ? json_array() : json_object();
    if (is_list) {
        for (lua_Integer i = 1; i <= (lua_Integer)lua_rawlen(L, idx); i++) {
            lua_rawgeti(L, idx, i);
            bool is_gap = lua_type(L, -1) == LUA_TNUMBER && isnan(lua_tonumber(L, -1));
            json_t *v = is_gap ? json_null() : to_json(L, t, -1, depth + 1);
            lua_pop(L, 1);
            if (v == NULL)
                return NULL;
            json_array_append_new(out, v);
        }
        return TAKE_PTR(out);
    }
    for (lua_pushnil(L); lua_next(L, idx); lua_pop(L, 1)) {
        json_t *v = lua_type(L, -2) == LUA_TSTRING ? to_json(L, t, -1, depth + 1) : NULL;
        if (v == NULL || json_object_set_new(out, lua_tostring(L, -2), v) != 0) {
            lua_pop(L, 2);
            return NULL;
        }
    }
    return TAKE_PTR(out);
}

/* ---- running the policy once */

static json_t *answer_of(struct evaluation *e, json_t *body)
{
    /* A placement or a drain would ask about these pairs, so an error there is a failure. */
    json_t *pairs = evaluation_pairs(e, MODEL_NONE, MODEL_NONE);
    return json_pack("{s:o, s:o, s:O, s:o, s:o}", "body", body, "health", evaluation_health(e),
                     "notes", api_notes(e->api), "pairs", pairs, "warnings",
                     evaluation_warnings(e));
}

/* {body, ...} or {error}; a new reference. */
static json_t *run_once(struct testing *t, const json_t *snapshot)
{
    _cleanup_(freep) char *text = json_dumps(snapshot, JSON_COMPACT | JSON_REAL_PRECISION(15));
    struct err err = {0};
    struct worker_request req = t->run;
    req.snapshot = text;
    req.snapshot_len = text != NULL ? strlen(text) : 0;
    req.params = t->params;
    req.limits.lua_ms = req.limits.search_ms = POLICY_MS;
    if (t->other != NULL) {
        req.policy = text_of(t->other, "source");
        req.policy_len = strlen(req.policy);
        req.policy_name = text_of(t->other, "name");
        req.params = NULL;
    }
    _cleanup_(evaluation_done) struct evaluation e = {.req = &req, .coverage = &t->coverage};
    json_t *body = NULL;
    t->runs++;
    int rc = evaluation_run(&e, &err);
    if (e.policy.sb != NULL)
        policy_mark_code(&e.policy, &t->coverage);
    if (rc < 0 || evaluation_body(&e, &body, &err) < 0)
        return error_answer(&err);
    return answer_of(&e, body);
}

/* ---- what every policy is checked for */

static void add_failure(struct testing *t, const char *property, const char *message)
{
    if (json_array_size(t->failures) >= FAILURES_MAX)
        return;
    json_array_append_new(t->failures, json_pack("{s:s, s:s, s:o}", "test", t->name, "property",
                                                 property, "message", clean_json(message)));
}

static void check_deterministic(struct testing *t, const json_t *body)
{
    _cleanup_json_ json_t *again = run_once(t, t->snapshot);
    t->checks++;
    if (!json_equal(json_object_get(again, "body"), body))
        add_failure(t, "deterministic",
                    "a second run on the same snapshot produced a different plan");
}

/* The independent checker agrees. */
static void check_step_safe(struct testing *t, const json_t *snapshot, json_t *body,
                            const char *property)
{
    _cleanup_json_ json_t *doc = NULL;
    _cleanup_(check_report_freep) struct check_report *report = NULL;
    struct err err = {0};
    t->checks++;
    if (plan_doc_new(body, &doc, &err) < 0) {
        add_failure(t, property, err.msg);
        return;
    }
    _cleanup_(freep) char *plan = json_dumps(doc, JSON_COMPACT);
    _cleanup_(freep) char *text = json_dumps(snapshot, JSON_COMPACT | JSON_REAL_PRECISION(15));
    struct check_options options = {.now = t->run.has_at ? t->run.at : QUANTITY_UNKNOWN};
    if (plan_check(text, strlen(text), plan, strlen(plan), &options, &report, &err) < 0)
        add_failure(t, property, err.msg);
    else if (!report->ok)
        add_failure(t, property, report->findings[0].message);
}

/* In the world after: does a VM that has just moved move again (back: only to where it was)? */
static void check_rests(struct testing *t, const json_t *after, const json_t *body, bool back,
                        const char *property)
{
    _cleanup_json_ json_t *then = run_once(t, after);
    const json_t *moved = json_object_get(then, "body");
    char text[SANDBOX_TEXT_MAX];
    t->checks++;
    if (moved == NULL)
        sandbox_text(text, sizeof text, "the next run failed: %.200s",
                     json_string_value(json_object_get(json_object_get(then, "error"), "message")));
    else if (!variation_moves_again(body, moved, back, text, sizeof text))
        return;
    add_failure(t, property, text);
}

static void check_properties(struct testing *t, json_t *body)
{
    check_deterministic(t, body);
    check_step_safe(t, t->snapshot, body, "step-safe");
    if (json_array_size(json_object_get(body, "steps")) == 0)
        return;
    _cleanup_json_ json_t *after = variation_apply(t->snapshot, body, INT32_MAX);
    check_rests(t, after, body, false, "idempotent");
    for (uint64_t seed = 1; seed <= 3; seed++) {
        _cleanup_json_ json_t *noisy = variation_noise(after, seed);
        check_rests(t, noisy, body, true, "stable under noise");
    }
    _cleanup_json_ json_t *partly = variation_apply(t->snapshot, body, 1);
    _cleanup_json_ json_t *next = run_once(t, partly);
    json_t *next_body = json_object_get(next, "body");
    if (next_body != NULL)
        check_step_safe(t, partly, next_body, "safe after partial failure");
}

/* After another policy's plan, the tested policy must not move those VMs back. */
static void check_beside(struct testing *t, json_t *body)
{
    check_step_safe(t, t->snapshot, body, "step-safe");
    json_decref(TAKE_PTR(t->other));
    _cleanup_json_ json_t *after = variation_apply(t->snapshot, body, INT32_MAX);
    check_rests(t, after, body, true, "stable beside other policies");
}

/* ---- what C lends to the test kit */

/* Skein calls a hook several times with the same arguments, so a repeated line is dropped. */
static void keep_output(void *testing, const char *line)
{
    struct testing *t = testing;
    if (json_array_size(t->printed) < POLICY_LOG_MAX && !json_list_contains(t->printed, line))
        json_array_append_new(t->printed, clean_json(line));
}

static int l_print(lua_State *L)
{
    keep_output(testing_of(L), luaL_checkstring(L, 1));
    return 0;
}

static void l_take_options(lua_State *L, struct testing *t)
{
    struct err err;
    free(TAKE_PTR(t->params));
    if (lua_getfield(L, 2, "params") == LUA_TTABLE) {
        json_t *params = to_json(L, t, -1, 0);
        t->params = params != NULL ? json_dumps(params, JSON_COMPACT) : NULL;
        json_decref(params);
    }
    t->run.has_at = lua_getfield(L, 2, "at") == LUA_TSTRING;
    if (t->run.has_at && time_parse(lua_tostring(L, -1), &t->run.at, &err) < 0)
        luaL_error(L, "at: %s", err.msg);
    t->run.has_seed = lua_getfield(L, 2, "seed") == LUA_TNUMBER;
    t->run.seed = (uint64_t)lua_tointeger(L, -1);
    json_decref(t->other);
    lua_getfield(L, 2, "policy");
    t->other = to_json(L, t, -1, 0);
    lua_pop(L, 4);
}

/* own(nil, options): the name and the source of the tested policy, as a cluster would store it. */
static int l_own(lua_State *L)
{
    struct testing *t = testing_of(L);
    struct err err;
    size_t len = 0;
    l_take_options(L, t);
    free(TAKE_PTR(t->own_source));
    json_t *params = json_loads(t->params != NULL ? t->params : "{}", 0, NULL);
    int rc = settings_write(t->req->policy, t->req->policy_len, params, &t->own_source, &len, &err);
    json_decref(params);
    if (rc < 0)
        return luaL_error(L, "%s", err.msg);
    lua_pushstring(L, t->req->policy_name);
    lua_pushlstring(L, t->own_source, len);
    return 2;
}

static int l_shipped(lua_State *L)
{
    size_t len;
    const char *source = shipped_policy(luaL_checkstring(L, 1), &len);
    if (source == NULL)
        return 0;
    lua_pushlstring(L, source, len);
    return 1;
}

/* Raises nothing. */
static json_t *place_once(lua_State *L, struct testing *t)
{
    _cleanup_json_ json_t *snapshot = to_json(L, t, 1, 0), *task = to_json(L, t, 3, 0);
    _cleanup_(freep) char *text = json_dumps(snapshot, JSON_COMPACT | JSON_REAL_PRECISION(15));
    _cleanup_(freep) char *task_text = json_dumps(task, JSON_COMPACT);
    struct worker_request req = t->run;
    struct err err = {0};
    json_t *answer = NULL;
    req.snapshot = text;
    req.snapshot_len = text != NULL ? strlen(text) : 0;
    req.moves = task_text;
    req.limits.lua_ms = POLICY_MS;
    t->runs++;
    if (placement_run_with_coverage(&req, NULL, &t->coverage, &answer, &err) < 0)
        return error_answer(&err);
    return answer;
}

/* place(snapshot, options, {request, policies}) */
static int l_place(lua_State *L)
{
    struct testing *t = testing_of(L);
    l_take_options(L, t);
    json_decref(t->answer);
    t->answer = place_once(L, t);
    l_push_json(L, t, t->answer);
    return 1;
}

/* Raises nothing. */
static json_t *restart_once(lua_State *L, struct testing *t)
{
    _cleanup_json_ json_t *snapshot = to_json(L, t, 1, 0), *vms = to_json(L, t, 3, 0);
    _cleanup_json_ json_t *errors = json_object();
    _cleanup_(freep) char *text = json_dumps(snapshot, JSON_COMPACT | JSON_REAL_PRECISION(15));
    const struct restart_test test = {&t->coverage, errors};
    struct worker_request req = t->run;
    struct err err = {0};
    json_t *answer = NULL;
    req.snapshot = text;
    req.snapshot_len = text != NULL ? strlen(text) : 0;
    req.limits.lua_ms = POLICY_MS;
    t->runs++;
    if (restart_verdicts_run(&req, vms, &test, &answer, &err) < 0)
        return error_answer(&err);
    json_object_set(answer, "errors", errors);
    return answer;
}

/* restart(snapshot, options, VMs) */
static int l_restart(lua_State *L)
{
    struct testing *t = testing_of(L);
    l_take_options(L, t);
    json_decref(t->answer);
    t->answer = restart_once(L, t);
    l_push_json(L, t, t->answer);
    return 1;
}

static int l_run(lua_State *L)
{
    struct testing *t = testing_of(L);
    luaL_checktype(L, 1, LUA_TTABLE);
    luaL_checktype(L, 2, LUA_TTABLE);
    l_take_options(L, t);
    json_decref(t->snapshot);
    t->snapshot = to_json(L, t, 1, 0);
    if (t->snapshot == NULL)
        return luaL_error(L, "the snapshot contains a value that cannot be represented as JSON");
    json_decref(t->answer);
    t->answer = run_once(t, t->snapshot);
    json_t *body = json_object_get(t->answer, "body");
    lua_getfield(L, 2, "unchecked");
    if (body != NULL && !lua_toboolean(L, -1)) {
        t->coverage.print = NULL; /* the built-in checks run on other snapshots */
        if (t->other != NULL)
            check_beside(t, body);
        else
            check_properties(t, body);
        t->coverage.print = keep_output;
    }
    l_push_json(L, t, t->answer);
    return 1;
}

static int l_fixture(lua_State *L)
{
    struct testing *t = testing_of(L);
    l_push_json(L, t, json_object_get(t->fixtures, luaL_checkstring(L, 1))); /* nil if unknown */
    return 1;
}

static void l_put_series(lua_State *L, const char *field, const char *const *names)
{
    lua_newtable(L);
    for (int i = 0; names[i] != NULL; i++) {
        lua_pushstring(L, names[i]);
        lua_rawseti(L, -2, i + 1);
    }
    lua_setfield(L, -2, field);
}

static int l_kit(lua_State *L)
{
    struct testing *t = lua_touserdata(L, 2);
    lua_newtable(L);
    t->ref_array = luaL_ref(L, LUA_REGISTRYINDEX);
    lua_pushvalue(L, 1);
    lua_newtable(L);
    static const luaL_Reg natives[] = {
        {"run", l_run},     {"fixture", l_fixture}, {"own", l_own},     {"shipped", l_shipped},
        {"place", l_place}, {"restart", l_restart}, {"print", l_print}, {NULL, NULL}};
    lua_pushlightuserdata(L, t);
    luaL_setfuncs(L, natives, 1);
    l_put_series(L, "host_series", api_host_series);
    l_put_series(L, "vm_series", api_vm_series);
    l_put_series(L, "day_series", api_day_series);
    lua_pushcfunction(L, l_native_nearest);
    lua_setfield(L, -2, "nearest");
    lua_pushcfunction(L, l_native_freeze);
    lua_setfield(L, -2, "freeze");
    lua_rawgeti(L, LUA_REGISTRYINDEX, t->ref_array);
    lua_setfield(L, -2, "array_meta");
    sandbox_push_globals(t->sandbox);
    lua_getfield(L, -1, "pairs");
    lua_setfield(L, -3, "pairs");
    lua_call(L, 2, 1);
    lua_getfield(L, -1, "tests");
    t->ref_tests = luaL_ref(L, LUA_REGISTRYINDEX);
    lua_getfield(L, -1, "begin");
    t->ref_begin = luaL_ref(L, LUA_REGISTRYINDEX);
    return 0;
}

/* ---- the tests */

/* (testing, number): fetch test `number`, keep its name, run it. */
static int l_one(lua_State *L)
{
    struct testing *t = lua_touserdata(L, 1);
    lua_rawgeti(L, LUA_REGISTRYINDEX, t->ref_begin);
    lua_call(L, 0, 0);
    lua_rawgeti(L, LUA_REGISTRYINDEX, t->ref_tests);
    lua_rawgeti(L, -1, lua_tointeger(L, 2));
    lua_getfield(L, -1, "name");
    sandbox_text(t->name, sizeof t->name, "%s", lua_tostring(L, -1));
    lua_getfield(L, -2, "run");
    lua_call(L, 0, 0);
    return 0;
}

static int count_tests(struct testing *t)
{
    lua_State *L = sandbox_lua(t->sandbox);
    lua_rawgeti(L, LUA_REGISTRYINDEX, t->ref_tests);
    int n = (int)lua_rawlen(L, -1);
    lua_pop(L, 1);
    return MIN(n, TESTS_MAX);
}

static void run_test(struct testing *t, int number)
{
    struct err err = {0};
    lua_State *L = sandbox_lua(t->sandbox);
    snprintf(t->name, sizeof t->name, "test %d", number);
    lua_pushcfunction(L, l_one);
    lua_pushlightuserdata(L, t);
    lua_pushinteger(L, number);
    int rc = sandbox_call(t->sandbox, 2, 0, &err);
    json_t *o = json_pack("{s:s, s:b}", "name", t->name, "ok", rc == 0);
    if (rc < 0)
        json_object_set_new(o, "message", clean_json(err.msg));
    if (json_array_size(t->printed) > 0)
        json_object_set_new(o, "printed", json_copy(t->printed));
    json_array_clear(t->printed);
    json_array_append_new(t->tests, o);
}

static json_t *coverage_json(const struct sandbox_coverage *c)
{
    int code = 0, run = 0;
    json_t *missed = json_array();
    for (int i = 0; i < c->n_lines; i++) {
        if ((c->lines[i] & COVERAGE_CODE) == 0)
            continue;
        code++;
        if ((c->lines[i] & COVERAGE_RUN) != 0)
            run++;
        else
            json_array_append_new(missed, json_integer(i + 1));
    }
    return json_pack("{s:i, s:i, s:o}", "lines", code, "run", run, "missed", missed);
}

static int prepare(struct testing *t, struct sandbox_clock *clock, struct err *err)
{
    const struct worker_request *req = t->req;
    t->coverage.chunk = req->policy_name;
    t->printed = json_array();
    t->coverage.print = keep_output;
    t->coverage.ctx = t;
    t->coverage.n_lines = 1;
    for (size_t i = 0; i < req->policy_len; i++)
        t->coverage.n_lines += req->policy[i] == '\n';
    t->coverage.lines = xcalloc((size_t)t->coverage.n_lines, 1);
    int rc = 0;
    if (req->snapshot != NULL)
        rc = canon_parse(req->snapshot, req->snapshot_len, "fixtures", &t->fixtures, err);
    if (rc == 0)
        rc = evaluation_sandbox(req, clock, 1, NULL, &t->sandbox, err);
    if (rc < 0)
        return rc;
    lua_State *L = sandbox_lua(t->sandbox);
    lua_pushcfunction(L, l_kit);
    rc = sandbox_load(t->sandbox, (const char *)testkit_lua, testkit_lua_len, SANDBOX_PRELUDE, true,
                      err);
    if (rc < 0)
        return rc;
    lua_pushlightuserdata(L, t);
    return sandbox_call(t->sandbox, 2, 0, err);
}

static int load_tests(struct testing *t, struct err *err)
{
    const struct worker_request *req = t->req;
    const char *name = req->test_name != NULL ? req->test_name : "test.lua";
    int rc = sandbox_load(t->sandbox, req->test, req->test_len, name, false, err);
    return rc < 0 ? rc : sandbox_call(t->sandbox, 0, 0, err);
}

int testing_run(const struct worker_request *req, struct sandbox_clock *clock, json_t **ret,
                struct err *err)
{
    _cleanup_(testing_done) struct testing t = {
        .req = req, .run = *req, .tests = json_array(), .failures = json_array()};
    if (req->test == NULL)
        return err_set(err, ERR_INVALID, "there are no tests to run");
    int rc = prepare(&t, clock, err);
    if (rc == 0)
        rc = load_tests(&t, err);
    if (rc < 0)
        return rc;
    int n = count_tests(&t);
    for (int i = 1; i <= n && !sandbox_is_spent(t.sandbox); i++)
        run_test(&t, i);
    *ret = json_pack("{s:{s:O, s:O, s:I, s:I, s:o}}", "tests", "tests", t.tests, "failures",
                     t.failures, "runs", (json_int_t)t.runs, "checks", (json_int_t)t.checks,
                     "coverage", coverage_json(&t.coverage));
    return 0;
}
