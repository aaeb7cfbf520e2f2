/* memory.c - c.memory and the timers of c:sustained, which last from one evaluation to the next.
 *
 * The snapshot has it in decision_state.memory, under the digest of the policy's version, so that a
 * replay sees the same values. The worker returns the new values with the policy's health. */
#include <lauxlib.h>
#include <math.h>

#include "planner/core/model/policy_traits.h"
#include "planner/worker/api/api_internal.h"
#include "proto/canon.h"
#include "proto/json_write.h"

#define MEMORY_DEPTH_MAX 6
#define TIMERS_KEY "(sustained)" /* within the stored memory; the policy does not see it */
#define TIMERS_MAX 100000        /* bounds the work; the size of the memory is the tighter limit */
/* A timer's last confirmation is rounded down, so that the voters rarely have to store a change. */
#define TIMER_GRAIN_S 300
/* A condition that was not confirmed for its own duration, within these bounds, begins again. */
#define TIMER_GAP_MIN_S 900
#define TIMER_GAP_MAX_S 3600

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
        if (depth == 0 && text_is(key, TIMERS_KEY))
            continue;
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

/* ---- c:sustained ----
 *
 * A timer is [since, confirmed] in Unix time, or false for a condition that does not hold. */

/* Pushes the timer's name. The line and the duration tell a subject's conditions apart. */
static const char *l_push_timer_name(lua_State *L, struct api *a, int64_t seconds)
{
    char subject[SANDBOX_TEXT_MAX + 1];
    lua_Debug caller = {.currentline = 0};
    int vm = api_vm_at(a, 2), host = api_host_at(a, 2);
    const char *name = lua_type(L, 2) == LUA_TSTRING ? lua_tostring(L, 2) : NULL;
    if (vm != MODEL_NONE)
        name = a->model->vms[vm].id;
    else if (host != MODEL_NONE)
        name = a->model->hosts[host].name;
    if (name == NULL)
        luaL_error(L, "write c:sustained(vm, condition, \"2h\"), with a VM, a host or a name");
    if (lua_getstack(L, 1, &caller))
        lua_getinfo(L, "l", &caller);
    sandbox_copy_text(subject, sizeof subject, name, strlen(or_empty(name)));
    return lua_pushfstring(L, "%s %d %I", subject, caller.currentline, (lua_Integer)seconds);
}

/* Returns the stored timer, or NULL if it has not been confirmed recently. */
static json_t *find_running_timer(struct api *a, const char *name, int64_t seconds)
{
    json_t *timer = json_object_get(json_object_get(stored_memory(a), TIMERS_KEY), name);
    int64_t longest_gap = MIN(MAX(seconds, (int64_t)TIMER_GAP_MIN_S), (int64_t)TIMER_GAP_MAX_S);
    if (!json_is_integer(json_array_get(timer, 0)))
        return NULL;
    int64_t gap = sat_sub(a->now / 1000, json_integer_value(json_array_get(timer, 1)));
    return gap >= 0 && gap < longest_gap + TIMER_GRAIN_S ? timer : NULL;
}

/* c:sustained(subject, condition, duration) */
int l_sustained(lua_State *L)
{
    struct api *a = api_of(L);
    if (a->mover == NULL)
        return luaL_error(L, "c:sustained can be called only from the hook plan; other hooks can "
                             "use host:history, or read what plan has stored in c.memory");
    lua_settop(L, 4);
    if (object_of(sandbox_identity(L, 1)).kind != KIND_CONTEXT || lua_isnil(L, 4) ||
        lua_isfunction(L, 3))
        return luaL_error(L, "write c:sustained(vm, condition, \"2h\"), with a colon, and with a "
                             "condition that is true, false or nil");
    lua_Number duration = l_seconds(L, a, 4);
    if (!(duration >= 0 && duration <= 1e9))
        return luaL_error(L, "c:sustained requires a duration such as \"2h\"");
    int64_t now = a->now / 1000, seconds = (int64_t)duration;
    const char *name = l_push_timer_name(L, a, seconds);
    bool holds = lua_toboolean(L, 3), is_known = !lua_isnil(L, 3);
    const json_t *earlier = json_object_get(a->timers, name);
    if (is_known && earlier != NULL && json_is_array(earlier) != holds)
        return luaL_error(L, "c:sustained: this line asks about two conditions of one subject; "
                             "give each its own name, such as vm.name .. \" idle\"");
    if (json_object_size(a->timers) >= TIMERS_MAX)
        return luaL_error(L, "c:sustained: there are more than %d subjects", TIMERS_MAX);
    if (a->timers == NULL)
        a->timers = json_object();

    json_t *timer = find_running_timer(a, name, seconds);
    int64_t since = timer != NULL ? json_integer_value(json_array_get(timer, 0)) : now;
    if (holds)
        json_object_set_new(
            a->timers, name,
            json_pack("[I, I]", (json_int_t)since, (json_int_t)(now - now % TIMER_GRAIN_S)));
    else if (is_known)
        json_object_set_new(a->timers, name, json_false());
    else if (timer != NULL) /* a missing measurement neither confirms nor ends the condition */
        json_object_set(a->timers, name, timer);
    lua_pushboolean(L, holds && sat_sub(now, since) >= seconds);
    return 1;
}

/* A timer ends if this evaluation has not asked for it, as when its VM has stopped. */
static void save_timers(const struct api *a, json_t *memory)
{
    json_object_del(memory, TIMERS_KEY);
    JSON_EACH_MEMBER (name, timer, a->timers)
        if (json_is_array(timer))
            json_object_set(json_put_object(memory, TIMERS_KEY), name, timer);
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
    bool was_read = a->ref_memory != LUA_NOREF;
    json_t *stored = a->policy->api >= 2 ? stored_memory(a) : NULL;
    if (!was_read && stored == NULL && a->timers == NULL) {
        *ret = NULL;
        return 0;
    }
    _cleanup_json_ json_t *root = !was_read && stored != NULL ? json_copy(stored) : json_object();
    _cleanup_(freep) char *text = NULL;
    size_t len = 0;
    int rc = 0;
    if (was_read)
        rc = sandbox_call_c_function(a->policy->sb, l_save, &(struct saving){a, root, 0}, 0, err);
    save_timers(a, root);
    if (rc == 0)
        rc = canon_dump(root, &text, &len, err);
    if (rc == 0 && len > POLICY_MEMORY_MAX)
        rc = err_set(err, ERR_POLICY, "larger than %d bytes%s", POLICY_MEMORY_MAX,
                     a->timers != NULL ? ", with the timers of c:sustained; narrow the scope" : "");
    if (rc < 0)
        return err_wrap(err, "%s: c.memory", a->policy->file);
    *ret = TAKE_PTR(root);
    return 0;
}
