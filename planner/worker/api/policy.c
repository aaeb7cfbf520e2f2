#include "planner/worker/api/policy.h"

#include <lauxlib.h>
#include <math.h>
#include <stdio.h>

#include "planner/core/model/policy_text.h"
#include "planner/core/model/power_policies.h"
#include "planner/core/model/settings.h"
#include "planner/core/model/shipped.h"
#include "planner/core/model/tag_key.h"
#include "planner/core/planner.h"
#include "planner/worker/api/hooks_internal.h"
#include "planner/worker/api/prelude.h"
#include "planner/worker/sandbox/compiled.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"

static enum planner_mode goal_of(const char *name)
{
    for (int m = PLANNER_RELIEVE; m <= PLANNER_MOVES; m++)
        if (strcmp(planner_mode_name((enum planner_mode)m), name) == 0)
            return (enum planner_mode)m;
    return PLANNER_BALANCE;
}

static void copy_text(lua_State *L, const char *field, char *to, size_t size)
{
    lua_getfield(L, -1, field);
    snprintf(to, size, "%s", or_empty(lua_tostring(L, -1)));
    lua_pop(L, 1);
}

/* The declaration is on top; its scope is a table of texts, as the prelude has checked. */
static void l_take_scope(lua_State *L, struct policy *p)
{
    if (lua_getfield(L, -1, "scope") == LUA_TTABLE) {
        for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) {
            if (p->n_scope == SCOPE_MAX)
                luaL_error(L, "%s: the policy's scope has more than %d tags", p->file, SCOPE_MAX);
            int i = p->n_scope++;
            snprintf(p->scope[i].key, sizeof p->scope[i].key, "%s", lua_tostring(L, -2));
            snprintf(p->scope[i].value, sizeof p->scope[i].value, "%s", lua_tostring(L, -1));
        }
    }
    lua_pop(L, 1);
}

/* (policy): takes over what policy{} was told. */
static int l_take_declaration(lua_State *L)
{
    struct policy *p = lua_touserdata(L, 1);
    lua_rawgeti(L, LUA_REGISTRYINDEX, p->ref_params); /* until now the prelude's declared() */
    lua_call(L, 0, 1);
    if (!lua_istable(L, -1))
        return luaL_error(L, "%s: the file declares no policy; add policy { name = ..., api = 2 }",
                          p->file);
    char goal[16];
    copy_text(L, "name", p->name, sizeof p->name);
    copy_text(L, "class", p->class, sizeof p->class);
    copy_text(L, "goal", goal, sizeof goal);
    copy_text(L, "description", p->description, sizeof p->description);
    sandbox_repair_text(p->description);
    p->goal = goal_of(goal);
    lua_getfield(L, -1, "cooldown_ms");
    p->cooldown_ms = lua_tointeger(L, -1);
    lua_getfield(L, -2, "agreement");
    p->agreement = lua_tointeger(L, -1);
    lua_getfield(L, -3, "hold_ms");
    p->hold_ms = lua_tointeger(L, -1);
    lua_getfield(L, -4, "min_gain_milli");
    p->min_gain = lua_tointeger(L, -1);
    lua_getfield(L, -5, "moves_per_hour");
    p->moves_per_hour = lua_tointeger(L, -1);
    lua_pop(L, 5);
    if (lua_getfield(L, -1, "conflict") != LUA_TNIL)
        return luaL_error(L, "%s: %s", p->file, lua_tostring(L, -1));
    lua_getfield(L, -2, "api");
    p->api = (int)lua_tointeger(L, -1);
    lua_pop(L, 2);
    p->ref_version = l_hook_function(L, "version");
    p->ref_compile_limits = l_hook_function(L, "compile_limits");
    lua_getfield(L, -1, "handle");
    p->ref_handle = luaL_ref(L, LUA_REGISTRYINDEX);
    p->copies_storage = l_hook_flag(L, "copy_storage");
    l_take_scope(L, p);
    p->guards = l_hook_flag(L, "guards");
    p->shares_rules = l_hook_flag(L, "shares_rules");
    p->has_schedule = lua_getfield(L, -1, "schedule") != LUA_TNIL;
    p->ref_schedule = luaL_ref(L, LUA_REGISTRYINDEX);
    lua_getfield(L, -1, "hooks");
    int n = 0;
    for (int i = 0; i < HOOK_COUNT; i++) {
        p->has[i] = lua_getfield(L, -1, policy_hook_name((enum policy_hook)i)) == LUA_TFUNCTION;
        lua_Debug ar = {0};
        lua_pushvalue(L, -1);
        if (p->has[i])
            lua_getinfo(L, ">S", &ar);
        else
            lua_pop(L, 1);
        p->line[i] = MAX(ar.linedefined, 1);
        p->ref_hook[i] = luaL_ref(L, LUA_REGISTRYINDEX);
        n += p->has[i];
    }
    lua_pop(L, 1);
    lua_getfield(L, -1, "told_params");
    p->ref_told = luaL_ref(L, LUA_REGISTRYINDEX);
    lua_getfield(L, -1, "params");
    luaL_unref(L, LUA_REGISTRYINDEX, p->ref_params);
    p->ref_params = luaL_ref(L, LUA_REGISTRYINDEX);
    if (!p->has[HOOK_TRIGGER] && p->api >= 2) {
        p->goal = PLANNER_DRAIN; /* see evaluate/wishes.h */
        return 0;
    }
    if (!p->has[HOOK_TRIGGER])
        return luaL_error(L, "%s: hook 'trigger' is missing; add function P.trigger(c) ... end",
                          p->file);
    if (n < 2 && (p->goal == PLANNER_DRAIN || p->goal == PLANNER_RELIEVE))
        return luaL_error(
            L,
            "%s: goal '%s' needs the hosts to migrate VMs from; add function P.sources(c) ... end",
            p->file, planner_mode_name(p->goal));
    return 0;
}

void policy_compile_shipped(void)
{
    lua_State *L = luaL_newstate();
    for (size_t i = 0, len = 0; L != NULL && shipped_name(i) != NULL; i++) {
        const char *source = shipped_policy(shipped_name(i), &len);
        _cleanup_(freep) char *chunk = xasprintf("@%s.lua", shipped_name(i));
        _cleanup_(freep) char *bare_chunk = xasprintf("@%s", shipped_name(i)); /* in a replay */
        struct bundle files;
        bundle_split(source, len, &files);
        compiled_load_and_keep(L, files.policy.text, files.policy.len, bare_chunk);
        compiled_load_and_keep(L, files.policy.text, files.policy.len, chunk);
        for (size_t k = 0; k < files.n_modules; k++) {
            char module_chunk[1 + BUNDLE_PATH_SIZE] = "@";
            bundle_module_path(files.modules[k].name, module_chunk + 1);
            lua_settop(L, 0);
            compiled_load_and_keep(L, files.modules[k].text, files.modules[k].len, module_chunk);
        }
    }
    if (L != NULL)
        lua_close(L);
}

/* Does the message begin with "FILE:", as Lua's own do? */
static bool names_file(const char *file, const struct err *err)
{
    size_t n = strlen(file);
    return strncmp(err->msg, file, n) == 0 && err->msg[n] == ':';
}

int policy_load(struct policy *p, struct sandbox *sb, const char *text, size_t len,
                const char *file, json_t *settings, struct err *err)
{
    *p = (struct policy){.sb = sb, .file = file, .settings = settings, .log = json_array()};
    settings_digest(text, len, p->digest);
    if (settings_read(text, len, &p->carried, NULL, err) < 0)
        return err_wrap(err, "%s:1", file);
    int rc = prelude_run(p, err);
    if (rc < 0)
        return rc;
    if (len > SANDBOX_SOURCE_MAX)
        return err_set(err, ERR_POLICY, "%s: larger than 1 MiB", file);
    bundle_split(text, len, &p->files);
    rc = sandbox_load(sb, p->files.policy.text, p->files.policy.len, file, false, err);
    if (rc == 0)
        rc = sandbox_call(sb, 0, 0, err);
    if (rc < 0)
        return names_file(file, err) ? rc : err_wrap(err, "%s", file);
    rc = sandbox_call_c_function(sb, l_take_declaration, p, 0, err);
    if (rc == 0 && p->api >= 2 && !policy_text_has_api_2(text, len))
        return err_set(err, ERR_POLICY, "%s: write api = 2 literally, because agents search for it",
                       file);
    return rc;
}

/* The scalars among the fields of the table on top, into out; numbers that no document holds, such
 * as math.huge, as text. */
static void l_list_fields(lua_State *L, json_t *out)
{
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) {
        const char *key = lua_tostring(L, -2);
        bool number = lua_type(L, -1) == LUA_TNUMBER;
        if (number && fabs(lua_tonumber(L, -1)) <= CANON_NUMBER_MAX)
            json_object_set_new(out, key,
                                lua_isinteger(L, -1) ? json_integer(lua_tointeger(L, -1))
                                                     : json_real(lua_tonumber(L, -1)));
        else if (lua_isboolean(L, -1))
            json_object_set_new(out, key, json_boolean(lua_toboolean(L, -1)));
        else if (lua_isstring(L, -1)) {
            size_t len;
            const char *s = lua_tolstring(L, -1, &len);
            _cleanup_(freep) char *clean = sandbox_clean_text(s, len);
            json_object_set_new(out, key, json_string(clean));
        }
    }
}

/* (policy, json object): fills it with the parameters' values. */
static int l_list_params(lua_State *L)
{
    const struct policy *p = lua_touserdata(L, 1);
    lua_rawgeti(L, LUA_REGISTRYINDEX, p->ref_params);
    lua_getmetatable(L, -1);
    lua_getfield(L, -1, "__index");
    l_list_fields(L, lua_touserdata(L, 2));
    return 0;
}

/* (policy, json object): fills it with what is declared of each parameter. */
static int l_tell_params(lua_State *L)
{
    const struct policy *p = lua_touserdata(L, 1);
    json_t *out = lua_touserdata(L, 2);
    lua_rawgeti(L, LUA_REGISTRYINDEX, p->ref_told);
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) {
        json_t *one = json_object();
        json_object_set_new(out, lua_tostring(L, -2), one);
        l_list_fields(L, one);
    }
    return 0;
}

/* What one of the two fills in. */
static json_t *ask_params(struct policy *p, lua_CFunction fill)
{
    struct err err;
    json_t *params = json_object();
    lua_State *L = sandbox_lua(p->sb);
    lua_pushcfunction(L, fill);
    lua_pushlightuserdata(L, p);
    lua_pushlightuserdata(L, params);
    if (sandbox_call(p->sb, 2, 0, &err) < 0)
        json_object_clear(params); /* no memory even for this */
    return params;
}

json_t *policy_parameters(struct policy *p)
{
    return ask_params(p, l_tell_params);
}

json_t *policy_manifest(struct policy *p)
{
    json_t *names = json_array();
    for (int i = 0; i < HOOK_COUNT; i++)
        if (p->has[i])
            json_array_append_new(names, json_string(policy_hook_name((enum policy_hook)i)));
    return json_pack("{s:s, s:i, s:s, s:s, s:s, s:o, s:b, s:o, s:I, s:I, s:o, s:I, s:I}", "name",
                     p->name, "api", p->api, "class", p->class, "goal", planner_mode_name(p->goal),
                     "digest", p->digest, "hooks", names, "guards", p->shares_rules, "params",
                     ask_params(p, l_list_params), "agreement", (json_int_t)p->agreement, "hold_ms",
                     (json_int_t)p->hold_ms, "min_gain", canon_milli(p->min_gain), "moves_per_hour",
                     (json_int_t)p->moves_per_hour, "cooldown_ms", (json_int_t)p->cooldown_ms);
}

json_t *policy_health(const struct policy *p)
{
    json_t *list = json_object();
    int64_t errors = 0;
    for (int i = 0; i < HOOK_COUNT; i++) {
        const struct hook_health *h = &p->health[i];
        errors += h->errors;
        if (h->calls == 0)
            continue;
        json_t *item =
            json_pack("{s:I, s:I}", "calls", (json_int_t)h->calls, "errors", (json_int_t)h->errors);
        if (h->errors > 0)
            json_object_set_new(item, "last_error", json_string(h->last_error));
        json_object_set_new(list, policy_hook_name((enum policy_hook)i), item);
    }
    return json_pack("{s:I, s:s, s:o, s:I, s:I}", "errors", (json_int_t)errors, "state",
                     errors == 0 ? "healthy" : "failing", "hooks", list, "pairs_asked",
                     (json_int_t)p->pairs_asked, "pairs_not_asked", (json_int_t)p->pairs_not_asked);
}

void policy_failed(struct policy *p, enum policy_hook h, struct err *err)
{
    size_t n = strlen(policy_hook_name(h));
    bool quoted = err->msg[0] == '\'';
    bool names_hook = strncmp(err->msg + quoted, policy_hook_name(h), n) == 0 &&
                      err->msg[quoted + n] == (quoted ? '\'' : ':');
    /* What return f() calls has no line of its own any more. */
    if (!names_file(p->file, err) && names_hook)
        err_wrap(err, "%s:%d", p->file, p->line[h]);
    else if (!names_file(p->file, err))
        err_wrap(err, "%s:%d: %s", p->file, p->line[h], policy_hook_name(h));
    p->health[h].errors++;
    sandbox_text(p->health[h].last_error, sizeof p->health[h].last_error, "%s", err->msg);
    if (sandbox_is_spent(p->sb) && p->spent.code == ERR_OK)
        p->spent = *err;
}

bool policy_overrides_holds(const struct policy *p)
{
    return strcmp(p->class, "safety") == 0 || strcmp(p->class, "drain") == 0 ||
           strcmp(p->class, "user") == 0;
}

void policy_done(struct policy *p)
{
    json_decref(p->log);
    json_decref(p->carried);
    p->log = p->carried = NULL;
}

bool policy_in_scope(const struct policy *p, const struct model_vm *vm)
{
    for (int i = 0; i < p->n_scope; i++) {
        const char *value = model_tag(&vm->tags, p->scope[i].key);
        if (text_is(value, p->scope[i].value))
            continue;
        bool is_list = text_is(p->scope[i].key, TAG_POWER_POLICY);
        if (!is_list || !power_policies_allow(value, p->scope[i].value))
            return false;
    }
    return true;
}
