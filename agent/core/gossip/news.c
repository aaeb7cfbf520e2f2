#include "agent/core/gossip/news.h"

#include "agent/core/base/memory.h"
#include "agent/core/model/connectivity.h"
#include "agent/core/storage/disk_check.h"
#include "planner/core/model/metrics.h"
#include "proto/base/util.h"
#include "proto/codec.h"

#define URGENT_EVERY 1000        /* a host that flutters is paced */
#define OLD_OBSERVATION_MS 10000 /* more than three polls, and less than the shortest standby */

/* A planner hears of every host at least this often, times the cluster's size in DETAIL_HOSTS: some
 * twenty a second, whose links it does not need to keep. */
#define DETAIL_EVERY 15000
#define DETAIL_HOSTS 300

/* Changes that are another load, not noise: of a host, shares of what it has. */
#define LOAD_PERCENT 25
#define MEMORY_PERCENT 10
#define HEAT_MILLICELSIUS 5000

/* Of a VM. */
#define VM_CPU_PERCENT 10 /* of its vCPUs */
#define VM_MEMORY_PERCENT 5
#define VM_DIRTY_PERCENT 25
#define VM_DIRTY_MILLI_MIB 5000 /* less is nothing beside any link's bandwidth */

static bool differs(uint64_t a, uint64_t b, uint64_t by)
{
    return (a > b ? a - b : b - a) > by;
}

/* Past its limit on one side of the change alone, or far from where it was. */
static bool heat_differs(bool has, int32_t was, int32_t is, bool has_max, int32_t max)
{
    if (!has)
        return false;
    bool crossed = has_max && (was >= max) != (is >= max);
    return crossed || is - was > HEAT_MILLICELSIUS || was - is > HEAT_MILLICELSIUS;
}

static bool heat_is_news(const Skein__HostSummary *a, const Skein__HostSummary *b)
{
    return !texts_equal(a->failed_parts, b->failed_parts) ||
           heat_differs(a->has_cpu_millicelsius && b->has_cpu_millicelsius, a->cpu_millicelsius,
                        b->cpu_millicelsius, b->has_cpu_max_millicelsius,
                        b->cpu_max_millicelsius) ||
           heat_differs(a->has_inlet_millicelsius && b->has_inlet_millicelsius,
                        a->inlet_millicelsius, b->inlet_millicelsius, b->has_inlet_max_millicelsius,
                        b->inlet_max_millicelsius);
}

/* A host that resumes first reports its observation from before the suspension. It counts as awake
 * only with a new one, which must not wait for the next period. */
static bool replaces_old_observation(const Skein__HostSummary *told, const Skein__HostSummary *now)
{
    if (!told->has_observed_at_ms || now->observed_at_ms == told->observed_at_ms)
        return false;
    return sat_sub(sat_signed(told->told_at_ms), sat_signed(told->observed_at_ms)) >=
           OLD_OBSERVATION_MS;
}

static bool state_is_news(const Skein__HostSummary *a, const Skein__HostSummary *b)
{
    if (replaces_old_observation(a, b))
        return true;
    return a->state != b->state || a->hypervisor_ok != b->hypervisor_ok || a->term != b->term ||
           a->hypervisor_busy != b->hypervisor_busy || a->in_flight != b->in_flight ||
           a->closed != b->closed || a->incarnation != b->incarnation ||
           a->has_used_millicores != b->has_used_millicores ||
           !texts_equal(a->planner, b->planner) || !texts_equal(a->hung_mount, b->hung_mount) ||
           !texts_equal(a->wakes_voter, b->wakes_voter);
}

static bool load_is_news(const Skein__HostSummary *a, const Skein__HostSummary *b)
{
    uint64_t cores = (uint64_t)b->cores * 1000;
    return a->vms != b->vms ||
           differs(a->memory_reserved_mib, b->memory_reserved_mib,
                   (uint64_t)2 * MEMORY_OWN_USE_STEP_MIB) ||
           differs(a->used_millicores, b->used_millicores, cores * LOAD_PERCENT / 100) ||
           differs(a->memory_used_mib, b->memory_used_mib,
                   b->memory_total_mib * MEMORY_PERCENT / 100);
}

bool news_is_important(const struct news *n, const Skein__HostSummary *summary, msec now)
{
    if (n->told == NULL)
        return true;
    if (n->urgent_at != 0 && now - n->urgent_at < URGENT_EVERY)
        return false;
    /* A command waits until all hosts report the roster that it has published. */
    if (n->told->trust_digest != summary->trust_digest)
        return true;
    return state_is_news(n->told, summary) || load_is_news(n->told, summary) ||
           heat_is_news(n->told, summary);
}

void news_told(struct news *n, const Skein__HostSummary *summary, bool urgent, msec now)
{
    skein__host_summary__free_unpacked(n->told, NULL);
    n->told = CODEC_COPY(summary);
    if (urgent)
        n->urgent_at = now;
}

/* ---- detail ---- */

static bool usage_differs(const Skein__VmDetail *a, const Skein__VmDetail *b)
{
    return a->has_cpu_used_millicores != b->has_cpu_used_millicores ||
           differs(a->cpu_used_millicores, b->cpu_used_millicores,
                   (uint64_t)b->vcpus * 1000 * VM_CPU_PERCENT / 100) ||
           differs(a->memory_used_mib, b->memory_used_mib,
                   b->memory_mib * VM_MEMORY_PERCENT / 100) ||
           differs(a->wset_mib, b->wset_mib, b->memory_mib * VM_MEMORY_PERCENT / 100) ||
           differs(a->dirty_milli_mib_s, b->dirty_milli_mib_s,
                   MAX((uint64_t)b->dirty_milli_mib_s * VM_DIRTY_PERCENT / 100,
                       (uint64_t)VM_DIRTY_MILLI_MIB));
}

/* All but the usage. */
static bool settings_differ(const Skein__VmDetail *a, const Skein__VmDetail *b)
{
    Skein__VmDetail x = *a, y = *b; /* shallow: compared at once, never freed */
#define X(member, wire, ...) x.has_##wire = y.has_##wire = 0;
    VM_METRICS(X)
#undef X
    return !codec_equal(&x.base, &y.base);
}

static bool managed_differs(const Skein__HostCapability *a, const Skein__HostCapability *b)
{
    return a != NULL && b != NULL && a->managed != NULL && b->managed != NULL &&
           !codec_equal(&a->managed->base, &b->managed->base);
}

static bool checks_differ(const Skein__HostCapability *a, const Skein__HostCapability *b)
{
    return a != NULL && b != NULL && a->checks != NULL && b->checks != NULL &&
           !codec_equal(&a->checks->base, &b->checks->base);
}

static bool reception_differs(const Skein__HostCapability *a, const Skein__HostCapability *b)
{
    return a != NULL && b != NULL && a->reception != NULL && b->reception != NULL &&
           !codec_equal(&a->reception->base, &b->reception->base);
}

static uint32_t count_sensor_refusals(const Skein__HostCapability *c)
{
    return c->bmc_sensors != NULL ? c->bmc_sensors->refusals : 0;
}

static bool bmc_statuses_differ(const Skein__HostCapability *a, const Skein__HostCapability *b)
{
    if (count_sensor_refusals(a) != count_sensor_refusals(b))
        return true;
    if (a->n_bmc_statuses != b->n_bmc_statuses)
        return true;
    for (size_t i = 0; i < a->n_bmc_statuses; i++)
        if (!codec_equal(&a->bmc_statuses[i]->base, &b->bmc_statuses[i]->base))
            return true;
    return false;
}

static bool power_facts_differ(const Skein__HostCapability *a, const Skein__HostCapability *b)
{
    if (a == NULL || b == NULL)
        return false;
    if (a->n_bmcs != b->n_bmcs || bmc_statuses_differ(a, b))
        return true;
    if (!texts_equal(a->power, b->power) || !texts_equal(a->wake_mac, b->wake_mac))
        return true;
    if (a->n_mounts != b->n_mounts || a->n_networks != b->n_networks)
        return true;
    return a->n_serves != b->n_serves || !texts_equal(a->own_work, b->own_work) ||
           !texts_equal(a->other_guest, b->other_guest);
}

static bool detail_differs(const Skein__HostDetail *a, const Skein__HostDetail *b)
{
    if (a->n_vms != b->n_vms || a->partial != b->partial || state_is_news(a->summary, b->summary) ||
        heat_is_news(a->summary, b->summary) || load_is_news(a->summary, b->summary) ||
        managed_differs(a->capability, b->capability) ||
        checks_differ(a->capability, b->capability) ||
        power_facts_differ(a->capability, b->capability) ||
        reception_differs(a->capability, b->capability) ||
        connectivity_differs(a->capability, b->capability) ||
        disk_facts_differ(a->capability, b->capability))
        return true;
    for (size_t i = 0; i < a->n_vms; i++)
        if (usage_differs(a->vms[i], b->vms[i]) || settings_differ(a->vms[i], b->vms[i]))
            return true;
    return false;
}

static msec detail_every(size_t members)
{
    return MAX((msec)DETAIL_EVERY, (msec)DETAIL_EVERY * (msec)members / DETAIL_HOSTS);
}

bool news_detail_is_due(struct news *n, const Skein__HostDetail *detail, const char *planner,
                        size_t members, msec now)
{
    bool due = n->detail == NULL || !texts_equal(n->planner, planner) ||
               now - n->detail_at >= detail_every(members) || detail_differs(n->detail, detail);
    if (!due)
        return false;
    skein__host_detail__free_unpacked(n->detail, NULL);
    n->detail = CODEC_COPY(detail);
    replace_copy(&n->planner, planner);
    n->detail_at = now;
    return true;
}

void news_done(struct news *n)
{
    skein__host_summary__free_unpacked(n->told, NULL);
    skein__host_detail__free_unpacked(n->detail, NULL);
    free(n->planner);
}
