#include "agent/core/api/metrics.h"

#include "agent/core/api/api_priv.h"
#include "agent/core/api/ha.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/gossip/membership.h"
#include "agent/core/model/fleet_thermal.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/plan/plan.h"
#include "agent/core/state/automation.h"
#include "agent/core/storage/pool_usage.h"
#include "planner/core/model/metrics.h"
#include "planner/core/model/pool_fault.h"
#include "proto/finding.h"
#include "proto/json_read.h"

#define MIB (1024.0 * 1024.0)

void metrics_family(struct buf *b, const char *name, const char *type, const char *help)
{
    buf_addf(b, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

void metrics_sample(struct buf *b, const char *name, const char *labels, double value)
{
    if (labels != NULL)
        buf_addf(b, "%s{%s} %.15g\n", name, labels, value);
    else
        buf_addf(b, "%s %.15g\n", name, value);
}

void metrics_single(struct buf *b, const char *name, const char *type, const char *help,
                    double value)
{
    metrics_family(b, name, type, help);
    metrics_sample(b, name, NULL, value);
}

/* What is unknown is left out, never 0. */
static void gauge_if(struct buf *b, bool known, const char *name, const char *help, double value)
{
    if (known)
        metrics_single(b, name, "gauge", help, value);
}

/* A label's value: backslash, quote and end of line are escaped. */
static void add_label(struct buf *b, const char *key, const char *value)
{
    buf_addf(b, "%s%s=\"", b->len > 0 ? "," : "", key);
    for (const char *p = value; *p != '\0'; p++) {
        if (*p == '\\' || *p == '"')
            buf_addf(b, "\\%c", *p);
        else if (*p == '\n')
            buf_adds(b, "\\n");
        else
            buf_add(b, p, 1);
    }
    buf_adds(b, "\"");
}

static void sample_with_label(struct buf *b, const char *name, const char *key, const char *text,
                              double value)
{
    _cleanup_(buf_done) struct buf labels = {0};
    add_label(&labels, key, text);
    metrics_sample(b, name, labels.data, value);
}

/* ---- this host ---- */

/* The rows of one Prometheus metric are adjacent in the table. */
static void measurements(struct buf *b, const Skein__HostSummary *s)
{
    const struct {
        int64_t value;
        double scale, factor;
        const char *name, *labels, *help;
    } rows[] = {

#define X(member, wire, type, group, key, part, field, unit, help, source, history, name, labels,  \
          factor)                                                                                  \
    {METRIC_GET(s, wire), METRIC_SCALE_##type, factor, name, labels, help},
        HOST_METRICS(X)
#undef X
    };

    const char *family = "";
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        if (rows[i].value == QUANTITY_UNKNOWN || rows[i].name[0] == '\0')
            continue;
        if (strcmp(family, rows[i].name) != 0)
            metrics_family(b, rows[i].name, "gauge", rows[i].help);
        family = rows[i].name;
        metrics_sample(b, family, rows[i].labels[0] != '\0' ? rows[i].labels : NULL,
                       (double)rows[i].value / (rows[i].scale / rows[i].factor));
    }
}

static void own_cooling(struct buf *b, const struct view_host *host)
{
    const struct view_thermal *thermal = view_thermal_of(host, false);
    const Skein__HostCapability *c = host->capability;
    bool has_reading = host->summary->has_cpu_millicelsius || host->summary->has_inlet_millicelsius;
    gauge_if(b, thermal != NULL || has_reading, "skein_host_thermal_state",
             "Thermal state: 0 ok, 1 suspect, 2 strained, 3 overheating, 4 failing.",
             thermal != NULL ? thermal->verdict.state : THERMAL_OK);
    if (c == NULL)
        return;
    gauge_if(b, c->has_fan_percent, "skein_host_fan_ratio",
             "Speed of this host's fastest fan, as a share of its full speed.",
             c->fan_percent / 100.0);
    gauge_if(b, c->has_throttled_percent, "skein_host_cpu_throttled_ratio",
             "Share of the time in which this host's CPUs are throttled for heat.",
             c->throttled_percent / 100.0);
}

static void own_host(struct buf *b, const struct view_host *host)
{
    const Skein__HostSummary *s = host != NULL ? host->summary : NULL;
    if (s == NULL)
        return;
    enum tri responds = reports_get_hypervisor_state(s);
    gauge_if(b, responds != TRI_UNKNOWN, "skein_host_hypervisor_up",
             "1 if the hypervisor responds to the agent.", responds == TRI_YES);
    gauge_if(b, s->has_cores, "skein_host_cpu_cores", "Number of CPU cores of this host.",
             s->cores);
    gauge_if(b, s->has_memory_total_mib, "skein_host_memory_total_bytes",
             "Total memory of this host.", (double)s->memory_total_mib * MIB);
    measurements(b, s);
    own_cooling(b, host);
    gauge_if(b, s->has_vms, "skein_host_vms", "Number of VMs that run on this host.", s->vms);
}

static void pool_sizes(struct buf *b, const char *name, const Skein__HostCapability *c,
                       bool is_free)
{
    for (size_t i = 0; i < c->n_storage; i++) {
        const Skein__Pool *pool = c->storage[i];
        if (pool->name != NULL && pool->has_free_mib && pool->has_total_mib)
            sample_with_label(b, name, "pool", pool->name,
                              (double)(is_free ? pool->free_mib : pool->total_mib) * MIB);
    }
}

static void pool_faults(struct buf *b, const char *name, const Skein__HostCapability *c)
{
    struct pool_fault fault;
    /* A pool with a fault reports no size. */
    for (size_t i = 0; i < c->n_storage; i++)
        if (c->storage[i]->name != NULL && c->storage[i]->has_total_mib)
            sample_with_label(b, name, "pool", c->storage[i]->name, 1);
    for (size_t i = 0; i < c->n_offers; i++)
        if (pool_fault_parse(c->offers[i], &fault))
            sample_with_label(b, name, "pool", fault.pool, 0);
}

static void own_pools(struct buf *b, const struct view_host *host)
{
    static const char *const keys[] = {"pool"};
    const Skein__HostCapability *c = host->capability;
    metrics_family(b, "skein_pool_size_bytes", "gauge", "Size of a storage pool of this host.");
    pool_sizes(b, "skein_pool_size_bytes", c, false);
    metrics_family(b, "skein_pool_free_bytes", "gauge",
                   "Free space in a storage pool of this host.");
    pool_sizes(b, "skein_pool_free_bytes", c, true);
    metrics_family(
        b, "skein_pool_usable", "gauge",
        "0 if a storage pool has stopped, or its file system is missing or has changed.");
    pool_faults(b, "skein_pool_usable", c);
    metrics_family(b, "skein_pool_growth_bytes", "gauge",
                   "Space that the thin disks of this host's VMs can still take in a pool.");
    for (size_t i = 0; i < c->n_storage; i++) {
        struct pool_usage usage = {0};
        if (c->storage[i]->name == NULL || !c->storage[i]->has_total_mib)
            continue;
        pool_usage_add_vms(&usage, c, c->storage[i], host->vms, host->n_vms);
        if (!usage.has_unknown)
            sample_with_label(b, "skein_pool_growth_bytes", keys[0], c->storage[i]->name,
                              (double)usage.growth_mib * MIB);
    }
}

static void disk_sizes(struct buf *b, const char *name, const char *const keys[2],
                       const Skein__VmDetail *vm, bool is_allocated)
{
    for (size_t i = 0; i < vm->n_disks; i++) {
        _cleanup_(buf_done) struct buf labels = {0};
        struct pool_usage size = {0};
        if (!pool_usage_counts(vm->disks[i]) || vm->disks[i]->target == NULL)
            continue;
        pool_usage_add_disk(&size, vm->disks[i]);
        add_label(&labels, keys[0], or_empty(vm->name));
        add_label(&labels, keys[1], vm->disks[i]->target);
        metrics_sample(b, name, labels.data,
                       (double)(is_allocated ? size.allocated_mib : size.capacity_mib) * MIB);
    }
}

static void own_disks(struct buf *b, const struct view_host *host)
{
    static const char *const keys[] = {"vm", "disk"};
    metrics_family(b, "skein_vm_disk_capacity_bytes", "gauge",
                   "Size of a writable disk of a VM on this host, as the guest sees it.");
    for (size_t i = 0; i < host->n_vms; i++)
        disk_sizes(b, "skein_vm_disk_capacity_bytes", keys, host->vms[i], false);
    metrics_family(b, "skein_vm_disk_allocated_bytes", "gauge",
                   "Space that a writable disk of a VM on this host takes.");
    for (size_t i = 0; i < host->n_vms; i++)
        disk_sizes(b, "skein_vm_disk_allocated_bytes", keys, host->vms[i], true);
}

static void own_storage(struct buf *b, const struct view_host *host)
{
    if (host == NULL || host->capability == NULL)
        return;
    own_pools(b, host);
    own_disks(b, host);
}

static void host_state(const struct api_context *c, struct buf *b)
{

    Skein__HostState now = c->membership != NULL && membership_cloned(c->membership, c->step->conf)
                               ? SKEIN__HOST_STATE__HOST_QUARANTINE
                               : admin_host_state(state_admin(c->state), c->step->conf->host);
    metrics_family(b, "skein_host_state", "gauge",
                   "1 for the current state of this host, 0 for the other states.");
    for (Skein__HostState s = SKEIN__HOST_STATE__HOST_UP; s <= SKEIN__HOST_STATE__HOST_STANDBY; s++)
        sample_with_label(b, "skein_host_state", "state", snapshot_host_state_name(s), s == now);
    metrics_single(b, "skein_host_migrations_leaving", "gauge",
                   "Number of running migrations from this host.", (double)exec_active(c->exec));
    metrics_single(b, "skein_host_reservations", "gauge",
                   "Number of incoming migrations for which this host has reserved resources.",
                   (double)reserve_count(c->reserve));
}

/* ---- the mesh, the voters' agreement ---- */

static void mesh(const struct api_context *c, struct buf *b)
{
    struct gossip_stats g;
    msec oldest = 0;
    if (c->membership == NULL)
        return;
    membership_stats(c->membership, &g);
    FOR_EACH_VIEW_HOST (h, c->view)
        if (h->summary != NULL && view_contact(h) != CONTACT_LOST)
            oldest = MAX(oldest, view_silence(h, c->step->now));
    metrics_single(b, "skein_mesh_members", "gauge",
                   "Number of live cluster members, including this host.",
                   (double)membership_alive(c->membership));
    metrics_single(b, "skein_mesh_links", "gauge",
                   "Number of connections from this agent to other agents.", (double)g.links);
    metrics_single(b, "skein_mesh_stalest_member_seconds", "gauge",
                   "Age of the oldest status update among all cluster members.",
                   (double)oldest / 1e3);
    metrics_single(b, "skein_mesh_summaries_received_total", "counter",
                   "New host status updates received.", (double)g.summaries);
    metrics_single(b, "skein_mesh_summaries_repeated_total", "counter",
                   "Duplicate host status updates received.", (double)g.repeats);
    metrics_single(b, "skein_mesh_refutations_total", "counter",
                   "Times that this host refuted a report that it was down.",
                   (double)g.refutations);
    metrics_single(b, "skein_mesh_slowness", "gauge",
                   "Slowness score of this agent, from 0 to 4. With a higher score, the agent "
                   "waits longer before it suspects that a peer is down.",
                   (double)g.slow);
}

/* With these two, a rule can tell which scrape target is down on purpose. */
static void members(const struct api_context *c, struct buf *b)
{
    metrics_family(b, "skein_member_info", "gauge",
                   "Always 1; the member label gives the name of this host.");
    sample_with_label(b, "skein_member_info", "member", c->step->conf->host, 1);
    metrics_family(b, "skein_member_standby", "gauge",
                   "1 for each host that is in standby or is waking up. Only the leader reports "
                   "this metric.");
    if (!api_leads(c))
        return;
    FOR_EACH_VIEW_HOST (h, c->view)
        if (fleet_host_state(h, c->state, c->step) == HOST_STANDBY)
            sample_with_label(b, "skein_member_standby", "member", h->name, 1);
}

static void raft(const struct api_context *c, struct buf *b)
{
    metrics_single(b, "skein_raft_voter", "gauge", "1 if this host is a voter.",
                   step_votes(c->step->conf, c->step->conf->host));
    metrics_single(b, "skein_raft_term", "gauge", "Latest Raft term that this agent has seen.",
                   (double)c->term);
    metrics_single(b, "skein_raft_applied_index", "gauge",
                   "Index of the latest Raft log entry that this agent has applied.",
                   (double)state_index(c->state));
    metrics_single(b, "skein_planner_known", "gauge", "1 if this agent knows the current leader.",
                   !api_has_no_leader(c));
    metrics_single(b, "skein_planner", "gauge", "1 if this host is the leader.", api_leads(c));
}

/* ---- plans and moves ---- */

static void plans(const struct api_context *c, struct buf *b)
{
    size_t helpless = 0;
    size_t counts[SKEIN__PLAN_STATE__PLAN_REJECTED + 1] = {0};
    FOR_EACH_PLAN (p, c->state) {
        if (!state_has_whole_log(c->state))
            continue; /* the plans of a former voter never end */
        counts[p->state]++;
        helpless += plan_count(p, SKEIN__ACTION_STATE__ACTION_NEEDS_OPERATOR);
    }
    metrics_family(b, "skein_plans", "gauge",
                   "Number of stored plans, including finished ones, by state.");
    for (size_t s = 0; s < ARRAY_SIZE(counts); s++)
        sample_with_label(b, "skein_plans", "state", plan_state_name((Skein__PlanState)s),
                          (double)counts[s]);
    metrics_single(b, "skein_actions_needing_operator", "gauge",
                   "Number of plan actions that need an operator's attention.", (double)helpless);
}

/* The planner's alone: it has their ends by its own clock, and each is said once. */
static void waiting(const struct api_context *c, struct buf *b)
{
    static const char name[] = "skein_plan_remaining_seconds";
    struct plan *const *list;
    metrics_family(b, name, "gauge",
                   "Time until a pending plan expires. Only the leader reports this metric.");
    for (size_t i = 0, n = api_leads(c) ? state_plans(c->state, &list) : 0; i < n; i++) {
        _cleanup_(buf_done) struct buf labels = {0};
        if (!plan_state_waits(list[i]->state))
            continue;
        add_label(&labels, "plan", list[i]->body->id);
        add_label(&labels, "class", list[i]->body->class);
        metrics_sample(b, name, labels.data,
                       (double)sat_sub((msec)list[i]->put->expires_at_ms, c->step->now.wall) / 1e3);
    }
}

static void levels(const struct api_context *c, const struct automation *list, size_t n,
                   struct buf *b)
{
    static const char name[] = "skein_policy_automatic";
    Skein__PolicyRecord *const *records = NULL;
    size_t count = api_leads(c) ? library_records(state_library(c->state), &records) : 0;
    metrics_family(b, name, "gauge",
                   "1 if a standing order automatically approves plans from the active version of "
                   "the policy. Only the leader reports this metric.");
    for (size_t i = 0; i < count; i++) {
        const struct automation *a = automation_of(list, n, records[i]->name);
        sample_with_label(b, name, "policy", records[i]->name,
                          a != NULL && a->state >= AUTOMATION_EXPIRING);
    }
}

static void automation(const struct api_context *c, struct buf *b)
{
    static const char name[] = "skein_order_remaining_seconds";
    _cleanup_(freep) struct automation *list = NULL;
    size_t n = api_leads(c) ? automation_list(c->state, c->step->now.wall, &list) : 0;
    levels(c, list, n, b);
    metrics_family(b, name, "gauge",
                   "Time until a time-limited standing order expires; negative after its expiry. "
                   "Only the leader reports this metric.");
    for (size_t i = 0; i < n; i++) {
        if (list[i].until_revoked)
            continue;
        _cleanup_(buf_done) struct buf labels = {0};
        _cleanup_(freep) char *id = xasprintf("%.12s", list[i].vote->key);
        add_label(&labels, "policy", list[i].policy);
        add_label(&labels, "order", id);
        metrics_sample(b, name, labels.data, (double)(list[i].ends_at - c->step->now.wall) / 1e3);
    }
}

static void histogram(struct buf *b, const char *name, const char *help,
                      const unsigned bounds[TALLY_BUCKETS], const struct histogram *h)
{
    uint64_t sum = 0;
    metrics_family(b, name, "histogram", help);
    for (size_t i = 0; i < TALLY_BUCKETS; i++) {
        sum += h->buckets[i];
        buf_addf(b, "%s_bucket{le=\"%.15g\"} %llu\n", name, bounds[i] / 1e3,
                 (unsigned long long)sum);
    }
    buf_addf(b, "%s_bucket{le=\"+Inf\"} %llu\n%s_sum %.15g\n%s_count %llu\n", name,
             (unsigned long long)h->count, name, (double)h->sum_ms / 1e3, name,
             (unsigned long long)h->count);
}

static void records(struct buf *b, const char *event, const char *code, uint64_t count)
{
    _cleanup_(buf_done) struct buf labels = {0};
    add_label(&labels, "event", event);
    add_label(&labels, "code", code);
    metrics_sample(b, "skein_records_total", labels.data, (double)count);
}

/* For Prometheus, a counter that appears at 1 has never increased. How moves end is what alerts and
 * the dashboard add up: these begin at 0, with every code that they may get. */
static void not_yet_recorded(struct buf *b, const struct tally *t)
{
    static const char *const ends[] = {"move.succeeded", "move.failed",   "move.undone",
                                       "move.cancelled", "move.returned", "move.unknown"};
    for (size_t i = 0; i < ARRAY_SIZE(ends); i++)
        for (int code = ERR_OK; code < (i == 0 ? ERR_OK + 1 : ERR_COUNT); code++) {
            const char *name = code == ERR_OK ? "" : err_name((enum err_code)code);
            if (tally_count(t, ends[i], name) == 0)
                records(b, ends[i], name, 0);
        }
}

void metrics_tally(struct buf *b, const struct tally *t)
{
    static const unsigned durations[] = TALLY_DURATIONS_MS, downtimes[] = TALLY_DOWNTIMES_MS;
    metrics_family(b, "skein_records_total", "counter",
                   "Audit records written on this host since its agent started.");
    for (size_t i = 0; i < t->n; i++)
        records(b, t->lines[i].event, t->lines[i].code, t->lines[i].count);
    not_yet_recorded(b, t);
    histogram(b, "skein_migration_duration_seconds",
              "Duration of the successful migrations from this host.", durations, &t->durations);
    histogram(b, "skein_migration_downtime_seconds",
              "Downtime of the successful migrations from this host.", downtimes, &t->downtimes);
    metrics_single(b, "skein_migration_transferred_bytes_total", "counter",
                   "Data transferred by the successful migrations from this host.",
                   (double)t->transferred_mib * MIB);
}

/* Writes one sample for each finding that `selects` accepts, or for all if it is NULL. */
static void write_findings(struct buf *b, const char *name, const json_t *status,
                           bool (*selects)(const json_t *finding))
{
    static const char *const keys[] = {"code", "severity", "about"};
    JSON_EACH (alert, json_object_get(status, "health")) {
        _cleanup_(buf_done) struct buf labels = {0};
        if (selects != NULL && !selects(alert))
            continue;
        for (size_t k = 0; k < ARRAY_SIZE(keys); k++)
            add_label(&labels, keys[k], json_string_value(json_object_get(alert, keys[k])));
        metrics_sample(b, name, labels.data, 1);
    }
}

static void health(const struct api_context *c, struct buf *b)
{
    json_t *status = api_status(c);
    metrics_family(b, "skein_health_alert", "gauge",
                   "1 for each health finding that skein status reports.");
    write_findings(b, "skein_health_alert", status, NULL);
    metrics_family(b, "skein_health_acknowledged", "gauge",
                   "1 for each finding that is acknowledged. Only voters report this metric.");
    write_findings(b, "skein_health_acknowledged", status, finding_is_acknowledged);
    metrics_family(b, "skein_health_consequence", "gauge",
                   "1 for each finding that is a consequence of another finding.");
    write_findings(b, "skein_health_consequence", status, finding_is_consequence);
    json_decref(status);
}

void metrics_render(const struct api_context *c, const struct tally *tally, struct buf *ret)
{
    fleet_update_thermal(c->view, c->state, c->step);
    own_host(ret, view_find(c->view, c->step->conf->host));
    own_storage(ret, view_find(c->view, c->step->conf->host));
    host_state(c, ret);
    mesh(c, ret);
    members(c, ret);
    raft(c, ret);
    plans(c, ret);
    api_ha_metrics(c, ret);
    waiting(c, ret);
    automation(c, ret);
    metrics_tally(ret, tally);
    health(c, ret);
}
