#include "planner/worker/api/hooks_shared.h"

#include <lauxlib.h>
#include <math.h>
#include <stdio.h>

#include "planner/worker/api/api_internal.h"
#include "planner/worker/api/hooks_internal.h"

#define PREFERENCE_MAX 1e12

static int l_read_window(lua_State *L)
{
    struct call *c = lua_touserdata(L, 1);
    l_push_context(c->k->api, API_SNAPSHOT);
    lua_getfield(L, -1, "window");
    c->yes = l_hook_flag(L, "open");
    lua_getfield(L, -1, c->yes ? "ends_in" : "starts_in");
    *c->numbers = (int64_t)lua_tonumber(L, -1);
    return 0;
}

struct schedule_window hooks_read_window(struct hooks *k)
{
    int64_t changes_in_s = 0;
    struct call c = {.k = k, .hook = HOOK_PLAN, .yes = true, .numbers = &changes_in_s};
    if (k->policy->has_schedule)
        hooks_run(&c, l_read_window, NULL);
    return (struct schedule_window){c.yes, changes_in_s};
}

bool hooks_are_scheduled(struct hooks *k)
{
    return hooks_read_window(k).is_open;
}

/* Copies the values from idx to the top of the stack: a text, or a format and its arguments. */
static void l_take_reason(lua_State *L, const struct policy *p, int idx, char to[FIT_TEXT_MAX])
{
    int n = lua_gettop(L) - idx + 1;
    luaL_checkstack(L, 6, NULL);
    if (n > 1) {
        lua_rawgeti(L, LUA_REGISTRYINDEX, p->ref_format);
        lua_insert(L, idx);
        lua_call(L, n, 1);
    }
    l_hook_text(L, idx, to, FIT_TEXT_MAX);
}

/* ---- allow and prefer ---- */

static void l_call_with_pair(lua_State *L, struct call *c, int n_results)
{
    c->names_vm = c->names_host = true;
    l_hook_begin(L, c);
    l_push_vm(c->k->api, API_SNAPSHOT, c->vm);
    l_push_host(c->k->api, API_SNAPSHOT, c->host);
    lua_call(L, 3, n_results);
    luaL_checkstack(L, 6, NULL);
}

/* A host in standby is judged as it would be after its wake-up. */
static int run_with_pair(struct call *c, lua_CFunction f, struct err *err)
{
    if (!c->k->api->is_asleep[c->host])
        return hooks_run(c, f, err);
    api_show_woken(c->k->api, c->host, true);
    int rc = hooks_run(c, f, err);
    api_show_woken(c->k->api, c->host, false);
    return rc;
}

/* A hook that returns nothing allows the pair. A returned nil refuses it, so that
 * `return host.tags.gpu` means what it says. */
static int l_allow(lua_State *L)
{
    struct call *c = lua_touserdata(L, 1);
    struct planner_verdict *v = c->verdict;
    l_call_with_pair(L, c, LUA_MULTRET);
    if (lua_gettop(L) < 2)
        return 0;
    if (hooks_has_class(L, 2, c->k->policy->ref_reject)) {
        l_hook_part(L, 2, 1, v->code, sizeof v->code);
        l_hook_part(L, 2, 2, v->message, sizeof v->message);
        v->reject = true;
    } else if (!lua_toboolean(L, 2)) {
        snprintf(v->code, sizeof v->code, "%s", fit_code_name(FIT_POLICY));
        l_take_reason(L, c->k->policy, 3, v->message);
        v->reject = true;
    } else if (lua_istable(L, 2) && strcmp(l_tostring(L, 2, NULL), "list") == 0) {
        return luaL_error(L, "'allow' returned a list, which is true even if it is empty; "
                             "use list:any(...) or #list > 0");
    }
    return 0;
}

int hook_allow(struct hooks *k, int vm, int host, struct planner_verdict *ret, struct err *err)
{
    struct call c = {.k = k, .hook = HOOK_ALLOW, .vm = vm, .host = host, .verdict = ret};
    ret->reject = false;
    int rc = k->policy->has[HOOK_ALLOW] ? run_with_pair(&c, l_allow, err) : 0;
    k->policy->has_had_effect[POLICY_EFFECT_REFUSAL] |= ret->reject;
    return rc;
}

static int l_prefer(lua_State *L)
{
    struct call *c = lua_touserdata(L, 1);
    l_call_with_pair(L, c, 1);
    if (lua_type(L, 2) == LUA_TSTRING && strcmp(lua_tostring(L, 2), "unknown") == 0) {
        *c->numbers = QUANTITY_UNKNOWN;
        return 0;
    }
    if (luaL_getmetafield(L, 2, "__name") == LUA_TSTRING &&
        strcmp(lua_tostring(L, -1), "version") == 0) {
        lua_getfield(L, 2, "number");
        lua_replace(L, 2);
    }
    double points = lua_isboolean(L, 2) ? lua_toboolean(L, 2) : lua_tonumber(L, 2);
    if (isnan(points) || !(lua_isnumber(L, 2) || lua_isboolean(L, 2) || lua_isnil(L, 2)))
        return luaL_error(L, "'prefer' returned '%s'; return a number, true, false or \"unknown\"",
                          l_tostring(L, 2, NULL));
    *c->numbers = llround(fmin(fmax(points, -PREFERENCE_MAX), PREFERENCE_MAX) * 1000);
    return 0;
}

int hook_prefer(struct hooks *k, int vm, int host, milli *ret, struct err *err)
{
    struct call c = {.k = k, .hook = HOOK_PREFER, .vm = vm, .host = host, .numbers = ret};
    *ret = 0;
    int rc = k->policy->has[HOOK_PREFER] ? run_with_pair(&c, l_prefer, err) : 0;
    k->policy->has_had_effect[POLICY_EFFECT_POINTS] |= *ret != 0 && *ret != QUANTITY_UNKNOWN;
    return rc;
}

/* ---- limits ---- */

struct limits_call {
    struct call call; /* first, because hooks_run() passes its address */
    struct hook_limit *limits;
    int n;
    struct hook_limit_entry *entry;
};

static int l_limits(lua_State *L)
{
    struct limits_call *c = lua_touserdata(L, 1);
    lua_rawgeti(L, LUA_REGISTRYINDEX, c->call.k->policy->ref_compile_limits);
    l_hook_begin(L, &c->call);
    lua_call(L, 1, LUA_MULTRET);
    lua_call(L, lua_gettop(L) - 2, 1);
    if (lua_rawlen(L, 2) > HOOK_LIMITS_MAX)
        return luaL_error(L,
                          "limits: a policy can have at most %d limits; one limit covers many "
                          "hosts or VMs with `per` and `each`",
                          HOOK_LIMITS_MAX);
    for (; lua_rawgeti(L, 2, c->n + 1) == LUA_TTABLE; lua_settop(L, 2)) {
        struct hook_limit *limit = &c->limits[c->n++];
        l_hook_part(L, 3, 1, limit->name, sizeof limit->name);
        lua_rawgeti(L, 3, 2);
        limit->spans_hosts = lua_toboolean(L, -1);
        lua_rawgeti(L, 3, 3);
        limit->ref_of_host = luaL_ref(L, LUA_REGISTRYINDEX);
        lua_rawgeti(L, 3, 4);
        limit->ref_of_vm = luaL_ref(L, LUA_REGISTRYINDEX);
    }
    return 0;
}

int hook_limits(struct hooks *k, struct hook_limit ret[HOOK_LIMITS_MAX], int *ret_n,
                struct err *err)
{
    struct limits_call c = {.call = {.k = k, .hook = HOOK_LIMITS}, .limits = ret};
    int rc = k->policy->has[HOOK_LIMITS] ? hooks_run(&c.call, l_limits, err) : 0;
    *ret_n = rc == 0 ? c.n : 0;
    return rc;
}

static milli amount_at(lua_State *L, int idx)
{
    return lua_isnil(L, idx) ? QUANTITY_UNKNOWN : llround(lua_tonumber(L, idx) * 1000);
}

static int l_limit_entry(lua_State *L)
{
    struct limits_call *c = lua_touserdata(L, 1);
    lua_rawgeti(L, LUA_REGISTRYINDEX, c->call.ref);
    if (c->call.of_vms)
        l_push_vm(c->call.k->api, API_SNAPSHOT, c->call.vm);
    else
        l_push_host(c->call.k->api, API_SNAPSHOT, c->call.host);
    lua_call(L, 1, 3);
    c->entry->is_covered = !lua_isnil(L, 2);
    l_hook_text(L, 2, c->entry->group, sizeof c->entry->group);
    c->entry->max = amount_at(L, 3);
    c->entry->amount = amount_at(L, 4);
    return 0;
}

int hook_limit_entry(struct hooks *k, const struct hook_limit *limit, enum numbers_of of, int index,
                     struct hook_limit_entry *ret, struct err *err)
{
    struct limits_call c = {.call = {.k = k,
                                     .hook = HOOK_LIMITS,
                                     .vm = index,
                                     .host = index,
                                     .names_vm = of == OF_VMS,
                                     .names_host = of == OF_HOSTS,
                                     .of_vms = of == OF_VMS,
                                     .ref = of == OF_VMS ? limit->ref_of_vm : limit->ref_of_host},
                            .entry = ret};
    return hooks_run(&c.call, l_limit_entry, err);
}

/* ---- plan ---- */

/* Marks the host, or the host's name, on top of the stack. An unknown name marks nothing, because
 * one wrong tag must not stop the policy for all other VMs. */
static void l_mark_host(lua_State *L, struct api *a, const char *argument, struct api_move *move)
{
    int host = api_host_at(a, -1);
    if (lua_type(L, -1) == LUA_TSTRING)
        host = model_find_host(a->model, lua_tostring(L, -1));
    else if (host == MODEL_NONE)
        luaL_error(L, "%s is %s; give a host, a host's name, a list of these, or c.hosts", argument,
                   lua_isnil(L, -1) ? "nil" : "not a host");
    if (host != MODEL_NONE)
        move->hosts[host] = true;
    else
        l_hook_text(L, -1, move->unknown_host, sizeof move->unknown_host);
}

/* Sets move->hosts, which the stack owns. `argument` describes the value at idx in an error. */
static void l_take_hosts(lua_State *L, int idx, const char *argument, struct api_move *move)
{
    struct api *a = api_of(L);
    size_t size = (size_t)a->model->n_hosts * sizeof *move->hosts;
    move->hosts = memset(lua_newuserdatauv(L, size, 0), 0, size);
    if (lua_istable(L, idx) && sandbox_identity(L, idx) == 0) {
        for (lua_Integer i = 1, n = luaL_len(L, idx); i <= n; i++) {
            if (lua_geti(L, idx, i) != LUA_TNIL)
                l_mark_host(L, a, argument, move);
            lua_pop(L, 1);
        }
    } else {
        lua_pushvalue(L, idx);
        l_mark_host(L, a, argument, move);
    }
    luaL_checkstack(L, LUA_MINSTACK, NULL);
}

/* c:move(vm, hosts, why, ...) */
int l_request_move(lua_State *L)
{
    struct api *a = api_of(L);
    struct api_move move = {.vm = api_vm_at(a, 2)};
    if (a->mover == NULL)
        return luaL_error(L, "c:move can be called only from the hook plan");
    if (move.vm == MODEL_NONE)
        return luaL_error(L, "c:move: the VM is %s; write c:move(vm, hosts, why)",
                          lua_isnil(L, 2) ? "nil" : "not a VM");
    lua_settop(L, MAX(lua_gettop(L), 4));
    l_take_reason(L, a->policy, 4, move.why);
    l_take_hosts(L, 3, "c:move: the destination", &move);
    a->policy->has_had_effect[POLICY_EFFECT_MOVE] = true;
    int host = a->mover->move(a->mover->ctx, &move);
    if (host == MODEL_NONE)
        lua_pushnil(L);
    else
        l_push_host(a, API_SNAPSHOT, host);
    return 1;
}

/* (c, hosts, why, ...) */
static int l_request_power(lua_State *L, bool wakes)
{
    struct api *a = api_of(L);
    struct api_move given = {0};
    if (a->mover == NULL)
        return luaL_error(L, "c:standby and c:wake can be called only from the hook plan");
    if (object_of(sandbox_identity(L, 1)).kind != KIND_CONTEXT)
        return luaL_error(L, "write c:%s(hosts, why), with a colon", wakes ? "wake" : "standby");
    lua_settop(L, MAX(lua_gettop(L), 3));
    l_take_reason(L, a->policy, 3, given.why);
    l_take_hosts(L, 2, wakes ? "c:wake: the host" : "c:standby: the host", &given);
    if (ARRAY_CONTAINS(given.hosts, a->model->n_hosts, true))
        a->policy->has_had_effect[wakes ? POLICY_EFFECT_WAKE : POLICY_EFFECT_STANDBY] = true;
    const struct api_power request = {wakes, given.hosts, given.unknown_host, given.why};
    lua_pushboolean(L, a->mover->power(a->mover->ctx, &request));
    return 1;
}

int l_request_standby(lua_State *L)
{
    return l_request_power(L, false);
}

int l_request_wake(lua_State *L)
{
    return l_request_power(L, true);
}

/* Sets request->vms, which the stack owns, from the VM or the list of VMs at idx. */
static void l_take_vms(lua_State *L, int idx, const char *verb, struct api_vm_power *request)
{
    bool is_list = lua_istable(L, idx) && sandbox_identity(L, idx) == 0;
    lua_Integer n = is_list ? MAX(luaL_len(L, idx), (lua_Integer)0) : 1;
    if (n > INT_MAX)
        luaL_error(L, "c:%s: the list is too long", verb);
    int *vms = lua_newuserdatauv(L, (size_t)n * sizeof *vms, 0);
    for (lua_Integer i = 0; i < n; i++) {
        if (is_list)
            lua_geti(L, idx, i + 1);
        else
            lua_pushvalue(L, idx);
        vms[i] = api_vm_at(api_of(L), -1);
        if (vms[i] == MODEL_NONE)
            luaL_error(L, "c:%s: the VM is %s; give a VM or a list of VMs", verb,
                       lua_isnil(L, -1) ? "nil" : "not a VM");
        lua_pop(L, 1);
    }
    request->vms = vms;
    request->n_vms = (size_t)n;
}

/* (c, vms, why, ...) */
static int l_request_vm_power(lua_State *L, const char *verb, enum policy_effect effect,
                              struct api_vm_power request)
{
    struct api *a = api_of(L);
    char why[FIT_TEXT_MAX] = "";
    request.why = why;
    if (a->mover == NULL)
        return luaL_error(L, "c:%s can be called only from the hook plan", verb);
    if (object_of(sandbox_identity(L, 1)).kind != KIND_CONTEXT)
        return luaL_error(L, "write c:%s(vms, why), with a colon", verb);
    if (strcmp(a->policy->class, "optimise") != 0 && strcmp(a->policy->class, "safety") != 0)
        return luaL_error(L, "c:%s requires the class \"optimise\" or \"safety\"", verb);
    lua_settop(L, MAX(lua_gettop(L), 3));
    l_take_reason(L, a->policy, 3, why);
    l_take_vms(L, 2, verb, &request);
    if (request.n_vms > 0)
        a->policy->has_had_effect[effect] = true;
    lua_pushboolean(L, a->mover->vm_power(a->mover->ctx, &request));
    return 1;
}

int l_request_stop(lua_State *L)
{
    return l_request_vm_power(L, "stop", POLICY_EFFECT_STOP, (struct api_vm_power){0});
}

int l_request_retire(lua_State *L)
{
    return l_request_vm_power(L, "retire", POLICY_EFFECT_STOP,
                              (struct api_vm_power){.is_final = true});
}

int l_request_start(lua_State *L)
{
    return l_request_vm_power(L, "start", POLICY_EFFECT_START,
                              (struct api_vm_power){.starts = true});
}

int l_request_run(lua_State *L)
{
    return l_request_vm_power(L, "run", POLICY_EFFECT_RUN,
                              (struct api_vm_power){.starts = true, .starts_any = true});
}

/* (c, vm, time) */
int l_announce(lua_State *L)
{
    struct api *a = api_of(L);
    if (a->mover == NULL)
        return luaL_error(L, "c:announce can be called only from the hook plan");
    if (object_of(sandbox_identity(L, 1)).kind != KIND_CONTEXT)
        return luaL_error(L, "write c:announce(vm, time), with a colon");
    int vm = api_vm_at(a, 2);
    lua_Number at = luaL_checknumber(L, 3);
    if (vm == MODEL_NONE || !(at >= 86400 && at <= 2e11))
        return luaL_error(L,
                          "c:announce requires a VM, and a time such as c.now + duration(\"1h\")");
    if (a->mover->announce != NULL) /* a trial needs no announcements */
        a->mover->announce(a->mover->ctx, vm, (msec)at * 1000);
    return 0;
}

static int l_plan(lua_State *L)
{
    l_hook_begin(L, lua_touserdata(L, 1));
    lua_call(L, 1, 0);
    return 0;
}

int hook_plan(struct hooks *k, const struct api_mover *mover, struct err *err)
{
    struct call c = {.k = k, .hook = HOOK_PLAN};
    k->api->mover = mover;
    int rc = k->policy->has[HOOK_PLAN] ? hooks_run(&c, l_plan, err) : 0;
    k->api->mover = NULL;
    return rc;
}
