/* api/status_sites.c - sites, their links and their drains in the status. */

#include "agent/core/api/api_priv.h"
#include "agent/core/orders/site_drain.h"
#include "agent/core/sites/sites.h"
#include "agent/core/state/automation.h"
#include "planner/core/model/site_map.h"
#include "planner/core/model/sites.h"
#include "proto/base/failure_domain.h"
#include "proto/base/names.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define EXPIRY_NOTICE_MS ((msec)14 * 86400000)

/* Hosts without a site are listed under the name null. */
static json_t *site_json(const struct api_context *c, const char *const *site_of, const char *name)
{
    const struct node_conf *conf = c->step->conf;
    size_t hosts = 0, voters = 0;
    for (size_t i = 0; i < view_count(c->view); i++) {
        hosts += site_of[i] == name;
        voters += site_of[i] == name && step_votes(conf, view_at(c->view, i)->name);
    }
    if (name == NULL && hosts == 0)
        return NULL;
    return json_pack("{s:s?, s:i, s:i, s:b}", "name", name, "hosts", (int)hosts, "voters",
                     (int)voters, "holds_quorum",
                     voters > 0 && conf->n_voters - voters <= conf->n_voters / 2);
}

static json_t *sites_json(const struct api_context *c, json_t *sites)
{
    _cleanup_(freep) const char **site_of = xcalloc(view_count(c->view) + 1, sizeof(char *));
    json_t *list = json_array();
    for (size_t i = 0; i < view_count(c->view); i++)
        site_of[i] = sites_of_host(sites, c->view, view_at(c->view, i)->name);
    JSON_EACH_MEMBER (name, value, sites)
        json_array_append_new(list, site_json(c, site_of, name));
    json_t *site = site_json(c, site_of, NULL);
    if (site != NULL)
        json_array_append_new(list, site);
    return list;
}

static bool is_selected_by_name(const struct view_host *h, const char *item)
{
    return host_pattern_matches(item, h->name);
}

static bool is_selected_by_domain(const struct view_host *h, const char *item)
{
    return failure_domain_is_within(view_get_failure_domain(h), item);
}

static void warn_of_unknown_hosts(const struct api_context *c, const char *name, const json_t *site,
                                  const char *field,
                                  bool (*selects)(const struct view_host *h, const char *item),
                                  json_t *warnings)
{
    _cleanup_json_ json_t *items = names_split(text_of(site, field), NAMES_WORDS);
    JSON_EACH (entry, items) {
        const char *item = json_string_value(entry);
        bool found = false;
        for (size_t i = 0; i < view_count(c->view) && !found; i++)
            found = selects(view_at(c->view, i), item);
        if (!found)
            json_array_append_new(
                warnings, json_sprintf("sites.%s.%s: \"%s\" matches no host", name, field, item));
    }
}

static void warn_of_unknown_policies(const struct api_context *c, const json_t *link,
                                     json_t *warnings)
{
    char name[SITE_MAP_NAME_SIZE], same[SITE_MAP_NAME_SIZE];
    for (const char *rest = text_of(link, "policies"); site_map_next(&rest, name, same);)
        if (library_find(state_library(c->state), name) == NULL)
            json_array_append_new(warnings,
                                  json_sprintf("links.%s.%s.policies: \"%s\" is not a policy of "
                                               "the cluster; try: skein policy list",
                                               text_of(link, "a"), text_of(link, "b"), name));
}

static void warn_of_unknown_site(const json_t *sites, const char *name, const char *setting,
                                 json_t *warnings)
{
    if (name[0] != '\0' && json_object_get(sites, name) == NULL)
        json_array_append_new(
            warnings, json_sprintf("%s names the site %s, which is not defined", setting, name));
}

/* Settings that have no effect, which is usually a typing error. Hosts may join later. */
static json_t *warnings_json(const struct api_context *c, json_t *sites, const json_t *links)
{
    json_t *warnings = json_array();
    JSON_EACH_MEMBER (name, site, sites) {
        warn_of_unknown_hosts(c, name, site, "hosts", is_selected_by_name, warnings);
        warn_of_unknown_hosts(c, name, site, "domains", is_selected_by_domain, warnings);
        warn_of_unknown_site(sites, text_of(site, "failover"), "a failover setting", warnings);
    }
    JSON_EACH (item, links) {
        warn_of_unknown_site(sites, text_of(item, "a"), "a link", warnings);
        warn_of_unknown_site(sites, text_of(item, "b"), "a link", warnings);
        if (api_leads(c))
            warn_of_unknown_policies(c, item, warnings);
    }
    return warnings;
}

static int check_signature(const struct api_context *c, const json_t *drain, struct err *err)
{
    msec wall = c->step->now.wall;
    if (json_integer_at_path(drain, "expires_at_ms") <= wall)
        return err_set(err, ERR_EXPIRED, "the signature of %s has expired",
                       text_of(drain, "person"));
    Skein__Vote *const *orders = NULL;
    for (size_t i = state_orders(c->state, &orders); i-- > 0;)
        if (strcmp(orders[i]->key, text_of(drain, "digest")) == 0)
            return automation_check_signer(c->state, orders[i], wall, err);
    return 0;
}

/* Adds "next_window_at" while the time windows of the drain's link are closed. */
static void put_next_window(const struct api_context *c, json_t *drain)
{
    _cleanup_json_ json_t *links = sites_links(api_settings(c));
    const json_t *link = sites_find_link(links, text_of(drain, "site"), text_of(drain, "to_site"));
    msec now = moment_world(&c->step->now);
    struct site_windows windows;
    struct err ignored;
    if (site_windows_parse(text_at(link, "windows"), &windows, &ignored) < 0 ||
        window_open(windows.items, windows.n, now))
        return;
    msec opens_at = site_windows_next(&windows, now, 1);
    if (opens_at != QUANTITY_UNKNOWN)
        json_object_set_new(drain, "next_window_at", canon_time((uint64_t)opens_at));
}

static json_t *drain_json(const struct api_context *c, const json_t *drain, json_t *health)
{
    struct err why = {0};
    size_t left = sites_vms_left(drain, c->view, c->state, c->step);
    const char *site = text_of(drain, "site"), *to_site = text_of(drain, "to_site");
    if (check_signature(c, drain, &why) == 0)
        sites_verify_waves(drain, c->state, c->view, c->step->now.wall, &why);
    const char *state = "running";
    if (why.code != ERR_OK && why.code != ERR_UNAVAILABLE && left > 0) {
        state = "stopped";
        _cleanup_(freep) char *text =
            xasprintf("the drain of site %s has stopped with %zu VM%s left: %s", site, left,
                      left == 1 ? "" : "s", why.msg);
        api_add_finding(health, CHECK_SITE_DRAIN_STOPPED, site, api_text(text));
    } else if (why.code == ERR_EXPIRED) {
        return NULL;
    } else if (left == 0 && why.code != ERR_UNAVAILABLE) {
        state = "done";
    }
    json_t *o = json_pack("{s:s, s:s, s:s, s:I, s:o, s:s, s:O?}", "site", site, "to_site", to_site,
                          "state", state, "vms_left", (json_int_t)left, "reason",
                          why.code != ERR_OK ? api_text(why.msg) : json_null(), "person",
                          text_of(drain, "person"), "forecast", json_object_get(drain, "forecast"));
    json_object_set(o, "wave_size", json_object_get(drain, "wave_size"));
    json_object_set(o, "together", json_object_get(drain, "together"));
    json_object_set_new(o, "since", canon_time((uint64_t)json_integer_at_path(drain, "since_ms")));
    if (strcmp(state, "running") != 0 || left == 0)
        return o;
    const char *obstacle =
        needs_site_drain_obstacle(leader_get_needs(c->duty), text_of(drain, "digest"));
    if (obstacle != NULL && why.code == ERR_OK)
        json_object_set_new(o, "obstacle", api_text(obstacle));
    put_next_window(c, o);
    return o;
}

static size_t count_vms_in(const struct api_context *c, const json_t *sites, const char *site)
{
    json_t *hosts = json_array();
    _cleanup_json_ json_t *drain = json_pack("{s:o}", "hosts", hosts);
    FOR_EACH_VIEW_HOST (host, c->view)
        if (sites_of_host(sites, c->view, host->name) == site)
            json_array_append_new(hosts, json_string(host->name));
    return sites_vms_left(drain, c->view, c->state, c->step);
}

/* plans: the drain's latest wave, and the n - 1 plans after it. */
static json_t *pause_reason(const struct api_context *c, const json_t *sites, const char *site,
                            struct plan *const *plans, size_t n)
{
    for (size_t i = n; i-- > 0;) {
        const struct plan_move *back = plans[i]->body->moves;
        if (plan_rolls_back(plans[i]) != NULL && sites_of_host(sites, c->view, back->to) == site &&
            sites_of_host(sites, c->view, back->from) != site)
            return json_sprintf("a user requested a rollback of plan %s",
                                plan_rolls_back(plans[i]));
    }
    return json_null();
}

/* A pause removes the order, so a paused drain is known only by its latest wave. */
static void add_paused_drains(const struct api_context *c, const json_t *sites,
                              const json_t *drains, json_t *list)
{
    _cleanup_json_ json_t *seen = json_copy((json_t *)drains);
    struct plan *const *plans;
    size_t n = state_plans(c->state, &plans);
    for (size_t i = n; i-- > 0;) {
        const struct plan_body *body = plans[i]->body;
        if (!site_drain_is_wave(body) || body->n_moves == 0 ||
            c->step->now.wall - plans[i]->changed_at > EXPIRY_NOTICE_MS)
            continue;
        const char *site = sites_of_host(sites, c->view, body->moves[0].from);
        const char *to_site = sites_of_host(sites, c->view, body->moves[0].to);
        if (site == NULL || to_site == NULL || json_object_get(seen, site) != NULL)
            continue;
        json_object_set_new(seen, site, json_true());
        json_object_set_new(seen, to_site, json_true()); /* its own drain has been reversed */
        size_t left = count_vms_in(c, sites, site);
        if (left > 0)
            json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:I, s:o}", "site", site,
                                                  "to_site", to_site, "state", "paused", "vms_left",
                                                  (json_int_t)left, "reason",
                                                  pause_reason(c, sites, site, plans + i, n - i)));
    }
}

void api_put_sites(const struct api_context *c, json_t *status, json_t *health)
{
    const struct settings *settings = api_settings(c);
    _cleanup_json_ json_t *sites = sites_read(settings);
    if (json_object_size(sites) == 0)
        return;
    json_object_set_new(status, "sites", sites_json(c, sites));
    json_object_set_new(status, "site_links", sites_links(settings));
    json_object_set_new(status, "site_warnings",
                        warnings_json(c, sites, json_object_get(status, "site_links")));
    sites_add_round_trips(sites, c->view, c->step->conf->host,
                          json_object_get(status, "site_links"));
    if (!api_leads(c))
        return;
    _cleanup_json_ json_t *drains = sites_drains(c->state, c->step->now.wall - EXPIRY_NOTICE_MS);
    json_t *list = json_array();
    JSON_EACH_MEMBER (site, drain, drains) {
        json_t *o = drain_json(c, drain, health);
        if (o != NULL)
            json_array_append_new(list, o);
    }
    add_paused_drains(c, sites, drains, list);
    json_object_set_new(status, "site_drains", list);
}

int api_check_site_drain(const struct api_context *c, const struct order *order, struct err *err)
{
    _cleanup_json_ json_t *drains = sites_drains(c->state, c->step->now.wall);
    FOR_EACH_VIEW_HOST (h, c->view) {
        bool is_destination = roll_names(order->to_hosts, h->name);
        const json_t *other = is_destination ? sites_drain_of(drains, h->name) : NULL;
        if (other != NULL)
            return err_set(err, ERR_CONFLICT,
                           "site %s is being drained itself; end that drain first: %s",
                           text_of(other, "site"),
                           SHELL("skein drain --site %s --pause", text_of(other, "site")));
    }
    return 0;
}
