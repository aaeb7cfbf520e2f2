#include "agent/core/model/fleet_thermal.h"

#include "agent/core/fleet/reports.h"
#include "agent/core/orders/tags.h"
#include "agent/core/state/hosts.h"
#include "agent/core/state/state.h"
#include "proto/base/texts.h"

/* Only the leader receives every change of a host's capability. */
#define CAPABILITY_FRESH_MS 120000
#define HISTORY_MS ((msec)THERMAL_SAMPLES * 60000)

static enum thermal_presence presence_of(const struct view_host *host, const struct state *state,
                                         const struct step *s)
{
    enum host_state host_state = fleet_host_state(host, state, s);
    if (host_state == HOST_STANDBY)
        return THERMAL_IN_STANDBY;
    if (host_state == HOST_OFFLINE || host->summary == NULL || host->summary->witness)
        return THERMAL_ABSENT;
    if (reports_get_hypervisor_state(host->summary) == TRI_NO)
        return THERMAL_UNOBSERVED;
    return THERMAL_RUNNING;
}

static milli thousandths(bool is_known, uint32_t value)
{
    return is_known ? (milli)value * 1000 : QUANTITY_UNKNOWN;
}

/* The capability may be NULL. */
static void read_inlet(const Skein__HostSummary *s, const Skein__HostCapability *c,
                       const struct settings *settings, struct thermal_host *host)
{
    const char *tag = tags_get_effective(settings, TAG_HOST, host->name, c != NULL ? c->tags : NULL,
                                         c != NULL ? c->n_tags : 0, TAG_INLET_LIMIT);
    milli critical = thousandths(s->inlet_critical_celsius > 0, s->inlet_critical_celsius);
    host->inlet = METRIC_GET(s, inlet_millicelsius);
    host->inlet_limits = thermal_inlet_limits(METRIC_GET(s, inlet_max_millicelsius), critical, tag);
}

static void read_reports(const struct view_host *host, const struct settings *settings,
                         struct moment now, struct thermal_host *ret)
{
    static const Skein__HostSummary no_summary = SKEIN__HOST_SUMMARY__INIT;
    static const Skein__HostCapability no_capability = SKEIN__HOST_CAPABILITY__INIT;
    const Skein__HostSummary *s = host->summary != NULL ? host->summary : &no_summary;
    const Skein__HostCapability *c = host->capability != NULL ? host->capability : &no_capability;
    bool is_fresh = view_time_since(host, VIEW_DESCRIBED, now) <= CAPABILITY_FRESH_MS;

    ret->name = host->name;
    ret->zone =
        tags_get_effective(settings, TAG_HOST, host->name, c->tags, c->n_tags, TAG_COOLING_ZONE);
    if (ret->zone == NULL)
        ret->zone = view_get_failure_domain(host);
    ret->cpu = METRIC_GET(s, cpu_millicelsius);
    ret->cpu_throttle = thousandths(s->cpu_throttle_celsius > 0, s->cpu_throttle_celsius);
    ret->cpu_limit = thermal_cpu_limit(
        METRIC_GET(s, cpu_max_millicelsius), ret->cpu_throttle,
        tags_get_effective(settings, TAG_HOST, host->name, c->tags, c->n_tags, TAG_CPU_LIMIT));
    read_inlet(s, c, settings, ret);
    ret->outlet = METRIC_GET(s, outlet_millicelsius);
    ret->ignores_inlet =
        thermal_tag_disables_sensor(tags_get(settings, TAG_HOST, host->name, TAG_SENSOR_INLET));
    ret->reading_age = host->summary != NULL ? view_silence(host, now) : 0;
    ret->failed_parts = s->failed_parts;
    ret->fan_percent = thousandths(is_fresh && c->has_fan_percent, c->fan_percent);
    ret->throttled_percent =
        thousandths(is_fresh && c->has_throttled_percent, c->throttled_percent);
    ret->cores = thousandths(s->has_cores, s->cores);
    ret->used_cores = METRIC_GET(s, used_millicores);
    ret->used_mib = s->vms > 0 ? METRIC_GET(s, memory_used_mib) : 0;
    ret->migration_mbps = c->migration_mbps > 0 ? c->migration_mbps : c->interface_mbps;
}

/* Supplies what this agent has missed, because it started after the air had become hot. */
static void recall_hot_air(const struct state *state, const struct settings *settings, msec wall,
                           struct thermal_host *host)
{
    const Skein__HostStatus *status = state_host_status(state, host->name);
    if (status == NULL || !status->has_baseline_millicelsius)
        return;
    if (host->earlier_baseline == QUANTITY_UNKNOWN)
        host->earlier_baseline = status->baseline_millicelsius;
    /* The record of a host that is still listed as on was true until a moment ago. */
    bool is_recent = status->phase == HOST_PHASE(ON) || wall - (msec)status->heard_ms < HISTORY_MS;
    host->left_hot_air = host->presence != THERMAL_RUNNING && is_recent;
    const Skein__HostDetail *last = state_power(state, host->name)->detail;
    if (host->presence != THERMAL_IN_STANDBY || host->inlet != QUANTITY_UNKNOWN || last == NULL)
        return;
    read_inlet(last->summary, last->capability, settings, host);
    msec observed_at = METRIC_GET(last->summary, observed_at_ms);
    if (observed_at > 0)
        host->reading_age = wall - observed_at;
}

static void store_result(const struct view_host *host, const struct thermal_host *result,
                         milli evacuation_minutes, msec wall)
{
    if (result->verdict.state == THERMAL_OK && !result->air.was_hot_when_lost) {
        view_thermal_clear(host);
        return;
    }
    struct view_thermal *record = view_thermal_of(host, true);
    replace_copy(&record->reason, result->reason);
    replace_copy(&record->zone, result->zone);
    record->verdict = result->verdict;
    record->verdict.reason = record->reason;
    record->air = result->air;
    record->memory = result->memory;
    record->presence = result->presence;
    record->kept_baseline = thermal_baseline_to_keep(result);
    record->evacuation_minutes = evacuation_minutes;
    if (result->verdict.air != THERMAL_AIR_HOT && !result->air.was_hot_when_lost)
        record->hot_since = 0;
    else if (record->hot_since == 0)
        record->hot_since = wall;
}

void fleet_update_thermal(const struct view *view, const struct state *state, const struct step *s)
{
    if (!view_thermal_begin_update(view, s->now.mono))
        return;
    const struct settings *settings = s->conf->settings;
    if (state != NULL && step_votes(s->conf, s->conf->host))
        settings = state_settings(state);
    size_t n = view_count(view);
    _cleanup_(freep) struct thermal_host *hosts = xcalloc(n + 1, sizeof *hosts);
    for (size_t i = 0; i < n; i++) {
        const struct view_host *host = view_at(view, i);
        const struct view_thermal *earlier = view_thermal_of(host, false);
        read_reports(host, settings, s->now, &hosts[i]);
        hosts[i].presence = presence_of(host, state, s);
        hosts[i].earlier_baseline = earlier != NULL ? earlier->kept_baseline : QUANTITY_UNKNOWN;
        view_read_series(view, host->name, "temp.cpu", s->now, &hosts[i].cpu_past);
        view_read_series(view, host->name, "temp.inlet", s->now, &hosts[i].inlet_past);
        view_read_series(view, host->name, "cpu.util", s->now, &hosts[i].util_past);
        view_read_series(view, host->name, "temp.outlet", s->now, &hosts[i].outlet_past);
        if (earlier != NULL)
            hosts[i].memory = earlier->memory;
        recall_hot_air(state, settings, s->now.wall, &hosts[i]);
    }
    thermal_assess(hosts, n);
    milli evacuation_minutes = thermal_evacuation_minutes(hosts, n);
    for (size_t i = 0; i < n; i++)
        store_result(view_at(view, i), &hosts[i], evacuation_minutes, s->now.wall);
}

void fleet_add_thermal(struct fleet_model *fleet, const struct view *view,
                       const struct state *state, const struct step *s)
{
    fleet_update_thermal(view, state, s);
    FOR_EACH_FLEET_HOST (h, fleet) {
        const struct view_host *host = view_find(view, h->name);
        const struct view_thermal *record = host != NULL ? view_thermal_of(host, false) : NULL;
        if (record == NULL || record->verdict.state == THERMAL_OK)
            continue;
        h->thermal = record->verdict;
        h->thermal.reason = fleet_copy_text(fleet, record->reason);
    }
}
