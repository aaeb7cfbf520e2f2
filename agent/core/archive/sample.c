#include "agent/core/archive/sample.h"

#include "agent/core/archive/saving.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/model/external.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/state/state.h"
#include "planner/core/model/metrics.h"
#include "proto/canon.h"

/* Hosts report their VMs every 15 s, and less often in a cluster of more than 300 hosts. */
#define DETAIL_MAX_AGE_MS 180000
#define RECENT_WAKE_MS 86400000
#define ZONE_LEVELS_MAX 8

void archive_sample_done(struct archive_sample *sample)
{
    for (size_t i = 0; i < ARCHIVE_SHARDS; i++)
        buf_done(&sample->shards[i]);
}

static milli percent_of(int64_t part, int64_t whole)
{
    return part != QUANTITY_UNKNOWN && whole > 0 ? sat_mul(part, 100000) / whole : QUANTITY_UNKNOWN;
}

static milli in_thousandths(int64_t value)
{
    return value != QUANTITY_UNKNOWN ? sat_mul(value, 1000) : value;
}

/* ---- hosts ---- */

static void read_summary(const Skein__HostSummary *s, milli *values)
{
    int64_t used_mib = METRIC_GET(s, memory_used_mib);
    values[ARCHIVE_CPU] = percent_of(METRIC_GET(s, used_millicores), (int64_t)s->cores * 1000);
    values[ARCHIVE_MEMORY] = percent_of(used_mib, METRIC_GET(s, memory_total_mib));
    values[ARCHIVE_MEMORY_MIB] = in_thousandths(used_mib);
    values[ARCHIVE_NETWORK] = METRIC_GET(s, net_kbps);
    values[ARCHIVE_CPU_CELSIUS] = METRIC_GET(s, cpu_millicelsius);
    values[ARCHIVE_CPU_LIMIT] = METRIC_GET(s, cpu_max_millicelsius);
    values[ARCHIVE_INLET_CELSIUS] = METRIC_GET(s, inlet_millicelsius);
    values[ARCHIVE_INLET_LIMIT] = METRIC_GET(s, inlet_max_millicelsius);
    values[ARCHIVE_OUTLET_CELSIUS] = METRIC_GET(s, outlet_millicelsius);
    values[ARCHIVE_WATTS] = METRIC_GET(s, power_milliwatts);
    values[ARCHIVE_VMS] = in_thousandths(METRIC_GET(s, vms));
    values[ARCHIVE_OUT_OF_SERVICE] = in_thousandths(s->state != SKEIN__HOST_STATE__HOST_UP &&
                                                    s->state != SKEIN__HOST_STATE__HOST_STANDBY);
}

static void read_host(const struct archive_host *host, const struct host_saving *saving,
                      milli *values)
{
    for (size_t i = 0; i < ARCHIVE_N_HOST_METRICS; i++)
        values[i] = QUANTITY_UNKNOWN;
    if (host->presence == PRESENCE_UNKNOWN)
        return;
    if (host->presence == PRESENCE_RUNNING)
        read_summary(host->summary, values);
    values[ARCHIVE_STANDBY] = in_thousandths(host->presence == PRESENCE_STANDBY);
    values[ARCHIVE_OFFLINE] = in_thousandths(host->presence == PRESENCE_OFFLINE);
    if (saving == NULL)
        return;
    values[ARCHIVE_SAVED_WATTS] = saving->watts;
    values[ARCHIVE_IDLE_WATTS] = saving->idle_watts;
    if (host->presence == PRESENCE_STANDBY) {
        values[ARCHIVE_ESTIMATED] = in_thousandths(saving->source == SAVING_ESTIMATED);
        values[ARCHIVE_UNRATED] = in_thousandths(saving->source == SAVING_ASSUMED);
    }
}

/* ---- zones ---- */

struct zone {
    bool is_incomplete; /* a host's presence is unknown */
    double totals[ARCHIVE_N_HOST_METRICS], weights[ARCHIVE_N_HOST_METRICS];
};

struct zones {
    json_t *indexes; /* by name */
    struct zone *items;
    size_t n, cap;
};

static struct zone *find_or_add_zone(struct zones *zones, const char *name)
{
    const json_t *index = json_object_get(zones->indexes, name);
    if (index != NULL && zones->items != NULL)
        return &zones->items[json_integer_value(index)];
    json_object_set_new(zones->indexes, name, json_integer((json_int_t)zones->n));
    return ARRAY_APPEND(zones->items, zones->n, zones->cap, (struct zone){0});
}

static void add_to_zone(struct zone *zone, const struct archive_host *host, const milli *values)
{
    zone->is_incomplete |= host->presence == PRESENCE_UNKNOWN;
    for (size_t i = 0; i < ARCHIVE_N_HOST_METRICS; i++) {
        if (values[i] == QUANTITY_UNKNOWN)
            continue;
        enum archive_total kind = archive_host_metrics[i].total;
        double value = (double)values[i], *total = &zone->totals[i];
        if (kind == TOTAL_BY_CORES || kind == TOTAL_BY_MEMORY) {
            const Skein__HostSummary *s = host->summary;
            double weight = (double)(kind == TOTAL_BY_CORES ? s->cores : s->memory_total_mib);
            *total += value * weight;
            zone->weights[i] += weight;
            continue;
        }
        if (kind == TOTAL_SUM || zone->weights[i] <= 0)
            *total += value;
        else if (kind == TOTAL_MAX)
            *total = MAX(*total, value);
        else
            *total = MIN(*total, value);
        zone->weights[i] = 1;
    }
}

/* A host in "dc1/room2" counts for the cluster, for "dc1" and for "dc1/room2". */
static void add_to_zones(struct zones *zones, const struct archive_host *host, const milli *values)
{
    _cleanup_(freep) char *name = xstrdup(or_empty(host->failure_domain));
    add_to_zone(find_or_add_zone(zones, ""), host, values);
    for (int level = 0; name[0] != '\0' && level < ZONE_LEVELS_MAX; level++) {
        add_to_zone(find_or_add_zone(zones, name), host, values);
        char *slash = strrchr(name, '/');
        *(slash != NULL ? slash : name) = '\0';
    }
}

static void append_zone(struct archive_sample *sample, const char *name, const struct zone *zone)
{
    milli values[ARCHIVE_N_HOST_METRICS];
    for (size_t i = 0; i < ARCHIVE_N_HOST_METRICS; i++) {
        /* A sum over some of the hosts would be wrong, but their peak is a real peak. */
        bool is_usable = !zone->is_incomplete || archive_host_metrics[i].total == TOTAL_MAX;
        values[i] = QUANTITY_UNKNOWN;
        if (is_usable && zone->weights[i] > 0)
            values[i] = (milli)MIN(zone->totals[i] / zone->weights[i], 1e18);
    }
    if (name[0] == '\0')
        values[ARCHIVE_STANDBY_BOUND] = sample->standby_bound;
    archive_block_append(&sample->shards[SHARD_ZONES], name, values, archive_host_metrics,
                         ARCHIVE_N_HOST_METRICS);
}

/* Two hosts report at different moments, so both can list a VM that migrates between them. Counts
 * the host's VMs that are not yet in the set `counted`, and adds them to it. */
static milli count_new_vms(const struct archive_host *host, json_t *counted)
{
    size_t before = json_object_size(counted);
    for (size_t i = 0; i < host->n_vms; i++)
        if (host->vms[i]->uuid != NULL && host->vms[i]->state != SKEIN__VM_STATE__VM_STOPPED)
            json_object_set_new_nocheck(counted, host->vms[i]->uuid, json_true());
    return in_thousandths((int64_t)(json_object_size(counted) - before));
}

void archive_sample_add_hosts(struct archive_sample *sample, const struct archive_host *hosts,
                              size_t n)
{
    struct zones zones = {.indexes = json_object()};
    json_t *counted = json_object();
    /* Only the leader receives the power curves of all hosts. */
    _cleanup_(freep) struct host_saving *savings =
        sample->has_all_reports ? saving_compute(hosts, n, sample->origins, sample->standby_watts)
                                : NULL;
    for (size_t i = 0; i < n; i++) {
        milli values[ARCHIVE_N_HOST_METRICS];
        read_host(&hosts[i], savings != NULL ? &savings[i] : NULL, values);
        archive_block_append(&sample->shards[SHARD_HOSTS], hosts[i].name, values,
                             archive_host_metrics, ARCHIVE_N_HOST_METRICS);
        values[ARCHIVE_BUSIEST] = values[ARCHIVE_CPU];
        /* Standby capacity is unused capacity. Without it, a constant load would seem to rise. */
        if (hosts[i].presence == PRESENCE_STANDBY && hosts[i].summary != NULL)
            values[ARCHIVE_CPU] = values[ARCHIVE_MEMORY] = 0;
        if (!sample->has_all_reports) /* only the leader has the lists of VMs */
            values[ARCHIVE_VMS] = QUANTITY_UNKNOWN;
        else if (hosts[i].n_vms > 0)
            values[ARCHIVE_VMS] = count_new_vms(&hosts[i], counted);
        add_to_zones(&zones, &hosts[i], values);
        if (savings != NULL)
            sample->saved_watts += savings[i].watts;
    }
    JSON_EACH_MEMBER (name, index, zones.indexes)
        append_zone(sample, name, find_or_add_zone(&zones, name));
    json_decref(zones.indexes);
    json_decref(counted);
    free(zones.items);
}

/* ---- VMs and external values ---- */

void archive_sample_add_vm(struct archive_sample *sample, const Skein__VmDetail *vm)
{
    if (vm->uuid == NULL || vm->state != SKEIN__VM_STATE__VM_RUNNING)
        return;
    char key[ARCHIVE_VM_KEY_SIZE];
    unsigned shard = archive_locate_vm(vm->uuid, key);
    /* The measurement includes some of QEMU's own memory, which the guest does not use. */
    int64_t used_mib = METRIC_GET(vm, memory_used_mib);
    if (used_mib != QUANTITY_UNKNOWN && vm->memory_mib > 0)
        used_mib = MIN(used_mib, sat_signed(vm->memory_mib));
    const milli values[ARCHIVE_N_VM_METRICS] = {
        [ARCHIVE_VM_CPU] =
            percent_of(METRIC_GET(vm, cpu_used_millicores), (int64_t)vm->vcpus * 1000),
        [ARCHIVE_VM_MEMORY] = in_thousandths(used_mib),
        [ARCHIVE_VM_STEAL] = METRIC_GET(vm, cpu_steal_milli),
        [ARCHIVE_VM_DISK] = METRIC_GET(vm, io_milli_mib_s),
        [ARCHIVE_VM_NETWORK] = METRIC_GET(vm, net_kbps),
    };
    archive_block_append(&sample->shards[shard], key, values, archive_vm_metrics,
                         ARCHIVE_N_VM_METRICS);
}

static void add_external_values(struct archive_sample *sample, const struct view *view,
                                const struct step *s)
{
    JSON_EACH_MEMBER (setting, result, s->conf->external) {
        enum external_scope scope = EXTERNAL_CLUSTER;
        const char *name = external_name(setting, &scope);
        if (name == NULL || scope == EXTERNAL_VM ||
            s->now.mono >= json_integer_at_path(result, "expires"))
            continue;
        JSON_EACH_MEMBER (host, number, json_object_get(result, "values")) {
            if (!json_is_integer(number) ||
                (scope == EXTERNAL_HOST && view_find(view, host) == NULL))
                continue;
            _cleanup_(freep) char *key = xasprintf("%s/%s", host, name);
            milli value = json_integer_value(number);
            archive_block_append(&sample->shards[SHARD_EXTERNAL], key, &value,
                                 &archive_external_metric, 1);
        }
    }
}

/* ---- the view ---- */

static struct archive_host describe_host(const struct view_host *seen, const struct state *state,
                                         const struct step *s, bool has_all_reports)
{
    struct archive_host host = {
        .name = seen->name,
        .failure_domain = seen->failure_domain,
        .presence = has_all_reports ? PRESENCE_OFFLINE : PRESENCE_UNKNOWN,
        .summary = seen->summary,
        .capability = seen->capability,
    };
    const Skein__HostPower *power = state_power(state, seen->name);
    if (reports_judge(seen, state, s) == CONDITION_ASLEEP) {
        const struct plan *wake = state_find_wake_plan(state, seen->name);
        const Skein__HostDetail *last = power != NULL ? power->detail : NULL;
        host.presence = PRESENCE_STANDBY;
        host.is_booting = wake != NULL && plan_state_running(wake->state);
        if (last != NULL && host.summary == NULL)
            host.summary = last->summary;
        if (last != NULL && host.capability == NULL)
            host.capability = last->capability;
    } else if (reports_are_recent(seen, s)) {
        host.presence = PRESENCE_RUNNING;
        host.woke_recently =
            power != NULL && sat_signed(power->since_ms) > s->now.wall - RECENT_WAKE_MS;
    }
    if (host.failure_domain == NULL && host.capability != NULL)
        host.failure_domain = host.capability->failure_domain;
    return host;
}

void archive_sample_add_view(struct archive_sample *sample, const struct view *view,
                             const struct state *state, const struct step *s, bool is_leader)
{
    _cleanup_(freep) struct archive_host *hosts = NULL;
    size_t n = 0, cap = 0;
    FOR_EACH_VIEW_HOST (seen, view) {
        if (seen->summary != NULL && seen->summary->witness)
            continue;
        struct archive_host host = describe_host(seen, state, s, sample->has_all_reports);
        bool has_current_vms = is_leader && reports_are_current(seen, s) &&
                               view_time_since(seen, VIEW_LISTED_VMS, s->now) <= DETAIL_MAX_AGE_MS;
        host.vms = seen->vms;
        host.n_vms = has_current_vms ? seen->n_vms : 0;
        for (size_t i = 0; i < host.n_vms; i++)
            archive_sample_add_vm(sample, host.vms[i]);
        ARRAY_APPEND(hosts, n, cap, host);
    }
    /* A host can have entered standby before this agent joined the cluster. */
    Skein__HostPower *const *powers = NULL;
    size_t n_powers = state_powers(state, &powers);
    for (size_t k = 0; k < n_powers; k++) {
        const struct view_host unseen = {.name = powers[k]->host};
        if (powers[k]->asleep && view_find(view, powers[k]->host) == NULL)
            ARRAY_APPEND(hosts, n, cap, describe_host(&unseen, state, s, false));
    }
    archive_sample_add_hosts(sample, hosts, n);
    if (is_leader)
        add_external_values(sample, view, s);
}
