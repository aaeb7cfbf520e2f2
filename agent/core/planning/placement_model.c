#include "agent/core/planning/placement_model.h"

#include "agent/core/base/task.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/orders/tags.h"
#include "agent/core/plan/plan.h"
#include "agent/core/sites/sites.h"
#include "planner/core/model/network.h"
#include "proto/base/sorted.h"
#include "proto/canon.h"
#include "proto/plan_classes.h"

/* Between requests. A request applies the changes since the last tick itself. */
#define TICK_EVERY_MS 2000
/* The model is built again if hosts join or leave, but at most this often without a request. */
#define REBUILD_EVERY_MS 60000
/* For this long after a migration, its source may still report the VM. */
#define MOVED_MS 30000
/* Replaced hosts keep their memory. The model is built again when its memory has doubled, and has
 * grown by at least this size. */
#define GARBAGE_MIN ((size_t)1 << 20)
/* A tick adds about this many VMs to a new model, so that it does not delay Raft's heartbeats. */
#define VMS_PER_TICK 1000
/* Comparing a reported VM with the model costs less than adding it. */
#define SCANNED_VMS_PER_TICK 2000
#define LARGE_RECOVERY_STARTS 100
#define RECOVERY_MS 900000 /* a VM that has been down for longer is unlikely to restart soon */

struct placement_model {
    struct model_base *base;  /* NULL: there is no model */
    struct host_watch *hosts; /* in the view's order */
    size_t n_hosts;
    size_t n_watched; /* the first hosts; less than n_hosts while ticks are building the model */
    uint64_t shared_hash; /* of the rules and the running migrations */
    msec settings_at;
    json_t *sites; /* the sites, their links and their drains */
    size_t size;   /* model_base_size() when the model was built */
    msec tick_at, rebuild_at;
    msec in_use_until; /* a while after the last request */
};

struct placement_model *placement_model_new(void)
{
    return xcalloc(1, sizeof(struct placement_model));
}

static void clear(struct placement_model *pm)
{
    for (size_t i = 0; i < pm->n_hosts; i++)
        host_watch_done(&pm->hosts[i]);
    free(pm->hosts);
    model_base_free(pm->base);
    json_decref(pm->sites);
    *pm = (struct placement_model){
        .tick_at = pm->tick_at, .rebuild_at = pm->rebuild_at, .in_use_until = pm->in_use_until};
}

void placement_model_free(struct placement_model *pm)
{
    if (pm != NULL)
        clear(pm);
    free(pm);
}

static int watch_order(const void *name, const void *watch)
{
    return strcmp(name, ((const struct host_watch *)watch)->name);
}

static struct host_watch *find(const struct placement_model *pm, const char *name)
{
    if (name == NULL || pm->n_hosts == 0)
        return NULL;
    return bsearch(name, pm->hosts, pm->n_hosts, sizeof *pm->hosts, watch_order);
}

static void want(const struct placement_model *pm, const char *name, bool *wanted)
{
    const struct host_watch *w = find(pm, name);
    if (w != NULL)
        wanted[w - pm->hosts] = true;
}

/* ---- changes ---- */

/* `wanted`, if given, receives the hosts of running and recent migrations. */
static uint64_t shared_hash(const struct placement_model *pm, const struct placement_source *from,
                            bool *wanted)
{
    uint64_t hash = PLACEMENT_HASH_START;
    Skein__Rule *const *rules = NULL;
    for (size_t i = rulebook_rules(state_rulebook(from->state), &rules); i-- > 0;)
        placement_hash_rule(&hash, rules[i], from->step->now.wall);
    FOR_EACH_PLAN_NEWEST_FIRST (p, from->state) {
        bool running = plan_state_running(p->state);
        if (!running && sat_sub(from->step->now.wall, p->changed_at) > MOVED_MS)
            continue;
        for (size_t k = 0; k < p->body->n_moves; k++) {
            const struct plan_item *item = &p->items[k];
            bool live = running && plan_item_live(item);
            bool moved = plan_item_state(item) == SKEIN__ACTION_STATE__ACTION_SUCCEEDED &&
                         sat_sub(from->step->now.wall, (msec)item->report->ended_at_ms) < MOVED_MS;
            if (item->move->type != PLAN_MIGRATE || (!live && !moved))
                continue;
            placement_hash(&hash, item->move->uuid, strlen(item->move->uuid));
            placement_hash(&hash, &live, sizeof live);
            if (wanted != NULL) {
                want(pm, item->move->from, wanted);
                want(pm, item->move->to, wanted);
            }
        }
    }
    return hash;
}

/* Unlike model_find_vm(), this does not compare the names of all VMs. */
static int find_vm_by_uuid(const struct model *m, const char *uuid)
{
    int at = LOWER_BOUND(i, m->n_vms, strcmp(m->vms[i].id, uuid) < 0);
    return at < m->n_vms && strcmp(m->vms[at].id, uuid) == 0 ? at : MODEL_NONE;
}

/* Marks the hosts whose own tags or whose VMs' tags have changed, or all if that is unknown. */
static void mark_tagged(struct placement_model *pm, const struct settings *settings)
{
    const struct model *m = model_base_model(pm->base);
    _cleanup_(json_decrefp) json_t *changed = settings_changed_keys(settings, pm->settings_at);
    for (size_t i = 0; changed == NULL && i < pm->n_hosts; i++)
        pm->hosts[i].changed = true;
    JSON_EACH_MEMBER (key, unused, changed) {
        struct tag_key tag;
        if (!tag_setting_parse(key, &tag))
            continue;
        int vm = tag.kind == TAG_VM ? find_vm_by_uuid(m, tag.id) : MODEL_NONE;
        struct host_watch *w = find(pm, vm != MODEL_NONE ? m->hosts[m->vms[vm].host].name : tag.id);
        if (w != NULL)
            w->changed = true;
    }
}

static void scan_settings(struct placement_model *pm, const struct settings *settings)
{
    if (settings_changed_at(settings) == pm->settings_at)
        return;
    if (pm->base != NULL)
        mark_tagged(pm, settings);
    pm->settings_at = settings_changed_at(settings);
}

/* Sites and on-demand networks change rarely, and a change may affect any host. */
static void scan_sites(struct placement_model *pm, const struct placement_source *from)
{
    const struct settings *settings = state_settings(from->state);
    json_t *sites = json_pack("[o, o, o, s?]", sites_read(settings), sites_links(settings),
                              sites_drains(from->state, from->step->now.wall),
                              settings_get(settings, NETWORK_ON_DEMAND_KEY));
    bool differs = !json_equal(sites, pm->sites);
    for (size_t i = 0; differs && i < pm->n_hosts; i++)
        pm->hosts[i].changed = true;
    json_decref(pm->sites);
    pm->sites = sites;
}

static bool has_same_hosts(const struct placement_model *pm, const struct view *view)
{
    bool same = pm->base != NULL && pm->n_hosts == view_count(view);
    for (size_t i = 0; same && i < pm->n_hosts; i++)
        same = strcmp(pm->hosts[i].name, view_at(view, i)->name) == 0;
    return same;
}

static void scan(struct placement_model *pm, const struct placement_source *from)
{
    struct model *m = pm->base != NULL ? model_base_model(pm->base) : NULL;
    for (size_t i = 0; i < pm->n_watched; i++)
        host_watch_scan(&pm->hosts[i], from, view_at(from->view, i), false, m);
    scan_settings(pm, state_settings(from->state));
    scan_sites(pm, from);
    if (m != NULL)
        m->taken_at = moment_world(&from->step->now);
}

/* ---- snapshots of some hosts ---- */

/* With keep_unseen, the fleet keeps the hosts in standby that the view does not know. */
static struct fleet_model *partial_fleet(const struct placement_model *pm,
                                         const struct placement_source *from,
                                         const struct view *subset, const bool *wanted,
                                         bool keep_unseen)
{
    struct fleet_model *fleet =
        planning_placement_fleet(from->planning, from->step, subset, from->state);
    for (size_t i = fleet->n_hosts; i-- > 0;) { /* every fleet has all hosts in standby */
        const struct host_watch *w = find(pm, fleet->hosts[i].name);
        if (w != NULL ? !wanted[w - pm->hosts] : !keep_unseen)
            fleet_remove_host(fleet, &fleet->hosts[i]);
    }
    return fleet;
}

DEFINE_CLEANUP(struct view, view_free)

int placement_model_excerpt(const struct placement_model *pm, const struct placement_source *from,
                            const json_t *names, json_t *reserved, char **ret, size_t *ret_len,
                            struct err *err)
{
    _cleanup_(freep) bool *wanted = xcalloc(pm->n_hosts + 1, sizeof *wanted);
    JSON_EACH (name, names)
        want(pm, json_string_value(name), wanted);
    host_watch_add_related(pm->hosts, pm->n_hosts, wanted);
    for (size_t i = json_array_size(reserved); i-- > 0;) {
        const struct host_watch *w = find(pm, text_at(json_array_get(reserved, i), "host"));
        if (w == NULL || !wanted[w - pm->hosts])
            json_array_remove(reserved, i);
    }
    _cleanup_(view_freep) struct view *subset = view_subset(from->view, wanted, true);
    _cleanup_(fleet_model_freep) struct fleet_model *fleet =
        partial_fleet(pm, from, subset, wanted, false);
    return snapshot_text(fleet, subset, from->step->now, ret, ret_len, err);
}

/* Each host reports only its own part of a manager's rule, so these rules need all hosts. */
static void complete_manager_rules(json_t *doc, const struct view *view)
{
    _cleanup_(text_index_done) struct text_index carried = {0};
    _cleanup_json_ json_t *complete = json_array(), *by_name = json_object();
    json_t *rules = json_array();
    FOR_EACH_VIEW_HOST (host, view) {
        bool managed = host->capability != NULL && host->capability->managed != NULL;
        for (size_t k = 0; managed && k < host->n_vms; k++)
            if (host->vms[k]->carried && host->vms[k]->uuid != NULL)
                text_index_put(&carried, host->vms[k]->uuid, 0);
    }
    json_array_extend(complete, json_object_get(doc, "rules"));
    fleet_list_manager_rules(complete, view, &carried);
    JSON_EACH (rule, complete) /* later rules replace earlier ones */
        json_object_set(by_name, text_at(rule, "name"), rule);
    JSON_EACH_MEMBER (name, rule, by_name)
        json_array_append(rules, rule);
    json_object_set_new(doc, "rules", rules);
}

/* Reads the changed hosts into the model. */
static int update(struct placement_model *pm, const struct placement_source *from, size_t max_vms,
                  struct err *err)
{
    _cleanup_(freep) bool *wanted = xcalloc(pm->n_hosts + 1, sizeof *wanted);
    for (size_t i = 0, n_vms = 0; i < pm->n_watched && n_vms < max_vms; i++) {
        wanted[i] = pm->hosts[i].changed;
        if (wanted[i])
            n_vms += view_at(from->view, i)->n_vms;
    }
    pm->shared_hash = shared_hash(pm, from, wanted);
    host_watch_add_related(pm->hosts, pm->n_hosts, wanted);
    _cleanup_(view_freep) struct view *subset = view_subset(from->view, wanted, false);
    _cleanup_(fleet_model_freep) struct fleet_model *fleet =
        partial_fleet(pm, from, subset, wanted, true);
    complete_manager_rules(fleet->terms, from->view);
    json_object_del(fleet->terms, "decision_state");
    int rc = pm->base != NULL ? model_base_update(pm->base, fleet, err)
                              : model_base_from_fleet(fleet, &pm->base, err);
    if (rc < 0) {
        clear(pm);
        return rc;
    }
    if (pm->size == 0 && pm->n_watched == pm->n_hosts)
        pm->size = model_base_size(pm->base);
    for (size_t i = 0; i < pm->n_watched; i++)
        if (pm->hosts[i].changed && wanted[i])
            host_watch_settle(&pm->hosts[i], from, view_at(from->view, i));
    return 0;
}

static void watch_more_hosts(struct placement_model *pm, const struct view *view, size_t max_vms)
{
    for (size_t n_vms = 0; pm->n_watched < pm->n_hosts && n_vms < max_vms; pm->n_watched++)
        n_vms += view_at(view, pm->n_watched)->n_vms;
}

static int rebuild(struct placement_model *pm, const struct placement_source *from, size_t max_vms,
                   struct err *err)
{
    clear(pm);
    pm->rebuild_at = from->step->now.mono + REBUILD_EVERY_MS;
    pm->n_hosts = view_count(from->view);
    pm->hosts = xcalloc(pm->n_hosts + 1, sizeof *pm->hosts);
    for (size_t i = 0; i < pm->n_hosts; i++)
        pm->hosts[i] =
            (struct host_watch){.name = xstrdup(view_at(from->view, i)->name), .changed = true};
    watch_more_hosts(pm, from->view, max_vms);
    scan(pm, from);
    return update(pm, from, max_vms, err);
}

/* ---- the whole ---- */

static bool has_changed_hosts(const struct placement_model *pm)
{
    return FIND_BY_VALUE(pm->hosts, pm->n_hosts, changed, true) != NULL;
}

bool placement_model_lags(struct placement_model *pm, const struct placement_source *from,
                          const char *host)
{
    if (!has_same_hosts(pm, from->view))
        return true;
    struct host_watch *w = find(pm, host);
    if (w != NULL)
        host_watch_scan(w, from, view_at(from->view, (size_t)(w - pm->hosts)), true,
                        model_base_model(pm->base));
    return host == NULL ? has_changed_hosts(pm) : w != NULL && w->changed;
}

/* Reads changed and further hosts until it has read max_vms VMs. */
static int refresh(struct placement_model *pm, const struct placement_source *from, size_t max_vms,
                   struct err *err)
{
    int rc = planning_placement_ready(from->planning, from->step, from->view, from->state, err);
    if (rc < 0)
        return rc;
    if (has_same_hosts(pm, from->view)) {
        struct err ignored; /* the model is then built again */
        watch_more_hosts(pm, from->view, max_vms);
        scan(pm, from);
        if (pm->shared_hash != shared_hash(pm, from, NULL) || has_changed_hosts(pm))
            update(pm, from, max_vms, &ignored);
    } else {
        clear(pm);
    }
    return pm->base == NULL ? rebuild(pm, from, max_vms, err) : 0;
}

int placement_model_get(struct placement_model *pm, const struct placement_source *from,
                        struct model_base **ret, struct err *err)
{
    pm->in_use_until = from->step->now.mono + REBUILD_EVERY_MS;
    bool is_gradual = view_count_vms(from->view) >= task_get_turn_budget(from->step);
    int rc = refresh(pm, from, is_gradual ? VMS_PER_TICK : SIZE_MAX, err);
    if (rc < 0)
        return rc;
    if (is_gradual && has_changed_hosts(pm)) {
        pm->tick_at = from->step->now.mono + TICK_EVERY_MS; /* the request continues the work */
        return err_set(err, ERR_UNAVAILABLE,
                       "the leader is still reading the VMs of the hosts; try again");
    }
    *ret = pm->base;
    return 0;
}

/* Spreads a burst of reports over several ticks. Returns true if this tick's share is used up. */
static bool scan_some_reports(struct placement_model *pm, const struct placement_source *from)
{
    size_t n_vms = 0;
    for (size_t i = 0; i < pm->n_watched && n_vms < SCANNED_VMS_PER_TICK; i++) {
        const struct view_host *host = view_at(from->view, i);
        if (view_get_revisions(host).list == pm->hosts[i].revisions.list)
            continue;
        host_watch_scan(&pm->hosts[i], from, host, false, model_base_model(pm->base));
        n_vms += host->n_vms;
    }
    return n_vms >= SCANNED_VMS_PER_TICK;
}

/* A lost host and the new hosts of its VMs can only be updated together. In a large recovery, that
 * is too much for one tick, so an unused model is built again afterwards. */
static bool is_large_recovery_running(const struct placement_source *from)
{
    if (view_count_vms(from->view) < task_get_turn_budget(from->step))
        return false;
    const struct ha *ha = state_ha(from->state);
    Skein__VmRecord *const *down;
    size_t n_recent = 0;
    for (size_t i = ha_down_vms(ha, &down); i-- > 0;)
        n_recent += sat_sub(from->step->now.wall, (msec)down[i]->down_since_ms) < RECOVERY_MS;
    if (ha_consent(ha) != NULL && n_recent >= LARGE_RECOVERY_STARTS)
        return true;
    FOR_EACH_PLAN_NEWEST_FIRST (p, from->state)
        if (plan_state_running(p->state) && work_kind_of(p->body) == WORK_RECOVERY &&
            p->body->n_moves >= LARGE_RECOVERY_STARTS)
            return true;
    return false;
}

/* Adding hosts shifts nearly all VMs. After a fork, the page faults of that take as long as the
 * update itself, so they are caused first. */
static void touch_vms(struct model *m)
{
    for (int i = 0; i < m->n_vms; i++)
        *(volatile int *)&m->vms[i].host = m->vms[i].host;
}

void placement_model_tick(struct placement_model *pm, const struct placement_source *from)
{
    msec now = from->step->now.mono;
    struct err ignored; /* the next request reports the error */
    if (now < pm->tick_at || (has_same_hosts(pm, from->view) && scan_some_reports(pm, from)))
        return;
    if (pm->base != NULL && pm->n_watched < pm->n_hosts)
        touch_vms(model_base_model(pm->base));
    if (task_should_yield(from->step))
        return;
    pm->tick_at = now + TICK_EVERY_MS;
    if (now >= pm->in_use_until && is_large_recovery_running(from)) {
        clear(pm);
        return;
    }
    if (pm->size > 0 && model_base_size(pm->base) > pm->size + MAX(pm->size, GARBAGE_MIN) &&
        now >= pm->rebuild_at)
        clear(pm);
    if (now >= pm->rebuild_at || has_same_hosts(pm, from->view))
        refresh(pm, from, VMS_PER_TICK, &ignored);
    if (has_changed_hosts(pm))
        pm->tick_at = now + 1;
}
