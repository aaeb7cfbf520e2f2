#include "planner/core/planner.h"
#include "planner/worker/api/hooks_internal.h"

#include <lauxlib.h>
#include <math.h>

#include "proto/base/texts.h"

void hooks_note_failure(const struct call *c, struct err *err)
{
    const struct model *m = c->k->model;
    /* Once the sandbox has reached a limit, every call fails, whichever VM it is about. */
    bool has_subject = (c->names_vm || c->names_host) && c->k->policy->spent.code == ERR_OK;
    if (has_subject)
        sandbox_text(err->msg, sizeof err->msg, "%.300s (for %s%s%s)", err->msg,
                     c->names_vm ? vm_label(&m->vms[c->vm]) : "",
                     c->names_vm && c->names_host ? " on " : "",
                     c->names_host ? m->hosts[c->host].name : "");
    policy_failed(c->k->policy, c->hook, err);
}

/* Run f(call) protected; a failure goes into the hook's health. */
int hooks_run(struct call *c, lua_CFunction f, struct err *err)
{
    struct err mine;
    err = err != NULL ? err : &mine;
    int rc = sandbox_call_c_function(c->k->policy->sb, f, c, 0, err);
    if (rc < 0)
        hooks_note_failure(c, err);
    return rc;
}

/* Push the hook and its context. */
void l_hook_begin(lua_State *L, struct call *c)
{
    c->k->policy->health[c->hook].calls++;
    lua_rawgeti(L, LUA_REGISTRYINDEX, c->k->policy->ref_hook[c->hook]);
    l_push_context(c->k->api, c->view);
}

/* Copy a text for people, whatever the value is; "" for nil. */
void l_hook_text(lua_State *L, int idx, char *to, size_t size)
{
    to[0] = '\0';
    if (lua_isnoneornil(L, idx))
        return;
    size_t len;
    const char *s = l_tostring(L, idx, &len);
    sandbox_copy_text(to, size, s, len);
    lua_pop(L, 1);
}

/* ---- trigger */

/* Other values are no error, because a policy for an earlier release may return anything there. */
static enum decision_code read_trigger_code(lua_State *L)
{
    if (lua_type(L, -1) != LUA_TSTRING)
        return DECISION_UNKNOWN;
    enum decision_code code = decision_parse_code(lua_tostring(L, -1));
    return decision_may_come_from_trigger(code) ? code : DECISION_UNKNOWN;
}

static int l_trigger(lua_State *L)
{
    struct call *c = lua_touserdata(L, 1);
    lua_rawgeti(L, LUA_REGISTRYINDEX, c->k->policy->ref_unmet);
    l_push_context(c->k->api, 0);
    lua_call(L, 1, 1);
    if (!lua_isnil(L, -1)) {
        l_hook_text(L, -1, c->reason, FIT_TEXT_MAX);
        c->k->trigger_code = DECISION_NO_DATA;
        return 0;
    }
    l_hook_begin(L, c);
    lua_call(L, 1, 3);
    c->k->trigger_code = read_trigger_code(L);
    lua_pop(L, 1);
    if (lua_istable(L, -2) && sandbox_identity(L, -2) == 0) /* true also when nothing is in it */
        return luaL_error(L,
                          "'trigger' returned a %s; return true or false, for example #hosts > 0",
                          l_tostring(L, -2, NULL));
    /* "return #hosts" means none by 0, which is true in Lua */
    c->yes = lua_toboolean(L, -2) && !(lua_type(L, -2) == LUA_TNUMBER && lua_tonumber(L, -2) == 0);
    l_hook_text(L, -1, c->reason, FIT_TEXT_MAX);
    return 0;
}

int hook_trigger(struct hooks *k, bool *ret, char reason[FIT_TEXT_MAX], struct err *err)
{
    struct call c = {.k = k, .hook = HOOK_TRIGGER, .reason = reason};
    reason[0] = '\0';
    int rc = k->policy->has[HOOK_TRIGGER] ? hooks_run(&c, l_trigger, err) : 0;
    *ret = rc == 0 && c.yes;
    return rc;
}

/* ---- sources and select: one object, or a list of them */

typedef int (*index_fn)(struct api *a, int idx);

static void l_mark_one(lua_State *L, struct call *c, index_fn index_at, const char *what, int idx)
{
    int i = index_at(c->k->api, idx);
    if (i == MODEL_NONE)
        luaL_error(L, "'%s' returned a %s where a %s was expected", policy_hook_name(c->hook),
                   luaL_typename(L, idx), what);
    c->marks[i] = true;
}

static void l_mark(lua_State *L, struct call *c, index_fn index_at, const char *what)
{
    if (lua_isnil(L, -1))
        return;
    if (lua_type(L, -1) != LUA_TTABLE || index_at(c->k->api, -1) != MODEL_NONE) {
        l_mark_one(L, c, index_at, what, -1);
        return;
    }
    int list = lua_gettop(L);
    for (lua_Integer i = 1; lua_geti(L, list, i) != LUA_TNIL; i++) {
        l_mark_one(L, c, index_at, what, -1);
        lua_pop(L, 1);
    }
}

static int l_sources(lua_State *L)
{
    struct call *c = lua_touserdata(L, 1);
    l_hook_begin(L, c);
    lua_call(L, 1, 1);
    l_mark(L, c, api_host_at, "host");
    return 0;
}

int hook_sources(struct hooks *k, bool *sources, struct err *err)
{
    struct call c = {.k = k, .hook = HOOK_SOURCES, .marks = sources};
    return hooks_run(&c, l_sources, err);
}

static int l_select(lua_State *L)
{
    struct call *c = lua_touserdata(L, 1);
    l_hook_begin(L, c);
    l_push_host(c->k->api, c->view, c->host);
    lua_call(L, 2, 1);
    l_mark(L, c, api_vm_at, "VM");
    return 0;
}

int hook_select(struct hooks *k, int host, bool *candidate, struct err *err)
{
    const struct model_host *h = &k->model->hosts[host];
    struct call c = {.k = k, .hook = HOOK_SELECT, .host = host, .marks = candidate};
    if (k->policy->has[HOOK_SELECT])
        return hooks_run(&c, l_select, err);
    for (int i = 0; i < h->n_vms; i++)
        candidate[h->vms[i]] = true;
    return 0;
}

/* ---- objective */

#define WEIGHT_MAX 1e7
#define LOAD_MAX_MILLI 1000000000000LL /* what the planner takes is somewhat more */

void l_hook_fields(lua_State *L, const char *what, const char *const *names)
{
    if (!lua_istable(L, -1))
        luaL_error(L, "%s: a table was expected, not a %s", what, luaL_typename(L, -1));
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) {
        const char *key = lua_type(L, -2) == LUA_TSTRING ? lua_tostring(L, -2) : "?";
        if (texts_contain(names, key))
            continue;
        const char *near = nearest_word(key, names);
        if (near != NULL)
            luaL_error(L, "%s: unknown field '%s'; did you mean '%s'?", what, key, near);
        luaL_error(L, "%s: unknown field '%s'", what, key);
    }
}

/* A field that counts something, from 0 to max; absent leaves *to as it is. The bounds keep the
 * planner's sums of products far from the end of 64 bits. */
static void l_take_number(lua_State *L, const char *field, double max, int64_t *to)
{
    if (lua_getfield(L, -1, field) != LUA_TNIL) {
        double v = lua_tonumber(L, -1);
        if (lua_type(L, -1) != LUA_TNUMBER || !(v >= 0 && v <= max))
            luaL_error(L, "objective: %s must be a number from 0 to %I", field, (LUAI_UACINT)max);
        *to = llround(v);
    }
    lua_pop(L, 1);
}

int l_hook_function(lua_State *L, const char *field)
{
    int type = lua_getfield(L, -1, field);
    if (type == LUA_TNIL) {
        lua_pop(L, 1);
        return LUA_NOREF;
    }
    if (type != LUA_TFUNCTION)
        luaL_error(L, "objective: %s must be a function", field);
    return luaL_ref(L, LUA_REGISTRYINDEX);
}

bool l_hook_flag(lua_State *L, const char *field)
{
    lua_getfield(L, -1, field);
    bool yes = lua_toboolean(L, -1);
    lua_pop(L, 1);
    return yes;
}

static void l_take_resource(lua_State *L, struct objective *o)
{
    static const char *const names[] = {"unit", "load", "room", "relief", "gain", NULL};
    if (lua_getfield(L, -1, "resource") != LUA_TNIL) {
        l_hook_fields(L, "objective", names);
        lua_getfield(L, -1, "unit");
        lua_pushstring(L, luaL_optstring(L, -1, "units of the policy's resource"));
        l_hook_text(L, -1, o->unit, sizeof o->unit);
        lua_pop(L, 2);
        o->ref_load = l_hook_function(L, "load");
        o->ref_room = l_hook_function(L, "room");
        o->ref_relief = l_hook_function(L, "relief");
        o->ref_gain = l_hook_function(L, "gain");
        if (o->ref_load == LUA_NOREF)
            luaL_error(L, "objective: resource.load is missing");
    }
    lua_pop(L, 1);
}

static void l_take_weights(lua_State *L, struct planner_weights *w)
{
    static const char *const names[] = {"imbalance",   "overload",  "ratio", "host_used",
                                        "watt",        "soft_rule", "move",  "move_gib",
                                        "owner_moves", "distance",  "score", NULL};
    if (lua_getfield(L, -1, "weights") != LUA_TNIL) {
        l_hook_fields(L, "objective", names);
        l_take_number(L, "imbalance", WEIGHT_MAX, &w->imbalance);
        l_take_number(L, "overload", WEIGHT_MAX, &w->overload);
        l_take_number(L, "ratio", WEIGHT_MAX, &w->ratio);
        l_take_number(L, "host_used", WEIGHT_MAX, &w->host_used);
        l_take_number(L, "watt", WEIGHT_MAX, &w->watt);
        l_take_number(L, "soft_rule", WEIGHT_MAX, &w->soft_rule);
        l_take_number(L, "move", WEIGHT_MAX, &w->move);
        l_take_number(L, "move_gib", WEIGHT_MAX, &w->move_gib);
        l_take_number(L, "owner_moves", WEIGHT_MAX, &w->owner_moves);
        l_take_number(L, "distance", WEIGHT_MAX, &w->distance);
        l_take_number(L, "score", WEIGHT_MAX, &w->score);
    }
    lua_pop(L, 1);
}

/* A host or a list of them. The objective's owner frees *marks, also when this raises. */
static void l_take_hosts(lua_State *L, struct call *c, const char *field, bool **marks)
{
    int top = lua_gettop(L);
    if (lua_getfield(L, -1, field) != LUA_TNIL) {
        *marks = xcalloc((size_t)c->k->model->n_hosts + 1, sizeof **marks);
        c->marks = *marks;
        l_mark(L, c, api_host_at, "host");
    }
    lua_settop(L, top);
}

/* `stop` or `start`: a VM or a list of VMs. The objective's owner frees *marks. */
static void l_take_vms(lua_State *L, struct call *c, const char *field, bool **marks)
{
    int top = lua_gettop(L);
    if (lua_getfield(L, -1, field) != LUA_TNIL) {
        if (strcmp(c->k->policy->class, "safety") != 0 && !c->objective->is_emergency)
            luaL_error(L, "objective: `%s` requires class = \"safety\"", field);
        *marks = xcalloc((size_t)c->k->model->n_vms + 1, sizeof **marks);
        c->marks = *marks;
        l_mark(L, c, api_vm_at, "VM");
    }
    lua_settop(L, top);
}

/* wake, awake: hosts; goal: this run's, where it is not the policy's. */
static void l_take_power(lua_State *L, struct call *c)
{
    struct objective *o = c->objective;
    l_take_hosts(L, c, "wake", &o->wake);
    l_take_hosts(L, c, "awake", &o->awake);
    if (lua_getfield(L, -1, "goal") != LUA_TNIL) {
        const char *name = lua_type(L, -1) == LUA_TSTRING ? lua_tostring(L, -1) : "";
        int m = PLANNER_RELIEVE;
        while (m < PLANNER_MOVES &&
               (m == PLANNER_RESTART || strcmp(planner_mode_name((enum planner_mode)m), name) != 0))
            m++;
        if (m == PLANNER_MOVES)
            luaL_error(L, "objective: goal must be relieve, balance, consolidate, drain, enforce "
                          "or secure");
        o->goal = (enum planner_mode)m;
    }
    lua_pop(L, 1);
}

static void l_take_emergency(lua_State *L, struct call *c)
{
    struct objective *o = c->objective;
    o->is_emergency = l_hook_flag(L, "emergency");
    l_take_hosts(L, c, "standby", &o->standby);
    if (o->is_emergency && strcmp(c->k->policy->class, "thermal") != 0)
        luaL_error(L, "objective: `emergency` requires class = \"thermal\"");
    if (o->standby != NULL && !o->is_emergency)
        luaL_error(L, "objective: `standby` requires emergency = true");
}

/* among: the hosts that take part; even: what of them is evened out. */
static void l_take_evenness(lua_State *L, struct call *c)
{
    l_take_hosts(L, c, "among", &c->objective->among);
    if (lua_getfield(L, -1, "even") != LUA_TNIL) {
        const char *name = lua_type(L, -1) == LUA_TSTRING ? lua_tostring(L, -1) : "";
        bool cpu = strcmp(name, "cpu") == 0;
        if (!cpu && strcmp(name, "mem") != 0)
            luaL_error(L, "objective: even must be \"cpu\" or \"mem\"; omit it to balance both");
        c->objective->even = cpu ? PLANNER_EVEN_CPU : PLANNER_EVEN_MEMORY;
    }
    lua_pop(L, 1);
}

static int l_objective(lua_State *L)
{
    static const char *const names[] = {
        "weights",   "resource",     "max_moves", "min_gain",  "safety",
        "effort",    "copy_storage", "deadline",  "n_plus",    "wake",
        "awake",     "goal",         "move_cost", "order",     "at_once",
        "among",     "even",         "limits",    "host_cost", "exclude",
        "tier",      "host_tier",    "urgent",    "make_room", "exchange",
        "no_return", "empty_spares", "stop",      "start",     "emergency",
        "standby",   "max_pressure", NULL};
    struct call *c = lua_touserdata(L, 1);
    struct objective *o = c->objective;
    l_hook_begin(L, c);
    lua_call(L, 1, 1);
    l_hook_fields(L, "objective", names);
    l_take_weights(L, &o->weights);
    l_take_resource(L, o);
    l_take_number(L, "max_moves", 1e6, &o->max_moves);
    o->zero_moves = lua_getfield(L, -1, "max_moves") != LUA_TNIL && o->max_moves == 0;
    lua_pop(L, 1);
    l_take_number(L, "at_once", 1e6, &o->at_once);
    l_take_number(L, "min_gain", 1e12, &o->min_gain);
    l_take_number(L, "safety", 1000, &o->safety_pct);
    l_take_number(L, "effort", 1e9, &o->effort);
    l_take_number(L, "deadline", 1e8, &o->deadline_s);
    l_take_number(L, "n_plus", 1000, &o->n_plus);
    o->copy_storage = l_hook_flag(L, "copy_storage");
    o->make_room = l_hook_flag(L, "make_room");
    o->exchange = l_hook_flag(L, "exchange");
    l_take_number(L, "no_return", 1e8, &o->no_return_s);
    o->empty_spares = l_hook_flag(L, "empty_spares");
    l_take_number(L, "max_pressure", 100, &o->max_pressure_pct);
    l_take_limits(L, o);
    l_take_host_cost(L, o);
    l_take_hosts(L, c, "urgent", &o->urgent);
    o->ref_tier = l_hook_function(L, "tier");
    o->ref_host_tier = l_hook_function(L, "host_tier");
    o->ref_exclude = l_hook_function(L, "exclude");
    l_take_power(L, c);
    l_take_emergency(L, c);
    l_take_vms(L, c, "stop", &o->stop);
    l_take_vms(L, c, "start", &o->start);
    l_take_evenness(L, c);
    o->ref_move_cost = l_hook_function(L, "move_cost");
    o->ref_order = l_hook_function(L, "order");
    return 0;
}

int hook_objective(struct hooks *k, struct objective *o, struct err *err)
{
    *o = (struct objective){.n_plus = QUANTITY_UNKNOWN,
                            .goal = k->policy->goal,
                            .ref_load = LUA_NOREF,
                            .ref_room = LUA_NOREF,
                            .ref_relief = LUA_NOREF,
                            .ref_gain = LUA_NOREF,
                            .ref_move_cost = LUA_NOREF,
                            .ref_order = LUA_NOREF,
                            .ref_tier = LUA_NOREF,
                            .ref_host_tier = LUA_NOREF,
                            .ref_exclude = LUA_NOREF};
    struct call c = {.k = k, .hook = HOOK_OBJECTIVE, .objective = o};
    return k->policy->has[HOOK_OBJECTIVE] ? hooks_run(&c, l_objective, err) : 0;
}

/* The number on top of the stack in thousandths, popped. */
static int64_t l_take_milli(lua_State *L)
{
    int type = lua_type(L, -1);
    double v = lua_tonumber(L, -1);
    if (type != LUA_TNIL && (type != LUA_TNUMBER || isnan(v)))
        luaL_error(L, "objective: a function returned a %s instead of a number",
                   type == LUA_TNUMBER ? "NaN" : lua_typename(L, type));
    lua_pop(L, 1);
    if (type == LUA_TNIL)
        return QUANTITY_UNKNOWN;
    return llround(fmin(fmax(v, -1e12), 1e12) * 1000);
}

static int l_numbers(lua_State *L)
{
    struct call *c = lua_touserdata(L, 1);
    int n = c->of_vms ? c->k->model->n_vms : c->k->model->n_hosts;
    for (int i = 0; i < n; i++) {
        c->numbers[i] = 0;
        if (c->want != NULL && !c->want[i])
            continue;
        lua_rawgeti(L, LUA_REGISTRYINDEX, c->ref);
        (c->of_vms ? l_push_vm : l_push_host)(c->k->api, c->view, i);
        lua_call(L, 1, 1);
        c->numbers[i] = l_take_milli(L);
        if (c->of_vms && c->numbers[i] != QUANTITY_UNKNOWN &&
            (c->numbers[i] < 0 || c->numbers[i] > LOAD_MAX_MILLI))
            luaL_error(L, "objective: the value for %s must be between 0 and %d",
                       vm_label(&c->k->model->vms[i]), (int)(LOAD_MAX_MILLI / 1000));
    }
    return 0;
}

int hook_call_lua_for_each_host_or_vm(struct hooks *k, int ref, enum numbers_of of,
                                      const bool *want, int64_t **ret, struct err *err)
{
    if (ref < 0)
        return 0;
    struct call c = {
        .k = k, .hook = HOOK_OBJECTIVE, .ref = ref, .want = want, .of_vms = of == OF_VMS};
    int n = c.of_vms ? k->model->n_vms : k->model->n_hosts;
    *ret = c.numbers = xcalloc((size_t)n, sizeof **ret);
    return hooks_run(&c, l_numbers, err);
}

/* ---- values with a class of their own */

/* Does the value at idx have that metatable, as what reject(), wait() give? */
bool hooks_has_class(lua_State *L, int idx, int ref)
{
    if (lua_type(L, idx) != LUA_TTABLE || !lua_getmetatable(L, idx))
        return false;
    lua_rawgeti(L, LUA_REGISTRYINDEX, ref);
    bool yes = lua_rawequal(L, -1, -2);
    lua_pop(L, 2);
    return yes;
}

/* What such a value holds at position i. */
void l_hook_part(lua_State *L, int idx, lua_Integer i, char *to, size_t size)
{
    idx = lua_absindex(L, idx);
    lua_rawgeti(L, idx, i);
    l_hook_text(L, -1, to, size);
    lua_pop(L, 1);
}
