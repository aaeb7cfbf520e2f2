/* placement_state.c - can a policy's trigger pass data to the hooks that a placement uses? */
#include "planner/worker/api/policy.h"

#include <lua.h>
#include <string.h>

#define FUNCTIONS_MAX 64 /* a policy with more functions is assumed to keep state */

struct walk {
    lua_State *L;
    const void *seen[FUNCTIONS_MAX];
    size_t n_seen;
};

static bool is_state(struct walk *w, bool is_globals);

static bool globals_have_state(struct walk *w)
{
    bool found = false;
    lua_pushnil(w->L);
    while (!found && lua_next(w->L, -2) != 0)
        found = is_state(w, false);
    return found;
}

static bool upvalues_have_state(struct walk *w)
{
    const char *name;
    for (int i = 1; (name = lua_getupvalue(w->L, -1, i)) != NULL; i++)
        if (is_state(w, strcmp(name, "_ENV") == 0 && lua_istable(w->L, -1)))
            return true;
    return false;
}

/* Pops the value that it examines. If the result is true, more values may remain on the stack. */
static bool is_state(struct walk *w, bool is_globals)
{
    const void *value = lua_topointer(w->L, -1);
    if (!is_globals && !lua_isfunction(w->L, -1))
        return true;
    if (!lua_iscfunction(w->L, -1) && !ARRAY_CONTAINS(w->seen, w->n_seen, value)) {
        if (w->n_seen == FUNCTIONS_MAX || !lua_checkstack(w->L, 4))
            return true;
        w->seen[w->n_seen++] = value;
        if (is_globals ? globals_have_state(w) : upvalues_have_state(w))
            return true;
    }
    lua_pop(w->L, 1);
    return false;
}

bool placement_hooks_keep_state(const struct policy *p)
{
    static const enum policy_hook hooks[] = {HOOK_FILTER, HOOK_OBJECTIVE, HOOK_RULES};
    struct walk w = {.L = sandbox_lua(p->sb)};
    int top = lua_gettop(w.L);
    /* A hook can reach a module's variables through `require`, which this walk does not follow. */
    bool found = p->files.n_modules > 0 || !lua_checkstack(w.L, 4);
    for (size_t i = 0; i < ARRAY_SIZE(hooks) && !found; i++) {
        if (!p->has[hooks[i]])
            continue;
        lua_rawgeti(w.L, LUA_REGISTRYINDEX, p->ref_hook[hooks[i]]);
        found = is_state(&w, false);
    }
    lua_settop(w.L, top);
    return found;
}
