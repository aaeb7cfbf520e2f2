/* The model's numbers and texts as Lua has them. */
#include "planner/worker/api/api_internal.h"

#include <lauxlib.h>

#include "proto/base/texts.h"

/* ---- setters for the table on top of the Lua stack; an unknown value becomes nil ---- */

void l_put_milli(lua_State *L, const char *key, milli v)
{
    api_push_milli(L, v);
    lua_setfield(L, -2, key);
}

void l_put_integer(lua_State *L, const char *key, int64_t v)
{
    api_push_integer(L, v);
    lua_setfield(L, -2, key);
}

void l_put_text(lua_State *L, const char *key, const char *s)
{
    lua_pushstring(L, s);
    lua_setfield(L, -2, key);
}

void l_put_seconds(lua_State *L, const char *key, msec wall)
{
    api_push_seconds(L, wall);
    lua_setfield(L, -2, key);
}

int64_t api_difference(int64_t a, int64_t b)
{
    return a == QUANTITY_UNKNOWN || b == QUANTITY_UNKNOWN ? QUANTITY_UNKNOWN : sat_sub(a, b);
}

void api_push_milli(lua_State *L, milli v)
{
    if (v == QUANTITY_UNKNOWN)
        lua_pushnil(L);
    else
        lua_pushnumber(L, (lua_Number)v / 1000);
}

void api_push_integer(lua_State *L, int64_t v)
{
    if (v == QUANTITY_UNKNOWN)
        lua_pushnil(L);
    else
        lua_pushinteger(L, v);
}

void api_push_metric(lua_State *L, int64_t v, int scale)
{
    if (scale == 1)
        api_push_integer(L, v);
    else
        api_push_milli(L, v);
}

void api_push_percent(lua_State *L, int64_t part, int64_t whole)
{
    if (part == QUANTITY_UNKNOWN || whole == QUANTITY_UNKNOWN || whole <= 0)
        lua_pushnil(L);
    else
        lua_pushnumber(L, (lua_Number)part * 100 / (lua_Number)whole);
}

void api_push_tri(lua_State *L, enum tri t)
{
    if (t == TRI_UNKNOWN)
        lua_pushnil(L);
    else
        lua_pushboolean(L, t == TRI_YES);
}

void api_push_seconds(lua_State *L, msec wall)
{
    api_push_integer(L, wall == QUANTITY_UNKNOWN ? wall : wall / 1000);
}

int l_no_such_field(lua_State *L, const char *what, const char *const *names)
{
    if (lua_type(L, 2) != LUA_TSTRING)
        return luaL_error(L, "a %s can be indexed only by a field name (a string)", what);
    const char *key = lua_tostring(L, 2), *near = nearest_word(key, names);
    if (near != NULL)
        return luaL_error(L, "a %s has no field '%s'; did you mean '%s'?", what, key, near);
    luaL_Buffer b;
    luaL_buffinit(L, &b);
    for (int i = 0; names[i] != NULL; i++) {
        int first = 0;
        while (strcmp(names[first], names[i]) != 0)
            first++;
        if (first < i) /* vm.cpu and vm.mem share a list */
            continue;
        luaL_addstring(&b, i > 0 ? ", " : "");
        luaL_addstring(&b, names[i]);
    }
    luaL_pushresult(&b);
    return luaL_error(L, "a %s has no field '%s'; its fields are: %s", what, key,
                      lua_tostring(L, -1));
}

/* (values, key); upvalues: what they are, the names of their fields. */
static int l_missing_name(lua_State *L)
{
    const char *const *names = lua_touserdata(L, lua_upvalueindex(2));
    if (lua_type(L, 2) == LUA_TSTRING && texts_contain(names, lua_tostring(L, 2)))
        return 0; /* it is not known */
    return l_no_such_field(L, lua_touserdata(L, lua_upvalueindex(1)), names);
}

void l_push_checked_metatable(lua_State *L, const char *what, const char *const *names)
{
    lua_createtable(L, 0, 1);
    lua_pushlightuserdata(L, (void *)what);
    lua_pushlightuserdata(L, (void *)names);
    lua_pushcclosure(L, l_missing_name, 2);
    lua_setfield(L, -2, "__index");
}

void l_freeze_named(lua_State *L, const char *what, const char *const *names)
{
    l_push_checked_metatable(L, what, names);
    lua_setmetatable(L, -2);
    l_freeze(L, what, 0);
}

void l_fill_tags(lua_State *L, const struct model_tags *tags)
{
    lua_createtable(L, 0, tags->n);
    for (int i = 0; i < tags->n; i++)
        l_put_text(L, tags->items[i].key, tags->items[i].value);
}

void l_fill_values(lua_State *L, const struct model_values *values)
{
    lua_createtable(L, 0, values->n);
    for (int i = 0; i < values->n; i++)
        l_put_milli(L, values->items[i].name, values->items[i].value);
}

void l_fill_strings(lua_State *L, const struct model_strings *s)
{
    lua_createtable(L, s->n, 0);
    for (int i = 0; i < s->n; i++) {
        lua_pushstring(L, s->items[i]);
        lua_rawseti(L, -2, i + 1);
    }
}

void l_fill_storage(lua_State *L, const struct model_host *h)
{
    lua_createtable(L, h->n_storage, 0);
    for (int i = 0; i < h->n_storage; i++) {
        lua_createtable(L, 0, 4);
        l_put_text(L, "name", h->storage[i].name);
        api_push_tri(L, h->storage[i].shared);
        lua_setfield(L, -2, "shared");
        l_put_integer(L, "free", h->storage[i].free_mib);
        l_put_integer(L, "total", h->storage[i].total_mib);
        l_freeze(L, "storage", 0);
        lua_rawseti(L, -2, i + 1);
    }
}
