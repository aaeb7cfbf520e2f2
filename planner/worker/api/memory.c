/* memory.c - c.memory, which lasts from one evaluation to the next.
 *
 * The snapshot has it in decision_state.memory, under the digest of the policy's version, so that a
 * replay sees the same values. The worker returns the new values with the policy's health. */
#include <lauxlib.h>
#include <math.h>

#include "planner/worker/api/api_internal.h"
#include "proto/canon.h"

#define MEMORY_DEPTH_MAX 6

static void l_push_stored(lua_State *L, const json_t *value, bool is_writable, int depth)
{
    if (!json_is_object(value) && !json_is_array(value)) {
        l_push_json_scalar(L, value);
        return;
    }
    if (depth == MEMORY_DEPTH_MAX)
        luaL_error(L, "the snapshot's memory is nested too deeply");
    luaL_checkstack(L, 6, NULL);
    lua_newtable(L);
    JSON_EACH_MEMBER (key, member, value) {
        l_push_stored(L, member, is_writable, depth + 1);
        lua_setfield(L, -2, key);
    }
    JSON_EACH_AT (i, item, value) {
        l_push_stored(L, item, is_writable, depth + 1);
        lua_rawseti(L, -2, (lua_Integer)i + 1);
    }
    if (!is_writable)
        l_freeze(L, "outside the hook plan, c.memory", 0);
}

static json_t *stored_memory(struct api *a)
{
    const json_t *all = json_object_get(api_decision_state(a), "memory");
    json_t *own = json_object_get(all, a->policy->digest);
    if (own == NULL)
        own = json_object_get(all, POLICY_ANY);
    return json_is_object(own) ? own : NULL;
}

void l_push_memory(struct api *a)
{
    if (a->ref_memory == LUA_NOREF) {
        json_decref(a->memory); /* from an attempt that ran out of memory */
        a->memory = stored_memory(a) != NULL ? json_incref(stored_memory(a)) : json_object();
        l_push_stored(a->L, a->memory, a->why == NULL, 0);
        a->ref_memory = luaL_ref(a->L, LUA_REGISTRYINDEX);
    }
    lua_rawgeti(a->L, LUA_REGISTRYINDEX, a->ref_memory);
}

/* ---- saving ---- */

struct saving {
    struct api *api;
    json_t *root; /* owns everything that has been converted, because Lua errors skip cleanups */
    int n_values; /* bounds the work before the size is known */
};

static const char *l_plain_text(lua_State *L, int idx)
{
    char clean[SANDBOX_TEXT_MAX + 1];
    size_t len;
    const char *text = lua_tolstring(L, idx, &len);
    sandbox_copy_text(clean, sizeof clean, text, len);
    if (strlen(clean) != len || memcmp(clean, text, len) != 0)
        luaL_error(L, "a string must be one line of at most %d bytes of UTF-8", SANDBOX_TEXT_MAX);
    return text;
}

/* Converts the value on top of the stack. A table becomes an empty container. */
static json_t *l_new_json(lua_State *L)
{
    int type = lua_type(L, -1);
    if (type == LUA_TBOOLEAN)
        return json_boolean(lua_toboolean(L, -1));
    if (type == LUA_TSTRING)
        return json_string(l_plain_text(L, -1));
    if (type == LUA_TNUMBER && fabs(lua_tonumber(L, -1)) <= CANON_NUMBER_MAX)
        return canon_milli(llround(lua_tonumber(L, -1) * 1000));
    if (type != LUA_TTABLE || lua_getmetatable(L, -1))
        luaL_error(L, "only numbers up to 1e12, strings, booleans and plain tables can be stored; "
                      "for a VM or a host, store its name");
    return lua_rawlen(L, -1) > 0 ? json_array() : json_object();
}

static void l_save_table(lua_State *L, struct saving *s, json_t *to, int depth)
{
    if (depth == MEMORY_DEPTH_MAX)
        luaL_error(L, "tables are nested more than %d deep", MEMORY_DEPTH_MAX);
    luaL_checkstack(L, 6, NULL);
    lua_Integer length = (lua_Integer)MIN(lua_rawlen(L, -1), (lua_Unsigned)POLICY_MEMORY_MAX);
    for (lua_Integer i = 0; json_is_array(to) && i < length; i++, s->n_values++)
        json_array_append_new(to, json_null());
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) {
        lua_Integer index = lua_isinteger(L, -2) ? lua_tointeger(L, -2) : 0;
        if (++s->n_values > POLICY_MEMORY_MAX)
            luaL_error(L, "larger than %d bytes", POLICY_MEMORY_MAX);
        if (json_is_array(to) ? index < 1 || index > length : lua_type(L, -2) != LUA_TSTRING)
            luaL_error(L, "a table must be a list, or have only strings as keys, such as vm.name");
        const char *key = json_is_array(to) ? NULL : l_plain_text(L, -2);
        json_t *value = l_new_json(L);
        if (key != NULL)
            json_object_set_new(to, key, value);
        else
            json_array_set_new(to, (size_t)index - 1, value);
        if (lua_istable(L, -1))
            l_save_table(L, s, value, depth + 1);
    }
}

static int l_save(lua_State *L)
{
    struct saving *s = lua_touserdata(L, 1);
    l_push_memory(s->api);
    l_save_table(L, s, s->root, 0);
    return 0;
}

int api_save_memory(struct api *a, json_t **ret, struct err *err)
{
    if (a->ref_memory == LUA_NOREF) {
        *ret = a->policy->api >= 2 ? json_incref(stored_memory(a)) : NULL;
        return 0;
    }
    _cleanup_json_ json_t *root = json_object();
    _cleanup_(freep) char *text = NULL;
    size_t len = 0;
    int rc = sandbox_call_c_function(a->policy->sb, l_save, &(struct saving){a, root, 0}, 0, err);
    if (rc == 0)
        rc = canon_dump(root, &text, &len, err);
    if (rc == 0 && len > POLICY_MEMORY_MAX)
        rc = err_set(err, ERR_POLICY, "larger than %d bytes", POLICY_MEMORY_MAX);
    if (rc < 0)
        return err_wrap(err, "%s: c.memory", a->policy->file);
    *ret = TAKE_PTR(root);
    return 0;
}
