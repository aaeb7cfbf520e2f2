/* The parts of an objective that are data: limits, host costs, exclusions, and rules from tags. */
#include <lauxlib.h>
#include <math.h>
#include <stdio.h>

#include "planner/worker/api/hooks_internal.h"

/* The index of a field's text in names; `absent` if the field is nil. */
static int l_choice(lua_State *L, const char *field, const char *const *names, int absent,
                    const char *error)
{
    int found = lua_getfield(L, -1, field) == LUA_TNIL ? absent : -1;
    for (int i = 0; lua_type(L, -1) == LUA_TSTRING && names[i] != NULL; i++)
        found = strcmp(lua_tostring(L, -1), names[i]) == 0 ? i : found;
    if (found < 0)
        luaL_error(L, "%s", error);
    lua_pop(L, 1);
    return found;
}

static void l_text_field(lua_State *L, const char *field, char *to, size_t size)
{
    lua_getfield(L, -1, field);
    l_hook_text(L, -1, to, size);
    lua_pop(L, 1);
}

/* The length of the list on top. A table with named fields is a single entry given by mistake. */
static int l_list_length(lua_State *L, const char *what, int most)
{
    if (!lua_istable(L, -1))
        luaL_error(L, "%s must be a list of tables, not a %s", what, luaL_typename(L, -1));
    int n = 0;
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1), n++)
        if (!lua_isinteger(L, -2))
            luaL_error(L, "%s must be a list of tables: write { { ... } }", what);
    if (n > most)
        luaL_error(L, "%s has %d entries; at most %d are supported", what, n, most);
    return n;
}

/* ---- limits */

static void l_take_max(lua_State *L, struct objective_limit *limit)
{
    bool is_number = lua_getfield(L, -1, "max") == LUA_TNUMBER;
    double max = lua_tonumber(L, -1);
    bool is_function = lua_isfunction(L, -1);
    lua_pop(L, 1);
    if (is_function)
        limit->ref_max = l_hook_function(L, "max");
    else if (is_number && max >= 0 && max <= 1e6)
        limit->max = llround(max * 1000);
    else
        luaL_error(L,
                   "objective: a limit with `of` needs `max`: a number, or a function of the host");
}

static void l_take_limit(lua_State *L, struct objective_limit *limit)
{
    static const char *const names[] = {"of",   "max",      "load",    "room",   "unit",
                                        "code", "optional", "comfort", "advice", NULL};
    static const char *const kinds[] = {"", "cpu", "mem", "mem.used", "temp", NULL};
    l_hook_fields(L, "objective: limits", names);
    *limit = (struct objective_limit){.ref_max = LUA_NOREF};
    limit->of = (enum limit_kind)l_choice(
        L, "of", kinds, LIMIT_CUSTOM,
        "objective: a limit's `of` must be \"cpu\", \"mem\", \"mem.used\" or \"temp\"");
    limit->ref_load = l_hook_function(L, "load");
    limit->ref_room = l_hook_function(L, "room");
    bool load = limit->ref_load != LUA_NOREF, room = limit->ref_room != LUA_NOREF;
    if (limit->of == LIMIT_CUSTOM ? !load || !room : load || room)
        luaL_error(L, "objective: a limit needs either `of` and `max`, or `load` and `room`");
    if (limit->of != LIMIT_CUSTOM)
        l_take_max(L, limit);
    limit->optional = l_hook_flag(L, "optional");
    limit->comfort = l_hook_flag(L, "comfort");
    l_text_field(L, "unit", limit->unit, sizeof limit->unit);
    l_text_field(L, "advice", limit->advice, sizeof limit->advice);
    l_text_field(L, "code", limit->code, sizeof limit->code);
    if (limit->code[0] == '\0')
        snprintf(limit->code, sizeof limit->code, "%s", fit_code_name(FIT_LOAD));
    if (limit->code[0] < 'A' || limit->code[0] > 'Z' ||
        limit->code[strspn(limit->code, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_")] != '\0')
        luaL_error(L, "objective: a limit's code must be an upper-case name such as \"CPU_LIMIT\"");
}

void l_take_limits(lua_State *L, struct objective *o)
{
    if (lua_getfield(L, -1, "limits") != LUA_TNIL) {
        int n = l_list_length(L, "objective: limits", PLANNER_LIMITS_MAX);
        for (int i = 0; i < n; i++) {
            lua_geti(L, -1, i + 1);
            l_take_limit(L, &o->limits[i]);
            lua_pop(L, 1);
        }
        o->n_limits = n;
    }
    lua_pop(L, 1);
}

/* ---- host costs */

/* The objective's owner frees *ret, also if this raises. */
static void l_sample(lua_State *L, const char *field, int64_t **ret)
{
    int ref = l_hook_function(L, field);
    if (ref == LUA_NOREF)
        return;
    *ret = xcalloc(PLANNER_CURVE_POINTS, sizeof **ret);
    for (int percent = 0; percent < PLANNER_CURVE_POINTS; percent++) {
        lua_rawgeti(L, LUA_REGISTRYINDEX, ref);
        lua_pushinteger(L, percent);
        lua_call(L, 1, 1);
        if (lua_type(L, -1) != LUA_TNUMBER || !(lua_tonumber(L, -1) >= 0))
            luaL_error(L, "objective: host_cost.%s(%d) must return a number of at least 0", field,
                       percent);
        (*ret)[percent] = llround(fmin(lua_tonumber(L, -1), (double)PLANNER_COST_MAX));
        lua_pop(L, 1);
    }
}

void l_take_host_cost(lua_State *L, struct objective *o)
{
    static const char *const names[] = {"cpu", "mem", NULL};
    if (lua_getfield(L, -1, "host_cost") != LUA_TNIL) {
        l_hook_fields(L, "objective: host_cost", names);
        l_sample(L, "cpu", &o->cpu_cost);
        l_sample(L, "mem", &o->memory_cost);
    }
    lua_pop(L, 1);
}

/* ---- exclusions */

static int l_exclude(lua_State *L)
{
    struct call *c = lua_touserdata(L, 1);
    for (int h = 0; h < c->k->model->n_hosts; h++) {
        struct planner_verdict *v = &c->verdict[h];
        lua_rawgeti(L, LUA_REGISTRYINDEX, c->ref);
        l_push_host(c->k->api, c->view, h);
        lua_call(L, 1, 1);
        v->reject = hooks_has_class(L, -1, c->k->policy->ref_reject);
        if (v->reject) {
            l_hook_part(L, -1, 1, v->code, sizeof v->code);
            l_hook_part(L, -1, 2, v->message, sizeof v->message);
        } else if (lua_toboolean(L, -1)) {
            return luaL_error(L, "objective: exclude returned a %s; return reject(...) or nil",
                              luaL_typename(L, -1));
        }
        lua_pop(L, 1);
    }
    return 0;
}

int hook_exclude(struct hooks *k, int ref, struct planner_verdict *ret, struct err *err)
{
    struct call c = {.k = k, .hook = HOOK_OBJECTIVE, .ref = ref, .verdict = ret};
    return hooks_run(&c, l_exclude, err);
}

/* ---- rules from tags */

static void l_take_rule(lua_State *L, struct tag_rule *rule)
{
    static const char *const names[] = {"type", "tag", "scope", "weight", NULL};
    static const char *const types[] = {"anti-affinity", "affinity", NULL};
    static const char *const scopes[] = {"host", "domain", NULL};
    l_hook_fields(L, "rules", names);
    int type =
        l_choice(L, "type", types, -1, "rules: type must be \"anti-affinity\" or \"affinity\"");
    int scope = l_choice(L, "scope", scopes, 0, "rules: scope must be \"host\" or \"domain\"");
    rule->type = type == 0 ? RULE_ANTI_AFFINITY : RULE_AFFINITY;
    rule->scope = scope == 0 ? SCOPE_HOST : SCOPE_DOMAIN;
    if (lua_getfield(L, -1, "tag") != LUA_TSTRING || lua_rawlen(L, -1) >= sizeof rule->tag)
        luaL_error(L, "rules: tag must be the name of a tag, of at most 63 bytes");
    l_hook_text(L, -1, rule->tag, sizeof rule->tag);
    double weight = lua_getfield(L, -2, "weight") == LUA_TNIL ? 1 : lua_tonumber(L, -1);
    if (!(weight >= 0.001 && weight <= 1000))
        luaL_error(L, "rules: weight must be a number from 0.001 to 1000");
    rule->weight = llround(weight * 1000);
    lua_pop(L, 2);
}

static int l_rules(lua_State *L)
{
    struct call *c = lua_touserdata(L, 1);
    l_hook_begin(L, c);
    lua_call(L, 1, 1);
    int n = lua_isnil(L, -1) ? 0 : l_list_length(L, "rules: the result", TAG_RULES_MAX);
    for (int i = 0; i < n; i++) {
        lua_geti(L, -1, i + 1);
        l_take_rule(L, &c->rules[i]);
        lua_pop(L, 1);
    }
    c->n_rules = n;
    return 0;
}

int hook_rules(struct hooks *k, struct tag_rule ret[TAG_RULES_MAX], int *ret_n, struct err *err)
{
    struct call c = {.k = k, .hook = HOOK_RULES, .rules = ret};
    int rc = k->policy->has[HOOK_RULES] ? hooks_run(&c, l_rules, err) : 0;
    *ret_n = c.n_rules;
    return rc;
}
