/* site_forecast.c - builds the forecast and the report of a site drain. */
#include "agent/ctl/orders/site_drain.h"
#include "agent/ctl/orders/snapshot_model.h"
#include "agent/ctl/show/text.h"
#include "planner/core/model/site_map.h"
#include "planner/core/model/sites.h"
#include "planner/core/planner.h"
#include "planner/core/site_waves.h"
#include "proto/base/shell.h"
#include "proto/canon.h"

/* The leader verifies a wave and plans the next one within this time. */
#define BETWEEN_WAVES_MS 1500

static json_t *number_or_null(int64_t value)
{
    return value != QUANTITY_UNKNOWN ? json_integer(value) : json_null();
}

static json_t *figures(int64_t mib, int64_t ms, int64_t downtime_ms)
{
    return json_pack("{s:o, s:o, s:o}", "mib", number_or_null(mib), "ms", number_or_null(ms),
                     "downtime_ms", number_or_null(downtime_ms));
}

/* The sums of the VMs that move, or have moved. key: "predicted" or "measured". */
static void put_totals(json_t *doc, const char *key)
{
    const json_t *waves = json_object_get(doc, "waves");
    int64_t vms = 0, mib = 0, ms = 0, downtime_ms = 0;
    for (size_t i = 0; i < json_array_size(waves); i++) {
        const json_t *moves = json_object_get(json_array_get(waves, i), "moves");
        for (size_t k = 0; k < json_array_size(moves); k++) {
            const json_t *move = json_array_get(moves, k), *f = json_object_get(move, key);
            if (strcmp(text_or(move, "state", "SUCCEEDED"), "SUCCEEDED") != 0)
                continue;
            vms++;
            mib = sat_add(mib, MAX(number_at(f, "mib"), (int64_t)0));
            ms = sat_add(ms, MAX(number_at(f, "ms"), (int64_t)0));
            downtime_ms = MAX(downtime_ms, number_at(f, "downtime_ms"));
        }
    }
    json_object_set_new(doc, "vms", json_integer(vms));
    json_object_set_new(doc, key, figures(mib, ms, downtime_ms));
}

/* ---- the forecast ---- */

/* Advances *now to the end of the wave. */
static json_t *wave_json(const struct model *m, const struct planner_result *wave, msec *now)
{
    json_t *moves = json_array();
    json_t *o = json_pack("{s:o, s:o}", "starts_at", canon_time((uint64_t)*now), "moves", moves);
    for (int i = 0; i < wave->n_actions; i++) {
        const struct planner_action *a = &wave->actions[i];
        json_array_append_new(
            moves, json_pack("{s:s, s:s, s:s, s:o}", "vm", vm_label(&m->vms[a->vm]), "from",
                             m->hosts[a->from].name, "to", m->hosts[a->to].name, "predicted",
                             figures(a->estimate.mib, a->estimate.ms, a->estimate.downtime_ms)));
    }
    *now = sat_add(*now, sat_add(wave->makespan_ms, BETWEEN_WAVES_MS));
    return o;
}

/* Between sites, a mapping is the usual remedy for a missing network or pool. */
static char *remedy_of(const struct fit_refusal *why, const json_t *order)
{
    char *remedy = text_label(why->relax, sizeof why->relax);
    if (why->code != FIT_NETWORK && why->code != FIT_DISK_NO_POOL)
        return remedy;
    const char *kind = why->code == FIT_NETWORK ? "network" : "pool";
    char *longer =
        xasprintf("%s%smap the %s: %s", remedy, remedy[0] != '\0' ? ", or " : "", kind,
                  SHELL("skein config set links.%s.%s.%ss OLD=NEW", text_or(order, "site", "?"),
                        text_or(order, "to_site", "?"), kind));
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

static const char *site_of_hosts(const struct model *m, const json_t *names)
{
    return m->hosts[model_find_host(m, json_string_value(json_array_get(names, 0)))].site;
}

static json_t *link_json(const struct model_link *link)
{
    return link == NULL ? json_null()
                        : json_pack("{s:o, s:s?}", "mbps", number_or_null(link->mbps), "windows",
                                    link->windows);
}

static bool has_string(const struct model_strings *list, const char *text)
{
    for (int i = 0; i < list->n; i++)
        if (strcmp(list->items[i], text) == 0)
            return true;
    return false;
}

/* The persistent definition can name further networks. */
static bool uses_network(const struct model_vm *vm, const char *name)
{
    for (int i = 0; i < vm->n_needs; i++)
        if (strcmp(vm->needs[i].kind, "network") == 0 &&
            strcmp(vm->needs[i].offer + strlen("network:"), name) == 0)
            return true;
    return has_string(&vm->networks, name);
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
        n += kind == SITE_MAP_NETWORKS ? uses_network(vm, used) : has_string(&vm->storage, used);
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
                          "vms", number_or_null(count_users(m, site, settings[i].kind, from))));
    return list;
}

int site_forecast(const json_t *snapshot, const json_t *order, json_t **ret, struct err *err)
{
    _cleanup_(model_freep) struct model *m = NULL;
    if (snapshot_model(snapshot, &m, err) < 0)
        return -(int)err->code;
    _cleanup_(site_waves_freep) struct site_waves *waves = site_waves_new(m, order);
    _cleanup_json_ json_t *list = json_array();
    msec end = m->taken_at;
    for (msec now = m->taken_at; now != QUANTITY_UNKNOWN;) {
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
    const char *site = site_of_hosts(m, json_at(order, "hosts"));
    const struct model_link *link =
        site_link(m, site, site_of_hosts(m, json_at(order, "to_hosts")));
    *ret = json_pack("{s:s, s:s, s:s, s:o, s:o, s:o, s:o, s:O, s:o}", "kind", "forecast", "site",
                     text_at(order, "site"), "to_site", text_at(order, "to_site"), "at",
                     canon_time((uint64_t)m->taken_at), "ends_at", canon_time((uint64_t)end),
                     "link", link_json(link), "mappings", mappings_json(m, link, site), "waves",
                     list, "blocked", blocked_json(m, waves, order));
    put_totals(*ret, "predicted");
    return 0;
}

/* ---- the report ---- */

static json_t *reported_figures(const json_t *o)
{
    return figures(number_at(o, "transferred_mib"), number_at(o, "duration_ms"),
                   number_at(o, "downtime_ms"));
}

static int get_report(const struct cli *cli, const char *id, json_t **ret, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("/v1/plans/%s/report", id);
    return cli_call(cli, path, NULL, ret, err);
}

static int add_reported_wave(const struct cli *cli, const char *id, json_t *waves, struct err *err)
{
    _cleanup_json_ json_t *report = NULL;
    if (get_report(cli, id, &report, err) < 0)
        return -(int)err->code;
    const json_t *reported = json_object_get(report, "moves");
    json_t *moves = json_array();
    for (size_t i = 0; i < json_array_size(reported); i++) {
        const json_t *m = json_array_get(reported, i);
        bool lost_approval = strcmp(text_or(m, "state", ""), "CANCELLED") == 0 &&
                             strcmp(text_or(m, "code", ""), err_name(ERR_EXPIRED)) == 0;
        const char *message =
            lost_approval ? "the drain was paused, or an approval expired" : text_at(m, "message");
        json_array_append_new(moves,
                              json_pack("{s:s?, s:s?, s:s?, s:s?, s:s?, s:s?, s:o, s:o}", "vm",
                                        text_at(m, "vm"), "uuid", text_at(m, "uuid"), "from",
                                        text_at(m, "from"), "to", text_at(m, "to"), "state",
                                        text_at(m, "state"), "message", message, "predicted",
                                        reported_figures(json_object_get(m, "predicted")),
                                        "measured", reported_figures(m)));
    }
    json_array_append_new(waves, json_pack("{s:s, s:s?, s:s?, s:o}", "plan", id, "state",
                                           text_at(report, "state"), "starts_at",
                                           text_at(report, "started_at"), "moves", moves));
    return 0;
}

/* The UUIDs of the VMs whose migration has succeeded become keys of vms. */
static size_t add_moved_vms(const json_t *moves, json_t *vms)
{
    size_t migrations = 0;
    for (size_t i = 0; i < json_array_size(moves); i++) {
        const json_t *m = json_array_get(moves, i);
        if (strcmp(text_or(m, "state", ""), "SUCCEEDED") != 0)
            continue;
        json_object_set_new(vms, text_or(m, "uuid", ""), json_true());
        migrations++;
    }
    return migrations;
}

/* A rollback is a plan of its own, and does not change the state of the wave. */
static int mark_rolled_back(const struct cli *cli, const json_t *plan, json_t *waves,
                            struct err *err)
{
    for (size_t i = 0; i < json_array_size(waves); i++) {
        const json_t *wave = json_array_get(waves, i), *moves = json_object_get(wave, "moves");
        _cleanup_json_ json_t *report = NULL, *returned = json_object();
        if (!json_equal(json_object_get(plan, "rolls_back"), json_object_get(wave, "plan")))
            continue;
        if (get_report(cli, text_or(plan, "id", ""), &report, err) < 0)
            return -(int)err->code;
        add_moved_vms(json_object_get(report, "moves"), returned);
        for (size_t k = 0; k < json_array_size(moves); k++)
            if (json_object_get(returned, text_or(json_array_get(moves, k), "uuid", "")) != NULL)
                json_object_set(json_array_get(moves, k), "rolled_back_by",
                                json_object_get(plan, "id"));
    }
    return 0;
}

/* A VM that has returned to the old site can migrate in several waves. */
static void count_moved_vms(json_t *doc)
{
    const json_t *waves = json_object_get(doc, "waves");
    _cleanup_json_ json_t *vms = json_object();
    size_t migrations = 0;
    for (size_t i = 0; i < json_array_size(waves); i++)
        migrations += add_moved_vms(json_object_get(json_array_get(waves, i), "moves"), vms);
    json_object_set_new(doc, "vms", json_integer((json_int_t)json_object_size(vms)));
    json_object_set_new(doc, "migrations", json_integer((json_int_t)migrations));
}

int site_report(const struct cli *cli, const json_t *remaining, json_t **ret, struct err *err)
{
    _cleanup_(freep) char *reason =
        xasprintf(SITE_DRAIN_REASON, text_at(remaining, "site"), text_at(remaining, "to_site"));
    _cleanup_json_ json_t *answer = NULL, *waves = json_array();
    if (cli_call(cli, "/v1/plans?limit=564", NULL, &answer, err) < 0) /* all that are stored */
        return -(int)err->code;
    const json_t *plans = json_object_get(answer, "plans");
    for (size_t i = json_array_size(plans); i-- > 0;) {
        const json_t *plan = json_array_get(plans, i);
        if (text_at(plan, "policy") == NULL && strcmp(text_or(plan, "reason", ""), reason) == 0 &&
            add_reported_wave(cli, text_or(plan, "id", ""), waves, err) < 0)
            return -(int)err->code;
        if (mark_rolled_back(cli, plan, waves, err) < 0)
            return -(int)err->code;
    }
    json_t *doc = json_deep_copy(remaining);
    json_object_set_new(doc, "kind", json_string("report"));
    json_object_set_new(doc, "vms_left",
                        json_integer(number_at(remaining, "vms") +
                                     (json_int_t)json_array_size(json_at(remaining, "blocked"))));
    json_object_del(doc, "ends_at");
    json_object_del(doc, "mappings");
    json_object_set(doc, "waves", waves);
    put_totals(doc, "predicted");
    put_totals(doc, "measured");
    count_moved_vms(doc);
    *ret = doc;
    return 0;
}
