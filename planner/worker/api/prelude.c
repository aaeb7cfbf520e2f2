#include "planner/worker/api/prelude.h"

#include <ctype.h>
#include <lauxlib.h>

#include "planner/core/model/shipped.h"
#include "planner/worker/api/prelude_api2_lua.h"
#include "planner/worker/api/prelude_inspect_lua.h"
#include "planner/worker/api/prelude_lists_lua.h"
#include "planner/worker/api/prelude_lua.h" /* generated from policies/prelude.lua */
#include "planner/worker/api/zone.h"
#include "planner/worker/sandbox/compiled.h"
#include "proto/base/quantity.h"
#include "proto/base/suggest.h"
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
    const struct policy *p = sandbox_owner(L);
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
    struct policy *p = sandbox_owner(L);
    size_t len, at = 0;
    const char *s = luaL_checklstring(L, 1, &len);
    while (p->log != NULL && json_array_size(p->log) < POLICY_LOG_MAX) {
        size_t n = line_length(s + at, len - at);
        char *clean = sandbox_clean_text(s + at, n);
        json_array_append_new(p->log, json_string(clean));
        sandbox_show_output(p->sb, clean);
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
    if (compiled_load_and_keep(L, (const char *)part->source, part->len, "@" SANDBOX_PRELUDE) !=
        LUA_OK)
        return lua_error(L);
    return 1;
}

/* load_module(name): compiles a module. A source that was never bundled has the shipped ones. */
static int l_load_module(lua_State *L)
{
    const struct policy *p = sandbox_owner(L);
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
    static const luaL_Reg natives[] = {
        {"nearest", l_native_nearest},  {"freeze", l_native_freeze},
        {"zone_offset", l_zone_offset}, {"check_hook", l_check_hook},
        {"framed", l_native_framed},    {"kind", l_kind},
        {"load_part", l_load_part},     {"seconds", l_native_seconds},
        {"days", l_native_days},        {"windows", l_native_windows},
        {"settings", l_settings},       {"log", l_log},
        {"load_module", l_load_module}, {NULL, NULL}};
    luaL_setfuncs(L, natives, 0);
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

void policy_compile_prelude(void)
{
    lua_State *L = luaL_newstate();
    if (L == NULL)
        return;
    compiled_load_and_keep(L, (const char *)prelude_lua, prelude_lua_len, "@" SANDBOX_PRELUDE);
    compiled_load_and_keep(L, (const char *)prelude_lists_lua, prelude_lists_lua_len,
                           "@" SANDBOX_PRELUDE);
    compiled_load_and_keep(L, (const char *)prelude_api2_lua, prelude_api2_lua_len,
                           "@" SANDBOX_PRELUDE);
    compiled_load_and_keep(L, (const char *)prelude_inspect_lua, prelude_inspect_lua_len,
                           "@" SANDBOX_PRELUDE);
    lua_close(L);
}

int prelude_run(struct policy *p, struct err *err)
{
    lua_State *L = sandbox_lua(p->sb);
    sandbox_set_owner(p->sb, p);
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
