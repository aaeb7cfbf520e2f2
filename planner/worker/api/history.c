/* host:history("temp.inlet"), vm:history("cpu.used"): what was measured before the snapshot, from
 * its part `history`:
 *
 *   {"every_s": 60, "until": TIME, "hosts": {NAME: {"temp.inlet": [NUMBER or null, ...]}},
 *    "vms": {UUID: {"cpu.used": [...]}}, "week": {"every_s": 1800, "used_cores": [336 NUMBERs or
 * null]}}
 *
 * Each number is the mean over every_s seconds, the oldest first; the last ends at `until`. `week`
 * is the whole fleet's, see planner/core/model/profile.h: c:usual(TIME), c:usual_range(). */
#include "planner/worker/api/api_internal.h"

#include <lauxlib.h>
#include <math.h>

#include "planner/core/model/json_scan.h"
#include "proto/base/texts.h"
#include "proto/canon.h"

#define SAMPLES_MAX 100000

const char *const api_host_series[] = {"cpu.util", HOST_METRICS(METRIC_SERIES) NULL};
const char *const api_vm_series[] = {"cpu.used", NULL};
const char *const api_day_series[] = {"cpu.util",   "mem.used",    "temp.cpu",
                                      "temp.inlet", "power.watts", NULL};

/* ---- The history of a large cluster has megabytes, and a policy reads a few series. The canonical
 * text is therefore parsed on demand: an integer in a->history is the offset of unparsed text. */

/* Never returns an integer. */
static json_t *parse_value(const char *at, const char *end)
{
    size_t flags = JSON_DECODE_ANY | (*at != '{' ? JSON_DECODE_INT_AS_REAL : 0);
    return json_loadb(at, (size_t)(end - at), flags, NULL);
}

/* The members of the object at `at`, with the offsets of their values in text. */
static json_t *index_object(const char *text, const char *at)
{
    json_t *object = json_object();
    for (struct json_scan_member m = {0}; json_scan_member(at, &m); at = json_scan_skip(m.value)) {
        json_t *offset = json_integer(m.value - text);
        if (memchr(m.key, '\\', m.key_len) == NULL) {
            json_object_setn_new_nocheck(object, m.key, m.key_len, offset);
        } else {
            _cleanup_json_ json_t *decoded = parse_value(m.key - 1, m.value - 1);
            json_object_set_new(object, json_string_value(decoded), offset);
        }
    }
    return object;
}

/* With `whole`, the members of an object are parsed as well. */
static json_t *member_of(struct api *a, json_t *object, const char *key, bool whole)
{
    json_t *value = json_object_get(object, key);
    if (!json_is_integer(value))
        return value;
    const char *text = a->model->history_json, *at = text + json_integer_value(value);
    value = *at == '{' && !whole ? index_object(text, at) : parse_value(at, json_scan_skip(at));
    json_object_set_new(object, key, value);
    return value;
}

/* NULL if the snapshot has no history. */
static json_t *history_of(struct api *a)
{
    const char *text = a->model->history_json;
    if (a->history == NULL && text != NULL && text[0] == '{')
        a->history = index_object(text, text);
    return a->history;
}

/* Unknown samples are false: a hole in a list of Lua would end it. */
static void l_fill_samples(lua_State *L, const json_t *samples)
{
    size_t n = json_array_size(samples);
    if (samples != NULL && !json_is_array(samples) && !json_is_null(samples))
        luaL_error(L, "the snapshot's history is not a list of numbers");
    if (n > SAMPLES_MAX)
        luaL_error(L, "the snapshot's history has more than %d samples", SAMPLES_MAX);
    lua_createtable(L, (int)n, 2);
    for (size_t i = 0; i < n; i++) {
        const json_t *v = json_array_get(samples, i);
        if (json_is_number(v))
            lua_pushnumber(L, json_number_value(v));
        else
            lua_pushboolean(L, 0);
        lua_rawseti(L, -2, (lua_Integer)i + 1);
    }
}

/* Pushes the fields of a series that has no coarse samples. */
static void l_begin_series(struct api *a, const json_t *samples, const json_t *every,
                           const char *until_text, int64_t reach_s)
{
    lua_State *L = a->L;
    msec until = a->model->taken_at;
    struct err err;
    if (until_text != NULL && time_parse(until_text, &until, &err) < 0)
        luaL_error(L, "the snapshot's history.until is not a time");
    l_fill_samples(L, samples);
    lua_pushnumber(L, json_is_number(every) ? MAX(json_number_value(every), 1.0) : 60.0);
    lua_setfield(L, -2, "every");
    lua_pushnumber(L, (lua_Number)api_age(a, until) / 1000);
    lua_setfield(L, -2, "ended");
    if (a->policy->api < 2)
        return;
    l_put_integer(L, "reach", reach_s);
    lua_pushboolean(L, false);
    lua_setfield(L, -2, "day");
}

/* ---- A mean lags behind migrations, so VMs would rush to a host that only seems calm. The basic
 * hooks therefore see a host's load as if it had always run the VMs that the plan gives it. */

/* The first n_hosts entries are the heads of the hosts' lists. */
struct past_move {
    int vm, sign; /* 1: the VM has arrived; -1: it has left */
    int next;     /* 0 ends a list */
};

static void list_past_moves(struct api *a)
{
    const struct model *m = a->model;
    struct past_move *list = xcalloc((size_t)m->n_hosts + 2 * (size_t)m->n_vms, sizeof *list);
    int n = m->n_hosts;
    for (int v = 0; v < m->n_vms; v++) {
        const struct model_vm *vm = &m->vms[v];
        if (vm->last_move < a->now - (msec)API_DAY_HISTORY_S * 1000 || !vm_takes_resources(vm))
            continue;
        const int ends[] = {vm->host, model_find_host(m, or_empty(vm->previous_host))};
        for (int i = 0; i < 2 && ends[i] >= 0; i++) {
            list[n] = (struct past_move){v, i == 0 ? 1 : -1, list[ends[i]].next};
            list[ends[i]].next = n++;
        }
    }
    a->past_moves = list;
}

/* Returns the value of a series for these figures. NAN means that it does not follow the load. */
static double value_of(const struct model_host *h, const struct figures *f, const char *key)
{
    if (text_is(key, "cpu.util") && f->used_cores != QUANTITY_UNKNOWN && h->cores > 0)
        return 100 * (double)f->used_cores / (double)h->cores;
    if (text_is(key, "mem.used") && f->memory_used_mib != QUANTITY_UNKNOWN)
        return (double)f->memory_used_mib;
    if (text_is(key, "power.watts") && figures_watts(h, f) != QUANTITY_UNKNOWN)
        return (double)figures_watts(h, f) / 1000;
    if (text_is(key, "temp.cpu") && f->cpu_celsius != QUANTITY_UNKNOWN)
        return (double)f->cpu_celsius / 1000;
    return NAN;
}

/* Adds an amount to the samples of the series on top of the stack that are older than age_s. */
static void l_shift_samples(lua_State *L, double amount, double age_s)
{
    if (isnan(amount) || amount == 0)
        return;
    lua_getfield(L, -1, "every");
    lua_getfield(L, -2, "ended");
    double newer = fmax(age_s - lua_tonumber(L, -1), 0) / lua_tonumber(L, -2);
    lua_pop(L, 2);
    double older = (double)lua_rawlen(L, -1) - newer;
    for (int i = 0; i < older; i++) {
        if (lua_rawgeti(L, -1, i + 1) == LUA_TNUMBER) {
            lua_pushnumber(L, fmax(lua_tonumber(L, -1) + amount * fmin(older - i, 1), 0));
            lua_rawseti(L, -3, i + 1);
        }
        lua_pop(L, 1);
    }
}

static void l_shift_by_past_moves(struct api *a, int host, const struct figures *measured,
                                  const char *key, int sign)
{
    const struct model_host *h = &a->model->hosts[host];
    for (int i = a->past_moves[host].next; i != 0; i = a->past_moves[i].next) {
        int vm = a->past_moves[i].vm;
        if (a->past_moves[i].sign != sign)
            continue;
        struct figures with = *measured;
        api_move_figures(a, &with, vm, host, 1);
        l_shift_samples(a->L, sign * (value_of(h, &with, key) - value_of(h, measured, key)),
                        (double)api_age(a, a->model->vms[vm].last_move) / 1000);
    }
}

static void l_follow_plan(struct api *a, struct object o, const char *key)
{
    bool is_basic_hook = a->policy->api >= 2 && (a->why != NULL || a->mover != NULL);
    if (o.kind != KIND_HOST || !is_basic_hook)
        return;
    const struct model_host *h = &a->model->hosts[o.index];
    struct figures measured;
    figures_of_host(a->model, o.index, &measured);
    if (a->past_moves == NULL)
        list_past_moves(a);
    /* Arrivals come first, because a sample never falls below 0. */
    l_shift_by_past_moves(a, o.index, &measured, key, 1);
    l_shift_samples(a->L, value_of(h, api_figures(a, o.index), key) - value_of(h, &measured, key),
                    0);
    l_shift_by_past_moves(a, o.index, &measured, key, -1);
}

/* ---- series */

static void l_end_series(struct api *a)
{
    lua_rawgeti(a->L, LUA_REGISTRYINDEX, a->policy->ref_series_meta);
    lua_setmetatable(a->L, -2);
    l_freeze(a->L, "series", 0);
}

/* history.day has the form of `history`, with "cluster": {SERIES: [...]} instead of VMs. */
static void l_push_day_series(struct api *a, struct object o, const char *key)
{
    json_t *day = member_of(a, history_of(a), "day", false);
    json_t *owner = member_of(a, day, o.kind == KIND_HOST ? "hosts" : "cluster", false);
    if (o.kind == KIND_HOST)
        owner = member_of(a, owner, a->model->hosts[o.index].name, false);
    l_begin_series(a, member_of(a, owner, key, true), member_of(a, day, "every_s", true),
                   json_string_value(member_of(a, day, "until", true)), API_DAY_HISTORY_S);
    l_follow_plan(a, o, key);
    l_end_series(a);
}

int l_history(lua_State *L)
{
    struct api *a = api_of(L);
    struct object o = object_of(sandbox_identity(L, 1));
    if (o.kind == KIND_NONE)
        return luaL_error(
            L, "history must be called on a host or VM, as in host:history(\"temp.inlet\")");
    bool host = o.kind == KIND_HOST, has_day = a->policy->api >= 2 && o.kind != KIND_VM;
    const char *key = luaL_checkstring(L, 2);
    if (has_day && starts_with(key, API_EXTERNAL_SERIES)) {
        l_push_day_series(a, o, key);
        return 1;
    }
    if (o.kind == KIND_CONTEXT)
        return luaL_error(
            L, "c:history needs api = 2, and an external value such as \"external.price\"");
    const char *const *names = host ? api_host_series : api_vm_series;
    if (!texts_contain(names, key)) {
        const char *near = nearest_word(key, names);
        return luaL_error(L, "no history of '%s' is kept for a %s%s%s%s", key, host ? "host" : "VM",
                          near != NULL ? "; did you mean '" : "", near != NULL ? near : "",
                          near != NULL ? "'?" : "");
    }
    json_t *all = history_of(a);
    const char *id = host ? a->model->hosts[o.index].name : a->model->vms[o.index].id;
    json_t *one = member_of(a, member_of(a, all, host ? "hosts" : "vms", false), id, false);
    const json_t *every = member_of(a, all, "every_s", true);
    const char *until = json_string_value(member_of(a, all, "until", true));
    l_begin_series(a, member_of(a, one, key, true), every, until,
                   host ? API_HOST_HISTORY_S : API_VM_HISTORY_S);
    l_follow_plan(a, o, key);
    if (has_day && texts_contain(api_day_series, key)) {
        l_push_day_series(a, o, key);
        lua_setfield(L, -2, "day");
    }
    l_end_series(a);
    return 1;
}

/* ---- the week */

static const struct profile *week_of(struct api *a)
{
    if (a->week == NULL) {
        a->week = xcalloc(1, sizeof *a->week);
        profile_init(a->week);
        profile_take(a->week, member_of(a, history_of(a), "week", true));
    }
    return a->week;
}

static void l_check_context(lua_State *L, const char *name)
{
    if (object_of(sandbox_identity(L, 1)).kind != KIND_CONTEXT)
        luaL_error(L, "%s is called on c: c:%s(...)", name, name);
}

/* Seconds, from a number or what duration() understands. */
lua_Number l_seconds(lua_State *L, struct api *a, int idx)
{
    if (lua_type(L, idx) != LUA_TNUMBER) {
        sandbox_push_globals(a->policy->sb);
        lua_getfield(L, -1, "duration");
        lua_pushvalue(L, idx);
        lua_call(L, 1, 1);
        lua_remove(L, -2);
        lua_replace(L, idx);
    }
    return lua_tonumber(L, idx);
}

/* c:usual(time): the cores that the fleet usually uses at the time of the week that is so far
 * ahead. */
int l_usual(lua_State *L)
{
    struct api *a = api_of(L);
    bool only_measured = lua_toboolean(L, 3);
    lua_settop(L, 2);
    l_check_context(L, "usual");
    lua_Number ahead = lua_isnil(L, 2) ? 0 : l_seconds(L, a, 2);
    if (!(ahead >= 0 && ahead <= 7 * 86400))
        return luaL_error(L, "c:usual requires a duration of at most 7 days, such as \"45m\"");
    msec at = a->now + (msec)(ahead * 1000);
    api_push_milli(L, only_measured ? profile_measured_at(week_of(a), at)
                                    : profile_at(week_of(a), at));
    return 1;
}

/* c:usual_range(): the least and the most of any time of the week. */
int l_usual_range(lua_State *L)
{
    milli least = QUANTITY_UNKNOWN, most = QUANTITY_UNKNOWN;
    l_check_context(L, "usual_range");
    profile_range(week_of(api_of(L)), &least, &most);
    api_push_milli(L, least);
    api_push_milli(L, most);
    return 2;
}

/* ---- c.recent_moves and c.recent_failures, from the snapshot's decision_state */

const char *const api_recent_fields[] = {"policy", "class", "from", "to", "at", NULL};

/* One that is on its way has no time: it happens now. */
static void l_push_recent(struct api *a, const json_t *move)
{
    struct err err;
    const char *text = json_string_value(json_object_get(move, "at"));
    msec at = a->now;
    if (text != NULL && time_parse(text, &at, &err) < 0)
        luaL_error(a->L, "the snapshot's decision_state: %s", err.msg);
    lua_createtable(a->L, 0, 5);
    for (const char *const *key = api_recent_fields; *key != NULL; key++)
        l_put_text(a->L, *key, json_string_value(json_object_get(move, *key)));
    l_put_seconds(a->L, "at", at);
    l_freeze_named(a->L, "recent move", api_recent_fields);
}

const json_t *api_decision_state(struct api *a)
{
    const char *text = a->model->decision_state_json;
    if (a->decisions == NULL && text != NULL)
        a->decisions = json_loads(text, 0, NULL);
    return a->decisions;
}

void l_push_recent_moves(struct api *a, const char *list)
{
    const json_t *moves = json_object_get(api_decision_state(a), list);
    luaL_checkstack(a->L, 12, NULL);
    lua_newtable(a->L);
    JSON_EACH_AT (i, move, moves) {
        l_push_recent(a, move);
        lua_rawseti(a->L, -2, (lua_Integer)i + 1);
    }
    l_make_list(a);
}
