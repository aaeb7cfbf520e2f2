/* wave.c - plans the next wave of a site drain, or forecasts all of its waves. */
#include "planner/core/model/site_map.h"
#include "planner/core/model/sites.h"
#include "planner/core/site_report.h"
#include "planner/core/site_waves.h"
#include "planner/worker/plan/planning_priv.h"
#include "planner/worker/shared/search.h"
#include "proto/base/shell.h"
#include "proto/base/tidy.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

/* The leader verifies a wave and plans the next one within this time. */
#define BETWEEN_WAVES_MS 1500

/* Advances *now to the end of the wave. */
static json_t *wave_json(const struct model *m, const struct planner_result *wave, msec *now)
{
    json_t *moves = json_array();
    json_t *o = json_pack("{s:o, s:o}", "starts_at", canon_time((uint64_t)*now), "moves", moves);
    for (int i = 0; i < wave->n_actions; i++) {
        const struct planner_action *a = &wave->actions[i];
        json_array_append_new(
            moves,
            json_pack("{s:s, s:s, s:s, s:o}", "vm", vm_label(&m->vms[a->vm]), "from",
                      m->hosts[a->from].name, "to", m->hosts[a->to].name, "predicted",
                      site_wave_totals(a->estimate.mib, a->estimate.ms, a->estimate.downtime_ms)));
    }
    *now = sat_add(*now, sat_add(wave->makespan_ms, BETWEEN_WAVES_MS));
    return o;
}

/* Between sites, a mapping is the usual remedy for a missing network or pool. */
static char *remedy_of(const struct fit_refusal *why, const json_t *order)
{
    char *remedy = text_label(why->relax, sizeof why->relax);
    if (why->code != FIT_NETWORK && why->code != FIT_STORAGE)
        return remedy;
    const char *kind = why->code == FIT_NETWORK ? "network" : "pool";
    char *longer = xasprintf("%s%smap the %s: %s", remedy, remedy[0] != '\0' ? ", or " : "", kind,
                             SHELL("skein config set links.%s.%s.%ss OLD=NEW",
                                   json_string_by_key(order, "site"),
                                   json_string_by_key(order, "to_site"), kind));
    free(remedy);
    return longer;
}

static json_t *blocked_json(const struct model *m, const struct site_waves *waves,
                            const json_t *order)
{
    json_t *list = json_array();
    for (int v = 0; v < m->n_vms; v++) {
        const struct fit_refusal *why = site_waves_obstacle(waves, v);
        if (why == NULL)
            continue;
        bool is_temporary = refusal_get(why->code)->lasts == PASSES &&
                            why->code != FIT_VM_NOT_RUNNING && why->code != FIT_GROUP_STAYS &&
                            why->code != FIT_DEADLINE;
        _cleanup_(freep) char *message = text_label(why->message, sizeof why->message);
        _cleanup_(freep) char *remedy = remedy_of(why, order);
        json_array_append_new(
            list, json_pack("{s:s, s:s, s:s, s:s, s:s, s:b}", "vm", vm_label(&m->vms[v]), "host",
                            m->hosts[m->vms[v].host].name, "code", fit_code_name(why->code),
                            "message", message, "remedy", remedy, "temporary", is_temporary));
    }
    return list;
}

/* Returns the model's interned name of the site in order[key], or NULL if that site has no host. */
static const char *find_site(const struct model *m, const json_t *order, const char *key)
{
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++)
        if (h->site != NULL && strcmp(h->site, json_string_by_key(order, key)) == 0)
            return h->site;
    return NULL;
}

static json_t *link_json(const struct model_link *link)
{
    return link == NULL ? json_null()
                        : json_pack("{s:o, s:s?}", "mbps", json_quantity(link->mbps), "windows",
                                    link->windows);
}

/* The persistent definition can name further networks. */
static bool uses_network(const struct model_vm *vm, const char *name)
{
    for (int i = 0; i < vm->n_needs; i++)
        if (strcmp(vm->needs[i].kind, "network") == 0 &&
            strcmp(vm->needs[i].offer + strlen("network:"), name) == 0)
            return true;
    return texts_contain_n(vm->networks.items, vm->networks.n, name);
}

static const char *pool_in_directory(const struct model_host *h, const char *directory)
{
    const struct site_map_host host = {h->name, h->offers.items, (size_t)h->offers.n};
    for (int i = 0; i < h->n_storage; i++) {
        const char *found = site_map_directory_of(&host, h->storage[i].name);
        if (found != NULL && strcmp(found, directory) == 0)
            return h->storage[i].name;
    }
    return NULL;
}

/* The number of the site's VMs that use a name, including the VMs that cannot move. The snapshot
 * does not show which VMs have disks in a directory without a pool. */
static int64_t count_users(const struct model *m, const char *site, enum site_map_kind kind,
                           const char *name)
{
    int64_t n = 0;
    for (int v = 0; v < m->n_vms; v++) {
        const struct model_vm *vm = &m->vms[v];
        if (vm->host == MODEL_NONE || m->hosts[vm->host].site != site)
            continue;
        const char *used = kind == SITE_MAP_POOLS && name[0] == '/'
                               ? pool_in_directory(&m->hosts[vm->host], name)
                               : name;
        if (used == NULL)
            return QUANTITY_UNKNOWN;
        n += kind == SITE_MAP_NETWORKS ? uses_network(vm, used)
                                       : texts_contain_n(vm->storage.items, vm->storage.n, used);
    }
    return n;
}

static json_t *mappings_json(const struct model *m, const struct model_link *link, const char *site)
{
    json_t *list = json_array();
    if (link == NULL)
        return list;

    const struct {
        enum site_map_kind kind;
        const char *name, *rules;
    } settings[] = {{SITE_MAP_NETWORKS, "network", link->networks},
                    {SITE_MAP_POOLS, "pool", link->pools},
                    {SITE_MAP_REPLICATED, "replicated", link->replicated}};

    char a[SITE_MAP_NAME_SIZE], b[SITE_MAP_NAME_SIZE];
    const char *from = link->a == site ? a : b, *to = link->a == site ? b : a;
    for (size_t i = 0; i < ARRAY_SIZE(settings); i++)
        for (const char *at = settings[i].rules; site_map_next(&at, a, b);)
            json_array_append_new(
                list,
                json_pack("{s:s, s:s, s:s, s:o}", "kind", settings[i].name, "from", from, "to", to,
                          "vms", json_quantity(count_users(m, site, settings[i].kind, from))));
    return list;
}

/* Chooses hosts in the new site for the shut-off VMs, and adds them to the forecast. A VM that gets
 * a host is removed from "blocked". */
static void add_shut_off(struct model *m, struct shared *shared, const json_t *order,
                         json_t *forecast)
{
    json_t *list = planning_list_shut_off_vms(m, json_object_get(order, "hosts"));
    json_t *blocked = json_object_get(forecast, "blocked");
    for (int v = 0; v < m->n_vms; v++)
        m->vms[v].reach = REACH_ANY_SITE;
    planning_place_shut_off_vms(m, json_object_get(order, "to_hosts"), shared, NULL, list);
    JSON_EACH (vm, list) {
        for (size_t k = json_array_size(blocked); json_object_get(vm, "to") != NULL && k-- > 0;) {
            const json_t *other = json_array_get(blocked, k);
            if (json_equal(json_object_get(other, "vm"), json_object_get(vm, "vm")) &&
                json_equal(json_object_get(other, "host"), json_object_get(vm, "host")))
                json_array_remove(blocked, k);
        }
    }
    json_object_set_new(forecast, "shut_off", list);
}

static int forecast(const struct planning *p, struct model *m, struct site_waves *waves,
                    struct shared *shared, json_t **ret, struct err *err)
{
    const json_t *order = p->request->order;
    const char *site = find_site(m, order, "site"), *to_site = find_site(m, order, "to_site");
    _cleanup_json_ json_t *list = json_array();
    msec start = planning_get_time(p), end = start;
    if (site == NULL || to_site == NULL)
        return err_set(err, ERR_NOT_FOUND, "no host is in site \"%.64s\"; try: skein status",
                       json_string_by_key(order, site == NULL ? "site" : "to_site"));
    for (msec now = start; now != QUANTITY_UNKNOWN;) {
        _cleanup_(planner_result_freep) struct planner_result *wave = NULL;
        msec retry_at;
        if (site_waves_next(waves, now, &wave, &retry_at, err) < 0)
            return -(int)err->code;
        if (wave == NULL) {
            now = retry_at;
            continue;
        }
        json_array_append_new(list, wave_json(m, wave, &now));
        end = now;
    }
    const struct model_link *link = site_link(m, site, to_site);
    json_t *doc = json_pack("{s:s, s:s, s:s, s:o, s:o, s:o, s:o, s:O, s:o}", "kind", "forecast",
                            "site", site, "to_site", to_site, "at", canon_time((uint64_t)start),
                            "ends_at", canon_time((uint64_t)end), "link", link_json(link),
                            "mappings", mappings_json(m, link, site), "waves", list, "blocked",
                            blocked_json(m, waves, order));
    site_report_add_totals(doc, "predicted");
    if (p->request->shut_off)
        add_shut_off(m, shared, order, doc);
    *ret = planning_make_result_from_outcome(doc);
    return 0;
}

int planning_handle_site_drain_wave_request(const struct planning *p, json_t **ret, struct err *err)
{
    _cleanup_(model_freep) struct model *m = planning_copy_model(p->model);
    _cleanup_(site_waves_freep) struct site_waves *waves = site_waves_new(m, p->request->order);
    _cleanup_(planner_result_freep) struct planner_result *wave = NULL;
    msec retry_at;
    _cleanup_(shared_freep) struct shared *shared = evaluation_new_shared(p->task, m, WHY_DRAIN);
    site_waves_set_search(waves, shared_search_urgently, shared);
    if (p->request->preview)
        return forecast(p, m, waves, shared, ret, err);
    if (site_waves_next(waves, planning_get_time(p), &wave, &retry_at, err) < 0)
        return -(int)err->code;
    if (wave != NULL)
        return planning_make_result_with_plan(p, m, wave, ret, err);
    _cleanup_(freep) char *why = site_waves_explain(waves, planning_get_time(p), retry_at);
    *ret = planning_make_result_without_plan(why);
    return 0;
}
