#include "agent/core/sites/sites.h"

#include "agent/core/fleet/occupancy.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/orders/site_drain.h"
#include "agent/core/state/state.h"
#include "planner/core/model/site_map.h"
#include "planner/core/model/sites.h"
#include "proto/base/failure_domain.h"
#include "proto/base/names.h"
#include "proto/base/quantity.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define SITES_PREFIX "sites."
#define LINKS_PREFIX "links."
#define LINK_MAX_MBPS 10000000
#define ARRIVAL_MS 60000 /* a host reports a VM that has arrived well within this time */

/* ---- settings ---- */

struct site_key {
    char site[SITE_NAME_MAX + 1], other[SITE_NAME_MAX + 1]; /* other: of a link */
    const char *field;
};

bool sites_is_setting(const char *key)
{
    return starts_with(key, SITES_PREFIX) || starts_with(key, LINKS_PREFIX);
}

static bool take_name(const char **at, char ret[SITE_NAME_MAX + 1])
{
    size_t n = strcspn(*at, ".");
    if (n > SITE_NAME_MAX || (*at)[n] != '.')
        return false;
    memcpy(ret, *at, n);
    ret[n] = '\0';
    *at += n + 1;
    return site_is_name(ret);
}

/* Returns false unless the field of a link is a list of names or mappings. */
static bool find_map_kind(const char *field, enum site_map_kind *ret)
{
    static const char *const fields[] = {[SITE_MAP_NETWORKS] = "networks",
                                         [SITE_MAP_POOLS] = "pools",
                                         [SITE_MAP_REPLICATED] = "replicated",
                                         [SITE_MAP_POLICIES] = "policies"};
    for (size_t i = 0; i < ARRAY_SIZE(fields); i++)
        if (strcmp(fields[i], field) == 0) {
            *ret = (enum site_map_kind)i;
            return true;
        }
    return false;
}

static bool parse_key(const char *key, struct site_key *ret)
{
    enum site_map_kind kind;
    *ret = (struct site_key){.field = key + strlen(SITES_PREFIX)};
    if (!take_name(&ret->field, ret->site))
        return false;
    if (starts_with(key, SITES_PREFIX))
        return strcmp(ret->field, "hosts") == 0 || strcmp(ret->field, "domains") == 0 ||
               strcmp(ret->field, "failover") == 0;
    return take_name(&ret->field, ret->other) && strcmp(ret->site, ret->other) != 0 &&
           (strcmp(ret->field, "mbps") == 0 || strcmp(ret->field, "windows") == 0 ||
            find_map_kind(ret->field, &kind));
}

/* Returns 0 for an invalid budget. */
static int64_t parse_mbps(const char *text, struct err *err)
{
    int64_t mbps = 0;
    quantity_parse_whole(text, UNIT_MBPS, SITE_LINK_MIN_MBPS, LINK_MAX_MBPS, &mbps, err);
    return mbps;
}

static int read_setting(const char *key, const char *value, struct site_key *ret, struct err *err)
{
    struct site_windows windows;
    enum site_map_kind kind;
    _cleanup_(freep) char *list = NULL;
    if (!parse_key(key, ret))
        return err_set(err, ERR_NOT_FOUND,
                       "there is no setting \"%.*s\"; the settings for sites are sites.NAME.hosts, "
                       "sites.NAME.domains, "
                       "sites.NAME.failover, and links.NAME.OTHER.mbps, .windows, .networks, "
                       ".pools, .replicated and .policies; "
                       "a site's name consists of letters, digits, - and _",
                       (int)MIN(strcspn(key, " =:"), (size_t)150), key);
    if (value == NULL)
        return 0;
    if (strcmp(ret->field, "mbps") == 0 && parse_mbps(value, err) == 0)
        return err_wrap(err, "%s", key);
    if (strcmp(ret->field, "windows") == 0 && site_windows_parse(value, &windows, err) < 0)
        return err_wrap(err, "%s", key);
    if (find_map_kind(ret->field, &kind) &&
        site_rules_normalise(kind, value, false, &list, err) < 0)
        return err_wrap(err, "%s", key);
    if (strcmp(ret->field, "failover") == 0 &&
        (!site_is_name(value) || strcmp(value, ret->site) == 0))
        return err_set(err, ERR_INVALID, "%s: expected the name of one other site", key);
    return 0;
}

int sites_check_setting(const char *key, const char *value, struct err *err)
{
    struct site_key parsed;
    return read_setting(key, value, &parsed, err);
}

json_t *sites_read(const struct settings *settings)
{
    json_t *sites = json_object();
    JSON_EACH_MEMBER (key, value, settings_values(settings)) {
        struct site_key k;
        struct err err;
        if (!starts_with(key, SITES_PREFIX) ||
            read_setting(key, json_string_value(value), &k, &err) < 0)
            continue;
        json_object_set(json_put_object(sites, k.site), k.field, value);
    }
    return sites;
}

/* ---- the site of a host ---- */

/* How specifically the site selects the host; 0 if it does not. A name ranks above a pattern, a
 * pattern above a failure domain, and a longer pattern or domain above a shorter one. */
static size_t match_rank(const json_t *site, const char *host, const char *domain)
{
    _cleanup_json_ json_t *hosts = names_split(text_of(site, "hosts"), NAMES_WORDS);
    _cleanup_json_ json_t *domains = names_split(text_of(site, "domains"), NAMES_WORDS);
    size_t rank = 0;
    JSON_EACH (entry, hosts) {
        const char *item = json_string_value(entry);
        if (strcmp(item, host) == 0)
            return SIZE_MAX;
        if (host_pattern_matches(item, host))
            rank = MAX(rank, SETTINGS_VALUE_MAX + strlen(item));
    }
    JSON_EACH (element, domains) {
        _cleanup_(freep) char *item = failure_domain_normalize(json_string_value(element));
        if (failure_domain_is_within(domain, item))
            rank = MAX(rank, strlen(item));
    }
    return rank;
}

const char *sites_find(const json_t *sites, const char *host, const char *domain)
{
    const char *best = NULL;
    size_t best_rank = 0;
    JSON_EACH_MEMBER (name, site, sites) {
        size_t rank = match_rank(site, host, domain);
        if (rank > best_rank || (rank == best_rank && best != NULL && strcmp(name, best) < 0)) {
            best = name;
            best_rank = rank;
        }
    }
    return best;
}

const char *sites_of_host(const json_t *sites, const struct view *view, const char *host)
{
    const struct view_host *h = view_find(view, host);
    if (h == NULL)
        return sites_find(sites, host, NULL);
    return sites_find(sites, host, view_get_failure_domain(h));
}

/* ---- links ---- */

json_t *sites_find_link(const json_t *links, const char *a, const char *b)
{
    for (size_t i = 0; a != NULL && b != NULL && i < json_array_size(links); i++) {
        json_t *link = json_array_get(links, i);
        const char *x = text_of(link, "a"), *y = text_of(link, "b");
        if ((strcmp(x, a) == 0 && strcmp(y, b) == 0) || (strcmp(x, b) == 0 && strcmp(y, a) == 0))
            return link;
    }
    return NULL;
}

/* The settings are ordered by age. If both links.A.B and links.B.A are set, the newer one wins. */
json_t *sites_links(const struct settings *settings)
{
    json_t *links = json_array();
    JSON_EACH_MEMBER (key, value, settings_values(settings)) {
        struct site_key k;
        struct err err;
        if (!starts_with(key, LINKS_PREFIX) ||
            read_setting(key, json_string_value(value), &k, &err) < 0)
            continue;
        json_t *link = sites_find_link(links, k.site, k.other);
        if (link == NULL) {
            link = json_pack("{s:s, s:s}", "a", k.site, "b", k.other);
            json_array_append_new(links, link);
        }
        enum site_map_kind kind;
        _cleanup_(freep) char *list = NULL;
        bool swap = !json_path_equals(link, "a", k.site);
        if (strcmp(k.field, "mbps") == 0)
            json_put_integer(link, "mbps", parse_mbps(json_string_value(value), &err));
        else if (find_map_kind(k.field, &kind) &&
                 site_rules_normalise(kind, json_string_value(value), swap, &list, &err) == 0)
            json_put_string(link, k.field, list);
        else
            json_object_set(link, "windows", value);
    }
    return links;
}

void sites_add_round_trips(const json_t *sites, const struct view *view, const char *own_host,
                           json_t *links)
{
    FOR_EACH_VIEW_HOST (h, view) {
        const Skein__HostChecks *checks = h->capability != NULL ? h->capability->checks : NULL;
        bool is_current = strcmp(h->name, own_host) == 0 || view_reachable(h);
        if (checks == NULL || checks->n_round_trips == 0 || !is_current)
            continue;
        const char *site = sites_of_host(sites, view, h->name);
        for (size_t k = 0; site != NULL && k < checks->n_round_trips; k++) {
            const Skein__SiteRoundTrip *trip = checks->round_trips[k];
            if (trip->site == NULL || json_object_get(sites, trip->site) == NULL ||
                strcmp(trip->site, site) == 0)
                continue;
            json_t *link = sites_find_link(links, site, trip->site);
            if (link == NULL) {
                link = json_pack("{s:s, s:s}", "a", site, "b", trip->site);
                json_array_append_new(links, link);
            }
            const json_t *known = json_object_get(link, "round_trip_ms");
            if (known == NULL || json_integer_value(known) > trip->ms)
                json_put_integer(link, "round_trip_ms", trip->ms);
        }
    }
}

/* ---- drains ---- */

json_t *sites_drains(const struct state *state, msec wall)
{
    json_t *drains = json_object();
    Skein__Vote *const *orders = NULL;
    size_t n = state != NULL ? state_orders(state, &orders) : 0;
    for (size_t i = 0; i < n; i++) {
        const Skein__Vote *v = orders[i];
        if ((msec)v->expires_at_ms <= wall || v->command.len == 0 ||
            memmem(v->command.data, v->command.len, SITE_DRAIN_TYPE, strlen(SITE_DRAIN_TYPE)) ==
                NULL)
            continue;
        _cleanup_json_ json_t *o =
            json_loadb((const char *)v->command.data, v->command.len, 0, NULL);
        if (!json_path_equals(o, "type", SITE_DRAIN_TYPE))
            continue;
        json_put_string(o, "digest", v->key);
        json_put_string(o, "person", v->person);
        json_put_integer(o, "since_ms", v->at_ms);
        json_put_integer(o, "expires_at_ms", v->expires_at_ms);
        json_object_set(drains, text_of(o, "site"), o);
    }
    return drains;
}

const json_t *sites_drain_of(const json_t *drains, const char *host)
{
    JSON_EACH_MEMBER (site, drain, drains)
        if (json_list_contains(json_at(drain, "hosts"), host))
            return drain;
    return NULL;
}

static bool is_active(const Skein__VmDetail *vm)
{
    return vm != NULL &&
           (vm->state == SKEIN__VM_STATE__VM_RUNNING || vm->state == SKEIN__VM_STATE__VM_PAUSED);
}

static size_t count_vms_left(const char *host, const json_t *drain, const struct view *view,
                             const struct state *state, const struct step *s)
{
    /* Maintenance is how an operator declares that an empty host is off on purpose. */
    if (admin_host_state(state_admin(state), host) == SKEIN__HOST_STATE__HOST_MAINTENANCE)
        return occupancy_count_vms(view, state, s, host);
    msec since = json_integer_value(json_object_get(drain, "since_ms"));
    return occupancy_count_vms_since(view, state, s, host, since);
}

size_t sites_vms_left(const json_t *drain, const struct view *view, const struct state *state,
                      const struct step *s)
{
    size_t n = 0;
    JSON_EACH (host, json_object_get(drain, "hosts"))
        n += count_vms_left(json_string_value(host), drain, view, state, s);
    return n;
}

static bool was_cancelled(const struct plan *wave)
{
    for (size_t i = 0; i < wave->n_votes; i++)
        if (strcmp(wave->votes[i]->verdict, gate_verb_name(GATE_CANCEL)) == 0)
            return true;
    return false;
}

static int verify_reports(const struct plan *wave, struct err *err)
{
    for (size_t i = 0; i < wave->body->n_moves; i++) {
        const Skein__ActionReport *r = wave->items[i].report;
        if (r != NULL && r->state == SKEIN__ACTION_STATE__ACTION_NEEDS_OPERATOR)
            return err_set(err, ERR_CONFLICT, "VM %s of plan %s failed the verification: %s",
                           wave->items[i].move->vm, wave->body->id,
                           r->message != NULL ? r->message : "see the plan's report");
    }
    return 0;
}

static int verify_arrivals(const struct plan *wave, const struct view *view, msec wall,
                           struct err *err)
{
    for (size_t i = 0; i < wave->body->n_moves; i++) {
        const struct plan_move *m = wave->items[i].move;
        const struct view_host *host = NULL, *to = view_find(view, m->to);
        if (plan_item_state(&wave->items[i]) != SKEIN__ACTION_STATE__ACTION_SUCCEEDED)
            continue;
        bool active = is_active(view_vm(view, m->uuid, &host));
        bool is_recent = wall - wave->changed_at < ARRIVAL_MS;
        if (active && !(is_recent && strcmp(host->name, m->from) == 0))
            continue;
        if (is_recent || !reports_has_valid_list(to))
            return err_set(err, ERR_UNAVAILABLE, "%s has not reported VM %s yet", m->to, m->vm);
        return err_set(err, ERR_CONFLICT, "VM %s of plan %s is not running after its move to %s",
                       m->vm, wave->body->id, m->to);
    }
    return 0;
}

int sites_verify_waves(const json_t *drain, const struct state *state, const struct view *view,
                       msec wall, struct err *err)
{
    msec since = json_integer_value(json_object_get(drain, "since_ms"));
    const struct plan *last = NULL;
    FOR_EACH_PLAN (p, state) {
        if (!site_drain_is_wave(p->body) ||
            !json_list_contains(json_at(drain, "hosts"), p->body->moves[0].from))
            continue;
        if (p->changed_at >= since && verify_reports(p, err) < 0)
            return -(int)err->code;
        if (!plan_state_ended(p->state))
            return err_set(err, ERR_UNAVAILABLE, "plan %s is %s", p->body->id,
                           plan_state_name(p->state));
        if (p->changed_at < since) /* a new signature accepts the results of earlier waves */
            continue;
        if (p->state == SKEIN__PLAN_STATE__PLAN_REJECTED || was_cancelled(p))
            return err_set(err, ERR_CONFLICT, "a user rejected or cancelled plan %s", p->body->id);
        last = p;
    }
    return last != NULL ? verify_arrivals(last, view, wall, err) : 0;
}
