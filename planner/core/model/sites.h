/* sites.h - the links between sites: their bandwidth budgets and time windows. Pure. */
#ifndef SKEIN_PLANNER_CORE_MODEL_SITES_H
#define SKEIN_PLANNER_CORE_MODEL_SITES_H

#include "planner/core/model/model.h"
#include "proto/base/window.h"

#define SITE_NAME_MAX 63      /* bytes */
#define SITE_LINK_MIN_MBPS 10 /* libvirt's smallest limit is 1 MiB/s */
#define SITE_WINDOWS_MAX 8
/* A source host sends at this share of a link's budget. The rest is left for bursts. */
#define SITE_SHAPED_PERCENT 99
/* Between sites, the agents' and libvirt's many requests each take a round trip. The link is idle
 * while the hosts check a permit, and while libvirt starts and finishes a migration. These times
 * apply to a round-trip time of 40 ms, which is assumed until the agents have measured the link. */
#define SITE_ROUND_TRIP_MS 40
#define SITE_CHECK_MS 2000
#define SITE_SETUP_MS 4500

struct site_windows {
    struct window items[SITE_WINDOWS_MAX];
    size_t n; /* 0: always open */
};

bool site_is_name(const char *name);

/* For messages: the name, or "(none)" for a host without a site. */
const char *site_label(const char *site);

/* The link between two sites of the model, or NULL. Either site may be NULL. */
const struct model_link *site_link(const struct model *m, const char *a, const char *b);

/* The link between the sites of two hosts if it has a bandwidth budget, or NULL. */
const struct model_link *site_budgeted_link(const struct model *m, int from, int to);

/* Opens the links that list the policy. The links of a model that m is a copy of do not change. */
void site_open_links(struct model *m, const char *policy);

/* The migration bandwidth that stays within a budget, including the protocol overhead. */
uint32_t site_budget_mib_s(int64_t mbps);

/* The disk data that a shaped link carries. */
int64_t site_budget_kib_s(int64_t mbps);

/* SITE_CHECK_MS and SITE_SETUP_MS for a round-trip time, which may be QUANTITY_UNKNOWN. */
msec site_check_ms(int64_t round_trip_ms);
msec site_setup_ms(int64_t round_trip_ms);

/* Returns true if a migration may share the link with its source's next migration at its end. */
bool site_allows_overlap(msec estimate_ms, int64_t round_trip_ms);

/* Parses windows that are separated by semicolons. A NULL text gives no windows. */
int site_windows_parse(const char *text, struct site_windows *ret, struct err *err);

/* How long the windows stay open from now on: 0 if closed, INT64_MAX if they never close. */
msec site_windows_left(const struct site_windows *w, msec now);

/* The earliest time from now on at which the windows stay open for the duration.
 * QUANTITY_UNKNOWN if no window is long enough. */
msec site_windows_next(const struct site_windows *w, msec now, msec duration);

#endif
