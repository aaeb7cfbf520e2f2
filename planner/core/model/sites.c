#include "planner/core/model/sites.h"

#include "planner/core/model/site_map.h"
#include "proto/base/texts.h"

/* Ethernet, IP, TCP, TLS and NBD headers take about 6 % of a link with an MTU of 1500. */
#define PAYLOAD_PERCENT 93
/* With an MTU of 1500, a frame of 1514 bytes carries 1448 bytes, of which TLS takes a few. */
#define FRAME_PAYLOAD_PERMILLE 954
/* A longer migration gains too little from an overlap to risk a longer downtime. */
#define OVERLAP_MAX_COPY_MS 60000
/* Fitted to migrations with round-trip times of 2, 40 and 120 ms. */
#define CHECK_ROUND_TRIPS 34
#define SETUP_ROUND_TRIPS 73
#define ROUND_TRIP_MAX_MS 2000

bool site_is_name(const char *name)
{
    return consists_of(name, LETTERS DIGITS "-_", SITE_NAME_MAX);
}

const char *site_label(const char *site)
{
    return site != NULL ? site : "(none)";
}

const struct model_link *site_link(const struct model *m, const char *a, const char *b)
{
    for (int i = 0; a != b && i < m->n_links; i++) {
        const struct model_link *link = &m->links[i];
        if ((link->a == a && link->b == b) || (link->a == b && link->b == a))
            return link;
    }
    return NULL;
}

const struct model_link *site_budgeted_link(const struct model *m, int from, int to)
{
    const struct model_link *link = site_link(m, m->hosts[from].site, m->hosts[to].site);
    return link != NULL && link->mbps != QUANTITY_UNKNOWN ? link : NULL;
}

void site_open_links(struct model *m, const char *policy)
{
    if (m->n_links == 0 || policy == NULL)
        return;
    struct model_link *links = arena_array(&m->arena, (size_t)m->n_links, sizeof *links);
    m->links = memcpy(links, m->links, (size_t)m->n_links * sizeof *links);
    for (int i = 0; i < m->n_links; i++)
        links[i].is_open = site_map_find(links[i].policies, false, policy, NULL);
}

uint32_t site_budget_mib_s(int64_t mbps)
{
    int64_t mib_s = sat_mul(mbps, (int64_t)1000000 / 8 * PAYLOAD_PERCENT / 100) >> 20;
    return (uint32_t)MAX(MIN(mib_s, (int64_t)UINT32_MAX), (int64_t)1);
}

int64_t site_budget_kib_s(int64_t mbps)
{
    int64_t bytes_s = (int64_t)1000000 / 8 * SITE_SHAPED_PERCENT / 100;
    return sat_mul(mbps, bytes_s * FRAME_PAYLOAD_PERMILLE / 1000) >> 10;
}

static msec extra_round_trip_ms(int64_t round_trip_ms)
{
    return round_trip_ms == QUANTITY_UNKNOWN
               ? 0
               : MIN(round_trip_ms, (int64_t)ROUND_TRIP_MAX_MS) - SITE_ROUND_TRIP_MS;
}

msec site_check_ms(int64_t round_trip_ms)
{
    return SITE_CHECK_MS + CHECK_ROUND_TRIPS * extra_round_trip_ms(round_trip_ms);
}

msec site_setup_ms(int64_t round_trip_ms)
{
    return SITE_SETUP_MS + SETUP_ROUND_TRIPS * extra_round_trip_ms(round_trip_ms);
}

bool site_allows_overlap(msec estimate_ms, int64_t round_trip_ms)
{
    return estimate_ms - site_setup_ms(round_trip_ms) <= OVERLAP_MAX_COPY_MS;
}
