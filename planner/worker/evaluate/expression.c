/* expression.c - evaluates Lua expressions on a snapshot, for skein policy eval. */
#include "planner/worker/evaluate/evaluate.h"
#include "planner/worker/evaluate/handlers.h"
#include "proto/canon.h"

/* Each input is a chunk of its own, so a local variable would not reach the next one. */
static const char *without_local(const char *input)
{
    input += strspn(input, " \t");
    return starts_with(input, "local ") ? input + strlen("local ") : input;
}

/* (chunk, evaluation) */
static int l_run_chunk(lua_State *L)
{
    const struct evaluation *e = lua_touserdata(L, 2);
    lua_settop(L, 1);
    l_push_context(e->api, API_SNAPSHOT);
    lua_rawgeti(L, LUA_REGISTRYINDEX, e->policy.ref_handle);
    lua_call(L, 2, 0);
    return 0;
}

static int run_input(struct evaluation *e, const char *input, struct err *err)
{
    lua_State *L = sandbox_lua(e->sandbox);
    _cleanup_(freep) char *expression = xasprintf(
        "local c, P = ...; (function(...) if select('#', ...) > 0 then print(...) end end)(%s\n)",
        input);
    _cleanup_(freep) char *statement = xasprintf("local c, P = ...; %s", without_local(input));
    if (sandbox_load(e->sandbox, expression, strlen(expression), "input", false, err) < 0 &&
        sandbox_load(e->sandbox, statement, strlen(statement), "input", false, err) < 0)
        return -(int)err->code;
    lua_pushcfunction(L, l_run_chunk);
    lua_insert(L, -2);
    lua_pushlightuserdata(L, e);
    return sandbox_call(e->sandbox, 2, 0, err);
}

int expression_run(const struct worker_request *req, struct sandbox_clock *clock, json_t **ret,
                   struct err *err)
{
    _cleanup_(evaluation_done) struct evaluation e = {.req = req, .clock = clock};
    _cleanup_json_ json_t *inputs = NULL;
    if (canon_parse(req->moves, strlen(req->moves), "expressions", &inputs, err) < 0 ||
        evaluation_load(&e, err) < 0)
        return -(int)err->code;
    json_decref(TAKE_PTR(e.policy.log)); /* the earlier inputs have printed their output before */
    int64_t before = sandbox_get_cpu_time_ns(e.sandbox);
    JSON_EACH_AT (i, input, inputs) {
        if (i + 1 == json_array_size(inputs))
            e.policy.log = json_array();
        if (run_input(&e, or_empty(json_string_value(input)), err) < 0)
            return -(int)err->code;
        sandbox_exclude_cpu_time_from_limit(e.sandbox, before);
    }
    *ret = json_pack("{s:o, s:O*}", "manifest", policy_manifest(&e.policy), "log", e.policy.log);
    return 0;
}
