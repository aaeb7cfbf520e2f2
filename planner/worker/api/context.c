/* c: what every hook gets first. */
#include "planner/core/plan/applied.h"
#include "planner/core/plan/predict.h"
#include "planner/worker/api/api_internal.h"
#include "planner/worker/api/zone.h"
#include "proto/base/window.h"

#include <lauxlib.h>
#include <math.h>

#define NOTES_MAX 200
#define NOTE_NUMBER_MAX ((lua_Integer)1e12)
#define REFUSALS_MAX 2000

/* ---- c */

static int l_find(lua_State *L)
{
    struct api *a = api_of(L);
    struct object o = object_of(sandbox_identity(L, 1));
    bool host = lua_toboolean(L, lua_upvalueindex(1));
    if (o.kind != KIND_CONTEXT)
        return luaL_error(L, "called on c: c:%s(name)", host ? "host" : "vm");
    if (lua_isnil(L, 2) && a->policy->api >= 2) /* such as a tag that is not set */
        return 1;
    const char *name = luaL_checkstring(L, 2);
    int i = host ? model_find_host(a->model, name) : model_find_vm(a->model, name);
    a->cluster_reads += i == MODEL_NONE;
    api_note_read(a, KIND_CONTEXT, host ? "host" : "vm");
    if (i == MODEL_NONE)
        lua_pushnil(L);
    else if (host)
        l_push_host(a, o.view, i);
    else
        l_push_vm(a, o.view, i);
    return 1;
}

/* c:note(key, value): kept with the decision. */
static int l_note(lua_State *L)
{
    struct api *a = api_of(L);
    size_t key_len, len;
    const char *key = luaL_checklstring(L, 2, &key_len), *s = l_tostring(L, 3, &len);
    if (json_object_size(a->notes) >= NOTES_MAX)
        return 0;
    _cleanup_(freep) char *k = sandbox_clean_text(key, key_len);
    _cleanup_(freep) char *v = sandbox_clean_text(s, len);
    double n = lua_tonumber(L, 3);
    if (lua_isinteger(L, 3) && lua_tointeger(L, 3) > -NOTE_NUMBER_MAX &&
        lua_tointeger(L, 3) < NOTE_NUMBER_MAX)
        json_object_set_new(a->notes, k, json_integer(lua_tointeger(L, 3)));
    else if (lua_type(L, 3) == LUA_TNUMBER && isfinite(n) && fabs(n) < (double)NOTE_NUMBER_MAX)
        json_object_set_new(a->notes, k, json_real(n));
    else
        json_object_set_new(a->notes, k, json_string(v));
    return 0;
}

static void copy_clean(char *to, size_t size, const char *s, size_t len)
{
    char *text = sandbox_clean_text(s, len);
    sandbox_text(to, size, "%s", text);
    free(text);
}

/* c:refuse(vm or host, verdict): why nothing is proposed for it, shown with the plan. */
static int l_refuse(lua_State *L)
{
    struct api *a = api_of(L);
    struct api_refusal r = {.vm = api_vm_at(a, 2), .host = api_host_at(a, 2)};
    if (r.vm == MODEL_NONE && r.host == MODEL_NONE)
        return luaL_error(L, "c:refuse requires a host or a VM as its first argument, and "
                             "reject(...) as its second");
    lua_rawgeti(L, LUA_REGISTRYINDEX, a->policy->ref_reject);
    if (!lua_getmetatable(L, 3) || !lua_rawequal(L, -1, -2))
        return luaL_error(
            L, "the second argument of c:refuse must be the result of reject(code, message)");
    size_t len;
    lua_rawgeti(L, 3, 1);
    const char *s = lua_tolstring(L, -1, &len);
    copy_clean(r.code, sizeof r.code, s, len);
    lua_rawgeti(L, 3, 2);
    s = lua_tolstring(L, -1, &len);
    copy_clean(r.message, sizeof r.message, s, len);
    for (size_t i = 0; i < a->n_refusals; i++)
        if (a->refusals[i].vm == r.vm && a->refusals[i].host == r.host &&
            strcmp(a->refusals[i].code, r.code) == 0)
            return 0;
    if (a->n_refusals < REFUSALS_MAX)
        ARRAY_APPEND(a->refusals, a->n_refusals, a->cap_refusals, r);
    return 0;
}

static bool survives(struct api *a, int view, int64_t n)
{
    struct model *m = view == API_SNAPSHOT ? NULL : applied_new(a->model, a->views[view].place);
    struct planner_problem p = {
        .model = m != NULL ? m : a->model, .mode = PLANNER_MOVES, .now = a->now, .n_plus = n};
    bool yes = places_reserve_holds(&p);
    model_free(m);
    return yes;
}

/* c:survives(n): would the others hold the VMs of any n lost hosts? As the planner has it. */
static int l_survives(lua_State *L)
{
    struct api *a = api_of(L);
    struct object o = object_of(sandbox_identity(L, 1));
    if (o.kind != KIND_CONTEXT)
        return luaL_error(L, "called on c: c:survives(n)");
    lua_Integer n = luaL_optinteger(L, 2, (lua_Integer)a->model->limits.n_plus);
    if (n < 0 || n >= (lua_Integer)ARRAY_SIZE(a->survives))
        return luaL_error(L, "c:survives requires a number of hosts from 0 to %d",
                          (int)ARRAY_SIZE(a->survives) - 1);
    a->cluster_reads++;
    int8_t otherwise = 0, *known = o.view == API_SNAPSHOT ? &a->survives[n] : &otherwise;
    if (*known == 0)
        *known = survives(a, o.view, n) ? 2 : 1;
    lua_pushboolean(L, *known == 2);
    return 1;
}

/* vm:destinations(): the hosts to which the planner would let it go in the snapshot, were it the
 * only one to move. The policy's own filter is not asked. { n_plus = false } skips the check of
 * the N+k reserve, which takes about a millisecond for each host of a tight fleet. */
int l_destinations(lua_State *L)
{
    struct api *a = api_of(L);
    struct object o = object_of(sandbox_identity(L, 1));
    if (o.kind != KIND_VM)
        return luaL_error(L, "destinations must be called on a VM, as in vm:destinations()");
    bool reserve =
        !lua_istable(L, 2) || lua_getfield(L, 2, "n_plus") != LUA_TBOOLEAN || lua_toboolean(L, -1);
    a->cluster_reads++;
    struct places **places = &a->places[reserve];
    if (*places == NULL)
        *places = places_new(
            &(struct planner_problem){.model = a->model,
                                      .mode = PLANNER_MOVES,
                                      .now = a->now,
                                      .cooldown_ms = a->cooldown_ms,
                                      .override_holds = policy_overrides_holds(a->policy),
                                      .copy_storage = a->policy->copies_storage,
                                      .job_class = a->policy->class,
                                      .n_plus = reserve ? QUANTITY_UNKNOWN : 0});
    lua_Integer n = 0;
    lua_newtable(L);
    for (int h = 0; a->movable[o.index] && h < a->model->n_hosts; h++) {
        if (h == a->model->vms[o.index].host || places_ask(*places, o.index, h, NULL) != FIT_OK)
            continue;
        l_push_host(a, o.view, h);
        lua_rawseti(L, -2, ++n);
    }
    l_make_list(a);
    return 1;
}

/* vm:seconds_to(host): what a plan would expect of that move, alone on its links. */
int l_seconds_to(lua_State *L)
{
    const struct model *m = api_of(L)->model;
    struct object vm = object_of(sandbox_identity(L, 1)), to = object_of(sandbox_identity(L, 2));
    struct migration_choice how;
    struct planner_estimate estimate;
    if (vm.kind != KIND_VM || to.kind != KIND_HOST)
        return luaL_error(L, "seconds_to must be called on a VM with a host as its argument, as in "
                             "vm:seconds_to(host)");
    int from = m->vms[vm.index].host;
    if (from == MODEL_NONE || m->vms[vm.index].memory_mib == QUANTITY_UNKNOWN) {
        lua_pushnil(L);
        return 1;
    }
    bool copies = fit_has_local_disk(&m->vms[vm.index], &m->hosts[from]);
    predict_move(m, vm.index, from, to.index, copies, 1, 1, &how, &estimate);
    lua_pushnumber(L, (double)estimate.ms / 1000);
    return 1;
}

const char *const api_utc_fields[] = {"year",   "month",   "day",  "hour", "minute",
                                      "second", "weekday", "text", NULL};
const char *const api_limits_fields[] = {
    "total", "inflow_per_host", "outflow_per_host", "n_plus", "reserve", "restarts", NULL};
const char *const api_window_fields[] = {"open", "ends_in", "starts_in", "ended_ago", NULL};

/* As a clock shows it that is so many seconds ahead of UTC; `text` stays the time in UTC. */
static void l_push_date(lua_State *L, msec utc, int64_t offset_s)
{
    static const char *const days[] = {"thu", "fri", "sat", "sun", "mon", "tue", "wed"};
    char text[TIME_TEXT_SIZE];
    msec now = utc + offset_s * 1000;
    time_format(now, text);
    lua_createtable(L, 0, 8);

    static const struct {
        const char *name;
        int at, len;
    } fields[] = {{"year", 0, 4},  {"month", 5, 2},   {"day", 8, 2},
                  {"hour", 11, 2}, {"minute", 14, 2}, {"second", 17, 2}};

    for (size_t i = 0; i < ARRAY_SIZE(fields); i++) {
        char part[5] = {0};
        memcpy(part, text + fields[i].at, (size_t)fields[i].len);
        l_put_integer(L, fields[i].name, atoi(part));
    }
    l_put_text(L, "weekday", days[MAX(now, (msec)0) / 86400000 % 7]);
    time_format(utc, text);
    l_put_text(L, "text", text);
    l_freeze_named(L, "utc", api_utc_fields);
}

/* c:date(zone, time): as c.utc, in that zone; of now, or of that time. */
#define WINDOWS_TEXT_MAX 1024
#define WINDOWS_MAX 256 /* as many as fit into that text */
#define MINUTE_MS ((msec)60000)
#define SEARCHED_MINUTES (8 * 24 * 60) /* windows repeat every week */

struct local_time {
    msec at;
    int64_t offset_s;
};

/* Takes the optional arguments (zone, time) of a method of c, from idx on. */
static struct local_time l_take_local_time(lua_State *L, int idx, const char *method)
{
    struct local_time t = {0};
    const char *zone = luaL_optstring(L, idx, "UTC");
    lua_Number at = luaL_optnumber(L, idx + 1, (lua_Number)api_of(L)->now / 1000);
    if (!(at >= 86400 && at <= 2e11))
        luaL_error(L, "c:%s requires a time such as c.now + duration(\"48h\")", method);
    if (!zone_offset(zone, (int64_t)at, &t.offset_s))
        luaL_error(L, "c:%s: there is no time zone '%s'; use a name such as \"Europe/Berlin\"",
                   method, zone);
    t.at = (msec)at * 1000;
    return t;
}

struct windows {
    struct window items[WINDOWS_MAX];
    size_t n;
};

static int parse_windows(const char *list, struct windows *ret, struct err *err)
{
    ret->n = 0;
    do {
        size_t len = window_list_first_entry_length(list);
        _cleanup_(freep) char *entry = xasprintf("%.*s", (int)len, list);
        _cleanup_(freep) char *text = window_normalise(entry);
        if (ret->n == WINDOWS_MAX)
            return err_set(err, ERR_LIMIT, "there are more than %d windows", WINDOWS_MAX);
        if (window_parse(text, &ret->items[ret->n++], err) < 0)
            return -(int)err->code;
        list += len + strspn(list + len, ",; ");
    } while (*list != '\0');
    return 0;
}

static bool is_any_window_open(const struct windows *list, struct local_time t)
{
    for (const struct window *w = list->items; w < list->items + list->n; w++)
        if (window_open(w, 1, w->has_zone ? t.at : t.at + t.offset_s * 1000))
            return true;
    return false;
}

/* Takes the windows of a method of c. The text often is a tag, so a mistake in it raises no error.
 * This function then pushes nil and a message, and returns false. */
static bool l_take_windows(lua_State *L, const char *method, struct windows *ret)
{
    struct err err;
    size_t len;
    if (object_of(sandbox_identity(L, 1)).kind != KIND_CONTEXT)
        luaL_error(L, "write c:%s(\"mon-fri 08:00-18:00\"), with a colon", method);
    const char *list = luaL_checklstring(L, 2, &len);
    if (len > WINDOWS_TEXT_MAX)
        luaL_error(L, "c:%s: the text has more than %d bytes", method, WINDOWS_TEXT_MAX);
    if (parse_windows(list, ret, &err) == 0)
        return true;
    lua_pushnil(L);
    lua_pushstring(L, err.msg);
    return false;
}

/* c:during(windows, zone, time) */
static int l_during(lua_State *L)
{
    struct windows list;
    const struct local_time t = l_take_local_time(L, 3, "during");
    if (!l_take_windows(L, "during", &list))
        return 2;
    lua_pushboolean(L, is_any_window_open(&list, t));
    return 1;
}

/* c:next_window(windows, zone, time): when the windows next open, and when they next close. */
static int l_next_window(lua_State *L)
{
    struct windows list;
    struct local_time t = l_take_local_time(L, 3, "next_window");
    const char *zone = luaL_optstring(L, 3, "UTC");
    if (!l_take_windows(L, "next_window", &list))
        return 2;
    msec opens = 0, closes = 0;
    bool was_open = is_any_window_open(&list, t);
    t.at -= t.at % MINUTE_MS;
    for (int i = 0; i < SEARCHED_MINUTES && (opens == 0 || closes == 0); i++) {
        t.at += MINUTE_MS;
        if (t.at % (30 * MINUTE_MS) == 0) /* a zone changes its offset only then */
            zone_offset(zone, t.at / 1000, &t.offset_s);
        bool is_open = is_any_window_open(&list, t);
        if (is_open != was_open)
            *(is_open ? &opens : &closes) = t.at;
        was_open = is_open;
    }
    if (opens == 0 || closes == 0) /* they are always open */
        return 0;
    lua_pushinteger(L, opens / 1000);
    lua_pushinteger(L, closes / 1000);
    return 2;
}

static int l_date(lua_State *L)
{
    if (object_of(sandbox_identity(L, 1)).kind != KIND_CONTEXT)
        return luaL_error(L, "date must be called on the cluster, as in c:date(\"Europe/Berlin\")");
    const struct local_time t = l_take_local_time(L, 2, "date");
    l_push_date(L, t.at, t.offset_s);
    return 1;
}

static void l_push_limits(lua_State *L, const struct model_limits *limits)
{
    lua_createtable(L, 0, 4);
    l_put_integer(L, "total", limits->total);
    l_put_integer(L, "inflow_per_host", limits->inflow_per_host);
    l_put_integer(L, "outflow_per_host", limits->outflow_per_host);
    l_put_integer(L, "n_plus", limits->n_plus);
    lua_pushstring(L, limits->reserve != NULL ? limits->reserve : "awake");
    lua_setfield(L, -2, "reserve");
    lua_pushboolean(L, limits->restarts != TRI_NO);
    lua_setfield(L, -2, "restarts");
    l_freeze_named(L, "limits", api_limits_fields);
}

static void l_push_window(struct api *a)
{
    lua_State *L = a->L;
    lua_rawgeti(L, LUA_REGISTRYINDEX, a->policy->ref_window_at);
    lua_rawgeti(L, LUA_REGISTRYINDEX, a->policy->ref_schedule);
    lua_pushinteger(L, a->now / 1000);
    lua_call(L, 2, 1);
    l_freeze_named(L, "window", api_window_fields);
}

static void l_add_finder(struct api *a, const char *name, bool host)
{
    lua_pushboolean(a->L, host);
    lua_pushcclosure(a->L, l_find, 1);
    lua_setfield(a->L, -2, name);
}

static void l_new_context(struct api *a, int view)
{
    lua_State *L = a->L;
    struct object o = {KIND_CONTEXT, view, 0};
    l_new_values(a, o, 26);
    l_put_seconds(L, "now", a->now);
    l_put_seconds(L, "taken_at", a->model->taken_at);
    l_put_text(L, "cluster", a->model->cluster);
    l_put_text(L, "policy", a->policy->name);
    lua_pushinteger(L, (lua_Integer)a->seed);
    lua_setfield(L, -2, "seed");
    lua_rawgeti(L, LUA_REGISTRYINDEX, a->policy->ref_params);
    lua_setfield(L, -2, "params");
    l_push_window(a);
    lua_setfield(L, -2, "window");
    l_push_date(L, a->now, 0);
    lua_setfield(L, -2, "utc");
    l_push_limits(L, &a->model->limits);
    lua_setfield(L, -2, "limits");
    l_add_finder(a, "host", true);
    l_add_finder(a, "vm", false);
    l_add_method(a, "note", l_note);
    l_add_method(a, "move", l_request_move);
    l_add_method(a, "standby", l_request_standby);
    l_add_method(a, "wake", l_request_wake);
    l_add_method(a, "stop", l_request_stop);
    l_add_method(a, "retire", l_request_retire);
    l_add_method(a, "start", l_request_start);
    l_add_method(a, "run", l_request_run);
    l_put_text(L, "goal", a->goal);
    l_add_method(a, "history", l_history);
    l_put_text(L, "why", a->why != NULL ? a->why : "policy");
    l_add_method(a, "refuse", l_refuse);
    l_add_method(a, "survives", l_survives);
    l_add_method(a, "date", l_date);
    l_add_method(a, "during", l_during);
    l_add_method(a, "next_window", l_next_window);
    l_add_method(a, "sustained", l_sustained);
    l_add_method(a, "announce", l_announce);
    l_add_method(a, "usual", l_usual);
    l_add_method(a, "usual_range", l_usual_range);
    l_freeze(L, "context", object_identity(KIND_CONTEXT, view, 0));
}

void l_push_context(struct api *a, int view)
{
    struct view *v = &a->views[view];
    luaL_checkstack(a->L, 12, NULL);
    if (v->ref_context != LUA_NOREF) {
        lua_rawgeti(a->L, LUA_REGISTRYINDEX, v->ref_context);
        return;
    }
    l_new_context(a, view);
    lua_pushvalue(a->L, -1);
    v->ref_context = luaL_ref(a->L, LUA_REGISTRYINDEX);
}
