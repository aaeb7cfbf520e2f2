#include "planner/core/model/sites.h"

#include "planner/core/model/site_map.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"

#define MINUTE ((msec)60000)
#define WEEK (MINUTE * 60 * 24 * 7)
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

int site_windows_parse(const char *text, struct site_windows *ret, struct err *err)
{
    *ret = (struct site_windows){0};
    while (text != NULL && *text != '\0') {
        size_t len = window_list_first_entry_length(text);
        _cleanup_(freep) char *item = text_trim(strndup(text, len));
        text += len + (text[len] != '\0');
        if (item[0] == '\0')
            continue;
        if (ret->n == SITE_WINDOWS_MAX)
            return err_set(err, ERR_LIMIT, "a link can have at most %d time windows",
                           SITE_WINDOWS_MAX);
        /* Accept the window as given or normalised, because an API client may not normalise it. */
        _cleanup_(freep) char *normal = window_normalise(item);
        if (window_parse(item, &ret->items[ret->n], err) < 0 &&
            window_parse(normal, &ret->items[ret->n], err) < 0)
            return -(int)err->code;
        ret->n++;
    }
    return 0;
}

static msec next_minute(msec at)
{
    return at / MINUTE * MINUTE + MINUTE;
}

msec site_windows_left(const struct site_windows *w, msec now)
{
    for (msec at = now; w->n > 0 && at <= now + WEEK; at = next_minute(at))
        if (!window_open(w->items, w->n, at))
            return at - now;
    return INT64_MAX;
}

msec site_windows_next(const struct site_windows *w, msec now, msec duration)
{
    /* The window that is open now returns in full length after a week. */
    for (msec at = now; at <= now + WEEK + MINUTE;) {
        msec left = site_windows_left(w, at);
        if (left > 0 && left >= duration)
            return at;
        at = next_minute(at + left);
    }
    return QUANTITY_UNKNOWN;
}
