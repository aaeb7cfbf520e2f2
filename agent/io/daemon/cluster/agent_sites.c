/* agent_sites.c - measures the round-trip times to the other sites. */
#include "agent/core/sites/sites.h"
#include "agent/io/daemon/agent_priv.h"
#include "agent/io/daemon/cluster/mesh.h"
#include "proto/canon.h"
#include "proto/codec.h"

/* Every change of a report is sent to other agents, so smaller changes are ignored. */
#define CHANGE_PERCENT 20
#define CHANGE_MS 3

struct measurement {
    const struct view *view;
    const json_t *sites;
    const char *own_site;
    json_t *shortest; /* ms, by site */
};

static bool note_link(void *arg, const struct transport_link *link)
{
    const struct measurement *m = arg;
    if (link->peer.host[0] == '\0' || link->rtt_ms == QUANTITY_UNKNOWN)
        return true;
    const char *site = sites_of_host(m->sites, m->view, link->peer.host);
    if (site == NULL || site == m->own_site)
        return true;
    const json_t *known = json_object_get(m->shortest, site);
    if (known == NULL || json_integer_value(known) > link->rtt_ms)
        json_object_set_new(m->shortest, site, json_integer(link->rtt_ms));
    return true;
}

static uint32_t steady_ms(const Skein__HostChecks *previous, const char *site, int64_t ms)
{
    for (size_t i = 0; previous != NULL && i < previous->n_round_trips; i++) {
        int64_t before = previous->round_trips[i]->ms;
        if (strcmp(previous->round_trips[i]->site, site) == 0 &&
            llabs(ms - before) <= MAX(before * CHANGE_PERCENT / 100, (int64_t)CHANGE_MS))
            return (uint32_t)before;
    }
    return (uint32_t)MIN(MAX(ms, (int64_t)0), (int64_t)UINT32_MAX);
}

/* Adds the round-trip times that the mesh's pings have measured. previous may be NULL. */
void agent_report_round_trips(const struct agent *a, const Skein__HostChecks *previous,
                              Skein__HostChecks *checks)
{
    _cleanup_json_ json_t *sites = sites_read(a->node_conf->settings), *shortest = json_object();
    if (a->node == NULL || a->mesh == NULL || json_object_size(sites) < 2)
        return;
    const struct view *view = node_view(a->node);
    struct measurement m = {view, sites, sites_of_host(sites, view, a->config->host), shortest};
    transport_links(mesh_get_transport(a->mesh), note_link, &m);
    checks->round_trips = xcalloc(json_object_size(sites), sizeof(Skein__SiteRoundTrip *));
    JSON_EACH_MEMBER (name, site, sites) {
        const json_t *ms = json_object_get(shortest, name);
        if (ms == NULL)
            continue;
        Skein__SiteRoundTrip *trip = codec_new_message(&skein__site_round_trip__descriptor);
        trip->site = xstrdup(name);
        CODEC_SET(trip, ms, steady_ms(previous, name, json_integer_value(ms)));
        checks->round_trips[checks->n_round_trips++] = trip;
    }
}
