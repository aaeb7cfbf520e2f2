/* The API's life: views of the fleet, and what policies left behind. */
#include "planner/core/model/model_extend.h"
#include "planner/core/model/woken.h"
#include "planner/worker/api/api_internal.h"

#include <lauxlib.h>

int api_host_at(struct api *a, int idx)
{
    lua_Integer id = sandbox_identity(a->L, idx);
    return object_of(id).kind == KIND_HOST ? object_of(id).index : MODEL_NONE;
}

int api_vm_at(struct api *a, int idx)
{
    lua_Integer id = sandbox_identity(a->L, idx);
    return object_of(id).kind == KIND_VM ? object_of(id).index : MODEL_NONE;
}

/* ---- moves in the snapshot's view */

/* Fields of hosts and VMs that depend on the placement. */
static const char *const placed_fields[] = {"host",  "vms",  "cpu",    "mem",     "temp",
                                            "power", "heat", "psi_io", "net_mbps"};

/* Drop the first n of these fields from an object; they are built again when they are read. The
 * names exist as Lua strings and only present keys are cleared, so nothing is allocated. */
static void forget_fields(struct api *a, int ref_objects, int index, int n)
{
    lua_State *L = a->L;
    int top = lua_gettop(L);
    lua_rawgeti(L, LUA_REGISTRYINDEX, a->ref_keys);
    lua_rawgeti(L, LUA_REGISTRYINDEX, ref_objects);
    bool exists = lua_rawgeti(L, -1, index + 1) == LUA_TTABLE &&
                  luaL_getmetafield(L, -1, "__index") == LUA_TTABLE;
    for (int i = 1; exists && i <= n; i++) {
        lua_rawgeti(L, top + 1, i);
        bool present = lua_rawget(L, -2) != LUA_TNIL;
        lua_pop(L, 1);
        if (!present)
            continue;
        lua_rawgeti(L, top + 1, i);
        lua_pushnil(L);
        lua_rawset(L, -3);
    }
    lua_settop(L, top);
}

/* Likewise for c.vms. */
static void forget_vm_list(struct api *a)
{
    lua_State *L = a->L;
    int top = lua_gettop(L);
    if (a->views[API_SNAPSHOT].ref_context == LUA_NOREF)
        return;
    lua_rawgeti(L, LUA_REGISTRYINDEX, a->views[API_SNAPSHOT].ref_context);
    luaL_getmetafield(L, -1, "__index");
    lua_pushliteral(L, "vms");
    if (lua_rawget(L, top + 2) != LUA_TNIL) {
        lua_pushliteral(L, "vms");
        lua_pushnil(L);
        lua_rawset(L, top + 2);
    }
    lua_settop(L, top);
}

const struct model_host *api_get_host(const struct api *a, int host)
{
    return a->views[API_SNAPSHOT].figures[host].is_woken ? a->woken[host] : &a->model->hosts[host];
}

void api_move_figures(const struct api *a, struct figures *f, int vm, int host, int sign)
{
    milli heat = figures_heat_on(a->model, vm, a->heat[vm], host);
    milli per_core = f->is_woken ? figures_heat_per_core(a->woken[host]) : QUANTITY_UNKNOWN;
    milli cores = a->model->vms[vm].cpu_used_cores;
    if (per_core != QUANTITY_UNKNOWN && cores != QUANTITY_UNKNOWN)
        heat = sat_mul(cores, per_core) / 1000;
    figures_move(f, &a->model->vms[vm], heat, sign);
}

static struct figures figures_of_woken_host(const struct model_host *h)
{
    return (struct figures){.memory_used_mib = h->used_mib,
                            .memory_needed_mib = h->used_mib,
                            .cpu_celsius = h->cpu_celsius,
                            .is_woken = true};
}

static void recount_as(struct api *a, int host, bool is_woken)
{
    const struct model *m = a->model;
    struct view *v = &a->views[API_SNAPSHOT];
    figures_of_host(m, host, &v->figures[host]);
    for (int i = 0; i < m->hosts[host].n_vms; i++) {
        int vm = m->hosts[host].vms[i];
        if (v->place[vm] != host)
            api_move_figures(a, &v->figures[host], vm, host, -1);
    }
    v->figures[host].cpu_celsius = m->hosts[host].cpu_celsius; /* cooling takes minutes */
    if (is_woken)
        v->figures[host] = figures_of_woken_host(a->woken[host]);
    for (int vm = a->first_arrival[host]; vm != MODEL_NONE; vm = a->next_arrival[vm])
        api_move_figures(a, &v->figures[host], vm, host, 1);
    if (a->lifted != MODEL_NONE && v->place[a->lifted] == host &&
        vm_takes_resources(&m->vms[a->lifted]))
        api_move_figures(a, &v->figures[host], a->lifted, host, -1);
    forget_fields(a, v->ref_hosts, host, (int)ARRAY_SIZE(placed_fields));
}

static void recount(struct api *a, int host)
{
    recount_as(a, host, false);
}

/* The link at which the VM stands, or would stand, among the host's arrivals. */
static int *arrival(struct api *a, int host, int vm)
{
    int *link = &a->first_arrival[host];
    while (*link != MODEL_NONE && *link < vm)
        link = &a->next_arrival[*link];
    return link;
}

void api_place(struct api *a, int vm, int host)
{
    struct view *v = &a->views[API_SNAPSHOT];
    int from = v->place[vm], home = a->model->vms[vm].host;
    if (from == host)
        return;
    if (from != home)
        *arrival(a, from, vm) = a->next_arrival[vm];
    if (host != home) {
        int *link = arrival(a, host, vm);
        a->next_arrival[vm] = *link;
        *link = vm;
    }
    v->place[vm] = host;
    a->last.which = PROJECTION_NONE;
    forget_fields(a, v->ref_vms, vm, 1);
    recount(a, from);
    recount(a, host);
    if (from == a->staging || host == a->staging)
        forget_vm_list(a);
}

void api_lift(struct api *a, int vm)
{
    const int *place = a->views[API_SNAPSHOT].place;
    int before = a->lifted;
    if (before == vm)
        return;
    a->lifted = vm;
    a->last.which = PROJECTION_NONE;
    if (before != MODEL_NONE && place[before] != MODEL_NONE && place[before] != place[vm])
        recount(a, place[before]);
    if (place[vm] != MODEL_NONE)
        recount(a, place[vm]);
    forget_vm_list(a);
}

void api_mark_failed(struct api *a, int host)
{
    a->has_failed[host] = true;
    recount(a, host);
    forget_vm_list(a);
}

void api_show_woken(struct api *a, int host, bool is_woken)
{
    if (is_woken && a->woken[host] == NULL) {
        const struct model_host projected = woken_project(a->model, host);
        a->woken[host] = xmemdup(&projected, sizeof projected);
    }
    a->last.which = PROJECTION_NONE;
    recount_as(a, host, is_woken);
}

void api_set_why(struct api *a, const char *why, const char *goal)
{
    a->goal = goal;
    a->why = why;
}

void api_set_partial(struct api *a, const json_t *whole_racks)
{
    a->is_partial = true;
    a->whole_racks = whole_racks;
}

bool api_missed_neighbours(const struct api *a)
{
    return a->missed_neighbours;
}

unsigned api_cluster_reads(const struct api *a)
{
    return a->cluster_reads;
}

const struct figures *api_figures(const struct api *a, int host)
{
    return &a->views[API_SNAPSHOT].figures[host];
}

milli api_heat(const struct api *a, int vm)
{
    return a->heat[vm];
}

/* ---- life */

static int l_setup(lua_State *L)
{
    struct api *a = lua_touserdata(L, 1);
    for (int k = KIND_HOST; k <= KIND_CONTEXT; k++) {
        lua_createtable(L, 0, 1);
        l_add_method(a, "__index", l_missing_field);
        l_add_method(a, "__keys", l_list_object_fields);
        a->ref_class[k] = luaL_ref(L, LUA_REGISTRYINDEX);
    }
    lua_createtable(L, (int)ARRAY_SIZE(placed_fields), 0);
    for (size_t i = 0; i < ARRAY_SIZE(placed_fields); i++) {
        lua_pushstring(L, placed_fields[i]);
        lua_rawseti(L, -2, (lua_Integer)i + 1);
    }
    a->ref_keys = luaL_ref(L, LUA_REGISTRYINDEX);
    l_set_part_classes(a);
    l_set_projection_class(a);
    return 0;
}

static int l_new_caches(lua_State *L)
{
    struct view *v = lua_touserdata(L, 1);
    lua_newtable(L);
    v->ref_hosts = luaL_ref(L, LUA_REGISTRYINDEX);
    lua_newtable(L);
    v->ref_vms = luaL_ref(L, LUA_REGISTRYINDEX);
    return 0;
}

/* Reserve a view without Lua's side, which is made when it is first used. */
static struct view *new_view(struct api *a)
{
    const struct model *m = a->model;
    struct view *v = &a->views[a->n_views++];
    *v = (struct view){.place = xcalloc((size_t)m->n_vms, sizeof *v->place),
                       .figures = xcalloc((size_t)m->n_hosts, sizeof *v->figures),
                       .ref_context = LUA_NOREF,
                       .ref_hosts = LUA_NOREF,
                       .ref_vms = LUA_NOREF};
    return v;
}

static int add_base_view(struct api *a, struct err *err)
{
    const struct model *m = a->model;
    struct view *v = new_view(a);
    for (int i = 0; i < m->n_vms; i++)
        v->place[i] = m->vms[i].host;
    for (int i = 0; i < m->n_hosts; i++)
        figures_of_host(m, i, &v->figures[i]);
    return sandbox_call_c_function(a->policy->sb, l_new_caches, v, 0, err);
}

/* What Lua holds of the projected view is dropped. */
static void forget(struct api *a, struct view *v)
{
    luaL_unref(a->L, LUA_REGISTRYINDEX, v->ref_context);
    luaL_unref(a->L, LUA_REGISTRYINDEX, v->ref_hosts);
    luaL_unref(a->L, LUA_REGISTRYINDEX, v->ref_vms);
    v->ref_context = v->ref_hosts = v->ref_vms = LUA_NOREF;
}

int api_project(struct api *a, const struct planner_move *moves, int n, struct err *err)
{
    const struct model *m = a->model;
    if (a->n_views == API_PROJECTED)
        new_view(a);
    struct view *v = &a->views[API_PROJECTED], *base = &a->views[API_SNAPSHOT];
    forget(a, v);
    a->last.which = PROJECTION_NONE;
    a->judged = (struct judged){0};
    memcpy(v->place, base->place, (size_t)m->n_vms * sizeof *v->place);
    memcpy(v->figures, base->figures, (size_t)m->n_hosts * sizeof *v->figures);
    for (int i = 0; i < n; i++) {
        int vm = moves[i].vm, from = v->place[vm];
        if (from != MODEL_NONE)
            api_move_figures(a, &v->figures[from], vm, from, -1);
        api_move_figures(a, &v->figures[moves[i].to], vm, moves[i].to, 1);
        v->place[vm] = moves[i].to;
    }
    return sandbox_call_c_function(a->policy->sb, l_new_caches, v, 0, err);
}

int policy_api_new(struct policy *p, const struct model *m, msec now, uint64_t seed,
                   msec cooldown_ms, struct api **ret, struct err *err)
{
    _cleanup_(policy_api_freep) struct api *a = xcalloc(1, sizeof *a);
    *a = (struct api){.policy = p,
                      .L = sandbox_lua(p->sb),
                      .model = m,
                      .now = now,
                      .cooldown_ms = cooldown_ms,
                      .seed = seed,
                      .heat = xcalloc((size_t)m->n_vms, sizeof *a->heat),
                      .movable = xcalloc((size_t)m->n_vms, sizeof *a->movable),
                      .has_failed = xcalloc((size_t)m->n_hosts, sizeof *a->has_failed),
                      .n_hosts = m->n_hosts,
                      .is_asleep = xcalloc((size_t)m->n_hosts, sizeof *a->is_asleep),
                      .woken = xcalloc((size_t)m->n_hosts, sizeof(struct model_host *)),
                      .first_arrival = xcalloc((size_t)m->n_hosts, sizeof *a->first_arrival),
                      .next_arrival = xcalloc((size_t)m->n_vms, sizeof *a->next_arrival),
                      .last = {.which = PROJECTION_NONE},
                      .staging = MODEL_NONE,
                      .lifted = MODEL_NONE,
                      .ref_memory = LUA_NOREF,
                      .notes = json_object()};
    if (m->n_hosts > 0 && strcmp(m->hosts[m->n_hosts - 1].name, MODEL_STAGING_HOST) == 0)
        a->staging = m->n_hosts - 1;
    for (int k = KIND_HOST; p->api >= 2 && k <= KIND_CONTEXT; k++)
        a->reads[k] = json_object();
    for (int h = 0; h < m->n_hosts; h++) {
        a->first_arrival[h] = MODEL_NONE;
        a->is_asleep[h] = m->hosts[h].state == HOST_STANDBY;
    }
    sandbox_set_user(p->sb, a);
    figures_heat(m, a->heat);
    for (int v = 0; v < m->n_vms; v++)
        a->movable[v] =
            fit_movable(m, v, now, cooldown_ms, policy_overrides_holds(p), NULL) == FIT_OK;
    int rc = sandbox_call_c_function(p->sb, l_setup, a, 0, err);
    if (rc == 0)
        rc = add_base_view(a, err);
    if (rc < 0)
        return rc;
    *ret = TAKE_PTR(a);
    return 0;
}

void policy_api_free(struct api *a)
{
    if (a == NULL)
        return;
    for (int i = 0; i < a->n_views; i++) {
        free(a->views[i].place);
        free(a->views[i].figures);
    }
    free(a->heat);
    free(a->first_arrival);
    free(a->next_arrival);
    free(a->movable);
    free(a->has_failed);
    for (int h = 0; h < a->n_hosts; h++)
        free(a->woken[h]);
    free(a->woken);
    free(a->is_asleep);
    free(a->past_moves);
    free(a->refusals);
    for (int k = KIND_HOST; k <= KIND_CONTEXT; k++)
        json_decref(a->reads[k]);
    json_decref(a->memory);
    json_decref(a->timers);
    json_decref(a->notes);
    json_decref(a->decisions);
    json_decref(a->history);
    free(a->week);
    places_free(a->places[0]);
    places_free(a->places[1]);
    free(a);
}

const json_t *api_notes(const struct api *a)
{
    return a->notes;
}

void api_note(struct api *a, const char *key, json_t *value)
{
    json_object_set_new(a->notes, key, value);
}

const struct api_refusal *api_refusals(const struct api *a, int *ret_n)
{
    *ret_n = (int)a->n_refusals;
    return a->refusals;
}
