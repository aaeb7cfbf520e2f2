/* coverage.c - finds the lines of a policy that hold code, for the coverage of its tests. */
#include <lauxlib.h>
#include <string.h>

#include "planner/worker/api/policy.h"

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
