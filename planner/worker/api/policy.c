#include "planner/worker/api/policy.h"

#include <ctype.h>
#include <lauxlib.h>
#include <math.h>
#include <stdio.h>

#include "planner/core/model/policy_text.h"
#include "planner/core/model/settings.h"
#include "planner/core/model/shipped.h"
#include "planner/core/planner.h"
#include "planner/worker/api/hooks_internal.h"
#include "planner/worker/api/prelude_api2_lua.h"
#include "planner/worker/api/prelude_inspect_lua.h"
#include "planner/worker/api/prelude_lists_lua.h"
#include "planner/worker/api/prelude_lua.h" /* generated from policies/prelude.lua */
#include "planner/worker/api/zone.h"
#include "planner/worker/sandbox/compiled.h"
#include "proto/base/quantity.h"
#include "proto/base/texts.h"
#include "proto/base/window.h"
#include "proto/canon.h"
#include "proto/json_read.h"

static const struct {
    const char *name, *params;
} hooks[] = {

#define X(id, name, params) {name, params},
    POLICY_HOOKS(X)
#undef X
};

const char *policy_hook_name(enum policy_hook h)
{
    return hooks[h].name;
}

/* ---- what C lends to the prelude */

int l_native_nearest(lua_State *L)
{
    const char *word = luaL_checkstring(L, 1), *names[128];
    size_t n = 0;
    for (lua_Integer i = 1; n + 1 < ARRAY_SIZE(names) && lua_rawgeti(L, 2, i) == LUA_TSTRING; i++)
        names[n++] = lua_tostring(L, -1); /* the list keeps them alive */
    names[n] = NULL;
    lua_pushstring(L, nearest_word(word, names));
    return 1;
}

int l_native_freeze(lua_State *L)
{
    const char *what = luaL_checkstring(L, 2);
    lua_pushvalue(L, 1);
    l_freeze(L, what, 0);
    return 1;
}

/* Returns the seconds, or nil and a message. */
static int l_native_seconds(lua_State *L)
{
    double seconds;
    struct err err;
    if (quantity_parse(luaL_checkstring(L, 1), UNIT_SECONDS, &seconds, &err) < 0) {
        lua_pushnil(L);
        lua_pushstring(L, err.msg);
        return 2;
    }
    lua_pushnumber(L, seconds);
    return 1;
}

/* Returns a bit for each day, from Monday, or nil. */
static int l_native_days(lua_State *L)
{
    struct window window;
    char *text = window_normalise(lua_pushfstring(L, "%s 00:00-24:00", luaL_checkstring(L, 1)));
    bool ok = isalpha((unsigned char)text[0]) && window_parse(text, &window, &(struct err){0}) == 0;
    free(text);
    if (!ok)
        return 0;
    lua_pushinteger(L, window.days);
    return 1;
}

/* Returns a list of { days, from, to } as in struct window, or nil if the text is not a list of
 * windows without time zones. */
static int l_native_windows(lua_State *L)
{
    const char *list = luaL_checkstring(L, 1);
    lua_newtable(L);
    for (lua_Integer n = 1; list[strspn(list, " ;")] != '\0'; n++) {
        struct window window;
        size_t len = window_list_first_entry_length(list);
        char *text = window_normalise(lua_pushlstring(L, list, len));
        bool ok = window_parse(text, &window, &(struct err){0}) == 0 && !window.has_zone;
        free(text);
        if (!ok)
            return 0;
        lua_pop(L, 1);
        lua_createtable(L, 3, 0);
        const lua_Integer values[] = {window.days, window.from, window.to};
        for (size_t i = 0; i < ARRAY_SIZE(values); i++) {
            lua_pushinteger(L, values[i]);
            lua_rawseti(L, -2, (lua_Integer)i + 1);
        }
        lua_rawseti(L, -2, n);
        list += len + (list[len] != '\0');
    }
    return 1;
}

static int l_zone_offset(lua_State *L)
{
    int64_t seconds;
    if (zone_offset(luaL_checkstring(L, 1), luaL_checkinteger(L, 2), &seconds))
        lua_pushinteger(L, seconds);
    else
        lua_pushnil(L);
    return 1;
}

/* Where the word stands among those of the list, from 1 on; 0: nowhere. */
static int word_at(const char *list, const char *word)
{
    size_t n = strlen(word);
    for (int i = 1; list != NULL; i++) {
        if (strncmp(list, word, n) == 0 && (list[n] == ' ' || list[n] == '\0'))
            return i;
        list = strchr(list, ' ');
        list = list != NULL ? list + 1 : NULL;
    }
    return 0;
}

/* The hook's function, on top, has a parameter that it is not given, or that is given elsewhere:
 * function P.filter(vm, host) would see c as its vm. */
static bool is_misled(lua_State *L, const char *params)
{
    const char *name;
    int given = 1;
    for (const char *p = params; *p != '\0'; p++)
        given += *p == ' ';
    for (int i = 1; (name = lua_getlocal(L, NULL, i)) != NULL; i++) {
        int at = word_at(params, name);
        if (i > given || (at != 0 && at != i))
            return true;
    }
    return false;
}

static int l_call_framed(lua_State *L)
{
    lua_pushvalue(L, lua_upvalueindex(1));
    lua_insert(L, 1);
    lua_call(L, lua_gettop(L) - 1, LUA_MULTRET);
    return lua_gettop(L);
}

/* framed(f): f, called by way of C. Lua forgets a function that ends in `return f(...)`, and with
 * it the line of the policy at which f fails; not so where f is C. */
static int l_native_framed(lua_State *L)
{
    lua_settop(L, 1);
    lua_pushcclosure(L, l_call_framed, 1);
    return 1;
}

static int l_check_hook(lua_State *L)
{
    const char *name = luaL_checkstring(L, 1);
    lua_settop(L, 2);
    for (size_t i = 0; i < HOOK_COUNT; i++) {
        if (strcmp(hooks[i].name, name) != 0 || !is_misled(L, hooks[i].params))
            continue;
        luaL_where(L, 3);
        luaL_gsub(L, hooks[i].params, " ", ", ");
        lua_pushfstring(L, "%shook '%s' is given (%s)", lua_tostring(L, -2), name,
                        lua_tostring(L, -1));
        return lua_error(L);
    }
    return 0;
}

void l_push_json_scalar(lua_State *L, const json_t *v)
{
    if (json_is_string(v))
        lua_pushlstring(L, json_string_value(v), json_string_length(v));
    else if (json_is_integer(v))
        lua_pushinteger(L, json_integer_value(v));
    else if (json_is_real(v))
        lua_pushnumber(L, json_real_value(v));
    else if (json_is_boolean(v))
        lua_pushboolean(L, json_is_true(v));
    else
        lua_pushnil(L);
}

/* Set the fields of the table on top. */
static void l_put_params(lua_State *L, json_t *params)
{
    JSON_EACH_MEMBER (key, v, params) {
        l_push_json_scalar(L, v);
        lua_setfield(L, -2, key);
    }
}

/* The settings of that name, onto the table on top. */
static void l_put_settings(lua_State *L, const struct policy *p, const char *name)
{
    JSON_EACH (item, p->settings)
        if (text_is(text_at(item, "name"), name))
            l_put_params(L, json_object_get(item, "params"));
}

/* settings(NAME): the parameters that were set for the policy of that name; the later ones count.
 */
static int l_settings(lua_State *L)
{
    const struct policy *p = lua_touserdata(L, lua_upvalueindex(1));
    const char *name = luaL_checkstring(L, 1);
    lua_newtable(L);
    l_put_settings(L, p, name);
    l_put_params(L, p->carried);
    l_put_settings(L, p, POLICY_ANY);
    return 1;
}

/* Returns the length of the next line of output. A long text breaks at a space. */
static size_t line_length(const char *text, size_t len)
{
    if (len <= SANDBOX_TEXT_MAX)
        return len;
    const char *space = memrchr(text, ' ', SANDBOX_TEXT_MAX);
    return space != NULL ? (size_t)(space - text) + 1 : len;
}

/* log(text): kept with the answer. Returns false once there is no more room. */
static int l_log(lua_State *L)
{
    struct policy *p = lua_touserdata(L, lua_upvalueindex(1));
    size_t len, at = 0;
    const char *s = luaL_checklstring(L, 1, &len);
    while (p->log != NULL && json_array_size(p->log) < POLICY_LOG_MAX) {
        size_t n = line_length(s + at, len - at);
        char *clean = sandbox_clean_text(s + at, n);
        json_array_append_new(p->log, json_string(clean));
        free(clean);
        at += n;
        if (at == len)
            break;
    }
    lua_pushboolean(L, json_array_size(p->log) < POLICY_LOG_MAX);
    return 1;
}

/* kind(value): "host", "list" and so on for the API's own tables, or else nil. */
static int l_kind(lua_State *L)
{
    if (luaL_getmetafield(L, 1, "__name") == LUA_TNIL)
        lua_pushnil(L);
    return 1;
}

/* The parts of the prelude that are loaded on demand, because every placement starts sandboxes. */
static const struct prelude_part {
    const char *name;
    const unsigned char *source;
    size_t len;
} prelude_parts[] = {{"api2", prelude_api2_lua, sizeof prelude_api2_lua},
                     {"inspect", prelude_inspect_lua, sizeof prelude_inspect_lua}};

static int l_load_part(lua_State *L)
{
    const struct prelude_part *part =
        FIND_BY_TEXT(prelude_parts, ARRAY_SIZE(prelude_parts), name, luaL_checkstring(L, 1));
    REQUIRE(part != NULL);
    if (compiled_load(L, (const char *)part->source, part->len, "@" SANDBOX_PRELUDE) != LUA_OK)
        return lua_error(L);
    return 1;
}

/* load_module(name): compiles a module. A source that was never bundled has the shipped ones. */
static int l_load_module(lua_State *L)
{
    const struct policy *p = lua_touserdata(L, lua_upvalueindex(1));
    const char *wanted = luaL_checkstring(L, 1), *text = NULL;
    const struct bundle_file *module =
        FIND_BY_TEXT(p->files.modules, p->files.n_modules, name, wanted);
    size_t len = 0;
    if (module != NULL) {
        text = module->text;
        len = module->len;
    } else if (p->files.n_modules == 0) {
        text = shipped_module(wanted, &len);
    }
    if (text == NULL)
        return luaL_error(L,
                          "module '%s' is not bundled with the policy; load the policy from its "
                          "file with the skein command",
                          wanted);
    char path[BUNDLE_PATH_SIZE];
    bundle_module_path(wanted, path);
    l_sandbox_load(p->sb, text, len, path);
    return 1;
}

/* (loaded prelude, its lists, policy): runs it, keeps what it returns. */
static int l_prelude(lua_State *L)
{
    struct policy *p = lua_touserdata(L, 3);
    lua_pushvalue(L, 1);
    lua_newtable(L);
    static const luaL_Reg natives[] = {{"nearest", l_native_nearest},
                                       {"freeze", l_native_freeze},
                                       {"zone_offset", l_zone_offset},
                                       {"check_hook", l_check_hook},
                                       {"framed", l_native_framed},
                                       {"kind", l_kind},
                                       {"load_part", l_load_part},
                                       {"seconds", l_native_seconds},
                                       {"days", l_native_days},
                                       {"windows", l_native_windows},
                                       {NULL, NULL}};
    luaL_setfuncs(L, natives, 0);
    static const luaL_Reg of_policy[] = {
        {"settings", l_settings}, {"log", l_log}, {"load_module", l_load_module}, {NULL, NULL}};
    lua_pushlightuserdata(L, p);
    luaL_setfuncs(L, of_policy, 1);
    sandbox_push_globals(p->sb);
    lua_getfield(L, -1, "pairs");
    lua_setfield(L, -3, "pairs");
    lua_getfield(L, -1, "tostring");
    lua_setfield(L, -3, "tostring");
    lua_getfield(L, -1, "string");
    lua_getfield(L, -1, "format");
    lua_pushvalue(L, -1);
    p->ref_format = luaL_ref(L, LUA_REGISTRYINDEX);
    lua_setfield(L, -4, "format");
    lua_pop(L, 1);
    lua_getfield(L, -1, "table");
    lua_getfield(L, -1, "sort");
    lua_setfield(L, -4, "sort");
    lua_pop(L, 1);
    lua_pushvalue(L, 2);
    lua_call(L, 3, 1);

    struct {
        const char *name;
        int *ref;
    } kept[] = {{"window_at", &p->ref_window_at},
                {"unmet", &p->ref_unmet},
                {"list_meta", &p->ref_list_meta},
                {"reject_meta", &p->ref_reject},
                {"wait_meta", &p->ref_wait},
                {"allow", &p->ref_allow},
                {"judge", &p->ref_judge},
                {"declared", &p->ref_params},
                {"series_meta", &p->ref_series_meta},
                {"fallback_meta", &p->ref_fallback}};

    for (size_t i = 0; i < ARRAY_SIZE(kept); i++) {
        lua_getfield(L, -1, kept[i].name);
        *kept[i].ref = luaL_ref(L, LUA_REGISTRYINDEX);
    }
    return 0;
}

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
    p->copies_storage = l_hook_flag(L, "copy_storage");
    l_take_scope(L, p);
    p->guards = l_hook_flag(L, "guards");
    p->shares_rules = l_hook_flag(L, "shares_rules");
    p->has_schedule = lua_getfield(L, -1, "schedule") != LUA_TNIL;
    p->ref_schedule = luaL_ref(L, LUA_REGISTRYINDEX);
    lua_getfield(L, -1, "hooks");
    int n = 0;
    for (int i = 0; i < HOOK_COUNT; i++) {
        p->has[i] = lua_getfield(L, -1, hooks[i].name) == LUA_TFUNCTION;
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

void policy_compile_prelude(void)
{
    lua_State *L = luaL_newstate();
    if (L == NULL)
        return;
    compiled_load(L, (const char *)prelude_lua, prelude_lua_len, "@" SANDBOX_PRELUDE);
    compiled_load(L, (const char *)prelude_lists_lua, prelude_lists_lua_len, "@" SANDBOX_PRELUDE);
    compiled_load(L, (const char *)prelude_api2_lua, prelude_api2_lua_len, "@" SANDBOX_PRELUDE);
    compiled_load(L, (const char *)prelude_inspect_lua, prelude_inspect_lua_len,
                  "@" SANDBOX_PRELUDE);
    lua_close(L);
}

void policy_compile_shipped(void)
{
    lua_State *L = luaL_newstate();
    for (size_t i = 0, len = 0; L != NULL && shipped_name(i) != NULL; i++) {
        const char *source = shipped_policy(shipped_name(i), &len);
        _cleanup_(freep) char *chunk = xasprintf("@%s.lua", shipped_name(i));
        struct bundle files;
        bundle_split(source, len, &files);
        compiled_load(L, files.policy.text, files.policy.len, chunk);
        for (size_t k = 0; k < files.n_modules; k++) {
            char module_chunk[1 + BUNDLE_PATH_SIZE] = "@";
            bundle_module_path(files.modules[k].name, module_chunk + 1);
            lua_settop(L, 0);
            compiled_load(L, files.modules[k].text, files.modules[k].len, module_chunk);
        }
    }
    if (L != NULL)
        lua_close(L);
}

static int run_prelude(struct policy *p, struct err *err)
{
    lua_State *L = sandbox_lua(p->sb);
    lua_pushcfunction(L, l_prelude);
    int rc =
        sandbox_load(p->sb, (const char *)prelude_lua, prelude_lua_len, SANDBOX_PRELUDE, true, err);
    if (rc == 0)
        rc = sandbox_load(p->sb, (const char *)prelude_lists_lua, prelude_lists_lua_len,
                          SANDBOX_PRELUDE, true, err);
    if (rc < 0)
        return rc;
    lua_pushlightuserdata(L, p);
    return sandbox_call(p->sb, 3, 0, err);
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
    int rc = run_prelude(p, err);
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
            json_array_append_new(names, json_string(hooks[i].name));
    return json_pack("{s:s, s:i, s:s, s:s, s:s, s:o, s:o, s:I, s:I, s:o, s:I, s:I}", "name",
                     p->name, "api", p->api, "class", p->class, "goal", planner_mode_name(p->goal),
                     "digest", p->digest, "hooks", names, "params", ask_params(p, l_list_params),
                     "agreement", (json_int_t)p->agreement, "hold_ms", (json_int_t)p->hold_ms,
                     "min_gain", canon_milli(p->min_gain), "moves_per_hour",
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
        json_object_set_new(list, hooks[i].name, item);
    }
    return json_pack("{s:I, s:s, s:o, s:I, s:I}", "errors", (json_int_t)errors, "state",
                     errors == 0 ? "healthy" : "failing", "hooks", list, "pairs_asked",
                     (json_int_t)p->pairs_asked, "pairs_not_asked", (json_int_t)p->pairs_not_asked);
}

void policy_failed(struct policy *p, enum policy_hook h, struct err *err)
{
    size_t n = strlen(hooks[h].name);
    bool quoted = err->msg[0] == '\'';
    bool names_hook = strncmp(err->msg + quoted, hooks[h].name, n) == 0 &&
                      err->msg[quoted + n] == (quoted ? '\'' : ':');
    /* What return f() calls has no line of its own any more. */
    if (!names_file(p->file, err) && names_hook)
        err_wrap(err, "%s:%d", p->file, p->line[h]);
    else if (!names_file(p->file, err))
        err_wrap(err, "%s:%d: %s", p->file, p->line[h], hooks[h].name);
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

/* ---- coverage */

/* The function on top of the stack, popped. */
static void l_mark_lines(lua_State *L, struct sandbox_coverage *c)
{
    lua_Debug ar;
    lua_getinfo(L, ">SL", &ar);
    if (strcmp(ar.short_src, c->chunk) == 0 && lua_istable(L, -1))
        for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) {
            lua_Integer line = lua_tointeger(L, -2);
            if (line > 0 && line <= c->n_lines)
                c->lines[line - 1] |= COVERAGE_CODE;
        }
    lua_pop(L, 1);
}

/* The function on top and those among its upvalues, each once; seen is the table at index 1. */
static void l_mark_reached(lua_State *L, struct sandbox_coverage *c)
{
    luaL_checkstack(L, 10, NULL);
    lua_pushvalue(L, -1);
    if (lua_iscfunction(L, -1) || lua_rawget(L, 1) != LUA_TNIL) {
        lua_pop(L, 2);
        return;
    }
    lua_pop(L, 1);
    lua_pushvalue(L, -1);
    lua_pushboolean(L, 1);
    lua_rawset(L, 1);
    for (int i = 1; lua_getupvalue(L, -1, i) != NULL; i++)
        if (lua_isfunction(L, -1))
            l_mark_reached(L, c);
        else
            lua_pop(L, 1);
    l_mark_lines(L, c);
}

static int l_mark_code(lua_State *L)
{
    const struct policy *p = lua_touserdata(L, 1);
    struct sandbox_coverage *c = lua_touserdata(L, 2);
    lua_settop(L, 0);
    lua_newtable(L);
    for (int i = 0; i < HOOK_COUNT; i++)
        if (p->has[i]) {
            lua_rawgeti(L, LUA_REGISTRYINDEX, p->ref_hook[i]);
            l_mark_reached(L, c);
        }
    return 0;
}

void policy_mark_code(struct policy *p, struct sandbox_coverage *c)
{
    struct err err;
    lua_State *L = sandbox_lua(p->sb);
    lua_pushcfunction(L, l_mark_code);
    lua_pushlightuserdata(L, p);
    lua_pushlightuserdata(L, c);
    sandbox_call(p->sb, 2, 0, &err); /* out of memory or time: fewer lines are known */
}

bool policy_in_scope(const struct policy *p, const struct model_vm *vm)
{
    for (int i = 0; i < p->n_scope; i++)
        if (!text_is(model_tag(&vm->tags, p->scope[i].key), p->scope[i].value))
            return false;
    return true;
}
