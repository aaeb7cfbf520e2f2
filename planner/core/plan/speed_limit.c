#include "planner/core/plan/speed_limit.h"

#include "planner/core/model/sites.h"
#include "proto/base/util.h"

/* A value that is not positive, such as QUANTITY_UNKNOWN, means no limit. */
static uint32_t to_limit(int64_t mib_s)
{
    return (uint32_t)MAX(MIN(mib_s, (int64_t)UINT32_MAX), (int64_t)0);
}

static uint32_t mbps_to_limit(int64_t mbps)
{
    return to_limit(sat_add(sat_mul(MAX(mbps, (int64_t)0), 1000000 / 8), (1 << 20) - 1) >> 20);
}

uint32_t speed_lower_limit(uint32_t a, uint32_t b)
{
    return a == 0 || b == 0 ? MAX(a, b) : MIN(a, b);
}

/* A measurement can only raise the assumed speed. Otherwise a limit that was derived from one slow
 * migration would keep all later measurements low. */
static int64_t host_mbps(const struct model_host *host)
{
    if (host->migration_mbps > 0)
        return host->migration_mbps;
    if (host->interface_mbps > 0)
        return host->interface_mbps;
    int64_t measured = MAX(host->measured_out_mbps, host->measured_in_mbps);
    return MAX(measured, (int64_t)SPEED_ASSUMED_LINK_MBPS);
}

int64_t speed_link_mbps(const struct model *m, int from, int to)
{
    return MIN(host_mbps(&m->hosts[from]), host_mbps(&m->hosts[to]));
}

uint32_t speed_link_mib_s(const struct model *m, int from, int to)
{
    return mbps_to_limit(speed_link_mbps(m, from, to));
}

static uint32_t site_budget(const struct model *m, int from, int to)
{
    const struct model_link *link = site_budgeted_link(m, from, to);
    return link != NULL ? site_budget_mib_s(link->mbps) : 0;
}

/* Within a site, a detected speed sets no limit: TCP finds the rate by itself, and a bond can carry
 * more than one of its ports. Between sites, the disks divide the limit, so there always is one. */
uint32_t speed_default_limit(const struct model *m, int from, int to)
{
    uint32_t configured = speed_lower_limit(mbps_to_limit(m->hosts[from].migration_mbps),
                                            mbps_to_limit(m->hosts[to].migration_mbps));
    if (m->hosts[from].site == m->hosts[to].site)
        return configured;
    uint32_t budget = site_budget(m, from, to);
    return budget > 0 ? speed_lower_limit(configured, budget) : speed_link_mib_s(m, from, to);
}

uint32_t speed_admin_cap(const struct model *m, int from, int to)
{
    return speed_lower_limit(to_limit(m->hosts[from].migration_limit_mib_s),
                             site_budget(m, from, to));
}

uint32_t speed_optional_limit(const struct model *m, const struct planner_action *a, int64_t out,
                              int64_t in)
{
    int64_t source = mbps_to_limit(host_mbps(&m->hosts[a->from])) / MAX(out, (int64_t)1);
    int64_t destination = mbps_to_limit(host_mbps(&m->hosts[a->to])) / MAX(in, (int64_t)1);
    int64_t mib_s = MIN(source, destination) * SPEED_OPTIONAL_PERCENT / 100;
    /* Within a site, libvirt applies the limit to each copied disk separately. */
    if (a->how.storage != MIGRATE_STORAGE_NONE && !a->how.between_sites)
        mib_s /= MAX(m->vms[a->vm].local_disks, (int64_t)1);
    return to_limit(MAX(mib_s, (int64_t)1));
}

enum speed_bound speed_find_bound(const struct model *m, const struct planner_action *a)
{
    uint32_t link = speed_link_mib_s(m, a->from, a->to);
    uint32_t host = to_limit(m->hosts[a->from].migration_limit_mib_s);
    uint32_t lowest = speed_lower_limit(speed_lower_limit(link, host), a->how.bandwidth_mib_s);
    if (lowest == host)
        return SPEED_BOUND_HOST;
    if (lowest == site_budget(m, a->from, a->to))
        return SPEED_BOUND_SITES;
    if (lowest == link)
        return SPEED_BOUND_LINK;
    return lowest == a->optional_limit_mib_s ? SPEED_BOUND_OPTIONAL : SPEED_BOUND_SETTING;
}

const char *speed_bound_name(enum speed_bound bound)
{
    static const char *const names[] = {
        [SPEED_BOUND_LINK] = "link",       [SPEED_BOUND_SITES] = "site-budget",
        [SPEED_BOUND_HOST] = "host-limit", [SPEED_BOUND_OPTIONAL] = "optional-share",
        [SPEED_BOUND_SETTING] = "setting",
    };
    return names[bound];
}
